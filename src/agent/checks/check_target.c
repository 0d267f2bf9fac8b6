/* Parses check definitions. Errors avoid quoting the parts of a URL that may be secret. */
#include "check_target.h"

#include "address_text.h"
#include "log_redact.h"

/* Accepts a command, unless it looks like a URL with an unsupported scheme. */
static bool check_command(const char *command, struct buffer *error)
{
    size_t first_word = strcspn(command, " \t\n");
    size_t before_query = strcspn(command, "?"); /* a query often carries a token */
    if (first_word == 0)
        return buffer_refuse(error, "write tcp://HOST:PORT, http://HOST/PATH or a command");
    return !memmem(command, first_word, "://", 3) ||
           buffer_refuse(error,
                         "only http:// and tcp:// are known; write a command such as "
                         "'curl -fs %.*s%s'",
                         (int)before_query, command, command[before_query] ? "?" LOG_MASK : "");
}

bool check_target_parse(const char *definition, struct check_target *target, struct buffer *error)
{
    bool http = span_starts_with(span_text(definition), "http://");
    *target = (struct check_target){.kind = CHECK_COMMAND};
    if (!http && !span_starts_with(span_text(definition), "tcp://"))
        return check_command(definition, error);
    const char *host = definition + strlen(http ? "http://" : "tcp://");
    size_t size = strcspn(host, "/");
    if (memchr(host, '@', size))
        return buffer_refuse(error,
                             "its URL has credentials, which only a command such as curl can send");
    if (size >= sizeof target->address)
        return buffer_refuse(error, "its address is too long");
    memcpy(target->address, host, size);
    target->kind = http ? CHECK_HTTP : CHECK_TCP;
    target->path = http ? host + size : NULL;
    uint16_t port;
    BUFFER(name, sizeof target->address);
    if (!address_split(target->address, http ? CHECK_HTTP_PORT : 0, &name, &port, error))
        return false;
    return port != 0 ||
           buffer_refuse(error, "a port is missing; write tcp://%s:PORT", target->address);
}
