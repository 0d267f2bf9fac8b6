/* What every message of the DNS server and of mDNS must satisfy. */
#ifndef FUZZ_DNS_ASSERTIONS_H
#define FUZZ_DNS_ASSERTIONS_H

#include "dns_message.h"

#include <assert.h>

/* Returns the reader, for its header. */
static inline struct dns_reader assert_is_dns_response(struct span message, size_t size_max)
{
    struct dns_reader reader;
    struct dns_record record;
    assert(message.size <= size_max);
    assert(dns_open(&reader, message) && (reader.flags & DNS_FLAG_RESPONSE));
    while (dns_next_record(&reader, &record))
        ;
    assert(!reader.failed && reader.offset == message.size);
    return reader;
}

#endif
