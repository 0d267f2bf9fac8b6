/* A template is a list of parts: pieces of text, values, and the marks of a block. A block can't
 * have another one inside, so a part has at most one member that it is about. */
#include "member_template.h"

#include "array.h"
#include "client_requests.h"
#include "json_output.h"
#include "member_index.h"
#include "readable_text.h"
#include "words.h"

#include <assert.h>
#include <stdlib.h>

enum part_kind { PART_TEXT, PART_VALUE, PART_NUMBER, PART_EACH, PART_BETWEEN, PART_ELSE, PART_END };

struct part {
    enum part_kind kind;
    enum member_field field; /* of a PART_VALUE */
    struct span text;        /* the literal of a PART_TEXT, or the key of a tag */
    struct span fallback;    /* of a tag: the value for members without it */
    /* The conditions of a PART_EACH, as a range of the template's array. */
    size_t first_condition, condition_count;
};

struct member_template {
    struct part *parts; /* owned */
    size_t count;
    struct member_condition *conditions; /* owned; those of all blocks */
    size_t condition_count;
};

/* --- parsing --- */

static const char blanks[] = " \t\r\n";

/* Parses "name", "tag.KEY" and so on. Returns false if `word` names no field. */
static bool parse_field(struct span word, enum member_field *field, struct span *key)
{
    static const char *const names[FIELD_TAG] = {"name", "ip", "host", "port", "address", "status"};
    for (*field = FIELD_NAME; *field < FIELD_TAG; ++*field)
        if (span_equal_text(word, names[*field]))
            return true;
    return span_cut_start(word, "tag.", key) && key->size > 0;
}

/* Parses "FIELD=VALUE" or "FIELD!=VALUE". */
static bool parse_condition(struct span word, struct member_condition *condition)
{
    const uint8_t *sign = memchr(word.data, '=', word.size);
    if (!sign)
        return false;
    size_t offset = (size_t)(sign - word.data);
    bool negated = offset > 0 && word.data[offset - 1] == '!';
    *condition =
        (struct member_condition){.value = span_from(word, offset + 1), .negated = negated};
    return parse_field(span_make(word.data, offset - negated), &condition->field, &condition->key);
}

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
    return array_append(&template->parts, &template->count, &part, sizeof part) ||
           buffer_refuse(reader->error, "out of memory");
}

/* NULL when the members can have this value, else what is wrong with it. */
static const char *find_fault(enum member_field field, struct span value)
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

static bool add_condition(struct template_reader *reader, struct member_condition condition)
{
    struct member_template *template = reader->template;
    return array_append(&template->conditions, &template->condition_count, &condition,
                        sizeof condition) ||
           buffer_refuse(reader->error, "out of memory");
}

/* Parses the conditions of the block that `each` opens. Without a condition on the status, a block
 * selects live members only. */
static bool read_conditions(struct template_reader *reader, struct part *each)
{
    const struct member_condition alive = {.field = FIELD_STATUS, .value = span_text("alive")};
    bool has_status = false;
    each->first_condition = reader->template->condition_count;
    for (struct span rest = each->text, word; (word = take_word(&rest)).size > 0;) {
        struct member_condition condition;
        if (!parse_condition(word, &condition))
            return refuse(reader, word,
                          "is no condition; write one as status=alive, tag.KEY=VALUE "
                          "or name!=VALUE, without blanks");
        const char *fault = find_fault(condition.field, condition.value);
        if (fault)
            return refuse(reader, word, fault);
        if (!add_condition(reader, condition))
            return false;
        has_status = has_status || condition.field == FIELD_STATUS;
    }
    if (!has_status && !add_condition(reader, alive))
        return false;
    each->condition_count = reader->template->condition_count - each->first_condition;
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
    struct part part = {.kind = span_equal_text(word, "number") ? PART_NUMBER : PART_VALUE};
    if (part.kind == PART_VALUE && !parse_field(word, &part.field, &part.text))
        return refuse_value(reader, word);
    if (reader->block_line == 0 || reader->section == PART_ELSE)
        return refuse(reader, word,
                      "is about a member, and stands between {{each}} and {{end}} "
                      "or {{else}} only");
    if (rest.size > 0 && part.field == FIELD_TAG && span_equal_text(take_word(&rest), "or"))
        part.fallback = span_trim_start(rest, blanks);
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
    struct part part = {.kind = kind, .text = rest};
    return (kind != PART_EACH || read_conditions(reader, &part)) && add(reader, part);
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
    if (!template)
        return;
    free(template->parts);
    free(template->conditions);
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
    if (escape == ESCAPE_TEXT) {
        buffer_append_readable(out, value);
    } else if (escape == ESCAPE_JSON) {
        json_append_escaped(out, value); /* the template supplies the quotes */
    } else {
        for (size_t i = 0; i < value.size; i++)
            buffer_append_u8(out, is_plain(value.data[i]) ? value.data[i] : '_');
    }
}

static void append_value(struct buffer *out, const struct rpc_member *member,
                         const struct part *part, enum template_escape escape)
{
    struct span value;
    if (part->field == FIELD_NAME)
        append_escaped(out, member->name, escape);
    else if (part->field == FIELD_STATUS)
        append_escaped(out, member->status, escape);
    else if (part->field != FIELD_TAG)
        member_append_field(out, member, part->field); /* addresses and ports need no escaping */
    else if (member_find_tag(member, part->text, &value))
        append_escaped(out, value, escape);
    else
        buffer_append_span(out, part->fallback); /* written by the template's author */
}

/* --- rendering --- */

struct rendering {
    const struct member_template *template;
    const struct member_list *list;
    const struct member_index *index;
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
        } else if (part->kind == PART_NUMBER) {
            buffer_printf(rendering->out, "%zu", number);
        } else if (part->kind == PART_VALUE) {
            assert(member); /* the reader takes values only there */
            append_value(rendering->out, member, part, rendering->escape);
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
    const struct part *block = &template->parts[each];
    const struct member_condition *conditions = &template->conditions[block->first_condition];
    /* A block with nothing to repeat only needs to know whether any member matches. */
    bool is_empty = between == each + 1 && other <= between + 1;
    size_t written = 0;
    for (size_t i = 0; !rendering->out->failed && !(is_empty && written > 0); i++) {
        i = member_index_next(rendering->index, conditions, block->condition_count, i);
        if (i == rendering->list->count)
            break;
        const struct rpc_member *member = &rendering->list->members[i];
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
    SCOPED(member_index_fini) struct member_index index;
    if (!member_index_init(&index, list))
        return false;
    const struct rendering rendering = {template, list, &index, escape, out};
    for (size_t place = 0; place < template->count;) {
        place = write_section(&rendering, place, NULL, 0);
        if (place < template->count)
            place = write_block(&rendering, place);
    }
    return !out->failed;
}
