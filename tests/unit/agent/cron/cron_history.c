/* Turns the words of a history into events (see cron_history.h). */
#include "cron_history.h"

#include <stdio.h>

constexpr size_t JUDGED = 12;
constexpr size_t DUES_MAX = 20; /* the further ones keep slow callers from the end */

/* When a machine has the cron line. */
struct line {
    int64_t begins, stops;
};

static struct {
    const char *words;
    struct random random;
    int64_t period, dues[DUES_MAX];
    size_t due_count, size, count; /* machines at the start, and so far */
    struct line lines[HOSTS_MAX];
    bool is_retired[HOSTS_MAX];
} history;

static bool has(const char *word)
{
    char all[128], one[32];
    snprintf(all, sizeof all, " %s ", history.words);
    snprintf(one, sizeof one, " %s ", word);
    return strstr(all, one) != NULL;
}

static int64_t between(int64_t low, int64_t high)
{
    return low + (int64_t)random_below(&history.random, (uint64_t)(high - low));
}

#define ONE_OF(...)                                                                                \
    ((const int64_t[]){__VA_ARGS__}[between(0, sizeof(int64_t[]){__VA_ARGS__} / sizeof(int64_t))])

static int64_t shorter(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static void plan_span(int64_t begin, int64_t length, enum event_kind kind, size_t machine,
                      int64_t value)
{
    world_plan(begin, kind, machine, value);
    world_plan(begin + length, kind == EVENT_CRASH || kind == EVENT_SHUTDOWN ? EVENT_BOOT : kind,
               machine, 0);
}

static size_t add_machine(int64_t born, int64_t dies)
{
    size_t machine = history.count++;
    history.lines[machine] = (struct line){.stops = NEVER};
    world_plan(born, EVENT_BOOT, machine, 0);
    if (dies < NEVER)
        world_plan(dies, EVENT_SHUTDOWN, machine, 0);
    history.is_retired[machine] = dies < NEVER;
    return machine;
}

/* Troubles that go through all machines, one at a time. */
static void plan_rolling(int64_t time, bool is_second)
{
    int64_t step = ONE_OF(15, 60, 300) * SECOND;
    size_t count = history.count, first = (size_t)between(0, (int64_t)count);
    bool rolls_back = is_second && between(0, 2) == 0;
    for (size_t i = 0; i < count; i++) {
        size_t machine = (first + i) % count;
        if (history.is_retired[machine])
            continue;
        if (has("deploys"))
            plan_span(time, step - SECOND, EVENT_DRAIN, machine, 1);
        if (has("restarts"))
            world_plan(time, EVENT_RESTART, machine, 0);
        if (has("upgrade") && (!is_second || rolls_back))
            world_plan(time + (is_second ? 4 * history.period : 0), EVENT_UPGRADE, machine,
                       rolls_back);
        if (has("replacement") && !is_second) { /* the new service is not healthy at once */
            plan_span(time - 1, step - 2 * SECOND, EVENT_DRAIN, history.count, 1);
            add_machine(time, NEVER);
            world_plan(time + step, EVENT_SHUTDOWN, machine, 0);
            history.is_retired[machine] = true;
        }
        time += step;
    }
}

static void plan_operations(int64_t time, size_t machine)
{
    int64_t period = history.period;
    if (has("drains"))
        plan_span(time, 4 * period, EVENT_DRAIN, machine, 1);
    if (has("reboots"))
        plan_span(time - 30 * SECOND,
                  30 * SECOND + ONE_OF(30 * SECOND, 5 * MINUTE, shorter(period, 6 * HOUR)),
                  EVENT_SHUTDOWN, machine, 0);
    if (has("crashes"))
        plan_span(ONE_OF(time, time / period * period - 2 * SECOND), 2 * period, EVENT_CRASH,
                  machine, 0);
    if (has("scaling"))
        add_machine(time, time + between(period, 5 * period));
    if (has("stopped"))
        history.lines[machine].stops = time;
    if (has("hand"))
        world_plan(time, EVENT_CALL, has("lineless") ? history.size : machine, BY_HAND);
    for (size_t i = 0; has("ansible") && i < history.count; i++)
        world_plan(time + (int64_t)i / 5 * 9 * SECOND + between(0, SECOND), EVENT_CALL, i, BY_HAND);
}

static void plan_faults(int64_t time, size_t machine)
{
    int64_t length = ONE_OF(5, 15, 30, 100) * SECOND;
    if (has("loss"))
        plan_span(time - length / 2, length, EVENT_LOSS, 0, ONE_OF(5, 10, 20));
    if (has("partitions"))
        plan_span(time - length / 2, length, EVENT_SPLIT, 0,
                  ONE_OF(1 << machine, between(1, 1 << history.size)));
    if (has("frozen"))
        plan_span(time - length / 2, length, EVENT_FREEZE, machine, 1);
    if (has("amnesia"))
        world_plan(time, EVENT_RESTART, machine, 1);
    if (has("steps"))
        plan_span(time, between(history.period, 3 * history.period), EVENT_CLOCK, machine,
                  ONE_OF(-2 * DAY, -HOUR, HOUR, 2 * DAY));
}

static void plan_troubles(void)
{
    int64_t times[2];
    for (size_t i = 0; i < 2; i++)
        times[i] = history.dues[between(1 + 4 * (int64_t)i, 5 + 5 * (int64_t)i)] +
                   ONE_OF(between(0, history.period), between(-MINUTE, MINUTE));
    for (size_t i = 0; i < 2; i++) {
        size_t machine = (size_t)between(0, (int64_t)history.size);
        plan_rolling(times[i], i > 0);
        plan_operations(times[i], machine);
        plan_faults(times[i], machine);
    }
    for (size_t i = 0; has("moved") && i < history.size; i++)
        history.lines[i].stops = times[0];
    if (has("moved"))
        history.lines[add_machine(ORIGIN - MINUTE, NEVER)].begins = times[0];
}

/* Returns the machine's first boot after `time` if it is down then, and counts its earlier ones. */
static int64_t next_boot(size_t machine, int64_t time, unsigned *boots)
{
    bool is_down = false;
    for (size_t i = 0; i < world.event_count; i++) {
        const struct event *event = &world.events[i];
        if (event->machine != machine || event->kind < EVENT_CRASH || event->kind > EVENT_BOOT)
            continue;
        if (event->time > time)
            return is_down && event->kind == EVENT_BOOT ? event->time : 0;
        is_down = event->kind != EVENT_BOOT;
        *boots += !is_down;
    }
    return 0;
}

static void plan_calls(size_t machine)
{
    int64_t period = history.period, phase = between(0, MINUTE), shift = between(0, MINUTE);
    int64_t offset = has("zones") ? ONE_OF(0, 2 * HOUR) : 0;
    if (has("skew"))
        world.machines[machine].clock = between(-30 * SECOND, 30 * SECOND);
    offset += has("interval") ? between(0, period) : -world.machines[machine].clock;
    for (size_t i = 0; i < history.due_count; i += has("differing") && machine % 2 ? 2 : 1) {
        unsigned boots = 0;
        int64_t time = history.dues[i] + offset + between(10, 300);
        int64_t boot = next_boot(machine, time, &boots);
        time += has("timer") ? (phase + shift * boots) % (MINUTE - 300) : 0;
        time += has("random") ? between(0, shorter(period, 45 * MINUTE)) : 0;
        time += has("wide") ? between(0, 3 * period) : 0;
        if (has("persistent") && boot > 0)
            time = boot + 10 * SECOND;
        if (time < history.lines[machine].begins || time >= history.lines[machine].stops)
            continue;
        for (int64_t line = 0; line < (has("loop") ? 3 : has("twolines") ? 2 : 1); line++)
            world_plan(time + (has("loop") ? line * (world.options.length + 3 * SECOND) : 0),
                       EVENT_CALL, machine, history.dues[i] + line);
    }
}

static int64_t choose_period(uint64_t seed)
{
    static const int64_t periods[] = {MINUTE, 5 * MINUTE, HOUR, DAY};
    if (has("10s"))
        return 10 * SECOND;
    if (has("zones"))
        return DAY;
    if (has("persistent"))
        return periods[2 + seed % 2];
    return periods[seed % (has("wide") || has("pods") ? 2 : 4)];
}

struct verdict run_history(const char *words, uint64_t seed, bool has_old_rule)
{
    uint8_t bytes[RANDOM_SEED_SIZE] = {};
    memcpy(bytes, &seed, sizeof seed);
    memset(&history, 0, sizeof history);
    random_init(&history.random, bytes);
    history.words = words;
    int64_t period = history.period = choose_period(seed);
    for (int64_t k = 1; history.due_count < (has("wide") || has("10s") ? DUES_MAX : JUDGED); k++)
        if (period != DAY || seed / 4 % 2 == 0 || k % 7 <= 4) /* on weekdays only */
            history.dues[history.due_count++] = ORIGIN + k * period;
    history.size = (size_t)(has("majority") ? ONE_OF(3, 3, 5) : ONE_OF(1, 2, 2, 2, 3, 3, 5, 10));
    history.count = history.size + (has("lineless") ? 2 : 0);
    world_start((struct world_options){
        .seed = seed,
        .machines = history.count,
        .has_service = between(0, 2) == 0,
        .has_units = has("timer") && !has("twolines") && !has("loop"),
        .has_old_rule = has_old_rule || has("upgrade"),
        .alive = has("majority") ? history.size / 2 + 1 : 1,
        .length =
            has("slow") ? period * 14 / 10 : ONE_OF(200, SECOND, shorter(period / 3, 10 * MINUTE)),
        .hung_due = has("hung") ? history.dues[3] : 0,
        .failing_percent = 20});
    for (size_t i = 0; i < history.size && !has("pods"); i++)
        history.lines[i].stops = NEVER;
    for (size_t i = 0; has("pods") && i < history.due_count; i++)
        add_machine(history.dues[i] - between(SECOND, 8 * SECOND),
                    history.dues[i] + 20 * SECOND + world.options.length);
    plan_troubles();
    for (size_t i = 0; i < history.count; i++)
        plan_calls(i);
    const struct verdict verdict = judge_history(history.dues[JUDGED - 1] + 2);
    world_end();
    return verdict;
}
