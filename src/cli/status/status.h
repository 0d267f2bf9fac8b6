/* `serf status`: what an agent reports about its cluster and itself, for people and for programs. An
 * agent of HashiCorp Serf reports less; what it leaves out is shown as unknown, never as good. */
#ifndef CLI_STATUS_H
#define CLI_STATUS_H

#include "client_options.h"
#include "styled_text.h"

#include <jansson.h>

enum status_kind { KIND_ALIVE, KIND_LEAVING, KIND_LEFT, KIND_FAILED, KIND_OTHER, STATUS_KINDS };
enum {
    STATUS_FILES = 3,     /* that an agent keeps */
    STATUS_ROWS_MAX = 10, /* of a list in the report; the rest is counted */
};

/* --- the report --- */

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

/* Part of status_report_ask. */
bool status_findings_ask(struct status_report *report, struct rpc_client *client,
                         struct buffer *error);

/* Which members of a report a list has: those that have failed, or those that flap, as a finding
 * says. */
typedef bool status_filter(const struct status_report *report, const struct rpc_member *member);
status_filter status_has_failed, status_is_flapping;

/* For scripts: 0 when nothing is wrong, 2 when something is urgent, else 1. */
int status_check(const struct status_report *report);

/* Calls back for each thing that a person should do and no finding says, the most urgent first. */
typedef void status_step(void *context, const char *step);
void status_next_steps(const struct status_report *report, const struct status_context *context,
                       status_step *step, void *step_context);

/* --- as text --- */

/* "3s", "5m", "2h5m", "4d3h"; a time in the future is "0s". */
enum { AGE_SIZE = 32 };
const char *status_age(uint64_t since, uint64_t now, char text[AGE_SIZE]);

/* One line: the most urgent finding, or that all is well. */
void status_write_headline(const struct status_report *report, struct styled_text *text);
/* All findings with their remedies; first, if none is urgent, that all members are alive. */
void status_write_findings(const struct status_report *report, struct styled_text *text);

/* "a, b and 7 more": the first `shown` names, and how many of `count` are left out. */
void status_write_names(const json_t *names, size_t shown, size_t count, struct styled_text *text);

/* The agent, the counts, health, encryption and files: a line each. */
void status_write_summary(const struct status_report *report, const struct status_context *context,
                          struct styled_text *text);
/* Then lists of failed and flapping members, and what to do. */
void status_write_problems(const struct status_report *report, const struct status_context *context,
                           struct styled_text *text);

/* --- of all members --- */

/* Asks every member. {name: what it said, or null}; NULL with the reason in `error`. Appends the names
 * of those that did not answer to `silent`. */
json_t *status_all_ask(struct rpc_client *client, struct buffer *silent, struct buffer *error);
/* What differs between them. */
void status_all_write(json_t *members, struct span silent, struct styled_text *text);

/* --- on a terminal, until "q" or Ctrl-C --- */

enum { STATUS_FILTER_SIZE = 128 };

enum status_order {
    ORDER_STATUS, /* failed members first, then leaving, alive and left ones */
    ORDER_NAME,
    ORDER_SINCE,    /* the latest change first */
    ORDER_FAILURES, /* most failures first */
};

struct status_view {
    enum status_order order;
    char filter[STATUS_FILTER_SIZE]; /* shows only members whose row has this text; "": all */
    size_t first;                    /* rows that are scrolled past; lowered when there are fewer */
    size_t selected;                 /* of the rows, lowered likewise */
    size_t rows;                     /* that were shown last */
    bool details;                    /* of the selected member, in place of the others */
};

/* Writes at most `rows` lines: a heading, then members. */
void status_write_table(const struct status_report *report, uint64_t now, struct status_view *view,
                        size_t rows, struct styled_text *text);

/* `serf status -watch`: the summary, and a table of all members below. Takes over the client, which
 * becomes NULL. Returns the exit status. */
int status_screen_run(const struct client_options *options, struct rpc_client **client);

#endif
