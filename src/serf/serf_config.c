/* Defaults and validation for struct serf_config, and the encoding of tags into its metadata.
 * Drivers use these before a member exists, so nothing here depends on struct serf. */
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

void serf_config_init(struct serf_config *config, void (*profile)(struct swim_config *config))
{
    assert(profile);
    *config = (struct serf_config){
        .protocol_version = SERF_VERSION_MAX,
        .broadcast_timeout = 5 * NANOSECONDS_PER_S,
        .leave_timeout = 15 * NANOSECONDS_PER_S,
        .leave_propagate_delay = 200 * NANOSECONDS_PER_MS,
        .coalesce_period = 3 * NANOSECONDS_PER_S,
        .quiescent_period = 1 * NANOSECONDS_PER_S,
        .reap_interval = 15 * NANOSECONDS_PER_S,
        .recent_intent_timeout = 300 * NANOSECONDS_PER_S,
        .reconnect_interval = 30 * NANOSECONDS_PER_S,
        .reconnect_timeout = 86400 * NANOSECONDS_PER_S,
        .tombstone_timeout = 86400 * NANOSECONDS_PER_S,
        .queue_check_interval = 30 * NANOSECONDS_PER_S,
        .queue_depth_warning = 128,
        .max_queue_depth = 4096,
        .user_coalesce_period = 3 * NANOSECONDS_PER_S,
        .user_quiescent_period = 1 * NANOSECONDS_PER_S,
        .user_event_size_limit = 512,
        .query_size_limit = 1024,
        .query_response_size_limit = 1024,
        .event_bandwidth = 1000000,
        .overlay = true,
        .coordinates = true,
        .resolve_name_conflicts = true,
        .event_buffer = 4096,
        .query_buffer = 512,
    };
    profile(&config->swim);
}

void serf_config_init_agent(struct serf_config *config, void (*profile)(struct swim_config *config))
{
    serf_config_init(config, profile);
    config->swim.path_checks = true;
    config->reports_status = true;
    config->reports_restarts = true;
    config->hands_off_events = true;
}

static bool name_is_valid(const struct serf_config *config, struct buffer *error)
{
    struct span name = config->swim.name;
    if (name.size < 1 || name.size > MEMBER_NAME_SIZE_MAX)
        return buffer_refuse(error,
                             "Node name is %zu bytes long. Valid length is between 1 and %u bytes",
                             name.size, (unsigned)MEMBER_NAME_SIZE_MAX);
    /* Control characters would corrupt logs and snapshots, which are line-based. */
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] < 0x20 || name.data[i] == 0x7f) {
            buffer_printf(error,
                          "Node name contains invalid characters: byte %zu is 0x%02x; control "
                          "characters are not allowed",
                          i + 1, name.data[i]);
            return false;
        }
    if (!config->validate_node_names)
        return true;
    if (name.size > NODE_NAME_SIZE_MAX)
        return buffer_refuse(
            error, "Node name is %zu characters. Valid length is between 1 and 128 characters",
            name.size);
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool valid = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     c == '-' || c == '.';
        if (!valid)
            return buffer_refuse(
                error,
                "Node name contains invalid characters %.*s , Valid characters include "
                "all alpha-numerics and dashes and '.' ",
                SPAN_PRINT(name));
    }
    return true;
}

bool serf_config_is_valid(const struct serf_config *config, struct buffer *error)
{
    if (config->protocol_version < SERF_VERSION_MIN || config->protocol_version > SERF_VERSION_MAX)
        return buffer_refuse(error, "Protocol version '%u' too %s. Must be in range: [%u, %u]",
                             config->protocol_version,
                             config->protocol_version < SERF_VERSION_MIN ? "low" : "high",
                             (unsigned)SERF_VERSION_MIN, (unsigned)SERF_VERSION_MAX);
    if (config->swim.meta.size > LARGE_META_SIZE_MAX)
        return buffer_refuse(error, "Encoded length of tags exceeds limit of %d bytes",
                             LARGE_META_SIZE_MAX);
    if (config->swim.advertise.address_size == 0 || config->swim.advertise.port == 0)
        return buffer_refuse(error, "no address to advertise");
    if (config->swim.label.size > LABEL_SIZE_MAX) {
        buffer_append_text(error, "could not use ");
        buffer_append_quoted(error, config->swim.label);
        return buffer_refuse(error, " as a label: too long");
    }
    if (name_is_valid(config, error))
        return true;
    error->code = ERROR_INVALID_NODE_NAME;
    return false;
}

/* --- tags as node metadata (Serf specification, 3.8) --- */

static int by_key(const void *a, const void *b)
{
    return span_compare(((const struct tag *)a)->key, ((const struct tag *)b)->key);
}

bool serf_encode_tags(struct buffer *out, uint8_t protocol_version, const struct tag *tags,
                      size_t count)
{
    assert(tags || count == 0);
    BUFFER(encoded, LARGE_META_SIZE_MAX);
    if (protocol_version < SERF_SINCE_TAGS) { /* only the role exists, as plain text */
        for (size_t i = 0; i < count; i++)
            if (span_equal_text(tags[i].key, "role"))
                buffer_append_span(&encoded, tags[i].value);
    } else {
        struct tag *sorted = malloc((count + 1) * sizeof *sorted);
        if (!sorted)
            return false;
        if (count > 0) {
            memcpy(sorted, tags, count * sizeof *sorted);
            qsort(sorted, count, sizeof *sorted, by_key);
        }
        buffer_append_u8(&encoded, TAGS_MAGIC);
        msgpack_write_map(&encoded, (uint32_t)count);
        for (size_t i = 0; i < count && !encoded.failed; i++) {
            msgpack_write_raw(&encoded, sorted[i].key);
            msgpack_write_raw(&encoded, sorted[i].value);
        }
        free(sorted);
    }
    return !encoded.failed && buffer_append_span(out, buffer_span(&encoded));
}
