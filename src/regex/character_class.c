/* Character classes: sorted ranges, and a PCRE2 class for whatever needs Unicode's tables.
 *
 * Before version 10.45, PCRE2 compiles a case-insensitive range by looking up each of its code
 * points, which takes milliseconds for a wide one. It therefore gets only those parts of a range in
 * which characters can have another case, and gets each of them once. */
#include "character_class.h"

#include "array.h"

#include <assert.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

struct code_range {
    uint32_t first, last;
};

/* Beyond ASCII, every character that has another case is in one of these ranges, as of Unicode 16.
 * test_character_class.c compares them with the tables of the installed PCRE2. */
static const struct code_range cased_ranges[] = {
    {0xb5, 0x2af},      /* Latin */
    {0x345, 0x58f},     /* Greek, Cyrillic, Armenian */
    {0x10a0, 0x10ff},   /* Georgian */
    {0x13a0, 0x13ff},   /* Cherokee */
    {0x1c80, 0x1cbf},   /* Cyrillic, Georgian */
    {0x1d00, 0x1fff},   /* Latin, Greek */
    {0x2100, 0x218f},   /* letterlike symbols, Roman numerals */
    {0x24b6, 0x24e9},   /* circled letters */
    {0x2c00, 0x2d2f},   /* Glagolitic, Latin, Coptic, Georgian */
    {0xa640, 0xa69f},   /* Cyrillic */
    {0xa720, 0xa7ff},   /* Latin */
    {0xab30, 0xabbf},   /* Latin, Cherokee */
    {0xfb00, 0xfb17},   /* ligatures */
    {0xff21, 0xff5a},   /* fullwidth letters */
    {0x10400, 0x104ff}, /* Deseret, Osage */
    {0x10570, 0x105bf}, /* Vithkuqi */
    {0x10c80, 0x10d8f}, /* Old Hungarian, Garay */
    {0x118a0, 0x118df}, /* Warang Citi */
    {0x16e40, 0x16edf}, /* Medefaidrin, and Beria Erfe of Unicode 17 */
    {0x1e900, 0x1e943}, /* Adlam */
};

/* ASCII is folded here, so that most patterns never need PCRE2. */
static const struct {
    struct code_range letters;
    uint32_t other_case; /* of the first letter */
} ascii_cases[] = {
    {{'A', 'Z'}, 'a'},    {{'a', 'z'}, 'A'},         {{'S', 'S'}, LONG_S},
    {{'s', 's'}, LONG_S}, {{'K', 'K'}, KELVIN_SIGN}, {{'k', 'k'}, KELVIN_SIGN},
};

/* --- ranges --- */

/* Returns false if the ranges have nothing in common. */
static bool intersect(struct code_range a, struct code_range b, struct code_range *common)
{
    common->first = a.first > b.first ? a.first : b.first;
    common->last = a.last < b.last ? a.last : b.last;
    return common->first <= common->last;
}

static int compare_ranges(const void *left, const void *right)
{
    const struct code_range *a = left, *b = right;
    return (a->first > b->first) - (a->first < b->first);
}

/* Sorts the ranges, and merges those that overlap. */
static void merge_ranges(struct code_ranges *ranges)
{
    if (ranges->count < 2)
        return;
    qsort(ranges->items, ranges->count, sizeof *ranges->items, compare_ranges);
    size_t kept = 1;
    for (size_t i = 1; i < ranges->count; i++) {
        struct code_range *previous = &ranges->items[kept - 1], next = ranges->items[i];
        if (next.first > previous->last)
            ranges->items[kept++] = next;
        else if (next.last > previous->last)
            previous->last = next.last;
    }
    ranges->count = kept;
}

/* The ranges must have been merged. */
static bool ranges_contain(const struct code_ranges *ranges, uint32_t code)
{
    size_t low = 0, high = ranges->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (code < ranges->items[middle].first)
            high = middle;
        else if (code > ranges->items[middle].last)
            low = middle + 1;
        else
            return true;
    }
    return false;
}

/* --- drafts --- */

void class_draft_init(struct class_draft *draft, bool negated)
{
    *draft = (struct class_draft){.negated = negated};
    buffer_init(&draft->properties, SIZE_MAX); /* the size of the pattern limits it */
}

void class_draft_fini(struct class_draft *draft)
{
    free(draft->ranges.items);
    free(draft->folded.items);
    buffer_fini(&draft->properties);
    *draft = (struct class_draft){};
}

static void append_range(struct class_draft *draft, struct code_ranges *ranges,
                         struct code_range range)
{
    if (!array_append(&ranges->items, &ranges->count, &range, sizeof range))
        draft->failed = true;
}

static void add_other_cases(struct class_draft *draft, struct code_range range)
{
    struct code_range part;
    for (size_t i = 0; i < sizeof ascii_cases / sizeof *ascii_cases; i++) {
        if (!intersect(range, ascii_cases[i].letters, &part))
            continue;
        uint32_t first = ascii_cases[i].other_case + (part.first - ascii_cases[i].letters.first);
        uint32_t last = first + (part.last - part.first);
        append_range(draft, &draft->ranges, (struct code_range){first, last});
    }
    for (size_t i = 0; i < sizeof cased_ranges / sizeof *cased_ranges; i++)
        if (intersect(range, cased_ranges[i], &part))
            append_range(draft, &draft->folded, part);
}

void class_draft_add_range(struct class_draft *draft, uint32_t first, uint32_t last, bool fold)
{
    assert(first <= last && last <= CODE_POINT_MAX);
    const struct code_range range = {first, last};
    append_range(draft, &draft->ranges, range);
    if (fold)
        add_other_cases(draft, range);
}

void class_draft_add_property(struct class_draft *draft, const char *prefix, struct span name,
                              bool negated)
{
    if (!buffer_printf(&draft->properties, "\\%c{%s%.*s}", negated ? 'P' : 'p', prefix,
                       SPAN_PRINT(name)))
        draft->failed = true;
}

uint32_t class_draft_finish(struct class_draft *draft)
{
    merge_ranges(&draft->ranges);
    merge_ranges(&draft->folded);
    uint32_t lookups = 0;
    for (size_t i = 0; i < draft->folded.count; i++)
        lookups += draft->folded.items[i].last - draft->folded.items[i].first;
    return lookups;
}

/* --- compiled classes --- */

enum membership { UNKNOWN, OUTSIDE, INSIDE };

struct character_class {
    struct code_ranges ranges;
    pcre2_code *code; /* matches further characters; NULL if there are none */
    bool negated;
    uint8_t ascii[ASCII_MAX + 1]; /* enum membership, by code point */
    /* The last non-ASCII character that was tested, or 0. A repeat such as \pL{1,60} tests the same
     * character against the same class once for each live state. */
    uint32_t last_code;
    uint8_t last_membership;
};

void character_classes_fini(struct character_classes *classes)
{
    for (size_t i = 0; i < classes->count; i++) {
        free(classes->items[i].ranges.items);
        pcre2_code_free(classes->items[i].code);
    }
    free(classes->items);
    pcre2_match_data_free(classes->match_data);
    *classes = (struct character_classes){};
}

/* Compiles the draft's properties and folded ranges. Returns NULL, or why that failed. */
static const char *compile_with_pcre2(struct character_classes *classes,
                                      const struct class_draft *draft, pcre2_code **code)
{
    const struct code_ranges *folded = &draft->folded;
    BUFFER(text, SIZE_MAX);
    buffer_append_u8(&text, '[');
    buffer_append_span(&text, buffer_span(&draft->properties));
    for (size_t i = 0; i < folded->count; i++)
        buffer_printf(&text, "\\x{%x}-\\x{%x}", folded->items[i].first, folded->items[i].last);
    buffer_append_u8(&text, ']');
    if (!classes->match_data)
        classes->match_data = pcre2_match_data_create(1, NULL);
    if (text.failed || !classes->match_data)
        return "out of memory";
    int failure;
    PCRE2_SIZE offset;
    uint32_t options = PCRE2_UTF | PCRE2_ANCHORED | (folded->count > 0 ? PCRE2_CASELESS : 0);
    *code = pcre2_compile(text.data, text.size, options, &failure, &offset, NULL);
    if (*code)
        return NULL;
    if (failure == PCRE2_ERROR_PATTERN_TOO_LARGE)
        return "expression too large";
    return failure == PCRE2_ERROR_HEAP_FAILED ? "out of memory" : "invalid character class range";
}

const char *character_classes_add(struct character_classes *classes, struct class_draft *draft,
                                  uint32_t *index)
{
    if (draft->failed)
        return "out of memory";
    struct character_class added = {.ranges = draft->ranges, .negated = draft->negated};
    if (draft->properties.size > 0 || draft->folded.count > 0) {
        const char *reason = compile_with_pcre2(classes, draft, &added.code);
        if (reason)
            return reason;
    }
    *index = (uint32_t)classes->count;
    if (!array_append(&classes->items, &classes->count, &added, sizeof added)) {
        pcre2_code_free(added.code);
        return "out of memory";
    }
    draft->ranges = (struct code_ranges){};
    return NULL;
}

/* Returns UNKNOWN if memory runs out. */
static enum membership look_up(const struct character_classes *classes,
                               const struct character_class *class, uint32_t code, struct span utf8)
{
    bool listed = ranges_contain(&class->ranges, code);
    if (!listed && class->code) {
        int result = pcre2_match(class->code, utf8.data, utf8.size, 0, PCRE2_NO_UTF_CHECK,
                                 classes->match_data, NULL);
        if (result < 0 && result != PCRE2_ERROR_NOMATCH)
            return UNKNOWN;
        listed = result >= 0;
    }
    return listed != class->negated ? INSIDE : OUTSIDE;
}

int character_classes_match(struct character_classes *classes, uint32_t index, uint32_t code,
                            struct span utf8)
{
    assert(index < classes->count);
    struct character_class *class = &classes->items[index];
    if (code > ASCII_MAX && code != class->last_code) {
        class->last_code = code;
        class->last_membership = UNKNOWN;
    }
    uint8_t *cached = code <= ASCII_MAX ? &class->ascii[code] : &class->last_membership;
    if (*cached == UNKNOWN)
        *cached = (uint8_t)look_up(classes, class, code, utf8);
    return *cached == UNKNOWN ? -1 : *cached == INSIDE;
}
