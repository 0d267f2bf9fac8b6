/* Prints hints, and holds the fix for each error code that has one. */
#include "advice.h"

#include "default_agent.h"
#include "readable_text.h"
#include "text_output.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { ADVICE_SIZE_MAX = 2048, ESCAPED_LINE_SIZE_MAX = 5 * ADVICE_SIZE_MAX };

static void (*print_line)(struct span line);

void advice_redirect(void (*print)(struct span line))
{
    print_line = print;
}

void advise(const char *format, ...)
{
    char text[ADVICE_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(stdout);
    BUFFER(line, ESCAPED_LINE_SIZE_MAX);
    buffer_append_text(&line, "serf: ");
    buffer_append_readable(&line, span_text(text));
    buffer_append_text(&line, "\n");
    if (print_line)
        print_line(buffer_span(&line));
    else
        put_buffer(stderr, &line);
}

bool stderr_is_terminal(void)
{
    return isatty(STDERR_FILENO);
}

static const char *fix_for(enum error_code code)
{
    switch (code) {
    case ERROR_CONNECTION_REFUSED:
        if (default_agent_is_set_up())
            return "no agent listens there: if this machine's agent is stopped, start it with "
                   "\"sudo systemctl start serf\"; commands find it without -rpc-addr or "
                   "SERF_RPC_ADDR";
        return "no agent listens there: start one with \"serf agent\", or set -rpc-addr or "
               "SERF_RPC_ADDR to the rpc_addr of a running agent";
    case ERROR_MISSING_PORT:
        return "the address must be host:port, such as 127.0.0.1:7373";
    case ERROR_AGENT_TIMED_OUT:
        return "the agent is suspended or starved of CPU: check its process and the load on its "
               "machine";
    case ERROR_AUTH_REQUIRED:
        return "the agent requires a token: set SERF_RPC_AUTH or -rpc-auth to its rpc_auth";
    case ERROR_AUTH_INVALID:
        return "the token does not match the agent's rpc_auth: check SERF_RPC_AUTH or -rpc-auth";
    case ERROR_KEY_NOT_BASE64:
        return "a key must be 16, 24 or 32 bytes in base64; generate one with \"serf keygen\"";
    case ERROR_QUERIES_UNSUPPORTED:
        return "agents with a -protocol below 4 cannot send queries: raise it, or use another "
               "agent";
    case ERROR_UNKNOWN_LOG_LEVEL:
        return "valid values of -log-level are trace, debug, info, warn and err";
    case ERROR_ENCRYPTION_DISABLED:
        return "encryption is not enabled on these members: set encrypt_key or keyring_file on "
               "them first";
    case ERROR_KEY_IS_PRIMARY:
        return "this is the primary key: switch to another one first with \"serf keys -use\"";
    case ERROR_KEY_NOT_INSTALLED:
        return "these members do not have the key: install it first with \"serf keys -install\"";
    default:
        return NULL;
    }
}

void advise_about_error(enum error_code code, const char *suffix)
{
    const char *fix = fix_for(code);
    if (fix)
        advise("%s%s", fix, suffix);
}

void advise_about_truncation(struct span member, const char *truncation)
{
    if (truncation)
        advise("the output from '%.*s' %s", SPAN_PRINT(member), truncation);
}

void advise_about_format(const char *name)
{
    if (strcmp(name, "text") != 0 && strcmp(name, "json") != 0)
        advise("-format must be \"text\" or \"json\", not \"%s\"", name);
}
