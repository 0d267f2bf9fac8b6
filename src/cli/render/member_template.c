/* A template is a list of parts: pieces of text, values, and the marks of a block. A block can't
 * have another one inside, so a part has at most one member that it is about. */
#include "member_template.h"

#include "array.h"
#include "json_reader.h"
#include "members_output.h"
#include "readable_text.h"
#include "words.h"

#include <assert.h>
#include <stdlib.h>

enum part_kind { PART_TEXT, PART_VALUE, PART_EACH, PART_BETWEEN, PART_ELSE, PART_END };

enum field {
    FIELD_NAME,
    FIELD_IP,
    FIELD_HOST,
    FIELD_PORT,
    FIELD_ADDRESS,
    FIELD_STATUS,
    FIELD_TAG,
    FIELD_COUNT,
    FIELD_NUMBER, /* of the block's members; no condition can be about it */
};

static const char *const field_names[FIELD_COUNT] = {"name",    "ip",     "host", "port",
                                                     "address", "status", "tag."};

struct part {
    enum part_kind kind;
    enum field field;   /* of a value */
    struct span text;   /* of a text; of each: the conditions; of a tag: its key */
    struct span absent; /* of a tag: the value for members without it */
    size_t line;
};

struct member_template {
    struct part *parts; /* owned */
    size_t count;
};

/* --- words --- */

static const char blanks[] = " \t\r\n";

/* "name" or "tag.KEY"; FIELD_COUNT: neither. */
static enum field find_field(struct span word, struct span *key)
{
    if (span_starts_with(word, "tag.") && word.size > strlen("tag.")) {
        *key = span_from(word, strlen("tag."));
        return FIELD_TAG;
    }
    enum field field = FIELD_NAME;
    while (field < FIELD_TAG && !span_equal_text(word, field_names[field]))
        field++;
    return field < FIELD_TAG ? field : FIELD_COUNT;
}

/* "status!=left" has the operator "!=", "status=left" the operator "="; false: it has none. */
static bool split_condition(struct span word, struct span *left, struct span *right, bool *equal)
{
    const uint8_t *sign = word.size > 0 ? memchr(word.data, '=', word.size) : NULL;
    if (!sign)
        return false;
    size_t place = (size_t)(sign - word.data);
    *equal = place == 0 || word.data[place - 1] != '!';
    *left = span_make(word.data, *equal ? place : place - 1);
    *right = span_from(word, place + 1);
    return true;
}

/* --- reading a template --- */

struct template_reader {
    struct member_template *template;
    const uint8_t *start; /* of the whole template */
    struct span text;     /* what is left */
    size_t line;
    size_t block_line;      /* of the open block; 0: none is open */
    enum part_kind section; /* the last mark of that block */
    struct buffer *error;
};

static bool refuse(const struct template_reader *reader, struct span word, const char *rule)
{
    buffer_printf(reader->error, "line %zu: ", reader->line);
    buffer_append_quoted(reader->error, word);
    return buffer_refuse(reader->error, " %s", rule);
}

static bool add(struct template_reader *reader, struct part part)
{
    struct member_template *template = reader->template;
    if (template->count == TEMPLATE_PARTS_MAX)
        return refuse(reader, part.text,
                      "is one word or text too much; a template has at most "
                      "65,536");
    part.line = reader->line;
    return array_append(&template->parts, &template->count, &part, sizeof part) ||
           buffer_refuse(reader->error, "out of memory");
}

/* NULL when the members can have this value, else what is wrong with it. */
static const char *find_fault(enum field field, struct span value)
{
    /* No member of a list has the last one, so all of them meet status!=none. */
    static const char *const statuses[] = {"alive", "leaving", "left", "failed", "none"};
    if (value.size > 1 && (value.data[0] == '"' || value.data[0] == '\'') &&
        value.data[value.size - 1] == value.data[0])
        return "has quotes, which would have to be in the value; write it without them";
    if (value.size > 0 && value.data[0] == '=')
        return "has one = too many; write KEY=VALUE";
    if (field != FIELD_STATUS)
        return NULL;
    for (size_t i = 0; i < sizeof statuses / sizeof statuses[0]; i++)
        if (span_equal_text(value, statuses[i]))
            return NULL;
    return "is no status of members; there are alive, leaving, left and failed";
}

static bool read_conditions(struct template_reader *reader, struct span conditions)
{
    for (struct span rest = conditions, word; (word = take_word(&rest)).size > 0;) {
        struct span left = SPAN_EMPTY, right, key;
        bool equal, good = split_condition(word, &left, &right, &equal);
        enum field field = find_field(left, &key);
        if (!good || field == FIELD_COUNT)
            return refuse(reader, word,
                          "is no condition; write one as status=alive, tag.KEY=VALUE "
                          "or name!=VALUE, without blanks");
        const char *fault = find_fault(field, right);
        if (fault)
            return refuse(reader, word, fault);
    }
    return true;
}

static bool refuse_value(const struct template_reader *reader, struct span word)
{
    static const char *const words[] = {"name",   "ip",   "host",    "port", "address", "status",
                                        "number", "each", "between", "else", "end",     "tag.KEY"};
    struct nearest_word nearest;
    nearest_word_init(&nearest, word);
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        nearest_word_try(&nearest, span_text(words[i]));
    if (nearest.found.size > 0) {
        refuse(reader, word, "is no word of templates; did you mean ");
        return buffer_printf(reader->error, "%.*s", SPAN_PRINT(nearest.found)) && false;
    }
    return refuse(reader, word,
                  "is no word of templates; there are name, ip, host, port, address, status, "
                  "number, tag.KEY, each, between, else and end");
}

static bool read_value(struct template_reader *reader, struct span word, struct span rest)
{
    struct part part = {.kind = PART_VALUE};
    part.field = span_equal_text(word, "number") ? FIELD_NUMBER : find_field(word, &part.text);
    if (part.field == FIELD_COUNT)
        return refuse_value(reader, word);
    if (reader->block_line == 0 || reader->section == PART_ELSE)
        return refuse(reader, word,
                      "is about a member, and stands between {{each}} and {{end}} "
                      "or {{else}} only");
    if (rest.size > 0 && part.field == FIELD_TAG && span_equal_text(take_word(&rest), "or"))
        part.absent = span_trim_start(rest, blanks);
    else if (rest.size > 0)
        return refuse(reader, rest, "is too much; only a tag may have more: {{tag.KEY or VALUE}}");
    return add(reader, part);
}

/* The marks of a block, in their order. */
static bool read_mark(struct template_reader *reader, enum part_kind kind, struct span word,
                      struct span rest)
{
    if (kind == PART_EACH && reader->block_line > 0)
        return refuse(reader, word, "within another {{each}}; write {{end}} first");
    if (kind != PART_EACH && (reader->block_line == 0 || kind <= reader->section))
        return refuse(reader, word,
                      "is out of place; a block is {{each}}, {{between}}, {{else}} "
                      "and {{end}}, in this order");
    if (kind != PART_EACH && rest.size > 0)
        return refuse(reader, rest, "is too much: this word stands alone");
    reader->block_line = kind == PART_END    ? 0
                         : kind == PART_EACH ? reader->line
                                             : reader->block_line;
    reader->section = kind;
    return (kind != PART_EACH || read_conditions(reader, rest)) &&
           add(reader, (struct part){.kind = kind, .text = rest});
}

static enum part_kind find_mark(struct span word)
{
    static const char *const marks[] = {
        [PART_EACH] = "each", [PART_BETWEEN] = "between", [PART_ELSE] = "else", [PART_END] = "end"};
    for (enum part_kind kind = PART_EACH; kind <= PART_END; kind++)
        if (span_equal_text(word, marks[kind]))
            return kind;
    return PART_VALUE;
}

/* The blanks at the end of `before`, back to its last newline; SIZE_MAX when there is more. */
static size_t indentation(struct span before)
{
    size_t size = 0;
    while (size < before.size && before.data[before.size - 1 - size] != '\n')
        if (!byte_is_one_of(before.data[before.size - 1 - size++], blanks))
            return SIZE_MAX;
    return size;
}

/* The rest of the line after a mark, with its newline; SIZE_MAX when there is more than blanks. */
static size_t line_end(struct span after)
{
    size_t size = 0;
    while (size < after.size && after.data[size] != '\n')
        if (!byte_is_one_of(after.data[size++], blanks))
            return SIZE_MAX;
    return size < after.size ? size + 1 : size;
}

/* One text, and the braces after it. */
static bool read_part(struct template_reader *reader)
{
    const uint8_t *open = memmem(reader->text.data, reader->text.size, "{{", 2);
    struct span text =
        open ? span_make(reader->text.data, (size_t)(open - reader->text.data)) : reader->text;
    struct span after = open ? span_from(reader->text, text.size + 2) : SPAN_EMPTY;
    const uint8_t *close = after.size > 0 ? memmem(after.data, after.size, "}}", 2) : NULL;
    if (!open) {
        reader->text = SPAN_EMPTY;
        return text.size == 0 || add(reader, (struct part){.text = text});
    }
    if (!close) {
        reader->line += count_lines(text);
        return refuse(reader, span_text("{{"), "has no }} after it");
    }
    struct span inside = span_make(after.data, (size_t)(close - after.data)), rest = inside;
    after = span_from(after, inside.size + 2);
    struct span word = take_word(&rest);
    rest = span_trim(rest, blanks);
    enum part_kind kind = find_mark(word);
    size_t before = indentation(span_make(reader->start, (size_t)(open - reader->start)));
    size_t behind = line_end(after);
    size_t lines = count_lines(text) + count_lines(inside);
    if (kind != PART_VALUE && before != SIZE_MAX && behind != SIZE_MAX) {
        text.size -= before;
        lines += count_lines(span_make(after.data, behind));
        after = span_from(after, behind);
    }
    if (text.size > 0 && !add(reader, (struct part){.text = text}))
        return false;
    reader->line += count_lines(text);
    if (!(kind == PART_VALUE ? read_value(reader, word, rest)
                             : read_mark(reader, kind, word, rest)))
        return false;
    reader->line += lines - count_lines(text);
    reader->text = after;
    return true;
}

struct member_template *member_template_new(struct span text, struct buffer *error)
{
    struct template_reader reader = {.start = text.data, .text = text, .line = 1, .error = error};
    reader.template = allocate_or_refuse(sizeof *reader.template, error);
    if (!reader.template)
        return NULL;
    bool good = true;
    while (good && reader.text.size > 0)
        good = read_part(&reader);
    if (good && reader.block_line > 0) {
        reader.line = reader.block_line;
        good = refuse(&reader, span_text("each"), "has no {{end}}");
    }
    if (good)
        return reader.template;
    member_template_free(reader.template);
    return NULL;
}

void member_template_free(struct member_template *template)
{
    if (template)
        free(template->parts);
    free(template);
}

/* --- values --- */

static bool is_plain(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c && strchr("_.:-", c));
}

static void append_escaped(struct buffer *out, struct span value, enum template_escape escape)
{
    size_t start = out->size;
    if (escape == ESCAPE_NOTHING) {
        buffer_append_span(out, value);
    } else if (escape == ESCAPE_TEXT) {
        buffer_append_readable(out, value);
    } else if (escape == ESCAPE_JSON) { /* its quotes are the template's */
        json_append_string(out, value);
        if (!out->failed) {
            memmove(out->data + start, out->data + start + 1, out->size - start - 2);
            buffer_truncate(out, out->size - 2);
        }
    } else {
        for (size_t i = 0; i < value.size; i++)
            buffer_append_u8(out, is_plain(value.data[i]) ? value.data[i] : '_');
    }
}

/* False: the member has no such tag. */
static bool find_tag(const struct rpc_member *member, struct span key, struct span *value)
{
    struct rpc_walker walker;
    struct span found;
    if (rpc_map_open(&walker, member->tags))
        while (rpc_map_next(&walker, &found, value))
            if (span_equal(found, key))
                return true;
    *value = SPAN_EMPTY;
    return false;
}

static void append_field(struct buffer *out, const struct rpc_member *member,
                         const struct part *part, enum template_escape escape)
{
    enum field field = part->field;
    struct span value = SPAN_EMPTY;
    if (field == FIELD_IP)
        member_append_ip(out, member);
    else if (field == FIELD_HOST)
        member_append_host(out, member);
    else if (field == FIELD_PORT)
        buffer_printf(out, "%u", member->port);
    else if (field == FIELD_ADDRESS)
        member_append_address(out, member);
    else if (field == FIELD_TAG && !find_tag(member, part->text, &value))
        buffer_append_span(out, part->absent); /* the template's own text */
    else
        append_escaped(out,
                       field == FIELD_TAG    ? value
                       : field == FIELD_NAME ? member->name
                                             : member->status,
                       escape);
}

/* --- conditions --- */

static bool matches(const struct rpc_member *member, struct span word, bool *about_status)
{
    struct span left, right;
    struct part part = {.kind = PART_VALUE};
    bool equal;
    if (!split_condition(word, &left, &right, &equal))
        return false;
    part.field = find_field(left, &part.text);
    *about_status = *about_status || part.field == FIELD_STATUS;
    BUFFER(value, RENDERED_SIZE_MAX);
    append_field(&value, member, &part, ESCAPE_NOTHING);
    return span_equal(buffer_span(&value), right) == equal;
}

static bool is_wanted(const struct rpc_member *member, struct span conditions)
{
    bool about_status = false, wanted = true;
    for (struct span word; wanted && (word = take_word(&conditions)).size > 0;)
        wanted = matches(member, word, &about_status);
    return wanted && (about_status || span_equal_text(member->status, "alive"));
}

/* --- rendering --- */

struct rendering {
    const struct member_template *template;
    const struct member_list *list;
    enum template_escape escape;
    struct buffer *out;
};

/* Writes up to the next mark, and returns its place. `number` is the member's in its block. */
static size_t write_section(const struct rendering *rendering, size_t place,
                            const struct rpc_member *member, size_t number)
{
    const struct member_template *template = rendering->template;
    for (; place < template->count; place++) {
        const struct part *part = &template->parts[place];
        if (part->kind == PART_TEXT) {
            buffer_append_span(rendering->out, part->text);
        } else if (part->kind == PART_VALUE && part->field == FIELD_NUMBER) {
            buffer_printf(rendering->out, "%zu", number);
        } else if (part->kind == PART_VALUE) {
            assert(member); /* the reader takes values only there */
            append_field(rendering->out, member, part, rendering->escape);
        } else {
            break;
        }
    }
    return place;
}

static size_t find_section(const struct member_template *template, size_t place)
{
    while (template->parts[place].kind < PART_EACH)
        place++;
    return place;
}

/* Writes the block that begins at this place; returns where the text after it begins. */
static size_t write_block(const struct rendering *rendering, size_t each)
{
    const struct member_template *template = rendering->template;
    size_t between = find_section(template, each + 1), other = between;
    if (template->parts[between].kind == PART_BETWEEN)
        other = find_section(template, between + 1);
    size_t end =
        template->parts[other].kind == PART_ELSE ? find_section(template, other + 1) : other;
    size_t written = 0;
    for (size_t i = 0; i < rendering->list->count; i++) {
        const struct rpc_member *member = &rendering->list->members[i];
        if (!is_wanted(member, template->parts[each].text))
            continue;
        if (written++ > 0 && template->parts[between].kind == PART_BETWEEN)
            write_section(rendering, between + 1, member, written);
        write_section(rendering, each + 1, member, written);
    }
    if (written == 0 && template->parts[other].kind == PART_ELSE)
        write_section(rendering, other + 1, NULL, 0);
    return end + 1;
}

bool member_template_render(const struct member_template *template, const struct member_list *list,
                            enum template_escape escape, struct buffer *out)
{
    const struct rendering rendering = {template, list, escape, out};
    for (size_t place = 0; place < template->count;) {
        place = write_section(&rendering, place, NULL, 0);
        if (place < template->count)
            place = write_block(&rendering, place);
    }
    return !out->failed;
}
