/* Starts, runs and ends path checks. */
#include "path_check.h"

#include "datagram.h"
#include "path_report.h"
#include "ping.h"
#include "process_stall.h"
#include "swim_internal.h"
#include "tcp_ping.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    CYCLE_PINGS = 4,        /* half a probe interval apart */
    BUSY_CHECKS_MAX = 3,    /* checks at full speed, beyond which a lost probe starts no other */
    SMALL_CLUSTER = 32,     /* members; see pause_after_cycle and is_finished */
    LARGE_DATAGRAM = 548,   /* bytes of UDP payload that every IPv4 path must carry */
    LARGE_CHECKS_BURST = 4, /* checks that large datagrams may start at once */

    /* Unanswered pings in a row that confirm silence. Even if half of all packets are lost in each
     * direction, 20 happen by chance in only 0.3% of the cases. A lossy path needs more. */
    SILENT_PINGS = 20,
    SILENT_PINGS_LOSSY = 48,
    /* Gaps in the ping window. A network that loses 1% of its packets rarely confirms loss. */
    LOSS_GAPS_LIKELY = 4,
    LOSS_GAPS_CONFIRMED = 9,
    /* Answered pings in a row that end a check. At 10% loss, 64 happen by chance in 0.1%. */
    CLEAN_PINGS_AFTER_PROBE = 12,
    CLEAN_PINGS_AFTER_LOSS = 32,
    CLEAN_PINGS_TO_PASS = 64,
    CLEAN_PINGS_MAX = 100,
    /* Failures that confirm a test. Path MTU discovery may cost the first large datagram. */
    TCP_FAILURES = 3,
    LARGE_UDP_FAILURES = 4,
    DETOUR_SPACING = 8,    /* cycles */
    DETOUR_MISSES_MAX = 4, /* attempts in a row, after which a detour no longer counts as working */

    /* In probe intervals. */
    PAUSE_MIN = 4,
    LARGE_CHECK_SPACING = 10,
    LOSS_CHECK_LIFETIME = 120,
};

static bool is_enabled(const struct swim *swim)
{
    return swim->config.path_checks && swim->config.probe_interval > 0 &&
           local_leave_stage(swim) == LEAVE_NOT_STARTED;
}

static uint64_t step_time(const struct swim *swim)
{
    return (swim->config.probe_interval + 1) / 2;
}

/* --- the list of checks --- */

const struct path_checks *path_check_all(const struct swim *swim)
{
    return &swim->path_check;
}

static struct path_check *find_check(const struct swim *swim, uint32_t member)
{
    const struct path_checks *checks = &swim->path_check;
    for (uint32_t i = 0; i < checks->count; i++)
        if (span_equal(identity_name(identity_of(checks->items[i]->identity)),
                       member_name(&swim->core->table, member)))
            return checks->items[i];
    return NULL;
}

/* Returns the member's check, starting one if necessary. Returns NULL at the limit, where the
 * running checks have enough to report, or if memory runs out. */
static struct path_check *start_check(struct swim *swim, uint32_t member)
{
    struct core *core = swim->core;
    struct path_checks *checks = &swim->path_check;
    assert(member != core->self);
    struct path_check *check = find_check(swim, member);
    if (!check) {
        if (checks->count == PATH_CHECKS_MAX || !timer_heap_reserve(&core->timers, 1))
            return NULL;
        check = calloc(1, sizeof *check);
        if (!check)
            return NULL;
        check->timer.kind = TIMER_PATH_CHECK;
        check->identity = intern_retain(member_at(&core->table, member)->identity);
        check->pings_wanted = CYCLE_PINGS;
        checks->items[checks->count++] = check;
        timer_set(&core->timers, &check->timer, core->now + step_time(swim) / 8);
    }
    check->suspected_at = core->now;
    return check;
}

static void free_check(struct swim *swim, struct path_check *check)
{
    intern_release(swim->core->pool, check->identity);
    free(check);
}

static void end_check(struct swim *swim, struct path_check *check)
{
    struct path_checks *checks = &swim->path_check;
    assert(!timer_armed(&check->timer));
    uint32_t i = 0;
    while (checks->items[i] != check)
        i++;
    for (checks->count--; i < checks->count; i++)
        checks->items[i] = checks->items[i + 1];
    stream_table_close(swim, check->stream);
    free_check(swim, check);
}

static bool has_lasting_fault(const struct path_check *check)
{
    for (int test = 0; test < PATH_TESTS; test++)
        if (test != PATH_TEST_LOSS && check->tests[test].confirmed)
            return true;
    return false;
}

/* --- test results --- */

static void want_test(struct path_check *check, enum path_test test)
{
    check->tests[test].wanted = true;
    check->tests[PATH_TEST_TCP].wanted |= test == PATH_TEST_LARGE_TCP;
}

static void reset_test(struct path_check *check, enum path_test test)
{
    if (test == PATH_TEST_UDP || test == PATH_TEST_LOSS) {
        if (check->tests[test].confirmed) /* the pings of a fault that is over are not loss */
            check->pings = (struct ping_window){};
        check->tests[test] = (struct path_test_state){};
    } else {
        check->tests[test] = (struct path_test_state){.wanted = check->tests[test].wanted};
    }
    if (test == PATH_TEST_UDP) {
        check->by_helpers = check->by_tcp = (struct path_detour){};
        check->heard = check->heard_before_cycle = 0;
    }
}

/* Notes that a test has passed on some path. If that ends a local fault, the other paths start
 * over, or their members would be blamed until each has been tested again. */
static void note_pass(struct swim *swim, enum path_test test)
{
    struct path_checks *checks = &swim->path_check;
    if (checks->count > 0 && path_report_is_local(swim, test)) {
        for (uint32_t i = 0; i < checks->count; i++)
            reset_test(checks->items[i], test);
        path_report_publish(swim);
    }
    checks->passed_at[test] = swim->core->now;
}

static void pass_test(struct swim *swim, struct path_check *check, enum path_test test)
{
    note_pass(swim, test);
    reset_test(check, test);
    check->tests[test].wanted = false;
}

static void fail_test(const struct swim *swim, struct path_test_state *state, uint32_t limit)
{
    if (state->failures == 0)
        state->since = swim->core->now;
    state->failures += state->failures < limit;
    state->confirmed |= state->failures >= limit;
}

/* --- sending --- */

/* The ping is as large as a full gossip datagram, which always leaves space for encryption. */
static void send_large_ping(struct swim *swim, struct path_check *check)
{
    enum { PADDING_FIELD_OVERHEAD = 11 }; /* the key, and the header of the value */
    const struct identity *target = identity_of(check->identity);
    check->large_sequence = local_next_sequence(swim);
    struct ping_message ping = ping_make(swim, check->large_sequence, identity_name(target));
    if (!datagram_begin(swim, MESSAGE_PING, &ping_structure, &ping))
        return;
    size_t used = swim->compound.parts.size + PADDING_FIELD_OVERHEAD +
                  wire_codec_overhead(&swim->codec, true);
    uint8_t padding[PING_PADDING_MAX];
    if (used < swim->config.udp_buffer_size)
        ping_pad(swim, &ping, padding, swim->config.udp_buffer_size - used);
    struct endpoint to = identity_endpoint(target);
    uint64_t bytes_before = swim->metrics.packet_bytes_sent;
    if (datagram_begin(swim, MESSAGE_PING, &ping_structure, &ping))
        datagram_send(swim, &to);
    check->large_size = (uint32_t)(swim->metrics.packet_bytes_sent - bytes_before);
}

static struct path_check *find_by_stream(const struct swim *swim, uint32_t stream)
{
    for (uint32_t i = 0; i < swim->path_check.count; i++)
        if (swim->path_check.items[i]->stream == stream)
            return swim->path_check.items[i];
    return NULL;
}

static void on_tcp_ping_done(struct swim *swim, uint32_t stream, bool answered)
{
    struct path_check *check = find_by_stream(swim, stream);
    assert(check); /* ending a check closes its stream */
    check->stream = 0;
    check->tcp_answered = answered;
}

static void send_tcp_ping(struct swim *swim, struct path_check *check, enum path_test test)
{
    assert(check->stream == 0);
    if (!swim->config.tcp_pings ||
        identity_of(check->identity)->versions[VSN_PROTOCOL_MAX] < MEMBERLIST_SINCE_TCP_PING) {
        check->tests[PATH_TEST_TCP] = check->tests[PATH_TEST_LARGE_TCP] =
            (struct path_test_state){};
        return;
    }
    /* The end of the cycle closes the stream before its own deadline. */
    struct tcp_ping ping = {.sequence = local_next_sequence(swim),
                            .deadline = swim->core->now + 2 * step_time(swim) * CYCLE_PINGS,
                            .padded = test == PATH_TEST_LARGE_TCP,
                            .done = on_tcp_ping_done};
    check->stream = tcp_ping_open(swim, check->identity, &ping);
    if (check->stream != 0)
        check->tcp_test = test;
}

static void ask_helpers(struct swim *swim, struct path_check *check, uint32_t member)
{
    uint32_t helpers[INDIRECT_CHECKS_MAX];
    uint32_t count = core_pick_alive(swim->core, swim->config.indirect_checks, helpers, member);
    check->asked_helpers = true;
    check->relay_sequence = local_next_sequence(swim);
    for (uint32_t i = 0; i < count; i++)
        indirect_probe_request(swim, helpers[i], identity_of(check->identity),
                               check->relay_sequence, false, WITHOUT_GOSSIP);
}

/* Detours are the expensive part of a check. Once one is known to work, they are repeated only now
 * and then. The direct pings are what shows that the fault is over. */
static bool needs_detours(const struct path_check *check)
{
    return check->pings.sent / CYCLE_PINGS % DETOUR_SPACING == 0 ||
           (check->by_helpers.answers < DETOUR_ANSWERS_MIN &&
            check->by_tcp.answers < DETOUR_ANSWERS_MIN);
}

static void begin_cycle(struct swim *swim, struct path_check *check, uint32_t member)
{
    check->stalled = check->asked_helpers = check->tcp_answered = false;
    check->large_sequence = check->relay_sequence = 0;
    check->tcp_test = PATH_TESTS;
    check->heard_before_cycle = check->heard;
    if (check->tests[PATH_TEST_UDP].failures > 0) {
        if (needs_detours(check)) {
            ask_helpers(swim, check, member);
            send_tcp_ping(swim, check, PATH_TEST_TCP);
        }
        return;
    }
    if (check->tests[PATH_TEST_LARGE_UDP].wanted)
        send_large_ping(swim, check);
    if (check->tests[PATH_TEST_TCP].wanted)
        send_tcp_ping(swim, check, PATH_TEST_TCP);
    else if (check->tests[PATH_TEST_LARGE_TCP].wanted)
        send_tcp_ping(swim, check, PATH_TEST_LARGE_TCP);
}

static void send_small_ping(struct swim *swim, struct path_check *check)
{
    const struct identity *target = identity_of(check->identity);
    struct endpoint to = identity_endpoint(target);
    uint32_t sequence = local_next_sequence(swim);
    struct ping_message ping = ping_make(swim, sequence, identity_name(target));
    ping.padding = span_text("."); /* asks for a bare ack */
    ping_window_add(&check->pings, sequence);
    if (datagram_begin(swim, MESSAGE_PING, &ping_structure, &ping))
        datagram_send(swim, &to);
}

/* --- the end of a cycle --- */

static void note_tcp_failure(struct path_check *check, const struct swim_stream *stream,
                             const char *error)
{
    check->tcp_connects = stream->stage != STREAM_STAGE_CONNECTING;
    snprintf(check->tcp_error, sizeof check->tcp_error, "%s", error);
}

static void close_tcp_ping(struct swim *swim, struct path_check *check)
{
    const struct swim_stream *stream = stream_table_find(swim, check->stream);
    if (stream)
        note_tcp_failure(check, stream, "timeout");
    stream_table_close(swim, check->stream);
    check->stream = 0;
}

static void judge_detour(struct path_detour *detour, bool answered)
{
    detour->misses = answered ? 0 : detour->misses + 1;
    detour->answers += answered;
    if (detour->misses >= DETOUR_MISSES_MAX)
        *detour = (struct path_detour){};
}

static void judge_silence(struct swim *swim, struct path_check *check, struct ping_summary pings)
{
    struct path_test_state *state = &check->tests[PATH_TEST_UDP];
    if (pings.silent < CYCLE_PINGS)
        return;
    if (check->asked_helpers) {
        judge_detour(&check->by_helpers, check->relay_sequence == 0);
        judge_detour(&check->by_tcp, check->tcp_answered);
    }
    bool is_lossy = check->tests[PATH_TEST_LOSS].failures > 0;
    uint32_t silent_pings = is_lossy ? SILENT_PINGS_LOSSY : SILENT_PINGS;
    fail_test(swim, state, silent_pings / CYCLE_PINGS);
    if (state->confirmed)
        check->tests[PATH_TEST_LOSS] = (struct path_test_state){};
}

/* Returns how many answered pings in a row show that a path no longer loses any. Where the result
 * is reported or decides who is named, that is ten times the mean distance between its losses. */
static uint32_t clean_pings_needed(const struct path_test_state *state, struct ping_summary pings)
{
    if (!state->confirmed && !state->is_control)
        return CLEAN_PINGS_AFTER_LOSS;
    uint32_t needed = pings.lost > 0 ? 10 * (pings.settled - pings.answered) / pings.lost : 0;
    if (needed < CLEAN_PINGS_TO_PASS)
        return CLEAN_PINGS_TO_PASS;
    return needed > CLEAN_PINGS_MAX || !state->confirmed ? CLEAN_PINGS_MAX : needed;
}

static void judge_loss(struct swim *swim, struct path_check *check, struct ping_summary pings)
{
    struct path_test_state *state = &check->tests[PATH_TEST_LOSS];
    if (check->tests[PATH_TEST_UDP].confirmed)
        return;
    state->wanted |= pings.lost > 0 && pings.answered < CLEAN_PINGS_AFTER_LOSS;
    if (!state->wanted)
        return;
    if (pings.answered < clean_pings_needed(state, pings)) {
        if (pings.gaps >= LOSS_GAPS_LIKELY && state->failures == 0) {
            state->failures = 1;
            state->since = swim->core->now;
        }
        state->confirmed |= pings.gaps >= LOSS_GAPS_CONFIRMED;
    } else if (pings.answered >= CLEAN_PINGS_TO_PASS) {
        pass_test(swim, check, PATH_TEST_LOSS);
    } else { /* too few pings to vouch for the local side */
        reset_test(check, PATH_TEST_LOSS);
    }
}

/* A failure counts only if all small pings of the cycle were answered. Otherwise packet loss, an
 * outage or an overloaded machine explains it just as well. */
static void judge_test(struct swim *swim, struct path_check *check, enum path_test test,
                       bool answered, struct ping_summary pings)
{
    struct path_test_state *state = &check->tests[test];
    if (answered)
        pass_test(swim, check, test);
    else if (state->wanted && pings.silent == 0 && pings.answered >= CYCLE_PINGS && !check->stalled)
        fail_test(swim, state, test == PATH_TEST_LARGE_UDP ? LARGE_UDP_FAILURES : TCP_FAILURES);
    else if (!state->confirmed)
        state->failures = 0;
}

static bool can_be_control(const void *context, uint32_t member)
{
    const struct swim *swim = context;
    const struct member_record *record = member_at(&swim->core->table, member);
    if (member == swim->core->self || !record->in_swim || record->state != NODE_ALIVE)
        return false;
    const struct path_check *check = find_check(swim, member);
    for (int test = 0; check && test < PATH_TESTS; test++)
        if (check->tests[test].failures > 0 || check->tests[test].is_control)
            return false;
    return true;
}

/* PATH_TEST_UDP needs no controls, because every probe is one. */
static void start_controls(struct swim *swim)
{
    struct core *core = swim->core;
    for (int test = PATH_TEST_UDP + 1; test < PATH_TESTS; test++) {
        uint32_t members[PATH_CHECKS_MAX];
        uint32_t count = path_report_controls_missing(swim, (enum path_test)test);
        if (count > 0)
            count = member_table_pick(&core->table, &core->random, count, members, can_be_control,
                                      swim);
        for (uint32_t i = 0; i < count; i++) {
            struct path_check *control = start_check(swim, members[i]);
            if (!control)
                return;
            want_test(control, (enum path_test)test);
            control->tests[test].is_control = true;
        }
    }
}

static void end_cycle(struct swim *swim, struct path_check *check)
{
    struct ping_summary pings = ping_window_summary(&check->pings);
    close_tcp_ping(swim, check);
    judge_silence(swim, check, pings);
    if (check->tcp_test != PATH_TESTS)
        judge_test(swim, check, check->tcp_test, check->tcp_answered, pings);
    if (check->large_sequence != 0)
        judge_test(swim, check, PATH_TEST_LARGE_UDP, false, pings);
    judge_loss(swim, check, pings);
    start_controls(swim);
    check->step = 0;
}

/* Measuring loss takes many pings. In a large cluster, the members that have noticed a lossy one
 * therefore take turns, and only that member itself keeps measuring. */
static bool is_finished(const struct swim *swim, const struct path_check *check)
{
    if (has_lasting_fault(check))
        return false;
    if (core_other_live_count(swim->core) >= SMALL_CLUSTER &&
        swim->core->now - check->suspected_at > LOSS_CHECK_LIFETIME * swim->config.probe_interval &&
        !path_report_is_local(swim, PATH_TEST_LOSS))
        return true;
    for (int test = 0; test < PATH_TESTS; test++)
        if (check->tests[test].wanted)
            return false;
    struct ping_summary pings = ping_window_summary(&check->pings);
    return pings.silent == 0 && pings.answered >= check->pings_wanted;
}

/* Every member may be checking the same one, so the pause grows with the cluster. That member then
 * gets at most SMALL_CLUSTER cycles per probe interval. A lossy path gets a short pause after each
 * loss, which spares a congested link and does not delay noticing its recovery. */
static uint64_t pause_after_cycle(const struct swim *swim, const struct path_check *check)
{
    if (!has_lasting_fault(check)) {
        bool still_lossy = check->tests[PATH_TEST_LOSS].confirmed &&
                           ping_window_summary(&check->pings).answered < CYCLE_PINGS;
        return still_lossy ? PAUSE_MIN * swim->config.probe_interval : 0;
    }
    uint64_t intervals = PAUSE_MIN + core_other_live_count(swim->core) / SMALL_CLUSTER;
    return intervals * swim->config.probe_interval;
}

/* Returns the member that the check is about, or MEMBER_NONE if the check has lost its purpose. A
 * failed member is checked only while its pings keep coming from another address. */
static uint32_t find_subject(const struct swim *swim, const struct path_check *check)
{
    const struct member_table *table = &swim->core->table;
    const struct identity *identity = identity_of(check->identity);
    struct endpoint address = identity_endpoint(identity);
    uint32_t member = member_table_find(table, identity_name(identity));
    if (member == MEMBER_NONE || !is_enabled(swim) || !member_is_at(table, member, &address))
        return MEMBER_NONE;
    const struct member_record *record = member_at(table, member);
    bool is_misplaced = record->status == STATUS_FAILED && path_report_is_heard(swim, check) &&
                        !endpoint_equal(&check->source, &address);
    return member_is_live(record) || is_misplaced ? member : MEMBER_NONE;
}

/* Returns false if the check is over. */
static bool run_step(struct swim *swim, struct path_check *check)
{
    struct core *core = swim->core;
    uint32_t member = find_subject(swim, check);
    if (member == MEMBER_NONE)
        return false;
    check->stalled |= process_stall_delayed(swim, &check->timer);
    if (check->step == CYCLE_PINGS) {
        end_cycle(swim, check);
        if (is_finished(swim, check))
            return false;
        uint64_t pause = pause_after_cycle(swim, check);
        if (pause > 0) {
            timer_set(&core->timers, &check->timer, core->now + pause);
            return true;
        }
    }
    timer_set(&core->timers, &check->timer, core->now + step_time(swim));
    if (check->step++ == 0)
        begin_cycle(swim, check, member);
    send_small_ping(swim, check);
    return true;
}

void path_check_on_timer(struct swim *swim, struct timer *timer)
{
    assert(timer->kind == TIMER_PATH_CHECK);
    struct path_check *check = (struct path_check *)(void *)timer;
    if (!run_step(swim, check))
        end_check(swim, check);
    path_report_publish(swim);
}

bool path_check_on_ack(struct swim *swim, uint32_t sequence)
{
    for (uint32_t i = 0; i < swim->path_check.count && sequence != 0; i++) {
        struct path_check *check = swim->path_check.items[i];
        if (sequence == check->relay_sequence) {
            check->relay_sequence = 0;
        } else if (sequence == check->large_sequence) {
            check->large_sequence = 0;
            pass_test(swim, check, PATH_TEST_LARGE_UDP);
        } else if (ping_window_ack(&check->pings, sequence)) {
            pass_test(swim, check, PATH_TEST_UDP);
        } else {
            continue;
        }
        path_report_publish(swim);
        return true;
    }
    return false;
}

/* --- evidence from ordinary traffic --- */

static bool is_other_family(const struct swim *swim, const struct endpoint *address)
{
    return address->address_size != swim->config.advertise.address_size;
}

static uint32_t count_busy_checks(const struct swim *swim)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < swim->path_check.count; i++)
        count += !has_lasting_fault(swim->path_check.items[i]);
    return count;
}

void path_check_on_probe(struct swim *swim, uint32_t member, bool direct)
{
    if (!is_enabled(swim))
        return;
    if (direct) {
        struct endpoint address = member_endpoint(&swim->core->table, member);
        member_at(&swim->core->table, member)->answered = true;
        swim->metrics.paths.other_family_unusable &= !is_other_family(swim, &address);
        note_pass(swim, PATH_TEST_UDP);
        return;
    }
    if (!find_check(swim, member) && count_busy_checks(swim) >= BUSY_CHECKS_MAX)
        return;
    struct path_check *check = start_check(swim, member);
    if (check)
        check->pings_wanted = CLEAN_PINGS_AFTER_PROBE;
}

static void suspect_stream(struct swim *swim, const struct swim_stream *stream)
{
    uint32_t member = core_alive_member_at(swim->core, &stream->remote);
    struct path_check *check = member == MEMBER_NONE ? NULL : start_check(swim, member);
    if (!check)
        return;
    want_test(check, PATH_TEST_TCP);
    if (stream->stage == STREAM_STAGE_READING) {
        want_test(check, PATH_TEST_LARGE_UDP);
        want_test(check, PATH_TEST_LARGE_TCP);
    }
}

void path_check_on_tick(struct swim *swim)
{
    if (!is_enabled(swim) || stream_table_all(swim)->count == 0)
        return;
    uint64_t interval = swim->config.probe_interval;
    EACH_NUMBERED (const struct swim_stream, stream, stream_table_all(swim))
        if (stream->kind == STREAM_KIND_ANTI_ENTROPY && stream->stage != STREAM_STAGE_MERGING &&
            (swim->core->now - stream->started) / interval == 1)
            suspect_stream(swim, stream);
}

void path_check_on_stream_failed(struct swim *swim, const struct swim_stream *stream,
                                 const char *error)
{
    struct path_check *check = find_by_stream(swim, stream->id);
    if (check)
        note_tcp_failure(check, stream, error);
    else if (is_enabled(swim) && stream->stage != STREAM_STAGE_MERGING &&
             (stream->kind == STREAM_KIND_ANTI_ENTROPY || stream->kind == STREAM_KIND_JOIN))
        suspect_stream(swim, stream);
}

void path_check_on_stream_reply(struct swim *swim)
{
    note_pass(swim, PATH_TEST_TCP);
}

/* A source address that differs from the advertised one is normal behind NAT. It is a reason for a
 * check only if the member does not answer probes. */
static bool may_be_misplaced(const struct swim *swim, uint32_t member, const struct endpoint *from)
{
    const struct member_record *record = member_at(&swim->core->table, member);
    bool is_suspect = record->in_swim && record->state == NODE_SUSPECT;
    return (is_suspect || record->status == STATUS_FAILED) &&
           !member_is_at(&swim->core->table, member, from);
}

void path_check_on_ping(struct swim *swim, const struct endpoint *from,
                        const struct ping_message *ping)
{
    const struct member_table *table = &swim->core->table;
    struct endpoint advertised;
    swim->path_check.pinged_at = swim->core->now;
    if (!from || !is_enabled(swim) ||
        !endpoint_from_bytes(&advertised, ping->source_address, ping->source_port) ||
        (swim->path_check.count == 0 && endpoint_equal(from, &advertised)))
        return;
    uint32_t member = member_table_find(table, ping->source_node);
    if (member == MEMBER_NONE || member == swim->core->self ||
        !member_is_at(table, member, &advertised))
        return;
    struct path_check *check =
        may_be_misplaced(swim, member, from) ? start_check(swim, member) : find_check(swim, member);
    if (!check)
        return;
    check->heard += check->tests[PATH_TEST_UDP].failures > 0 && check->heard < UINT32_MAX;
    check->heard_at = swim->core->now;
    check->source = *from;
}

void path_check_on_datagram(struct swim *swim, const struct endpoint *to, size_t size)
{
    struct path_checks *checks = &swim->path_check;
    uint64_t now = swim->core->now, spacing = LARGE_CHECK_SPACING * swim->config.probe_interval;
    if (size <= LARGE_DATAGRAM || !is_enabled(swim) ||
        checks->large_budget_at >= now + LARGE_CHECKS_BURST * spacing)
        return;
    for (uint32_t i = 0; i < checks->count; i++) {
        struct endpoint address = identity_endpoint(identity_of(checks->items[i]->identity));
        if (endpoint_equal(&address, to) && checks->items[i]->tests[PATH_TEST_LARGE_UDP].wanted)
            return;
    }
    checks->large_budget_at =
        (checks->large_budget_at > now ? checks->large_budget_at : now) + spacing;
    uint32_t member = core_alive_member_at(swim->core, to);
    struct path_check *check = member == MEMBER_NONE ? NULL : start_check(swim, member);
    if (check)
        want_test(check, PATH_TEST_LARGE_UDP);
}

void path_check_on_send_failure(struct swim *swim, const struct endpoint *to)
{
    swim->metrics.paths.other_family_unusable |= is_other_family(swim, to);
}

/* --- lifetime --- */

void path_check_fini(struct swim *swim)
{
    for (uint32_t i = 0; i < swim->path_check.count; i++)
        free_check(swim, swim->path_check.items[i]);
}

void path_check_check_invariants(const struct swim *swim)
{
    const struct path_checks *checks = &swim->path_check;
    assert(checks->count <= PATH_CHECKS_MAX && swim->metrics.paths.count <= checks->count);
    for (uint32_t i = 0; i < checks->count; i++) {
        const struct path_check *check = checks->items[i];
        assert(timer_armed(&check->timer) && check->step <= CYCLE_PINGS);
        assert(check->stream == 0 || stream_table_find(swim, check->stream));
    }
}
