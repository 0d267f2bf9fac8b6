/* The rules and the tag of a deploy's stamp (see deploy_stamp.h). */
#include "deploy_stamp.h"

#include "words.h"

#include <inttypes.h>
#include <stdio.h>

/* --- the rules --- */

bool instance_is_outdated(const struct stamped_instance *instance,
                          const struct stamped_instance *peers, size_t count)
{
    if (!instance->saves_stamps || instance->in_turn)
        return false;
    for (size_t i = 0; i < count; i++)
        if (peers[i].healthy && peers[i].complete && peers[i].stamp > instance->stamp)
            return true;
    return false;
}

uint64_t deploy_stamp_next(uint64_t unix_ms, uint64_t highest)
{
    if (highest >= DEPLOY_STAMP_MAX)
        return DEPLOY_STAMP_MAX;
    return unix_ms > highest && unix_ms < DEPLOY_STAMP_MAX ? unix_ms : highest + 1;
}

bool deploy_is_complete(const struct deploy_reach *reach)
{
    return !reach->restricted && reach->stamped == reach->done && reach->done >= reach->down;
}

uint64_t last_complete_stamp(const struct stamped_instance *instances, size_t count)
{
    uint64_t last = 0;
    for (size_t i = 0; i < count; i++)
        if (instances[i].complete && instances[i].stamp > last)
            last = instances[i].stamp;
    return last;
}

/* --- the tags --- */

struct stamp_tag stamp_tag_parse(struct span value)
{
    struct stamp_tag tag = {0};
    struct span digits = take_field(&value, ":");
    for (size_t i = 0; i < digits.size; i++) {
        unsigned digit = digit_value(digits.data[i]);
        tag.stamp = tag.stamp * 10 + digit;
        if (digit > 9 || tag.stamp > DEPLOY_STAMP_MAX)
            return (struct stamp_tag){0};
    }
    while (digits.size > 0 && value.size > 0) {
        struct span field = take_field(&value, ":");
        tag.complete |= span_equal_text(field, "complete");
        tag.outdated |= span_equal_text(field, "outdated");
    }
    return tag;
}

const char *stamp_tag_value(const struct stamp_tag *tag, char text[STAMP_TAG_VALUE_SIZE])
{
    snprintf(text, STAMP_TAG_VALUE_SIZE, "%" PRIu64 "%s%s", tag->stamp,
             tag->complete ? ":complete" : "", tag->outdated ? ":outdated" : "");
    return text;
}

static bool is_key_of(struct span key, const char *prefix, struct span service)
{
    struct span name;
    return span_cut_start(key, prefix, &name) && span_equal(name, service);
}

struct published_release published_release_of(const struct member_health *member,
                                              struct span service)
{
    struct published_release release = {0};
    struct tag_reader tags = member->tags;
    struct span key, value;
    while (tag_reader_next(&tags, &key, &value)) {
        if (is_key_of(key, VERSION_TAG_PREFIX, service) && release_version_is_valid(value))
            release.version = value;
        else if (is_key_of(key, STAMP_TAG_PREFIX, service))
            release.tag = stamp_tag_parse(value);
    }
    return release;
}
