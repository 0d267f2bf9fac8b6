/* Exchanges the records of cron jobs in notes (serf_send_note). Section 3.11 of the Serf specification
 * has their format.
 *
 * The member that changes a record *announces* it at once, straight to all others. An idle member
 * thus receives at most one datagram for each start and end of a run, and sends none.
 *
 * Anti-entropy repairs what is lost. A member sends a digest of its table to a random peer now and
 * then, and to members that have just joined. If the digests differ, the two exchange their tables.
 * A cluster without cron jobs has no traffic at all. */
#include "cron_internal.h"

enum note_kind {
    NOTE_RECORDS = 1,
    NOTE_QUESTION = 2,
    NOTE_DIGEST = 3,
    NOTE_DIGEST_REPLY = 4,
    NOTE_CLAIM = 5,
};

constexpr size_t NOTE_SIZE_MAX = 4096;
constexpr size_t NOTE_FILL = 900; /* with the ping around it, this fits in a datagram */
constexpr uint32_t RECIPIENTS_PER_ROUND = 64;
constexpr uint64_t ROUND_MS = 5;
constexpr uint64_t FROZEN_NS = 10 * NANOSECONDS_PER_MINUTE;
constexpr uint64_t STALL_MS = 1'000;
constexpr uint64_t GREETERS = 8; /* members that send a digest to a newcomer, on average */
constexpr uint32_t TABLES_PER_SECOND_MAX = 16;

void cron_notes_init(struct cron *cron)
{
    cron->announce_at = UINT64_MAX;
    buffer_init(&cron->announcement, NOTE_SIZE_MAX);
}

static void send_note(struct cron *cron, struct span member, const struct buffer *note)
{
    if (!note->failed)
        cron->driver.send(cron->driver.context, member, buffer_span(note));
}

/* Starts a note that needs a reply. */
static void begin_request(const struct cron *cron, enum note_kind kind, struct buffer *note)
{
    msgpack_write_unsigned(note, kind);
    msgpack_write_raw(note, cron_own_name(cron));
}

/* Returns false, and changes nothing, if the note is full. The first record always fits. */
static bool add_record(struct buffer *note, const struct cron_record *record)
{
    size_t before = note->size;
    if (before == 0)
        msgpack_write_unsigned(note, NOTE_RECORDS);
    cron_record_write(record, 0, note);
    if (before == 0 || note->size <= NOTE_FILL)
        return true;
    buffer_truncate(note, before);
    return false;
}

/* Adds a record to a note for `member`, which is sent first if it is full. */
static void queue_record(struct cron *cron, struct span member, struct buffer *note,
                         const struct cron_record *record)
{
    if (add_record(note, record))
        return;
    send_note(cron, member, note);
    buffer_reset(note);
    add_record(note, record);
}

static bool keeps_records(const struct member_view *member)
{
    return member->in_overlay && !member->is_embedded;
}

static bool is_peer(const struct cron *cron, const struct member_view *member)
{
    return member->status == STATUS_ALIVE && keeps_records(member) &&
           !span_equal(member->name, cron_own_name(cron));
}

/* Sends a note to `favorite` if that is a peer, and to up to `count` other random peers. Returns how
 * many have been sent. */
static uint32_t send_to_some(struct cron *cron, const struct buffer *note, struct span favorite,
                             uint32_t count)
{
    struct member_view member;
    uint32_t others = 0, sent = 0;
    for (uint32_t position = 0; serf_next_member(cron->serf, &position, &member);)
        others += is_peer(cron, &member) && !span_equal(member.name, favorite);
    for (uint32_t position = 0; serf_next_member(cron->serf, &position, &member);) {
        bool is_favorite = span_equal(member.name, favorite);
        if (!is_peer(cron, &member) ||
            (!is_favorite && random_below(&cron->random, others--) >= count))
            continue;
        send_note(cron, member.name, note);
        count -= !is_favorite;
        sent++;
    }
    return sent;
}

/* --- announcements --- */

static void begin_announcement(struct cron *cron)
{
    cron->position = 0;
    for (size_t i = 0; i < cron->table.count; i++) {
        struct cron_job *job = &cron->table.jobs[i];
        if (job->is_unannounced && !add_record(&cron->announcement, &job->record))
            return;
        job->is_unannounced = false;
    }
}

/* A member that has just failed may only be frozen, with a call of its own waiting. */
static bool gets_announcements(const struct member_view *member)
{
    return keeps_records(member) && (member->status == STATUS_ALIVE ||
                                     (member->status == STATUS_FAILED && member->age < FROZEN_NS));
}

/* A thousand datagrams at once would overflow the socket's buffer, so this takes several rounds. */
void cron_notes_announce(struct cron *cron)
{
    struct member_view member;
    if (cron->announcement.size == 0)
        begin_announcement(cron);
    cron->announce_at = cron->announcement.size > 0 ? cron->clock.now + ROUND_MS : UINT64_MAX;
    for (uint32_t visited = 0; cron->announcement.size > 0 && visited < RECIPIENTS_PER_ROUND;
         visited++) {
        if (!serf_next_member(cron->serf, &cron->position, &member))
            buffer_reset(&cron->announcement);
        else if (gets_announcements(&member))
            send_note(cron, member.name, &cron->announcement);
    }
}

/* --- anti-entropy --- */

static void write_digest(const struct cron *cron, enum note_kind kind, struct buffer *note)
{
    begin_request(cron, kind, note);
    msgpack_write_unsigned(note, cron_table_digest(&cron->table));
}

void cron_notes_send_digest(struct cron *cron)
{
    BUFFER(note, NOTE_SIZE_MAX);
    write_digest(cron, NOTE_DIGEST, &note);
    if (cron->table.count > 0)
        send_to_some(cron, &note, SPAN_EMPTY, 1);
}

static void greet(struct cron *cron, struct span name)
{
    struct serf_stats stats;
    struct member_view member;
    BUFFER(note, NOTE_SIZE_MAX);
    if (cron->table.count == 0 || !serf_find_member(cron->serf, name, &member) ||
        !keeps_records(&member))
        return;
    serf_stats(cron->serf, &stats);
    if (random_below(&cron->random, 1 + stats.members - stats.failed - stats.left) >= GREETERS)
        return;
    write_digest(cron, NOTE_DIGEST, &note);
    send_note(cron, name, &note);
}

/* The reply follows the table, so the peer sends its own only if that has more. */
static void compare_digest(struct cron *cron, uint64_t kind, struct span member, uint64_t digest)
{
    BUFFER(note, NOTE_SIZE_MAX);
    if (cron->second != cron->clock.now / 1000)
        cron->tables_sent = 0;
    cron->second = cron->clock.now / 1000;
    if (cron->tables_sent == TABLES_PER_SECOND_MAX || digest == cron_table_digest(&cron->table))
        return;
    cron->tables_sent++;
    for (size_t i = 0; i < cron->table.count; i++)
        queue_record(cron, member, &note, &cron->table.jobs[i].record);
    if (note.size > 0)
        send_note(cron, member, &note);
    buffer_reset(&note);
    write_digest(cron, NOTE_DIGEST_REPLY, &note);
    if (kind == NOTE_DIGEST)
        send_note(cron, member, &note);
}

/* --- questions --- */

uint32_t cron_notes_ask(struct cron *cron, const struct cron_record *record, uint32_t count)
{
    BUFFER(note, NOTE_SIZE_MAX);
    begin_request(cron, NOTE_QUESTION, &note);
    msgpack_write_raw_text(&note, record->key.name);
    return send_to_some(cron, &note, span_text(record->run.member), count);
}

/* The two names at the end mark the note as an answer, which may have no record. The asker fails if
 * it hears that a run is going on here, so it gets no answer until that is certain. */
static void answer_question(struct cron *cron, struct span member, struct span question)
{
    char name[CRON_NAME_SIZE];
    BUFFER(note, NOTE_SIZE_MAX);
    cron_key_shorten(question, name);
    if (cron_runs_are_in_doubt(cron, name))
        return;
    for (struct cron_job *job = NULL; (job = cron_table_next_named(&cron->table, name, job));)
        queue_record(cron, member, &note, &job->record);
    if (note.size == 0)
        msgpack_write_unsigned(&note, NOTE_RECORDS);
    msgpack_write_raw(&note, cron_own_name(cron));
    msgpack_write_raw_text(&note, name);
    send_note(cron, member, &note);
}

/* --- claims --- */

/* All that the arbiter does. */
static void arbitrate(struct cron *cron, uint64_t previous, const struct cron_record *record)
{
    if (cron_record_of(cron, &record->key).run.number <= previous &&
        cron_table_has_space(&cron->table, &record->key))
        cron_receive(cron, record);
}

void cron_notes_claim(struct cron *cron, struct span arbiter, uint64_t previous,
                      const struct cron_record *record)
{
    BUFFER(note, NOTE_SIZE_MAX);
    if (span_equal(arbiter, cron_own_name(cron))) {
        arbitrate(cron, previous, record);
        return;
    }
    begin_request(cron, NOTE_CLAIM, &note);
    msgpack_write_unsigned(&note, previous);
    cron_record_write(record, 0, &note);
    send_note(cron, arbiter, &note);
}

/* An agent that was frozen reads its socket before its timers fire. A claim that has lain there may
 * have been given up long ago, and would be repeated otherwise. */
static void receive_claim(struct cron *cron, struct span member, struct msgpack_reader *reader)
{
    struct cron_record record;
    uint64_t previous, seen;
    bool is_stalled =
        cron->upkeep_at < cron->clock.now && cron->upkeep_at + STALL_MS < cron->clock.now;
    BUFFER(note, NOTE_SIZE_MAX);
    if (msgpack_read_unsigned(reader, CRON_NUMBER_MAX, &previous) != MSGPACK_OK ||
        !cron_record_read(reader, &record, &seen) || is_stalled)
        return;
    arbitrate(cron, previous, &record);
    const struct cron_job *job = cron_table_find(&cron->table, &record.key);
    if (job && add_record(&note, &job->record))
        send_note(cron, member, &note);
}

/* --- receiving --- */

static void receive_records(struct cron *cron, struct msgpack_reader reader)
{
    struct cron_record record;
    struct span sender, name;
    uint64_t seen;
    for (struct msgpack_reader next = reader; cron_record_read(&next, &record, &seen);
         reader = next)
        cron_receive(cron, &record);
    if (msgpack_read_bytes(&reader, &sender) == MSGPACK_OK &&
        msgpack_read_bytes(&reader, &name) == MSGPACK_OK)
        cron_rule_take_answer(cron, sender, name);
}

/* A reply goes to the member with that name, and never to an address from the note. */
static void receive(struct cron *cron, struct span note)
{
    struct msgpack_reader reader = msgpack_reader_of(note);
    struct span sender, name;
    uint64_t kind, digest;
    if (msgpack_read_unsigned(&reader, UINT8_MAX, &kind) != MSGPACK_OK)
        return;
    if (kind == NOTE_RECORDS)
        receive_records(cron, reader);
    else if (msgpack_read_bytes(&reader, &sender) != MSGPACK_OK)
        return;
    else if (kind == NOTE_CLAIM)
        receive_claim(cron, sender, &reader);
    else if (kind == NOTE_QUESTION && msgpack_read_bytes(&reader, &name) == MSGPACK_OK)
        answer_question(cron, sender, name);
    else if ((kind == NOTE_DIGEST || kind == NOTE_DIGEST_REPLY) &&
             msgpack_read_unsigned(&reader, UINT64_MAX, &digest) == MSGPACK_OK)
        compare_digest(cron, kind, sender, digest);
}

void cron_handle_effect(struct cron *cron, struct cron_clock clock, const struct effect *effect)
{
    cron->clock = clock;
    if (effect->kind == EFFECT_NOTE)
        receive(cron, effect->note);
    else if (effect->kind == EFFECT_MEMBER_RESTART)
        greet(cron, effect->restart.member);
    else if (effect->kind == EFFECT_MEMBER_EVENT && effect->members.type == MEMBER_EVENT_JOIN)
        for (size_t i = 0; i < effect->members.count; i++)
            greet(cron, effect->members.members[i].name);
}
