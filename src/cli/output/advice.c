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

bool advice_is_read(void)
{
    return isatty(STDERR_FILENO);
}

void advise_about_error(struct span error, const char *source)
{
    static const struct {
        const char *beginning, *part, *advice;
    } remedies[] = {
        {"dial tcp ", "connect: connection refused",
         "no agent listens there: start one by \"serf agent\", or give the rpc_addr of a running "
         "one by -rpc-addr or SERF_RPC_ADDR"},
        {"dial tcp: ", "missing port in address",
         "write the address as host:port, such as 127.0.0.1:7373"},
        {"no answer from ", "",
         "the agent is stopped, or has no CPU time: look at its process, and at the load of its "
         "machine"},
        {"Authentication required", "",
         "the agent requires a token: give its rpc_auth by SERF_RPC_AUTH or -rpc-auth"},
        {"Invalid authentication token", "",
         "the token is not the rpc_auth of the agent: correct SERF_RPC_AUTH or -rpc-auth"},
        {"illegal base64 data", "",
         "a key is 16, 24 or 32 bytes in base64, as \"serf keygen\" prints one"},
        {"Feature not supported", "",
         "agents with a -protocol below 4 ask no queries: raise it, or use another agent"},
        {"Unknown log level", "", "the levels of -log-level are trace, debug, info, warn and err"},
    };
    for (size_t i = 0; i < sizeof remedies / sizeof remedies[0]; i++)
        if (span_starts_with(error, remedies[i].beginning) &&
            span_contains(error, remedies[i].part))
            advise("%s%s", remedies[i].advice, source);
}

void advise_about_format(const char *name)
{
    if (strcmp(name, "text") != 0 && strcmp(name, "json") != 0)
        advise("-format is \"text\" or \"json\", not \"%s\"", name);
}
