/* The cluster's encryption keys, and AES-GCM encryption with them (memberlist specification,
 * section 5).
 *
 * As in Go, encrypting and authenticating is called sealing, and the reverse is opening. Keys have
 * 16, 24 or 32 bytes, the nonce is 96 random bits and the tag has 128 bits:
 *
 *     version(1)  nonce(12)  ciphertext  tag(16)
 *
 * Version 0 pads the plaintext to a multiple of 16 bytes (PKCS#7). Version 1 does not pad. */
#ifndef WIRE_KEYRING_H
#define WIRE_KEYRING_H

#include "buffer.h"
#include "random.h"

enum {
    KEY_SIZE_MAX = 32,
    KEYRING_KEYS_MAX = 128, /* a rotation needs two or three, and each costs a trial decryption */
    SEAL_OVERHEAD_V0 = 45,
    SEAL_OVERHEAD_V1 = 29,
    KEY_FINGERPRINT_SIZE = 9, /* 8 hexadecimal digits and a NUL */
};

struct keyring; /* an ordered set of keys; only the first, the primary key, encrypts */

struct keyring *keyring_new(void);          /* returns an empty keyring, or NULL without memory */
void keyring_free(struct keyring *keyring); /* zeroes the keys; NULL is ignored */

enum keyring_status {
    KEYRING_OK,
    KEYRING_BAD_SIZE, /* "key size must be 16, 24 or 32 bytes" */
    KEYRING_FULL,
    KEYRING_UNKNOWN_KEY, /* use: "requested key is not in the keyring" */
    KEYRING_PRIMARY_KEY, /* remove: "removing the primary key is not allowed" */
    KEYRING_OUT_OF_MEMORY,
};

/* Returns the error message for a status. */
const char *keyring_status_text(enum keyring_status status);

/* Appends a copy of the key, unless it is already installed. The first key becomes the primary. */
enum keyring_status keyring_add(struct keyring *keyring, struct span key);
/* Makes an installed key the primary key. */
enum keyring_status keyring_use(struct keyring *keyring, struct span key);
/* Removes a key other than the primary. Removing a key that is not installed succeeds. */
enum keyring_status keyring_remove(struct keyring *keyring, struct span key);
size_t keyring_count(const struct keyring *keyring);                  /* 0 for NULL */
struct span keyring_key(const struct keyring *keyring, size_t index); /* borrowed */

/* Appends the contents of a keyring file, byte for byte as Serf writes it: a JSON array of base64
 * keys, indented by two spaces, with the primary key first and no final newline. */
void keyring_append_text(const struct keyring *keyring, struct buffer *out);

/* A key list is the form of a keyring that fits into an environment variable: base64 keys separated
 * by commas, with the primary key first. A list of one key is what Serf takes as encrypt_key. */
void keyring_append_list(const struct keyring *keyring, struct buffer *out);
/* Moves the next key's text from `list` to `key`, without the whitespace and quotes around it. That
 * text is empty if a key is missing next to a comma. Returns false once `list->data` is NULL. */
bool key_list_next(struct span *list, struct span *key);

/* Computes a name for a key that is safe to show: the first 32 bits of its SHA-256 ("1a2b3c4d").
 * That is enough to tell a cluster's keys apart, and leaves at least 2^96 candidates for a random
 * key of 128 bits or more. Returns `text`, which is "" if memory runs out. */
const char *key_fingerprint(struct span key, char text[KEY_FINGERPRINT_SIZE]);
/* Like key_fingerprint, with a temporary that lives until the end of the enclosing block. */
#define KEY_FINGERPRINT(key) key_fingerprint(key, (char[KEY_FINGERPRINT_SIZE]){})

/* Returns the size of `plain_size` bytes after sealing. */
size_t keyring_sealed_size(uint8_t version, size_t plain_size);

/* Encrypts `plain` with the primary key and appends the result. `plain` must not point into `out`,
 * and `version` is 0 or 1. Returns false, and appends nothing, if the keyring is empty, memory runs
 * out or out->maximum would be exceeded. */
bool keyring_seal(const struct keyring *keyring, uint8_t version, struct random *random,
                  struct span associated, struct span plain, struct buffer *out);

enum open_status {
    OPEN_OK,
    OPEN_EMPTY,               /* "cannot decrypt empty payload" */
    OPEN_UNSUPPORTED_VERSION, /* "unsupported encryption version N" */
    OPEN_TOO_SMALL,           /* "payload is too small to decrypt: N" */
    OPEN_NO_KEY,              /* "no installed keys could decrypt the message"; also bad padding */
    OPEN_OUT_OF_MEMORY,
};

/* Tries each key in order and appends the plaintext, which may be empty. Appends nothing on
 * failure. `sealed` must not point into `out`. */
enum open_status keyring_open(const struct keyring *keyring, struct span associated,
                              struct span sealed, struct buffer *out);

/* Returns the number that belongs in the message for `status`: the version, the size, or else 0. */
uint64_t open_status_number(enum open_status status, struct span sealed);
/* Appends Serf's message for a status (memberlist specification, 10.2). */
void open_status_text(enum open_status status, uint64_t number, struct buffer *out);

#endif
