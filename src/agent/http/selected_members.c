/* The rules are those of peer_selection.h, as on rpc_addr. */
#include "selected_members.h"

#include "http_query.h"
#include "msgpack.h"
#include "peer_selection.h"
#include "words.h"

static bool is_filter(struct span parameter)
{
    uint8_t text[3 * sizeof "service"], *out = text; /* every letter may be percent-encoded */
    struct span key = take_field(&parameter, "=");
    return key.size < sizeof text && http_percent_decode(key, true, &out, &key, IGNORED_ERROR) &&
           (span_equal_text(key, "service") || span_equal_text(key, "tag"));
}

static bool read_filters(struct span query, struct api_arguments *arguments, struct buffer *error)
{
    BUFFER(filters, query.size + sizeof "&");
    while (query.size > 0) {
        struct span parameter = take_field(&query, "&");
        if (is_filter(parameter))
            buffer_printf(&filters, "%.*s&", SPAN_PRINT(parameter));
    }
    if (filters.failed)
        return buffer_refuse(error, "out of memory");
    return api_arguments_parse(arguments, SPAN_EMPTY, buffer_span(&filters), error);
}

enum members_selected select_members_by_url(const struct serf *serf, struct span query,
                                            struct buffer *names, struct buffer *error)
{
    int64_t budget = HTTP_FILTER_STEPS_MAX;
    SCOPED(api_arguments_fini) struct api_arguments arguments = {};
    SCOPED(peer_selection_fini) struct peer_selection selection = {};
    struct member_view member;
    if (!read_filters(query, &arguments, error))
        return SELECTION_REFUSED;
    if (arguments.count == 0)
        return SELECTED_ALL;
    bool valid = peer_selection_init(&selection, &arguments, &budget, error);
    for (uint32_t at = 0; valid && budget >= 0 && serf_next_member(serf, &at, &member);)
        if (peer_is_selected(&selection, &member))
            msgpack_write_string(names, member.name);
    if (budget >= 0)
        return valid ? SELECTED_BY_NAME : SELECTION_REFUSED;
    buffer_reset(error);
    buffer_append_text(error, "the tag filters are too costly for this port (http_addr); simplify "
                              "them, or use the HTTP API on rpc_addr");
    return SELECTION_REFUSED;
}
