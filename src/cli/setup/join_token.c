/* Encodes, decodes and prompts for a join token. */
#include "join_token.h"

#include "words.h"

#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#define FORMAT      "1-"
#define HOW_TO_COPY "\"sudo serf setup token\" prints one on any member"

enum { CHECKSUM_DIGITS = KEY_FINGERPRINT_SIZE - 1, INPUT_SIZE_MAX = 16384 };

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
    *token = (struct join_token){0};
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

bool join_token_read(struct join_token *token, struct buffer *error)
{
    struct termios original;
    SECRET_BUFFER(text, INPUT_SIZE_MAX);
    bool is_terminal = tcgetattr(STDIN_FILENO, &original) == 0;
    if (is_terminal) {
        struct termios silent = original;
        silent.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSANOW, &silent);
        fputs("Paste the token, which will not be shown, and press Enter: ", stderr);
    }
    uint8_t c;
    for (size_t count = 0; count < INPUT_SIZE_MAX && read(STDIN_FILENO, &c, 1) == 1; count++) {
        struct span so_far = span_trim(buffer_span(&text), " \t\r\n");
        if (c == '\n' && (is_terminal ? so_far.size > 0 : span_contains(so_far, JOIN_TOKEN_PREFIX)))
            break;
        if (c != '\0') /* which is all that UTF-16 adds to a token */
            buffer_append_u8(&text, c);
    }
    if (is_terminal) { /* flushing keeps the rest of a paste away from the shell */
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &original);
        fputc('\n', stderr);
    }
    return join_token_parse(buffer_text(&text), token, error);
}
