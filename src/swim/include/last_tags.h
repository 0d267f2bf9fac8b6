/* Tracks whether this member has seen the last tags of a member that has left.
 *
 * A leave carries no tags, and nothing repeats an alive message once its member is gone. A member that
 * was cut off, paused or still joining therefore keeps older tags for good. If the missed change was a
 * drain, it would take the leave for an outage. It cannot get the tags, but it can tell that it may
 * lack them, and leave the verdict to the members that saw the leave.
 *
 * If no member has seen the last tags, as when one leaves within seconds of restarting at a new
 * address, none reports its services as down. Only expect_services then reveals the outage.
 *
 * Both layers supply evidence. The next alive message about the member discards it. */
#ifndef SWIM_LAST_TAGS_H
#define SWIM_LAST_TAGS_H

#include "member_table.h"

struct core;

/* Takes the incarnation of a suspect or dead message, or of tags that have yet to be fetched, before
 * the record does. */
void last_tags_note_incarnation(struct member_record *record, uint32_t incarnation);

/* Notes a member that may have been running while this one was out of contact with it. */
void last_tags_note_lost_contact(struct member_record *record);

/* Notes that a failed member has returned after `absence` nanoseconds, or that the local one was
 * paused for that long. The others that failed in that time may only have been out of contact too.
 * Takes linear time. */
void last_tags_note_outage(struct core *core, uint64_t absence);

/* Notes a force-leave by the local member, which may be the only one left to report an outage. */
void last_tags_note_force_leave(struct member_record *record);

/* Returns whether the member has left, and other members may have seen later tags. */
bool last_tags_may_be_missed(const struct member_record *record);

#endif
