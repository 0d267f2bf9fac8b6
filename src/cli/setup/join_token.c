/* Encodes, decodes and prompts for a join token. */
#include "join_token.h"

#include "base64.h"
#include "saved_text.h"
#include "secret_input.h"
#include "words.h"

#define FORMAT      "1-"
#define HOW_TO_COPY "\"sudo serf setup token\" prints one on any member"

enum { CHECKSUM_DIGITS = KEY_FINGERPRINT_SIZE - 1 };

bool join_token_set_key(struct join_token *token, struct span key)
{
    if (key.size != 16 && key.size != 24 && key.size != 32)
        return false;
    memcpy(token->key, key.data, key.size);
    token->key_size = key.size;
    return true;
}

void join_token_add_seed(struct join_token *token, const struct endpoint *seed)
{
    for (size_t i = 0; i < token->seed_count; i++)
        if (endpoint_equal(&token->seeds[i], seed))
            return;
    if (token->seed_count < JOIN_SEEDS_MAX)
        token->seeds[token->seed_count++] = *seed;
}

void join_token_write(const struct join_token *token, struct buffer *out)
{
    SECRET_BUFFER(fields, JOIN_TOKEN_SIZE_MAX);
    buffer_append_u8(&fields, (uint8_t)token->key_size);
    buffer_append_span(&fields, join_token_key(token));
    for (size_t i = 0; i < token->seed_count; i++) {
        buffer_append_u8(&fields, token->seeds[i].address_size);
        buffer_append(&fields, token->seeds[i].address, token->seeds[i].address_size);
        buffer_append_u16(&fields, token->seeds[i].port);
    }
    buffer_append_text(out, JOIN_TOKEN_PREFIX FORMAT);
    for (size_t i = 0; i < fields.size; i++)
        buffer_printf(out, "%02x", fields.data[i]);
    buffer_append_text(out, KEY_FINGERPRINT(buffer_span(&fields)));
    out->failed |= fields.failed;
}

/* Removes a field that begins with its size. Returns the empty span if it is incomplete. */
static struct span take_sized(struct span *fields)
{
    if (fields->size == 0 || fields->data[0] >= fields->size)
        return SPAN_EMPTY;
    struct span field = span_make(fields->data + 1, fields->data[0]);
    *fields = span_from(*fields, 1 + field.size);
    return field;
}

static bool decode(const char *digits, struct join_token *token)
{
    SECRET_BUFFER(bytes, JOIN_TOKEN_SIZE_MAX);
    size_t left = strspn(digits, "0123456789abcdef");
    for (; left > CHECKSUM_DIGITS; left -= 2, digits += 2)
        buffer_append_u8(&bytes, (uint8_t)(digit_value(digits[0]) << 4 | digit_value(digits[1])));
    struct span fields = buffer_span(&bytes);
    if (!span_equal_text(span_make(digits, left), KEY_FINGERPRINT(fields)) ||
        !join_token_set_key(token, take_sized(&fields)))
        return false;
    for (; fields.size > 0; fields = span_from(fields, 2)) {
        struct endpoint seed;
        struct span address = take_sized(&fields);
        if (fields.size < 2 || !endpoint_from_bytes(&seed, address, read_u16(fields.data)))
            return false;
        join_token_add_seed(token, &seed);
    }
    return token->seed_count > 0;
}

bool join_token_parse(const char *text, struct join_token *token, struct buffer *error)
{
    const char *start = strstr(text, JOIN_TOKEN_PREFIX);
    *token = (struct join_token){};
    if (!start)
        return buffer_refuse(error, "expected a token, which starts with \"" JOIN_TOKEN_PREFIX
                                    "\"; " HOW_TO_COPY);
    start += strlen(JOIN_TOKEN_PREFIX);
    bool is_known = span_starts_with(span_text(start), FORMAT);
    if (!is_known && start[strspn(start, "0123456789")] == '-')
        return buffer_refuse(error, "the token has a newer format; upgrade cserf on this machine");
    return (is_known && decode(start + strlen(FORMAT), token)) ||
           buffer_refuse(error,
                         "the token is truncated or damaged, so copy its whole line; " HOW_TO_COPY);
}

bool join_token_parse_key(struct span text, struct join_token *token)
{
    SECRET_BUFFER(key, JOIN_TOKEN_SIZE_MAX);
    *token = (struct join_token){};
    return base64_read(secret_text(text), &key, IGNORED_ERROR) &&
           join_token_set_key(token, buffer_span(&key));
}

static bool has_token(struct span text)
{
    return span_contains(text, JOIN_TOKEN_PREFIX);
}

static bool has_key_or_token(struct span text)
{
    return has_token(text) || join_token_parse_key(text, &(struct join_token){});
}

bool join_token_read(struct join_token *token, struct buffer *error)
{
    SECRET_BUFFER(text, SECRET_INPUT_SIZE_MAX);
    if (!secret_input_read("token", has_token, &text, error))
        return false;
    if (join_token_parse_key(buffer_span(&text), token))
        return buffer_refuse(error, "expected a token, but got a key, which names no member; add "
                                    "-seeds=HOST,... to join with it");
    return join_token_parse(buffer_text(&text), token, error);
}

bool join_token_read_key(struct join_token *token, struct buffer *error)
{
    SECRET_BUFFER(text, SECRET_INPUT_SIZE_MAX);
    if (!secret_input_read("key or token", has_key_or_token, &text, error))
        return false;
    if (has_token(buffer_span(&text)))
        return join_token_parse(buffer_text(&text), token, error);
    return join_token_parse_key(buffer_span(&text), token) ||
           buffer_refuse(error,
                         "expected a key from \"serf keygen\", or a token, on standard input");
}
