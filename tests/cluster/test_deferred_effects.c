/* Tests that the driver may take effects at any time. One member of a cluster has a twin that is
 * created and called identically, but whose effects are only taken at the end. Both must produce
 * the same bytes. Under AddressSanitizer, this finds effects that reference memory they do not
 * own. */
#include "unit_test.h"

#include "keyring.h"
#include "virtual_network.h"

#include <stdio.h>

static const char old_key[] = "0123456789abcdef", new_key[] = "fedcba9876543210";

static struct serf *watched, *twin;
static struct keyring *twin_keyring;
static struct buffer taken; /* the effects of `watched`, as text */
static uint32_t seen[EFFECT_STOP + 1];

/* --- effects as text --- */

static void write_span(const char *name, struct span bytes, struct buffer *out)
{
    buffer_printf(out, " %s=", name);
    for (size_t i = 0; i < bytes.size; i++)
        buffer_printf(out, "%02x", bytes.data[i]);
}

static void write_members(const struct effect *effect, struct buffer *out)
{
    buffer_printf(out, " type=%d", effect->members.type);
    for (size_t i = 0; i < effect->members.count; i++) {
        const struct member_view *member = &effect->members.members[i];
        write_span("name", member->name, out);
        write_span("meta", member->meta, out);
        buffer_printf(out, " status=%d", member->status);
    }
}

static void write_report(const struct effect *effect, struct buffer *out)
{
    const struct key_report *report = effect->keys.report;
    write_span("error", effect->keys.error, out);
    buffer_printf(out, " nodes=%u responses=%u", report->nodes, report->responses);
    for (uint32_t i = 0; i < report->message_count; i++) {
        write_span("node", report->messages[i].node, out);
        write_span("text", report->messages[i].text, out);
    }
    for (uint32_t i = 0; i < report->key_count; i++)
        buffer_printf(out, " %s=%u", report->keys[i].key, report->keys[i].nodes);
}

static void write_effect(const struct effect *effect, struct buffer *out)
{
    buffer_printf(out, "%d", effect->kind);
    switch (effect->kind) {
    case EFFECT_PACKET:
        write_span("datagram", effect->packet.datagram, out);
        break;
    case EFFECT_STREAM_WRITE:
        write_span("bytes", effect->write.bytes, out);
        break;
    case EFFECT_RESOLVE:
        write_span("name", effect->resolve.name, out);
        break;
    case EFFECT_LOG:
        buffer_printf(out, " %.*s", SPAN_PRINT(effect->log.text));
        break;
    case EFFECT_MEMBER_EVENT:
        write_members(effect, out);
        break;
    case EFFECT_USER_EVENT:
        write_span("name", effect->user.name, out);
        write_span("payload", effect->user.payload, out);
        break;
    case EFFECT_QUERY:
        write_span("name", effect->query.name, out);
        write_span("payload", effect->query.payload, out);
        write_span("source", effect->query.source, out);
        break;
    case EFFECT_QUERY_ACK:
    case EFFECT_QUERY_RESPONSE:
    case EFFECT_QUERY_STATUS:
        write_span("from", effect->answer.from, out);
        write_span("payload", effect->answer.payload, out);
        break;
    case EFFECT_KEYS_DONE:
        write_report(effect, out);
        break;
    case EFFECT_EVENT_REPORT:
        write_span("member", effect->report.member, out);
        break;
    case EFFECT_COMMAND_DONE:
        write_span("error", effect->done.error, out);
        break;
    case EFFECT_RECORD:
        write_span("lines", effect->record.lines, out);
        break;
    default: /* These effects hold only numbers. */
        break;
    }
    buffer_append_text(out, "\n");
}

/* --- wrappers that repeat every call on the twin --- */

struct serf *__real_serf_new(const struct serf_config *config, struct intern_pool *pool,
                             const uint8_t *seed, uint64_t now, struct buffer *error);
struct serf *__wrap_serf_new(const struct serf_config *config, struct intern_pool *pool,
                             const uint8_t *seed, uint64_t now, struct buffer *error);

struct serf *__wrap_serf_new(const struct serf_config *config, struct intern_pool *pool,
                             const uint8_t *seed, uint64_t now, struct buffer *error)
{
    struct serf *serf = __real_serf_new(config, pool, seed, now, error);
    if (!watched) {
        struct serf_config same = *config;
        same.swim.keyring = twin_keyring;
        watched = serf;
        twin = __real_serf_new(&same, pool, seed, now, error);
        assert_non_null(twin);
    }
    return serf;
}

bool __real_serf_next_effect(struct serf *serf, struct effect *effect);
bool __wrap_serf_next_effect(struct serf *serf, struct effect *effect);

bool __wrap_serf_next_effect(struct serf *serf, struct effect *effect)
{
    bool more = __real_serf_next_effect(serf, effect);
    if (more && serf == watched) {
        write_effect(effect, &taken);
        seen[effect->kind]++;
    }
    return more;
}

#define TWICE(type, name, parameters, arguments, twin_arguments)                                   \
    type __real_##name parameters;                                                                 \
    type __wrap_##name parameters;                                                                 \
    type __wrap_##name parameters                                                                  \
    {                                                                                              \
        if (serf == watched)                                                                       \
            __real_##name twin_arguments;                                                          \
        return __real_##name arguments;                                                            \
    }

TWICE(void, serf_packet,
      (struct serf * serf, uint64_t now, const struct endpoint *from, struct span datagram),
      (serf, now, from, datagram), (twin, now, from, datagram))
TWICE(uint32_t, serf_stream_accepted,
      (struct serf * serf, uint64_t now, const struct endpoint *from), (serf, now, from),
      (twin, now, from))
TWICE(void, serf_stream_opened, (struct serf * serf, uint64_t now, uint32_t stream),
      (serf, now, stream), (twin, now, stream))
TWICE(void, serf_stream_failed,
      (struct serf * serf, uint64_t now, uint32_t stream, enum error_code code, const char *reason),
      (serf, now, stream, code, reason), (twin, now, stream, code, reason))
TWICE(void, serf_stream_data,
      (struct serf * serf, uint64_t now, uint32_t stream, struct span bytes),
      (serf, now, stream, bytes), (twin, now, stream, bytes))
TWICE(void, serf_stream_ended, (struct serf * serf, uint64_t now, uint32_t stream),
      (serf, now, stream), (twin, now, stream))
TWICE(void, serf_resolved,
      (struct serf * serf, uint64_t now, uint32_t request, const struct endpoint *endpoints,
       size_t count, const char *error),
      (serf, now, request, endpoints, count, error), (twin, now, request, endpoints, count, error))
TWICE(void, serf_set_time_of_day, (struct serf * serf, uint64_t now, uint64_t time),
      (serf, now, time), (twin, now, time))
TWICE(void, serf_advance, (struct serf * serf, uint64_t now), (serf, now), (twin, now))
TWICE(bool, serf_respond,
      (struct serf * serf, uint64_t now, uint32_t query, struct span payload, struct buffer *error),
      (serf, now, query, payload, error), (twin, now, query, payload, error))
TWICE(void, serf_report_status,
      (struct serf * serf, uint64_t now, uint32_t query, uint8_t status, struct span output),
      (serf, now, query, status, output), (twin, now, query, status, output))
TWICE(void, serf_keyring_saved,
      (struct serf * serf, uint64_t now, uint32_t query, const char *error),
      (serf, now, query, error), (twin, now, query, error))
TWICE(uint32_t, serf_keys,
      (struct serf * serf, uint64_t now, enum key_operation operation, struct span key,
       uint8_t relay_factor),
      (serf, now, operation, key, relay_factor), (twin, now, operation, key, relay_factor))
TWICE(uint32_t, serf_query,
      (struct serf * serf, uint64_t now, const struct serf_query_parameters *parameters,
       struct buffer *error),
      (serf, now, parameters, error), (twin, now, parameters, error))
TWICE(bool, serf_user_event,
      (struct serf * serf, uint64_t now, struct span name, struct span payload, bool coalesce,
       struct buffer *error),
      (serf, now, name, payload, coalesce, error), (twin, now, name, payload, coalesce, error))
TWICE(uint32_t, serf_join,
      (struct serf * serf, uint64_t now, const struct span *addresses, size_t count,
       bool ignore_old),
      (serf, now, addresses, count, ignore_old), (twin, now, addresses, count, ignore_old))
TWICE(void, serf_retry_join,
      (struct serf * serf, uint64_t now, const struct span *addresses, size_t count,
       const struct retry_join *options),
      (serf, now, addresses, count, options), (twin, now, addresses, count, options))
TWICE(uint32_t, serf_force_leave, (struct serf * serf, uint64_t now, struct span name, bool prune),
      (serf, now, name, prune), (twin, now, name, prune))
TWICE(uint32_t, serf_set_tags,
      (struct serf * serf, uint64_t now, const struct tag *tags, size_t count),
      (serf, now, tags, count), (twin, now, tags, count))
TWICE(uint32_t, serf_leave, (struct serf * serf, uint64_t now), (serf, now), (twin, now))

/* --- a workload that causes every kind of effect --- */

static void send_events_and_queries(struct network *network, struct host *host)
{
    struct buffer error;
    buffer_init(&error, 1024);
    struct serf_query_parameters parameters = {.name = span_text("uptime"),
                                               .payload = span_text("x"),
                                               .acknowledge = true,
                                               .statuses = true};
    for (int i = 0; i < 5; i++) {
        serf_user_event(host->serf, network->now, span_text("deploy"), span_text("now"), i % 2,
                        &error);
        serf_query(host->serf, network->now, &parameters, &error);
    }
    static const enum key_operation operations[] = {KEY_INSTALL, KEY_USE, KEY_REMOVE, KEY_LIST};
    for (size_t i = 0; i < 4; i++)
        serf_keys(host->serf, network->now, operations[i],
                  i == 3 ? SPAN_EMPTY : span_text(i == 2 ? old_key : new_key), 0);
    host_drain(network, host);
    buffer_fini(&error);
}

static void track_event(struct network *network, struct host *host)
{
    struct serf *both[] = {host->serf, twin};
    for (int i = 0; i < 2; i++)
        serf_user_event_tracked(both[i], network->now, span_text("tracked"), SPAN_EMPTY, false,
                                SECONDS(1));
    host_drain(network, host);
}

static void run_workload(struct network *network, const struct serf_config *config)
{
    struct host *host = &network->hosts[0], *other = &network->hosts[1];
    host_retry_join(network, host, "nowhere", 1);
    network_run(network, SECONDS(60));
    host_join(network, host, "headless");
    host_join(network, host, "nowhere");
    network_run(network, SECONDS(10));
    send_events_and_queries(network, host);
    network_run(network, SECONDS(10));
    send_events_and_queries(network, other);
    track_event(network, host);
    struct tag tag = {span_text("role"), span_text("web")};
    serf_set_tags(host->serf, network->now, &tag, 1);
    host_drain(network, host);
    network_kill(network, other);
    network_run(network, SECONDS(30));
    host_force_leave(network, host, other->name, false);
    network_start(network, 1, "again", config);
    host_join(network, other, "10.0.0.1");
    network_run(network, SECONDS(30));
    host_leave(network, host);
    network_run(network, SECONDS(20));
}

static struct keyring *new_keyring(void)
{
    struct keyring *keyring = keyring_new();
    keyring_add(keyring, span_text(old_key));
    return keyring;
}

static struct network *cluster(struct keyring **keyrings, struct serf_config *config)
{
    struct network *network = network_new(7);
    for (uint32_t i = 0; i < 4; i++) {
        char name[16];
        snprintf(name, sizeof name, "n%u", i + 1);
        config->swim.keyring = keyrings[i] = new_keyring();
        network_start(network, i, name, config);
        network->hosts[i].answer = "here";
    }
    config->swim.keyring = keyrings[1];
    return network;
}

static void assert_the_same(const char *expected, const char *got)
{
    const char *line = expected;
    for (size_t i = 0; expected[i] == got[i]; i++) {
        if (expected[i] == '\0')
            return;
        if (expected[i] == '\n')
            line = expected + i + 1;
    }
    fail_msg("expected: %.300s\ngot: %.300s", line, got + (line - expected));
}

TEST(effects_are_identical_however_late_they_are_taken)
{
    struct keyring *keyrings[4];
    struct serf_config config;
    serf_config_init(&config, swim_config_lan);
    config.record = true;
    buffer_init(&taken, 1 << 28);
    memset(seen, 0, sizeof seen);
    watched = NULL;
    twin_keyring = new_keyring();
    struct network *network = cluster(keyrings, &config);
    run_workload(network, &config);
    struct buffer late;
    struct effect effect;
    buffer_init(&late, 1 << 28);
    while (__real_serf_next_effect(twin, &effect))
        write_effect(&effect, &late);
    assert_the_same(buffer_text(&taken), buffer_text(&late));
    for (int kind = 0; kind <= EFFECT_STOP; kind++)
        if (seen[kind] == 0 && kind != EFFECT_EVENTS_MISSED && /* it has no spans */
            kind != EFFECT_MEMBER_RESTART)                     /* test_restarts.c checks its span */
            fail_msg("no effect of kind %d", kind);
    serf_free(twin);
    network_free(network);
    for (int i = 0; i < 4; i++)
        keyring_free(keyrings[i]);
    keyring_free(twin_keyring);
    buffer_fini(&late);
    buffer_fini(&taken);
}
