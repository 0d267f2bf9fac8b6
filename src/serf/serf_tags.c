/* The command that replaces the local member's tags (see serf_tags.h). */
#include "serf_tags.h"

#include "serf_internal.h"

#include <assert.h>

uint32_t tags_set(struct serf *serf, const struct tag *tags, size_t count)
{
    assert(tags || count == 0);
    BUFFER(meta, META_SIZE_MAX);
    if (!serf_encode_tags(&meta, serf->config.protocol_version, tags, count))
        return command_refuse(serf, "Encoded length of tags exceeds limit of 512 bytes");
    return tags_set_meta(serf, buffer_span(&meta));
}

uint32_t tags_set_meta(struct serf *serf, struct span meta)
{
    /* An alive message with new tags would contradict the departure. */
    if (serf->state != SERF_ALIVE)
        return command_refuse(serf, "Serf can't change tags after Leave or Shutdown");
    /* The new broadcast replaces that of an earlier change, which would otherwise never finish. */
    if (serf->commands.tag_change)
        command_end(serf, serf->commands.tag_change, true, NULL);
    struct command *command = command_new(serf, COMMAND_SET_TAGS);
    if (!command)
        return command_refuse_new(serf);
    uint32_t id = command->id;
    serf->commands.tag_change = command;
    if (!swim_update_meta(serf->swim, meta, serf->config.broadcast_timeout))
        command_end(serf, command, false, "out of memory");
    return id;
}

void tags_broadcast_done(struct serf *serf, bool timed_out)
{
    if (serf->commands.tag_change)
        command_end(serf, serf->commands.tag_change, !timed_out,
                    timed_out ? "timeout waiting for update broadcast" : NULL);
}
