/* Encodes and decodes DNS messages (RFC 1035, and RFC 2782 for SRV records), for multicast DNS
 * discovery (RFC 6762) and unicast DNS. Field sizes are in bits:
 *
 *     header    ID, flags, and the number of entries in each of the four sections (6 x 16)
 *     question  name, type (16), class (16)
 *     record    name, type (16), class (16), TTL in seconds (32), data size (16), data
 *     name      labels (a length byte from 1 to 63, then the bytes), ended by a zero byte or by a
 *               compression pointer (2 bytes with the top two bits set) to the rest of the name
 *
 * Decoding allocates nothing and takes linear time, because every pointer must lead backwards and a
 * name has at most 255 bytes. */
#ifndef WIRE_DNS_MESSAGE_H
#define WIRE_DNS_MESSAGE_H

#include "buffer.h"
#include "endpoint.h"

enum {
    DNS_NAME_SIZE_MAX = 255, /* RFC 1035, 2.3.4 */
    DNS_LABEL_SIZE_MAX = 63,
    DNS_MESSAGE_SIZE_MAX = 65535,
    DNS_HEADER_SIZE = 12,
    DNS_POINTER_MAX = 0x3fff, /* the highest offset that a compression pointer can hold */
};

enum dns_type {
    DNS_TYPE_A = 1,
    DNS_TYPE_NS = 2,
    DNS_TYPE_CNAME = 5,
    DNS_TYPE_SOA = 6,
    DNS_TYPE_PTR = 12,
    DNS_TYPE_TXT = 16,
    DNS_TYPE_AAAA = 28,
    DNS_TYPE_SRV = 33,
    DNS_TYPE_OPT = 41,
    DNS_TYPE_IXFR = 251,
    DNS_TYPE_AXFR = 252,
    DNS_TYPE_ANY = 255,
};

enum dns_rcode {
    DNS_NOERROR,
    DNS_FORMERR,
    DNS_SERVFAIL,
    DNS_NXDOMAIN,
    DNS_NOTIMP,
    DNS_REFUSED,
    DNS_BADVERS = 16, /* its upper bits are in the OPT record */
};

enum {
    DNS_CLASS_IN = 1,
    DNS_CLASS_ANY = 255,
    /* In a question, this requests a unicast response (RFC 6762, 5.4). In a record, it is the
     * cache-flush bit (10.2). */
    DNS_CLASS_TOP_BIT = 0x8000,
    DNS_FLAG_RESPONSE = 0x8000,
    DNS_FLAG_AUTHORITATIVE = 0x0400,
    DNS_FLAG_TRUNCATED = 0x0200,
    DNS_FLAG_RECURSION_DESIRED = 0x0100,
    DNS_FLAG_CHECKING_DISABLED = 0x0010,
    DNS_OPCODE_MASK = 0x7800,
    DNS_RESULT_MASK = 0x000f,
};

/* A name in uncompressed wire format: length-prefixed labels and a final zero byte. */
struct dns_name {
    uint8_t size; /* 0 if there is no name, 1 for the root */
    uint8_t bytes[DNS_NAME_SIZE_MAX];
};

/* Parses a dotted name, with or without a trailing dot. Returns false if a label is empty or longer
 * than 63 bytes, or if the name is too long. */
bool dns_name_from_text(struct dns_name *name, struct span text);
/* Compares two names, ignoring ASCII case. */
bool dns_name_equal(const struct dns_name *a, const struct dns_name *b);
/* Returns true if `name` is a subdomain of `parent`, and not `parent` itself. Unless `front` is
 * NULL, it receives the size in bytes of the labels before the parent's. */
bool dns_name_is_below(const struct dns_name *name, const struct dns_name *parent, size_t *front);
/* Appends wire-format labels as dotted text, without escaping. */
void dns_name_text(struct span labels, struct buffer *out);

struct dns_question {
    struct dns_name name;
    uint16_t type, class;
};

enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL };

struct dns_record {
    enum dns_section section;
    struct dns_name name;
    uint16_t name_offset; /* for writing: if not 0, the name is a pointer to this offset instead */
    uint16_t type, class;
    uint32_t ttl;     /* seconds */
    struct span data; /* the raw data, borrowed from the message */
    /* Decoded from `data`, for the types given: */
    struct dns_name target;          /* PTR, CNAME, SRV */
    uint16_t priority, weight, port; /* SRV */
    struct endpoint address;         /* A, AAAA; port 0 */
};

struct dns_reader {
    struct span message;
    size_t offset;
    uint16_t id, flags;
    uint16_t questions, records[3]; /* entries remaining in each section */
    bool failed;                    /* the rest of the message is malformed or missing */
};

/* Reads the header. The reader borrows `message`. Returns false if the message is too short or too
 * long. */
bool dns_open(struct dns_reader *reader, struct span message);
/* Read the next question or record. They return false at the end, or on malformed input, which sets
 * `failed`. dns_next_record skips any questions that have not been read. */
bool dns_next_question(struct dns_reader *reader, struct dns_question *question);
bool dns_next_record(struct dns_reader *reader, struct dns_record *record);

/* --- writing ---
 *
 * The writer appends to a buffer. Failures are reported once, by dns_end. */
struct dns_writer {
    struct buffer *out;
    size_t begin;
    const struct dns_name *asked; /* borrowed; the first question's name, which records point to */
    uint16_t questions, records[3];
};

void dns_begin(struct dns_writer *writer, struct buffer *out, uint16_t id, uint16_t flags);
void dns_write_question(struct dns_writer *writer, const struct dns_question *question);
/* Writes a record. For A, AAAA, PTR, CNAME and SRV, the data comes from the decoded fields, and for
 * other types from `data`. Sections must be written in order. */
void dns_write_record(struct dns_writer *writer, const struct dns_record *record);
/* Replaces the flags that dns_begin has written. */
void dns_set_flags(struct dns_writer *writer, uint16_t flags);
/* Fills in the counts in the header. Returns false if the buffer was too small. */
bool dns_end(struct dns_writer *writer);

#endif
