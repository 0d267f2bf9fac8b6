/* The character classes of one regular expression, such as [a-z], \pL or a case-insensitive "k".
 *
 * Unicode properties and case folding need large tables, so PCRE2 evaluates the classes. It only
 * ever sees one class and one character at a time, so it has nothing to backtrack over. Results for
 * ASCII are cached, which makes the common case a table lookup. */
#ifndef NODE_CHARACTER_CLASS_H
#define NODE_CHARACTER_CLASS_H

#include "span.h"

struct character_class;

/* A zeroed struct is an empty table. The fields are private. */
struct character_classes {
    struct character_class *items; /* owned */
    size_t count;
    void *match_data; /* PCRE2's scratch space, shared by all classes; owned */
};

void character_classes_fini(struct character_classes *classes);

/* Compiles `text`, a bracket expression in PCRE2 syntax, and stores its index in `*index`. `fold`
 * makes it case-insensitive. Returns NULL, or a static message that says why it failed. */
const char *character_classes_add(struct character_classes *classes, struct span text, bool fold,
                                  uint32_t *index);

/* Returns 1 if the class contains the character, 0 if not, and -1 if memory runs out. `code` is its
 * code point and `utf8` its valid encoding. */
int character_classes_match(struct character_classes *classes, uint32_t index, uint32_t code,
                            struct span utf8);

#endif
