/* Collects the results of a query and writes them as JSON. */
#include "query_json.h"

#include "json_output.h"
#include "json_writer.h"
#include "pair_list.h"

enum { RESULTS_SIZE_MAX = 256 * 1024 * 1024 }; /* of each kind */

void query_json_init(struct query_json *results)
{
    *results = (struct query_json){};
    buffer_init(&results->acks, RESULTS_SIZE_MAX);
    buffer_init(&results->responses, RESULTS_SIZE_MAX);
    buffer_init(&results->statuses, RESULTS_SIZE_MAX);
    buffer_init(&results->truncated, RESULTS_SIZE_MAX);
}

void query_json_fini(struct query_json *results)
{
    buffer_fini(&results->acks);
    buffer_fini(&results->responses);
    buffer_fini(&results->statuses);
    buffer_fini(&results->truncated);
}

void query_json_add_ack(struct query_json *results, struct span from)
{
    msgpack_write_string(&results->acks, from);
}

void query_json_add_response(struct query_json *results, struct span from, struct span payload)
{
    msgpack_write_string(&results->responses, from);
    msgpack_write_string(&results->responses, payload);
    results->response_count++;
}

void query_json_add_status(struct query_json *results, struct span from, uint8_t status,
                           struct span output)
{
    msgpack_write_string(&results->statuses, from);
    msgpack_write_unsigned(&results->statuses, status);
    msgpack_write_string(&results->statuses, output);
}

void query_json_add_truncated(struct query_json *results, struct span from)
{
    msgpack_write_string(&results->truncated, from);
}

static void write_names(struct json_writer *json, const char *key, struct span names)
{
    struct msgpack_reader reader = msgpack_reader_of(names);
    struct span from;
    json_key(json, key);
    if (names.size == 0) {
        json_write_null(json); /* as Go encodes a nil slice */
        return;
    }
    json_begin_array(json);
    while (msgpack_read_bytes(&reader, &from) == MSGPACK_OK)
        json_write_string(json, from);
    json_end_array(json);
}

static bool write_responses(struct json_writer *json, const struct query_json *results)
{
    SCOPED(pair_list_fini) struct pair_list sorted = {};
    BUFFER(map, RESULTS_SIZE_MAX);
    msgpack_write_map(&map, results->response_count);
    buffer_append_span(&map, buffer_span(&results->responses));
    bool good = pair_list_read(&sorted, buffer_span(&map), false, IGNORED_ERROR);
    json_key(json, "Responses");
    json_write_pairs(json, &sorted);
    return good;
}

static void write_statuses(struct json_writer *json, struct span statuses)
{
    struct msgpack_reader reader = msgpack_reader_of(statuses);
    struct span from, output;
    int64_t status;
    json_key(json, "Statuses");
    json_begin_object(json);
    while (msgpack_read_bytes(&reader, &from) == MSGPACK_OK &&
           msgpack_read_signed(&reader, &status) == MSGPACK_OK &&
           msgpack_read_bytes(&reader, &output) == MSGPACK_OK) {
        json_key_span(json, from);
        json_begin_object(json);
        json_field_int(json, "Status", status);
        json_field_string(json, "Output", output);
        json_end_object(json);
    }
    json_end_object(json);
}

bool query_json_write(const struct query_json *results, struct buffer *out, struct buffer *error)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    json_begin_object(&json);
    write_names(&json, "Acks", buffer_span(&results->acks));
    bool good = write_responses(&json, results);
    if (results->statuses.size > 0)
        write_statuses(&json, buffer_span(&results->statuses));
    if (results->truncated.size > 0)
        write_names(&json, "Truncated", buffer_span(&results->truncated));
    if (results->write_more)
        results->write_more(&json, results->context);
    json_end_object(&json);
    buffer_append_u8(out, '\n');
    if (good && !out->failed && !results->acks.failed && !results->responses.failed &&
        !results->statuses.failed && !results->truncated.failed)
        return true;
    return buffer_refuse(error, "not enough memory for the responses");
}
