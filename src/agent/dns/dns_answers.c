/* The envelope of a DNS response: the header, EDNS (RFC 6891) and the response code. Requests that
 * the server does not understand are answered as RFC 8906 describes. */
#include "dns_answers.h"

#include "dns_records.h"

enum {
    OPT_SIZE = 11,
    OPTION_HEADER_SIZE = 4,
    /* The parts of an OPT record's TTL field. */
    EDNS_DNSSEC_OK = 0x8000,
    EDNS_VERSION_SHIFT = 16,
    EDNS_RCODE_SHIFT = 24,
};

/* --- EDNS --- */

struct edns {
    bool present, dnssec_ok;
    uint8_t version;
    uint16_t payload_size;
};

/* No option is implemented, so only their framing matters. */
static bool options_are_well_formed(struct span options)
{
    while (options.size >= OPTION_HEADER_SIZE) {
        size_t size = OPTION_HEADER_SIZE + (size_t)read_u16(options.data + 2);
        if (size > options.size)
            return false;
        options = span_from(options, size);
    }
    return options.size == 0;
}

/* Reads all records of the request. Returns false if they, or the questions, are malformed. */
static bool read_edns(struct dns_reader reader, struct edns *edns)
{
    struct dns_record record;
    *edns = (struct edns){};
    while (dns_next_record(&reader, &record)) {
        if (record.type != DNS_TYPE_OPT)
            continue;
        if (edns->present)
            return false;
        *edns = (struct edns){.present = true,
                              .dnssec_ok = record.ttl & EDNS_DNSSEC_OK,
                              .version = (uint8_t)(record.ttl >> EDNS_VERSION_SHIFT),
                              .payload_size = record.class};
        if (record.section != DNS_ADDITIONAL || record.name.size != 1 ||
            (edns->version == 0 && !options_are_well_formed(record.data)))
            return false;
    }
    return !reader.failed;
}

static void write_edns(struct dns_writer *writer, const struct edns *edns, enum dns_rcode rcode)
{
    dns_write_record(writer, &(struct dns_record){.section = DNS_ADDITIONAL,
                                                  .name = {1, {}},
                                                  .type = DNS_TYPE_OPT,
                                                  .class = DNS_DATAGRAM_SIZE_MAX,
                                                  .ttl = (uint32_t)rcode >> 4 << EDNS_RCODE_SHIFT |
                                                         (edns->dnssec_ok ? EDNS_DNSSEC_OK : 0)});
}

static size_t size_limit(enum dns_path path, const struct edns *edns)
{
    if (path == DNS_OVER_TCP)
        return DNS_MESSAGE_SIZE_MAX;
    if (edns->payload_size < DNS_DATAGRAM_SIZE)
        return DNS_DATAGRAM_SIZE;
    size_t most = path == DNS_OVER_LOCAL_UDP ? DNS_LOCAL_DATAGRAM_SIZE_MAX : DNS_DATAGRAM_SIZE_MAX;
    return edns->payload_size < most ? edns->payload_size : most;
}

/* --- the question --- */

static bool is_served(const struct dns_question *question)
{
    return (question->class == DNS_CLASS_IN || question->class == DNS_CLASS_ANY) &&
           question->type != DNS_TYPE_AXFR && question->type != DNS_TYPE_IXFR;
}

/* Returns whether an empty answer says that no member matches, which only a complete list can show.
 * A missing A or AAAA record does not count, because getaddrinfo asks for both. */
static bool denies_members(const struct dns_selection *selection, uint16_t type)
{
    return selection->kind == DNS_NAME_MISSING ||
           (selection->kind == DNS_NAME_MEMBERS && type == DNS_TYPE_SRV);
}

static enum dns_rcode answer_question(struct dns_response *response,
                                      const struct dns_request *request)
{
    struct dns_zone *zone = response->zone;
    struct dns_selection selection;
    if (!is_served(&response->question))
        return DNS_REFUSED;
    if (request->path == DNS_OVER_LIMITED_UDP) {
        response->truncated = true;
        return DNS_NOERROR;
    }
    if (!dns_index_update(&zone->index, zone->serf))
        return DNS_SERVFAIL;
    dns_zone_select(zone, &response->question.name, &selection);
    if (selection.kind == DNS_NAME_FOREIGN)
        return DNS_REFUSED;
    if (!dns_write_answers(response, &selection))
        return DNS_SERVFAIL;
    if (response->writer.records[DNS_ANSWER] > 0 || response->truncated)
        return DNS_NOERROR;
    if (request->list_is_incomplete && denies_members(&selection, response->question.type))
        return DNS_SERVFAIL;
    dns_write_soa(response, selection.apex, DNS_AUTHORITY);
    return selection.kind == DNS_NAME_MISSING ? DNS_NXDOMAIN : DNS_NOERROR;
}

/* --- the message --- */

static uint16_t response_flags(uint16_t request_flags, const struct dns_outcome *outcome)
{
    unsigned copied = DNS_OPCODE_MASK | DNS_FLAG_RECURSION_DESIRED | DNS_FLAG_CHECKING_DISABLED;
    bool is_authoritative = outcome->rcode == DNS_NOERROR || outcome->rcode == DNS_NXDOMAIN;
    return (uint16_t)(DNS_FLAG_RESPONSE | (request_flags & copied) |
                      (is_authoritative ? DNS_FLAG_AUTHORITATIVE : 0) |
                      (outcome->truncated ? DNS_FLAG_TRUNCATED : 0) |
                      (outcome->rcode & DNS_RESULT_MASK));
}

bool dns_answer(struct dns_zone *zone, const struct dns_request *request, struct buffer *out,
                struct dns_outcome *outcome)
{
    struct dns_response response = {.zone = zone, .ttl = request->ttl};
    struct dns_reader reader;
    struct edns edns;
    if (!dns_open(&reader, request->message) || reader.flags & DNS_FLAG_RESPONSE)
        return false;
    bool has_question = reader.questions == 1 && dns_next_question(&reader, &response.question);
    bool is_well_formed = read_edns(reader, &edns);
    response.limit = size_limit(request->path, &edns) - (edns.present ? OPT_SIZE : 0);
    dns_begin(&response.writer, out, reader.id, 0);
    if (has_question)
        dns_write_question(&response.writer, &response.question);

    if (is_well_formed && edns.version > 0)
        outcome->rcode = DNS_BADVERS;
    else if (reader.flags & DNS_OPCODE_MASK)
        outcome->rcode = DNS_NOTIMP;
    else if (!is_well_formed || !has_question)
        outcome->rcode = DNS_FORMERR;
    else
        outcome->rcode = answer_question(&response, request);

    /* Over TCP, a client has nothing to fall back to, and would discard what did fit. */
    outcome->truncated = response.truncated && request->path != DNS_OVER_TCP;
    if (edns.present)
        write_edns(&response.writer, &edns, outcome->rcode);
    dns_set_flags(&response.writer, response_flags(reader.flags, outcome));
    return dns_end(&response.writer);
}
