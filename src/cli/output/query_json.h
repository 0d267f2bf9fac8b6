/* The output of `serf query -format=json`.
 *
 * Results arrive one by one but are printed as one document, with the responses sorted by name, so
 * they are collected in msgpack form until the query ends. */
#ifndef CLI_QUERY_JSON_H
#define CLI_QUERY_JSON_H

#include "json_writer.h"

struct query_json {
    struct buffer acks;      /* names */
    struct buffer responses; /* name and payload of each */
    struct buffer statuses;  /* name, exit status and output of each */
    struct buffer truncated; /* names */
    uint32_t response_count;
    /* Unless NULL, writes further fields at the end of the document. */
    void (*write_more)(struct json_writer *json, const void *context);
    const void *context;
};

void query_json_init(struct query_json *results);
void query_json_fini(struct query_json *results);

/* These copy their arguments. If memory runs out, query_json_write reports it. */
void query_json_add_ack(struct query_json *results, struct span from);
void query_json_add_response(struct query_json *results, struct span from, struct span payload);
void query_json_add_status(struct query_json *results, struct span from, uint8_t status,
                           struct span output);
void query_json_add_truncated(struct query_json *results, struct span from);

/* Appends the document and a newline. It is the same as Serf's, plus "Statuses" if any member has
 * reported an exit status, and "Truncated" if any output is incomplete. Returns false with the
 * reason in `error`. */
bool query_json_write(const struct query_json *results, struct buffer *out, struct buffer *error);

#endif
