/* The records of a response: their order, their targets, and the size limit (see dns_records.h). */
#include "dns_records.h"

#include "coordinate.h"
#include "serf_message.h"
#include "words.h"

#include <stdlib.h>

enum {
    TEXT_SIZE_MAX = 255,    /* of a TXT string; longer tags are omitted */
    RECORD_SIZE_MIN = 14,   /* a compressed name, the fixed fields and a TXT string of one byte */
    SRV_TARGET_OFFSET = 18, /* in a record with a compressed name */
    /* No secondary server reads these, so they are merely plausible. */
    SOA_SERIAL = 1,
    SOA_REFRESH_S = 3600,
    SOA_RETRY_S = 600,
    SOA_EXPIRE_S = 86400,
};

/* --- single records --- */

static size_t message_size(const struct dns_response *response)
{
    return response->writer.out->size - response->writer.begin;
}

/* Appends a record. Returns false, and removes it again, if it exceeds the size limit. */
static bool write_record(struct dns_response *response, struct dns_record *record)
{
    struct buffer *out = response->writer.out;
    size_t before = out->size;
    record->class = DNS_CLASS_IN;
    record->ttl = response->ttl;
    dns_write_record(&response->writer, record);
    if (!out->failed && message_size(response) <= response->limit)
        return true;
    buffer_truncate(out, before);
    response->writer.records[record->section]--;
    if (record->section == DNS_ANSWER) /* the other sections are optional (RFC 2181, 9) */
        response->truncated = true;
    return false;
}

static uint16_t address_type(bool is_ipv6)
{
    return is_ipv6 ? DNS_TYPE_AAAA : DNS_TYPE_A;
}

static bool write_address(struct dns_response *response, struct dns_record *record,
                          const struct endpoint *address)
{
    record->type = address_type(address->address_size == 16);
    record->address = *address;
    return write_record(response, record);
}

static bool is_asked_for(const struct dns_response *response, uint16_t type)
{
    return response->question.type == type || response->question.type == DNS_TYPE_ANY;
}

/* --- the zone's own records --- */

/* Builds LABEL.DOMAIN, or just the domain if that is too long. */
static void name_in_domain(const struct dns_zone *zone, const char *label, struct dns_name *name)
{
    if (!dns_zone_name(zone, SPAN_EMPTY, label, name))
        *name = zone->domain;
}

void dns_write_soa(struct dns_response *response, const struct dns_name *apex,
                   enum dns_section section)
{
    const uint32_t numbers[] = {SOA_SERIAL, SOA_REFRESH_S, SOA_RETRY_S, SOA_EXPIRE_S,
                                response->ttl};
    struct dns_name name;
    BUFFER(data, 2 * sizeof name + sizeof numbers);
    name_in_domain(response->zone, "ns", &name);
    buffer_append(&data, name.bytes, name.size);
    name_in_domain(response->zone, "hostmaster", &name);
    buffer_append(&data, name.bytes, name.size);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        buffer_append_u32(&data, numbers[i]);
    if (!data.failed)
        write_record(response, &(struct dns_record){.section = section,
                                                    .name = *apex,
                                                    .type = DNS_TYPE_SOA,
                                                    .data = buffer_span(&data)});
}

static void write_server_address(struct dns_response *response, enum dns_section section)
{
    struct dns_record record = {.section = section};
    struct member_view self;
    serf_local_member(response->zone->serf, &self);
    name_in_domain(response->zone, "ns", &record.name);
    if (section == DNS_ADDITIONAL ||
        is_asked_for(response, address_type(self.endpoint.address_size == 16)))
        write_address(response, &record, &self.endpoint);
}

static void write_apex(struct dns_response *response, const struct dns_name *apex)
{
    struct dns_name server;
    if (is_asked_for(response, DNS_TYPE_SOA))
        dns_write_soa(response, apex, DNS_ANSWER);
    if (!is_asked_for(response, DNS_TYPE_NS))
        return;
    name_in_domain(response->zone, "ns", &server);
    if (write_record(response, &(struct dns_record){.name = *apex,
                                                    .type = DNS_TYPE_NS,
                                                    .data = span_make(server.bytes, server.size)}))
        write_server_address(response, DNS_ADDITIONAL);
}

/* --- targets --- */

/* Checks the syntax of RFC 1123, 2.1, for a name whose labels are not empty. */
static bool is_host_name(struct span name, bool allow_underscores)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (ascii_is_alphanumeric(c) || c == '.')
            continue;
        bool is_inside =
            i > 0 && i + 1 < name.size && name.data[i - 1] != '.' && name.data[i + 1] != '.';
        if (!is_inside || (c != '-' && !(c == '_' && allow_underscores)))
            return false;
    }
    return true;
}

/* Chooses the target of an SRV or PTR record. Returns its node, or NULL if the domain is too long.
 *
 * Some clients reject a whole response for one invalid host name, and a name that two members share
 * in different case leads to both. Such members get HEX.addr. A PTR record is mostly read by
 * people, and resolvers accept an underscore there. */
static const struct dns_node *choose_target(const struct dns_zone *zone,
                                            const struct dns_member *member, uint16_t type,
                                            struct dns_name *target)
{
    if (member->name_node && member->name_node->count == 1 &&
        is_host_name(member->name, type == DNS_TYPE_PTR) &&
        dns_zone_name(zone, member->name, "node", target))
        return member->name_node;
    return dns_zone_name(zone, member->address_node->label, "addr", target) ? member->address_node
                                                                            : NULL;
}

/* --- the records of members --- */

/* An SRV record that has been written. */
struct target {
    const struct dns_member *member;
    uint32_t node; /* the number of the target's node */
    size_t offset; /* of the target in the message */
};

struct answer {
    struct dns_response *response;
    const struct dns_selection *selection;
    uint16_t type;            /* DNS_TYPE_ANY stands for A and AAAA */
    bool any_is_fit;          /* a member that is fit for traffic has a record of this type */
    struct dns_record record; /* reused, because it is large */
    struct buffer text;       /* the data of a TXT record */
    struct target *targets;   /* owned */
    size_t target_count;
    /* An open-addressing set of what has been written, which is at most half full. A record must
     * not be repeated (RFC 2181, 5), but several members can have the same address or tags. */
    uint64_t *written;
    size_t written_capacity; /* a power of two */
};

/* Adds a key to the set. Returns false if it was there already. */
static bool is_new(struct answer *answer, uint64_t key)
{
    key = key << 1 | 1; /* 0 marks a free bucket */
    for (size_t at = (size_t)((key * UINT64_C(0x9e3779b97f4a7c15)) >> 40);; at++) {
        uint64_t *bucket = &answer->written[at & (answer->written_capacity - 1)];
        if (*bucket == key)
            return false;
        if (*bucket == 0) {
            *bucket = key;
            return true;
        }
    }
}

static uint16_t port_of(const struct answer *answer, const struct dns_entry *entry)
{
    struct span tag = answer->selection->port_tag;
    return tag.size > 0 ? dns_member_number(entry->member, tag, 0) : entry->port;
}

static bool has_record(const struct answer *answer, const struct dns_entry *entry)
{
    if (!receives_traffic(entry->fitness, answer->any_is_fit))
        return false;
    if (answer->type == DNS_TYPE_A || answer->type == DNS_TYPE_AAAA)
        return answer->type == address_type(entry->is_ipv6);
    return answer->type != DNS_TYPE_SRV || port_of(answer, entry) > 0;
}

/* Returns the position of the first entry that has a record, or the node's count. */
static uint32_t first_with_record(const struct answer *answer)
{
    const struct dns_node *node = answer->selection->node;
    uint32_t position = 0;
    while (position < node->count && !has_record(answer, &node->entries[position]))
        position++;
    return position;
}

/* Writes a TXT record with a "key=value" string for each tag (RFC 1464). */
static void write_tags(struct answer *answer, const struct dns_member *member)
{
    struct buffer *text = &answer->text;
    struct tag_reader reader;
    struct span key, value;
    buffer_reset(text);
    if (!tag_reader_open(&reader, member->meta))
        return;
    while (tag_reader_next(&reader, &key, &value)) {
        if (key.size + 1 + value.size > TEXT_SIZE_MAX)
            continue;
        buffer_append_u8(text, (uint8_t)(key.size + 1 + value.size));
        buffer_append_span(text, key);
        buffer_append_u8(text, '=');
        buffer_append_span(text, value);
    }
    answer->record.data = buffer_span(text);
    if (text->size > 0 && !text->failed &&
        is_new(answer, siphash(&answer->response->zone->index.key, answer->record.data)))
        write_record(answer->response, &answer->record);
}

/* Writes an SRV or PTR record. */
static void write_pointer(struct answer *answer, const struct dns_entry *entry)
{
    struct dns_response *response = answer->response;
    struct dns_record *record = &answer->record;
    const struct dns_node *node =
        choose_target(response->zone, entry->member, answer->type, &record->target);
    size_t offset = message_size(response) + SRV_TARGET_OFFSET;
    record->port = answer->type == DNS_TYPE_SRV ? port_of(answer, entry) : 0;
    record->weight = entry->weight;
    if (node && is_new(answer, (uint64_t)node->number << 16 | record->port) &&
        write_record(response, record) && answer->type == DNS_TYPE_SRV)
        answer->targets[answer->target_count++] =
            (struct target){entry->member, node->number, offset};
}

static void write_entry(struct answer *answer, const struct dns_entry *entry)
{
    if (!has_record(answer, entry))
        return;
    if (answer->type == DNS_TYPE_SRV || answer->type == DNS_TYPE_PTR)
        write_pointer(answer, entry);
    else if (answer->type == DNS_TYPE_TXT)
        write_tags(answer, entry->member);
    else if (is_new(answer, entry->member->address_node->number))
        write_address(answer->response, &answer->record, &entry->member->endpoint);
}

/* Adds the addresses of the SRV targets, which saves the client a query for each. */
static void write_target_addresses(struct answer *answer)
{
    struct dns_record *record = &answer->record;
    if (answer->target_count == 0 || answer->response->truncated)
        return;
    memset(answer->written, 0, answer->written_capacity * sizeof *answer->written);
    record->section = DNS_ADDITIONAL;
    for (size_t i = 0; i < answer->target_count; i++) {
        const struct target *target = &answer->targets[i];
        if (!is_new(answer, target->node))
            continue;
        record->name_offset = target->offset <= DNS_POINTER_MAX ? (uint16_t)target->offset : 0;
        if (record->name_offset == 0)
            choose_target(answer->response->zone, target->member, DNS_TYPE_SRV, &record->name);
        if (!write_address(answer->response, record, &target->member->endpoint))
            return;
    }
}

/* --- their order --- */

/* Returns the position of the entry that comes first, or the node's count if none has a record.
 *
 * In each round every member comes first once, and each round starts at a random member. A plain
 * counter would resonate with a client that asks twice per lookup, for instance over UDP and then
 * over TCP: with an even number of members, half of them would never come first. A and AAAA have
 * rounds of their own, because getaddrinfo asks for both. */
static uint32_t rotate(struct answer *answer)
{
    struct dns_node *node = answer->selection->node;
    size_t kind = answer->type == DNS_TYPE_A ? 0 : answer->type == DNS_TYPE_AAAA ? 1 : 2;
    struct dns_rotation *rotation = &node->rotations[answer->selection->only_one][kind];
    uint32_t any = first_with_record(answer);
    if (any == node->count || node->count == 1)
        return any;
    do {
        if (rotation->left == 0 || rotation->left > node->count)
            *rotation = (struct dns_rotation){
                (uint32_t)random_below(&answer->response->zone->random, node->count), node->count};
        rotation->left--;
        rotation->position = (rotation->position + 1) % node->count;
    } while (!has_record(answer, &node->entries[rotation->position]));
    return rotation->position;
}

static void write_in_rotation(struct answer *answer)
{
    const struct dns_node *node = answer->selection->node;
    uint32_t first = rotate(answer);
    if (first == node->count)
        return;
    uint32_t count = answer->selection->only_one ? 1 : node->count;
    for (uint32_t i = first; i < first + count && !answer->response->truncated; i++)
        write_entry(answer, &node->entries[i < node->count ? i : i - node->count]);
}

struct neighbor {
    const struct dns_entry *entry;
    int64_t distance; /* INT64_MAX if unknown */
};

static int by_distance(const void *a, const void *b)
{
    const struct neighbor *x = a, *y = b;
    return (x->distance > y->distance) - (x->distance < y->distance);
}

/* Returns false if memory runs out. */
static bool write_nearest_first(struct answer *answer)
{
    const struct serf *serf = answer->response->zone->serf;
    const struct dns_node *node = answer->selection->node;
    struct neighbor *neighbors = malloc(node->count * sizeof *neighbors);
    struct member_view self;
    struct coordinate own, other;
    if (!neighbors)
        return false;
    serf_local_member(serf, &self);
    bool has_own = serf_coordinate(serf, self.name, &own);
    for (uint32_t i = 0; i < node->count; i++) {
        const struct dns_entry *entry = &node->entries[i];
        bool known = has_own && serf_coordinate(serf, entry->member->name, &other);
        neighbors[i] =
            (struct neighbor){entry, known ? coordinate_distance(&own, &other) : INT64_MAX};
    }
    qsort(neighbors, node->count, sizeof *neighbors, by_distance);
    for (uint32_t i = 0; i < node->count && !answer->response->truncated; i++)
        write_entry(answer, neighbors[i].entry);
    free(neighbors);
    return true;
}

/* Returns false if memory runs out. */
static bool write_members(struct dns_response *response, const struct dns_selection *selection,
                          uint16_t type)
{
    struct answer answer = {.response = response,
                            .selection = selection,
                            .type = type,
                            .any_is_fit = true,
                            .record = {.name_offset = DNS_HEADER_SIZE, .type = type},
                            .text = {.maximum = 2 * LARGE_META_SIZE_MAX},
                            .written_capacity = 2};
    answer.any_is_fit = first_with_record(&answer) < selection->node->count;
    size_t most = response->limit / RECORD_SIZE_MIN + 1;
    if (most > selection->node->count)
        most = selection->node->count;
    while (answer.written_capacity < 2 * most)
        answer.written_capacity *= 2;
    answer.written = calloc(answer.written_capacity, sizeof *answer.written);
    if (type == DNS_TYPE_SRV)
        answer.targets = malloc(most * sizeof *answer.targets);
    bool ok = answer.written && (answer.targets || type != DNS_TYPE_SRV);
    if (ok && selection->nearest_first)
        ok = write_nearest_first(&answer);
    else if (ok)
        write_in_rotation(&answer);
    write_target_addresses(&answer);
    buffer_fini(&answer.text);
    free(answer.targets);
    free(answer.written);
    return ok;
}

static bool members_have_type(uint16_t type)
{
    return type == DNS_TYPE_A || type == DNS_TYPE_AAAA || type == DNS_TYPE_ANY ||
           type == DNS_TYPE_SRV || type == DNS_TYPE_TXT || type == DNS_TYPE_PTR;
}

bool dns_write_answers(struct dns_response *response, const struct dns_selection *selection)
{
    uint16_t type = response->question.type;
    if (selection->kind == DNS_NAME_MEMBERS && members_have_type(type))
        return write_members(response, selection, type);
    if (selection->kind == DNS_NAME_REVERSE && is_asked_for(response, DNS_TYPE_PTR))
        return write_members(response, selection, DNS_TYPE_PTR);
    if (selection->kind == DNS_NAME_APEX)
        write_apex(response, selection->apex);
    if (selection->kind == DNS_NAME_SERVER)
        write_server_address(response, DNS_ANSWER);
    return true;
}
