/* A loopback address on which connect hangs, as it does for an unresponsive host. It is a listener
 * whose backlog is full. */
#ifndef TESTS_SILENT_LISTENER_H
#define TESTS_SILENT_LISTENER_H

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>
#include "unit_test.h"

#include "endpoint.h"

enum { SILENT_FILLERS = 4 };

struct silent_listener {
    int listener, fillers[SILENT_FILLERS];
    struct endpoint address;
};

static inline void silent_listener_open(struct silent_listener *silent)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    silent->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(silent->listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(silent->listener, 0), 0);
    assert_int_equal(getsockname(silent->listener, (struct sockaddr *)&address, &size), 0);
    for (size_t i = 0; i < SILENT_FILLERS; i++) {
        silent->fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        int status = connect(silent->fillers[i], (struct sockaddr *)&address, size);
        (void)status;
    }
    assert_true(endpoint_from_text(&silent->address, "127.0.0.1", ntohs(address.sin_port)));
}

static inline void silent_listener_close(struct silent_listener *silent)
{
    for (size_t i = 0; i < SILENT_FILLERS; i++)
        close(silent->fillers[i]);
    close(silent->listener);
}

#endif
