/* Chooses which incoming streams to close at the limits. */
#include "stream_eviction.h"

#include "stream_failure.h"
#include "swim_internal.h"

#include <assert.h>

/* The time that a well-behaved peer may need to send its request: one second on a LAN. */
static uint64_t grace_period(const struct swim *swim)
{
    return swim->config.tcp_timeout / 10;
}

static bool is_unfinished(const struct swim_stream *stream)
{
    return stream->kind == STREAM_KIND_INCOMING && stream->stage == STREAM_STAGE_READING;
}

static uint32_t bucket_of(const struct swim *swim, const struct endpoint *address)
{
    return source_bucket(&swim->core->pool->key, address);
}

static struct swim_stream *oldest_in(const struct swim *swim, uint32_t bucket)
{
    struct swim_stream *oldest = NULL;
    EACH_NUMBERED (struct swim_stream, stream, stream_table_all(swim))
        if (is_unfinished(stream) && bucket_of(swim, &stream->remote) == bucket &&
            (!oldest || stream->started < oldest->started))
            oldest = stream;
    return oldest;
}

static struct swim_stream *largest_in(const struct swim *swim, uint32_t bucket)
{
    struct swim_stream *largest = NULL;
    EACH_NUMBERED (struct swim_stream, stream, stream_table_all(swim))
        if (is_unfinished(stream) && bucket_of(swim, &stream->remote) == bucket &&
            (!largest || stream->buffered > largest->buffered))
            largest = stream;
    return largest;
}

bool stream_evict_for(struct swim *swim, const struct endpoint *from)
{
    assert(stream_table_is_full(swim));
    struct source_usage usage = {};
    EACH_NUMBERED (const struct swim_stream, stream, stream_table_all(swim))
        usage.held[bucket_of(swim, &stream->remote)] += is_unfinished(stream);
    struct swim_stream *oldest = oldest_in(swim, source_usage_heaviest(&usage));
    if (!oldest)
        return false;
    if (oldest->reader.raw.size == 0) {
        stream_table_close(swim, oldest->id);
        return true;
    }
    /* Among sources with similar usage, a stream that is making progress gets a grace period.
     * Otherwise many members that join at once would keep evicting each other. */
    if (swim->core->now - oldest->started < grace_period(swim) &&
        !source_usage_should_evict_for(&usage, bucket_of(swim, from)))
        return false;
    stream_fail(swim, oldest, "unfinished, and its place is needed for another stream", true);
    return true;
}

bool stream_evict_over_budget(struct swim *swim, struct swim_stream *current)
{
    assert(current->stage == STREAM_STAGE_READING);
    while (stream_table_is_over_budget(swim)) {
        struct source_usage usage = {};
        EACH_NUMBERED (const struct swim_stream, stream, stream_table_all(swim))
            if (is_unfinished(stream))
                usage.held[bucket_of(swim, &stream->remote)] += (uint32_t)stream->buffered;
        struct swim_stream *largest = largest_in(swim, source_usage_heaviest(&usage));
        bool evicts_current = !largest || largest == current || largest->buffered == 0;
        stream_fail(swim, evicts_current ? current : largest,
                    "the open streams hold more bytes than the limit", true);
        if (evicts_current)
            return false;
    }
    return true;
}
