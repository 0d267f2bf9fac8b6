/* Writes the resource records of a DNS response. */
#ifndef DNS_DNS_RECORDS_H
#define DNS_DNS_RECORDS_H

#include "dns_zone.h"

/* A response whose header and question have been written. */
struct dns_response {
    struct dns_zone *zone;
    struct dns_question question;
    struct dns_writer writer;
    size_t limit;   /* bytes of the whole message */
    uint32_t ttl;   /* seconds */
    bool truncated; /* an answer record did not fit */
};

/* Writes the records of the selected name that have the question's type, each once, as far as they
 * fit. Addresses of SRV and NS targets follow as additional records. Returns false if memory runs
 * out, before anything is written. */
bool dns_write_answers(struct dns_response *response, const struct dns_selection *selection);

/* Writes the SOA record of a zone, which also tells resolvers how long to cache a negative answer
 * (RFC 2308). */
void dns_write_soa(struct dns_response *response, const struct dns_name *apex,
                   enum dns_section section);

#endif
