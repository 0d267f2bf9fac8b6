/* Inside the RPC server: one client's connection. rpc_server.c listens and hands out events, and
 * rpc_session.c moves bytes and records. Requests are carried out by rpc_commands.c, rpc_members.c
 * (about members) and rpc_queries.c (queries). */
#ifndef AGENT_RPC_SESSION_H
#define AGENT_RPC_SESSION_H

#include "expression.h"
#include "event_filter.h"
#include "number_map.h"
#include "rpc_request.h"
#include "rpc_server.h"

/* --- notices ---
 *
 * Log lines that an RPC client can cause as often as it likes. The first line of a kind is logged
 * immediately. After that there is one a second, with the last line and the number of others. */

enum { RPC_NOTICE_SIZE_MAX = 1024 };

#define RPC_NOTICE_PERIOD_NS UINT64_C(1000000000)

struct rpc_notice {
    struct agent_log *log;
    struct loop_timer timer; /* armed for a second after a line */
    struct buffer text;      /* the last one that was */
    enum log_level level;
    uint64_t held_back;
    bool *logging; /* set while a line is being logged */
};

/* `logging` is set during each line: a monitor's client that is too slow for it must not be
 * complained about, or the complaints would never end. False when memory is out. */
bool rpc_notice_init(struct rpc_notice *notice, struct loop *loop, struct agent_log *log,
                     bool *logging);
/* One that was never initialised, but zeroed, is left alone. */
void rpc_notice_fini(struct rpc_notice *notice);

void rpc_notice_printf(struct rpc_notice *notice, enum log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* A command that the node or the agent is busy with. It outlives its session. */
struct rpc_pending {
    struct rpc_pending *next, **link; /* of the server's list */
    struct rpc_server *server;
    struct rpc_session *session; /* NULL: the client is gone */
    const char *failed;          /* what the log says before an error; or NULL */
    bool list;                   /* of keys */
    uint64_t seq;
};

struct rpc_event_stream {
    uint64_t seq;
    char *text; /* owned; the filters borrow from it */
    struct event_filters filters;
};

/* A query of the client's own, whose answers it gets until it is done. */
struct rpc_own_query {
    struct rpc_own_query *next, **link; /* of the session's list */
    struct rpc_session *session;
    uint32_t query; /* the node's number */
    uint64_t seq;
};

/* A query that the client has received, and may respond to. */
struct rpc_open_query {
    uint64_t id;       /* the connection's own number, from 1 */
    uint32_t query;    /* the node's */
    uint64_t deadline; /* loop_now's time */
};

struct rpc_session {
    struct rpc_session *next, **link; /* of the server's list */
    struct rpc_server *server;
    struct connection *connection; /* owned */
    uint64_t heard;                /* when it last had something to do */
    char remote[CONNECTION_TEXT_SIZE];

    struct buffer input; /* what is not yet a whole request */
    struct rpc_request_parser parser;
    bool handshaken, authenticated;
    bool ended;      /* the client sends no more */
    bool closing;    /* nothing more is carried out; rpc_session_continue or the timer ends it */
    bool processing; /* rpc_session_continue is at work further up the stack */
    struct rpc_pending *pending; /* the command that later requests wait for */
    struct loop_task resume;     /* when it is over */

    struct rpc_event_stream *streams; /* owned; NULL, or RPC_STREAMS_MAX of them */
    size_t stream_count;
    struct rpc_own_query *own_queries;
    size_t own_query_count;
    struct rpc_open_query *open_queries; /* owned; NULL, or RPC_OPEN_QUERIES_MAX by their ids */
    uint64_t last_open_query;
    struct log_subscriber monitor; /* `monitoring` */
    bool monitoring;
    uint64_t monitor_seq;

    struct loop_timer write_timer; /* armed while something is unsent, or to close */
    uint64_t written, sent_before; /* bytes: ever written; sent when the timer was armed */
};

struct rpc_server {
    struct rpc_server_config config;
    char *auth_key; /* owned */
    struct listener *listener;
    struct rpc_session *sessions;
    uint32_t session_count, sessions_max;
    struct rpc_notice refusals, slowness; /* of clients, in the log */
    bool complaining;                     /* about a client, in the log, just now */
    size_t input_bytes;                   /* held by all sessions */
    struct rpc_pending *pendings;
    struct number_map own_queries; /* struct rpc_own_query by the node's number */
    struct rpc_session *leaver;    /* its answer is on the way; then the agent may stop */
    struct loop_task left_task;
    struct loop_timer left_timer;
    struct buffer tags;     /* scratch: one member's tags */
    struct buffer items;    /* scratch: members of a list being built */
    struct buffer body;     /* scratch: a body being built */
    struct buffer output;   /* scratch: header and body together */
    struct buffer unpacked; /* scratch: a request's body (rpc_request.h) */
    struct buffer record;   /* scratch: a log record, which may come while the others are in use */
};

/* Takes the connection over. When memory is out it is closed. */
void rpc_session_new(struct rpc_server *server, struct connection *connection);

/* Closes; what was written is still sent. */
void rpc_session_end(struct rpc_session *session);

/* Closes the connection that is idle longest, and says so at most once a second. False if all have
 * a stream, a monitor, a command or query under way, or an unread answer. */
bool rpc_idle_close_oldest(struct rpc_server *server, const char *reason);

/* --- what the commands share (rpc_commands.c) --- */

void rpc_respond_ok(struct rpc_session *session, const struct rpc_request *request);
void rpc_respond_error(struct rpc_session *session, const struct rpc_request *request,
                       const char *error);
/* Has the log say why a request is not carried out. */
void rpc_log_refusal(struct rpc_session *session, const char *reason);
/* A body whose parts have the wrong types: the connection is closed, as if it did not decode. */
void rpc_refuse_body(struct rpc_session *session, const char *part);
/* Of user events and queries: logs `agent: Requesting ... Payload: "..."`. */
void rpc_log_sending(struct rpc_session *session, const char *what, struct span name,
                     const char *between, struct span payload);
/* Answers, and logs that it "failed to" do this action (or NULL). */
void rpc_respond_sent(struct rpc_session *session, const struct rpc_request *request, bool sent,
                      const char *action, struct buffer *error);

/* Answers with a header and, unless `body` is empty, the encoded body, in one piece. */
void rpc_session_respond(struct rpc_session *session, uint64_t seq, struct span error,
                         struct span body);
/* The same for a long body, which is appended to the server's `output` in between, not copied. */
void rpc_session_begin_response(struct rpc_session *session, uint64_t seq, struct span error);
void rpc_session_end_response(struct rpc_session *session);

/* Whether the client reads fast enough for more; if not, the log says what is dropped. */
bool rpc_session_takes_record(struct rpc_session *session, const char *what);

/* Carries a request out: answers it, or makes the session wait. */
void rpc_command_run(struct rpc_session *session, const struct rpc_request *request);

/* rpc_members.c */
void rpc_run_members(struct rpc_session *session, const struct rpc_request *request);
void rpc_run_members_filtered(struct rpc_session *session, const struct rpc_request *request);
void rpc_run_get_coordinate(struct rpc_session *session, const struct rpc_request *request);

/* rpc_session.c */
void rpc_run_stream(struct rpc_session *session, const struct rpc_request *request);
void rpc_run_monitor(struct rpc_session *session, const struct rpc_request *request);
void rpc_run_stop(struct rpc_session *session, const struct rpc_request *request);

/* rpc_queries.c */
void rpc_run_query(struct rpc_session *session, const struct rpc_request *request);
void rpc_run_respond(struct rpc_session *session, const struct rpc_request *request);
/* Sends an ack, a response, a status or the end of a query to the client that asked. */
void rpc_send_answer(struct rpc_server *server, const struct effect *event);
/* Leaves the record of a query in the server's `body`, which is empty when memory is out. */
void rpc_write_query(struct rpc_session *session, const struct effect *event);
/* The client is gone: its queries are cancelled, and those it could respond to forgotten. */
void rpc_session_end_queries(struct rpc_session *session);

/* The leave is over and answered as well as can be: tells the agent, from the loop. */
void rpc_server_left(struct rpc_server *server);

/* Forgets a command that is over. */
void rpc_pending_free(struct rpc_pending *pending);

/* --- members --- */

/* Appends one record to `out`, which has failed when there was no room. `scratch` is overwritten.
 * `past` is what this agent saw of the member; NULL: the record does not tell, as in events. */
void member_record_append(struct buffer *out, struct buffer *scratch,
                          const struct member_view *member, const struct member_past *past);

/* --- filters --- */

/* The filters of `members-filtered` (agent specification, 4.6): RE2's expressions over a member's
 * name, status and tags. As in Serf, each stands between "^" and "$" without a group: "n2|zz"
 * matches names that start with n2 or end with zz. A tag that a member lacks is matched as the
 * empty string. */
enum { MEMBERS_FILTER_TAGS_MAX = 64 };

struct members_filter;

/* Empty `name` or `status`: any. `tags` are keys and expressions, borrowed for the filter's life.
 * NULL with the reason in `error` ("Failed to compile regex: ..."). */
struct members_filter *members_filter_new(struct span name, struct span status,
                                          const struct tag *tags, size_t tag_count,
                                          struct buffer *error);
void members_filter_free(struct members_filter *filter);

/* EXPRESSION_YES when all match. */
enum expression_result members_filter_match(const struct members_filter *filter,
                                            const struct member_view *member);

#endif
