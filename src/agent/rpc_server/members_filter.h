/* The filters of `members-filtered` (agent specification, 4.6): RE2 expressions over a member's
 * name, status and tags.
 *
 * As in Serf, each expression is wrapped in "^" and "$" without a group, so "n2|zz" matches names
 * that start with n2 or end with zz. A missing tag matches as the empty string. */
#ifndef AGENT_MEMBERS_FILTER_H
#define AGENT_MEMBERS_FILTER_H

#include "expression.h"
#include "node.h"

enum { MEMBERS_FILTER_TAGS_MAX = 64 };

struct members_filter;

/* Compiles the filters. An empty `name` or `status` matches any member. `tags` holds keys and
 * expressions; the keys are borrowed for the filter's lifetime. Returns NULL with the reason in
 * `error` ("Failed to compile regex: ..."). */
struct members_filter *members_filter_new(struct span name, struct span status,
                                          const struct tag *tags, size_t tag_count,
                                          struct buffer *error);
void members_filter_free(struct members_filter *filter);

/* Returns EXPRESSION_YES if every expression matches. */
enum expression_result members_filter_match(const struct members_filter *filter,
                                            const struct member_view *member);

#endif
