/* Tags are matched by regex/expression.h, and services by model/service_tags.h. */
#include "peer_selection.h"

#include "array.h"
#include "view_health.h"

#include <stdlib.h>

bool peer_selection_add_tag(struct peer_selection *selection, struct span key, struct span pattern,
                            struct buffer *error)
{
    size_t start = error->size;
    enum expression_anchoring anchoring =
        selection->is_ungrouped ? EXPRESSION_WHOLE : EXPRESSION_GROUPED;
    struct tag_selector tag = {key, pattern,
                               expression_new_within(pattern, anchoring, selection->budget, error)};
    if (!tag.expression) {
        buffer_introduce(error, start, "Failed to compile regex: ");
        return false;
    }
    if (array_append(&selection->tags, &selection->tag_count, &tag, sizeof tag))
        return true;
    expression_free(tag.expression);
    return buffer_refuse(error, "out of memory");
}

static bool read_tags(struct peer_selection *selection, const struct api_arguments *arguments,
                      struct buffer *error)
{
    struct span text;
    for (size_t position = 0; api_arguments_next(arguments, "tag", &position, &text);) {
        const uint8_t *equals = memchr(text.data, '=', text.size);
        if (!equals || equals == text.data) {
            buffer_append_text(error, "invalid tag filter ");
            buffer_append_quoted(error, text);
            return buffer_refuse(error, ": expected tag=KEY=EXPRESSION");
        }
        if (selection->tag_count == PEER_SELECTION_TAGS_MAX)
            return buffer_refuse(error, "more than %d tag filters", PEER_SELECTION_TAGS_MAX);
        struct span key = span_make(text.data, (size_t)(equals - text.data));
        if (!peer_selection_add_tag(selection, key, span_from(text, key.size + 1), error))
            return false;
    }
    return true;
}

static bool read_filters(struct peer_selection *selection, const struct api_arguments *arguments,
                         struct buffer *error)
{
    if (!api_arguments_single(arguments, "service", &selection->service, error) ||
        !read_tags(selection, arguments, error))
        return false;
    if (selection->service.data && !service_name_is_valid(selection->service)) {
        buffer_append_text(error, "invalid service ");
        buffer_append_quoted(error, selection->service);
        return buffer_refuse(error, ": " SERVICE_NAME_RULE);
    }
    return true;
}

bool peer_selection_init(struct peer_selection *selection, const struct api_arguments *arguments,
                         int64_t *budget, struct buffer *error)
{
    *selection = (struct peer_selection){.budget = budget};
    return read_filters(selection, arguments, error);
}

bool peer_selection_init_as_flags(struct peer_selection *selection,
                                  const struct api_arguments *arguments, struct buffer *error)
{
    *selection = (struct peer_selection){.is_ungrouped = true};
    return read_filters(selection, arguments, error);
}

void peer_selection_fini(struct peer_selection *selection)
{
    for (size_t i = 0; i < selection->tag_count; i++)
        expression_free(selection->tags[i].expression);
    free(selection->tags);
    *selection = (struct peer_selection){};
}

static bool is_alive_with_tags(const struct peer_selection *selection,
                               const struct member_view *member)
{
    if (member->status != STATUS_ALIVE)
        return false;
    for (size_t i = 0; i < selection->tag_count; i++) {
        const struct tag_selector *tag = &selection->tags[i];
        struct span value = tag_find(member->meta, tag->key);
        if (expression_match_within(tag->expression, value, selection->budget) != EXPRESSION_YES)
            return false;
    }
    return true;
}

bool peer_is_selected(const struct peer_selection *selection, const struct member_view *member)
{
    if (!is_alive_with_tags(selection, member))
        return false;
    if (selection->service.size == 0)
        return true;
    struct member_health health = member_health_of_view(member);
    return eligible_for_work(member_service_fitness(&health, selection->service));
}

bool peer_is_only_drained(const struct peer_selection *selection, const struct member_view *member)
{
    struct member_health health = member_health_of_view(member);
    return member_is_only_drained(&health, selection->service) &&
           is_alive_with_tags(selection, member);
}
