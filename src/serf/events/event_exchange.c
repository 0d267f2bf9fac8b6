/* User events in push/pull (see event_exchange.h). */
#include "event_exchange.h"

#include "serf_internal.h"

#include <assert.h>

enum { CHECKSUM_SIZE = 4 };

/* How long after a state without a summary the cluster is taken to be mixed. */
static const uint64_t legacy_memory = 600 * NANOSECONDS_PER_S;
/* Earlier releases have a full window, so they also get all events up to this age. */
static const int64_t legacy_recent_age = 60 * (int64_t)NANOSECONDS_PER_S;

/* --- summaries --- */

/* Returns false if the summary is malformed. A missing one reads as zero. */
static bool read_summary(const struct serf_push_pull *state, struct event_summary *summary)
{
    *summary = (struct event_summary){0};
    return state->event_summary.size == 0 ||
           (message_read(state->event_summary, &event_summary_structure, summary) &&
            summary->floor <= state->event_ltime && summary->skipped_to <= state->event_ltime &&
            evicted_events_are_well_formed(summary));
}

/* Returns the times from `from` to the end of its bucket, or to the event clock. */
static struct ltime_range rest_of_bucket(const struct serf *serf, uint64_t from)
{
    uint64_t to = (from / SUMMARY_BUCKET_TIMES + 1) * SUMMARY_BUCKET_TIMES;
    return (struct ltime_range){from, to < serf->clocks.event ? to : serf->clocks.event};
}

/* The sums over the events of some Lamport times that a member could send; 0 if there are none. */
struct bucket_sums {
    uint32_t contents; /* twins count once, as they do for earlier releases */
    uint32_t nonces;
};

static struct bucket_sums local_sums(const struct serf *serf, struct ltime_range times)
{
    struct bucket_sums sums = {0, 0};
    for (uint64_t ltime = times.from; serf->window.slots && ltime < times.to; ltime++)
        for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
             entry = event_window_next(entry)) {
            if (entry->body && !entry->is_twin)
                sums.contents += event_id_checksum((struct event_id){ltime, entry->checksum});
            if (entry->body && entry->nonce != 0)
                sums.nonces += event_id_checksum((struct event_id){ltime, entry->nonce});
        }
    return sums;
}

static uint32_t sum_at(struct span sums, uint64_t bucket)
{
    return bucket < sums.size / CHECKSUM_SIZE ? read_u32(sums.data + bucket * CHECKSUM_SIZE) : 0;
}

/* Returns whether the peer may lack an event of ours in one bucket. */
static bool peer_may_lack(const struct serf *serf, const struct event_summary *summary,
                          struct ltime_range times)
{
    assert(times.from >= summary->floor);
    uint64_t bucket = times.from / SUMMARY_BUCKET_TIMES - summary->floor / SUMMARY_BUCKET_TIMES;
    struct bucket_sums sums = local_sums(serf, times);
    return (sums.contents != 0 && sums.contents != sum_at(summary->checksums, bucket)) ||
           (sums.nonces != 0 && summary->nonce_sums.size > 0 &&
            sums.nonces != sum_at(summary->nonce_sums, bucket));
}

/* Returns the range that covers all buckets in which the peer may lack an event of ours. */
static struct ltime_range find_differences(const struct serf *serf,
                                           const struct event_summary *summary)
{
    struct ltime_range differing = {0, 0};
    uint64_t ltime = summary->floor > serf->window.floor ? summary->floor : serf->window.floor;
    while (ltime < serf->clocks.event) {
        struct ltime_range bucket = rest_of_bucket(serf, ltime);
        if (peer_may_lack(serf, summary, bucket))
            differing = (struct ltime_range){differing.to ? differing.from : ltime, bucket.to};
        ltime = bucket.to;
    }
    return differing;
}

/* `id_times` selects the evicted ids to include. */
static void write_summary(struct serf *serf, struct ltime_range id_times, struct buffer *out)
{
    BUFFER(checksums, PUSH_PULL_STATE_MAX);
    BUFFER(nonce_sums, PUSH_PULL_STATE_MAX);
    BUFFER(id_sums, PUSH_PULL_STATE_MAX);
    BUFFER(ids, PUSH_PULL_STATE_MAX);
    evicted_events_write_sums(serf, &id_sums);
    evicted_events_write_ids(serf, id_times, &ids);
    size_t used = 0; /* trailing empty buckets are omitted */
    for (uint64_t ltime = serf->window.floor; ltime < serf->clocks.event;) {
        struct ltime_range bucket = rest_of_bucket(serf, ltime);
        struct bucket_sums sums = local_sums(serf, bucket);
        buffer_append_u32(&checksums, sums.contents);
        buffer_append_u32(&nonce_sums, sums.nonces);
        used = sums.contents != 0 && !nonce_sums.failed ? checksums.size : used;
        ltime = bucket.to;
    }
    struct event_summary summary = {.cluster = serf->cutoff.cluster,
                                    .floor = serf->window.floor,
                                    .skipped_to = serf->gaps.skipped_to,
                                    .checksums = span_make(checksums.data, used),
                                    .nonce_sums = span_make(nonce_sums.data, used),
                                    .ids_from = serf->evicted.from,
                                    .id_sums = buffer_span(&id_sums),
                                    .ids = buffer_span(&ids)};
    msgpack_write_structure(out, &event_summary_structure, MSGPACK_GOSSIP, &summary);
    out->failed =
        out->failed || checksums.failed || nonce_sums.failed || id_sums.failed || ids.failed;
}

/* --- writing events --- */

/* HashiCorp Serf logs a warning for each event that is beyond its window, so only a cluster without
 * such agents gets more. */
static struct ltime_range legacy_times(const struct serf *serf)
{
    uint64_t clock = serf->clocks.event;
    uint64_t from = clock > SERF_EVENT_TIMES ? clock - SERF_EVENT_TIMES : 0;
    for (uint64_t ltime = serf->window.floor; overlay_includes_all(serf) && ltime < from; ltime++) {
        const struct window_entry *entry = event_window_first(&serf->window, ltime);
        if (entry && entry->body && entry->sent_at != EVENT_UNDATED &&
            entry->sent_at > (int64_t)serf->core.now - legacy_recent_age)
            from = ltime;
    }
    return (struct ltime_range){from, clock};
}

static uint32_t count_bodies(const struct serf *serf, uint64_t ltime)
{
    uint32_t count = 0;
    for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
         entry = event_window_next(entry))
        count += entry->body != NULL;
    return count;
}

static void write_slot(const struct serf *serf, uint64_t ltime, bool with_ages, struct buffer *out)
{
    msgpack_write_map(out, 2);
    msgpack_write_raw_text(out, "Events");
    msgpack_write_array(out, count_bodies(serf, ltime));
    for (const struct window_entry *entry = event_window_first(&serf->window, ltime); entry;
         entry = event_window_next(entry)) {
        if (!entry->body)
            continue;
        struct user_event event = event_window_event(entry);
        uint64_t age = with_ages ? event_age(&event, serf->core.now) : 0;
        struct event_slot_entry listed = {.name = event.name,
                                          .payload =
                                              event.payload.size ? event.payload : SPAN_EMPTY,
                                          .age = age,
                                          .coalesce = age > 0 && event.coalesce,
                                          .nonce = event.nonce};
        msgpack_write_structure(out, &event_slot_entry_structure, MSGPACK_GOSSIP, &listed);
    }
    msgpack_write_raw_text(out, "LTime");
    msgpack_write_unsigned(out, ltime);
}

/* HashiCorp Serf writes all slots of its window, most of them nil, but reads a list of any length.
 * Returns how many slots were written. */
static uint32_t write_events(const struct serf *serf, struct ltime_range times, bool with_ages,
                             struct buffer *out)
{
    uint32_t count = 0;
    for (uint64_t ltime = times.from; ltime < times.to; ltime++)
        count += count_bodies(serf, ltime) > 0;
    msgpack_write_array(out, count);
    for (uint64_t ltime = times.from; count > 0 && ltime < times.to; ltime++)
        if (count_bodies(serf, ltime) > 0)
            write_slot(serf, ltime, with_ages, out);
    return count;
}

/* Gets the summary in a request. Returns false if it has none. */
static bool read_request(struct span bytes, struct event_summary *summary)
{
    struct serf_push_pull state;
    return bytes.size > 0 && bytes.data[0] == SERF_PUSH_PULL &&
           message_read(span_from(bytes, 1), &serf_push_pull_structure, &state) &&
           read_summary(&state, summary) && summary->cluster != 0;
}

void event_exchange_write(struct serf *serf, const struct swim_state_request *request,
                          struct buffer *out)
{
    const struct event_exchange *exchange = &serf->exchange;
    struct ltime_range times = {0, 0}, id_times = {0, 0};
    struct event_summary summary;
    bool with_ages = true;
    if (request->is_reply) {
        with_ages = read_request(request->remote_state, &summary);
        times = with_ages ? find_differences(serf, &summary) : legacy_times(serf);
        if (with_ages)
            id_times = evicted_events_differences(serf, &summary);
    } else if (request->stream == exchange->follow_up_stream) {
        times = exchange->follow_up_times;
        id_times = exchange->follow_up_id_times;
    } else if (serf->core.now < exchange->legacy_until) {
        times = legacy_times(serf);
    }
    msgpack_write_raw_text(out, "EventLTime");
    msgpack_write_unsigned(out, request->is_reply ? serf->clocks.event : unsent_events_clock(serf));
    msgpack_write_raw_text(out, "EventSummary");
    write_summary(serf, id_times, out);
    msgpack_write_raw_text(out, "Events");
    if (write_events(serf, times, with_ages, out) > 0 && serf->unsent.count > 0)
        serf->unsent.keep_times = true;
}

/* --- reading events --- */

typedef void event_visitor(struct serf *serf, const struct user_event *event);

static bool visit_slot(struct serf *serf, struct span encoded, event_visitor *visit)
{
    struct event_slot_message slot;
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (msgpack_read_structure(&reader, &event_slot_structure, &slot) != MSGPACK_OK)
        return false;
    reader = msgpack_reader_of(slot.events);
    if (slot.events.size > 0 && msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        struct event_slot_entry entry;
        if (msgpack_read_structure(&reader, &event_slot_entry_structure, &entry) != MSGPACK_OK)
            return false;
        if (!visit)
            continue;
        bool dated = entry.age > 0;
        visit(serf, &(struct user_event){
                        .id = {slot.ltime, event_mark(entry.name, entry.payload)},
                        .name = entry.name,
                        .payload = entry.payload,
                        .sent_at = dated ? event_sent_at(entry.age, serf->core.now) : EVENT_UNDATED,
                        .nonce = entry.nonce,
                        .coalesce = dated && entry.coalesce,
                    });
    }
    return true;
}

/* Returns false if the list is malformed. With `visit` NULL, it only checks that. */
static bool visit_events(struct serf *serf, struct span encoded, event_visitor *visit)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    uint32_t count = 0;
    if (encoded.size == 0)
        return true;
    if (msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return false;
    for (; count > 0; count--) {
        size_t start = reader.offset;
        /* HashiCorp Serf sends nil for an unused slot, which decodes as a slot without events. */
        if (msgpack_skip(&reader) != MSGPACK_OK ||
            !visit_slot(serf, span_make(encoded.data + start, reader.offset - start), visit))
            return false;
    }
    return true;
}

bool event_exchange_is_well_formed(const struct serf_push_pull *state)
{
    struct event_summary summary;
    return read_summary(state, &summary) && visit_events(NULL, state->events, NULL);
}

/* --- merging --- */

/* A join can lead back to the member itself. That state is no meeting. */
static bool is_from_peer(const struct serf *serf, const struct event_summary *summary)
{
    bool is_own = summary->cluster == serf->cutoff.cluster && !serf->cutoff.joined;
    return !is_own && core_other_live_count(&serf->core) > 0;
}

/* Returns whether the clock skips because of this state. A member that restarts with the snapshot of
 * another cluster, or of this one before it was rebuilt, has a clock that no event of this cluster
 * accounts for. */
static bool brings_foreign_clock(const struct serf *serf, const struct serf_push_pull *state,
                                 const struct event_summary *summary)
{
    return summary->cluster != 0 && summary->cluster != serf->cutoff.cluster &&
           serf->exchange.has_met && summary->checksums.size == 0 &&
           state->event_ltime > serf->clocks.event;
}

static bool skip_times(struct serf *serf, uint64_t to)
{
    if (to <= serf->gaps.skipped_to || to > LTIME_MAX)
        return false;
    serf->gaps.skipped_to = to;
    event_gaps_excuse(serf, to);
    event_cutoff_note_reuse(&serf->cutoff, to);
    return true;
}

void event_exchange_follow_skip(struct serf *serf, uint64_t to)
{
    if (serf->exchange.has_met && lamport_time_is_plausible(serf, "a join intent", to) &&
        skip_times(serf, to))
        event_history_witness(serf, to - 1);
}

bool event_exchange_meet(struct serf *serf, const struct serf_push_pull *state, bool reply)
{
    struct event_summary summary;
    serf->exchange.replaying = event_membership_replays(serf);
    if (!read_summary(state, &summary) || !is_from_peer(serf, &summary))
        return false;
    bool skips = brings_foreign_clock(serf, state, &summary);
    skip_times(serf, skips ? state->event_ltime : summary.skipped_to);
    /* The first member of a cluster has nobody to broadcast its past to. */
    if (!reply && !serf->cutoff.joined)
        serf->unsent = (struct unsent_events){0};
    event_membership_meet(serf, state, &summary, reply);
    return skips;
}

/* Whether a peer still has an event decides what it supersedes (event_delivery.c). */
static void relearn_listed(struct serf *serf, const struct user_event *event)
{
    const struct window_entry *entry = event_window_find(
        &serf->window, event_window_identify(&serf->window, event->id, event->nonce));
    if (entry && !entry->body && entry->topic != 0)
        user_event_accept(serf, event, EVENT_FROM_STATE);
}

static void accept_listed(struct serf *serf, const struct user_event *event)
{
    /* What a member learns from its first state, the others have already. An undated event is not
     * rebroadcast, because it would look new. */
    if (user_event_accept(serf, event, EVENT_FROM_STATE) == EVENT_ACCEPTED &&
        serf->exchange.has_met && event->sent_at != EVENT_UNDATED)
        event_history_rebroadcast(serf, event);
}

/* An event that is left out of the window can still arrive with its age: by gossip, or from a peer
 * that sends summaries. */
static void accept_listed_by_legacy_peer(struct serf *serf, const struct user_event *event)
{
    if (serf->exchange.replaying || !event_cutoff_needs_age(&serf->cutoff, event))
        accept_listed(serf, event);
}

/* Returns the times that a legacy responder should have got in the request, if it did not. */
static struct ltime_range unsent_legacy_times(const struct serf *serf)
{
    struct ltime_range times = legacy_times(serf);
    bool was_sent = serf->core.now < serf->exchange.legacy_until;
    return was_sent || local_sums(serf, times).contents == 0 ? (struct ltime_range){0, 0} : times;
}

static void follow_up(struct serf *serf, struct ltime_range times, struct ltime_range id_times,
                      uint32_t stream, const struct endpoint *peer)
{
    struct event_exchange *exchange = &serf->exchange;
    if (stream == exchange->follow_up_stream) {
        exchange->follow_up_deadline = 0;
        return;
    }
    if ((times.to == 0 && id_times.to == 0) || serf->core.now < exchange->follow_up_deadline)
        return;
    exchange->follow_up_times = times;
    exchange->follow_up_id_times = id_times;
    exchange->follow_up_stream = swim_push_pull_with(serf->swim, peer);
    exchange->follow_up_deadline = serf->core.now + serf->config.swim.tcp_timeout;
}

void event_exchange_merge(struct serf *serf, const struct serf_push_pull *state, bool reply,
                          uint32_t stream, const struct endpoint *from)
{
    struct event_summary summary;
    read_summary(state, &summary);
    bool from_peer = is_from_peer(serf, &summary);
    uint64_t clock = serf->clocks.event;
    bool is_legacy = summary.cluster == 0;
    if (from_peer && serf->unsent.count > 0) {
        visit_events(serf, state->events, unsent_events_compare);
        unsent_events_release(serf, state->event_ltime);
    }
    struct ltime_range unsent = is_legacy ? unsent_legacy_times(serf) : (struct ltime_range){0, 0};
    if (state->event_ltime > 0)
        event_history_witness(serf, state->event_ltime - 1);
    visit_events(serf, state->events, relearn_listed);
    visit_events(serf, state->events, is_legacy ? accept_listed_by_legacy_peer : accept_listed);
    if (!from_peer)
        return;
    bool some_missed = evicted_events_merge(serf, &summary);
    event_gaps_notice(serf, clock);
    serf->gaps.states++;
    serf->exchange.has_met = true;
    if (reply)
        follow_up(serf, is_legacy ? unsent : find_differences(serf, &summary),
                  evicted_events_differences(serf, &summary), stream, from);
    /* The other members on this side of the partition have missed the same events. */
    if (some_missed)
        swim_request_push_pull(serf->swim, PUSH_PULL_MISSING_EVENTS);
    if (is_legacy)
        serf->exchange.legacy_until = serf->core.now + legacy_memory;
}
