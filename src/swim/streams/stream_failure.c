/* Reports failed streams. Most of the text is memberlist's, with hints appended. */
#include "stream_failure.h"

#include "swim_internal.h"
#include "swim_log.h"

#include "foreign_protocol.h"
#include "traffic_shape.h"

#include <assert.h>
#include <stdio.h>

enum { REMOTE_ERROR_SIZE_MAX = 512, READ_ERROR_SIZE_MAX = 4096 };

/* Returns the words with which memberlist starts the log line for this problem. */
static const char *incoming_prefix(const struct swim_stream *stream)
{
    switch (stream->reader.problem.error) {
    case STREAM_UNKNOWN_TYPE:
    case STREAM_LABEL_UNACCEPTABLE:
    case STREAM_LABEL_DOUBLE:
        return "";
    case STREAM_LABEL_TRUNCATED:
    case STREAM_LABEL_EMPTY:
        return "failed to receive and remove the stream label header: ";
    case STREAM_BAD_NODE_COUNT:
    case STREAM_BAD_STATE_SIZE:
        return "Failed to read remote state: ";
    case STREAM_BAD_USER_SIZE:
        return "Failed to receive user message: ";
    default:
        return "failed to receive: ";
    }
}

/* Returns the name of the other protocol that the peer speaks, or NULL if none is recognized. */
static const char *foreign_protocol_text(const struct swim_stream *stream)
{
    enum foreign_protocol protocol = foreign_protocol_of(buffer_span(&stream->reader.raw));
    return protocol == FOREIGN_GOSSIP ? NULL : foreign_protocol_name(protocol);
}

#define PORT_HINT "members answer on the port of bind, 7946 by default"

/* An agent's RPC port, another service and a member with a different label all either close the
 * connection silently or send something unexpected. The bare error would not help the user, so a
 * hint is appended. */
static void report_failed_join(struct swim *swim, const struct swim_stream *stream,
                               const char *error)
{
    char text[1024];
    const char *protocol = foreign_protocol_text(stream);
    bool was_silent = stream->stage == STREAM_STAGE_READING && stream->reader.raw.size == 0;
    bool needs_hint = protocol || was_silent || stream->reader.problem.error == STREAM_UNKNOWN_TYPE;
    if (protocol)
        snprintf(text, sizeof text, "%.512s; this port speaks %s: " PORT_HINT, error, protocol);
    else if (was_silent && wire_codec_sent_label(&swim->codec).size > 0)
        snprintf(text, sizeof text,
                 "%.512s; only members with the label '%.*s' answer, on the port of bind, 7946 by "
                 "default",
                 error, SPAN_PRINT(swim->codec.label));
    else if (was_silent)
        snprintf(text, sizeof text,
                 "%.512s; " PORT_HINT "; if that cluster has a label, set the same label here",
                 error);
    else if (needs_hint)
        snprintf(text, sizeof text, "%.512s; " PORT_HINT, error);
    stream_report_join(swim, stream, needs_hint ? text : error);
}

static void report_failure(struct swim *swim, const struct swim_stream *stream, const char *error)
{
    char text[FROM_TEXT_SIZE];
    const char *protocol = foreign_protocol_text(stream);
    switch (stream->kind) {
    case STREAM_KIND_INCOMING:
        core_log_limited(swim->core, LIMITED_STREAM, LOG_LEVEL_ERR, "memberlist: %s%s %s%s%s",
                         incoming_prefix(stream), error, swim_from_text(&stream->remote, text),
                         protocol ? "; it speaks " : "", protocol ? protocol : "");
        break;
    case STREAM_KIND_JOIN:
        report_failed_join(swim, stream, error);
        break;
    case STREAM_KIND_ANTI_ENTROPY:
        /* The Serf layer retries a partial one, and warns if it has to give up. */
        core_log(swim->core, stream->push_pull.partial ? LOG_LEVEL_DEBUG : LOG_LEVEL_ERR,
                 "memberlist: Push/Pull with %.*s failed: %s", SPAN_PRINT(stream_peer_name(stream)),
                 error);
        if (stream->push_pull.partial)
            stream_report_partial(swim, stream, SPAN_EMPTY);
        break;
    case STREAM_KIND_META_FETCH:
        core_log(swim->core, LOG_LEVEL_DEBUG, "memberlist: Failed to fetch the tags of %.*s: %s",
                 SPAN_PRINT(stream_peer_name(stream)), error);
        break;
    case STREAM_KIND_META_PUSH:
        core_log(swim->core, LOG_LEVEL_DEBUG, "memberlist: Failed to push tags to %s: %s",
                 ENDPOINT_TEXT(&stream->remote), error);
        meta_push_on_failure(swim, stream);
        break;
    case STREAM_KIND_TCP_PING:
        /* A failed connection attempt is the normal result for a dead member, and is not logged. */
        if (stream->stage == STREAM_STAGE_READING && stream->ping.log_failure)
            core_log(swim->core, LOG_LEVEL_ERR, "memberlist: Failed fallback TCP ping: %s", error);
        stream->ping.done(swim, stream->id, false);
        break;
    }
}

void stream_fail(struct swim *swim, struct swim_stream *stream, const char *error, bool connected)
{
    assert(stream_table_find(swim, stream->id) == stream);
    path_check_on_stream_failed(swim, stream, error ? error : "");
    report_failure(swim, stream, error ? error : "");
    if (connected)
        stream_disconnect(swim, stream);
    stream_table_remove(swim, stream);
}

void stream_fail_unexpected(struct swim *swim, struct swim_stream *stream, uint64_t type)
{
    assert(stream->kind != STREAM_KIND_INCOMING);
    char text[FROM_TEXT_SIZE];
    buffer_reset(&swim->scratch);
    swim_from_text(&stream->remote, text);
    if (stream->kind == STREAM_KIND_TCP_PING)
        buffer_printf(&swim->scratch, "unexpected msgType (%u) from ping %s", (unsigned)type, text);
    else
        buffer_printf(&swim->scratch, "received invalid msgType (%u), expected pushPullMsg (6) %s",
                      (unsigned)type, text);
    stream_fail(swim, stream, buffer_text(&swim->scratch), true);
}

static void note_rejected_peer(struct swim *swim, enum rejection_reason reason,
                               const struct endpoint *from)
{
    rejection_note(swim->metrics.rejections[reason], from, NULL, swim->core->now)->confirmed = true;
}

static void note_other_key(struct swim *swim, struct swim_stream *stream,
                           const struct endpoint *from)
{
    note_rejected_peer(swim, REJECTED_KEY, from);
    if (stream->kind == STREAM_KIND_JOIN)
        stream->push_pull.key_differs = true;
}

void stream_fail_remote_error(struct swim *swim, struct swim_stream *stream, struct span body)
{
    assert(stream->kind != STREAM_KIND_INCOMING);
    struct error_message message;
    struct span text = message_read(body, &error_structure, &message)
                           ? swim_excerpt(message.error, REMOTE_ERROR_SIZE_MAX)
                           : span_text("malformed");
    /* The protocol's error message has no code, so a key mismatch can be recognized only by the
     * peer's text. memberlist's messages for it all contain "encrypt" or "decrypt". */
    if (span_contains(text, "crypt"))
        note_other_key(swim, stream, &stream->remote);
    buffer_reset(&swim->scratch);
    buffer_printf(&swim->scratch, "remote error: %.*s", SPAN_PRINT(text));
    stream_fail(swim, stream, buffer_text(&swim->scratch), true);
}

/* Tells the user of a browser or of curl that this is the wrong port. */
static void send_http_explanation(struct swim *swim, const struct swim_stream *stream)
{
    static const char text[] =
        FOREIGN_HTTP_ANSWER("This port (bind) of a Serf agent is for gossip between members. To "
                            "serve HTTP, set http_addr, such as 127.0.0.1:7374.");
    outbox_add(&swim->core->outbox, (struct effect){.kind = EFFECT_STREAM_WRITE,
                                                    .write = {stream->id, span_text(text)}});
}

static void note_rejection(struct swim *swim, struct swim_stream *stream)
{
    const struct stream_problem *problem = &stream->reader.problem;
    if (!stream_could_be_gossip(buffer_span(&stream->reader.raw)))
        return;
    struct endpoint from = stream->remote;
    if (stream->kind == STREAM_KIND_INCOMING)
        from.port = 0; /* an ephemeral port would make each connection a new entry */
    if (problem->error == STREAM_LABEL_UNACCEPTABLE) {
        swim->metrics.labels_refused++;
        note_rejected_peer(swim, REJECTED_LABEL, &from);
    } else if (problem->error == STREAM_DECRYPT_FAILED ||
               problem->error == STREAM_NOT_CONFIGURED_ENCRYPTED ||
               problem->error == STREAM_NOT_ENCRYPTED) {
        note_other_key(swim, stream, &from);
    }
}

void stream_fail_reading(struct swim *swim, struct swim_stream *stream)
{
    const struct stream_problem *problem = &stream->reader.problem;
    bool is_incoming = stream->kind == STREAM_KIND_INCOMING;
    if (problem->error == STREAM_UNKNOWN_TYPE && !is_incoming) {
        stream_fail_unexpected(swim, stream, problem->number);
        return;
    }
    enum foreign_protocol protocol = foreign_protocol_of(buffer_span(&stream->reader.raw));
    if (is_incoming && (protocol == FOREIGN_HTTP || protocol == FOREIGN_TLS))
        send_http_explanation(swim, stream);
    note_rejection(swim, stream);
    buffer_reset(&swim->scratch);
    stream_problem_text(problem, &swim->scratch);
    BUFFER(text, READ_ERROR_SIZE_MAX); /* a copy, because sending overwrites the scratch buffer */
    buffer_append_span(&text, buffer_span(&swim->scratch));
    if (is_incoming && stream_problem_is_answered(problem)) {
        struct error_message message = {.error = buffer_span(&text)};
        stream_send_structure(swim, stream, MESSAGE_ERROR, &error_structure, &message);
    }
    stream_fail(swim, stream, buffer_text(&text), true);
}
