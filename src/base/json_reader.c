/* A recursive descent JSON parser.
 *
 * Strings are decoded in place in a copy of the text, which works because decoding never makes them
 * longer. The values are allocated in blocks.
 *
 * Half of this file is error reporting. People need to know what they did wrong (a trailing comma,
 * a comment, a missing quote), not just which token the parser expected. */
#include "json_reader.h"

#include "readable_text.h"
#include "utf8.h"
#include "words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { SHOWN_MAX = 40 }; /* bytes of a value that an error message quotes */

enum { BLOCK_VALUES = 128 };

struct json_block {
    struct json_block *previous;
    size_t used;
    struct json_value values[BLOCK_VALUES];
};

struct position {
    char *at; /* the next character; the text ends with a NUL */
    size_t line;
    size_t line_start; /* offset in the text */
};

struct bracket {
    char opening; /* '{' or '[', or NUL at the top level */
    size_t line;
};

struct reader {
    struct span source; /* the original input; `text` is the copy that is decoded in place */
    char *text;
    struct position position;
    size_t depth;
    struct bracket open; /* the innermost open bracket */
    struct span name;    /* the key of the innermost member */
    struct json_document *document;
    const char *const *keys; /* of the members to store; NULL for all */
    bool discarding;         /* an enclosing member is not stored */
    json_is_secret *is_secret;
    bool inside_secret; /* an enclosing member is secret */
    struct buffer *error;
};

/* --- errors --- */

static size_t column_of(const struct reader *reader, const char *at)
{
    size_t column = 1, end = (size_t)(at - reader->text);
    for (size_t i = reader->position.line_start; i < end; i++)
        column += (reader->source.data[i] & 0xc0) != 0x80;
    return column;
}

static bool refuse(const struct reader *reader, const char *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static bool refuse(const struct reader *reader, const char *at, const char *format, ...)
{
    BUFFER(text, reader->error->maximum);
    va_list arguments;
    va_start(arguments, format);
    buffer_vprintf(&text, format, arguments);
    va_end(arguments);
    buffer_printf(reader->error, "line %zu, column %zu: ", reader->position.line,
                  column_of(reader, at));
    buffer_append_readable(reader->error, buffer_span(&text));
    return false;
}

static bool at_end(const struct reader *reader)
{
    return reader->position.at == reader->text + reader->source.size;
}

static bool follows(const struct reader *reader, const char *text)
{
    return strncmp(reader->position.at, text, strlen(text)) == 0;
}

static bool refuse_end(const struct reader *reader)
{
    buffer_printf(reader->error, "unexpected EOF at line %zu, column %zu", reader->position.line,
                  column_of(reader, reader->position.at));
    if (reader->open.opening)
        buffer_printf(
            reader->error, "; the %c of line %zu is not closed; add the %c that is missing",
            reader->open.opening, reader->open.line, reader->open.opening == '{' ? '}' : ']');
    return false;
}

/* Reports a character that cannot start a value or a key. `expected` says what is allowed here. */
static bool refuse_character(const struct reader *reader, const char *expected)
{
    static const char *const quotes[] = {"'",      "`",      "\u2018", "\u2019",
                                         "\u201c", "\u201d", "\u201e"};
    const char *at = reader->position.at;
    if (at_end(reader))
        return refuse_end(reader);
    if (*at == '\0')
        return refuse(reader, at,
                      "a NUL byte, which a power loss can leave behind; restore the file");
    if (follows(reader, "//") || follows(reader, "/*") || follows(reader, "#"))
        return refuse(reader, at, "a comment, which JSON does not allow; remove it");
    for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++)
        if (follows(reader, quotes[i]))
            return refuse(reader, at,
                          "%s is not a valid quotation mark in JSON; put the text in \"...\"",
                          quotes[i]);
    size_t size = utf8_size((const uint8_t *)at, reader->source.size - (size_t)(at - reader->text));
    if (size == 0)
        return refuse(reader, at, "a character that is not UTF-8; save the file as UTF-8");
    return refuse(reader, at, "expected %s, got %.*s", expected, (int)size, at);
}

/* --- white space --- */

static void end_line(struct position *position, const char *text)
{
    position->line++;
    position->line_start = (size_t)(position->at - text);
}

static void skip_space(struct reader *reader)
{
    static const char *const invisible[] = {"\u00a0", "\u200b", "\ufeff"};
    struct position *position = &reader->position;
    for (;;) {
        char c = *position->at;
        size_t size = c == ' ' || c == '\t' || c == '\n' || c == '\r';
        for (size_t i = 0; (c & 0x80) && size == 0 && i < sizeof(invisible) / sizeof(invisible[0]);
             i++)
            size = follows(reader, invisible[i]) ? strlen(invisible[i]) : 0;
        if (size == 0)
            return;
        position->at += size;
        if (c == '\n' || (c == '\r' && *position->at != '\n'))
            end_line(position, reader->text);
    }
}

/* --- strings --- */

static bool read_hexadecimal(const char *at, uint32_t *code)
{
    *code = 0;
    for (int i = 0; i < 4; i++) {
        unsigned digit = digit_value(at[i]);
        if (digit == 16)
            return false;
        *code = *code << 4 | digit;
    }
    return true;
}

/* Decodes an escape such as "\u00e9", or a surrogate pair. An unpaired surrogate becomes U+FFFD. */
static bool read_code(struct reader *reader, char **out)
{
    char **at = &reader->position.at;
    uint32_t code, low;
    if (!read_hexadecimal(*at + 2, &code))
        return refuse(reader, *at,
                      "\\u must be followed by four hexadecimal digits; write a backslash as \\\\");
    *at += 6;
    if (code >= 0xd800 && code < 0xdc00 && (*at)[0] == '\\' && (*at)[1] == 'u' &&
        read_hexadecimal(*at + 2, &low) && low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        *at += 6;
    }
    *out += utf8_write(*out, code >= 0xd800 && code < 0xe000 ? 0xfffd : code);
    return true;
}

static bool read_escape(struct reader *reader, char **out)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    char *at = reader->position.at, c = at[1];
    const char *letter = c ? strchr(letters, c) : NULL;
    if (c == 'u')
        return read_code(reader, out);
    if (!letter)
        return refuse(reader, at, "a backslash with nothing to escape; write a backslash as \\\\");
    *(*out)++ = meanings[letter - letters];
    reader->position.at += 2;
    return true;
}

static bool read_character(struct reader *reader, char **out)
{
    char *at = reader->position.at;
    if (*at == '\\')
        return read_escape(reader, out);
    size_t size = utf8_size((const uint8_t *)at, reader->source.size - (size_t)(at - reader->text));
    if (size == 0)
        return refuse(reader, at, "a character that is not UTF-8; save the file as UTF-8");
    if ((uint8_t)*at < 0x20 && *at != '\t')
        return refuse(reader, at, "the control character 0x%02x in a string; remove it",
                      (uint8_t)*at);
    memmove(*out, at, size);
    *out += size;
    reader->position.at += size;
    return true;
}

static bool read_string(struct reader *reader, struct span *text)
{
    char *opening = reader->position.at++, *out = reader->position.at;
    *text = span_make(out, 0);
    while (*reader->position.at != '"') {
        if (at_end(reader) || *reader->position.at == '\n' || *reader->position.at == '\r')
            return refuse(reader, opening,
                          "the string that starts here is not closed on this line; close it with "
                          "\", and write any line break in it as \\n");
        if (!read_character(reader, &out))
            return false;
    }
    text->size = (size_t)(out - (const char *)text->data);
    reader->position.at++;
    *out = '\0';
    return true;
}

/* --- numbers and words --- */

static size_t digits(const char *text)
{
    return strspn(text, "0123456789");
}

static bool is_number(const char *text, size_t size)
{
    const char *at = text + (*text == '-');
    size_t whole = digits(at);
    if (whole == 0 || (whole > 1 && *at == '0'))
        return false;
    at += whole;
    if (*at == '.') {
        if (digits(at + 1) == 0)
            return false;
        at += 1 + digits(at + 1);
    }
    if (*at == 'e' || *at == 'E') {
        at += 1 + (at[1] == '-' || at[1] == '+');
        if (digits(at) == 0)
            return false;
        at += digits(at);
    }
    return at == text + size;
}

static bool is_hidden(const struct reader *reader)
{
    return reader->inside_secret || (reader->is_secret && reader->is_secret(reader->name));
}

static bool refuse_word(const struct reader *reader, struct span word)
{
    const char *at = reader->position.at;
    int size = word.size < SHOWN_MAX ? (int)word.size : SHOWN_MAX;
    if (is_hidden(reader))
        return refuse(reader, at, "a value without quotes; put it in double quotes");
    if (strncasecmp(at, "true", word.size) == 0 || strncasecmp(at, "false", word.size) == 0)
        return refuse(reader, at, "expected true or false in lower case, got %.*s", size, at);
    return refuse(reader, at,
                  "expected a value, got %.*s; put text in double quotes, and write a number "
                  "without leading zeros",
                  size, at);
}

static bool read_word(struct reader *reader, struct json_value *value)
{
    const char *at = reader->position.at;
    size_t size = strcspn(at, " \t\r\n,:{}[]\"");
    value->text = span_make(at, size);
    if (span_equal_text(value->text, "null"))
        value->kind = JSON_IS_NULL;
    else if (span_equal_text(value->text, "true") || span_equal_text(value->text, "false"))
        value->kind = JSON_IS_BOOLEAN;
    else if (is_number(at, size))
        value->kind = JSON_IS_NUMBER;
    else
        return refuse_word(reader, value->text);
    reader->position.at += size;
    return true;
}

/* --- lists and objects --- */

static bool read_value(struct reader *reader, struct json_value *value);

static char closing(const struct reader *reader)
{
    return reader->open.opening == '{' ? '}' : ']';
}

/* Reports what was found instead of a comma or a closing bracket. `after` is the end of the
 * previous value. */
static bool refuse_separator(struct reader *reader, const struct position *after)
{
    char c = *reader->position.at;
    bool glued = reader->position.at == after->at;
    if (at_end(reader) || c == '/' || c == '#' || c == '\'')
        return refuse_character(reader, "a comma");
    if (c == '}' || c == ']')
        return refuse(reader, reader->position.at, "the %c of line %zu is closed by %c; write %c",
                      reader->open.opening, reader->open.line, c, closing(reader));
    reader->position = *after;
    const char *or_quote = glued ? ", or a \" within the string is not written as \\\"" : "";
    if (reader->open.opening == '{')
        return refuse(reader, after->at, "a comma is missing after the value of '%.*s'%s",
                      SPAN_PRINT(reader->name), or_quote);
    return refuse(reader, after->at, "a comma is missing between two values%s", or_quote);
}

/* Reads the separator after a value, and returns true if another value follows. Sets `bad` on a
 * syntax error. */
static bool next_follows(struct reader *reader, bool *bad)
{
    struct position after = reader->position;
    skip_space(reader);
    char c = *reader->position.at;
    if (c != ',' && c != closing(reader)) {
        *bad = !refuse_separator(reader, &after);
        return false;
    }
    size_t line = reader->position.line;
    reader->position.at++;
    if (c != ',')
        return false;
    skip_space(reader);
    c = *reader->position.at;
    if (c != '}' && c != ']' && c != ',')
        return true;
    *bad = !refuse(
        reader, reader->position.at,
        "%c follows the comma of line %zu; remove that comma, because JSON does not allow one %s",
        c, line, c == ',' ? "without a value" : "before a closing bracket");
    return false;
}

static bool read_name(struct reader *reader, struct json_value *member)
{
    char *at = reader->position.at;
    size_t size = strcspn(at, " \t\r\n,:={}[]\"'");
    member->line = reader->position.line;
    if (*at != '"' && size > 0 && (isalpha((unsigned char)*at) || *at == '_'))
        return refuse(reader, at, "the key %.*s is not in double quotes; write \"%.*s\"", (int)size,
                      at, (int)size, at);
    if (*at != '"')
        return refuse_character(reader, "a key in double quotes");
    if (!read_string(reader, &member->name))
        return false;
    skip_space(reader);
    if (*reader->position.at != ':')
        return at_end(reader)
                   ? refuse_end(reader)
                   : refuse(reader, reader->position.at, "expected a colon after the key '%.*s'",
                            SPAN_PRINT(member->name));
    reader->position.at++;
    skip_space(reader);
    reader->name = member->name;
    return true;
}

/* Returns a copy of `value` that the document owns, or NULL if memory runs out. */
static struct json_value *store_value(struct json_document *document,
                                      const struct json_value *value)
{
    if (!document->blocks || document->blocks->used == BLOCK_VALUES) {
        struct json_block *block = malloc(sizeof *block);
        document->out_of_memory = !block;
        if (!block)
            return NULL;
        block->previous = document->blocks;
        block->used = 0;
        document->blocks = block;
    }
    struct json_value *stored = &document->blocks->values[document->blocks->used++];
    *stored = *value;
    return stored;
}

static bool is_wanted_key(const struct reader *reader, struct span name)
{
    for (const char *const *key = reader->keys; key && *key; key++)
        if (span_equal_text(name, *key))
            return true;
    return !reader->keys;
}

/* Reads an element of an array or a member of an object. Sets `*stored` unless it is discarded. */
static bool read_child(struct reader *reader, bool has_name, struct json_value **stored)
{
    struct json_value value = {.line = reader->position.line};
    bool was_discarding = reader->discarding;
    if (has_name && !read_name(reader, &value))
        return false;
    bool discards = was_discarding || (has_name && !is_wanted_key(reader, value.name));
    reader->discarding = discards;
    if (!read_value(reader, &value))
        return false;
    reader->discarding = was_discarding;
    if (!discards)
        *stored = store_value(reader->document, &value);
    return discards || *stored;
}

static bool read_values(struct reader *reader, struct json_value *parent)
{
    struct json_value **link = &parent->first;
    bool bad = false;
    skip_space(reader);
    if (*reader->position.at == closing(reader)) {
        reader->position.at++;
        return true;
    }
    do {
        if (!read_child(reader, parent->kind == JSON_IS_OBJECT, link))
            return false;
        if (*link)
            link = &(*link)->next;
    } while (next_follows(reader, &bad));
    return !bad;
}

/* Skips to the end of an array or object that is nested too deeply to be stored. It counts brackets
 * instead of recursing, so the input cannot exhaust the stack. Only strings are validated. */
static bool skip_values(struct reader *reader)
{
    for (size_t open = 1; open > 0;) {
        struct span ignored;
        skip_space(reader);
        if (at_end(reader))
            return refuse_end(reader);
        char c = *reader->position.at;
        if (c == '"' && !read_string(reader, &ignored))
            return false;
        reader->position.at += c != '"';
        open += c == '[' || c == '{';
        open -= c == ']' || c == '}';
    }
    return true;
}

static bool read_parent(struct reader *reader, struct json_value *parent)
{
    struct bracket outer = reader->open;
    struct span name = reader->name;
    bool inside_secret = reader->inside_secret;
    reader->inside_secret = is_hidden(reader);
    reader->depth++;
    reader->open = (struct bracket){*reader->position.at++, reader->position.line};
    parent->kind = reader->open.opening == '{' ? JSON_IS_OBJECT : JSON_IS_LIST;
    if (!(reader->depth > JSON_NESTING_MAX ? skip_values(reader) : read_values(reader, parent)))
        return false;
    reader->depth--;
    reader->open = outer;
    reader->name = name;
    reader->inside_secret = inside_secret;
    return true;
}

static bool read_value(struct reader *reader, struct json_value *value)
{
    char c = *reader->position.at;
    if (c == '{' || c == '[')
        return read_parent(reader, value);
    if (c == '"') {
        value->kind = JSON_IS_STRING;
        return read_string(reader, &value->text);
    }
    bool word = isalnum((unsigned char)c) || (c && strchr("-+._~$%", c)) ||
                (c == '/' && !follows(reader, "//") && !follows(reader, "/*"));
    return word ? read_word(reader, value) : refuse_character(reader, "a value");
}

/* --- documents --- */

static bool read_root(struct reader *reader)
{
    struct json_document *document = reader->document;
    skip_space(reader);
    if (!read_child(reader, false, &document->root))
        return false;
    skip_space(reader);
    if (!strchr("/#", *reader->position.at)) /* strchr also matches the final NUL */
        document->ignored_line = reader->position.line;
    return true;
}

/* The caller has set the source and the options of `reader`. */
static bool read_document(struct reader *reader, struct json_document *document)
{
    *document = (struct json_document){.text = span_copy_text(reader->source),
                                       .text_size = reader->source.size};
    document->out_of_memory = !document->text;
    if (document->text) {
        reader->document = document;
        reader->text = document->text;
        reader->position = (struct position){document->text, 1, 0};
        bool good = read_root(reader);
        document->end = (size_t)(reader->position.at - reader->text);
        if (good)
            return true;
    }
    const struct json_document failure = {.end = document->end,
                                          .out_of_memory = document->out_of_memory};
    json_document_fini(document);
    *document = failure;
    if (failure.out_of_memory)
        buffer_append_text(reader->error, "out of memory");
    return false;
}

bool json_read(struct json_document *document, struct span text, json_is_secret *is_secret,
               struct buffer *error)
{
    struct reader reader = {.source = text, .is_secret = is_secret, .error = error};
    return read_document(&reader, document);
}

bool json_read_only(struct json_document *document, struct span text, const char *const *keys)
{
    struct reader reader = {.source = text, .keys = keys, .error = IGNORED_ERROR};
    return read_document(&reader, document);
}

void json_document_fini(struct json_document *document)
{
    if (document->text)
        explicit_bzero(document->text, document->text_size);
    free(document->text);
    while (document->blocks) {
        struct json_block *block = document->blocks;
        document->blocks = block->previous;
        free(block);
    }
    *document = (struct json_document){};
}

static bool has_nul(struct span text)
{
    return text.size > 0 && memchr(text.data, '\0', text.size);
}

const struct json_value *json_find_nul(const struct json_value *value)
{
    if (has_nul(value->name) || has_nul(value->text))
        return value;
    for (const struct json_value *child = value->first; child; child = child->next) {
        const struct json_value *found = json_find_nul(child);
        if (found)
            return found;
    }
    return NULL;
}

bool json_whole_number(const struct json_value *value, int64_t *number)
{
    const double limit = 9e18;
    if (value->kind != JSON_IS_NUMBER)
        return false;
    const char *text = (const char *)value->text.data;
    double real = strtod(text, NULL);
    if (!(real > -limit && real < limit))
        return false;
    bool whole = strcspn(text, ".eE") >= value->text.size;
    *number = whole ? strtoll(text, NULL, 10) : (int64_t)real;
    return true;
}

void json_describe(struct buffer *out, const struct json_value *value)
{
    struct span text = value->text;
    bool cut = text.size > SHOWN_MAX;
    if (cut)
        text.size = SHOWN_MAX;
    switch (value->kind) {
    case JSON_IS_STRING:
        buffer_append_text(out, "the string \"");
        buffer_append_readable(out, text);
        buffer_append_text(out, cut ? "...\"" : "\"");
        break;
    case JSON_IS_NUMBER:
        buffer_printf(out, "the number %.*s", SPAN_PRINT(text));
        break;
    case JSON_IS_BOOLEAN:
    case JSON_IS_NULL:
        buffer_append_span(out, text);
        break;
    case JSON_IS_LIST:
        buffer_append_text(out, "a list");
        break;
    case JSON_IS_OBJECT:
        buffer_append_text(out, "an object");
        break;
    }
}
