/* How user events and queries reach everybody.
 *
 * Gossip sends a message to members drawn by lot. So a member misses one in e^8 messages, and those that do not
 * fit into the three datagrams of a gossip interval. Members of cserf pass each message on to three certain members
 * instead, their neighbours. That reaches everybody after a few hops, with fewer datagrams. While members come and
 * go, views of the neighbours differ, and the next state exchange brings what is missed (user_events.c).
 *
 * A round sends each datagram to all targets, queries first. It comes immediately after a silence. In a burst, events
 * gather for a moment first, and the bandwidth for events can demand more time.
 *
 * Members of Serf do not take part. A bit in the highest protocol version that a member understands tells them
 * apart (VSN_FLAG_OVERLAY). They get their copies from members of cserf, or by gossip if they are many (queues.c). */
#include "serf_internal.h"

#include <assert.h>
#include <stdlib.h>

/* --- neighbours --- */

/* The members of cserf stand in three circles, each in the order of another hash of their names. A member sends
 * each message to the next one in every circle, so that all get three copies. As the orders have nothing in common,
 * a thousand members are reached after about eight hops. Where a member comes or goes, only those beside it get
 * other neighbours. In a small cluster one member would often be next in all three circles, and its crash would
 * leave another one without a copy. There, the next three of the first circle are the neighbours.
 *
 * Members in doubt are suspects, or datagrams do not reach them. They get a message as well as the next member that
 * is not in doubt.
 *
 * Members of Serf are guests in the first circle, and pass nothing on. They handle messages slowly, and drop some if
 * many wait. So the nearest member of cserf before them always serves them, the second one unless the machine has
 * too much to do, and the third one while few messages go out. */

enum {
    GUESTS_SHARE = 2, /* members of Serf for each of cserf, at most */
    SMALL_CIRCLE = 7, /* others; fewer of them stand in one circle only */
};

/* A look at a large circle takes time: it comes again after a hundred times as much. */
static const uint64_t pause_for_each_member = NANOSECONDS_PER_MS / 50;

struct neighbour {
    uint64_t distance; /* UINT64_MAX: there is none */
    uint32_t member;
};

struct view {
    uint64_t own[CIRCLES]; /* where this member stands */
    struct neighbour next[CIRCLES][CIRCLES], previous[CIRCLES][CIRCLES]; /* the nearest in each */
    bool is_small;
    uint32_t guests; /* members of Serf */
};

/* The keys are the same for all members, since all must see the same circles. */
static uint64_t place_in(const struct serf *serf, uint64_t circle, uint32_t member)
{
    const struct siphash_key key = {circle, 0};
    return siphash(&key, member_name(&serf->core.table, member));
}

static bool is_other_live(const struct serf *serf, uint32_t member)
{
    return member != serf->core.self && member_is_live(member_at(&serf->core.table, member));
}

static bool is_seated(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return (identity_of(record->identity)->versions[1] & VSN_FLAG_OVERLAY) != 0;
}

static bool is_in_doubt(const struct serf *serf, uint32_t member)
{
    const struct member_record *record = member_at(&serf->core.table, member);
    return record->state == NODE_SUSPECT || record->by_tcp;
}

static bool neighbours_include(const struct neighbours *neighbours, uint32_t member)
{
    for (uint32_t i = 0; i < neighbours->count; i++)
        if (neighbours->members[i] == member)
            return true;
    return false;
}

static void add_neighbour(struct neighbours *neighbours, uint32_t member)
{
    if (neighbours->count < NEIGHBOURS_MAX && !neighbours_include(neighbours, member))
        neighbours->members[neighbours->count++] = member;
}

/* Keeps the nearest ones, in the order of their distances. */
static void note_neighbour(struct neighbour *nearest, uint64_t distance, uint32_t member)
{
    struct neighbour noted = {distance, member};
    for (int i = 0; i < CIRCLES; i++)
        if (noted.distance < nearest[i].distance) {
            struct neighbour farther = nearest[i];
            nearest[i] = noted;
            noted = farther;
        }
}

/* Finds those that stand beside this member, and counts all. */
static void measure_circles(struct serf *serf, struct view *view)
{
    serf->circle.others = 0;
    memset(view->next, 0xff, sizeof view->next);
    memset(view->previous, 0xff, sizeof view->previous);
    for (uint64_t k = 0; k < CIRCLES; k++)
        view->own[k] = place_in(serf, k, serf->core.self);
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++) {
        if (!is_other_live(serf, member))
            continue;
        if (!is_seated(serf, member)) {
            view->guests++;
            continue;
        }
        serf->circle.others++;
        if (is_in_doubt(serf, member))
            continue;
        for (uint64_t k = 0; k < CIRCLES; k++) {
            uint64_t distance = place_in(serf, k, member) - view->own[k];
            note_neighbour(view->next[k], distance, member);
            note_neighbour(view->previous[k], 0 - distance, member);
        }
    }
    view->is_small = serf->circle.others < SMALL_CIRCLE;
}

static void add_guest(struct serf *serf, const struct view *view, uint32_t member)
{
    uint64_t ahead = place_in(serf, 0, member) - view->own[0];
    int nearer = 0; /* members of cserf between this one and the guest */
    while (nearer < GUEST_COPIES && view->next[0][nearer].distance < ahead)
        nearer++;
    if (nearer < GUEST_COPIES)
        add_neighbour(&serf->circle.served[nearer], member);
}

static void add_doubtful(struct serf *serf, const struct view *view, uint32_t member)
{
    for (uint64_t k = 0; k < CIRCLES; k++) {
        uint64_t order = view->is_small ? 0 : k;
        if (place_in(serf, order, member) - view->own[order] <
            view->next[order][k - order].distance)
            add_neighbour(&serf->circle.next, member);
    }
}

static void add_passed_over(struct serf *serf, const struct view *view)
{
    for (uint32_t member = 0; member < serf->core.table.slot_count; member++) {
        if (!is_other_live(serf, member))
            continue;
        if (!is_seated(serf, member) && serf->circle.guests > 0)
            add_guest(serf, view, member);
        else if (is_seated(serf, member) && is_in_doubt(serf, member))
            add_doubtful(serf, view, member);
    }
}

/* Chooses the neighbours anew when members have changed. */
static void circle_look(struct serf *serf)
{
    const struct member_table *table = &serf->core.table;
    struct circle *circle = &serf->circle;
    if (circle->revision == table->revision || serf->core.now < circle->next_look)
        return;
    struct view view = {.guests = 0};
    measure_circles(serf, &view);
    circle->next.count = circle->previous.count = 0;
    for (int i = 0; i < GUEST_COPIES; i++)
        circle->served[i].count = 0;
    for (int k = 0; k < CIRCLES; k++) {
        int order = view.is_small ? 0 : k;
        if (view.next[order][k - order].distance == UINT64_MAX)
            continue;
        add_neighbour(&circle->next, view.next[order][k - order].member);
        add_neighbour(&circle->previous, view.previous[order][k - order].member);
    }
    bool served = circle->others > 0 && view.guests <= GUESTS_SHARE * (circle->others + 1);
    circle->guests = served ? view.guests : 0;
    add_passed_over(serf, &view);
    circle->revision = table->revision;
    circle->next_look = serf->core.now + (circle->others + view.guests) * pause_for_each_member;
}

/* Those that are still live. Returns their number. */
static uint32_t neighbours_gather(const struct serf *serf, const struct neighbours *neighbours,
                                  uint32_t members[NEIGHBOURS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < neighbours->count; i++)
        if (is_other_live(serf, neighbours->members[i]))
            members[count++] = neighbours->members[i];
    return count;
}

/* --- datagrams --- */

/* Adds a message to the datagram that is being made, for `copies` members. False when it has no room for more; an
 * empty one takes any message. */
static bool circle_append(struct serf *serf, struct span message, uint32_t copies)
{
    struct compound *compound = &serf->datagram;
    size_t used = compound->parts.size + compound->count * COMPOUND_PART_OVERHEAD;
    if (compound->count > 0 &&
        (compound->count == COMPOUND_PARTS_MAX ||
         used + message.size + USER_MESSAGE_OVERHEAD > swim_gossip_limit(serf->swim)))
        return false;
    size_t begin = compound_begin(compound);
    buffer_append_u8(&compound->parts, MESSAGE_USER);
    buffer_append_span(&compound->parts, message);
    if (compound_end(compound, begin))
        for (uint32_t i = 0; i < copies; i++)
            measure(&serf->metrics.messages_sent, message.size);
    return true;
}

/* So many bytes count against the bandwidth for events. */
static void circle_spend(struct serf *serf, uint64_t bytes)
{
    struct circle *circle = &serf->circle;
    if (circle->next_round < serf->core.now)
        circle->next_round = serf->core.now;
    circle->next_round += bytes * NANOSECONDS_PER_S / serf->config.event_bandwidth;
}

/* --- copies --- */

/* Each message should come from the member before this one in every circle. A copy that is missing some time after
 * the message was passed on was lost, or that member lacks the message, and gets it now. So a member misses a message
 * only if three copies to it are lost, and then those that three others send because it was silent.
 *
 * Copies are told apart by a hash of the message, whose lowest bits make room for their number.
 *
 * If all neighbours of a member have crashed, it gets nothing, and nobody notices. When they are suspects, others
 * become its neighbours, and send it the latest messages. So does a member beside which a newcomer arrives. */

enum {
    KNOWN_MESSAGES = 4096, /* whose copies are counted */
    BUCKET = 8,            /* marks that share a place */
    COPIES_MASK = 7,
    PASSED_MAX = 1024, /* messages whose copies are awaited */
    PASSED_BYTES_MAX = 1048576,
};

struct passed_message {
    struct atom *message; /* reference held */
    uint64_t passed, due; /* when all copies should have come */
};

enum { REPEATS = 4 }; /* of an event that hardly anybody seems to have */
/* Probe intervals in which somebody notices a crash, nearly for certain. */
enum { PROBES_UNTIL_SUSPECT = 10 };
/* Between two looks for new neighbours. They come to know which events are old meanwhile. */
static const uint64_t look_interval = 1 * NANOSECONDS_PER_S;
/* From a join until all others know of it. */
static const uint64_t until_known = 1 * NANOSECONDS_PER_S;

/* The mark of a message: its hash, and as bits the neighbours that sent a copy. One that `is_new` gets a mark, which
 * takes the place of the oldest one in its bucket. NULL if there is none, or memory is out. */
static uint64_t *mark_of(struct serf *serf, struct span message, bool is_new)
{
    struct circle *circle = &serf->circle;
    if (!circle->known && !(circle->known = calloc(KNOWN_MESSAGES, sizeof *circle->known)))
        return NULL;
    uint64_t hash = siphash(&serf->core.pool->key, message) & ~(uint64_t)COPIES_MASK;
    uint64_t *bucket = &circle->known[hash / (COPIES_MASK + 1) * BUCKET % KNOWN_MESSAGES];
    for (int i = 0; i < BUCKET; i++)
        if ((bucket[i] & ~(uint64_t)COPIES_MASK) == hash)
            return &bucket[i];
    if (!is_new)
        return NULL;
    memmove(bucket + 1, bucket, (BUCKET - 1) * sizeof *bucket);
    *bucket = hash;
    return bucket;
}

/* The bit of the neighbour that sent a copy. Behind address translation we can't tell: then it is the first one
 * whose copy we lack. */
static uint64_t bit_of_sender(const struct serf *serf, const struct endpoint *from, uint64_t copies)
{
    const struct neighbours *previous = &serf->circle.previous;
    for (uint32_t i = 0; i < previous->count; i++) {
        if (!is_other_live(serf, previous->members[i]))
            continue;
        struct endpoint known = member_endpoint(&serf->core.table, previous->members[i]);
        if (endpoint_equal(&known, from))
            return UINT64_C(1) << i;
    }
    return ~copies & (copies + 1) & COPIES_MASK;
}

bool circle_knows(struct serf *serf, const struct endpoint *from, struct span message)
{
    uint64_t *mark = mark_of(serf, message, true), copies = mark ? *mark & COPIES_MASK : 0;
    if (serf->config.circle)
        circle_look(serf);
    if (mark)
        *mark |= bit_of_sender(serf, from, copies);
    return copies > 0;
}

/* The neighbours that sent a copy, as bits. All of them, if newer messages have taken the place of its mark. */
static uint64_t copies_of(struct serf *serf, struct span message)
{
    const uint64_t *mark = mark_of(serf, message, false);
    return mark ? *mark & COPIES_MASK : COPIES_MASK;
}

static struct passed_message *passed_at(const struct circle *circle, uint32_t number)
{
    return &circle->passed[(circle->passed_first + number) % PASSED_MAX];
}

static void forget_oldest(struct serf *serf)
{
    struct circle *circle = &serf->circle;
    struct atom *message = passed_at(circle, 0)->message;
    assert(message);
    circle->passed_bytes -= message->size;
    intern_release(serf->core.pool, message);
    circle->passed_first = (circle->passed_first + 1) % PASSED_MAX;
    circle->passed_count--;
    circle->passed_checked -= circle->passed_checked > 0;
}

/* Where messages wait for bandwidth, they wait at the members before this one as well. */
static uint64_t time_to_copies(const struct serf *serf)
{
    uint64_t waiting = (uint64_t)serf->circle.bytes * serf->circle.previous.count;
    return serf->config.swim.gossip_interval +
           waiting * NANOSECONDS_PER_S / serf->config.event_bandwidth;
}

/* This message has been passed on. Takes the reference. */
static void circle_await_copies(struct serf *serf, struct atom *message)
{
    struct circle *circle = &serf->circle;
    if (!circle->passed)
        circle->passed = calloc(PASSED_MAX, sizeof *circle->passed);
    if (!circle->passed) {
        intern_release(serf->core.pool, message);
        return;
    }
    while (circle->passed_count == PASSED_MAX ||
           (circle->passed_count > 0 && circle->passed_bytes + message->size > PASSED_BYTES_MAX))
        forget_oldest(serf);
    if (circle->passed_count == 0)
        circle->told = circle->next;
    uint64_t due = serf->core.now + time_to_copies(serf);
    *passed_at(circle, circle->passed_count++) =
        (struct passed_message){message, serf->core.now, due};
    circle->passed_bytes += message->size;
    if (!timer_armed(&circle->copies_timer) || circle->copies_timer.deadline > due)
        timer_set(&serf->core.timers, &circle->copies_timer, due);
}

/* Adds to the datagram for this member, and sends it when it is full. Returns the bytes sent. */
static uint64_t send_again(struct serf *serf, struct span message, uint32_t member)
{
    if (circle_append(serf, message, 1))
        return 0;
    uint64_t bytes = swim_send_compound(serf->swim, &serf->datagram, &member, 1);
    compound_reset(&serf->datagram);
    circle_append(serf, message, 1);
    return bytes;
}

static uint64_t send_rest(struct serf *serf, uint32_t member)
{
    return serf->datagram.count > 0 ? swim_send_compound(serf->swim, &serf->datagram, &member, 1)
                                    : 0;
}

/* Sends each message from `begin` to `end` to the neighbours whose copies of it did not come. `is_due` may be NULL. */
static uint64_t send_to_silent(struct serf *serf, uint32_t begin, uint32_t end,
                               bool (*is_due)(struct serf *, const struct passed_message *))
{
    const struct circle *circle = &serf->circle;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < circle->previous.count; i++) {
        uint32_t member = circle->previous.members[i];
        if (!is_other_live(serf, member))
            continue;
        compound_reset(&serf->datagram);
        for (uint32_t number = begin; number < end; number++) {
            const struct passed_message *passed = passed_at(circle, number);
            if (!(copies_of(serf, atom_span(passed->message)) >> i & 1) &&
                (!is_due || is_due(serf, passed)))
                bytes += send_again(serf, atom_span(passed->message), member);
        }
        bytes += send_rest(serf, member);
    }
    return bytes;
}

static uint64_t replace_lost_copies(struct serf *serf)
{
    struct circle *circle = &serf->circle;
    uint32_t begin = circle->passed_checked;
    while (circle->passed_checked < circle->passed_count &&
           passed_at(circle, circle->passed_checked)->due <= serf->core.now)
        circle->passed_checked++;
    return send_to_silent(serf, begin, circle->passed_checked, NULL);
}

/* If the network fails for a second, all copies of an event get lost, also those that replace others. So an
 * event of which less than half of the copies came goes out again, a few times. A query is soon over. */
static bool is_unheard(struct serf *serf, const struct passed_message *passed)
{
    uint64_t since = serf->core.now - passed->due;
    int copies = __builtin_popcountll(copies_of(serf, atom_span(passed->message)));
    return passed->message->bytes[0] == SERF_USER_EVENT && since >= look_interval &&
           since < (1 + REPEATS) * look_interval &&
           2 * (uint32_t)copies < serf->circle.previous.count;
}

static uint64_t repeat_unheard(struct serf *serf)
{
    return send_to_silent(serf, 0, serf->circle.passed_checked, is_unheard);
}

/* Sends a new neighbour the events that were passed on since it came. */
static uint64_t tell_neighbour(struct serf *serf, uint32_t member)
{
    struct circle *circle = &serf->circle;
    uint64_t bytes = 0, age = core_member_age(&serf->core, member);
    compound_reset(&serf->datagram);
    for (uint32_t i = 0; i < circle->passed_count; i++) {
        const struct passed_message *passed = passed_at(circle, i);
        if (serf->core.now - passed->passed < age + until_known &&
            passed->message->bytes[0] == SERF_USER_EVENT)
            bytes += send_again(serf, atom_span(passed->message), member);
    }
    return bytes + send_rest(serf, member);
}

static uint64_t tell_new_neighbours(struct serf *serf)
{
    struct circle *circle = &serf->circle;
    struct neighbours told = {.count = 0};
    uint64_t bytes = 0;
    circle_look(serf);
    for (uint32_t i = 0; i < circle->next.count; i++) {
        uint32_t member = circle->next.members[i];
        bool is_new = !neighbours_include(&circle->told, member);
        if (is_new && core_member_age(&serf->core, member) < look_interval)
            continue;
        if (is_new)
            bytes += tell_neighbour(serf, member);
        told.members[told.count++] = member;
    }
    circle->told = told;
    return bytes;
}

void circle_copies_due(struct serf *serf)
{
    struct circle *circle = &serf->circle;
    uint64_t kept = PROBES_UNTIL_SUSPECT * serf->config.swim.probe_interval;
    uint64_t next = serf->core.now + look_interval;
    uint64_t bytes = replace_lost_copies(serf);
    if (serf->core.now >= circle->next_told) {
        circle->next_told = next;
        bytes += repeat_unheard(serf) + tell_new_neighbours(serf);
    }
    circle_spend(serf, bytes);
    while (circle->passed_checked > 0 && serf->core.now - passed_at(circle, 0)->passed >= kept)
        forget_oldest(serf);
    if (circle->passed_count == 0)
        return;
    if (circle->passed_checked < circle->passed_count)
        next = passed_at(circle, circle->passed_checked)->due;
    timer_set(&serf->core.timers, &circle->copies_timer,
              next < circle->next_told ? next : circle->next_told);
}

static void circle_copies_fini(struct serf *serf)
{
    while (serf->circle.passed_count > 0)
        forget_oldest(serf);
    free(serf->circle.passed);
    free(serf->circle.known);
}

enum {
    ROUND_DATAGRAMS = 4,  /* to each target; what is left goes with the next round */
    QUIET_MESSAGES = 4,   /* with no more, members of Serf get one copy more */
    LAST_ROUNDS_MAX = 16, /* of a member that ends: 90 kB for each target */
    FIRST_CAPACITY = 16,
    CIRCLE_BYTES_MAX = 4194304, /* of messages that wait */
    PATIENCE = 4,
    OWN_PART = 2, /* of the room for what waits, a half is for messages of our own */
};

static const uint64_t round_spacing = 20 * NANOSECONDS_PER_MS;
static const uint64_t longest_spacing = 1 * NANOSECONDS_PER_S;

/* --- what waits --- */

static struct atom *next_message(const struct circle *circle)
{
    return circle->waiting[circle->first];
}

/* Takes the next message out; its reference is the caller's. */
static struct atom *take_next(struct serf *serf)
{
    struct circle *circle = &serf->circle;
    struct atom *message = next_message(circle);
    circle->queries -= message->bytes[0] == SERF_QUERY;
    circle->bytes -= message->size;
    circle->first = (circle->first + 1) % circle->capacity;
    circle->count--;
    return message;
}

static bool grow(struct circle *circle)
{
    uint32_t capacity = circle->capacity ? 2 * circle->capacity : FIRST_CAPACITY;
    struct atom **waiting = calloc(capacity, sizeof *waiting);
    if (!waiting)
        return false;
    for (uint32_t i = 0; i < circle->count; i++)
        waiting[i] = circle->waiting[(circle->first + i) % circle->capacity];
    free(circle->waiting);
    circle->waiting = waiting;
    circle->capacity = capacity;
    circle->first = 0;
    return true;
}

static struct atom **place_of(const struct circle *circle, uint32_t number)
{
    return &circle->waiting[(circle->first + number) % circle->capacity];
}

/* A query has little time, so it goes before all events. */
static void insert(struct circle *circle, struct atom *message)
{
    circle->bytes += message->size;
    if (message->bytes[0] != SERF_QUERY) {
        *place_of(circle, circle->count++) = message;
        circle->events++;
        return;
    }
    circle->first = (circle->first + circle->capacity - 1) % circle->capacity;
    for (uint32_t i = 0; i < circle->queries; i++)
        *place_of(circle, i) = *place_of(circle, i + 1);
    *place_of(circle, circle->queries++) = message;
    circle->count++;
}

/* Messages that may wait, when others leave only one part in `parts` to them. */
static uint32_t count_limit(const struct serf *serf, uint32_t parts)
{
    return (queue_depth_limit(serf) + parts - 1) / parts;
}

static bool has_room(const struct serf *serf, uint32_t parts)
{
    return serf->circle.count < count_limit(serf, parts) &&
           serf->circle.bytes < CIRCLE_BYTES_MAX / parts;
}

/* In a burst, events wait for others until they fill a datagram, but no longer than half a gossip interval. Queries do
 * not wait, nor do commands for an event. */
static uint64_t time_of_round(const struct serf *serf)
{
    const struct circle *circle = &serf->circle;
    bool may_wait = circle->queries == 0 && serf->commands.count == 0 &&
                    circle->bytes < swim_gossip_limit(serf->swim);
    uint64_t due =
        may_wait && circle->next_rest > circle->next_round ? circle->next_rest : circle->next_round;
    return due > serf->core.now ? due : serf->core.now;
}

static void add(struct serf *serf, struct span message)
{
    struct circle *circle = &serf->circle;
    if (message.size > CIRCLE_MESSAGE_MAX)
        return;
    if (!has_room(serf, 1)) {
        serf_log_limited(serf, LIMITED_QUEUE, LOG_LEVEL_WARN,
                         "serf: %u events and queries (%zu bytes) wait to be passed on, the limit: "
                         "dropping one (event_bandwidth is %llu bytes a second)",
                         circle->count, circle->bytes,
                         (unsigned long long)serf->config.event_bandwidth);
        return;
    }
    if (circle->count == circle->capacity && !grow(circle))
        return;
    struct atom *atom = intern(serf->core.pool, message);
    if (!atom)
        return;
    mark_of(serf, message, true); /* copies of our own messages come back */
    insert(circle, atom);
    uint64_t due = time_of_round(serf);
    if (!timer_armed(&circle->timer) || due < circle->timer.deadline)
        timer_set(&serf->core.timers, &circle->timer, due);
}

/* --- rounds --- */

/* Moves the next messages into a datagram; one that is longer than usual gets its own. */
static void fill_datagram(struct serf *serf, uint32_t copies)
{
    compound_reset(&serf->datagram);
    while (serf->circle.count > 0 &&
           circle_append(serf, atom_span(next_message(&serf->circle)), copies))
        circle_await_copies(serf, take_next(serf));
}

/* A machine that lets this member wait has more to do than it can. Events would take the time that
 * pings and acks need, so their rounds become rare with it. */
static uint64_t spacing_for(const struct serf *serf, uint64_t late, uint64_t bytes)
{
    uint64_t spacing = late * PATIENCE < longest_spacing ? late * PATIENCE : longest_spacing;
    uint64_t spent = bytes * NANOSECONDS_PER_S / serf->config.event_bandwidth;
    if (spacing < spent)
        spacing = spent;
    return spacing > round_spacing ? spacing : round_spacing;
}

/* The next members in the circles, and the members of Serf that this one serves. */
static uint32_t gather_targets(const struct serf *serf, uint64_t late, uint32_t *targets)
{
    const struct circle *circle = &serf->circle;
    bool serves[GUEST_COPIES] = {true, late < round_spacing / PATIENCE,
                                 circle->count <= QUIET_MESSAGES};
    uint32_t count = neighbours_gather(serf, &circle->next, targets);
    for (int i = 0; i < GUEST_COPIES; i++)
        if (serves[i])
            count += neighbours_gather(serf, &circle->served[i], targets + count);
    return count;
}

void circle_round(struct serf *serf, uint64_t late)
{
    struct circle *circle = &serf->circle;
    uint32_t targets[(1 + GUEST_COPIES) * NEIGHBOURS_MAX];
    circle_look(serf);
    uint32_t target_count = gather_targets(serf, late, targets);
    uint64_t bytes = 0;
    for (int i = 0; i < ROUND_DATAGRAMS && circle->count > 0; i++) {
        fill_datagram(serf, target_count);
        if (serf->datagram.count > 0)
            bytes += swim_send_compound(serf->swim, &serf->datagram, targets, target_count);
    }
    circle->next_round = serf->core.now + spacing_for(serf, late, bytes);
    circle->next_rest = serf->core.now + serf->config.swim.gossip_interval / 2;
    if (circle->count > 0)
        timer_set(&serf->core.timers, &circle->timer, time_of_round(serf));
    awaited_events_check(serf);
}

void circle_send_last(struct serf *serf)
{
    for (int round = 0; round < LAST_ROUNDS_MAX && serf->circle.count > 0; round++)
        circle_round(serf, 0);
}

/* --- the seam --- */

bool circle_takes(struct serf *serf, const char *what, struct buffer *error)
{
    if (has_room(serf, OWN_PART))
        return true;
    return buffer_refuse(
        error,
        "%s not sent: %u events and queries (%zu bytes) wait to leave this member, the "
        "limit is %u (%u bytes); send fewer a second, or raise event_bandwidth (%llu "
        "bytes a second)",
        what, serf->circle.count, serf->circle.bytes, count_limit(serf, OWN_PART),
        (unsigned)CIRCLE_BYTES_MAX / OWN_PART, (unsigned long long)serf->config.event_bandwidth);
}

/* All get messages by the circles, members of Serf included. */
static bool reaches_all(const struct serf *serf)
{
    const struct circle *circle = &serf->circle;
    return circle->others > 0 &&
           circle->others + circle->guests >= core_other_live_count(&serf->core);
}

bool circle_carries(struct serf *serf, const char *what, size_t size, struct buffer *error)
{
    size_t most = queue_message_max(serf);
    if (size <= most || core_other_live_count(&serf->core) == 0)
        return true;
    if (serf->config.circle && !reaches_all(serf)) {
        serf->circle.next_look = 0; /* an old view is no reason to refuse */
        circle_look(serf);
    }
    if (reaches_all(serf))
        return true;
    return buffer_refuse(
        error,
        "%s not sent: it has %zu bytes after encoding, and some members only receive it "
        "by gossip, which carries %zu at most; shorten it, or run cserf on more members",
        what, size, most);
}

bool circle_is_whole(const struct serf *serf)
{
    return serf->circle.others > 0 && serf->circle.others >= core_other_live_count(&serf->core);
}

uint64_t circle_events_sent(const struct serf *serf)
{
    return serf->circle.events - (serf->circle.count - serf->circle.queries);
}

struct atom *circle_spread(struct serf *serf, struct broadcast_queue *queue, struct span message,
                           bool notify)
{
    if (serf->config.circle)
        circle_look(serf);
    if (serf->circle.others > 0)
        add(serf, message);
    bool only_gossip = !reaches_all(serf);
    /* Members of Serf get few copies where few members of cserf serve them. */
    bool helps = serf->circle.guests > 0 && serf->circle.others < SMALL_CIRCLE &&
                 queue->count < serf->config.queue_depth_warning;
    if (!only_gossip && !helps)
        return NULL;
    struct atom *queued = queue_message(serf, queue, message, notify && only_gossip);
    return notify && only_gossip ? queued : NULL;
}

void circle_fini(struct serf *serf)
{
    while (serf->circle.count > 0)
        intern_release(serf->core.pool, take_next(serf));
    free(serf->circle.waiting);
    circle_copies_fini(serf);
}
