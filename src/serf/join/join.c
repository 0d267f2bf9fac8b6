/* Joining: a list of addresses, each resolved, and the answers asked by a push/pull (memberlist
 * specification, 9.1). A user's join and the tries of the policy are the same thing, but for how
 * many are asked. */
#include "array.h"
#include "serf_internal.h"

#include <stdio.h>
#include <stdlib.h>

enum { JOINS_MAX = 1024 }; /* joins in progress */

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
    number_map_fini(&serf->joins.syncs);
    number_map_fini(&serf->joins.resolutions);
}

/* --- contacts --- */

static bool add_contact(struct join *join, uint32_t entry, const struct endpoint *endpoint)
{
    struct contact *contacts = array_extend(join->contacts, join->contact_count, sizeof *contacts);
    if (!contacts)
        return false;
    join->contacts = contacts;
    contacts[join->contact_count++] = (struct contact){.endpoint = *endpoint, .entry = entry};
    return true;
}

static void fail_contact(struct serf *serf, struct contact *contact, struct span error)
{
    char text[ENDPOINT_TEXT_SIZE];
    contact->state = CONTACT_FAILED;
    contact->error = span_copy_text(error);
    serf_log(serf, LOG_LEVEL_DEBUG, "memberlist: failed to join %s: %.*s",
             endpoint_text(&contact->endpoint, text), SPAN_PRINT(error));
}

static bool has_choice(const struct join *join)
{
    return join->entry_count > 1 || join->contact_count > 1;
}

/* A member that thousands join at once answers late. Whoever gives up there, and begins again, has it do all of
 * that work once more. With several addresses, one that hangs must not hold up the others. */
static uint64_t patience_of(const struct serf *serf, const struct join *join)
{
    bool is_patient = join->purpose == JOIN_COMMANDED && !has_choice(join);
    return (is_patient ? 6 : 1) * serf->config.swim.tcp_timeout;
}

static void start_contact(struct serf *serf, struct join *join, uint32_t number)
{
    struct contact *contact = &join->contacts[number];
    uint32_t sync =
        swim_join(serf->swim, &contact->endpoint, join->dial_timeout, patience_of(serf, join));
    if (sync != 0 && !number_map_insert(&serf->joins.syncs, sync, join)) {
        swim_cancel_join(serf->swim, sync);
        sync = 0;
    }
    if (sync == 0) {
        fail_contact(serf, contact, span_text("too many streams are open"));
        return;
    }
    contact->state = CONTACT_RUNNING;
    join->running[join->running_count].sync = sync;
    join->running[join->running_count++].contact = number;
}

/* --- whom to ask --- */

/* What was asked for by name is asked all of it, several at a time. The policy asks one address at
 * a time, in random order, until it has met enough: a thousand members that start together must not
 * each fetch what a thousand know. */
static bool is_of_policy(const struct join *join)
{
    return join->purpose == JOIN_TRY || join->purpose == JOIN_CHECK;
}

static bool has_met_enough(const struct serf *serf, const struct join *join)
{
    if (join->purpose == JOIN_TRY)
        return join->peers >= TRY_PEERS || serf->policy.phase != POLICY_TRYING;
    if (join->purpose == JOIN_CHECK)
        return join->peers > 0 || join->contacts_started >= CHECK_CONTACTS;
    return false;
}

static int compare_contacts(const void *left, const void *right)
{
    const struct endpoint *a = &((const struct contact *)left)->endpoint;
    const struct endpoint *b = &((const struct contact *)right)->endpoint;
    int order = memcmp(a->address, b->address, sizeof a->address);
    if (order == 0)
        order = (int)a->address_size - (int)b->address_size;
    return order != 0 ? order : (int)a->port - (int)b->port;
}

/* `waiting` is in the order of compare_contacts. */
static void leave_out(struct contact *waiting, uint32_t count, struct endpoint address)
{
    struct contact known = {.endpoint = address};
    struct contact *contact = bsearch(&known, waiting, count, sizeof *waiting, compare_contacts);
    if (contact)
        contact->state = CONTACT_DONE;
}

/* Once somebody has answered, the others are asked only to find members that we don't know. So this leaves out our
 * own address and those of live members. The address of a member that is gone may belong to another cluster by now.
 * It is asked only where something keeps other clusters out. The same holds where others list our own name: that is
 * our former address, or a copy of this machine has it. */
static void leave_out_known(struct serf *serf, struct join *join)
{
    const struct member_table *table = &serf->core.table;
    struct endpoint conflicting;
    struct contact *waiting = join->contacts + join->contacts_started;
    uint32_t count = join->contact_count - join->contacts_started, left = 0;
    if (count == 0)
        return;
    qsort(waiting, count, sizeof *waiting, compare_contacts);
    for (uint32_t member = 0; member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        bool lives = record->in_swim && record->state == NODE_ALIVE;
        if (record->identity && (lives || !serf->policy.watch))
            leave_out(waiting, count, member_endpoint(table, member));
    }
    if (!serf->policy.watch && swim_conflicting_address(serf->swim, &conflicting))
        leave_out(waiting, count, conflicting);
    for (uint32_t i = 0; i < count; i++)
        if (waiting[i].state == CONTACT_WAITING)
            waiting[left++] = waiting[i];
    join->known += count - left;
    join->contact_count -= count - left;
}

/* Puts one of those that wait, at random, in front of them. */
static void draw_contact(struct serf *serf, struct join *join)
{
    uint32_t first = join->contacts_started;
    uint32_t drawn =
        first + (uint32_t)random_below(&serf->core.random, join->contact_count - first);
    struct contact contact = join->contacts[first];
    join->contacts[first] = join->contacts[drawn];
    join->contacts[drawn] = contact;
}

/* Whether the next contact's address has been asked already: two names may lead to one. */
static bool was_asked(const struct join *join)
{
    const struct endpoint *next = &join->contacts[join->contacts_started].endpoint;
    for (uint32_t i = 0; i < join->contacts_started; i++)
        if (endpoint_equal(&join->contacts[i].endpoint, next))
            return true;
    return false;
}

static void forget_resolutions(struct serf *serf, struct join *join, const char *error)
{
    for (uint32_t i = 0; i < join->entry_count && join->unresolved > 0; i++) {
        struct join_entry *entry = &join->entries[i];
        if (entry->request == 0)
            continue;
        number_map_remove(&serf->joins.resolutions, entry->request);
        entry->request = 0;
        entry->error = error ? span_copy_text(span_text(error)) : NULL;
        join->unresolved--;
    }
}

static void start_policy_contact(struct serf *serf, struct join *join)
{
    bool begins = join->contacts_started == 0;
    if (join->purpose == JOIN_CHECK && begins && join->unresolved > 0)
        return;
    if (join->running_count == 0 && (join->purpose == JOIN_CHECK ? begins : join->peers > 0))
        leave_out_known(serf, join);
    while (join->running_count == 0 && join->contacts_started < join->contact_count &&
           !has_met_enough(serf, join)) {
        draw_contact(serf, join);
        if (was_asked(join))
            join->contacts[join->contacts_started] = join->contacts[--join->contact_count];
        else
            start_contact(serf, join, join->contacts_started++);
    }
    if (join->running_count == 0 && has_met_enough(serf, join))
        forget_resolutions(serf, join, NULL);
}

static void start_contacts(struct serf *serf, struct join *join)
{
    if (is_of_policy(join)) {
        start_policy_contact(serf, join);
        return;
    }
    while (join->contacts_started < join->contact_count &&
           join->running_count < CONTACTS_AT_ONCE_MAX)
        start_contact(serf, join, join->contacts_started++);
}

static void fail_entry(struct serf *serf, struct join_entry *entry, const char *reason)
{
    char error[768];
    snprintf(error, sizeof error, "failed to resolve %s: %s", entry->text ? entry->text : "",
             reason);
    entry->error = span_copy_text(span_text(error));
    /* Checks go on for life, and the policy says once what is wrong with an address. */
    serf_log(serf, entry->join->purpose == JOIN_CHECK ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN,
             "memberlist: %s", error);
}

static void ask_for_name(struct serf *serf, struct join *join, uint32_t entry,
                         const struct join_address *address)
{
    do
        serf->joins.last_resolution++;
    while (serf->joins.last_resolution == 0 ||
           number_map_find(&serf->joins.resolutions, serf->joins.last_resolution));
    uint32_t request = serf->joins.last_resolution;
    bool noted = number_map_insert(&serf->joins.resolutions, request, &join->entries[entry]);
    if (noted && outbox_add(&serf->core.outbox,
                            (struct effect){.kind = EFFECT_RESOLVE,
                                            .resolve = {request, address->kind, address->name,
                                                        address->port}})) {
        join->entries[entry].request = request;
        join->unresolved++;
        return;
    }
    number_map_remove(&serf->joins.resolutions, request);
    join->entries[entry].error = span_copy_text(span_text("out of memory"));
}

static void start_entry(struct serf *serf, struct join *join, uint32_t entry, struct span text)
{
    struct join_address address;
    struct endpoint endpoint;
    char host[256];
    BUFFER(reason, 768);
    bool good = join_address_read(text, serf->config.swim.bind_port, &address, &reason);
    join->entries[entry].join = join;
    join->entries[entry].text = span_copy_text(text);
    if (!good)
        fail_entry(serf, &join->entries[entry], buffer_text(&reason));
    if (!good)
        return;
    snprintf(host, sizeof host, "%.*s", SPAN_PRINT(address.name));
    if (address.kind != RESOLVE_HOST || !endpoint_from_text(&endpoint, host, address.port))
        ask_for_name(serf, join, entry, &address);
    else if (!add_contact(join, entry, &endpoint))
        join->entries[entry].error = span_copy_text(span_text("out of memory"));
}

struct join *join_start(struct serf *serf, enum join_purpose purpose, const struct span *addresses,
                        size_t count, bool replay, uint64_t dial_timeout)
{
    if (serf->joins.count >= JOINS_MAX)
        return NULL;
    struct join *join = calloc(1, sizeof *join);
    struct join_entry *entries = calloc(count + 1, sizeof *entries);
    if (!join || !entries) {
        free(join);
        free(entries);
        return NULL;
    }
    *join = (struct join){.next = serf->joins.first,
                          .purpose = purpose,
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

/* --- answers --- */

void join_resolved(struct serf *serf, uint32_t request, const struct endpoint *endpoints,
                   size_t count, bool whole, const char *error)
{
    struct join_entry *entry = number_map_remove(&serf->joins.resolutions, request);
    if (!entry)
        return;
    struct join *join = entry->join;
    entry->request = 0;
    join->unresolved--;
    if (count == 0 || !whole)
        fail_entry(serf, entry, error ? error : "no address");
    for (size_t i = 0; i < count && i < RESOLVED_ADDRESSES_MAX; i++)
        if (!add_contact(join, (uint32_t)(entry - join->entries), &endpoints[i])) {
            fail_entry(serf, entry, "out of memory");
            break;
        }
    start_contacts(serf, join);
    join_end_if_done(serf, join);
}

/* The contact that is asked on this stream; it no longer counts as running. */
static struct contact *end_contact(struct serf *serf, struct join *join, uint32_t sync)
{
    number_map_remove(&serf->joins.syncs, sync);
    for (uint32_t i = 0; i < join->running_count; i++)
        if (join->running[i].sync == sync) {
            struct contact *contact = &join->contacts[join->running[i].contact];
            join->running[i] = join->running[--join->running_count];
            return contact;
        }
    return NULL;
}

void join_synced(struct serf *serf, const struct effect *effect)
{
    struct join *join = number_map_find(&serf->joins.syncs, effect->join.stream);
    struct contact *contact = join ? end_contact(serf, join, effect->join.stream) : NULL;
    if (!contact)
        return; /* a reconnect: nobody waits for it */
    if (effect->join.ok) {
        contact->state = CONTACT_DONE;
        join->reached++;
        join->peers += !effect->join.self;
        join->new_members += effect->join.new_members;
    } else {
        fail_contact(serf, contact, effect->join.error);
        join->refused |= effect->join.refused;
    }
    start_contacts(serf, join);
    join_end_if_done(serf, join);
}

/* --- the end --- */

static void stop_join(struct serf *serf, struct join *join)
{
    const char *reason = "this member is leaving";
    struct span error = span_text(reason);
    forget_resolutions(serf, join, reason);
    for (uint32_t i = join->running_count; i-- > 0;) {
        uint32_t sync = join->running[i].sync;
        if (swim_cancel_join(serf->swim, sync))
            fail_contact(serf, end_contact(serf, join, sync), error);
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
    struct join **link = &serf->joins.first;
    while (*link != join)
        link = &(*link)->next;
    *link = join->next;
    serf->joins.count--;
}

void join_end_if_done(struct serf *serf, struct join *join)
{
    if (join->unresolved > 0 || join->running_count > 0)
        return;
    unlink_join(serf, join);
    /* Not when we are leaving, which a newer intent would undo; nor when a try of the policy met
     * nobody but us. */
    bool meant = (join->purpose == JOIN_COMMANDED && join->reached > 0) ||
                 (join->purpose == JOIN_TRY && join->peers > 0);
    if (meant && serf->state == SERF_ALIVE)
        broadcast_join_intent(serf);
    if (join->purpose == JOIN_REJOIN) {
        rejoin_ended(serf, join);
    } else if (join->purpose != JOIN_COMMANDED) {
        policy_try_ended(serf, join);
    } else if (join->reached > 0 || join->entry_count == 0) {
        command_done(serf, join->command, true, join->reached, NULL);
    } else {
        struct buffer text;
        buffer_init(&text, 65536);
        join_error_text(join, false, &text);
        command_done(serf, join->command, false, 0, buffer_text(&text));
        buffer_fini(&text);
    }
    free_join(join);
    command_listener_gone(serf);
}

uint32_t serf_join(struct serf *serf, uint64_t now, const struct span *addresses, size_t count,
                   bool replay)
{
    serf_enter(serf, now);
    uint32_t command = next_command_id(serf);
    struct join *join = NULL;
    if (serf->state != SERF_ALIVE)
        command_done(serf, command, false, 0, "Serf can't Join after Leave or Shutdown");
    else if (count > JOIN_ADDRESSES_MAX)
        command_done(serf, command, false, 0, "more than 1024 addresses in one join");
    else if (serf->joins.count >= JOINS_MAX)
        command_done(serf, command, false, 0, "1024 joins are in progress, which is the limit");
    else if (!(join = join_start(serf, JOIN_COMMANDED, addresses, count, replay,
                                 serf->config.swim.tcp_timeout)))
        command_done(serf, command, false, 0, "out of memory");
    if (join) {
        join->command = command;
        join_end_if_done(serf, join);
    }
    serf_pump(serf);
    return command;
}

/* --- join errors --- */

bool join_has_unresolved(const struct join *join)
{
    for (uint32_t i = 0; i < join->entry_count; i++)
        if (join->entries[i].error)
            return true;
    return false;
}

static uint32_t error_count(const struct join *join)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < join->entry_count; i++)
        count += join->entries[i].error != NULL;
    for (uint32_t i = 0; i < join->contact_count; i++)
        count += join->contacts[i].state == CONTACT_FAILED;
    return count;
}

bool join_has_failures(const struct join *join)
{
    return error_count(join) > 0;
}

static void append_error(struct buffer *out, bool one_line, const char *text)
{
    if (one_line)
        buffer_printf(out, "%s%s", out->size ? "; " : "", text);
    else
        buffer_printf(out, "\t* %s\n", text);
}

/* What an operator can do, on a line of its own: the error keeps Serf's words. */
static void append_remedy(struct buffer *out, bool one_line, const char *error)
{
    static const char *const remedies[][2] = {
        {"no installed keys could decrypt the message",
         "this member lacks the key of that cluster; copy the keyring file of a member there, and "
         "restart"},
        {"remote state is encrypted and encryption is not configured",
         "set encrypt_key or keyring_file to the key of that cluster"},
    };
    for (size_t i = 0; error && i < sizeof remedies / sizeof *remedies; i++)
        if (strcmp(error, remedies[i][0]) == 0)
            buffer_printf(out, one_line ? " (%s)" : "\t  %s\n", remedies[i][1]);
}

void join_error_text(const struct join *join, bool one_line, struct buffer *out)
{
    uint32_t count = error_count(join);
    if (!one_line)
        buffer_printf(out, "%u error%s occurred:\n", count, count == 1 ? "" : "s");
    for (uint32_t entry = 0; entry < join->entry_count; entry++) {
        if (join->entries[entry].error)
            append_error(out, one_line, join->entries[entry].error);
        for (uint32_t i = 0; i < join->contact_count; i++) {
            const struct contact *contact = &join->contacts[i];
            if (contact->entry != entry || contact->state != CONTACT_FAILED)
                continue;
            char where[ENDPOINT_TEXT_SIZE], text[768];
            snprintf(text, sizeof text, "failed to join %s: %s",
                     endpoint_text(&contact->endpoint, where),
                     contact->error ? contact->error : "out of memory");
            append_error(out, one_line, text);
            append_remedy(out, one_line, contact->error);
        }
    }
    if (!one_line)
        buffer_append_text(out, "\n");
}
