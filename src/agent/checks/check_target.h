/* Parses the definition of a health check: "tcp://HOST:PORT", "http://HOST[:PORT][/PATH]" or a
 * shell command. */
#ifndef CHECKS_CHECK_TARGET_H
#define CHECKS_CHECK_TARGET_H

#include "buffer.h"

enum { CHECK_HTTP_PORT = 80 };

enum check_target_kind { CHECK_COMMAND, CHECK_TCP, CHECK_HTTP };

struct check_target {
    enum check_target_kind kind;
    char address[256]; /* HOST[:PORT] of a TCP or HTTP check */
    const char *path;  /* of an HTTP check, otherwise NULL; points into the definition */
};

/* Does not resolve the host. Returns false with the reason and a suggested fix in `error`. */
bool check_target_parse(const char *definition, struct check_target *target, struct buffer *error);

#endif
