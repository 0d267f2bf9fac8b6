/* Tags are matched by the RPC server's filter, and services by wire/service_tags.h. */
#include "peer_selection.h"

#include "service_tags.h"

bool tag_parameters_read(const struct api_arguments *arguments,
                         struct tag tags[MEMBERS_FILTER_TAGS_MAX], size_t *count,
                         struct buffer *error)
{
    struct span text;
    *count = 0;
    for (size_t position = 0; api_arguments_next(arguments, "tag", &position, &text);) {
        const uint8_t *equals = memchr(text.data, '=', text.size);
        if (!equals || equals == text.data) {
            buffer_append_text(error, "invalid tag filter ");
            buffer_append_quoted(error, text);
            return buffer_refuse(error, ": expected tag=KEY=EXPRESSION");
        }
        if (*count == MEMBERS_FILTER_TAGS_MAX)
            return buffer_refuse(error, "more than %d tag filters", MEMBERS_FILTER_TAGS_MAX);
        struct span key = span_make(text.data, (size_t)(equals - text.data));
        tags[(*count)++] = (struct tag){key, span_from(text, key.size + 1)};
    }
    return true;
}

bool peer_selection_init(struct peer_selection *selection, const struct api_arguments *arguments,
                         struct buffer *error)
{
    struct tag tags[MEMBERS_FILTER_TAGS_MAX];
    size_t count;
    *selection = (struct peer_selection){0};
    if (!api_arguments_single(arguments, "service", &selection->service, error) ||
        !tag_parameters_read(arguments, tags, &count, error))
        return false;
    if (selection->service.data && !service_name_is_valid(selection->service)) {
        buffer_append_text(error, "invalid service ");
        buffer_append_quoted(error, selection->service);
        return buffer_refuse(error, ": " SERVICE_NAME_RULE);
    }
    selection->tags = members_filter_new(SPAN_EMPTY, SPAN_EMPTY, tags, count, error);
    return selection->tags != NULL;
}

void peer_selection_fini(struct peer_selection *selection)
{
    members_filter_free(selection->tags);
    *selection = (struct peer_selection){0};
}

bool peer_is_selected(const struct peer_selection *selection, const struct member_view *member)
{
    if (member->status != STATUS_ALIVE ||
        members_filter_match(selection->tags, member) != EXPRESSION_YES)
        return false;
    if (selection->service.size == 0)
        return true;
    struct member_health health = member_health_of_meta(true, member->meta);
    return member_health_serves(&health, selection->service);
}
