/* What is wrong at present, as one list that says the same everywhere: the page for browsers,
 * `serf status`, /v1/findings and the metrics. A healthy cluster has an empty list. */
#ifndef AGENT_FINDINGS_H
#define AGENT_FINDINGS_H

#include "buffer.h"

struct agent;

enum finding_kind {
    FINDING_CUT_OFF,
    FINDING_FAILED_TOGETHER,
    FINDING_FAILED,
    FINDING_FLAPPING,
    FINDING_UDP_BLOCKED,
    FINDING_KEY_DIFFERS,
    FINDING_LABEL_DIFFERS,
    FINDING_NAME_TAKEN,
    FINDING_ADDRESS_TAKEN,
    FINDING_FILE_UNSAVED,
    FINDING_HANDLER_HANGS,
    FINDING_SLOW,
    FINDING_PAUSED,
    FINDING_QUEUE_LONG,
    FINDING_CLOCK_OFF,
    FINDING_VERSIONS_MIXED,
    FINDING_PLAINTEXT_ACCEPTED,
    FINDING_ALONE,
    FINDING_KINDS
};

/* "cut-off" and so on: for scripts, so they stay as they are. */
extern const char *const finding_names[FINDING_KINDS];

struct findings {
    struct buffer json;   /* objects, separated by commas, the urgent ones first */
    struct buffer others; /* until the end: those that are not urgent */
    uint32_t counts[FINDING_KINDS];
};

/* Looks for everything. `json` has failed where memory is out. */
void findings_init(struct findings *findings, struct agent *agent);
void findings_fini(struct findings *findings);

#endif
