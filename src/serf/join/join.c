/* Resolving and contacting the addresses of a join (see join.h). */
#include "join.h"

#include "array.h"
#include "join_errors.h"
#include "serf_internal.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* A join with a single address may wait this many times tcp_timeout for the response. */
enum { SINGLE_SEED_TIMEOUT_MULT = 6 };

enum { USUAL_PORT = 7946 };

static void free_join(struct join *join)
{
    for (uint32_t i = 0; i < join->entry_count; i++) {
        free(join->entries[i].text);
        free(join->entries[i].error);
    }
    for (uint32_t i = 0; i < join->contact_count; i++)
        free(join->contacts[i].error);
    free(join->entries);
    free(join->contacts);
    free(join);
}

void joins_fini(struct serf *serf)
{
    while (serf->joins.first) {
        struct join *join = serf->joins.first;
        serf->joins.first = join->next;
        free_join(join);
    }
    number_map_fini(&serf->joins.streams);
    number_map_fini(&serf->joins.resolutions);
}

/* --- contacts --- */

static bool is_automatic(const struct join *join)
{
    return join->purpose == JOIN_ATTEMPT || join->purpose == JOIN_CHECK;
}

static bool add_contact(struct serf *serf, struct join *join, uint32_t entry,
                        const struct endpoint *endpoint)
{
    assert(entry < join->entry_count);
    if (is_automatic(join) || join->purpose == JOIN_LOOKUP)
        seed_members_list(serf, endpoint);
    struct contact *contacts = array_extend(join->contacts, join->contact_count, sizeof *contacts);
    if (!contacts)
        return false;
    join->contacts = contacts;
    contacts[join->contact_count++] = (struct contact){.endpoint = *endpoint, .entry = entry};
    return true;
}

static void fail_contact(struct serf *serf, struct contact *contact, struct span error)
{
    assert(contact->state == CONTACT_WAITING || contact->state == CONTACT_RUNNING);
    char text[ENDPOINT_TEXT_SIZE];
    contact->state = CONTACT_FAILED;
    contact->error = span_copy_text(error);
    serf_log(serf, LOG_LEVEL_DEBUG, "memberlist: failed to join %s: %.*s",
             endpoint_text(&contact->endpoint, text), SPAN_PRINT(error));
}

static bool has_alternatives(const struct join *join)
{
    return join->entry_count > 1 || join->contact_count > 1;
}

/* Returns whether this is an attempt whose connections to the contact are taken to reach one and the
 * same agent. A name with several addresses lists the members themselves. */
static bool retries_one_agent(const struct serf *serf, const struct join *join,
                              const struct contact *contact)
{
    if (join->purpose != JOIN_ATTEMPT)
        return false;
    return !serf->retry_join.may_be_balanced || join->entries[contact->entry].lists_members;
}

/* Counts the requests that attempts have sent to an address, and that still await their replies. */
static uint32_t count_unanswered(const struct serf *serf, const struct endpoint *address)
{
    uint32_t count = 0;
    for (const struct join *join = serf->joins.first; join; join = join->next)
        count += join->purpose == JOIN_ATTEMPT && join->running_count > 0 &&
                 endpoint_equal(&join->contacts[join->running[0].contact].endpoint, address) &&
                 swim_join_awaits_reply(serf->swim, join->running[0].stream);
    return count;
}

/* A seed node that thousands of members join at once responds slowly, and a member that gave up and
 * retried would make it repeat the work. So a single address gets a long timeout. With several, one
 * that hangs must not hold up the others. Only one attempt at a time waits that long, so that the
 * others still report the failure, and find an agent that has replaced a hung one. */
static bool should_wait_long(const struct serf *serf, const struct join *join,
                             const struct contact *contact)
{
    if (has_alternatives(join))
        return false;
    if (!retries_one_agent(serf, join, contact))
        return join->purpose == JOIN_COMMAND;
    for (const struct join *other = serf->joins.first; other; other = other->next)
        if (other->purpose == JOIN_ATTEMPT && other->waits_long)
            return false;
    return true;
}

static void start_contact(struct serf *serf, struct join *join, uint32_t index)
{
    assert(join->running_count < CONTACTS_AT_ONCE_MAX);
    assert(join->contacts[index].state == CONTACT_WAITING);
    struct contact *contact = &join->contacts[index];
    if (retries_one_agent(serf, join, contact) &&
        count_unanswered(serf, &contact->endpoint) >= UNANSWERED_ATTEMPTS_MAX) {
        join->spared_a_seed = true;
        fail_contact(serf, contact, span_text("it has not answered the earlier attempts yet"));
        return;
    }
    join->waits_long = should_wait_long(serf, join, contact);
    uint64_t reply_timeout =
        (join->waits_long ? SINGLE_SEED_TIMEOUT_MULT : 1) * serf->config.swim.tcp_timeout;
    uint32_t stream = swim_join(serf->swim, &contact->endpoint, join->dial_timeout, reply_timeout);
    if (stream != 0 && !number_map_insert(&serf->joins.streams, stream, join)) {
        swim_cancel_join(serf->swim, stream);
        stream = 0;
    }
    if (stream == 0) {
        fail_contact(serf, contact, span_text("too many streams are open"));
        return;
    }
    if (join->purpose == JOIN_CHECK)
        swim_mark_join_routine(serf->swim, stream);
    contact->state = CONTACT_RUNNING;
    join->running[join->running_count].stream = stream;
    join->running[join->running_count++].contact = index;
}

/* --- choosing contacts --- */

static bool has_met_enough(const struct serf *serf, const struct join *join)
{
    if (join->purpose == JOIN_ATTEMPT)
        return join->peers >= ATTEMPT_PEERS || serf->retry_join.phase != RETRY_JOIN_JOINING;
    if (join->purpose == JOIN_CHECK)
        return join->peers > 0 || join->contacts_started >= CHECK_CONTACTS;
    return false;
}

static int compare_contacts(const void *kept, const void *right)
{
    const struct endpoint *a = &((const struct contact *)kept)->endpoint;
    const struct endpoint *b = &((const struct contact *)right)->endpoint;
    int order = memcmp(a->address, b->address, sizeof a->address);
    if (order == 0)
        order = (int)a->address_size - (int)b->address_size;
    return order != 0 ? order : (int)a->port - (int)b->port;
}

/* `waiting` must be sorted by compare_contacts. */
static void skip_address(struct contact *waiting, uint32_t count, struct endpoint address)
{
    struct contact known = {.endpoint = address};
    struct contact *contact = bsearch(&known, waiting, count, sizeof *waiting, compare_contacts);
    if (contact)
        contact->state = CONTACT_DONE;
}

/* Removes the waiting contacts that could introduce no new member: the local address and those of
 * live members.
 *
 * The address of a departed member may belong to another cluster by now, so it is kept only if a
 * label, a key or the operator rules out a merge. The same goes for another address at which peers
 * list the local name, which is either a previous address of this member or a clone of the
 * machine. */
static void skip_known_addresses(struct serf *serf, struct join *join)
{
    assert(join->running_count == 0 && join->contacts_started <= join->contact_count);
    const struct member_table *table = &serf->core.table;
    struct endpoint conflicting;
    uint32_t count = join->contact_count - join->contacts_started, kept = 0;
    if (count == 0)
        return;
    struct contact *waiting = join->contacts + join->contacts_started;
    qsort(waiting, count, sizeof *waiting, compare_contacts);
    for (uint32_t member = 0; member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        bool is_alive = record->in_swim && record->state == NODE_ALIVE;
        if (record->identity && (is_alive || !serf->retry_join.watch))
            skip_address(waiting, count, member_endpoint(table, member));
    }
    if (!serf->retry_join.watch && swim_conflicting_address(serf->swim, &conflicting))
        skip_address(waiting, count, conflicting);
    for (uint32_t i = 0; i < count; i++)
        if (waiting[i].state == CONTACT_WAITING)
            waiting[kept++] = waiting[i];
    join->skipped += count - kept;
    join->contact_count -= count - kept;
}

/* Moves a random waiting contact to the front of the waiting ones. */
static void pick_random_contact(struct serf *serf, struct join *join)
{
    assert(join->contacts_started < join->contact_count);
    uint32_t first = join->contacts_started;
    uint32_t picked =
        first + (uint32_t)random_below(&serf->core.random, join->contact_count - first);
    struct contact contact = join->contacts[first];
    join->contacts[first] = join->contacts[picked];
    join->contacts[picked] = contact;
}

/* Returns whether the next contact's address was already contacted, as happens when two names
 * resolve to it. */
static bool is_duplicate(const struct join *join)
{
    assert(join->contacts_started < join->contact_count);
    const struct endpoint *next = &join->contacts[join->contacts_started].endpoint;
    for (uint32_t i = 0; i < join->contacts_started; i++)
        if (endpoint_equal(&join->contacts[i].endpoint, next))
            return true;
    return false;
}

static void cancel_resolutions(struct serf *serf, struct join *join, const char *error)
{
    for (uint32_t i = 0; i < join->entry_count && join->unresolved > 0; i++) {
        struct join_address_entry *entry = &join->entries[i];
        if (entry->request == 0)
            continue;
        number_map_remove(&serf->joins.resolutions, entry->request);
        entry->request = 0;
        entry->error = error ? span_copy_text(span_text(error)) : NULL;
        join->unresolved--;
    }
}

/* Starts at most one contact. A check first waits for all lookups, so that it picks from all
 * addresses. */
static void start_automatic_contact(struct serf *serf, struct join *join)
{
    bool is_first = join->contacts_started == 0;
    if (join->purpose == JOIN_CHECK && is_first && join->unresolved > 0)
        return;
    if (join->running_count == 0 && (join->purpose == JOIN_CHECK ? is_first : join->peers > 0))
        skip_known_addresses(serf, join);
    while (join->running_count == 0 && join->contacts_started < join->contact_count &&
           !has_met_enough(serf, join)) {
        pick_random_contact(serf, join);
        if (is_duplicate(join))
            join->contacts[join->contacts_started] = join->contacts[--join->contact_count];
        else
            start_contact(serf, join, join->contacts_started++);
    }
    if (join->running_count == 0 && has_met_enough(serf, join))
        cancel_resolutions(serf, join, NULL);
}

static void start_contacts(struct serf *serf, struct join *join)
{
    if (join->purpose == JOIN_LOOKUP)
        return;
    if (is_automatic(join)) {
        start_automatic_contact(serf, join);
        return;
    }
    while (join->contacts_started < join->contact_count &&
           join->running_count < CONTACTS_AT_ONCE_MAX)
        start_contact(serf, join, join->contacts_started++);
}

/* --- addresses --- */

static void fail_entry(struct serf *serf, struct join_address_entry *entry, const char *reason)
{
    char error[768];
    snprintf(error, sizeof error, "failed to resolve %s: %s", entry->text ? entry->text : "",
             reason);
    entry->error = span_copy_text(span_text(error));
    /* Checks and lookups repeat forever, so retry_join logs a failing address only once. */
    bool repeats = entry->join->purpose == JOIN_CHECK || entry->join->purpose == JOIN_LOOKUP;
    serf_log(serf, repeats ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN, "memberlist: %s", error);
}

static void request_resolution(struct serf *serf, struct join *join, uint32_t entry,
                               const struct join_address *address)
{
    assert(join->entries[entry].request == 0);
    do
        serf->joins.last_resolution++;
    while (serf->joins.last_resolution == 0 ||
           number_map_find(&serf->joins.resolutions, serf->joins.last_resolution));
    uint32_t request = serf->joins.last_resolution;
    bool registered = number_map_insert(&serf->joins.resolutions, request, &join->entries[entry]);
    if (registered && outbox_add(&serf->core.outbox,
                                 (struct effect){.kind = EFFECT_RESOLVE,
                                                 .resolve = {request, address->kind, address->name,
                                                             address->port}})) {
        join->entries[entry].request = request;
        join->entries[entry].lists_members = address->kind == RESOLVE_PROVIDER;
        join->unresolved++;
        return;
    }
    number_map_remove(&serf->joins.resolutions, request);
    join->entries[entry].error = span_copy_text(span_text("out of memory"));
}

/* Parses one item of the list. An IP address becomes a contact at once, and anything else is
 * resolved by the driver. */
static void start_entry(struct serf *serf, struct join *join, uint32_t entry, struct span text)
{
    struct join_address address;
    struct endpoint endpoint;
    char host[256];
    BUFFER(reason, 768);
    bool valid = join_address_read(text, serf->config.swim.bind_port, &address, &reason);
    join->entries[entry].join = join;
    join->entries[entry].text = span_copy_text(text);
    if (!valid || !join->entries[entry].text) {
        fail_entry(serf, &join->entries[entry], valid ? "out of memory" : buffer_text(&reason));
        return;
    }
    snprintf(host, sizeof host, "%.*s", SPAN_PRINT(address.name));
    if (address.kind != RESOLVE_HOST || !endpoint_from_text(&endpoint, host, address.port))
        request_resolution(serf, join, entry, &address);
    else if (!add_contact(serf, join, entry, &endpoint))
        join->entries[entry].error = span_copy_text(span_text("out of memory"));
}

struct join *join_start(struct serf *serf, enum join_purpose purpose, const struct span *addresses,
                        size_t count, bool replay, uint64_t dial_timeout, join_callback *done)
{
    assert(done && (addresses || count == 0));
    assert(serf->state == SERF_ALIVE);
    if (serf->joins.count >= JOINS_MAX)
        return NULL;
    struct join *join = calloc(1, sizeof *join);
    struct join_address_entry *entries = calloc(count + 1, sizeof *entries);
    if (!join || !entries) {
        free(join);
        free(entries);
        return NULL;
    }
    *join = (struct join){.next = serf->joins.first,
                          .purpose = purpose,
                          .done = done,
                          .replay = replay,
                          .dial_timeout = dial_timeout,
                          .entries = entries,
                          .entry_count = (uint32_t)count};
    serf->joins.first = join;
    serf->joins.count++;
    for (uint32_t entry = 0; entry < count; entry++)
        start_entry(serf, join, entry, addresses[entry]);
    start_contacts(serf, join);
    return join;
}

/* --- results --- */

void join_resolved(struct serf *serf, uint32_t request, const struct endpoint *endpoints,
                   size_t count, bool complete, const char *error)
{
    assert(endpoints || count == 0);
    struct join_address_entry *entry = number_map_remove(&serf->joins.resolutions, request);
    if (!entry)
        return;
    struct join *join = entry->join;
    assert(join->unresolved > 0);
    entry->request = 0;
    join->unresolved--;
    entry->lists_members |= count > 1;
    if (count == 0 || !complete)
        fail_entry(serf, entry, error ? error : "no address");
    for (size_t i = 0; i < count && i < RESOLVED_ADDRESSES_MAX; i++)
        if (!add_contact(serf, join, (uint32_t)(entry - join->entries), &endpoints[i])) {
            fail_entry(serf, entry, "out of memory");
            break;
        }
    start_contacts(serf, join);
    join_end_if_done(serf, join);
}

/* Removes the contact on this stream from the running ones, and returns it. */
static struct contact *end_contact(struct serf *serf, struct join *join, uint32_t stream)
{
    number_map_remove(&serf->joins.streams, stream);
    for (uint32_t i = 0; i < join->running_count; i++)
        if (join->running[i].stream == stream) {
            struct contact *contact = &join->contacts[join->running[i].contact];
            join->running[i] = join->running[--join->running_count];
            return contact;
        }
    return NULL;
}

void join_push_pull_done(struct serf *serf, const struct effect *effect)
{
    assert(effect->kind == EFFECT_SWIM_JOIN_DONE);
    struct join *join = number_map_find(&serf->joins.streams, effect->join.stream);
    struct contact *contact = join ? end_contact(serf, join, effect->join.stream) : NULL;
    if (!contact)
        return; /* a periodic reconnect, which needs no result */
    if (effect->join.ok) {
        contact->state = CONTACT_DONE;
        join->reached++;
        join->peers += !effect->join.self;
        join->new_members += effect->join.new_members;
        /* The addresses of a join at startup become seed addresses once it has succeeded. */
        if (is_automatic(join) ||
            (join->purpose == JOIN_COMMAND && serf->retry_join.phase == RETRY_JOIN_OFF))
            seed_members_note_responder(serf, &contact->endpoint, effect->join.first_member);
    } else {
        fail_contact(serf, contact, effect->join.error);
        contact->code = effect->join.code;
        join->refused |= effect->join.refused;
        join->timed_out |= effect->join.refused && effect->join.silent;
        if (effect->join.refused && !effect->join.silent) {
            join->rejected = true;
            contact->rejected_at = serf->core.now;
            contact->key_differs = effect->join.key_differs;
        }
    }
    start_contacts(serf, join);
    join_end_if_done(serf, join);
}

/* --- ending --- */

static void stop_join(struct serf *serf, struct join *join)
{
    const char *reason = "this member is leaving";
    struct span error = span_text(reason);
    cancel_resolutions(serf, join, reason);
    for (uint32_t i = join->running_count; i-- > 0;) {
        uint32_t stream = join->running[i].stream;
        if (swim_cancel_join(serf->swim, stream))
            fail_contact(serf, end_contact(serf, join, stream), error);
    }
    for (uint32_t i = join->contacts_started; i < join->contact_count; i++)
        fail_contact(serf, &join->contacts[i], error);
    join->contacts_started = join->contact_count;
}

void joins_stop(struct serf *serf)
{
    for (struct join *join = serf->joins.first, *next; join; join = next) {
        next = join->next;
        stop_join(serf, join);
        join_end_if_done(serf, join);
    }
}

static void unlink_join(struct serf *serf, struct join *join)
{
    assert(serf->joins.count > 0);
    struct join **link = &serf->joins.first;
    while (*link != join)
        link = &(*link)->next;
    *link = join->next;
    serf->joins.count--;
}

/* Returns whether a join that has reached only this member, at `own`, was also meant for another
 * machine. A name such as localhost has one address per family for the same machine. */
static bool lists_other_machines(const struct join *join, const struct contact *own)
{
    for (uint32_t i = 0; i < join->entry_count; i++)
        if (join->entries[i].error)
            return true;
    for (uint32_t i = 0; i < join->contact_count; i++) {
        const struct contact *other = &join->contacts[i];
        if (other->state == CONTACT_DONE ||
            endpoint_address_equal(&other->endpoint, &own->endpoint))
            continue;
        if (other->entry != own->entry ||
            other->endpoint.address_size == own->endpoint.address_size)
            return true;
    }
    return false;
}

/* As in Serf, an address without a port gets this member's own. The second agent on a machine
 * therefore joins itself, which looks like a success. So does the first member of a cluster on
 * another port, but that is no mistake, and its seed nodes include other machines. */
static void explain_implied_port(struct serf *serf, const struct join *join)
{
    uint16_t port = serf->config.swim.bind_port;
    if (join->peers > 0 || port == USUAL_PORT ||
        (join->purpose != JOIN_COMMAND && join->purpose != JOIN_ATTEMPT))
        return;
    for (uint32_t i = 0; i < join->contact_count && !serf->joins.has_explained_port; i++) {
        const char *text = join->entries[join->contacts[i].entry].text;
        struct join_address address;
        if (join->contacts[i].state != CONTACT_DONE || !text ||
            !join_address_read(span_text(text), 0, &address, IGNORED_ERROR) ||
            address.kind != RESOLVE_HOST || address.port != 0)
            continue;
        if (lists_other_machines(join, &join->contacts[i]))
            return;
        bool is_v6 = span_contains(address.name, ":");
        serf_log(serf, LOG_LEVEL_WARN,
                 "serf: The join reached only this member, because an address without a port gets "
                 "this member's own port, %u; for a member on the default port, write %s%.*s%s:%d",
                 port, is_v6 ? "[" : "", SPAN_PRINT(address.name), is_v6 ? "]" : "", USUAL_PORT);
        serf->joins.has_explained_port = true;
    }
}

void join_end_if_done(struct serf *serf, struct join *join)
{
    if (join->unresolved > 0 || join->running_count > 0)
        return;
    unlink_join(serf, join);
    /* A join intent would undo a leave in progress, and is pointless if an automatic attempt
     * reached only this member. */
    bool announce = (join->purpose == JOIN_COMMAND && join->reached > 0) ||
                    (join->purpose == JOIN_ATTEMPT && join->peers > 0);
    if (announce && serf->state == SERF_ALIVE)
        intents_announce_join(serf);
    explain_implied_port(serf, join);
    join->done(serf, join);
    free_join(join);
}

/* --- the join command --- */

static void command_join_done(struct serf *serf, const struct join *join)
{
    if (join->reached > 0 || join->entry_count == 0) {
        command_done(serf, join->command, true, join->reached, NULL);
        return;
    }
    BUFFER(text, JOIN_ERROR_TEXT_MAX);
    join_error_text(join, false, &text);
    command_done(serf, join->command, false, 0, buffer_text(&text));
}

uint32_t join_command(struct serf *serf, const struct span *addresses, size_t count, bool replay)
{
    if (serf->state != SERF_ALIVE)
        return command_refuse(serf, "Serf can't Join after Leave or Shutdown");
    if (count > JOIN_ADDRESSES_MAX)
        return command_refuse(serf, "more than 1024 addresses in one join");
    if (serf->joins.count >= JOINS_MAX)
        return command_refuse(serf, "1024 joins are in progress, which is the limit");
    struct join *join = join_start(serf, JOIN_COMMAND, addresses, count, replay,
                                   serf->config.swim.tcp_timeout, command_join_done);
    if (!join)
        return command_refuse(serf, "out of memory");
    uint32_t command = command_next_id(serf);
    join->command = command;
    join_end_if_done(serf, join);
    return command;
}
