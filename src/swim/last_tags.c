/* The evidence that a member's last tags are missing (see last_tags.h). */
#include "last_tags.h"

#include "core.h"

/* How far apart the failures are declared that one partition causes. */
static const uint64_t detection_spread = NANOSECONDS_PER_MINUTE;

/* Every change of tags raises the incarnation, so a higher one shows that an alive message is missing.
 * The record has incarnation 0 after a long pause, and then nothing shows that its tags are current. */
void last_tags_note_incarnation(struct member_record *record, uint32_t incarnation)
{
    if (incarnation > record->incarnation || record->incarnation == 0)
        record->missed_tags = 1;
}

void last_tags_note_lost_contact(struct member_record *record)
{
    record->missed_tags = 1;
}

void last_tags_note_outage(struct core *core, uint64_t absence)
{
    for (uint32_t member = 0; member < core->table.slot_count; member++) {
        struct member_record *record = member_at(&core->table, member);
        if (record->identity && record->state == NODE_DEAD &&
            core_member_age(core, member) <= absence + detection_spread)
            record->missed_tags = 1;
    }
}

void last_tags_note_force_leave(struct member_record *record)
{
    if (record->status != STATUS_LEFT)
        record->forced_here = 1;
}

bool last_tags_may_be_missed(const struct member_record *record)
{
    return record->status == STATUS_LEFT && record->missed_tags && !record->forced_here;
}
