/* Formats metrics for statsd.
 *
 * A counter is sent as the difference since the last line, which gives statsd the same sum as
 * single increments. Timer samples are sent one by one, as HashiCorp Serf does. If more samples
 * were taken than are kept, the latest are sent with a sample rate ("|@0.25"). */
#include "metric_lines.h"

#include <inttypes.h>
#include <stdio.h>

static const char prefix[] = "serf-agent.";

struct line_writer {
    struct metric_lines *lines;
    struct buffer *out;
    bool gauges;  /* write the gauges that changed */
    bool repeats; /* write all gauges */
};

void metric_lines_init(struct metric_lines *lines, const char *host)
{
    *lines = (struct metric_lines){};
    snprintf(lines->host, sizeof lines->host, "%s", host);
}

/* Names come from peers and scripts, so characters that separate fields or lines become '_'. */
static void append_sanitized(struct buffer *out, struct span name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool separates = c <= ' ' || c == 0x7f || c == ':' || c == '|' || c == '@' || c == '#';
        buffer_append_u8(out, separates ? '_' : c);
    }
}

static void write_name(struct line_writer *line_writer, const struct metric *metric)
{
    struct buffer *out = line_writer->out;
    buffer_append_text(out, prefix);
    if (metric->kind == METRIC_GAUGE && line_writer->lines->host[0]) {
        append_sanitized(out, span_text(line_writer->lines->host));
        buffer_append_u8(out, '.');
    }
    buffer_append_text(out, metric->name);
    if (metric->label_key) {
        buffer_append_u8(out, '.');
        append_sanitized(out, metric->member);
    }
}

static void write_counter(struct line_writer *line_writer, const struct metric *metric)
{
    uint64_t *seen = &line_writer->lines->seen[metric->slot];
    if (metric->count == *seen)
        return;
    write_name(line_writer, metric);
    buffer_printf(line_writer->out, ":%" PRIu64 ".000000|c\n", metric->count - *seen);
    *seen = metric->count;
}

static void write_gauge(struct line_writer *line_writer, const struct metric *metric)
{
    double *last_sent = &line_writer->lines->gauges[metric->slot];
    bool changed = metric->gauge < *last_sent || metric->gauge > *last_sent;
    if (!line_writer->repeats && !(line_writer->gauges && changed))
        return;
    write_name(line_writer, metric);
    buffer_printf(line_writer->out, ":%f|g\n", metric->gauge);
    *last_sent = metric->gauge;
}

static void write_measurements(struct line_writer *line_writer, const struct metric *metric)
{
    const struct measurements *measurements = metric->measurements;
    uint64_t *seen = &line_writer->lines->seen[metric->slot];
    uint64_t fresh = measurements->count - *seen;
    uint64_t kept = fresh < MEASUREMENTS_KEPT ? fresh : MEASUREMENTS_KEPT;
    double scale = metric->unit == METRIC_NANOSECONDS ? 1e-6 : 1;
    for (uint64_t number = measurements->count - kept; number < measurements->count; number++) {
        write_name(line_writer, metric);
        buffer_printf(line_writer->out, ":%f|ms",
                      (double)measurements->recent[number % MEASUREMENTS_KEPT] * scale);
        if (kept < fresh)
            buffer_printf(line_writer->out, "|@%.6f", (double)kept / (double)fresh);
        buffer_append_u8(line_writer->out, '\n');
    }
    *seen = measurements->count;
}

static void write_metric(void *context, const struct metric *metric)
{
    struct line_writer *line_writer = context;
    if (!metric->name)
        return;
    if (metric->kind == METRIC_COUNTER)
        write_counter(line_writer, metric);
    else if (metric->kind == METRIC_GAUGE)
        write_gauge(line_writer, metric);
    else
        write_measurements(line_writer, metric);
}

void metric_lines_write(struct metric_lines *lines, const struct metric_sources *sources,
                        uint64_t now, struct buffer *out)
{
    struct line_writer line_writer = {
        .lines = lines,
        .out = out,
        .gauges = lines->gauges_sent_at == 0 || now - lines->gauges_sent_at >= GAUGE_INTERVAL_NS,
        .repeats =
            lines->gauges_repeated_at == 0 || now - lines->gauges_repeated_at >= GAUGE_REPEAT_NS,
    };
    metrics_visit(sources, write_metric, &line_writer);
    if (line_writer.gauges)
        lines->gauges_sent_at = now;
    if (line_writer.repeats)
        lines->gauges_repeated_at = now;
}

struct span metric_lines_packet(struct span text, size_t limit)
{
    size_t end = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] != '\n')
            continue;
        if (end > 0 && i + 1 > limit)
            break;
        end = i + 1;
        if (end > limit)
            break;
    }
    return span_make(text.data, end);
}
