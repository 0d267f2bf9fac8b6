/* The filters of a local query (see query_filters.h). */
#include "query_filters.h"

#include "serf_internal.h"

static void write_filter(struct buffer *filters, struct buffer *encoded)
{
    msgpack_write_raw(filters, buffer_span(encoded));
    buffer_reset(encoded);
}

void query_filters_write(const struct serf_query_parameters *parameters, struct buffer *filters)
{
    BUFFER(encoded, USER_MESSAGE_MAX);
    if (parameters->node_count + parameters->tag_count == 0) {
        msgpack_write_nil(filters);
        return;
    }
    msgpack_write_array(filters, (uint32_t)(parameters->tag_count + (parameters->node_count > 0)));
    if (parameters->node_count > 0) {
        buffer_append_u8(&encoded, 0);
        msgpack_write_array(&encoded, (uint32_t)parameters->node_count);
        for (size_t i = 0; i < parameters->node_count; i++)
            msgpack_write_raw(&encoded, parameters->nodes[i]);
        write_filter(filters, &encoded);
    }
    for (size_t i = 0; i < parameters->tag_count; i++) {
        struct tag_filter_message filter = {.expression = parameters->tags[i].value,
                                            .tag = parameters->tags[i].key};
        buffer_append_u8(&encoded, 1);
        msgpack_write_structure(&encoded, &tag_filter_structure, MSGPACK_GOSSIP, &filter);
        write_filter(filters, &encoded);
    }
    filters->failed = filters->failed || encoded.failed;
}
