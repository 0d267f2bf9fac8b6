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

void rpc_session_release_tag(struct rpc_session *session)
{
    const struct rpc_server_config *config = &session->server->config;
    if (!session->held_tag)
        return;
    if (config->hold_tag)
        config->hold_tag(config->context, span_text(session->held_tag), NULL, IGNORED_ERROR);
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
        return buffer_refuse(error, "another client of this agent holds the tag");
    char *key = span_copy_text(tag->key);
    if (!key || !config->hold_tag(config->context, tag->key, &tag->value, error)) {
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
    bool done = true;
    if (count == 0)
        rpc_session_release_tag(session);
    else if (count == 1)
        done = hold(session, tags, &error);
    else
        done = buffer_refuse(&error, "a connection can hold only one tag");
    rpc_respond_sent(session, request, done, NULL, &error);
}
