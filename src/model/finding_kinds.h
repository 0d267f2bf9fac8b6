/* The kinds of findings (docs/monitoring.md), and everything that depends on the kind alone.
 *
 * The agent and the command line both read this table, so neither compares names or parses the
 * text of a finding. CONTRIBUTING.md lists the steps to add a kind. */
#ifndef WIRE_FINDING_KINDS_H
#define WIRE_FINDING_KINDS_H

enum finding_kind {
    FINDING_CUT_OFF, /* this agent is on the smaller side of a network partition, or isolated */
    FINDING_FAILED_TOGETHER,
    FINDING_FAILED,
    FINDING_FLAPPING,
    FINDING_RESTARTING,
    FINDING_DESCRIPTOR_LIMIT,
    FINDING_UDP_BLOCKED,
    FINDING_KEY_DIFFERS,
    FINDING_LABEL_DIFFERS,
    FINDING_NAME_TAKEN,
    FINDING_ADDRESS_TAKEN,
    FINDING_FOREIGN_SEED,
    FINDING_FILE_UNSAVED,
    FINDING_HANDLER_HANGS,
    FINDING_HANDLER_INTERRUPTED,
    FINDING_EVENTS_MISSED,
    FINDING_EVENTS_DROPPED,
    FINDING_SLOW,
    FINDING_PAUSED,
    FINDING_QUEUE_LONG,
    FINDING_CLOCK_OFF,
    FINDING_VERSIONS_MIXED,
    FINDING_PLAINTEXT_ACCEPTED,
    FINDING_ALONE,
    FINDING_CHECK_FAILING,
    FINDING_SERVICE_FAILING,
    FINDING_MAINTENANCE,
    FINDING_TCP_BLOCKED,
    FINDING_MTU_BLACK_HOLE,
    FINDING_INDIRECT_ONLY,
    FINDING_PACKET_LOSS,
    FINDING_ADVERTISE_UNREACHABLE,
    FINDING_ADDRESS_FAMILY,
    FINDING_NOT_LISTED,
    FINDING_SERVICE_DOWN,
    FINDING_MISSING,
    FINDING_JOB_FAILING,
    FINDING_PROXY_FAILING,
    FINDING_PROXY_BLOCKED,
    FINDING_PROXY_EMPTY,
    FINDING_CERTIFICATE_EXPIRED,
    FINDING_TAGS_FULL,
    FINDING_TAGS_REJECTED,
    FINDING_SEED_REFUSES,
    FINDING_STALE_KEYRING_SOURCE,
    FINDING_SOCKET_MISSING,
    FINDING_PROXY_UNSAVED,
    FINDING_PROXY_STALE,
    FINDING_CRON_FAILED,
    FINDING_JOB_STOPPING,
    FINDING_KINDS
};

enum finding_property {
    /* It lists failed members, which move between these kinds as more of them fail. */
    FINDING_IS_FAILURE = 1 << 0,
    /* It can get a member declared failed, so the history gives it as the likely cause. */
    FINDING_CAUSES_FAILURE = 1 << 1,
    /* Its time is when something happened ("at 03:12:44"), not the start of a condition. */
    FINDING_IS_INCIDENT = 1 << 2,
    /* Its time is that of the latest occurrence ("last at 03:12:44"). */
    FINDING_IS_RECURRING = 1 << 3,
    /* Both ends of a network path report each other, which `serf status -all` shows once. */
    FINDING_IS_MUTUAL = 1 << 4,
    /* Every member derives it from the tags or the cron records, so a full status response may leave
     * it to the others even if it is about the responder. */
    FINDING_IS_FROM_TAGS = 1 << 5,
    /* A lack of file descriptors causes it, and the fix is then that of "descriptor-limit". */
    FINDING_NEEDS_DESCRIPTORS = 1 << 6,
    /* If its text ends with its reason, its time is the start of the run that the reason is about
     * ("the run of 03:00 failed"). */
    FINDING_IS_ABOUT_RUN = 1 << 7,
};

struct finding_kind_info {
    const char *name;    /* released: scripts and alerts depend on it */
    const char *fix;     /* the usual one; a rule may replace it */
    unsigned properties; /* a set of enum finding_property */
    /* The JSON field for what a finding is about besides members, such as "service", or NULL. */
    const char *subject_key;
    /* The word before the list of its members, such as "failing". It is NULL if the finding's text
     * leaves no doubt about them. The web UI has a copy. */
    const char *members_label;
};

extern const struct finding_kind_info finding_kinds[FINDING_KINDS];

static inline bool finding_kind_has(enum finding_kind kind, enum finding_property property)
{
    return (finding_kinds[kind].properties & (unsigned)property) != 0;
}

/* Looks up a kind by name. One that only a later version knows has no fix and no properties, and
 * its name is empty. Never returns NULL. */
const struct finding_kind_info *finding_kind_named(const char *name);

#endif
