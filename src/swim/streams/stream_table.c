/* Creates, writes to and frees TCP streams. */
#include "stream_table.h"

#include "datagram.h"
#include "swim_internal.h"

#include <assert.h>
#include <stdlib.h>

/* A quarter of the streams is reserved for outgoing ones, so that peers cannot block our joins and
 * TCP pings. */
static uint32_t limit_for(const struct swim *swim, enum stream_kind kind)
{
    uint32_t limit = swim->config.streams_max;
    return kind == STREAM_KIND_INCOMING ? limit - limit / 4 : limit;
}

bool stream_table_is_full(const struct swim *swim)
{
    return swim->stream_table.by_id.count >= limit_for(swim, STREAM_KIND_INCOMING);
}

static bool check_limit(struct swim *swim, enum stream_kind kind)
{
    uint32_t count = swim->stream_table.by_id.count, limit = limit_for(swim, kind);
    if (count < limit)
        return true;
    core_log_limited(swim->core, LIMITED_LIMIT, LOG_LEVEL_WARN,
                     "memberlist: Refusing a stream: %u are open, the limit is %u", count, limit);
    return false;
}

static struct swim_stream *add_stream(struct swim *swim, enum stream_kind kind,
                                      const struct endpoint *remote)
{
    struct stream_table *table = &swim->stream_table;
    assert(table->by_id.count < swim->config.streams_max);
    struct swim_stream *stream = calloc(1, sizeof *stream);
    if (!stream)
        return NULL;
    do
        table->last_id++;
    while (table->last_id == 0 || number_map_find(&table->by_id, table->last_id));
    if (!timer_heap_reserve(&swim->core->timers, 1) ||
        !number_map_insert(&table->by_id, table->last_id, stream)) {
        free(stream);
        return NULL;
    }
    stream->timer.kind = TIMER_STREAM;
    stream->id = table->last_id;
    stream->kind = kind;
    stream->remote = *remote;
    stream->started = swim->core->now;
    stream->push_pull.reply_timeout = swim->config.tcp_timeout;
    stream_reader_init(&stream->reader, &swim->codec, kind == STREAM_KIND_INCOMING,
                       DECOMPRESSED_MAX);
    return stream;
}

struct swim_stream *stream_table_accept(struct swim *swim, const struct endpoint *from,
                                        bool evicted)
{
    if (!evicted && !check_limit(swim, STREAM_KIND_INCOMING))
        return NULL;
    struct swim_stream *stream = add_stream(swim, STREAM_KIND_INCOMING, from);
    if (!stream)
        return NULL;
    swim->metrics.streams_accepted++;
    stream->stage = STREAM_STAGE_READING;
    stream_set_deadline(swim, stream, swim->core->now + swim->config.tcp_timeout);
    return stream;
}

struct swim_stream *stream_table_dial(struct swim *swim, enum stream_kind kind,
                                      const struct endpoint *to, struct atom *peer,
                                      uint64_t deadline)
{
    assert(kind != STREAM_KIND_INCOMING);
    struct swim_stream *stream = check_limit(swim, kind) ? add_stream(swim, kind, to) : NULL;
    if (!stream)
        return NULL;
    struct effect open = {.kind = EFFECT_STREAM_OPEN, .open = {stream->id, *to, deadline}};
    if (!outbox_add(&swim->core->outbox, open)) {
        stream_table_remove(swim, stream);
        return NULL;
    }
    swim->metrics.push_pulls_begun += kind == STREAM_KIND_JOIN || kind == STREAM_KIND_ANTI_ENTROPY;
    stream->peer = peer ? intern_retain(peer) : NULL;
    stream_set_deadline(swim, stream, deadline);
    return stream;
}

struct swim_stream *stream_table_find(const struct swim *swim, uint32_t id)
{
    return number_map_find(&swim->stream_table.by_id, id);
}

const struct number_map *stream_table_all(const struct swim *swim)
{
    return &swim->stream_table.by_id;
}

struct span stream_peer_name(const struct swim_stream *stream)
{
    return stream->peer ? identity_name(identity_of(stream->peer)) : SPAN_EMPTY;
}

void stream_set_deadline(struct swim *swim, struct swim_stream *stream, uint64_t deadline)
{
    timer_set(&swim->core->timers, &stream->timer, deadline);
}

bool stream_send(struct swim *swim, const struct swim_stream *stream, struct span message)
{
    assert(stream->stage == STREAM_STAGE_READING && message.size > 0);
    struct outbox *outbox = &swim->core->outbox;
    struct buffer *out = outbox_begin(
        outbox, (struct effect){.kind = EFFECT_STREAM_WRITE, .write.stream = stream->id});
    const struct stream_reader *request =
        stream->kind == STREAM_KIND_INCOMING ? &stream->reader : NULL;
    datagram_choose_compression(swim, &stream->remote, message.size);
    out->failed |= !stream_seal(&swim->codec, request, message, out);
    size_t size = outbox_end(outbox, SPAN_EMPTY).size;
    swim->metrics.stream_bytes_sent += size;
    return size > 0;
}

bool stream_send_structure(struct swim *swim, const struct swim_stream *stream,
                           enum message_type type, const struct msgpack_structure *structure,
                           const void *message)
{
    buffer_reset(&swim->scratch);
    message_write(&swim->scratch, type, structure, message);
    return !swim->scratch.failed && stream_send(swim, stream, buffer_span(&swim->scratch));
}

void stream_table_count_buffered(struct swim *swim, struct swim_stream *stream)
{
    swim->stream_table.buffered += stream->reader.raw.size - stream->buffered;
    stream->buffered = stream->reader.raw.size;
}

bool stream_table_is_over_budget(const struct swim *swim)
{
    return swim->stream_table.buffered > swim->config.stream_bytes_max;
}

static enum error_code problem_code(const struct stream_problem *problem)
{
    if (problem->error == STREAM_DECRYPT_FAILED && problem->detail == OPEN_NO_KEY)
        return ERROR_PEER_KEY_UNKNOWN;
    if (problem->error == STREAM_NOT_CONFIGURED_ENCRYPTED)
        return ERROR_PEER_IS_ENCRYPTED;
    return ERROR_UNSPECIFIED;
}

uint32_t stream_first_listed_member(const struct swim *swim, const struct swim_stream *stream)
{
    struct push_pull_reader reply;
    struct push_node_state node;
    if (!push_pull_open(&reply, stream_reader_message(&stream->reader)) ||
        !push_pull_next(&reply, &node))
        return MEMBER_NONE;
    return swim_find_member(swim, node.name);
}

void stream_report_join(struct swim *swim, const struct swim_stream *stream, const char *error)
{
    assert(stream->kind == STREAM_KIND_JOIN);
    struct effect report = {
        .kind = EFFECT_SWIM_JOIN_DONE,
        .join = {.stream = stream->id,
                 .ok = !error,
                 .self = stream->push_pull.reached_self,
                 .refused = error && stream->stage != STREAM_STAGE_CONNECTING,
                 .silent = error && !timer_armed(&stream->timer) && stream->reader.raw.size == 0,
                 .key_differs = stream->push_pull.key_differs,
                 .new_members = stream->push_pull.new_members,
                 .first_member = error ? MEMBER_NONE : stream_first_listed_member(swim, stream),
                 .error = span_text(error),
                 .code = problem_code(&stream->reader.problem)},
    };
    outbox_add(&swim->core->outbox, report);
}

void stream_report_partial(struct swim *swim, const struct swim_stream *stream, struct span state)
{
    assert(stream->push_pull.partial);
    outbox_add(&swim->core->outbox,
               (struct effect){.kind = EFFECT_SWIM_PARTIAL_STATE,
                               .payload = {.bytes = state, .stream = stream->id}});
}

void stream_disconnect(struct swim *swim, const struct swim_stream *stream)
{
    assert(stream->stage != STREAM_STAGE_MERGING);
    outbox_add(&swim->core->outbox,
               (struct effect){.kind = EFFECT_STREAM_CLOSE, .close.stream = stream->id});
}

static void free_stream(struct swim *swim, struct swim_stream *stream)
{
    intern_release(swim->core->pool, stream->peer);
    stream_reader_fini(&stream->reader);
    free(stream);
}

void stream_table_remove(struct swim *swim, struct swim_stream *stream)
{
    struct stream_table *table = &swim->stream_table;
    assert(table->buffered >= stream->buffered);
    timer_cancel(&swim->core->timers, &stream->timer);
    number_map_remove(&table->by_id, stream->id);
    table->buffered -= stream->buffered;
    if (stream->kind == STREAM_KIND_JOIN || stream->kind == STREAM_KIND_ANTI_ENTROPY)
        measure(&swim->metrics.push_pulls, swim->core->now - stream->started);
    free_stream(swim, stream);
}

void stream_table_close(struct swim *swim, uint32_t id)
{
    struct swim_stream *stream = stream_table_find(swim, id);
    if (!stream)
        return;
    stream_disconnect(swim, stream);
    stream_table_remove(swim, stream);
}

void stream_table_fini(struct swim *swim)
{
    EACH_NUMBERED (struct swim_stream, stream, &swim->stream_table.by_id)
        free_stream(swim, stream);
    number_map_fini(&swim->stream_table.by_id);
}

void stream_table_check_invariants(const struct swim *swim)
{
    const struct stream_table *table = &swim->stream_table;
    size_t buffered = 0;
    EACH_NUMBERED (const struct swim_stream, stream, &table->by_id) {
        assert(stream->id != 0 && timer_armed(&stream->timer));
        assert(stream->kind != STREAM_KIND_INCOMING || stream->stage != STREAM_STAGE_CONNECTING);
        assert(stream->kind != STREAM_KIND_TCP_PING || stream->stage != STREAM_STAGE_MERGING);
        buffered += stream->buffered;
    }
    assert(buffered == table->buffered && !stream_table_is_over_budget(swim));
    assert(table->by_id.count <= swim->config.streams_max);
}
