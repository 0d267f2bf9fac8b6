/* Renders the Prometheus exposition format. Member, event and query names become label values.
 * Event handlers are labeled by number instead, because their commands may contain secrets. */
#include "metric_page.h"

#include "coordinate.h"
#include "files.h"
#include "finding_kinds.h"
#include "utf8.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

/* --- formatting --- */

struct page {
    struct buffer *out;
    const char *last; /* the metric whose HELP and TYPE were written last; borrowed */
};

/* Writes the HELP and TYPE lines, unless the previous sample belongs to the same metric. */
static void write_metadata(struct page *page, const char *name, const char *help, const char *type)
{
    if (page->last && strcmp(page->last, name) == 0)
        return;
    page->last = name;
    buffer_printf(page->out, "# HELP %s %s\n# TYPE %s %s\n", name, help ? help : "", name, type);
}

static bool is_lowercase_hex_digit(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
}

/* Whether the text starts with the four characters of a byte escape, such as `\x1b`. */
static bool starts_like_byte_escape(struct span text)
{
    return text.size >= 4 && span_starts_with(text, "\\x") &&
           is_lowercase_hex_digit(text.data[2]) && is_lowercase_hex_digit(text.data[3]);
}

/* Writes a quoted label value. The format has no way to carry arbitrary bytes, so a control
 * character or invalid UTF-8 becomes the literal text `\x1b`. A backslash that would read as the
 * start of such an escape becomes `\x5c`. Distinct names therefore get distinct labels, which
 * matters because Prometheus drops the samples of a duplicate series. */
static void write_label(struct buffer *out, struct span value)
{
    buffer_append_u8(out, '"');
    while (value.size > 0) {
        uint8_t c = value.data[0];
        size_t size = utf8_size(value.data, value.size);
        if (c == '\n')
            buffer_append_text(out, "\\n");
        else if (size == 0 || c < ' ' || c == 0x7f || starts_like_byte_escape(value))
            buffer_printf(out, "\\\\x%02x", c);
        else if (c == '"' || c == '\\')
            buffer_printf(out, "\\%c", c);
        else
            buffer_append(out, value.data, size);
        value = span_from(value, size > 0 ? size : 1);
    }
    buffer_append_u8(out, '"');
}

/* Writes a metric that has a single sample without labels. */
static void write_plain(struct page *page, const char *name, const char *help, const char *type,
                        double value)
{
    write_metadata(page, name, help, type);
    buffer_printf(page->out, "%s %.17g\n", name, value);
}

/* --- metrics from the registry --- */

static void write_name(struct buffer *out, const struct metric *metric, const char *suffix)
{
    buffer_printf(out, "%s%s", metric->page_name, suffix);
    if (metric->page_label)
        buffer_printf(out, "{%s}", metric->page_label);
    if (!metric->label_key)
        return;
    buffer_printf(out, "{%s=", metric->label_key);
    if (metric->kind == METRIC_MEASUREMENTS)
        buffer_printf(out, "\"%" PRIu32 "\"", metric->index);
    else
        write_label(out, metric->member);
    buffer_append_u8(out, '}');
}

static void write_measurements(struct page *page, const struct metric *metric)
{
    double scale = metric->unit == METRIC_NANOSECONDS ? 1e-9 : 1;
    write_metadata(page, metric->page_name, metric->help, "summary");
    write_name(page->out, metric, "_sum");
    buffer_printf(page->out, " %.9g\n", (double)metric->measurements->sum * scale);
    write_name(page->out, metric, "_count");
    buffer_printf(page->out, " %" PRIu64 "\n", metric->measurements->count);
}

static void write_metric(void *context, const struct metric *metric)
{
    struct page *page = context;
    if (!metric->page_name)
        return;
    if (metric->kind == METRIC_MEASUREMENTS) {
        write_measurements(page, metric);
        return;
    }
    bool counter = metric->kind == METRIC_COUNTER;
    write_metadata(page, metric->page_name, metric->help, counter ? "counter" : "gauge");
    write_name(page->out, metric, "");
    if (counter)
        buffer_printf(page->out, " %" PRIu64 "\n", metric->count);
    else if (metric->unit == METRIC_NANOSECONDS)
        buffer_printf(page->out, " %.9g\n", metric->gauge * 1e-9);
    else
        buffer_printf(page->out, " %.17g\n", metric->gauge);
}

static void write_round_trips(struct page *page, const struct swim_metrics *swim)
{
    const char *name = "serf_memberlist_probe_round_trip_seconds";
    uint64_t count = 0;
    write_metadata(page, name, "Round-trip time of probes that were acknowledged in time.",
                   "histogram");
    for (size_t i = 0; i < ROUND_TRIP_BOUNDS; i++) {
        count += swim->round_trips[i];
        buffer_printf(page->out, "%s_bucket{le=\"%g\"} %" PRIu64 "\n", name,
                      (double)round_trip_bounds[i] * 1e-9, count);
    }
    count += swim->round_trips[ROUND_TRIP_BOUNDS];
    buffer_printf(page->out, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n", name, count);
    buffer_printf(page->out, "%s_sum %.9g\n%s_count %" PRIu64 "\n", name,
                  (double)swim->round_trip_sum * 1e-9, name, count);
}

/* Kinds without a finding are exported as 0, so that an alert sees the first one as a change. */
static void write_findings(struct page *page, const struct metric_sources *sources)
{
    for (size_t i = 0; sources->finding_counts && i < FINDING_KINDS; i++) {
        write_metadata(page, "serf_findings", "Current findings, as in /v1/findings.", "gauge");
        buffer_printf(page->out, "serf_findings{kind=\"%s\"} %" PRIu32 "\n", finding_kinds[i].name,
                      sources->finding_counts[i]);
    }
}

static void write_unsaved_files(struct page *page, const struct unsaved_files *unsaved)
{
    for (enum state_file_kind kind = 0; kind < STATE_FILE_KINDS; kind++) {
        write_metadata(page, "serf_unsaved",
                       "1 if the latest changes could not be saved to this file, else 0.", "gauge");
        buffer_printf(page->out, "serf_unsaved{file=\"%s\"} %d\n", state_file_kind_info(kind)->name,
                      unsaved->reasons[kind] != NULL);
    }
}

/* --- health checks and maintenance --- */

static void write_check_sample(struct page *page, const char *name,
                               const struct check_status *check, uint64_t value)
{
    buffer_printf(page->out, "%s{service=", name);
    write_label(page->out, span_text(check->service));
    buffer_append_text(page->out, ",check=");
    write_label(page->out, span_text(check->name));
    buffer_printf(page->out, "} %" PRIu64 "\n", value);
}

static void write_check_states(struct page *page, const struct local_services *local)
{
    static const char name[] = "serf_check_passing";
    for (size_t i = 0; i < local->check_count; i++) {
        write_metadata(page, name, "1 if this local health check is passing, else 0.", "gauge");
        write_check_sample(page, name, &local->checks[i], local->checks[i].passing);
    }
}

static void write_check_failures(struct page *page, const struct local_services *local)
{
    static const char name[] = "serf_check_failures_total";
    for (size_t i = 0; i < local->check_count; i++) {
        write_metadata(page, name, "Failed runs of this local health check.", "counter");
        write_check_sample(page, name, &local->checks[i], local->checks[i].failures);
    }
}

static void write_check_outages(struct page *page, const struct local_services *local)
{
    static const char name[] = "serf_check_outages_total";
    for (size_t i = 0; i < local->check_count; i++) {
        write_metadata(page, name,
                       "Changes of this local check from passing to failing, unless in maintenance "
                       "or discovery_only.",
                       "counter");
        write_check_sample(page, name, &local->checks[i], local->checks[i].outages);
    }
}

static void write_maintenance(struct page *page, const struct local_services *local)
{
    static const char name[] = "serf_maintenance";
    for (size_t i = 0; i < local->maintenance_count; i++) {
        write_metadata(
            page, name,
            "1 while this service is in maintenance, or the whole machine if no service is named.",
            "gauge");
        buffer_printf(page->out, "%s{service=", name);
        write_label(page->out, span_text(local->maintenance[i].service));
        buffer_append_text(page->out, "} 1\n");
    }
}

/* --- the services and jobs of the cluster --- */

typedef uint32_t service_gauge(const struct service_census *census,
                               const struct service_count *service);

static uint32_t count_instances(const struct service_census *census,
                                const struct service_count *service)
{
    (void)census;
    return service->total;
}

static uint32_t count_healthy(const struct service_census *census,
                              const struct service_count *service)
{
    (void)census;
    return service->counts[INSTANCE_HEALTHY];
}

static uint32_t count_outdated(const struct service_census *census,
                               const struct service_count *service)
{
    uint32_t count = 0;
    (void)census;
    for (size_t i = 0; i < service->instance_count; i++)
        count +=
            service->instances[i].outdated && service->instances[i].state != INSTANCE_MAINTENANCE;
    return count;
}

static uint32_t is_mixed(const struct service_census *census, const struct service_count *service)
{
    return has_mixed_versions(census, service);
}

static void write_service_gauge(struct page *page, const struct service_census *census,
                                const char *name, const char *help, service_gauge *value)
{
    for (size_t i = 0; census && i < census->service_count && i < SERVICES_REPORTED_MAX; i++) {
        const struct service_count *service = &census->services[i];
        write_metadata(page, name, help, "gauge");
        buffer_printf(page->out, "%s{service=", name);
        write_label(page->out, service->name);
        buffer_printf(page->out, "} %" PRIu32 "\n", value(census, service));
    }
}

static void write_services(struct page *page, const struct service_census *census)
{
    write_service_gauge(page, census, "serf_service_instances",
                        "Instances of each service in the cluster, except those in maintenance; "
                        "includes expected ones that are missing.",
                        count_instances);
    write_service_gauge(page, census, "serf_service_healthy_instances",
                        "Healthy instances of each service in the cluster.", count_healthy);
    write_service_gauge(
        page, census, "serf_service_outdated_instances",
        "Instances of each service that have missed a deploy, except those in maintenance.",
        count_outdated);
    write_service_gauge(
        page, census, "serf_service_mixed_versions",
        "1 while the instances of this service have different versions, and no deploy is running.",
        is_mixed);
}

/* The label is not "job", which Prometheus sets to the name of the scrape. */
static void write_job_gauge(struct page *page, const struct job_census *census, const char *name,
                            const char *help, bool of_problem)
{
    for (size_t i = 0; census && i < census->job_count && i < JOBS_REPORTED_MAX; i++) {
        const struct job_count *job = &census->jobs[i];
        write_metadata(page, name, help, "gauge");
        buffer_printf(page->out, "%s{name=", name);
        write_label(page->out, job->title);
        buffer_printf(page->out, "} %" PRIu32 "\n",
                      of_problem ? job_has_problem(job) : job->runners);
    }
}

/* A job that is simply running has one series, because there can be thousands of jobs. */
static void write_job_activities(struct page *page, const struct job_count *job)
{
    static const char name[] = "serf_job_members";
    for (enum job_activity each = JOB_WAITING; each < JOB_ACTIVITIES; each++) {
        if (job->activities[each] == 0 && each != JOB_RUNNING)
            continue;
        write_metadata(
            page, name,
            "Live members on which each job is waiting, running or stopping. The waiting "
            "and stopping series are omitted while they are 0.",
            "gauge");
        buffer_printf(page->out, "%s{name=", name);
        write_label(page->out, job->title);
        buffer_printf(page->out, ",state=\"%s\"} %" PRIu32 "\n", job_activity_name(each),
                      job->activities[each]);
    }
}

static void write_jobs(struct page *page, const struct job_census *census)
{
    write_job_gauge(page, census, "serf_job_runners",
                    "Live members on which each job is running or stopping.", false);
    write_job_gauge(page, census, "serf_job_failing",
                    "1 while this job keeps failing on a member, or has had no runner for 30 s.",
                    true);
    for (size_t i = 0; census && i < census->job_count && i < JOBS_REPORTED_MAX; i++)
        write_job_activities(page, &census->jobs[i]);
}

static void write_cron_sample(struct page *page, const char *name, const char *help,
                              const struct cron_key *key, uint64_t value)
{
    write_metadata(page, name, help, "gauge");
    buffer_printf(page->out, "%s{name=", name);
    write_label(page->out, span_text(key->name));
    if (*key->selection) {
        buffer_append_text(page->out, ",selection=");
        write_label(page->out, span_text(key->selection));
    }
    buffer_printf(page->out, "} %" PRIu64 "\n", value);
}

static void write_cron_jobs(struct page *page, const struct cron_view *jobs)
{
    struct cron_status job;
    for (size_t position = 0; cron_status_next(jobs, &position, &job);)
        write_cron_sample(page, "serf_cron_job_failed",
                          "1 from a failed or interrupted run of this cron job until one succeeds, "
                          "and while it is overdue.",
                          &job.key, cron_state_is_failure(job.state));
    for (size_t position = 0; cron_status_next(jobs, &position, &job);)
        write_cron_sample(
            page, "serf_cron_job_last_success_timestamp_seconds",
            "Start of the last successful run of this cron job, or 0 if there is none.", &job.key,
            job.succeeded / 1000);
}

/* --- keys and members --- */

static void write_keys(struct page *page, const struct keyring *keyring)
{
    static const char name[] = "serf_key_info";
    char fingerprint[KEY_FINGERPRINT_SIZE];
    for (size_t i = 0; i < keyring_count(keyring); i++) {
        if (!key_fingerprint(keyring_key(keyring, i), fingerprint)[0])
            continue;
        write_metadata(page, name,
                       "Installed keys, by the first 8 hexadecimal digits of their SHA-256; the "
                       "primary one encrypts.",
                       "gauge");
        buffer_printf(page->out, "%s{key=\"%s\",primary=\"%s\"} 1\n", name, fingerprint,
                      i == 0 ? "true" : "false");
    }
}

/* State for writing the per-peer metrics. Peers choose their own names, so the number of series and
 * the length of names are limited. serf_peer_status decides which members fit, and the other two
 * metrics cover the same members. */
struct peers {
    struct page page;
    const struct serf *serf;
    struct member_view self;
    uint32_t shown, omitted;
    bool full;
};

static bool has_series(const struct peers *peers, const struct member_view *member)
{
    return !span_equal(member->name, peers->self.name) && member->name.size <= PEER_NAME_SIZE_MAX;
}

static void write_statuses(struct peers *peers)
{
    struct buffer *out = peers->page.out;
    struct member_view member;
    size_t begin = out->size;
    for (uint32_t position = 0; serf_next_member(peers->serf, &position, &member);) {
        size_t before = out->size;
        if (span_equal(member.name, peers->self.name))
            continue;
        peers->full = peers->full || peers->shown == PEERS_MAX;
        if (!peers->full && has_series(peers, &member)) {
            write_metadata(&peers->page, "serf_peer_status",
                           "1 for each other member, with its address and status.", "gauge");
            buffer_append_text(out, "serf_peer_status{peer=");
            write_label(out, member.name);
            buffer_printf(out, ",addr=\"%s\",status=\"%s\"} 1\n", ENDPOINT_TEXT(&member.endpoint),
                          member_status_name(member.status));
            peers->full = out->size - begin > PEER_LINES_SIZE_MAX;
            if (!peers->full) {
                peers->shown++;
                continue;
            }
            buffer_truncate(out, before);
        }
        peers->omitted++;
    }
}

/* Iterates over the members that serf_peer_status included. `seen` counts those returned. */
static bool next_shown(const struct peers *peers, uint32_t *position, uint32_t *seen,
                       struct member_view *member)
{
    while (*seen < peers->shown && serf_next_member(peers->serf, position, member))
        if (has_series(peers, member)) {
            ++*seen;
            return true;
        }
    return false;
}

static void write_peer(struct peers *peers, const char *name, const char *help, const char *type,
                       struct span member, double value)
{
    write_metadata(&peers->page, name, help, type);
    buffer_printf(peers->page.out, "%s{peer=", name);
    write_label(peers->page.out, member);
    buffer_printf(peers->page.out, "} %.9g\n", value);
}

static void write_distances(struct peers *peers)
{
    struct coordinate own, other;
    struct member_view member;
    if (!serf_coordinate(peers->serf, peers->self.name, &own))
        return;
    for (uint32_t position = 0, seen = 0; next_shown(peers, &position, &seen, &member);)
        if (serf_coordinate(peers->serf, member.name, &other))
            write_peer(peers, "serf_peer_round_trip_seconds",
                       "Round-trip time to each other member, estimated from network coordinates.",
                       "gauge", member.name, (double)coordinate_distance(&own, &other) * 1e-9);
}

void metric_page_write_peers(struct buffer *out, const struct serf *serf,
                             const struct member_history *history)
{
    struct peers peers = {.page = {.out = out}, .serf = serf};
    struct member_view member;
    serf_local_member(serf, &peers.self);
    write_statuses(&peers);
    write_distances(&peers);
    for (uint32_t position = 0, seen = 0; next_shown(&peers, &position, &seen, &member);) {
        const struct member_history_entry *entry = member_history_find(history, member.name);
        /* Exported even when 0, because Prometheus needs a previous sample to see an increase. */
        write_peer(&peers, "serf_peer_failures_total", "Failures of each other member.", "counter",
                   member.name, entry ? entry->failures : 0);
    }
    write_plain(&peers.page, "serf_peers_left_out",
                "Members left out of the per-peer series, because there are too many or their "
                "names are too long.",
                "gauge", peers.omitted);
}

/* --- the process --- */

static double open_descriptors(void)
{
    double count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (!directory)
        return 0;
    for (const struct dirent *entry; (entry = readdir(directory));)
        count += entry->d_name[0] != '.';
    closedir(directory);
    return count - 1; /* not counting the descriptor of this directory */
}

/* Parses a field of /proc/self/stat or statm. Fields are counted from 0 after the last ')', because
 * the program name before it may contain spaces and parentheses. */
static double field_of(const char *text, int field)
{
    const char *at = strrchr(text, ')');
    at = at ? at + 2 : text;
    while (field > 0 && *at)
        field -= *at++ == ' ';
    return strtod(at, NULL);
}

/* Returns the process start time. The value is cached, because monitoring systems treat any change
 * as a restart. It changes only if the system clock is stepped. */
static double start_time(void)
{
    static double known;
    struct timespec now, up;
    BUFFER(stat, 4096);
    if (file_read("/proc/self/stat", &stat, IGNORED_ERROR) &&
        clock_gettime(CLOCK_REALTIME, &now) == 0 && clock_gettime(CLOCK_BOOTTIME, &up) == 0) {
        double started = (double)(now.tv_sec - up.tv_sec) +
                         (double)(now.tv_nsec - up.tv_nsec) * 1e-9 +
                         field_of(buffer_text(&stat), 19) / (double)sysconf(_SC_CLK_TCK);
        if (started < known - 1 || started > known + 1)
            known = started;
    }
    return known;
}

static void write_memory(struct page *page)
{
    double size = (double)sysconf(_SC_PAGESIZE);
    BUFFER(text, 4096);
    if (file_read("/proc/self/statm", &text, IGNORED_ERROR)) {
        write_plain(page, "process_virtual_memory_bytes", "Virtual memory.", "gauge",
                    field_of(buffer_text(&text), 0) * size);
        write_plain(page, "process_resident_memory_bytes", "Resident memory.", "gauge",
                    field_of(buffer_text(&text), 1) * size);
    }
}

static void write_process(struct page *page)
{
    struct rusage usage;
    struct rlimit limit;
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        write_plain(page, "process_cpu_seconds_total", "CPU time, user and system.", "counter",
                    (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                        (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * 1e-6);
    write_memory(page);
    write_plain(page, "process_open_fds", "Open file descriptors.", "gauge", open_descriptors());
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        write_plain(page, "process_max_fds", "Maximum number of open file descriptors.", "gauge",
                    (double)limit.rlim_cur);
    write_plain(page, "process_start_time_seconds",
                "Start time of the process, in seconds since the Unix epoch.", "gauge",
                start_time());
}

void metric_page_write(const struct metric_sources *sources, struct buffer *out)
{
    struct page page = {.out = out};
    metrics_visit(sources, write_metric, &page);
    write_round_trips(&page, sources->swim);
    write_keys(&page, sources->keyring);
    if (sources->peers)
        metric_page_write_peers(out, sources->peers, &sources->agent->members);
    write_check_states(&page, &sources->services);
    write_check_failures(&page, &sources->services);
    write_check_outages(&page, &sources->services);
    write_maintenance(&page, &sources->services);
    write_services(&page, sources->census);
    write_jobs(&page, sources->jobs);
    write_cron_jobs(&page, &sources->cron_jobs);
    write_unsaved_files(&page, &sources->unsaved);
    write_findings(&page, sources);
    write_process(&page);
    write_metadata(&page, "serf_build_info", "Version of the agent.", "gauge");
    buffer_append_text(out, "serf_build_info{version=\"" CSERF_VERSION "\"} 1\n");
}
