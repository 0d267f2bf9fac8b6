/* Templates of `serf render`: text with words in double braces.
 *
 *     {{each tag.role=web}}            repeated for each member that is alive and has this tag
 *     server {{name}} {{host}}:{{tag.port or 80}}
 *     {{between}},                     only between two members
 *     {{else}}                         instead, if there is no such member
 *     {{end}}
 *
 * A value can't leave its place: it is escaped for the file that it lands in. A line that has only
 * one of each, between, else and end leaves no line behind. */
#ifndef CLI_MEMBER_TEMPLATE_H
#define CLI_MEMBER_TEMPLATE_H

#include "member_list.h"

enum {
    TEMPLATE_SIZE_MAX = 1024 * 1024,
    TEMPLATE_PARTS_MAX = 64 * 1024,
    RENDERED_SIZE_MAX = 64 * 1024 * 1024,
};

enum template_escape {
    ESCAPE_WORD, /* letters, digits and "_", ".", ":", "-"; anything else becomes "_" */
    ESCAPE_JSON, /* for a place between double quotes, in YAML, too */
    ESCAPE_TEXT, /* control characters only, so that a value stays in its line */
};

struct member_template;

/* The text is borrowed. NULL, with the line, what is wrong and what there is in `error`. */
struct member_template *member_template_new(struct span text, struct buffer *error);
void member_template_free(struct member_template *template);

/* Appends the text for these members, which are in the order of their names. False when memory is
 * out, or the result is larger than `out` may be. */
bool member_template_render(const struct member_template *template, const struct member_list *list,
                            enum template_escape escape, struct buffer *out);

#endif
