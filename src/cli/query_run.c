/* Sends a query and dispatches the records that follow. Records with the query's sequence number
 * are its acks and responses; all others belong to an event stream. */
#include "query_run.h"

#include "agent_view.h"
#include "loop.h"

struct query_run {
    const struct query_observer *observer;
    uint64_t seq;
    bool done;
};

static void on_query_record(struct query_run *run, struct span body)
{
    const struct query_observer *to = run->observer;
    struct rpc_query_record record;
    if (!rpc_read(body, &rpc_query_record_structure, &record))
        return;
    if (span_equal_text(record.type, "done"))
        run->done = true;
    else if (record.from.size == 0)
        return;
    else if (span_equal_text(record.type, "ack") && to->ack)
        to->ack(to->context, record.from);
    else if (span_equal_text(record.type, "response") && to->response)
        to->response(to->context, record.from, record.payload);
    else if (span_equal_text(record.type, "status") && to->status)
        to->status(to->context, record.from, record.status, record.payload);
}

static void on_member_event(const struct query_run *run, struct span body)
{
    struct rpc_member_event_record event;
    struct rpc_walker walker;
    struct rpc_member member;
    if (run->observer->gone && rpc_read(body, &rpc_member_event_record_structure, &event) &&
        rpc_list_open(&walker, event.members))
        while (rpc_member_next(&walker, &member))
            run->observer->gone(run->observer->context, member.name);
}

static void on_record(void *context, uint64_t seq, struct span body)
{
    struct query_run *run = context;
    if (seq == run->seq)
        on_query_record(run, body);
    else
        on_member_event(run, body);
}

static bool wait_for_record(struct rpc_client *client, uint64_t interval, uint64_t deadline,
                            struct buffer *error)
{
    uint64_t next_poll = loop_now() + interval;
    return interval > 0 && next_poll < deadline ? client_wait(client, next_poll, error)
                                                : rpc_client_next(client, deadline, error);
}

enum query_end query_run(struct rpc_client *client, const struct rpc_query *query,
                         const struct query_observer *observer, struct buffer *error)
{
    struct query_run run = {.observer = observer, .seq = rpc_client_seq(client) + 1};
    enum query_end end = QUERY_DONE;
    rpc_client_on_record(client, on_record, &run);
    if (!rpc_client_call(client, RPC_QUERY, query, RPC_ANSWER_TIMEOUT_NS, NULL, error)) {
        end = QUERY_REFUSED;
    } else {
        if (observer->dispatched)
            observer->dispatched(observer->context);
        uint64_t deadline = loop_now() + rpc_query_time_limit(query->timeout);
        while (end == QUERY_DONE && !run.done) {
            if (observer->satisfied && observer->satisfied(observer->context))
                end = QUERY_SATISFIED;
            else if (!wait_for_record(client, observer->poll_interval, deadline, error))
                end = QUERY_LOST;
        }
    }
    rpc_client_on_record(client, NULL, NULL);
    return end;
}
