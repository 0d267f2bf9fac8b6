/* Validates `expect_services`, `expect_jobs` and `expect_cron_jobs`, with which the operator states what
 * must be running.
 *
 * A variable, and so a Helm chart, delivers a count as a string. It is stored as a plain number, so
 * that all sources give the same value. */
#include "config_internal.h"

#include "cron_protocol.h"
#include "duration.h"
#include "service_tags.h"
#include "time_units.h"

#include <stdio.h>
#include <stdlib.h>

static bool check_size(const struct agent_config *config, const char *key, size_t count,
                       struct buffer *error)
{
    if (count <= EXPECTATIONS_MAX)
        return true;
    buffer_printf(error, "Invalid %s: it has %zu names, and the limit is %d", key, count,
                  EXPECTATIONS_MAX);
    return agent_config_append_origin(error, config, key, NULL);
}

/* --- services --- */

/* Parses a JSON number or string. Returns 0 if it is not a valid count. */
static unsigned long parse_count(const char *json)
{
    const char *digits = json + (*json == '"');
    char *end;
    unsigned long count = strtoul(digits, &end, 10);
    if (*end == '.') /* some template engines write 2.0 */
        end += 1 + strspn(end + 1, "0");
    bool is_whole = *digits >= '0' && *digits <= '9' && strcmp(end, digits > json ? "\"" : "") == 0;
    return is_whole && count <= EXPECTED_INSTANCES_MAX ? count : 0;
}

/* Returns an earlier name that differs from this one only in case, or NULL. */
static const char *other_spelling(const struct text_map *services, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (service_name_equal(span_text(services->pairs[i].key),
                               span_text(services->pairs[index].key)))
            return services->pairs[i].key;
    return NULL;
}

static bool finish_service(struct agent_config *config, size_t index, struct buffer *error)
{
    const struct text_pair *entry = &config->expect_services.pairs[index];
    struct span name = span_text(entry->key);
    const char *other = other_spelling(&config->expect_services, index);
    unsigned long count = parse_count(entry->value);
    if (service_name_is_valid(name) && !other && count > 0) {
        char number[sizeof "18446744073709551615"];
        snprintf(number, sizeof number, "%lu", count);
        return text_map_set(&config->expect_services, name, span_text(number));
    }
    buffer_append_text(error, "Invalid expect_services: ");
    buffer_append_quoted(error, name);
    if (!service_name_is_valid(name))
        buffer_append_text(error, " is not a service name; " SERVICE_NAME_RULE);
    else if (other)
        buffer_printf(error, " and \"%s\" are the same service; remove one of them", other);
    else
        buffer_printf(error,
                      " has the value %.64s; expected a number of instances from 1 to %d, or null "
                      "to remove the service",
                      entry->value, EXPECTED_INSTANCES_MAX);
    return agent_config_append_origin(error, config, "expect_services", entry->key);
}

/* --- jobs --- */

/* `serf watch -key` accepts any other text. */
static bool check_job(const struct agent_config *config, const char *key, struct buffer *error)
{
    if (*key)
        return true;
    buffer_append_text(error, "Invalid expect_jobs: a name is empty; expected the -key of a job, "
                              "such as \"backup\"");
    return agent_config_append_origin(error, config, "expect_jobs", key);
}

/* A record expires after CRON_RECORD_DAYS, and the job would then pass for a new one. */
static bool check_cron_job(const struct agent_config *config, const struct text_pair *entry,
                           struct buffer *error)
{
    constexpr int64_t age_max = (int64_t)(CRON_RECORD_DAYS * 24 * 60 * NANOSECONDS_PER_MINUTE);
    int64_t age;
    bool has_name = *entry->key && strlen(entry->key) < CRON_NAME_SIZE;
    if (has_name && duration_parse(entry->value, &age) && age > 0 && age <= age_max)
        return true;
    buffer_append_text(error, "Invalid expect_cron_jobs: ");
    buffer_append_quoted(error, span_text(entry->key));
    if (has_name) {
        buffer_append_text(error, " has the value ");
        buffer_append_quoted(error, span_text(entry->value));
        buffer_printf(error,
                      "; expected an age such as \"25h\", up to the %u days for which a run "
                      "is recorded",
                      CRON_RECORD_DAYS);
    } else {
        buffer_append_text(error, " is empty or too long; use the name that `serf status` shows");
    }
    return agent_config_append_origin(error, config, "expect_cron_jobs", entry->key);
}

bool config_finish_expectations(struct agent_config *config, struct buffer *error)
{
    config->expects_services = config_is_set(config, agent_config_key("expect_services"));
    config->expects_jobs = config_is_set(config, agent_config_key("expect_jobs"));
    bool good = check_size(config, "expect_services", config->expect_services.count, error) &&
                check_size(config, "expect_jobs", config->expect_jobs.count, error) &&
                check_size(config, "expect_cron_jobs", config->expect_cron_jobs.count, error);
    for (size_t i = 0; good && i < config->expect_services.count; i++)
        good = finish_service(config, i, error);
    for (size_t i = 0; good && i < config->expect_jobs.count; i++)
        good = check_job(config, config->expect_jobs.values[i], error);
    for (size_t i = 0; good && i < config->expect_cron_jobs.count; i++)
        good = check_cron_job(config, &config->expect_cron_jobs.pairs[i], error);
    return good;
}
