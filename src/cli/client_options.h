/* What every command that talks to an agent has in common: the -rpc-addr and -rpc-auth options and
 * their environment variables, connecting, and reporting errors.
 *
 * Errors go to standard output, where Serf prints them and where scripts look for them. The
 * exceptions are -format=json, `serf services` and `serf run`, which keep it for their results. */
#ifndef CLI_CLIENT_OPTIONS_H
#define CLI_CLIENT_OPTIONS_H

#include "advice.h"
#include "client_requests.h"
#include "command.h"
#include "flags.h"
#include "text_output.h"

enum {
    CLI_FLAGS_MAX = 24,
    CLI_TAGS_MAX = 512, /* in one invocation */
    CLI_ERROR_SIZE_MAX = 64 * 1024,
};

/* The help for the connection options. It ends the help text of each command. */
#define CLIENT_OPTIONS_HELP                                                                        \
    "  -rpc-addr=127.0.0.1:7373  RPC address of the agent: HOST:PORT or unix:/path.\n"             \
    "                            Overrides SERF_RPC_ADDR.\n"                                       \
    "  -rpc-auth=\"\"              RPC auth token. Overrides SERF_RPC_AUTH."

struct client_options {
    /* Borrowed from argv or the environment. If neither has one, it is the default address at which
     * client_open last found the agent. */
    const char *address;
    const char *auth_key;
    bool json_output;      /* -format=json: errors go to standard error */
    bool errors_to_stderr; /* they do so in any format */
    /* The next two point into argv and are used for hints. Each is NULL if there is none. */
    const char *late;    /* an option after a positional argument, where it is not parsed */
    const char *ignored; /* the first argument that the command does not use */
    bool from_variable;  /* `address` came from SERF_RPC_ADDR */
};

/* Parses the command's own `flags` (at most CLI_FLAGS_MAX - 2) and the connection options, and
 * initializes `options`. Returns the index in argv of the first positional argument. On an invalid
 * option, prints the help and an error and returns -1; the command then exits with 1. */
int client_options_parse(struct client_options *options, const struct command *command,
                         const struct flag *flags, size_t flag_count, int argc, char **argv);

/* Like client_options_parse, for a command whose options may also follow its one argument. Sets
 * `*name` to that, or to NULL. A second argument is left in `ignored`. Returns false on an error. */
bool client_options_parse_named(struct client_options *options, const struct command *command,
                                const struct flag *flags, size_t flag_count, int argc, char **argv,
                                const char **name);
/* The same for `count` arguments. */
bool client_options_parse_mixed(struct client_options *options, const struct command *command,
                                const struct flag *flags, size_t flag_count, int argc, char **argv,
                                const char **arguments, size_t count);

/* Sets `json_output` if `format` is "json". Prints a hint and returns false if it is neither that
 * nor "text". */
bool client_options_format(struct client_options *options, const char *format);

/* Makes SIGINT print `words` to standard output and exit with `status`. `words` must stay valid. */
void client_exit_on_interrupt(int status, const char *words);

/* Makes one attempt to connect and authenticate, like rpc_client_open_until, and prints nothing. If
 * no address was given, it looks for the agent as default_agent.h describes, and the token
 * defaults to default_agent_token. */
struct rpc_client *client_open(const struct client_options *options, uint64_t deadline,
                               struct rpc_open_failure *failure, struct buffer *error,
                               struct buffer *advice);

/* Connects and authenticates. A local agent gets one second to start listening. On failure, prints
 * an error and returns NULL. */
struct rpc_client *client_options_connect(const struct client_options *options);
/* Frees `*client`, which may be NULL. This is a cleanup function for SCOPED. */
void client_close(struct rpc_client **client);

/* Prints "PREFIX: MESSAGE", and a hint if the message has a known error code. Returns 1, the exit
 * status. */
int client_error(const struct client_options *options, const char *prefix, struct buffer *message);

/* Prints the finished output `text` and returns 0. If `format` is invalid, `text` is incomplete or
 * `error` is not empty, prints an error instead and returns 1. */
int client_print(const struct client_options *options, const char *format,
                 const struct buffer *text, struct buffer *error);

/* Prints the message and the command's help, followed by a hint. Returns 1, the exit status.
 * `options` may be NULL. */
int client_usage_error(const struct client_options *options, const struct command *command,
                       const char *message);

struct name_and_payload {
    const char *name;
    struct span payload; /* empty if there is none */
};

/* Reads the positional arguments of `serf event` and `serf query`, of which there is at least one.
 * Prints an error and returns false if there are too many, or if the payload is one of the
 * command's options and does not follow "--". */
bool client_read_payload(struct client_options *options, const struct command *command,
                         char **arguments, int count, struct name_and_payload *result);

/* Encodes a list of "KEY=VALUE" arguments as a msgpack map. If a key is repeated, the last value
 * wins, with a warning. Prints an error and returns false if an argument is malformed or there are
 * more than CLI_TAGS_MAX. */
bool client_append_tags(const struct client_options *options, const struct text_list *tags,
                        struct buffer *out);

#endif
