/* The character classes of one regular expression, such as [a-z], \pL or a case-insensitive "k".
 *
 * A class is a sorted list of ranges. Unicode properties, and the other cases of letters beyond
 * ASCII, need large tables, so PCRE2 evaluates those. It only ever sees one class and one character
 * at a time, so it has nothing to backtrack over. Results for ASCII are cached, which makes the
 * common case a table lookup. */
#ifndef NODE_CHARACTER_CLASS_H
#define NODE_CHARACTER_CLASS_H

#include "buffer.h"

enum {
    ASCII_MAX = 0x7f,
    CODE_POINT_MAX = 0x10ffff,
    /* The only characters beyond ASCII that are another case of an ASCII letter. */
    LONG_S = 0x17f,
    KELVIN_SIGN = 0x212a,
};

/* --- a class that is being parsed --- */

struct code_ranges {
    struct code_range *items; /* owned */
    size_t count;
};

/* The fields are private. If memory runs out, character_classes_add reports it. */
struct class_draft {
    struct code_ranges ranges;
    struct code_ranges folded; /* those parts of `ranges` whose other cases PCRE2 has to find */
    struct buffer properties;
    bool negated, failed;
};

/* A negated class has every character that is not added to it. */
void class_draft_init(struct class_draft *draft, bool negated);
/* Accepts a zeroed struct, and leaves one. */
void class_draft_fini(struct class_draft *draft);

/* Adds the code points from `first` to `last`, and with `fold` their other cases too. */
void class_draft_add_range(struct class_draft *draft, uint32_t first, uint32_t last, bool fold);

/* Adds the characters that have, or lack, a Unicode property. `prefix` and `name` together are its
 * name in PCRE2. */
void class_draft_add_property(struct class_draft *draft, const char *prefix, struct span name,
                              bool negated);

/* Call this once, at the end. Returns the work of compiling the class: how many characters PCRE2
 * will look up, not counting the first of each range. That is a few thousand at most. */
uint32_t class_draft_finish(struct class_draft *draft);

/* --- compiled classes --- */

struct character_class;

/* A zeroed struct is an empty table. The fields are private. */
struct character_classes {
    struct character_class *items; /* owned */
    size_t count;
    void *match_data; /* PCRE2's scratch space, shared by all classes; owned */
};

void character_classes_fini(struct character_classes *classes);

/* Compiles a finished draft, and stores its index in `*index`. Returns NULL, or a static message
 * that says why it failed. Either way, the draft is then only good for class_draft_fini. */
const char *character_classes_add(struct character_classes *classes, struct class_draft *draft,
                                  uint32_t *index);

/* Returns 1 if the class contains the character, 0 if not, and -1 if memory runs out. `code` is its
 * code point and `utf8` its valid encoding. */
int character_classes_match(struct character_classes *classes, uint32_t index, uint32_t code,
                            struct span utf8);

#endif
