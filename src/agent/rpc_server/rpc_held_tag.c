/* Held tags: a tag that lasts as long as the connection that set it.
 *
 * `serf watch -run` announces its candidacy this way, so that it cannot outlive the process. A
 * connection holds at most one tag, and no two connections hold the same key. */
#include "rpc_session.h"

#include <stdlib.h>

static bool is_held_by_another(const struct rpc_session *session, struct span key)
{
    for (const struct rpc_session *other = session->server->sessions; other; other = other->next)
        if (other != session && other->held_tag && span_equal_text(key, other->held_tag))
            return true;
    return false;
}

/* Takes ownership of `key`, which may be NULL. Several sessions can wait for the same one. */
static void set_refused_tag(struct rpc_session *session, char *key)
{
    struct rpc_server *server = session->server;
    bool changes = strcmp(text_or_empty(session->refused_tag), text_or_empty(key)) != 0;
    free(session->refused_tag);
    session->refused_tag = key;
    if (!changes)
        return;
    text_map_fini(&server->refused_tags);
    for (const struct rpc_session *each = server->sessions; each; each = each->next)
        if (each->refused_tag)
            text_map_set(&server->refused_tags, span_text(each->refused_tag), SPAN_EMPTY);
}

struct text_map rpc_server_refused_tags(const struct rpc_server *server)
{
    return server ? server->refused_tags : (struct text_map){};
}

void rpc_session_release_tag(struct rpc_session *session)
{
    const struct rpc_server_config *config = &session->server->config;
    set_refused_tag(session, NULL);
    if (!session->held_tag)
        return;
    if (config->hold_tag)
        config->hold_tag(config->context, span_text(session->held_tag), NULL, false, IGNORED_ERROR);
    free(session->held_tag);
    session->held_tag = NULL;
}

static bool hold(struct rpc_session *session, const struct tag *tag, struct buffer *error)
{
    const struct rpc_server_config *config = &session->server->config;
    if (tag->key.size == 0 || memchr(tag->key.data, '\0', tag->key.size))
        return buffer_refuse(error, "the key of a held tag must not be empty or contain NUL");
    if (session->held_tag && !span_equal_text(tag->key, session->held_tag))
        return buffer_refuse(error, "a connection can hold only one tag");
    if (is_held_by_another(session, tag->key))
        return buffer_refuse(error, RPC_TAG_IS_HELD);
    bool is_restricted = !rpc_caller_may(&session->caller, RPC_RIGHT_OPERATE);
    char *key = span_copy_text(tag->key);
    if (!key || !config->hold_tag(config->context, tag->key, &tag->value, is_restricted, error)) {
        free(key);
        return false;
    }
    free(session->held_tag);
    session->held_tag = key;
    return true;
}

void rpc_run_hold_tag(struct rpc_session *session, const struct rpc_request *request,
                      const struct tag *tags, size_t count)
{
    BUFFER(error, 256);
    const struct rpc_server_config *config = &session->server->config;
    bool done = true;
    if (count == 1 && request->tags.job.size > 0)
        config->name_job(config->context, request->tags.job);
    if (count == 0)
        rpc_session_release_tag(session);
    else if (count == 1)
        done = hold(session, tags, &error);
    else
        done = buffer_refuse(&error, "a connection can hold only one tag");
    bool lacks_space = error.code == ERROR_TAGS_FULL && !session->held_tag;
    set_refused_tag(session, lacks_space ? span_copy_text(tags->key) : NULL);
    rpc_respond_sent(session, request, done, NULL, &error);
}
