/* Tables from the error strings of the RPC protocol to error codes. */
#include "rpc_error.h"

#include "error_text.h"

struct known_error {
    enum error_code code;
    const char *text;
};

/* These are matched only at the start, because the rest of a message can quote the request. */
static const struct known_error prefixes[] = {
    {ERROR_AUTH_REQUIRED, ERROR_TEXT_AUTH_REQUIRED},
    {ERROR_AUTH_INVALID, ERROR_TEXT_AUTH_INVALID},
    {ERROR_PERMISSION_DENIED, ERROR_TEXT_PERMISSION_DENIED},
    {ERROR_KEY_NOT_BASE64, ERROR_TEXT_KEY_NOT_BASE64},
    {ERROR_UNSUPPORTED_COMMAND, ERROR_TEXT_UNSUPPORTED_COMMAND},
    {ERROR_QUERIES_UNSUPPORTED, ERROR_TEXT_QUERIES_UNSUPPORTED},
    {ERROR_UNKNOWN_LOG_LEVEL, ERROR_TEXT_UNKNOWN_LOG_LEVEL},
};

static const struct known_error causes[] = {
    {ERROR_ENCRYPTION_DISABLED, ERROR_TEXT_ENCRYPTION_DISABLED},
    {ERROR_KEY_IS_PRIMARY, ERROR_TEXT_KEY_IS_PRIMARY},
    {ERROR_KEY_NOT_INSTALLED, ERROR_TEXT_KEY_NOT_INSTALLED},
    {ERROR_CONNECTION_REFUSED, ERROR_TEXT_CONNECTION_REFUSED},
    {ERROR_HOST_NOT_FOUND, ": " ERROR_TEXT_LOOKUP}, /* any failed lookup */
};

enum error_code rpc_error_classify(struct span message)
{
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (span_starts_with(message, prefixes[i].text))
            return prefixes[i].code;
    return ERROR_UNSPECIFIED;
}

bool rpc_error_includes(struct span report, enum error_code code)
{
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++)
        if (causes[i].code == code)
            return span_contains(report, causes[i].text);
    return false;
}
