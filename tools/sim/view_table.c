/* The view table (checker.h) and its running totals.
 *
 * For running members, the correct views are counted, and agreement requires one for each pair.
 * Counting wrong views would be expensive, because a member that starts makes every other view
 * wrong at once. For all other members, the wrong views are counted. */
#include "checker.h"

#include "sim_memory.h"

#include <stdlib.h>

enum {
    STATUS_MASK = 7,
    TAG_SHIFT = 3,
};

void view_table_init(struct view_table *table, uint32_t member_count)
{
    *table = (struct view_table){.member_count = member_count};
    table->subjects = sim_allocate(member_count, sizeof *table->subjects);
    table->rows = sim_allocate(member_count, sizeof *table->rows);
}

void view_table_fini(struct view_table *table)
{
    for (uint32_t i = 0; i < table->member_count; i++)
        free(table->rows[i].cells);
    free(table->subjects);
    free(table->rows);
}

/* If no running member has received a member's leave, all list it as failed, and agree. */
static bool leave_is_known(const struct view_subject *subject)
{
    return subject->witnesses > 0 ||
           (subject->views[STATUS_LEFT] > 0 && !subject->leave_is_undated);
}

/* Returns the number of wrong views of a member that is not running. */
static uint32_t wrong_views(const struct view_subject *subject)
{
    const uint32_t *views = subject->views;
    switch (subject->truth) {
    case TRUTH_ABSENT:
        return views[STATUS_ALIVE] + views[STATUS_FAILED] + views[STATUS_LEFT];
    case TRUTH_LEFT:
        return views[STATUS_ALIVE] + (leave_is_known(subject) ? views[STATUS_FAILED] : 0);
    case TRUTH_CRASHED:
        return views[STATUS_ALIVE];
    default:
        return 0;
    }
}

bool view_table_leave_is_known(const struct view_table *table, uint32_t member)
{
    return leave_is_known(&table->subjects[member]);
}

bool view_table_agrees(const struct view_table *table)
{
    return table->wrong_rest == 0 &&
           table->current_sum == (uint64_t)table->running * table->running;
}

bool view_table_lacks_only_missed_leaves(const struct view_table *table)
{
    uint64_t missed = 0;
    for (uint32_t i = 0; i < table->member_count; i++) {
        const struct view_subject *subject = &table->subjects[i];
        if (subject->truth == TRUTH_LEFT && subject->witnesses == 0 && leave_is_known(subject))
            missed += subject->views[STATUS_FAILED];
    }
    return missed > 0 && missed == table->wrong_rest &&
           table->current_sum == (uint64_t)table->running * table->running;
}

/* Removes a member from the totals. Every change of its truth or of a view of it is wrapped between
 * this and the next function. */
static void take_out(struct view_table *table, const struct view_subject *subject)
{
    if (subject->truth == TRUTH_RUNNING) {
        table->current_sum -= subject->current;
        table->false_sum -= subject->views[STATUS_FAILED] + subject->views[STATUS_LEFT];
    } else {
        table->wrong_rest -= wrong_views(subject);
    }
}

static void put_back(struct view_table *table, const struct view_subject *subject)
{
    if (subject->truth == TRUTH_RUNNING) {
        table->current_sum += subject->current;
        table->false_sum += subject->views[STATUS_FAILED] + subject->views[STATUS_LEFT];
    } else {
        table->wrong_rest += wrong_views(subject);
    }
}

static bool is_current(const struct view_subject *subject, uint16_t cell)
{
    return (cell & STATUS_MASK) == STATUS_ALIVE && cell >> TAG_SHIFT == subject->tag_version;
}

static void count_cell(struct view_subject *subject, uint16_t cell, int32_t change)
{
    if ((cell & STATUS_MASK) == STATUS_NONE)
        return;
    subject->views[cell & STATUS_MASK] += (uint32_t)change;
    subject->current += is_current(subject, cell) ? (uint32_t)change : 0;
}

/* --- ground truth --- */

void view_table_set_truth(struct view_table *table, uint32_t member, enum truth truth)
{
    struct view_subject *subject = &table->subjects[member];
    take_out(table, subject);
    table->running +=
        (uint32_t)(truth == TRUTH_RUNNING) - (uint32_t)(subject->truth == TRUTH_RUNNING);
    table->dead += (uint32_t)(truth == TRUTH_CRASHED) - (uint32_t)(subject->truth == TRUTH_CRASHED);
    subject->truth = truth;
    subject->witnesses = 0;
    subject->leave_is_undated &= truth != TRUTH_RUNNING;
    /* A member that has missed the return lists an earlier leave, and knows nothing of this one. */
    subject->leave_is_undated |= truth == TRUTH_LEAVING && subject->views[STATUS_LEFT] > 0;
    put_back(table, subject);
}

void view_table_set_tags(struct view_table *table, uint32_t member, uint32_t tag_version)
{
    struct view_subject *subject = &table->subjects[member];
    if (subject->tag_version == tag_version % TAG_VERSIONS)
        return;
    take_out(table, subject);
    subject->tag_version = tag_version % TAG_VERSIONS;
    subject->current = 0;
    for (uint32_t i = 0; i < table->member_count; i++)
        if (table->subjects[i].truth == TRUTH_RUNNING)
            subject->current += is_current(subject, table->rows[i].cells[member]);
    put_back(table, subject);
}

void view_table_set_witnesses(struct view_table *table, uint32_t member, uint32_t witnesses)
{
    struct view_subject *subject = &table->subjects[member];
    take_out(table, subject);
    subject->witnesses = witnesses;
    put_back(table, subject);
}

void view_table_note_undated_leave(struct view_table *table, uint32_t member)
{
    struct view_subject *subject = &table->subjects[member];
    take_out(table, subject);
    subject->leave_is_undated = true;
    put_back(table, subject);
}

void view_table_begin_row(struct view_table *table, uint32_t member)
{
    struct view_row *row = &table->rows[member];
    if (row->cells)
        memset(row->cells, 0, table->member_count * sizeof *row->cells);
    else
        row->cells = sim_allocate(table->member_count, sizeof *row->cells);
    row->alive = 0;
}

void view_table_end_row(struct view_table *table, uint32_t member)
{
    struct view_row *row = &table->rows[member];
    for (uint32_t i = 0; i < table->member_count; i++) {
        if (row->cells[i] == 0)
            continue;
        struct view_subject *subject = &table->subjects[i];
        take_out(table, subject);
        count_cell(subject, row->cells[i], -1);
        put_back(table, subject);
    }
}

/* --- members' views --- */

enum member_status view_table_status(const struct view_table *table, uint32_t viewer,
                                     uint32_t subject)
{
    const uint16_t *cells = table->rows[viewer].cells;
    return cells ? (enum member_status)(cells[subject] & STATUS_MASK) : STATUS_NONE;
}

static void set_cell(struct view_table *table, uint32_t viewer, uint32_t member, uint16_t cell)
{
    uint16_t *place = &table->rows[viewer].cells[member];
    struct view_subject *subject = &table->subjects[member];
    table->rows[viewer].alive += (uint32_t)((cell & STATUS_MASK) == STATUS_ALIVE) -
                                 (uint32_t)((*place & STATUS_MASK) == STATUS_ALIVE);
    if (table->subjects[viewer].truth != TRUTH_RUNNING) {
        *place = cell; /* the viewer is leaving, so its views do not count */
        return;
    }
    take_out(table, subject);
    count_cell(subject, *place, -1);
    *place = cell;
    count_cell(subject, cell, 1);
    put_back(table, subject);
}

/* Returns false for an event that is redundant or impossible. A leave or reap is possible without
 * an earlier event, because the member may have failed before the viewer joined. */
static bool is_valid_change(enum member_event_type type, uint16_t cell, uint16_t next)
{
    unsigned status = cell & STATUS_MASK;
    switch (type) {
    case MEMBER_EVENT_JOIN:
        return status != STATUS_ALIVE;
    case MEMBER_EVENT_FAILED:
        return status == STATUS_ALIVE;
    case MEMBER_EVENT_LEAVE:
        return status != STATUS_LEFT;
    case MEMBER_EVENT_UPDATE:
        return status != STATUS_NONE && cell != next;
    case MEMBER_EVENT_REAP:
        return true;
    }
    return false;
}

static uint16_t next_cell(enum member_event_type type, uint16_t cell, uint32_t tag_version)
{
    static const uint8_t statuses[] = {
        [MEMBER_EVENT_JOIN] = STATUS_ALIVE,
        [MEMBER_EVENT_LEAVE] = STATUS_LEFT,
        [MEMBER_EVENT_FAILED] = STATUS_FAILED,
    };
    uint16_t tags = (uint16_t)(tag_version % TAG_VERSIONS << TAG_SHIFT);
    if (type == MEMBER_EVENT_REAP)
        return 0;
    if (type == MEMBER_EVENT_UPDATE)
        return (uint16_t)(tags | (cell & STATUS_MASK));
    return (uint16_t)(tags | statuses[type]);
}

bool view_table_report(struct view_table *table, uint32_t viewer, enum member_event_type type,
                       uint32_t subject, uint32_t tag_version)
{
    uint16_t cell = table->rows[viewer].cells[subject];
    uint16_t next = next_cell(type, cell, tag_version);
    set_cell(table, viewer, subject, next);
    return is_valid_change(type, cell, next);
}

bool view_table_is_right(const struct view_table *table, uint32_t viewer, uint32_t subject)
{
    const struct view_subject *of = &table->subjects[subject];
    enum member_status status = view_table_status(table, viewer, subject);
    switch (of->truth) {
    case TRUTH_RUNNING:
        return is_current(of, table->rows[viewer].cells[subject]);
    case TRUTH_LEAVING:
        return true;
    case TRUTH_LEFT:
        return status != STATUS_ALIVE && (status != STATUS_FAILED || !leave_is_known(of));
    default:
        return status != STATUS_ALIVE;
    }
}
