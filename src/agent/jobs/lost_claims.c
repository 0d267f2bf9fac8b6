/* Remembers the claims of each member (see lost_claims.h). */
#include "lost_claims.h"

#include "array.h"
#include "election.h"
#include "serf_message.h"
#include "siphash.h"

#include <stdlib.h>

struct lost_claim {
    uint64_t job; /* a hash of its tag */
    uint64_t clear_at;
};

static uint64_t hash_of(struct span tag)
{
    return siphash(&(struct siphash_key){0}, tag);
}

/* Returns NULL if the table is full or memory runs out. */
static struct lost_claim *find_or_add(struct lost_claims *claims, uint64_t job, uint64_t now)
{
    const struct lost_claim fresh = {.job = job};
    for (size_t i = 0; i < claims->loss_count; i++) {
        if (claims->losses[i].clear_at <= now)
            claims->losses[i] = fresh;
        if (claims->losses[i].job == job)
            return &claims->losses[i];
    }
    if (claims->loss_count == LOST_CLAIMS_MAX ||
        !array_append(&claims->losses, &claims->loss_count, &fresh, sizeof fresh))
        return NULL;
    return &claims->losses[claims->loss_count - 1];
}

/* Records that the claim `value` ended `age` ago. */
static void record_loss(struct lost_claims *claims, struct span tag, struct span value,
                        uint64_t age, uint64_t now)
{
    uint64_t stop_time = election_stop_time(value);
    if (age >= stop_time)
        return;
    struct lost_claim *loss = find_or_add(claims, hash_of(tag), now);
    uint64_t *clear_at = loss ? &loss->clear_at : &claims->all_clear_at;
    if (now + stop_time - age > *clear_at)
        *clear_at = now + stop_time - age;
}

static void free_claimant(struct text_map *claimant)
{
    if (claimant)
        text_map_fini(claimant);
    free(claimant);
}

/* Returns false if memory runs out. */
static bool remember(struct lost_claims *claims, uint32_t slot, struct span tag, struct span value)
{
    struct text_map *claimant = number_map_find(&claims->claimants, slot);
    if (!claimant) {
        claimant = calloc(1, sizeof *claimant);
        if (!claimant || !number_map_insert(&claims->claimants, slot, claimant)) {
            free(claimant);
            return false;
        }
    }
    return text_map_set(claimant, tag, value);
}

/* Reads the member's job tags, and removes each from `missing`, which may be NULL. */
static void read_tags(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                      struct text_map *missing, uint64_t now)
{
    struct tag_reader tags;
    if (member->status == STATUS_NONE || !tag_reader_open(&tags, member->meta))
        return;
    for (struct span key, value; tag_reader_next(&tags, &key, &value);) {
        if (!span_starts_with(key, JOB_TAG_PREFIX))
            continue;
        if (missing)
            text_map_remove(missing, key);
        if (job_state_parse(value).role != JOB_ROLE_RUNNER)
            continue;
        if (member->status == STATUS_FAILED || member->status == STATUS_LEFT)
            record_loss(claims, key, value, member->age, now);
        else if (!remember(claims, slot, key, value))
            record_loss(claims, key, value, 0, now);
    }
}

/* If memory runs out, a job merely waits for its stop timeout. */
static void note_claimed(struct lost_claims *claims, const struct text_map *claimant)
{
    for (size_t i = 0; claimant && i < claimant->count; i++) {
        struct span tag = span_text(claimant->pairs[i].key);
        if (tag.size < JOB_TAG_SIZE && claims->claimed.count < CLAIMED_JOBS_MAX &&
            !lost_claims_has_seen(claims, tag))
            text_map_set(&claims->claimed, tag, SPAN_EMPTY);
    }
}

bool lost_claims_has_seen(const struct lost_claims *claims, struct span tag)
{
    return text_map_find(&claims->claimed, tag) != NULL;
}

void lost_claims_update(struct lost_claims *claims, uint32_t slot, const struct member_view *member,
                        bool is_local, uint64_t now)
{
    struct text_map *missing = number_map_remove(&claims->claimants, slot);
    read_tags(claims, slot, member, missing, now);
    for (size_t i = 0; missing && i < missing->count; i++)
        record_loss(claims, span_text(missing->pairs[i].key), span_text(missing->pairs[i].value), 0,
                    now);
    free_claimant(missing);
    if (!is_local)
        note_claimed(claims, number_map_find(&claims->claimants, slot));
}

uint64_t lost_claims_clear_at(const struct lost_claims *claims, struct span tag)
{
    uint64_t job = hash_of(tag), clear_at = claims->all_clear_at;
    for (size_t i = 0; i < claims->loss_count; i++)
        if (claims->losses[i].job == job && claims->losses[i].clear_at > clear_at)
            clear_at = claims->losses[i].clear_at;
    return clear_at;
}

void lost_claims_fini(struct lost_claims *claims)
{
    EACH_NUMBERED (struct text_map, claimant, &claims->claimants)
        free_claimant(claimant);
    number_map_fini(&claims->claimants);
    text_map_fini(&claims->claimed);
    free(claims->losses);
}
