/* The rules and the tag of a deploy's stamp (see deploy_stamp.h). */
#include "deploy_stamp.h"

#include "words.h"

#include <inttypes.h>
#include <stdio.h>

/* --- the rules --- */

bool instance_is_outdated_with(const struct stamped_instance *instance,
                               const struct stamped_instance *peer,
                               struct outdating_evidence *evidence)
{
    if (instance_is_exempt(instance))
        return false;
    if (peer->alive && peer->mark > instance->stamp &&
        (evidence->first_missed == 0 || peer->mark < evidence->first_missed))
        evidence->first_missed = peer->mark;
    if (peer->healthy && peer->stamp > evidence->newest_healthy)
        evidence->newest_healthy = peer->stamp;
    return evidence->first_missed != 0 && evidence->newest_healthy >= evidence->first_missed;
}

bool instance_is_outdated(const struct stamped_instance *instance,
                          const struct stamped_instance *peers, size_t count)
{
    struct outdating_evidence evidence = {};
    for (size_t i = 0; i < count; i++)
        if (instance_is_outdated_with(instance, &peers[i], &evidence))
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

/* --- catch-ups --- */

uint64_t last_complete_stamp(const struct stamped_instance *instances, size_t count)
{
    uint64_t last = 0;
    for (size_t i = 0; i < count; i++)
        if (instances[i].mark > last)
            last = instances[i].mark;
    return last;
}

bool instance_lacks_deploy(const struct stamped_instance *instance, uint64_t last, bool no_skip)
{
    if (instance->stamp < last)
        return true;
    return no_skip && instance->is_erased && last != 0 && instance->mark <= last;
}

static bool is_last_mark_alive(const struct stamped_instance *instances, size_t count)
{
    uint64_t last = last_complete_stamp(instances, count);
    for (size_t i = 0; i < count; i++)
        if (instances[i].alive && instances[i].mark == last)
            return true;
    return false;
}

/* An instance that is new or has an erased version has no known release to lose, so its peer need not
 * be healthy. The peer must be alive, because a failed member's mark may be older than the image of a
 * new machine. */
bool instance_may_catch_up(const struct stamped_instance *instance,
                           const struct stamped_instance *peers, size_t count, bool no_skip)
{
    bool is_unknown = instance->stamp == 0 || (no_skip && instance->is_erased);
    return (is_unknown && is_last_mark_alive(peers, count)) ||
           instance_is_outdated(instance, peers, count);
}

const struct stamped_instance *catch_up_source(const struct stamped_instance *instances,
                                               size_t count)
{
    const struct stamped_instance *source = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct stamped_instance *each = &instances[i];
        if (each->mark == 0 || (!each->alive && !each->mark_has_version))
            continue;
        if (!source || each->mark > source->mark ||
            (each->mark == source->mark && !source->mark_has_version))
            source = each;
    }
    return source;
}

/* --- the tags --- */

static bool parse_stamp(struct span digits, uint64_t *stamp)
{
    *stamp = 0;
    for (size_t i = 0; i < digits.size; i++) {
        unsigned digit = digit_value(digits.data[i]);
        *stamp = *stamp * 10 + digit;
        if (digit > 9 || *stamp > DEPLOY_STAMP_MAX)
            return false;
    }
    return digits.size > 0;
}

struct stamp_tag stamp_tag_parse(struct span value)
{
    struct stamp_tag tag = {};
    if (!parse_stamp(take_field(&value, ":"), &tag.stamp))
        return (struct stamp_tag){};
    while (value.size > 0) {
        struct span digits, version, field = take_field(&value, ":");
        uint64_t kept;
        tag.complete |= span_equal_text(field, "complete");
        tag.outdated |= span_equal_text(field, "outdated");
        if (span_cut_start(field, "kept=", &digits) && parse_stamp(digits, &kept) &&
            kept < tag.stamp)
            tag.kept = kept;
        if (span_cut_start(field, "mark=", &version) && release_version_is_valid(version))
            tag.mark_version = version;
    }
    return tag;
}

const char *stamp_tag_value(const struct stamp_tag *tag, char text[STAMP_TAG_VALUE_SIZE])
{
    char kept[sizeof ":kept=18446744073709551615"] = "";
    if (tag->kept != 0)
        snprintf(kept, sizeof kept, ":kept=%" PRIu64, tag->kept);
    snprintf(text, STAMP_TAG_VALUE_SIZE, "%" PRIu64 "%s%s%s%.*s%s", tag->stamp,
             tag->complete ? ":complete" : "", kept, tag->mark_version.size > 0 ? ":mark=" : "",
             SPAN_PRINT(tag->mark_version), tag->outdated ? ":outdated" : "");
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
    struct published_release release = {};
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
