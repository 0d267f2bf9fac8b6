/* An IP address and port, in the one form that the core compares and passes to its driver.
 *
 * On the wire, an IPv4 address can have 4 bytes or 16 (IPv4-mapped). An endpoint always holds the
 * short form, so equal addresses have equal bytes. Code that has to forward an address exactly as
 * it was received keeps the original bytes as well. */
#ifndef BASE_ENDPOINT_H
#define BASE_ENDPOINT_H

#include "span.h"

struct endpoint {
    /* Network byte order; IPv4 uses the first 4 bytes, and the rest are zero. */
    uint8_t address[16];
    uint8_t address_size; /* 4, 16, or 0 if there is no address */
    uint16_t port;        /* host byte order */
};

enum {
    ADDRESS_TEXT_SIZE = 46,  /* longest textual address, with its NUL */
    ENDPOINT_TEXT_SIZE = 56, /* "[address]:port" with its NUL */
};

/* Sets the endpoint from 4 or 16 raw bytes. Returns false for any other length. */
bool endpoint_from_bytes(struct endpoint *endpoint, struct span address, uint16_t port);

/* Sets the endpoint from an IP address without brackets or zone, such as "10.0.0.1" or "fd00::1".
 * Returns false for any other text. */
bool endpoint_from_text(struct endpoint *endpoint, const char *address, uint16_t port);

bool endpoint_equal(const struct endpoint *a, const struct endpoint *b);
bool endpoint_address_equal(const struct endpoint *a, const struct endpoint *b);

/* Returns true for 127.0.0.0/8 and ::1. */
bool endpoint_is_loopback(const struct endpoint *endpoint);

/* Formats the address as "10.0.0.1" or "fd00::1". `text` must have ADDRESS_TEXT_SIZE bytes, and is
 * returned. */
const char *endpoint_address_text(const struct endpoint *endpoint, char *text);

/* Formats the endpoint as "10.0.0.1:7946" or "[fd00::1]:7946". `text` must have ENDPOINT_TEXT_SIZE
 * bytes, and is returned. */
const char *endpoint_text(const struct endpoint *endpoint, char *text);

/* Like the two functions above, with a temporary that lives until the end of the enclosing
 * block. */
#define ADDRESS_TEXT(endpoint)  endpoint_address_text(endpoint, (char[ADDRESS_TEXT_SIZE]){})
#define ENDPOINT_TEXT(endpoint) endpoint_text(endpoint, (char[ENDPOINT_TEXT_SIZE]){})

#endif
