/* The structures of a member, which its files share:
 *
 * lib_member.c    start, end, dispatch and questions
 * lib_command.c   commands, events and queries of the program
 * lib_callback.c  the node's events, which become calls of the program's callbacks */
#ifndef LIB_LIB_MEMBER_H
#define LIB_LIB_MEMBER_H

#include "node.h"
#include "text_map.h"

#include <cserf/member.h>
#include <cserf/types.h>

/* --- configurations ---
 *
 * What was set, as cserf_member_new reads it. */

enum {
    CONFIG_TAGS_MAX = 256, /* more tags cannot fit in the 512 bytes of metadata */
    BIND_PORT_DEFAULT = 7946,
};

struct cserf_config {
    char *name, *label, *snapshot_path; /* owned; NULL for the default */
    struct endpoint bind, advertise;    /* address_size is 0 for the default */
    bool rejoin_after_leave, retry_watch;
    enum cserf_profile profile;
    struct text_map tags;    /* at most CONFIG_TAGS_MAX, unless `error` is set */
    struct keyring *keyring; /* owned; NULL if there are no keys */
    uint32_t coalesce_period_ms, coalesce_quiet_ms;
    cserf_event_callback *on_event;
    void *event_context;
    enum cserf_log_level log_level;
    cserf_log_callback *on_log;
    void *log_context;
    cserf_keys_callback *on_keys;
    void *keys_context;
    struct cserf_error error; /* the first error from a setter */
};

/* Returns a keyring with the same keys, or NULL if memory runs out. */
struct keyring *keyring_copy(const struct keyring *keyring);

/* --- values ---
 *
 * Between the types of the public headers and those of the rooms below: errors, arguments, members
 * and reports about keys. */

/* --- errors --- */

enum { LIB_ERROR_SIZE_MAX = 64 * 1024 }; /* limit for internal messages */

/* Set the code and text of `error`, unless it is NULL, and return the code. A long text is
 * truncated. lib_ok sets CSERF_OK. */
enum cserf_code lib_fail(struct cserf_error *error, enum cserf_code code, const char *text);
enum cserf_code lib_fail_span(struct cserf_error *error, enum cserf_code code, struct span text);
enum cserf_code lib_ok(struct cserf_error *error);
enum cserf_code lib_no_memory(struct cserf_error *error);

/* --- arguments --- */

enum {
    QUERY_NODES_MAX = 128, /* a query with more names cannot fit in a packet */
    QUERY_TAGS_MAX = 256,  /* more tags cannot fit in the metadata or in a query */
};

/* Converts the addresses of a join to spans that point to the same strings. Returns CSERF_INVALID
 * if there are none, or more than JOIN_ADDRESSES_MAX. */
enum cserf_code spans_of(const char *const *texts, size_t count, struct span *spans,
                         struct cserf_error *error);
/* Converts tags in the same way. Returns CSERF_INVALID if there are more than QUERY_TAGS_MAX. */
enum cserf_code tags_of(const struct cserf_tag *from, size_t count, struct tag *to,
                        struct cserf_error *error);

/* Returns the options with defaults for the fields that the caller's version of the header lacks.
 * NULL gives all defaults. */
struct cserf_query_options query_options_of(const struct cserf_query_options *options);

struct query_spans {
    struct span nodes[QUERY_NODES_MAX];
    struct tag tags[QUERY_TAGS_MAX];
};

/* Converts the node and tag filters of a query. Returns CSERF_INVALID if there are too many. */
enum cserf_code query_spans_of(const struct cserf_query_options *options, struct query_spans *spans,
                               struct cserf_error *error);

/* --- members --- */

/* Storage for one struct cserf_node. All its strings are in one buffer, which is reused for the
 * next node. */
struct node_view {
    struct cserf_node node;
    struct buffer text;
    struct cserf_tag *tags; /* owned */
    size_t tag_capacity;
};

void node_view_init(struct node_view *view);
void node_view_fini(struct node_view *view);

/* To build a node, call node_view_begin, then node_view_tag for each tag, then node_view_end. The
 * spans are copied. */
void node_view_begin(struct node_view *view, struct span name, const struct endpoint *endpoint);
void node_view_tag(struct node_view *view, struct span key, struct span value);
/* Returns the node, which is valid until the view is used again, or NULL if memory ran out. */
const struct cserf_node *node_view_end(struct node_view *view, enum cserf_status status,
                                       const uint8_t versions[VERSIONS_SIZE]);

/* Appends the text as a C string, replacing any NUL in it with '?'. Returns false if it does not
 * fit. */
bool append_c_text(struct buffer *buffer, struct span text);

/* --- keys --- */

/* A struct cserf_key_report, together with the memory that it points to. */
struct key_answer {
    struct cserf_key_report report; /* points to the two arrays below */
    struct cserf_key *keys;         /* both arrays and their strings are owned */
    struct cserf_key_message *messages;
    bool failed; /* memory ran out while adding an entry */
};

/* Returns an empty report with capacity for this many keys and messages, or NULL if memory runs
 * out. */
struct key_answer *key_answer_new(size_t keys, size_t messages);
void key_answer_free(struct key_answer *answer); /* NULL is ignored */

/* Add a copy of an entry, which must fit in the capacity. If memory runs out, they set `failed`. */
void key_answer_add_key(struct key_answer *answer, struct span key, uint32_t nodes,
                        uint32_t primary_nodes);
void key_answer_add_message(struct key_answer *answer, struct span node, struct span text);

/* Converts a report from the core. Returns NULL if memory runs out. */
struct key_answer *key_answer_of(const struct key_report *report);

/* A pending command, and the callback for its completion. */
struct pending_command {
    struct pending_command *next, **link;
    struct cserf_member *member;
    cserf_done_callback *done;
    cserf_join_callback *join_done;       /* used instead of `done` for a join */
    cserf_key_report_callback *keys_done; /* used instead of `done` for a key operation */
    void *context;
    bool joins_leave; /* a repeated leave, which completes together with the first */
};

/* A query that the program has sent, and that is still collecting responses. */
struct pending_query {
    struct pending_query *next, **link;
    uint32_t query;
    cserf_answer_callback *callback;
    void *context;
};

struct cserf_member {
    struct loop *loop;
    int descriptor;          /* the loop's epoll descriptor */
    struct node *node;       /* NULL once the member has stopped */
    struct keyring *keyring; /* owned; NULL without encryption */
    char *label;             /* owned, and borrowed by the core; NULL if none */
    struct pending_command *waits;
    struct pending_command *leave; /* the pending command that started the leave, or NULL */
    struct pending_query *queries;
    bool retry_watch; /* copied from the configuration */
    bool dispatching;
    bool submitting; /* a command is being passed to the node right now */
    bool freed;      /* freed by a callback; it is destroyed when the dispatch ends */

    cserf_event_callback *on_event;
    void *event_context;
    cserf_log_callback *on_log;
    enum log_level log_level;
    void *log_context;
    cserf_keys_callback *on_keys;
    void *keys_context;

    struct node_view lookup_node; /* the node that a lookup function returned last */
    struct node_view event_node;  /* the node of the event being delivered */
    struct buffer text;           /* the other strings of that event */
    /* Log lines for the next dispatch: a level byte and a C string each. */
    struct buffer lines;
    char bound[ENDPOINT_TEXT_SIZE], advertised[ENDPOINT_TEXT_SIZE];
};

/* lib_callback.c */
struct node_callbacks member_callbacks(struct cserf_member *member);
/* Delivers the log lines that were queued outside of a dispatch. */
void member_flush_log(struct cserf_member *member);
const struct cserf_node *node_view_from_member(struct node_view *view,
                                               const struct member_view *member);

/* lib_command.c */
struct pending_query *member_find_query(const struct cserf_member *member, uint32_t query);
void pending_query_free(struct pending_query *pending);
/* Discards all pending commands and queries without calling their callbacks. The node must have
 * been freed. */
void member_drop_commands(struct cserf_member *member);

#endif
