/* Receipts: a member's answer to the question what it has done with a user event.
 *
 * The question travels in a ping and the receipt in its ack (swim_ask), so neither side keeps any
 * protocol state, and an agent that does not know receipts still confirms the arrival. A query
 * would not do: it takes a Lamport time that only the members asked would witness, and Serf agents
 * log unknown internal queries.
 *
 * The results of the latest events are kept in memory only. receipt_polling.h is the asking side. */
#ifndef SERF_EVENT_RECEIPTS_H
#define SERF_EVENT_RECEIPTS_H

#include "buffer.h"
#include "event_message.h"

struct serf;

enum {
    EVENT_RESULTS_MAX = 4096,   /* older results are reported as unknown */
    RECEIPT_QUESTION_SIZE = 12, /* the Lamport time and the mark, big-endian */
    RECEIPT_NONCE_SIZE = 4,     /* which follows */
    RECEIPT_SIZE = 2,           /* the result and the status */
};

struct event_receipt {
    enum event_result result;
    uint8_t status; /* the exit status, for EVENT_RESULT_FAILED */
};

struct event_results {
    struct recorded_result *entries; /* a circular buffer; owned, allocated on first use */
    uint64_t count;                  /* recorded since the start */
};

/* Records what has become of an event. Only the last EVENT_RESULTS_MAX results are kept. */
void event_receipts_record(struct serf *serf, struct event_id event, struct event_receipt receipt);

/* Returns the local member's receipt for an event. */
struct event_receipt event_receipts_find(const struct serf *serf, struct event_id event);

/* Appends the question about a local event. */
void event_receipts_write_question(const struct user_event *event, struct buffer *out);

/* Answers a question. This is the `answer` hook of the SWIM layer. */
void event_receipts_answer(void *context, struct span question, struct buffer *out);

/* Decodes the answer in an ack. Without one, the result is EVENT_RESULT_RECEIVED. */
struct event_receipt event_receipts_read(struct span answer);

void event_receipts_fini(struct serf *serf);

#endif
