/* The state of a fetch. Only event_fetch.c changes it, but the modules below that one read it: a gap
 * is not final, and a coalescible event may not be the newest, while slices are still to come. */
#ifndef SERF_EVENT_FETCH_STATE_H
#define SERF_EVENT_FETCH_STATE_H

#include "endpoint.h"
#include "intern.h"
#include "serf_message.h"
#include "timer_heap.h"

/* What is left to do after a complete fetch. */
struct fetch_result {
    struct event_summary summary; /* the source's; it borrows from the last reply */
    struct endpoint address;      /* at which the source replied */
    bool is_initiator;            /* this member started the push/pull that led to the fetch */
    bool some_missed;             /* see evicted_events_merge */
};

enum fetch_phase {
    PHASE_IDLE,       /* there is no fetch */
    PHASE_CONTACTING, /* a request is pending, and the source may be unreachable */
    PHASE_RECEIVING,  /* a request is pending, and the source has answered the previous one */
    PHASE_PAUSED,     /* waiting for the source's rate limit, or to leave a slow link to others */
    PHASE_RETRYING,   /* waiting after a failed request */
    PHASES,
};

/* What a request asks for, in order of priority. The events that this member has to run must not
 * wait for those that it only keeps. */
enum fetch_goal {
    GOAL_OWED,   /* events from the first gap on */
    GOAL_WINDOW, /* all events that differ, and then the ids */
    GOAL_IDS,    /* only ids: following newer events would never end under steady traffic */
};

enum fetch_progress {
    PROGRESS_NONE,
    PROGRESS_REFERRED, /* no slice yet, but the successors have been told of the source */
    PROGRESS_SLICES,
};

struct event_fetch {
    enum fetch_phase phase;
    struct timer timer; /* ends the phase; always armed */
    enum fetch_progress progress;
    bool continues_first_state; /* of this instance, so the other members have these events */
    bool follows_jump;          /* see event_fetch_offer */
    struct fetch_result result;

    struct atom *source;                    /* its name; reference held */
    struct endpoint address, other_address; /* they take turns after a failure */
    uint32_t failures, refusals;            /* in a row */

    struct slice_cursor owed, sweep; /* for GOAL_OWED, and for the other goals */
    uint64_t sweep_end;              /* the event clock when the fetch began */

    /* The latest request. */
    enum fetch_goal goal;
    uint32_t stream;
    uint32_t limit; /* bytes */
    uint64_t requested_at;
};

/* Returns whether a fetch is running, and has brought nothing yet. Accepts NULL. */
static inline bool fetch_awaits_first_slice(const struct event_fetch *fetch)
{
    return fetch && fetch->progress != PROGRESS_SLICES;
}

#endif
