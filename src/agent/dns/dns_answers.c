/* Builds DNS responses. These names exist under the domain:
 *
 * - NAME.node: the member with this name
 * - VALUE.TAG.tag: the live members with this tag
 * - VALUE.TAG.near: the same, nearest first
 * - _PORT._tcp.VALUE.TAG.tag: their SRV records, with the port from the tag named PORT
 *
 * Names and values may contain dots, and are matched case-insensitively. Every record has a TTL of
 * 0, since a member can fail at any moment. */
#include "dns_answers.h"

#include "address_text.h"
#include "array.h"
#include "coordinate.h"
#include "serf_message.h"
#include "words.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    TYPE_SOA = 6,
    TYPE_OPT = 41,
    OPT_SIZE = 11,
    TEXT_SIZE_MAX = 255, /* of a TXT string; longer tags are omitted */
    RCODE_FORMERR = 1,
    RCODE_SERVFAIL = 2,
    RCODE_NXDOMAIN = 3,
    RCODE_NOTIMP = 4,
    RCODE_REFUSED = 5,
};

/* A member that matches the question. */
struct match {
    struct span name, meta;
    struct endpoint endpoint;
    uint16_t port; /* of its service, or 0 if it has none */
    int64_t distance;
};

struct answer {
    struct dns_zone *zone;
    struct dns_question question;
    struct dns_writer writer;
    size_t limit;
    struct match *matches;
    size_t count;
    bool is_sorted; /* sorted by distance, so not rotated */
    /* The name exists even if it has no records, because names under it may have some: an empty
     * non-terminal (RFC 8020). */
    bool exists;
    bool truncated;
};

/* --- names --- */

static struct span tag_of(struct span meta, struct span name)
{
    struct tag_reader reader;
    struct span key, value;
    if (tag_reader_open(&reader, meta))
        while (tag_reader_next(&reader, &key, &value))
            if (same_name(key, name))
                return value;
    return SPAN_EMPTY;
}

/* The parts of a queried name, without the domain. */
struct selector {
    struct span service; /* "http" for _http._tcp, or empty */
    struct span value, tag, kind;
};

/* Removes the last label from `text` and returns it. */
static struct span take_last_label(struct span *text)
{
    const uint8_t *dot = text->size > 0 ? memrchr(text->data, '.', text->size) : NULL;
    size_t begin = dot ? (size_t)(dot - text->data) + 1 : 0;
    struct span last = span_from(*text, begin);
    text->size = dot ? begin - 1 : 0;
    return last;
}

static struct selector parse_selector(struct span text)
{
    struct selector selector = {.kind = take_last_label(&text)};
    if (!same_name(selector.kind, span_text("node")))
        selector.tag = take_last_label(&text);
    const uint8_t *protocol =
        text.size > 0 && text.data[0] == '_' ? memmem(text.data, text.size, "._tcp.", 6) : NULL;
    if (protocol) {
        selector.service = span_make(text.data + 1, (size_t)(protocol - text.data) - 1);
        text = span_from(text, selector.service.size + 7);
    }
    selector.value = text;
    return selector;
}

/* --- members --- */

static bool is_selected(const struct selector *selector, const struct member_view *member)
{
    if (member->status != STATUS_ALIVE || selector->value.size == 0)
        return false;
    if (selector->tag.size == 0)
        return same_name(member->name, selector->value);
    if (span_equal_text(tag_of(member->meta, span_text("health")), "failing"))
        return false;
    return same_name(tag_of(member->meta, selector->tag), selector->value);
}

static uint16_t port_of(const struct selector *selector, struct span meta)
{
    struct span text =
        tag_of(meta, selector->service.size > 0 ? selector->service : span_text("port"));
    uint16_t port = 0;
    return port_from_number(text, &port) == PORT_GOOD ? port : 0;
}

static bool add_match(struct answer *answer, const struct selector *selector,
                      const struct member_view *member)
{
    const struct match match = {.name = member->name,
                                .meta = member->meta,
                                .endpoint = member->endpoint,
                                .port = port_of(selector, member->meta)};
    return array_append(&answer->matches, &answer->count, &match, sizeof match);
}

static int by_distance(const void *a, const void *b)
{
    int64_t x = ((const struct match *)a)->distance, y = ((const struct match *)b)->distance;
    return x < y ? -1 : x > y;
}

static void sort_by_distance(struct answer *answer)
{
    const struct serf *serf = answer->zone->serf;
    struct member_view self;
    struct coordinate own, other;
    serf_local_member(serf, &self);
    for (size_t i = 0; i < answer->count; i++)
        answer->matches[i].distance = serf_coordinate(serf, self.name, &own) &&
                                              serf_coordinate(serf, answer->matches[i].name, &other)
                                          ? coordinate_distance(&own, &other)
                                          : INT64_MAX;
    qsort(answer->matches, answer->count, sizeof *answer->matches, by_distance);
}

/* Collects the members that the name selects. Returns false if memory runs out. */
static bool find_members(struct answer *answer, struct span prefix)
{
    struct member_view member;
    struct selector selector = parse_selector(prefix);
    bool near = same_name(selector.kind, span_text("near"));
    if (!near && !same_name(selector.kind, span_text("tag")) &&
        !same_name(selector.kind, span_text("node")))
        return true;
    answer->exists = selector.value.size == 0;
    /* Fast path: a node name with exact case needs no scan of the member list. */
    if (selector.tag.size == 0 && serf_find_member(answer->zone->serf, selector.value, &member) &&
        is_selected(&selector, &member))
        return add_match(answer, &selector, &member);
    for (uint32_t position = 0; serf_next_member(answer->zone->serf, &position, &member);)
        if (is_selected(&selector, &member) && !add_match(answer, &selector, &member))
            return false;
    answer->is_sorted = near;
    if (near && answer->count > 1)
        sort_by_distance(answer);
    return true;
}

/* Builds the reverse name: 1.0.0.10.in-addr.arpa for 10.0.0.1, or the nibble form under
 * ip6.arpa. */
static void reverse_name(const struct endpoint *endpoint, struct dns_name *name)
{
    char text[80] = "";
    size_t size = 0;
    for (int i = endpoint->address_size - 1; i >= 0; i--)
        size +=
            (size_t)(endpoint->address_size == 4
                         ? snprintf(text + size, sizeof text - size, "%u.", endpoint->address[i])
                         : snprintf(text + size, sizeof text - size, "%x.%x.",
                                    endpoint->address[i] & 15, endpoint->address[i] >> 4));
    snprintf(text + size, sizeof text - size,
             endpoint->address_size == 4 ? "in-addr.arpa" : "ip6.arpa");
    dns_name_from_text(name, span_text(text));
}

static bool find_by_address(struct answer *answer)
{
    static const struct selector nothing;
    struct member_view member;
    struct dns_name name;
    for (uint32_t position = 0; serf_next_member(answer->zone->serf, &position, &member);) {
        reverse_name(&member.endpoint, &name);
        if (member.status == STATUS_ALIVE && dns_name_equal(&name, &answer->question.name) &&
            !add_match(answer, &nothing, &member))
            return false;
    }
    return true;
}

/* --- records --- */

/* Appends a record, and removes it again if it exceeds the size limit. */
static void write_record(struct answer *answer, const struct dns_record *record)
{
    struct buffer *out = answer->writer.out;
    size_t before = out->size;
    if (answer->truncated)
        return;
    dns_write_record(&answer->writer, record);
    if (out->size - answer->writer.begin <= answer->limit)
        return;
    buffer_truncate(out, before);
    answer->writer.records[record->section]--;
    answer->truncated = record->section == DNS_ANSWER; /* other sections are optional */
}

/* Builds NAME.node.DOMAIN. Sets name->size to 0 if that is not a valid DNS name. */
static void node_name(const struct dns_zone *zone, const struct match *match, struct dns_name *name)
{
    char text[DNS_NAME_SIZE_MAX];
    snprintf(text, sizeof text, "%.*s.node", SPAN_PRINT(match->name));
    if (!dns_name_from_text(name, span_text(text)) ||
        name->size - 1 + zone->domain.size > DNS_NAME_SIZE_MAX) {
        name->size = 0;
        return;
    }
    memcpy(name->bytes + name->size - 1, zone->domain.bytes, zone->domain.size);
    name->size = (uint8_t)(name->size - 1 + zone->domain.size);
}

static void write_address(struct answer *answer, const struct match *match,
                          const struct dns_name *name, enum dns_section section)
{
    write_record(answer, &(struct dns_record){
                             .section = section,
                             .name = *name,
                             .type = match->endpoint.address_size == 4 ? DNS_TYPE_A : DNS_TYPE_AAAA,
                             .class = DNS_CLASS_IN,
                             .address = match->endpoint});
}

/* Writes a TXT record with a "key=value" string for each tag (RFC 1464). */
static void write_tags(struct answer *answer, const struct match *match)
{
    struct tag_reader reader;
    struct span key, value;
    BUFFER(data, 2 * META_SIZE_MAX);
    if (tag_reader_open(&reader, match->meta))
        while (tag_reader_next(&reader, &key, &value)) {
            if (key.size + 1 + value.size > TEXT_SIZE_MAX)
                continue;
            buffer_append_u8(&data, (uint8_t)(key.size + 1 + value.size));
            buffer_append_span(&data, key);
            buffer_append_u8(&data, '=');
            buffer_append_span(&data, value);
        }
    if (data.size > 0)
        write_record(answer, &(struct dns_record){.name = answer->question.name,
                                                  .type = DNS_TYPE_TXT,
                                                  .class = DNS_CLASS_IN,
                                                  .data = buffer_span(&data)});
}

static void write_match(struct answer *answer, const struct match *match)
{
    uint16_t type = answer->question.type;
    uint16_t own = match->endpoint.address_size == 4 ? DNS_TYPE_A : DNS_TYPE_AAAA;
    struct dns_record record = {.name = answer->question.name, .type = type, .class = DNS_CLASS_IN};
    if (type == own || type == DNS_TYPE_ANY)
        write_address(answer, match, &answer->question.name, DNS_ANSWER);
    else if (type == DNS_TYPE_TXT)
        write_tags(answer, match);
    if (type != DNS_TYPE_PTR && (type != DNS_TYPE_SRV || match->port == 0))
        return;
    node_name(answer->zone, match, &record.target);
    record.port = match->port;
    if (record.target.size > 0)
        write_record(answer, &record);
}

/* Adds the addresses of the SRV targets, which saves the client a second query. */
static void write_targets(struct answer *answer)
{
    struct dns_name name;
    for (size_t i = 0; i < answer->count && answer->question.type == DNS_TYPE_SRV; i++) {
        node_name(answer->zone, &answer->matches[i], &name);
        if (answer->matches[i].port > 0 && name.size > 0)
            write_address(answer, &answer->matches[i], &name, DNS_ADDITIONAL);
    }
}

/* Writes the zone's SOA record. In an empty response, its minimum TTL of 0 disables negative
 * caching. */
static void write_soa(struct answer *answer, enum dns_section section)
{
    static const uint8_t numbers[20] = {[3] = 1}; /* serial 1, all times 0 */
    const struct dns_name *domain = &answer->zone->domain;
    BUFFER(data, 2 * DNS_NAME_SIZE_MAX + sizeof numbers);
    buffer_append(&data, domain->bytes, domain->size);
    buffer_append(&data, domain->bytes, domain->size);
    buffer_append(&data, numbers, sizeof numbers);
    write_record(answer, &(struct dns_record){.section = section,
                                              .name = *domain,
                                              .type = TYPE_SOA,
                                              .class = DNS_CLASS_IN,
                                              .data = buffer_span(&data)});
}

/* --- responses --- */

/* An agent that has lost all other members cannot know that a name does not exist, so it answers
 * SERVFAIL instead of NXDOMAIN. */
static bool is_isolated(const struct serf *serf)
{
    struct serf_stats stats;
    serf_stats(serf, &stats);
    return stats.members - stats.failed - stats.left == 1 && stats.failed > 0;
}

static unsigned answer_question(struct answer *answer)
{
    struct dns_zone *zone = answer->zone;
    const struct dns_name *name = &answer->question.name;
    struct dns_name arpa;
    size_t prefix = 0;
    dns_name_from_text(&arpa, span_text("arpa"));
    bool is_domain = dns_name_equal(name, &zone->domain), found = true;
    answer->exists = is_domain;
    if (dns_name_is_below(name, &zone->domain, &prefix)) {
        BUFFER(text, DNS_NAME_SIZE_MAX);
        dns_name_text(span_make(name->bytes, prefix), &text);
        found = find_members(answer, buffer_span(&text));
    } else if (dns_name_is_below(name, &arpa, NULL)) {
        found = find_by_address(answer);
    } else if (!is_domain) {
        return RCODE_REFUSED;
    }
    bool is_missing = answer->count == 0 && !answer->exists;
    if (!found || (is_missing && is_isolated(zone->serf)))
        return RCODE_SERVFAIL;
    size_t begin = answer->is_sorted ? 0 : zone->rotation++;
    for (size_t i = 0; i < answer->count; i++)
        write_match(answer, &answer->matches[(begin + i) % answer->count]);
    if (answer->writer.records[DNS_ANSWER] == 0 && !answer->truncated)
        write_soa(answer,
                  is_domain && answer->question.type == TYPE_SOA ? DNS_ANSWER : DNS_AUTHORITY);
    write_targets(answer);
    return is_missing ? RCODE_NXDOMAIN : 0;
}

/* Returns the UDP payload size from the request's OPT record (RFC 6891), or 0 if it has none. */
static size_t edns_payload_size(struct dns_reader reader)
{
    struct dns_record record;
    while (dns_next_record(&reader, &record))
        if (record.type == TYPE_OPT)
            return record.class < DNS_DATAGRAM_SIZE ? DNS_DATAGRAM_SIZE : record.class;
    return 0;
}

static void write_flags(struct buffer *out, size_t begin, unsigned flags)
{
    if (out->failed)
        return;
    out->data[begin + 2] = (uint8_t)(flags >> 8);
    out->data[begin + 3] = (uint8_t)flags;
}

bool dns_answer(struct dns_zone *zone, struct span request, size_t limit, struct buffer *out)
{
    enum { RECURSION_DESIRED = 0x0100 };
    struct dns_reader reader;
    struct answer answer = {.zone = zone};
    unsigned rcode = RCODE_FORMERR;
    if (!dns_open(&reader, request) || reader.flags & DNS_FLAG_RESPONSE)
        return false;
    size_t size = edns_payload_size(reader), begin = out->size;
    if (limit == 0)
        limit = size == 0                      ? DNS_DATAGRAM_SIZE
                : size < DNS_DATAGRAM_SIZE_MAX ? size
                                               : DNS_DATAGRAM_SIZE_MAX;
    answer.limit = limit - (size > 0 ? OPT_SIZE : 0);
    dns_begin(&answer.writer, out, reader.id, 0);
    if (reader.flags & DNS_OPCODE_MASK) {
        rcode = RCODE_NOTIMP;
    } else if (reader.questions == 1 && dns_next_question(&reader, &answer.question)) {
        dns_write_question(&answer.writer, &answer.question);
        rcode = answer_question(&answer);
    }
    if (size > 0)
        dns_write_record(&answer.writer, &(struct dns_record){.section = DNS_ADDITIONAL,
                                                              .name = {1, {0}},
                                                              .type = TYPE_OPT,
                                                              .class = DNS_DATAGRAM_SIZE_MAX});
    write_flags(out, begin,
                DNS_FLAG_RESPONSE | (reader.flags & (DNS_OPCODE_MASK | RECURSION_DESIRED)) |
                    (rcode == RCODE_REFUSED ? 0 : DNS_FLAG_AUTHORITATIVE) |
                    (answer.truncated ? DNS_FLAG_TRUNCATED : 0) | rcode);
    free(answer.matches);
    return dns_end(&answer.writer);
}
