/* The names of member statuses and member events, as Serf spells them, and of event results.
 * Also the size of a member event. */
#include "effect.h"

#include "meta.h"

const char *member_status_name(enum member_status status)
{
    static const char *const names[] = {"none", "alive", "leaving", "left", "failed"};
    return (unsigned)status < sizeof names / sizeof *names ? names[status] : "unknown";
}

const char *member_event_name(enum member_event_type type)
{
    static const char *const names[] = {"member-join", "member-leave", "member-failed",
                                        "member-update", "member-reap"};
    return (unsigned)type < sizeof names / sizeof *names ? names[type] : "unknown";
}

size_t effect_large_members_size(const struct effect *event)
{
    size_t size = 0;
    for (size_t i = 0; event->kind == EFFECT_MEMBER_EVENT && i < event->members.count; i++)
        if (meta_is_large(event->members.members[i].meta))
            size += event->members.members[i].meta.size;
    return size + size / 2; /* for the other fields, and the punctuation of JSON */
}

const char *event_result_name(enum event_result result)
{
    static const char *const names[] = {"absent",     "running",    "ok",      "failed",
                                        "no-handler", "superseded", "dropped", "unknown",
                                        "received",   "silent",     "gone",    "down"};
    return (unsigned)result < sizeof names / sizeof *names ? names[result] : "unknown";
}
