/* Large metadata and its short form (see meta.h). */
#include "meta.h"

#include "serf_message.h"

enum large_meta_support large_meta_support_of(struct span versions)
{
    if (versions.size < VERSIONS_SIZE || !(versions.data[VSN_PROTOCOL_MAX] & VSN_FLAG_OVERLAY))
        return LARGE_META_UNKNOWN;
    return versions.data[VSN_PROTOCOL_MAX] & VSN_FLAG_LARGE_META ? LARGE_META_ACCEPTED
                                                                 : LARGE_META_REJECTED;
}

struct span meta_shortest(struct span meta)
{
    if (!meta_is_large(meta) || meta.data[0] != TAGS_MAGIC)
        return meta;
    struct msgpack_reader reader = msgpack_reader_of(span_from(meta, 1));
    if (msgpack_skip(&reader) != MSGPACK_OK)
        return meta;
    struct span rest = msgpack_rest(&reader);
    return rest.size > 0 && rest.data[0] == TAGS_MAGIC && !meta_is_large(rest) ? rest : meta;
}
