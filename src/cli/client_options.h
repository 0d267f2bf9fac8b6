/* What client commands share: -rpc-addr, -rpc-auth and their variables, questions, and errors. */
#ifndef CLI_CLIENT_OPTIONS_H
#define CLI_CLIENT_OPTIONS_H

#include "advice.h"
#include "client_requests.h"
#include "command.h"
#include "flags.h"
#include "text_output.h"

enum {
    CLI_FLAGS_MAX = 16,
    CLI_TAGS_MAX = 512, /* of one command */
    CLI_ERROR_SIZE_MAX = 64 * 1024,
};

/* The flags about the connection, for the end of a help text. */
#define CLIENT_OPTIONS_HELP                                                                        \
    "  -rpc-addr=127.0.0.1:7373  RPC address of the agent, or unix:/path; also SERF_RPC_ADDR.\n"   \
    "  -rpc-auth=\"\"              Token that the agent requires; also SERF_RPC_AUTH."

/* Of event and query. */
#define CLIENT_TOO_MANY_ARGUMENTS                                                                  \
    "Too many command line arguments. Only a name and payload must be specified."

struct client_options {
    const char *address; /* borrowed from argv or the environment */
    const char *auth_key;
    bool clean_output; /* errors go to standard error: standard output is for a program to read */
    /* Borrowed from argv, for advice; NULL when there is none: */
    const char *late;    /* an option that comes after the first argument, and is no option there */
    const char *ignored; /* the first argument that the command has no use for */
    bool from_variable;  /* `address` is that of SERF_RPC_ADDR */
};

/* Parses the command's own flags and the common ones. Returns the index of the first positional
 * argument. If a flag is wrong, prints an error and returns -1; the exit status is then 1. */
int client_options_parse(struct client_options *options, const struct command *command,
                         const struct flag *flags, size_t flag_count, int argc, char **argv);

/* Sets `clean_output` for -format=json. False, with advice, for neither "text" nor "json". */
bool client_options_format(struct client_options *options, const char *format);

/* SIGINT ends the command with this status, after it has printed `words`. */
void client_end_when_interrupted(int status, const char *words);

/* Connects to the agent. On failure, prints an error and returns NULL. */
struct rpc_client *client_options_connect(const struct client_options *options);
/* For SCOPED. */
void client_close(struct rpc_client **client);

/* Prints "PREFIX: MESSAGE" and returns 1, for the caller to return. */
int client_error(const struct client_options *options, const char *prefix, struct buffer *message);

/* Prints a text in one of the formats, unless it or `format` is wrong, and returns the exit status. */
int client_print(const struct client_options *options, const char *format,
                 const struct buffer *text, struct buffer *error);

/* Prints the message, the command's help, and advice; returns 1. `options` may be NULL. */
int client_usage_error(const struct client_options *options, const struct command *command,
                       const char *message);

/* Appends the msgpack map of tags "KEY=VALUE"; of two with one key the last counts. False when one
 * is malformed or there are too many, which is said. */
bool client_append_tags(const struct client_options *options, const struct text_list *tags,
                        struct buffer *out);

#endif
