/* Selects a client's peers by the parameters `service` and `tag`.
 *
 * A peer is a live member that matches both. The rules are those of the -service and -tag flags, so
 * that an application and `serf watch -first -key` choose the same owner for a key. */
#ifndef API_PEER_SELECTION_H
#define API_PEER_SELECTION_H

#include "api_request.h"
#include "members_filter.h"

struct peer_selection {
    struct span service; /* empty selects members whatever their health */
    struct members_filter *tags;
};

/* Splits each `tag` parameter into a key and an expression, which borrow from `arguments`. Returns
 * false with the reason in `error`. */
bool tag_parameters_read(const struct api_arguments *arguments,
                         struct tag tags[MEMBERS_FILTER_TAGS_MAX], size_t *count,
                         struct buffer *error);

/* Borrows from `arguments`. Returns false with the reason in `error`. Call peer_selection_fini in
 * either case. */
bool peer_selection_init(struct peer_selection *selection, const struct api_arguments *arguments,
                         struct buffer *error);
void peer_selection_fini(struct peer_selection *selection);

bool peer_is_selected(const struct peer_selection *selection, const struct member_view *member);

#endif
