/* Writes the advisories as JSON, for the agent's own report and for `serf status -all`. */
#include "advisories.h"

#include "proxy_report.h"
#include "version_report.h"

struct output {
    struct json_writer *json;
    size_t size_max;
    size_t omitted;
};

/* An array that is opened by its first entry. */
struct section {
    struct output *output;
    const char *key;
    struct json_writer before; /* the state before the current entry */
    size_t size_before;
    bool is_open;
};

static struct json_writer *begin_entry(struct section *section)
{
    struct json_writer *json = section->output->json;
    section->before = *json;
    section->size_before = json->out->size;
    if (!section->is_open) {
        json_key(json, section->key);
        json_begin_array(json);
    }
    return json;
}

/* Takes the entry back unless it fits, along with the end of the array. */
static void end_entry(struct section *section)
{
    struct output *output = section->output;
    struct buffer *out = output->json->out;
    if (!out->failed && out->size < output->size_max) {
        section->is_open = true;
        return;
    }
    *output->json = section->before;
    buffer_truncate(out, section->size_before);
    out->failed = false;
    output->omitted++;
}

static void end_section(const struct section *section)
{
    if (section->is_open)
        json_end_array(section->output->json);
}

/* A hold-down is given as a duration, because the reader's clock may differ. */
static void write_unreachable(struct output *output, const struct serf *serf, uint64_t now)
{
    struct section section = {.output = output, .key = "unreachable"};
    struct member_view member;
    if (serf_swim_metrics(serf)->unreachable == 0)
        return;
    for (uint32_t position = 0; serf_next_member(serf, &position, &member);) {
        if (!member.unreachable)
            continue;
        uint64_t left = member.held_down_until > now ? member.held_down_until - now : 0;
        struct json_writer *json = begin_entry(&section);
        json_begin_object(json);
        json_field_string(json, "name", member.name);
        if (member.held_down_until > 0)
            json_field_uint(json, "held_down_seconds", left / NANOSECONDS_PER_S + 1);
        json_end_object(json);
        end_entry(&section);
    }
    end_section(&section);
}

static void write_misplaced_listeners(struct output *output, struct misplaced_listeners listeners)
{
    struct section section = {.output = output, .key = "misplaced_listeners"};
    for (size_t i = 0; i < listeners.count; i++) {
        misplaced_listener_write(&listeners.items[i], begin_entry(&section));
        end_entry(&section);
    }
    end_section(&section);
}

/* One that has expired is a finding. */
static void write_expiring_certificates(struct output *output, const struct local_services *local,
                                        int64_t unix_now)
{
    struct section section = {.output = output, .key = "expiring_certificates"};
    for (size_t i = 0; i < local->check_count; i++) {
        const struct proxy_report *proxy = local->checks[i].proxy;
        for (size_t j = 0; proxy && j < proxy->certificate_count; j++) {
            if (certificate_has_expired(&proxy->certificates[j], unix_now))
                continue;
            struct json_writer *json = begin_entry(&section);
            json_begin_object(json);
            json_field_text(json, "file", proxy->certificates[j].file);
            json_field_time(json, "expires", proxy->certificates[j].ends);
            json_end_object(json);
            end_entry(&section);
        }
    }
    end_section(&section);
}

static void write_awaiting_restart(struct output *output, struct text_list settings)
{
    struct section section = {.output = output, .key = "awaiting_restart"};
    for (size_t i = 0; i < settings.count; i++) {
        json_write_text(begin_entry(&section), settings.values[i]);
        end_entry(&section);
    }
    end_section(&section);
}

static void write_job_warnings(struct output *output, struct text_map warnings)
{
    struct section section = {.output = output, .key = "job_warnings"};
    for (size_t i = 0; i < warnings.count; i++) {
        struct json_writer *json = begin_entry(&section);
        json_begin_object(json);
        json_field_text(json, "job", warnings.pairs[i].key);
        json_field_text(json, "detail", warnings.pairs[i].value);
        json_end_object(json);
        end_entry(&section);
    }
    end_section(&section);
}

static void write_unreachable_api_server(struct output *output, const char *address)
{
    struct section section = {.output = output, .key = "unreachable_api_server"};
    if (!address)
        return;
    json_write_text(begin_entry(&section), address);
    end_entry(&section);
    end_section(&section);
}

static void write_mixed_versions(struct output *output, const struct service_census *census)
{
    struct section section = {.output = output, .key = "mixed_versions"};
    for (size_t i = 0; i < census->service_count && i < SERVICES_REPORTED_MAX; i++) {
        if (!has_mixed_versions(census, &census->services[i]))
            continue;
        json_write_string(begin_entry(&section), census->services[i].name);
        end_entry(&section);
    }
    end_section(&section);
}

static void write_catch_up_warnings(struct output *output, const struct service_census *census)
{
    struct section section = {.output = output, .key = "catch_up_warnings"};
    for (size_t i = 0; i < census->service_count && i < SERVICES_REPORTED_MAX; i++) {
        BUFFER(warning, CATCH_UP_WARNING_SIZE_MAX);
        if (!version_report_append_warning(&warning, census, &census->services[i]))
            continue;
        struct json_writer *json = begin_entry(&section);
        json_begin_object(json);
        json_field_string(json, "service", census->services[i].name);
        json_field_string(json, "detail", buffer_span(&warning));
        json_end_object(json);
        end_entry(&section);
    }
    end_section(&section);
}

static bool is_outdated(const struct deployed_release *release)
{
    return release->outdated;
}

static bool lacks_space(const struct deployed_release *release)
{
    return release->lacks_space;
}

static void write_releases(struct output *output, const struct local_health *local, const char *key,
                           bool (*test)(const struct deployed_release *))
{
    struct section section = {.output = output, .key = key};
    for (size_t i = 0; i < local->release_count; i++) {
        if (!test(&local->releases[i]))
            continue;
        json_write_text(begin_entry(&section), local->releases[i].service);
        end_entry(&section);
    }
    end_section(&section);
}

size_t advisories_write_json(const struct serf *serf, const struct local_health *local,
                             const struct service_census *census, uint64_t now, size_t size_max,
                             struct json_writer *json)
{
    struct output output = {.json = json, .size_max = size_max};
    if (json->out->failed) /* taking an entry back would hide that */
        return 0;
    write_unreachable(&output, serf, now);
    write_misplaced_listeners(&output, local->misplaced_listeners);
    write_expiring_certificates(&output, &local->services, unix_time_of(now));
    write_awaiting_restart(&output, local->awaiting_restart);
    write_releases(&output, local, "outdated", is_outdated);
    write_releases(&output, local, "full_tags", lacks_space);
    write_job_warnings(&output, local->job_warnings);
    write_unreachable_api_server(&output, local->unreachable_api_server);
    /* These come last, because every member can report them. */
    write_mixed_versions(&output, census);
    write_catch_up_warnings(&output, census);
    return output.omitted;
}
