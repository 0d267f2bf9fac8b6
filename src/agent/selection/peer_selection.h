/* Selects a client's peers by the parameters `service` and `tag`.
 *
 * A peer is a live member that matches both. The rules are those of the -service and -tag flags,
 * except that a tag's whole value must match even if the expression has alternatives. */
#ifndef SELECTION_PEER_SELECTION_H
#define SELECTION_PEER_SELECTION_H

#include "api_arguments.h"
#include "expression.h"
#include "serf.h"

enum { PEER_SELECTION_TAGS_MAX = 64 }; /* filters in a URL; more get status 400 */

struct peer_selection {
    struct span service; /* empty selects members whatever their health */
    int64_t *budget;     /* borrowed, or NULL */
    bool is_ungrouped;   /* see peer_selection_init_as_flags */
    size_t tag_count;
    struct tag_selector {
        struct span key, pattern;
        struct expression *expression; /* owned */
    } *tags;                           /* owned */
};

/* Borrows from `arguments`. Returns false with the reason in `error`. Call peer_selection_fini in
 * either case. `budget` may be NULL. Otherwise it limits the work of this call and of all matches
 * (expression.h), whose results mean nothing once it is negative. */
bool peer_selection_init(struct peer_selection *selection, const struct api_arguments *arguments,
                         int64_t *budget, struct buffer *error);
/* The same with exactly the rules of the flags, and without a budget. */
bool peer_selection_init_as_flags(struct peer_selection *selection,
                                  const struct api_arguments *arguments, struct buffer *error);
void peer_selection_fini(struct peer_selection *selection);

/* Also requires the tag `key` to match `pattern`. Both are borrowed, and a missing tag counts as
 * empty. Returns false with the reason in `error`. */
bool peer_selection_add_tag(struct peer_selection *selection, struct span key, struct span pattern,
                            struct buffer *error);

bool peer_is_selected(const struct peer_selection *selection, const struct member_view *member);

/* Returns whether the member is in maintenance, and has no other reason not to be selected. */
bool peer_is_only_drained(const struct peer_selection *selection, const struct member_view *member);

#endif
