/* Finds a command's descendants in /proc, and signals and reaps them (see process_tree.h). */
#include "process_tree.h"

#include "array.h"
#include "buffer.h"
#include "loop.h"
#include "process_table.h"
#include "time_units.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Wrappers make their groups at the start, so the time between scans grows with the tree's age. */
#define SCAN_INTERVAL_MAX_NS (10 * NANOSECONDS_PER_S)
/* Nothing announces a new orphan, so a stop scans for as long as a group is waiting for SIGTERM.
 * Wrappers exit at its start, so this interval grows too. */
#define STOP_SCAN_INTERVAL_MIN_NS (20 * NANOSECONDS_PER_MS)
#define STOP_SCAN_INTERVAL_MAX_NS NANOSECONDS_PER_S
/* The time until the next scan after a child has exited during a stop, or after a SIGKILL, which
 * misses a process that was just being forked. */
#define RESCAN_DELAY_NS (100 * NANOSECONDS_PER_MS)

enum { POLL_STEP_MAX_MS = 32 };

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* --- descendants --- */

struct processes {
    struct process_entry *entries; /* owned */
    size_t count;
};

static void processes_fini(struct processes *processes)
{
    free(processes->entries);
}

static bool collect(void *context, const struct process_entry *entry)
{
    struct processes *all = context;
    return array_append(&all->entries, &all->count, entry, sizeof *entry);
}

static int compare_parents(const void *left, const void *right)
{
    pid_t a = ((const struct process_entry *)left)->parent;
    pid_t b = ((const struct process_entry *)right)->parent;
    return (a > b) - (a < b);
}

/* Appends the children of `parent` in `all`, which is sorted by parent. */
static void add_children(const struct processes *all, pid_t parent, struct processes *found)
{
    size_t low = 0;
    for (size_t high = all->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (all->entries[middle].parent < parent)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < all->count && all->entries[low].parent == parent; low++)
        if (found->count < all->count) /* a scan is not atomic, so it could show a cycle */
            collect(found, &all->entries[low]);
}

/* Finds none if /proc is missing, or is that of another PID namespace, whose numbers would lead to
 * unrelated processes. */
static void find_descendants(struct processes *found)
{
    SCOPED(processes_fini) struct processes all = {};
    char self[16] = "";
    if (readlink("/proc/self", self, sizeof self - 1) < 0 || strtol(self, NULL, 10) != getpid() ||
        !process_visit_all(collect, &all) || all.count == 0)
        return;
    qsort(all.entries, all.count, sizeof *all.entries, compare_parents);
    add_children(&all, getpid(), found);
    for (size_t i = 0; i < found->count; i++)
        add_children(&all, found->entries[i].pid, found);
}

/* --- lifelines --- */

/* As in process_group.c, the kernel sends SIGKILL when one end of a pipe is closed. Here we hold
 * both ends, and either may be closed first. */
static void tie_group(struct process_tree *tree, pid_t id)
{
    for (size_t i = 0; i < tree->group_count; i++)
        if (tree->groups[i].id == id)
            return;
    struct tied_group group = {.id = id};
    if (tree->group_count == TREE_GROUPS_MAX || pipe2(group.lifeline, O_CLOEXEC) != 0)
        return;
    for (size_t end = 0; end < 2; end++) {
        fcntl(group.lifeline[end], F_SETOWN, -id);
        fcntl(group.lifeline[end], F_SETSIG, SIGKILL);
        fcntl(group.lifeline[end], F_SETFL, O_ASYNC);
    }
    tree->groups[tree->group_count++] = group;
}

static void untie_group(struct process_tree *tree, size_t position)
{
    struct tied_group *group = &tree->groups[position];
    fcntl(group->lifeline[0], F_SETFL, 0);
    fcntl(group->lifeline[1], F_SETFL, 0);
    close(group->lifeline[0]);
    close(group->lifeline[1]);
    *group = tree->groups[--tree->group_count];
}

static void update_lifelines(struct process_tree *tree, const struct processes *descendants)
{
    for (size_t i = tree->group_count; i-- > 0;)
        if (kill(-tree->groups[i].id, 0) != 0 && errno == ESRCH)
            untie_group(tree, i);
    for (size_t i = 0; i < descendants->count; i++) {
        pid_t group = descendants->entries[i].group;
        if (group > 1 && group != tree->command.id && group != getpgrp())
            tie_group(tree, group);
    }
}

/* --- running --- */

bool process_tree_start(struct process_tree *tree, const struct process_group_options *options)
{
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    tree->started = tree->next_scan = loop_now();
    tree->survivor.pid = 0;
    tree->descendant_wants_terminal = false;
    return process_group_start(&tree->command, options);
}

/* Reaps the children that have exited, and returns whether any are left. */
static bool has_children(struct process_tree *tree)
{
    struct process_group *command = &tree->command;
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        tree->stop.next_scan = smaller(tree->stop.next_scan, loop_now() + RESCAN_DELAY_NS);
        if (pid == command->id && !command->exited) {
            command->exited = true;
            command->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
        }
    }
    return pid == 0;
}

static void scan(struct process_tree *tree)
{
    SCOPED(processes_fini) struct processes descendants = {};
    find_descendants(&descendants);
    update_lifelines(tree, &descendants);
    tree->descendant_wants_terminal = false;
    for (size_t i = 0; i < descendants.count; i++) {
        int number = descendants.entries[i].stop_signal;
        tree->descendant_wants_terminal |= number == SIGTTIN || number == SIGTTOU;
    }
}

bool process_tree_poll(struct process_tree *tree)
{
    uint64_t now = loop_now();
    process_group_wait(&tree->command, 0);
    if (has_children(tree) && now >= tree->next_scan) {
        tree->next_scan = now + smaller((now - tree->started) / 4, SCAN_INTERVAL_MAX_NS);
        scan(tree);
    }
    return tree->command.exited;
}

bool process_tree_wants_terminal(const struct process_tree *tree)
{
    return tree->command.wants_terminal || tree->descendant_wants_terminal;
}

/* --- stopping --- */

static void note_survivor(struct process_tree *tree, const struct processes *descendants)
{
    tree->survivor.pid = 0;
    for (size_t i = 0; i < descendants->count; i++) {
        const struct process_entry *process = &descendants->entries[i];
        if (!process->ended) {
            tree->survivor.pid = process->pid;
            snprintf(tree->survivor.name, sizeof tree->survivor.name, "%s", process->name);
        }
    }
}

/* SIGCONT lets a stopped process act on the signal. */
static void send_signal(pid_t target, int number)
{
    kill(target, number);
    kill(target, SIGCONT);
}

/* Signals the group as a whole only while its ID is known to be the command's, or if /proc is of no
 * use. Any other group could also contain processes that are not ours. */
static void signal_group(const struct process_tree *tree, const struct processes *descendants,
                         pid_t group, int number)
{
    if (group == tree->command.id && (!tree->command.exited || descendants->count == 0)) {
        send_signal(-group, number);
        return;
    }
    for (size_t i = 0; i < descendants->count; i++)
        if (descendants->entries[i].group == group)
            send_signal(descendants->entries[i].pid, number);
}

static bool group_set_has(const struct group_set *set, pid_t group)
{
    for (size_t i = 0; i < set->count; i++)
        if (set->ids[i] == group)
            return true;
    return false;
}

/* Returns false if the group is in the set already, or memory runs out. */
static bool group_set_add(struct group_set *set, pid_t group)
{
    return !group_set_has(set, group) && array_append(&set->ids, &set->count, &group, sizeof group);
}

/* Many programs take a second SIGTERM as a request to abort, so each group gets only one. */
static void terminate_group(struct process_tree *tree, const struct processes *descendants,
                            pid_t group)
{
    if (!group_set_add(&tree->stop.terminated, group))
        return;
    note_survivor(tree, descendants);
    signal_group(tree, descendants, group, SIGTERM);
}

enum group_state { GROUP_EMPTY, GROUP_ATTACHED, GROUP_ORPHANED };

/* An orphan is a child of ours. The group's leader decides for as long as it runs, because a task
 * may leave a helper behind while its worker is still waiting for it. Zombies do not count: a
 * wrapper such as `timeout` never reaps the children that it has inherited through exec. */
static enum group_state state_of(const struct processes *descendants, pid_t group)
{
    enum group_state state = GROUP_EMPTY;
    pid_t self = getpid();
    for (size_t i = 0; i < descendants->count; i++) {
        const struct process_entry *process = &descendants->entries[i];
        if (process->group != group || process->ended)
            continue;
        enum group_state own = process->parent == self ? GROUP_ORPHANED : GROUP_ATTACHED;
        if (process->pid == group)
            return own;
        if (state != GROUP_ORPHANED)
            state = own;
    }
    return state;
}

/* Sends SIGTERM to the groups whose turn has come. Returns whether others are still waiting. */
static bool terminate_outermost(struct process_tree *tree)
{
    SCOPED(processes_fini) struct processes descendants = {};
    struct tree_stop *stop = &tree->stop;
    bool is_first_scan = stop->terminated.count == 0, has_waiting = false;
    find_descendants(&descendants);
    terminate_group(tree, &descendants, tree->command.id);
    bool daemons_are_due = state_of(&descendants, tree->command.id) == GROUP_EMPTY;
    for (size_t i = 0; i < descendants.count; i++) {
        pid_t group = descendants.entries[i].group;
        if (descendants.entries[i].ended || group_set_has(&stop->terminated, group))
            continue;
        bool is_orphaned = state_of(&descendants, group) == GROUP_ORPHANED;
        if (is_first_scan && !is_orphaned)
            group_set_add(&stop->attached, group);
        if (is_orphaned && (daemons_are_due || group_set_has(&stop->attached, group)))
            terminate_group(tree, &descendants, group);
        else
            has_waiting = true;
    }
    return has_waiting;
}

static void continue_stop(struct process_tree *tree)
{
    struct tree_stop *stop = &tree->stop;
    uint64_t now = loop_now();
    if (now < stop->next_scan)
        return;
    if (stop->started == 0)
        stop->started = now;
    uint64_t interval =
        smaller(STOP_SCAN_INTERVAL_MIN_NS + (now - stop->started), STOP_SCAN_INTERVAL_MAX_NS);
    stop->next_scan = now + (terminate_outermost(tree) ? interval : SCAN_INTERVAL_MAX_NS);
}

static void kill_all(struct process_tree *tree)
{
    SCOPED(processes_fini) struct processes descendants = {};
    find_descendants(&descendants);
    note_survivor(tree, &descendants);
    signal_group(tree, &descendants, tree->command.id, SIGKILL);
    for (size_t i = 0; i < descendants.count; i++)
        kill(descendants.entries[i].pid, SIGKILL);
}

/* Returns whether the tree is gone by the deadline, and forgets it if so. */
static bool wait_until_gone(struct process_tree *tree, uint64_t deadline)
{
    for (int step = 1; has_children(tree); step = step < POLL_STEP_MAX_MS ? 2 * step : step) {
        if (loop_now() >= deadline)
            return false;
        poll(NULL, 0, step);
    }
    while (tree->group_count > 0)
        untie_group(tree, 0);
    free(tree->stop.attached.ids);
    free(tree->stop.terminated.ids);
    tree->stop = (struct tree_stop){};
    process_group_release(&tree->command);
    return true;
}

bool process_tree_terminate(struct process_tree *tree, uint64_t timeout)
{
    uint64_t deadline = loop_now() + timeout;
    if (tree->command.id == 0 || wait_until_gone(tree, 0))
        return true;
    do {
        continue_stop(tree);
        uint64_t next = smaller(tree->stop.next_scan, loop_now() + RESCAN_DELAY_NS);
        if (wait_until_gone(tree, smaller(next, deadline)))
            return true;
    } while (loop_now() < deadline);
    return false;
}

bool process_tree_kill(struct process_tree *tree, uint64_t timeout)
{
    uint64_t deadline = loop_now() + timeout;
    if (tree->command.id == 0)
        return true;
    do {
        kill_all(tree);
        if (wait_until_gone(tree, timeout > 0 ? loop_now() + RESCAN_DELAY_NS : 0))
            return true;
    } while (loop_now() < deadline);
    return false;
}
