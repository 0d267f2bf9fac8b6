/* `serf info`: prints the agent's statistics, which are sections of key-value pairs. */
#include "client_options.h"
#include "json_output.h"
#include "json_writer.h"
#include "pair_list.h"
#include "readable_text.h"
#include "table.h"

static const char help[] =
    "Usage: serf info [options]\n"
    "\n"
    "  Prints the agent's statistics, tags and event handlers.\n"
    "\n"
    "Options:\n"
    "\n"
    "  -format=text              Output format: text or json.\n" CLIENT_OPTIONS_HELP;

static void append_section(struct buffer *out, struct span name, const struct pair_list *values)
{
    buffer_append_readable(out, name);
    buffer_append_text(out, ":\n");
    for (size_t i = 0; i < values->count; i++) {
        buffer_append_u8(out, '\t');
        buffer_append_readable(out, values->pairs[i].key);
        buffer_append_text(out, " = ");
        buffer_append_readable(out, values->pairs[i].value);
        buffer_append_u8(out, '\n');
    }
}

static void append_text(struct buffer *out, const struct pair_list *sections, struct buffer *error)
{
    for (size_t i = 0; i < sections->count; i++) {
        SCOPED(pair_list_fini) struct pair_list values = {};
        pair_list_read(&values, sections->pairs[i].value, false, error);
        append_section(out, sections->pairs[i].key, &values);
    }
    buffer_truncate(out, span_trim_end(buffer_span(out), " \t\r\n").size);
}

static void append_json(struct buffer *out, const struct pair_list *sections, struct buffer *error)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    json_begin_object(&json);
    for (size_t i = 0; i < sections->count; i++) {
        SCOPED(pair_list_fini) struct pair_list values = {};
        pair_list_read(&values, sections->pairs[i].value, false, error);
        json_key_span(&json, sections->pairs[i].key);
        json_write_pairs(&json, &values);
    }
    json_end_object(&json);
}

static int run(int argc, char **argv)
{
    const char *format = "text";
    const struct flag flags[] = {{"format", FLAG_STRING, &format, NULL}};
    struct client_options options;
    if (client_options_parse(&options, &command_info, flags, 1, argc, argv) < 0)
        return 1;
    options.json_output = strcmp(format, "json") == 0;
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    if (!client)
        return 1;
    struct span answer;
    BUFFER(out, TABLE_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!rpc_client_call(client, RPC_STATS, NULL, RPC_ANSWER_TIMEOUT_NS, &answer, &error))
        return client_error(&options, "Error querying agent", &error);
    SCOPED(pair_list_fini) struct pair_list sections = {};
    pair_list_read(&sections, answer, true, &error);
    if (options.json_output)
        append_json(&out, &sections, &error);
    else
        append_text(&out, &sections, &error);
    buffer_append_u8(&out, '\n');
    return client_print(&options, format, &out, &error);
}

const struct command command_info = {"info", "Provides debugging information for operators", help,
                                     run, 0};
