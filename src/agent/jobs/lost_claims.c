/* Remembers the claims of each member (see lost_claims.h). */
#include "lost_claims.h"

#include "job_tags.h"
#include "serf_message.h"
#include "text_map.h"

#include <stdlib.h>

static void free_keys(struct text_list *keys)
{
    if (keys)
        text_list_fini(keys);
    free(keys);
}

/* An agent sorts its tags, so one pass finds all keys. Any other order only counts as a loss. */
static bool has_all_keys(const struct member_view *member, const struct text_list *keys)
{
    struct tag_reader tags;
    size_t found = 0;
    if (member->status == STATUS_NONE || !tag_reader_open(&tags, member->meta))
        return false;
    for (struct span key, value; found < keys->count && tag_reader_next(&tags, &key, &value);)
        found += span_equal_text(key, keys->values[found]);
    return found == keys->count;
}

/* Leaves `*keys` at NULL if the member claims nothing. Returns false if memory runs out. */
static bool read_claims(const struct member_view *member, struct text_list **keys)
{
    struct tag_reader tags;
    if (member->status == STATUS_NONE || !tag_reader_open(&tags, member->meta))
        return true;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (!span_starts_with(key, JOB_TAG_PREFIX) ||
            job_state_parse(value).role != JOB_ROLE_RUNNER)
            continue;
        if (!*keys)
            *keys = calloc(1, sizeof **keys);
        if (!*keys || !text_list_append(*keys, key))
            return false;
    }
    return true;
}

void lost_claims_update(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                        uint64_t now)
{
    struct text_list *before = number_map_remove(&claims->claimants, slot), *after = NULL;
    if (before && !has_all_keys(member, before))
        claims->last_loss = now;
    free_keys(before);
    if (read_claims(member, &after) &&
        (!after || number_map_insert(&claims->claimants, slot, after)))
        return;
    free_keys(after);
    claims->last_loss = now;
}

void lost_claims_fini(struct lost_claims *claims)
{
    EACH_NUMBERED (struct text_list, keys, &claims->claimants)
        free_keys(keys);
    number_map_fini(&claims->claimants);
}
