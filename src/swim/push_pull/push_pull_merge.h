/* Merges the state received in a push/pull (memberlist specification, 6.2 and 7.8).
 *
 * The state stays in its wire encoding and is read in several passes: protocol versions are checked
 * for all members before any member is applied. The work is done in slices, with the event loop
 * running in between, so that a state of 100,000 members does not delay acks. */
#ifndef SWIM_PUSH_PULL_MERGE_H
#define SWIM_PUSH_PULL_MERGE_H

#include "death_notice.h"
#include "version_check.h"

#include "stream.h"

struct swim_stream;

enum { MERGE_SLICE = 1024 }; /* members read per turn of the event loop */

enum merge_pass {
    MERGE_SURVEY, /* collects the versions of the remote members */
    MERGE_VERIFY, /* only after a mismatch: decides whether it is a reason to refuse the merge */
    MERGE_APPLY,
};

struct merge {
    enum merge_pass pass;
    struct push_pull_reader nodes;
    struct version_survey compatible; /* the remote members that are compatible with us */
    struct version_survey combined;   /* those and all members of the local table */
    bool has_compatible, has_incompatible;
    bool lists_local;   /* the state has an entry with the local member's name */
    bool is_incomplete; /* a live member was left out for lack of memory */
    struct death_report own_death;
    /* Only if the local member was alone when it sent its own state. */
    struct endpoint group; /* one of the live members in the state; port 0 if there is none */
    bool overlaps;         /* another state has listed some of them too */
};

/* Starts merging the message in the stream's reader. The connection must already be closed. The
 * stream is freed when the merge ends, which may be before this call returns. */
void push_pull_merge_begin(struct swim *swim, struct swim_stream *stream);

/* Merges the next slice. */
void push_pull_merge_resume(struct swim *swim, struct swim_stream *stream);

/* Hands the Serf layer its part of a state that has arrived on the stream. */
void push_pull_report_user_state(struct swim *swim, const struct swim_stream *stream,
                                 struct span state);

#endif
