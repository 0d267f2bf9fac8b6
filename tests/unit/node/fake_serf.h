/* A fake of serf.h that records the calls it receives and emits the effects that a test has
 * scripted. It fails the test if the node breaks the contract of serf.h. */
#ifndef TESTS_FAKE_SERF_H
#define TESTS_FAKE_SERF_H

#include "serf.h"
#include "timer_heap.h"

enum { FAKE_EFFECTS_MAX = 32, FAKE_CALLS_SIZE = 16 * 1024 };

struct fake_serf {
    struct serf_config config; /* as passed to serf_new */
    uint64_t deadline;
    uint32_t next_stream; /* the ID for the next accepted stream; 0 refuses it */
    uint32_t next_command;
    struct effect scripted[FAKE_EFFECTS_MAX]; /* effects that the next input will emit */
    unsigned scripted_count;
    struct effect queue[FAKE_EFFECTS_MAX];
    unsigned queue_next, queue_count;
    char calls[FAKE_CALLS_SIZE]; /* the calls so far: "packet x; stream 1 data hi; " */
    unsigned inputs, packets, advances, resolved, failed, opened, ended, data, accepted;
    enum error_code failure_code; /* of the stream that failed last */
    unsigned packets_at_first_advance;
    uint64_t last_input;  /* the time of the last input */
    struct endpoint from; /* the source of the last packet or stream */
    struct endpoint answer;
    bool freed;
};

extern struct fake_serf fake;

void fake_reset(void);
/* Scripts an effect for the next input. Its spans must stay valid until then. */
void fake_script(struct effect effect);

#endif
