/* The small formats inside requests and gossip. The first byte selects one. */
#include "fuzz_input.h"

#include "base64.h"
#include "duration.h"
#include "event_filter.h"
#include "host_check.h"
#include "job_tags.h"
#include "json_reader.h"
#include "log_redact.h"
#include "readable_text.h"
#include "serf.h"
#include "service_tags.h"
#include "utf8.h"

#include <assert.h>
#include <stdlib.h>

enum { OUTPUT_SIZE_MAX = 1 << 20 };

static void service_tags(struct span meta)
{
    struct member_health member = member_health_of_meta(true, false, meta);
    struct service service, again;
    char value[SERVICE_TAG_VALUE_SIZE];
    while (member_health_next_service(&member, &service)) {
        assert(service_name_is_valid(service.name) && service.fitness <= member.fitness);
        service_tag_value(&service, value);
        assert(service_tag_parse(span_text("svc:web"), span_text(value), &again));
        assert(again.port == service.port && again.state == service.state);
    }
}

static void job_tag(struct span value)
{
    char text[JOB_TAG_VALUE_SIZE];
    struct job_state state = job_state_parse(value);
    assert(state.stop_seconds <= STOP_TIMEOUT_MAX_S);
    if (state.role != JOB_ROLE_NONE)
        assert(job_state_parse(span_text(job_state_text(state, text))).role == state.role);
}

static void host_header(struct span host)
{
    const struct text_list none = {};
    host_is_allowed(host, &none, &none);
}

static void event_filters(struct span list)
{
    struct event_filters filters;
    struct span unknown;
    if (event_filters_read(&filters, list, 16, &unknown) != EVENT_FILTERS_OK)
        return;
    const struct event_key event = {.subject = EVENT_USER, .name = span_text("deploy")};
    assert(filters.count <= 16 && event_filters_match(&filters, &event) <= filters.count);
    free(filters.items);
}

static void duration(struct span text)
{
    int64_t value, again;
    BUFFER(terminated, OUTPUT_SIZE_MAX);
    buffer_append_span(&terminated, text);
    if (duration_parse(buffer_text(&terminated), &value))
        assert(duration_parse(DURATION_TEXT(value), &again) && again == value);
}

static void base64(struct span text)
{
    BUFFER(bytes, OUTPUT_SIZE_MAX);
    BUFFER(error, OUTPUT_SIZE_MAX);
    assert(base64_read(text, &bytes, &error) ? bytes.size <= text.size : error.size > 0);
}

static void json_body(struct span text)
{
    struct json_document document;
    BUFFER(message, OUTPUT_SIZE_MAX);
    if (json_read(&document, text, NULL, &message)) {
        json_find_nul(document.root);
        json_describe(&message, document.root);
        json_document_fini(&document);
    }
    assert(message.size > 0);
}

static void join_address(struct span text)
{
    struct join_address address;
    BUFFER(error, OUTPUT_SIZE_MAX);
    assert(join_address_read(text, 7946, &address, &error) || error.size > 0);
}

static void logged_text(struct span text)
{
    BUFFER(storage, OUTPUT_SIZE_MAX);
    BUFFER(redacted, OUTPUT_SIZE_MAX);
    BUFFER(line, OUTPUT_SIZE_MAX);
    log_append_without_queries(&redacted, log_redact_urls(text, &storage));
    buffer_append_readable(&line, text);
    assert(is_utf8(buffer_span(&line)));
    for (size_t i = 0; i < line.size; i++)
        assert(line.data[i] >= ' ');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* In the order of TEXT in seed_corpus.py. */
    static void (*const formats[])(struct span) = {service_tags,  job_tag,      host_header,
                                                   event_filters, duration,     base64,
                                                   json_body,     join_address, logged_text};
    struct span input = span_make(data, size);
    size_t format = take(&input) % (sizeof formats / sizeof formats[0]);
    formats[format](input);
    return 0;
}
