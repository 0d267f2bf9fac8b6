/* The token that lets a machine join a cluster: the encryption key, and a few members' addresses.
 *
 * Format 1 is "serf-token-1-", followed in hexadecimal by these fields, and then by the first 32 bits
 * of their SHA-256:
 *
 *     key size(1)  key  { address size(1)  address  port(2) } ...
 *
 * The checksum tells a truncated or mistyped token from one whose key is out of date. */
#ifndef CLI_JOIN_TOKEN_H
#define CLI_JOIN_TOKEN_H

#include "endpoint.h"
#include "keyring.h"

#define JOIN_TOKEN_PREFIX "serf-token-"

enum { JOIN_SEEDS_MAX = 5, JOIN_TOKEN_SIZE_MAX = 512 };

struct join_token {
    uint8_t key[KEY_SIZE_MAX];
    size_t key_size;
    struct endpoint seeds[JOIN_SEEDS_MAX];
    size_t seed_count;
};

static inline struct span join_token_key(const struct join_token *token)
{
    return span_make(token->key, token->key_size);
}

/* Returns false if the key has an invalid size. */
bool join_token_set_key(struct join_token *token, struct span key);
/* Does nothing if the token has that seed already, or is full. */
void join_token_add_seed(struct join_token *token, const struct endpoint *seed);

void join_token_write(const struct join_token *token, struct buffer *out);

/* Parses the first token in `text`, and ignores what surrounds it. Returns false with the reason in
 * `error`, which never quotes the text. */
bool join_token_parse(const char *text, struct join_token *token, struct buffer *error);

/* The same for standard input (see secret_input.h), up to the end of the token's line. */
bool join_token_read(struct join_token *token, struct buffer *error);

/* Makes a token without seeds from a key in base64. Returns false if `text` is anything else. */
bool join_token_parse_key(struct span text, struct join_token *token);

/* Like join_token_read, but accepts such a key too. */
bool join_token_read_key(struct join_token *token, struct buffer *error);

#endif
