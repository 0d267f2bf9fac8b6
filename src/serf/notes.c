/* Sends and delivers notes (see notes.h). */
#include "notes.h"

#include "serf_internal.h"

/* A question about a lease starts with 0xff and has a fixed size. One about an event starts with a
 * Lamport time, which is never this large. */
static const char marker[] = "\xfe";

void notes_send(struct serf *serf, struct span name, struct span note)
{
    uint32_t member = member_table_find(&serf->core.table, name);
    BUFFER(question, USER_MESSAGE_MAX);
    buffer_append_text(&question, marker);
    buffer_append_span(&question, note);
    if (member == MEMBER_NONE || member == serf->core.self || question.failed)
        return;
    swim_ask(serf->swim, member, swim_next_sequence(serf->swim), buffer_span(&question),
             SPAN_EMPTY);
}

bool notes_receive(struct serf *serf, struct span question, struct buffer *answer)
{
    struct span note;
    if (!span_cut_start(question, marker, &note))
        return false;
    if (serf->config.takes_notes)
        outbox_add(&serf->core.outbox, (struct effect){.kind = EFFECT_NOTE, .note = note});
    answer->failed = true;
    return true;
}
