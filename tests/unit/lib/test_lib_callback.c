/* What happens to events when a member is freed and started again. The members are real, and talk
 * over loopback. */
#include <cserf/cserf.h>

#include "patient_profile.h"
#include "unit_test.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { MEMBER_COUNT = 3, TIMEOUT_S = 70 };
enum { FIRST_GAP = 0 }; /* stands in for an event type */

struct program {
    struct cserf_member *member;
    unsigned events[CSERF_EVENT_STOPPED + 1];
    enum cserf_event_type free_on; /* the callback frees the member at this event; 0 for never */
    char names[16];                /* the first letter of each user event and departed member */
    uint64_t missed;               /* the sum of the gaps */
};

static struct program programs[MEMBER_COUNT];
static struct program *const subject = &programs[0]; /* the one with a snapshot */
static char snapshot_path[32];

static void on_event(void *context, const struct cserf_event *event)
{
    struct program *program = context;
    size_t used = strlen(program->names);
    program->events[event->type]++;
    if (used + 1 < sizeof program->names && event->type == CSERF_EVENT_USER)
        program->names[used] = event->name[0];
    if (used + 1 < sizeof program->names && event->type == CSERF_EVENT_LEAVE)
        program->names[used] = event->node->name[0];
    if (event->type == program->free_on) {
        cserf_member_free(program->member);
        program->member = NULL;
    }
}

static void on_gap(void *context, const struct cserf_gap *gap)
{
    struct program *program = context;
    assert_int_equal(gap->reason, CSERF_GAP_MISSED);
    program->missed += gap->count;
    program->events[FIRST_GAP] = 1;
}

static void start(struct program *program, uint32_t coalesce_ms)
{
    struct cserf_config *config = cserf_config_new();
    const char name[] = {(char)('a' + (program - programs)), '\0'};
    cserf_config_set_name(config, name);
    cserf_config_set_bind(config, "127.0.0.1:0");
    cserf_config_set_profile(config, CSERF_PROFILE_LOCAL);
    cserf_config_set_coalescing(config, coalesce_ms, coalesce_ms);
    cserf_config_on_event(config, on_event, program);
    cserf_config_on_gap(config, on_gap, program);
    if (program == subject)
        cserf_config_set_snapshot(config, snapshot_path, false);
    program->free_on = 0;
    program->member = cserf_member_new(config, NULL);
    cserf_config_free(config);
    assert_non_null(program->member);
}

/* Runs all members until `program` has received `count` events of this type in total. */
static void run_until(const struct program *program, enum cserf_event_type type, unsigned count)
{
    time_t end = time(NULL) + TIMEOUT_S;
    while (program->events[type] < count && time(NULL) < end) {
        struct pollfd waits[MEMBER_COUNT];
        for (int i = 0; i < MEMBER_COUNT; i++)
            waits[i] = (struct pollfd){
                programs[i].member ? cserf_member_descriptor(programs[i].member) : -1, POLLIN, 0};
        assert_true(poll(waits, MEMBER_COUNT, 1000) >= 0);
        for (int i = 0; i < MEMBER_COUNT; i++)
            if (waits[i].revents)
                cserf_member_dispatch(programs[i].member, NULL);
    }
    assert_int_equal(program->events[type], count);
}

static void start_cluster(unsigned size, uint32_t coalesce_ms)
{
    start(subject, coalesce_ms);
    const char *seed = cserf_member_advertised(subject->member);
    for (unsigned i = 1; i < size; i++) {
        start(&programs[i], 0);
        cserf_member_join(programs[i].member, &seed, 1, false, NULL, NULL, NULL);
        run_until(&programs[i], CSERF_EVENT_JOIN, i + 1);
    }
    run_until(subject, CSERF_EVENT_JOIN, size);
}

static int set_up(void **state)
{
    (void)state;
    memset(programs, 0, sizeof programs);
    snprintf(snapshot_path, sizeof snapshot_path, "/tmp/cserf-lib-XXXXXX");
    int descriptor = mkstemp(snapshot_path);
    return descriptor < 0 ? -1 : close(descriptor);
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < MEMBER_COUNT; i++)
        cserf_member_free(programs[i].member);
    return unlink(snapshot_path);
}

TEST_F(user_events_pending_at_a_free_arrive_after_the_restart, set_up, tear_down)
{
    static const char *const names[] = {"1", "2", "3", "4"};
    start_cluster(2, 0);
    subject->free_on = CSERF_EVENT_USER;
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(cserf_member_user_event(programs[1].member, names[i], "", 0, false, NULL),
                         CSERF_OK);
    run_until(subject, CSERF_EVENT_USER, 1);
    assert_null(subject->member);

    start(subject, 0);
    run_until(subject, CSERF_EVENT_USER, 4);
    for (size_t i = 0; i < 4; i++)
        assert_non_null(strstr(subject->names, names[i]));
}

TEST_F(the_rest_of_a_coalesced_departure_arrives_after_the_restart, set_up, tear_down)
{
    start_cluster(3, 2000);
    subject->free_on = CSERF_EVENT_LEAVE;
    cserf_member_leave(programs[1].member, NULL, NULL, NULL);
    cserf_member_leave(programs[2].member, NULL, NULL, NULL);
    run_until(subject, CSERF_EVENT_LEAVE, 1);
    assert_null(subject->member);

    start(subject, 0);
    run_until(subject, CSERF_EVENT_LEAVE, 2);
    assert_true(strchr(subject->names, 'b') && strchr(subject->names, 'c'));
}

TEST_F(events_beyond_the_window_are_reported_as_a_gap, set_up, tear_down)
{
    enum { WINDOW = 4096, SENT = WINDOW + 100 };
    struct program *peer = &programs[1];
    start_cluster(2, 0);
    assert_int_equal(cserf_member_user_event(peer->member, "before", NULL, 0, false, NULL), 0);
    run_until(subject, CSERF_EVENT_USER, 1);
    cserf_member_leave(subject->member, NULL, NULL, NULL);
    run_until(peer, CSERF_EVENT_LEAVE, 1);
    cserf_member_free(subject->member);
    subject->member = NULL;
    for (unsigned i = 0; i < SENT; i++)
        assert_int_equal(cserf_member_user_event(peer->member, "away", &i, sizeof i, false, NULL),
                         0);
    start(subject, 0);
    const char *seed = cserf_member_advertised(peer->member);
    cserf_member_join(subject->member, &seed, 1, false, NULL, NULL, NULL);
    run_until(subject, (enum cserf_event_type)FIRST_GAP, 1);
    run_until(subject, CSERF_EVENT_USER, 1 + WINDOW); /* the gap may precede the last slices */
    assert_int_equal(subject->missed, SENT - WINDOW);
}
