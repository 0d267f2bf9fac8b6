/* Prints hints, and holds the fix for each error code that has one. */
#include "advice.h"

#include "text_output.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

enum { ADVICE_SIZE_MAX = 2048 };

void advise(const char *format, ...)
{
    char text[ADVICE_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(stdout);
    put_text(stderr, "serf: ", span_text(text), "\n");
}

bool stderr_is_terminal(void)
{
    return isatty(STDERR_FILENO);
}

static const char *fix_for(enum error_code code)
{
    switch (code) {
    case ERROR_CONNECTION_REFUSED:
        return "no agent listens there: start one by \"serf agent\", or give the rpc_addr of a "
               "running one by -rpc-addr or SERF_RPC_ADDR";
    case ERROR_MISSING_PORT:
        return "write the address as host:port, such as 127.0.0.1:7373";
    case ERROR_AGENT_TIMED_OUT:
        return "the agent is stopped, or has no CPU time: look at its process, and at the load of "
               "its machine";
    case ERROR_AUTH_REQUIRED:
        return "the agent requires a token: give its rpc_auth by SERF_RPC_AUTH or -rpc-auth";
    case ERROR_AUTH_INVALID:
        return "the token is not the rpc_auth of the agent: correct SERF_RPC_AUTH or -rpc-auth";
    case ERROR_KEY_NOT_BASE64:
        return "a key is 16, 24 or 32 bytes in base64, as \"serf keygen\" prints one";
    case ERROR_QUERIES_UNSUPPORTED:
        return "agents with a -protocol below 4 ask no queries: raise it, or use another agent";
    case ERROR_UNKNOWN_LOG_LEVEL:
        return "the levels of -log-level are trace, debug, info, warn and err";
    case ERROR_ENCRYPTION_DISABLED:
        return "members without a key can't change it: give their agents encrypt_key or "
               "keyring_file first";
    case ERROR_KEY_IS_PRIMARY:
        return "members encrypt with this key: let them use another one first, by \"serf keys "
               "-use\"";
    case ERROR_KEY_NOT_INSTALLED:
        return "these members lack the key: install it first, by \"serf keys -install\"";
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

void advise_about_format(const char *name)
{
    if (strcmp(name, "text") != 0 && strcmp(name, "json") != 0)
        advise("-format is \"text\" or \"json\", not \"%s\"", name);
}
