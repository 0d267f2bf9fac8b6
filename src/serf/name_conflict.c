/* Votes about a name: asks all others where they hold the own one, and answers when others ask.
 *
 * Two members bear one name: each of the two asks, and the one that the majority does not mean goes
 * (Serf specification, 3.7). Serf also goes when nobody answered at all; here that is no
 * verdict.
 */
#include "serf_internal.h"

/* Both can lose, if lists change between their votes. So who has lost asks the other one once more, after a random
 * time, and goes only if that one still answers. */
static const uint64_t last_question_delay = 2 * NANOSECONDS_PER_S;
static const uint64_t last_question_time = 12 * NANOSECONDS_PER_S;

/* --- asking --- */

static void stop(struct serf *serf)
{
    serf_log(serf, LOG_LEVEL_WARN,
             "serf: minority in name conflict resolution, quiting [%u / %u]: another agent has "
             "the name %.*s; start one of the two with another node_name (-node)",
             serf->vote.matching, serf->vote.responses,
             SPAN_PRINT(member_name(&serf->core.table, serf->core.self)));
    outbox_add(&serf->core.outbox,
               (struct effect){.kind = EFFECT_STOP, .stop.reason = STOP_NAME_CONFLICT});
}

void name_vote_begin(struct serf *serf)
{
    if (serf->core.now < serf->vote.lost_until) {
        serf->vote.lost_until = 0;
        stop(serf);
        return;
    }
    if (serf->vote.running || !serf->config.resolve_name_conflicts || serf->state != SERF_ALIVE)
        return;
    BUFFER(error, 256);
    struct serf_query_parameters parameters = {
        .name = span_text("_serf_conflict"),
        .payload = member_name(&serf->core.table, serf->core.self),
    };
    serf->vote.running = query_ask(serf, QUERY_OF_CONFLICT, &parameters, &error) != NULL;
    serf->vote.responses = serf->vote.matching = 0;
    if (!serf->vote.running)
        serf_log(serf, LOG_LEVEL_ERR, "serf: Failed to start name resolution query: %s",
                 buffer_text(&error));
}

enum place { PLACE_MALFORMED, PLACE_UNKNOWN, PLACE_HERE, PLACE_ELSEWHERE };

/* Where a member holds us. */
static enum place read_place(struct serf *serf, struct span payload)
{
    struct conflict_response response = {0};
    if (payload.size < 1 || payload.data[0] != SERF_CONFLICT_RESPONSE) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                         "serf: Invalid conflict query response type: %u",
                         payload.size ? payload.data[0] : 0);
        return PLACE_MALFORMED;
    }
    struct span body = span_from(payload, 1);
    if (!message_read(body, &conflict_response_structure, &response)) {
        serf_log_limited(serf, LIMITED_USER_MESSAGE, LOG_LEVEL_ERR,
                         "serf: Failed to decode conflict query response: malformed response");
        return PLACE_MALFORMED;
    }
    struct endpoint seen, own = member_endpoint(&serf->core.table, serf->core.self);
    if (!endpoint_from_bytes(&seen, response.address, response.port))
        return PLACE_UNKNOWN; /* its response is nil */
    return endpoint_equal(&seen, &own) ? PLACE_HERE : PLACE_ELSEWHERE;
}

void name_vote_take(struct serf *serf, struct span payload)
{
    enum place place = read_place(serf, payload);
    serf->vote.responses += place != PLACE_MALFORMED;
    serf->vote.matching += place == PLACE_HERE;
}

/* With as many votes for either, the lower address stays: both see the same numbers, and would else both
 * go. */
static bool wins_ties(const struct serf *serf)
{
    struct endpoint other;
    if (!swim_conflicting_address(serf->swim, &other))
        return false;
    struct endpoint own = member_endpoint(&serf->core.table, serf->core.self);
    int order = memcmp(own.address, other.address, sizeof own.address);
    return order < 0 || (order == 0 && own.port < other.port);
}

void name_vote_ended(struct serf *serf)
{
    uint32_t responses = serf->vote.responses, matching = serf->vote.matching;
    serf->vote.running = false;
    if (responses == 0) {
        serf_log(serf, LOG_LEVEL_WARN,
                 "serf: nobody answered in name conflict resolution: staying");
    } else if (2 * matching > responses || (2 * matching == responses && wins_ties(serf))) {
        serf_log(serf, LOG_LEVEL_INFO, "serf: majority in name conflict resolution [%u / %u]",
                 matching, responses);
    } else {
        serf->vote.lost_until = serf->core.now + last_question_time;
        swim_recheck_duplicate_name(serf->swim,
                                    random_below(&serf->core.random, last_question_delay));
    }
}

/* --- answering others --- */

/* `elsewhere` is where it is said to be, or NULL: where we hold it. */
static void write_member(const struct serf *serf, uint32_t member, const struct endpoint *elsewhere,
                         struct buffer *out)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    const struct identity *identity = identity_of(record->identity);
    struct tag_reader reader;
    struct span key, value;
    BUFFER(tags, 8192);
    uint32_t count = 0;
    if (tag_reader_open(&reader, identity_meta(identity)))
        while (tag_reader_next(&reader, &key, &value))
            count++;
    msgpack_write_map(&tags, count);
    if (tag_reader_open(&reader, identity_meta(identity)))
        while (tag_reader_next(&reader, &key, &value)) {
            msgpack_write_raw(&tags, key);
            msgpack_write_raw(&tags, value);
        }
    const uint8_t *versions = identity->versions;
    struct conflict_response response = {
        .name = identity_name(identity),
        .address = elsewhere ? span_make(elsewhere->address, elsewhere->address_size)
                             : identity_address(identity),
        .port = elsewhere ? elsewhere->port : identity->port,
        .tags = buffer_span(&tags),
        .status = record->status,
        .protocol_min = versions[0],
        .protocol_max = (uint8_t)(versions[1] & ~VSN_FLAG_OVERLAY),
        .protocol_current = versions[2],
        .delegate_min = versions[3],
        .delegate_max = versions[4],
        .delegate_current = versions[5],
    };
    serf_message_write(out, SERF_CONFLICT_RESPONSE, &conflict_response_structure, &response);
    out->failed = out->failed || tags.failed;
}

static bool is_known(const struct serf *serf, uint32_t member)
{
    return member != MEMBER_NONE && member_at(&serf->core.table, member)->in_serf;
}

static void tell_where(struct serf *serf, struct open_query *query, struct span name,
                       const struct endpoint *elsewhere)
{
    BUFFER(payload, 16384);
    uint32_t member = member_table_find(&serf->core.table, name);
    if (is_known(serf, member)) {
        write_member(serf, member, elsewhere, &payload);
    } else {
        buffer_append_u8(&payload, SERF_CONFLICT_RESPONSE);
        msgpack_write_nil(&payload);
    }
    if (payload.failed)
        serf_log(serf, LOG_LEVEL_ERR, "serf: Failed to encode conflict query response: too long");
    else
        answer_internal_query(serf, query, "conflict query", buffer_span(&payload));
}

/* Serf answers with what it holds. A member whose machine died and whose name starts again
 * elsewhere would so be voted out by views of its own former life: so when the asker bears the name
 * itself, we see first whether anybody answers to it where we hold it. */
void name_vote_answer(struct serf *serf, struct open_query *query, struct span name)
{
    if (span_equal(name, member_name(&serf->core.table, serf->core.self)))
        return; /* who is asked about itself abstains */
    serf_log(serf, LOG_LEVEL_DEBUG, "serf: Got conflict resolution query for '%.*s'",
             SPAN_PRINT(name));
    uint32_t member = member_table_find(&serf->core.table, name);
    if (is_known(serf, member) && span_equal(atom_span(query->origin_name), name)) {
        struct endpoint held = member_endpoint(&serf->core.table, member);
        if (!endpoint_equal(&held, &query->origin) &&
            inquire(serf, INQUIRY_CONFLICT, name, &held, query->id))
            return;
    }
    tell_where(serf, query, name, NULL);
}

void name_vote_answer_inquired(struct serf *serf, const struct inquiry *inquiry, bool answered)
{
    struct open_query *query = number_map_find(&serf->open_queries, inquiry->query);
    if (query)
        tell_where(serf, query, inquiry_name(inquiry), answered ? NULL : &query->origin);
}
