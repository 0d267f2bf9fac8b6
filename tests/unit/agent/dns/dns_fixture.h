/* A zone on a single instance of the core. Tests announce members, and read responses as text. */
#ifndef TESTS_DNS_FIXTURE_H
#define TESTS_DNS_FIXTURE_H

#include "dns_answers.h"
#include "serf_node.h"
#include "unit_test.h"

#include <stdio.h>
#include <stdlib.h>

enum { RECORDS_MAX = 8192, RECORD_TEXT_SIZE = 128 };

static struct serf_node *node; /* "m1" at 10.0.0.1 */
static struct dns_zone zone;
static struct dns_request settings; /* of the next query, apart from its message */
static uint32_t incarnation;

/* The latest response. Records are text such as "10.0.0.2" or "1 8080 web.node.serf". */
static struct {
    struct dns_outcome outcome;
    uint16_t flags;
    size_t size;
    uint32_t counts[3]; /* by section, without the OPT record */
    char records[RECORDS_MAX][RECORD_TEXT_SIZE];
    bool has_opt;
    uint32_t opt_ttl, ttl;
} reply;

static inline int open_zone(void **state)
{
    static const uint8_t seed[RANDOM_SEED_SIZE] = {1};
    struct dns_name domain;
    (void)state;
    node = serf_node_new(NULL);
    settings = (struct dns_request){.path = DNS_OVER_TCP};
    dns_name_from_text(&domain, span_text("serf"));
    dns_zone_init(&zone, &domain, node->serf, seed);
    return 0;
}

static inline int close_zone(void **state)
{
    (void)state;
    dns_zone_fini(&zone);
    serf_node_free(node);
    return 0;
}

#define ZONE_TEST(name) TEST_F(name, open_zone, close_zone)

/* Adds or updates a member. `tags` is a list such as "role=web,port=80". */
static inline void announce(const char *name, const char *address, const char *tags)
{
    static const uint8_t versions[VERSIONS_SIZE] = {1, 5, 2, 2, 5, 5};
    struct tag list[16];
    size_t count = 0;
    for (const char *at = tags; *at; count++) {
        size_t key = strcspn(at, "="), end = strcspn(at, ",");
        list[count] = (struct tag){span_make(at, key), span_make(at + key + 1, end - key - 1)};
        at += end + (at[end] == ',');
    }
    struct endpoint endpoint;
    BUFFER(meta, META_SIZE_MAX);
    BUFFER(bytes, 4096);
    assert_true(endpoint_from_text(&endpoint, address, 0));
    assert_true(serf_encode_tags(&meta, SERF_VERSION_MAX, list, count));
    const struct alive_message alive = {.incarnation = ++incarnation,
                                        .node = span_text(name),
                                        .address =
                                            span_make(endpoint.address, endpoint.address_size),
                                        .port = 7946,
                                        .meta = buffer_span(&meta),
                                        .versions = span_make(versions, VERSIONS_SIZE)};
    message_write(&bytes, MESSAGE_ALIVE, &alive_structure, &alive);
    host_deliver_from(node->network, node->host, ADDRESS_TEXT(&endpoint), buffer_span(&bytes));
}

/* Announces the members numbered from `first` to before `end`: mN at an address of its own. */
static inline void announce_range(uint32_t first, uint32_t end, const char *tags)
{
    for (uint32_t i = first; i < end; i++) {
        char name[16], address[ADDRESS_TEXT_SIZE];
        snprintf(name, sizeof name, "m%u", i);
        snprintf(address, sizeof address, "10.0.%u.%u", i / 256, i % 256);
        announce(name, address, tags);
    }
}

static inline void append_name(struct buffer *text, const struct dns_name *name)
{
    dns_name_text(span_make(name->bytes, name->size), text);
}

/* Outside the answer section, the text starts with the record's name. */
static inline void record_text(const struct dns_record *record, char out[RECORD_TEXT_SIZE])
{
    BUFFER(text, 1024);
    if (record->section != DNS_ANSWER) {
        append_name(&text, &record->name);
        buffer_append_u8(&text, ' ');
    }
    if (record->type == DNS_TYPE_SRV)
        buffer_printf(&text, "%u %u ", record->weight, record->port);
    if (record->type == DNS_TYPE_SRV || record->type == DNS_TYPE_PTR)
        append_name(&text, &record->target);
    else if (record->type == DNS_TYPE_A || record->type == DNS_TYPE_AAAA)
        buffer_append_text(&text, ADDRESS_TEXT(&record->address));
    else if (record->type == DNS_TYPE_SOA)
        buffer_printf(&text, "SOA %u", read_u32(record->data.data + record->data.size - 4));
    else /* the labels of an NS record, or the strings of a TXT record */
        dns_name_text(record->data, &text);
    snprintf(out, RECORD_TEXT_SIZE, "%s", buffer_text(&text));
}

/* Sends a message, and decodes the response into `reply`. */
static inline enum dns_rcode send_message(struct span message)
{
    struct dns_reader reader;
    struct dns_record record;
    uint32_t count = 0;
    BUFFER(out, 2 * DNS_MESSAGE_SIZE_MAX);
    settings.message = message;
    assert_true(dns_answer(&zone, &settings, &out, &reply.outcome));
    assert_true(dns_open(&reader, buffer_span(&out)));
    reply.flags = reader.flags;
    reply.size = out.size;
    reply.has_opt = false;
    memset(reply.counts, 0, sizeof reply.counts);
    while (dns_next_record(&reader, &record)) {
        if (record.type == DNS_TYPE_OPT) {
            assert_false(reply.has_opt);
            reply.has_opt = true;
            reply.opt_ttl = record.ttl;
            continue;
        }
        reply.ttl = record.ttl;
        reply.counts[record.section]++;
        record_text(&record, reply.records[count++]);
    }
    assert_false(reader.failed);
    assert_int_equal(reader.offset, out.size);
    assert_int_equal((reader.flags & DNS_RESULT_MASK) | (reply.has_opt ? reply.opt_ttl >> 24 : 0)
                                                            << 4,
                     reply.outcome.rcode);
    return reply.outcome.rcode;
}

struct question {
    const char *name; /* NULL for a message without a question */
    uint16_t type, class, flags;
    unsigned opt_count;
    uint16_t opt_size;
    uint32_t opt_ttl;
    struct span options;
};

static inline enum dns_rcode ask_with(struct question asked)
{
    struct dns_writer writer;
    struct dns_question question = {.type = asked.type,
                                    .class = asked.class ? asked.class : DNS_CLASS_IN};
    BUFFER(message, 1024);
    assert_true(dns_name_from_text(&question.name, span_text(asked.name)));
    dns_begin(&writer, &message, 7, asked.flags);
    if (asked.name)
        dns_write_question(&writer, &question);
    for (unsigned i = 0; i < asked.opt_count; i++)
        dns_write_record(&writer, &(struct dns_record){.section = DNS_ADDITIONAL,
                                                       .name = {1, {}},
                                                       .type = DNS_TYPE_OPT,
                                                       .class = asked.opt_size,
                                                       .ttl = asked.opt_ttl,
                                                       .data = asked.options});
    assert_true(dns_end(&writer));
    return send_message(buffer_span(&message));
}

static inline enum dns_rcode ask(const char *name, uint16_t type)
{
    return ask_with((struct question){.name = name, .type = type});
}

static inline int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Returns a section of the latest response, sorted and separated by commas. */
static inline const char *section(enum dns_section which)
{
    static char text[1024];
    size_t first = 0, size = 0;
    for (enum dns_section before = DNS_ANSWER; before < which; before++)
        first += reply.counts[before];
    qsort(reply.records[first], reply.counts[which], RECORD_TEXT_SIZE, by_text);
    text[0] = '\0';
    for (size_t i = 0; i < reply.counts[which] && size < sizeof text; i++)
        size += (size_t)snprintf(text + size, sizeof text - size, "%s%s", i > 0 ? ", " : "",
                                 reply.records[first + i]);
    return text;
}

/* Returns the answer section, or the name of a negative response. */
static inline const char *lookup(const char *name, uint16_t type)
{
    static const char *const rcodes[] = {"NODATA",   "FORMERR", "SERVFAIL",
                                         "NXDOMAIN", "NOTIMP",  "REFUSED"};
    enum dns_rcode rcode = ask(name, type);
    return reply.counts[DNS_ANSWER] > 0 ? section(DNS_ANSWER) : rcodes[rcode];
}

#define assert_lookup(name, type, expected)                                                        \
    assert_string_equal(lookup(name, DNS_TYPE_##type), expected)

#endif
