/* `serf status`: what an agent reports about its cluster and itself, for people and for programs. An
 * agent of HashiCorp Serf reports less; what it leaves out is shown as unknown, never as good. */
#ifndef CLI_STATUS_REPORT_H
#define CLI_STATUS_REPORT_H

#include "client_requests.h"
#include "styled_text.h"

#include <jansson.h>

enum status_kind { KIND_ALIVE, KIND_LEAVING, KIND_LEFT, KIND_FAILED, KIND_OTHER, STATUS_KINDS };
enum {
    STATUS_FILES = 3,     /* that an agent keeps */
    STATUS_ROWS_MAX = 10, /* of a list in the report; the rest is counted */
};

/* By status_kind. */
extern const struct status_word {
    const char *word;
    enum text_style style;
} status_words[STATUS_KINDS];

/* A file that lacks changes: the agent's section has the reason under `key`. */
struct status_file {
    const char *key, *word, *name;
};
extern const struct status_file status_files[STATUS_FILES];

struct status_report {
    struct member_list members;
    size_t counts[STATUS_KINDS];           /* of members, by status_kind */
    struct pair_list agent, runtime, serf; /* sections of `serf info` */
    struct buffer stats;                   /* what they point into */
    bool full;                             /* an agent of cserf, which reports everything */
    json_t *findings;                      /* what is wrong, the most urgent first; NULL: unknown */
};

/* How many members have each key. It borrows from the answer, until the next call of the client. */
struct status_keys {
    struct pair_list keys; /* base64 and an encoded number; never to be shown */
    int64_t members;       /* that were asked */
    int64_t told;          /* of those; the others did not answer, or could not */
};

/* What a report is shown with. */
struct status_context {
    const char *address;            /* of the agent's RPC server */
    uint64_t now;                   /* seconds since 1970 */
    const struct status_keys *keys; /* NULL: not asked for */
};

/* Asks the agent. False with the reason in `error`; status_report_fini is due in any case. */
bool status_report_ask(struct status_report *report, struct rpc_client *client,
                       struct buffer *error);
void status_report_fini(struct status_report *report);

/* Asks all members for their keys. False with the reason in `error`; that some members do not report
 * theirs is no error. */
bool status_keys_ask(struct status_keys *keys, struct rpc_client *client, struct buffer *error);

enum status_kind status_kind(const struct rpc_member *member);
bool status_is_encrypted(const struct status_report *report);

/* A number of a section; 0 when there is none. */
uint64_t status_number(const struct pair_list *section, const char *key);

/* Which members of a report a list has: those that have failed, or those that flap, as a finding
 * says. */
typedef bool status_filter(const struct status_report *report, const struct rpc_member *member);
status_filter status_has_failed;

/* Calls back for each thing that a person should do and no finding says, the most urgent first. */
typedef void status_step(void *context, const char *step);
void status_next_steps(const struct status_report *report, const struct status_context *context,
                       status_step *step, void *step_context);

#endif
