/* Matches each filter again with anchors, and compares the selections (see tag_filters.h). */
#include "tag_filters.h"

#include "expression.h"
#include "readable_text.h"
#include "service_instance.h"

struct filter {
    const char *service;
    const struct responders *members;
    struct span key, pattern;
};

/* Returns a selected instance whose value matches the pattern between `before` and `after`, or with
 * `matches` false one whose value does not. Returns NULL if there is none. */
static const struct rpc_member *find_instance(const struct filter *filter, const char *before,
                                              const char *after, bool matches)
{
    const struct member_list *list = &filter->members->list;
    const struct rpc_member *found = NULL;
    BUFFER(text, 2 * EXPRESSION_SIZE_MAX);
    buffer_printf(&text, "%s(?:%.*s)%s", before, SPAN_PRINT(filter->pattern), after);
    struct expression *anchored =
        expression_new(buffer_span(&text), EXPRESSION_ANYWHERE, IGNORED_ERROR);
    for (size_t i = 0; anchored && !found && i < list->count; i++) {
        struct span value;
        member_find_tag(&list->members[i], filter->key, &value);
        if (filter->members->states[i] == RESPONDER_PENDING &&
            instance_find(&list->members[i], filter->service, &(struct service){}) &&
            (expression_match(anchored, value) == EXPRESSION_YES) == matches)
            found = &list->members[i];
    }
    expression_free(anchored);
    return found;
}

static bool check_filter(const struct filter *filter, struct buffer *error)
{
    struct span key = filter->key, pattern = filter->pattern, value;
    if (span_starts_with(pattern, "^") || span_ends_with(pattern, "$"))
        return true;
    const struct rpc_member *unintended =
        find_instance(filter, "^", "$", true)
            ? find_instance(filter, "^", "$", false)
            : find_instance(filter, "(?:^|\\b)", "(?:$|\\b)", false);
    if (!unintended)
        return true;
    bool has_alternatives = span_contains(pattern, "|");
    const char *open = has_alternatives ? "(" : "", *close = has_alternatives ? ")" : "";
    member_find_tag(unintended, key, &value);
    return buffer_refuse(
        error,
        "-tag %.*s=%.*s also selects %s, which has %.*s=%s; to match only the whole "
        "value, use -tag '%.*s=^%s%.*s%s$', or to match any part, -tag "
        "'%.*s=.*%s%.*s%s.*'",
        SPAN_PRINT(key), SPAN_PRINT(pattern), READABLE_TEXT(unintended->name), SPAN_PRINT(key),
        READABLE_TEXT(value), SPAN_PRINT(key), open, SPAN_PRINT(pattern), close, SPAN_PRINT(key),
        open, SPAN_PRINT(pattern), close);
}

bool tag_filters_check(const struct rolling_query *rolling, const struct responders *members,
                       struct buffer *error)
{
    struct filter filter = {.service = rolling->service, .members = members};
    struct rpc_walker walker;
    bool has_filters = rpc_map_open(&walker, rolling->query->filter_tags);
    while (has_filters && rpc_map_next(&walker, &filter.key, &filter.pattern))
        if (!check_filter(&filter, error))
            return false;
    return true;
}
