/* Option parsing, connecting and error reporting for the commands that talk to an agent. */
#include "client_options.h"

#include "default_agent.h"
#include "loop.h"
#include "rpc_client.h"
#include "text_map.h"
#include "time_units.h"
#include "words.h"

#include <assert.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* How long a command waits for a local agent to start listening, so that `serf agent & serf
 * members` works. */
#define STARTUP_GRACE_NS NANOSECONDS_PER_S

enum { REDIAL_INTERVAL_MS = 20 };

/* What options->address points to if none was given. Messages name the address that is in use. */
static char default_address[sizeof AGENT_ADDRESS] = RPC_ADDRESS_DEFAULT;

static const char *getenv_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value && *value != '\0' ? value : otherwise;
}

static void set_defaults(struct client_options *options)
{
    *options = (struct client_options){
        .address = getenv_or("SERF_RPC_ADDR", default_address),
        .auth_key = getenv_or("SERF_RPC_AUTH", ""),
    };
}

/* Parses the options between argv[0] and the next positional argument. */
static int parse_options(struct client_options *options, const struct command *command,
                         const struct flag *flags, size_t flag_count, int argc, char **argv)
{
    struct flag all[CLI_FLAGS_MAX];
    assert(flag_count + 2 <= CLI_FLAGS_MAX);
    for (size_t i = 0; i < flag_count; i++)
        all[i] = flags[i];
    all[flag_count] = (struct flag){"rpc-addr", FLAG_STRING, &options->address, NULL};
    all[flag_count + 1] = (struct flag){"rpc-auth", FLAG_STRING, &options->auth_key, NULL};
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    int first = flags_parse(all, flag_count + 2, argc, argv, &error);
    if (first < 0) {
        command_print_flag_error(command, buffer_text(&error));
    } else if (first == 0 || strcmp(argv[first - 1], "--") != 0) {
        options->late = flags_find_late(all, flag_count + 2, argc - first, argv + first);
    }
    options->from_variable = getenv("SERF_RPC_ADDR") == options->address;
    return first;
}

int client_options_parse(struct client_options *options, const struct command *command,
                         const struct flag *flags, size_t flag_count, int argc, char **argv)
{
    set_defaults(options);
    int first = parse_options(options, command, flags, flag_count, argc, argv);
    if (first >= 0 && argc - first > command->arguments_max)
        options->ignored = argv[first + command->arguments_max];
    return first;
}

bool client_options_parse_mixed(struct client_options *options, const struct command *command,
                                const struct flag *flags, size_t flag_count, int argc, char **argv,
                                const char **arguments, size_t count)
{
    set_defaults(options);
    int next = parse_options(options, command, flags, flag_count, argc, argv);
    for (size_t i = 0; i < count; i++) {
        arguments[i] = next >= 0 && next < argc ? argv[next] : NULL;
        if (!arguments[i])
            continue;
        argc -= next;
        argv += next;
        next = parse_options(options, command, flags, flag_count, argc, argv);
    }
    options->late = NULL;
    options->ignored = next >= 0 && next < argc ? argv[next] : NULL;
    return next >= 0;
}

bool client_options_parse_named(struct client_options *options, const struct command *command,
                                const struct flag *flags, size_t flag_count, int argc, char **argv,
                                const char **name)
{
    return client_options_parse_mixed(options, command, flags, flag_count, argc, argv, name, 1);
}

bool client_options_format(struct client_options *options, const char *format)
{
    options->json_output = strcmp(format, "json") == 0;
    advise_about_format(format);
    return options->json_output || strcmp(format, "text") == 0;
}

static int interrupted_status;
static const char *interrupted_message;

/* Signal handler: only async-signal-safe calls are allowed, so it bypasses stdio. */
static void interrupted(int signal_number)
{
    (void)signal_number;
    ssize_t written = write(STDOUT_FILENO, interrupted_message, strlen(interrupted_message));
    (void)written;
    _exit(interrupted_status);
}

void client_exit_on_interrupt(int status, const char *words)
{
    const struct sigaction action = {.sa_handler = interrupted};
    interrupted_status = status;
    interrupted_message = words;
    sigaction(SIGINT, &action, NULL);
}

static void advise_about_late(const char *option)
{
    advise("\"%s\" has no effect there: options come before the other arguments", option);
}

static void advise_about_arguments(const struct client_options *options)
{
    if (options->late)
        advise_about_late(options->late);
    else if (options->ignored && stderr_is_terminal())
        advise("\"%s\" is ignored: this command accepts only options", options->ignored);
}

/* `advice` is the RPC client's own diagnosis of a wrong port. It takes precedence over the hint for
 * the error code. */
static void advise_about_connection(const struct client_options *options, enum error_code code,
                                    struct buffer *advice)
{
    const char *source = options->from_variable ? " (the address comes from SERF_RPC_ADDR)" : "";
    if (advice->size > 0)
        advise("%s%s", buffer_text(advice), source);
    else
        advise_about_error(code, source);
}

static FILE *error_stream(const struct client_options *options)
{
    return options->json_output || options->errors_to_stderr ? stderr : stdout;
}

static void print_error(const struct client_options *options, const char *prefix,
                        const struct buffer *message)
{
    FILE *out = error_stream(options);
    fprintf(out, "%s: ", prefix);
    put_lines(out, buffer_span(message));
    fputc('\n', out);
}

/* Nothing listens at a local address, perhaps because the agent has only just been started. */
static bool may_be_starting(const struct rpc_open_failure *failure)
{
    return failure->local &&
           (failure->code == RPC_OPEN_CONNECTION_REFUSED || failure->code == RPC_OPEN_NO_SOCKET);
}

static const char *token_for(const struct client_options *options, const char *found_address)
{
    return *options->auth_key != '\0' ? options->auth_key : default_agent_token(found_address);
}

/* Replaces the failure of the default port, unless there is no agent at the socket either. */
static struct rpc_client *open_package_socket(const char *auth_key, uint64_t deadline,
                                              struct rpc_open_failure *failure,
                                              struct buffer *error, struct buffer *advice)
{
    struct rpc_open_failure second;
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    struct rpc_client *client =
        rpc_client_open_until(AGENT_ADDRESS, auth_key, deadline, &second, &reason, advice);
    if (!client && second.code == RPC_OPEN_CONNECT_FAILED)
        buffer_printf(advice, "%s; if the agent listens there, run this command with sudo",
                      buffer_text(&reason));
    if (!client && (second.code == RPC_OPEN_NO_SOCKET || second.code == RPC_OPEN_CONNECT_FAILED))
        return NULL;
    snprintf(default_address, sizeof default_address, AGENT_ADDRESS);
    *failure = second;
    buffer_reset(error);
    buffer_append_span(error, buffer_span(&reason));
    error->code = reason.code;
    return client;
}

static struct rpc_client *open_set_up_agent(const char *auth_key, uint64_t deadline,
                                            struct rpc_open_failure *failure, struct buffer *error,
                                            struct buffer *advice)
{
    snprintf(default_address, sizeof default_address, AGENT_ADDRESS);
    struct rpc_client *client =
        rpc_client_open_until(AGENT_ADDRESS, auth_key, deadline, failure, error, advice);
    if (!client && failure->code == RPC_OPEN_CONNECT_FAILED && geteuid() != 0)
        buffer_append_text(advice, "run this command with sudo");
    if (!client && failure->code == RPC_OPEN_NO_SOCKET)
        error->code = ERROR_CONNECTION_REFUSED;
    return client;
}

struct rpc_client *client_open(const struct client_options *options, uint64_t deadline,
                               struct rpc_open_failure *failure, struct buffer *error,
                               struct buffer *advice)
{
    if (options->address != default_address)
        return rpc_client_open_until(options->address, options->auth_key, deadline, failure, error,
                                     advice);
    const char *socket_token = token_for(options, AGENT_ADDRESS);
    if (default_agent_skips_port())
        return open_set_up_agent(socket_token, deadline, failure, error, advice);
    struct rpc_client *client =
        rpc_client_open_until(RPC_ADDRESS_DEFAULT, token_for(options, RPC_ADDRESS_DEFAULT),
                              deadline, failure, error, advice);
    if (!client && failure->code == RPC_OPEN_CONNECTION_REFUSED)
        return open_package_socket(socket_token, deadline, failure, error, advice);
    snprintf(default_address, sizeof default_address, RPC_ADDRESS_DEFAULT);
    return client;
}

struct rpc_client *client_options_connect(const struct client_options *options)
{
    struct rpc_open_failure failure;
    uint64_t deadline = loop_now() + STARTUP_GRACE_NS;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    BUFFER(advice, CLI_ERROR_SIZE_MAX);
    advise_about_arguments(options);
    for (;;) {
        struct rpc_client *client = client_open(options, RPC_WAIT, &failure, &error, &advice);
        if (client)
            return client;
        if (!may_be_starting(&failure) || loop_now() >= deadline)
            break;
        buffer_reset(&error);
        buffer_reset(&advice);
        poll(NULL, 0, REDIAL_INTERVAL_MS);
    }
    if (failure.code == RPC_OPEN_CONNECTION_REFUSED)
        error.code = ERROR_CONNECTION_REFUSED;
    print_error(options, "Error connecting to Serf agent", &error);
    advise_about_connection(options, error.code, &advice);
    return NULL;
}

void client_close(struct rpc_client **client)
{
    rpc_client_free(*client);
}

int client_error(const struct client_options *options, const char *prefix, struct buffer *message)
{
    print_error(options, prefix, message);
    advise_about_error(message->code, "");
    return 1;
}

int client_print(const struct client_options *options, const char *format,
                 const struct buffer *text, struct buffer *error)
{
    if (strcmp(format, "text") != 0 && strcmp(format, "json") != 0)
        buffer_printf(error, "Invalid output format \"%s\"", format);
    else if (text->failed && error->size == 0)
        buffer_append_text(error, "out of memory");
    if (error->size > 0)
        client_error(options, "Encoding error", error);
    else
        put_buffer(stdout, text);
    advise_about_format(format);
    return error->size > 0;
}

int client_usage_error(const struct client_options *options, const struct command *command,
                       const char *message)
{
    printf("%s\n\n%s\n", message, command->help);
    if (options && options->late)
        advise_about_late(options->late);
    else if (options && options->ignored)
        advise("\"%s\" is one argument too many; quote an argument that contains spaces",
               options->ignored);
    else
        advise("%s", message);
    return 1;
}

bool client_read_payload(struct client_options *options, const struct command *command,
                         char **arguments, int count, struct name_and_payload *result)
{
    int used = count == 3 && strcmp(arguments[1], "--") == 0 ? 3 : 2;
    if (count > used) {
        client_usage_error(
            options, command,
            "Too many command line arguments. Only a name and payload must be specified.");
        return false;
    }
    if (options->late) {
        BUFFER(error, CLI_ERROR_SIZE_MAX);
        buffer_append_quoted(&error, span_text(options->late));
        buffer_append_text(&error, " is an option, so it must come before the name; to send it as "
                                   "the payload, put -- before it");
        print_error(options, "Error", &error);
        return false;
    }
    options->ignored = NULL;
    *result = (struct name_and_payload){arguments[0],
                                        count > 1 ? span_text(arguments[count - 1]) : SPAN_EMPTY};
    return true;
}

/* Splits "KEY=VALUE". Prints an error and returns false if the "=" or the key is missing. */
static bool parse_tag(const struct client_options *options, const char *text, struct span *key,
                      struct span *value)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals == text) {
        put_text(error_stream(options), "Error: Invalid tag: '", span_text(text), "'\n");
        advise("\"%s\" is not a tag: expected KEY=VALUE, such as role=web", text);
        return false;
    }
    *key = span_make(text, (size_t)(equals - text));
    *value = span_text(equals + 1);
    return true;
}

/* Warns if the valid argument at `index` looks like several tags, or is overridden by a later one. */
static void advise_about_tag(const struct text_list *tags, size_t index)
{
    const char *text = tags->values[index];
    size_t key_size = strcspn(text, "=");
    const char *value = text + key_size + 1, *second = find_second_tag(value), *last = text;
    for (size_t i = index + 1; i < tags->count; i++)
        if (strncmp(tags->values[i], text, key_size + 1) == 0)
            last = tags->values[i];
    if (strcmp(last, text) != 0)
        advise("\"%s\" is ignored, because \"%s\" has the same key", text, last);
    else if (second)
        advise("\"%.*s\" is one tag with the value \"%s\"; if \"%s\" is another tag, repeat the "
               "option for it",
               (int)key_size, text, value, second);
}

bool client_append_tags(const struct client_options *options, const struct text_list *tags,
                        struct buffer *out)
{
    SCOPED(text_map_fini) struct text_map map = {};
    struct span key, value;
    if (tags->count > CLI_TAGS_MAX) {
        fprintf(error_stream(options), "Error: more than %d tags\n", CLI_TAGS_MAX);
        return false;
    }
    for (size_t i = 0; i < tags->count; i++)
        if (!parse_tag(options, tags->values[i], &key, &value) || !text_map_set(&map, key, value))
            return false;
    for (size_t i = 0; i < tags->count; i++)
        advise_about_tag(tags, i);
    client_write_text_map(out, &map);
    return true;
}
