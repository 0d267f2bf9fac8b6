/* Remembers the claims of each member (see lost_claims.h). */
#include "lost_claims.h"

#include "array.h"
#include "duration.h"
#include "election.h"
#include "serf_message.h"
#include "siphash.h"

#include <stdio.h>
#include <stdlib.h>

struct lost_claim {
    char tag[JOB_TAG_SIZE];
    uint64_t runner; /* a hash of the member's name */
    uint64_t clear_at;
    bool has_returned; /* that member has shown the job's tag again */
};

static uint64_t hash_of(struct span name)
{
    return siphash(&(struct siphash_key){}, name);
}

/* Returns NULL if the table is full or memory runs out. */
static struct lost_claim *find_or_add(struct lost_claims *claims, struct span tag, uint64_t runner,
                                      uint64_t now)
{
    struct lost_claim fresh = {.runner = runner};
    snprintf(fresh.tag, sizeof fresh.tag, "%.*s", SPAN_PRINT(tag));
    for (size_t i = 0; i < claims->loss_count; i++) {
        if (claims->losses[i].clear_at <= now)
            claims->losses[i] = fresh;
        if (claims->losses[i].runner == runner && strcmp(claims->losses[i].tag, fresh.tag) == 0)
            return &claims->losses[i];
    }
    if (claims->loss_count == LOST_CLAIMS_MAX ||
        !array_append(&claims->losses, &claims->loss_count, &fresh, sizeof fresh))
        return NULL;
    return &claims->losses[claims->loss_count - 1];
}

/* Records that the claim `value` ended `age` ago. No job has a tag that is too long to record. */
static void record_loss(struct lost_claims *claims, struct span runner, struct span tag,
                        struct span value, uint64_t age, uint64_t now)
{
    uint64_t stop_time = election_stop_time(value);
    if (age >= stop_time || tag.size >= JOB_TAG_SIZE)
        return;
    struct lost_claim *loss = find_or_add(claims, tag, hash_of(runner), now);
    if (loss)
        loss->has_returned = false;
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
            record_loss(claims, member->name, key, value, member->age, now);
        else if (!remember(claims, slot, key, value))
            record_loss(claims, member->name, key, value, 0, now);
    }
}

/* Comes before read_tags, which records the claim of a member that is gone as lost again. */
static void note_returns(struct lost_claims *claims, const struct member_view *member, uint64_t now)
{
    if (claims->loss_count == 0 || member->status == STATUS_NONE)
        return;
    uint64_t runner = hash_of(member->name);
    for (size_t i = 0; i < claims->loss_count; i++) {
        struct lost_claim *loss = &claims->losses[i];
        if (loss->runner == runner && loss->clear_at > now)
            loss->has_returned |= tag_find(member->meta, span_text(loss->tag)).size > 0;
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
    note_returns(claims, member, now);
    read_tags(claims, slot, member, missing, now);
    for (size_t i = 0; missing && i < missing->count; i++)
        record_loss(claims, member->name, span_text(missing->pairs[i].key),
                    span_text(missing->pairs[i].value), 0, now);
    free_claimant(missing);
    if (!is_local)
        note_claimed(claims, number_map_find(&claims->claimants, slot));
}

uint64_t lost_claims_clear_at(const struct lost_claims *claims, struct span tag)
{
    uint64_t clear_at = claims->all_clear_at;
    for (size_t i = 0; i < claims->loss_count; i++)
        if (span_equal_text(tag, claims->losses[i].tag) && claims->losses[i].clear_at > clear_at)
            clear_at = claims->losses[i].clear_at;
    return clear_at;
}

/* Keeps the longest wait of each job. */
static bool list_wait(struct text_map *waits, const char *tag, uint64_t wait)
{
    int64_t listed;
    const char *text = text_map_find(waits, span_text(tag));
    if (text && duration_parse(text, &listed) && (uint64_t)listed >= wait)
        return true;
    return text_map_set(waits, span_text(tag), span_text(DURATION_TEXT((int64_t)wait)));
}

bool lost_claims_list_missing(const struct lost_claims *claims, struct span self,
                              struct text_map *waits, uint64_t now)
{
    uint64_t own_hash = hash_of(self);
    for (size_t i = 0; i < claims->loss_count; i++) {
        const struct lost_claim *loss = &claims->losses[i];
        bool is_missing = !loss->has_returned && loss->runner != own_hash && loss->clear_at > now;
        if (is_missing && !list_wait(waits, loss->tag, loss->clear_at - now))
            return false;
    }
    return claims->all_clear_at <= now ||
           list_wait(waits, MISSING_RUNNERS_ANY_JOB, claims->all_clear_at - now);
}

void lost_claims_fini(struct lost_claims *claims)
{
    EACH_NUMBERED (struct text_map, claimant, &claims->claimants)
        free_claimant(claimant);
    number_map_fini(&claims->claimants);
    text_map_fini(&claims->claimed);
    free(claims->losses);
}
