/* The data behind `serf status`: what an agent reports about itself and its cluster.
 *
 * A HashiCorp Serf agent reports less than a cserf agent. Whatever is missing is shown as unknown,
 * never as healthy. */
#ifndef CLI_STATUS_REPORT_H
#define CLI_STATUS_REPORT_H

#include "client_requests.h"
#include "pair_list.h"
#include "state_file_kinds.h"
#include "status_level.h"
#include "styled_text.h"

#include <jansson.h>

enum status_kind { KIND_ALIVE, KIND_LEAVING, KIND_LEFT, KIND_FAILED, KIND_OTHER, STATUS_KINDS };
enum { STATUS_ROWS_MAX = 10 }; /* the rows of a member list; the rest is only counted */

/* The name and color of each status, indexed by status_kind. */
extern const struct status_label {
    const char *word;
    enum text_style style;
} status_labels[STATUS_KINDS];

struct status_report {
    struct member_list members;
    size_t counts[STATUS_KINDS];           /* number of members, by status_kind */
    size_t unreachable;                    /* of those that are alive */
    struct pair_list agent, runtime, serf; /* sections of `serf info` */
    struct buffer stats;                   /* the response that the sections point into */
    bool is_cserf;                         /* the agent is cserf and reports every field */
    enum status_level level;
    bool is_alone; /* it is healthy, but has met no member */
    json_t
        *summary; /* owned string: the headline if there is no finding; NULL with HashiCorp Serf */
    json_t *findings;         /* owned array, most urgent first; NULL if the agent reports none */
    json_t *services;         /* owned array, the worst first; NULL with HashiCorp Serf */
    json_t *jobs, *cron_jobs; /* the same */
    /* Owned arrays of advisories (status_advisories.h). Each is NULL if there are none. */
    json_t *verdicts; /* the agent's array "unreachable" */
    json_t *misplaced_listeners, *awaiting_restart, *expiring_certificates;
    json_t *mixed_versions, *outdated, *full_tags, *catch_up_warnings, *job_warnings;
    json_t *unreachable_api_server;
};

/* The result of listing the keys of all members. It is valid until the client's next call. */
struct status_keys {
    struct pair_list keys; /* secret base64 keys, each with an encoded member count */
    int64_t members;       /* the number of members that were asked */
    int64_t responded;     /* how many of them listed their keys */
};

/* Information for the output that is not part of the agent's report. */
struct status_context {
    const char *address;            /* of the agent's RPC server */
    uint64_t now;                   /* Unix time */
    const struct status_keys *keys; /* NULL if the keys were not requested */
    bool verbose;                   /* similar findings and services are not grouped */
};

/* Fetches a report. Returns false with the reason in `error`. Call status_report_fini in either
 * case. */
bool status_report_fetch(struct status_report *report, struct rpc_client *client,
                         struct buffer *error);
void status_report_fini(struct status_report *report);

/* Lists the keys of all members. The caller frees `keys->keys`. Returns false with the reason in
 * `error`. It is not an error if only some members respond. */
bool status_keys_fetch(struct status_keys *keys, struct rpc_client *client, struct buffer *error);

/* Returns the "level" of a report, a service or a job, or `otherwise` if it has none. */
enum status_level status_level_of(const json_t *object, enum status_level otherwise);
enum text_style status_level_style(enum status_level level);

enum status_kind status_kind(const struct rpc_member *member);
bool status_is_encrypted(const struct status_report *report);

/* Returns the decimal value of `key` in a section, or 0 if it is missing. */
uint64_t status_number(const struct pair_list *section, const char *key);

/* Selects the members for one of the lists in the output. */
typedef bool status_filter(const struct status_report *report, const struct rpc_member *member);
status_filter status_has_failed, status_is_unreachable;

/* Calls `step` for each recommended action that no finding covers, the most urgent first. */
typedef void status_step(void *context, const char *step);
void status_next_steps(const struct status_report *report, const struct status_context *context,
                       status_step *step, void *step_context);

#endif
