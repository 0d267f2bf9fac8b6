/* Thin wrappers around rpc_client_call that decode the common responses. */
#include "client_requests.h"

#include "pair_list.h"

bool client_call(struct rpc_client *client, enum rpc_command command, const void *body,
                 uint64_t timeout, const struct msgpack_structure *structure, void *response,
                 struct buffer *error)
{
    struct span answer;
    if (!rpc_client_call(client, command, body, timeout, &answer, error))
        return false;
    return rpc_read(answer, structure, response) ||
           (buffer_append_text(error, "malformed response") && false);
}

bool client_read_members(struct rpc_client *client, struct member_list *list, struct buffer *error)
{
    struct span answer;
    return rpc_client_call(client, RPC_MEMBERS, NULL, RPC_ANSWER_TIMEOUT_NS, &answer, error) &&
           member_list_read(list, answer, error);
}

bool client_read_section(struct rpc_client *client, const char *name, struct pair_list *values,
                         struct buffer *error)
{
    struct span answer;
    SCOPED(pair_list_fini) struct pair_list sections = {};
    *values = (struct pair_list){};
    if (!rpc_client_call(client, RPC_STATS, NULL, RPC_ANSWER_TIMEOUT_NS, &answer, error) ||
        !pair_list_read(&sections, answer, true, error))
        return false;
    return section_read(&sections, name, values, error);
}

bool section_read(const struct pair_list *sections, const char *name, struct pair_list *values,
                  struct buffer *error)
{
    struct span section = section_find(sections, name);
    return !section.data || pair_list_read(values, section, false, error);
}

struct span section_find(const struct pair_list *values, const char *key)
{
    for (size_t i = 0; i < values->count; i++)
        if (span_equal_text(values->pairs[i].key, key))
            return values->pairs[i].value;
    return SPAN_EMPTY;
}

bool member_find_tag(const struct rpc_member *member, struct span key, struct span *value)
{
    struct rpc_walker walker;
    struct span found;
    if (rpc_map_open(&walker, member->tags))
        while (rpc_map_next(&walker, &found, value))
            if (span_equal(found, key))
                return true;
    *value = SPAN_EMPTY;
    return false;
}

void client_write_text_map(struct buffer *out, const struct text_map *map)
{
    msgpack_write_map(out, (uint32_t)map->count);
    for (size_t i = 0; i < map->count; i++) {
        msgpack_write_string_text(out, map->pairs[i].key);
        msgpack_write_string_text(out, map->pairs[i].value);
    }
}
