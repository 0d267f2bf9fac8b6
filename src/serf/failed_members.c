/* The list of failed members in a join's push/pull state (see failed_members.h). */
#include "failed_members.h"

#include "serf_internal.h"

#include <assert.h>

enum { FAILED_MEMBERS_MAX = 1000 }; /* in one state */

/* One entry of the list on the wire. */
struct failed_member {
    struct span address, meta, name, versions;
    uint64_t age; /* seconds since it failed */
    uint16_t port;
};

#define FIELD(index, name, type, member)                                                           \
    {MSGPACK_NAME(name), type, offsetof(struct failed_member, member), index, false}

static const struct msgpack_field fields[] = {
    FIELD(0, "Addr", FIELD_BYTES, address), FIELD(1, "Age", FIELD_U64, age),
    FIELD(2, "Meta", FIELD_BYTES, meta),    FIELD(3, "Name", FIELD_STRING, name),
    FIELD(4, "Port", FIELD_U16, port),      FIELD(5, "Vsn", FIELD_BYTES, versions),
};
static const struct msgpack_structure structure = {fields, sizeof fields / sizeof fields[0]};

void failed_members_write(const struct serf *serf, bool is_short, struct buffer *out)
{
    const struct member_table *table = &serf->core.table;
    uint32_t remaining = table->status_count[STATUS_FAILED];
    remaining = remaining < FAILED_MEMBERS_MAX ? remaining : FAILED_MEMBERS_MAX;
    msgpack_write_array(out, remaining);
    for (uint32_t member = 0; remaining > 0 && member < table->slot_count; member++) {
        const struct member_record *record = member_at(table, member);
        if (!record->identity || !record->in_serf || record->status != STATUS_FAILED)
            continue;
        const struct identity *identity = identity_of(record->identity);
        const struct failed_member failed = {
            .address = identity_address(identity),
            .meta = is_short ? meta_shortest(identity_meta(identity)) : identity_meta(identity),
            .name = identity_name(identity),
            .versions = span_make(identity->versions, VERSIONS_SIZE),
            .age = core_member_age(&serf->core, member) / NANOSECONDS_PER_S,
            .port = identity->port,
        };
        msgpack_write_structure(out, &structure, MSGPACK_GOSSIP, &failed);
        remaining--;
    }
}

static bool is_well_formed(const struct serf *serf, const struct failed_member *failed)
{
    struct endpoint endpoint;
    return failed->name.size >= 1 && failed->name.size <= MEMBER_NAME_SIZE_MAX &&
           failed->meta.size <= LARGE_META_SIZE_MAX && failed->versions.size == VERSIONS_SIZE &&
           endpoint_from_bytes(&endpoint, failed->address, failed->port) &&
           failed->age <= serf->config.reconnect_timeout / NANOSECONDS_PER_S;
}

static uint32_t add_to_table(struct serf *serf, const struct failed_member *failed)
{
    assert(failed->versions.size == VERSIONS_SIZE);
    if (!member_table_has_space_for(&serf->core.table, failed->name, failed->meta))
        return MEMBER_NONE;
    struct atom *identity = identity_intern(serf->core.pool, failed->name, failed->address,
                                            failed->port, failed->meta, failed->versions.data);
    uint32_t member = identity ? member_table_add(&serf->core.table, identity) : MEMBER_NONE;
    if (member == MEMBER_NONE)
        intern_release(serf->core.pool, identity);
    return member;
}

static void merge_member(struct serf *serf, const struct failed_member *failed)
{
    struct member_table *table = &serf->core.table;
    uint32_t member = member_table_find(table, failed->name);
    /* A member that failed recently may already be in the table, known only to the SWIM layer as
     * dead. Any other existing entry is more current than this list. */
    if (member != MEMBER_NONE &&
        (member_at(table, member)->in_serf || member_is_live(member_at(table, member))))
        return;
    if (member == MEMBER_NONE && (member = add_to_table(serf, failed)) == MEMBER_NONE)
        return;
    member_set_status(table, member, STATUS_FAILED);
    core_set_member_age(&serf->core, member, failed->age * NANOSECONDS_PER_S);
    last_tags_note_lost_contact(member_at(table, member));
    swim_note_failed(serf->swim, failed->name);
    serf_log(serf, LOG_LEVEL_INFO, "serf: Member had failed before: %.*s",
             SPAN_PRINT(failed->name));
}

void failed_members_merge(struct serf *serf, struct span encoded)
{
    struct msgpack_reader reader = msgpack_reader_of(encoded);
    struct failed_member failed;
    uint32_t count = 0;
    bool is_first = !serf->failed_members.seen_state;
    serf->failed_members.seen_state = true;
    if (!is_first || encoded.size == 0 || msgpack_read_array(&reader, &count) != MSGPACK_OK)
        return;
    for (; count > 0 && msgpack_read_structure(&reader, &structure, &failed) == MSGPACK_OK; count--)
        if (is_well_formed(serf, &failed))
            merge_member(serf, &failed);
}
