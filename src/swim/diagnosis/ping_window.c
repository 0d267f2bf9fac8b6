/* A sliding window of ping results. */
#include "ping_window.h"

#include <assert.h>

void ping_window_add(struct ping_window *window, uint32_t sequence)
{
    assert(sequence != 0);
    window->unanswered[window->sent++ % PING_WINDOW_SIZE] = sequence;
}

bool ping_window_ack(struct ping_window *window, uint32_t sequence)
{
    for (uint32_t i = 0; i < PING_WINDOW_SIZE && sequence != 0; i++)
        if (window->unanswered[i] == sequence) {
            window->unanswered[i] = 0;
            return true;
        }
    return false;
}

struct ping_summary ping_window_summary(const struct ping_window *window)
{
    struct ping_summary summary = {};
    bool in_gap = false;
    for (uint64_t age = 1; age <= window->sent && age <= PING_WINDOW_SIZE; age++) {
        bool missing = window->unanswered[(window->sent - age) % PING_WINDOW_SIZE] != 0;
        if (missing && summary.settled == 0) {
            summary.silent++;
            continue;
        }
        summary.settled++;
        summary.lost += missing;
        summary.gaps += missing && !in_gap;
        summary.answered += summary.lost == 0;
        in_gap = missing;
    }
    return summary;
}
