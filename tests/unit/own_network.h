/* Moves the test into a private network namespace that has only a loopback interface. */
#ifndef TESTS_OWN_NETWORK_H
#define TESTS_OWN_NETWORK_H

#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static inline bool unshare_network(void)
{
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    if (unshare(CLONE_NEWNET) != 0 && unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0)
        return false;
    int descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool up = descriptor >= 0 && ioctl(descriptor, SIOCSIFFLAGS, &loopback) == 0;
    if (descriptor >= 0)
        close(descriptor);
    return up;
}

/* Returns false if the system does not allow it, in which case the test should be skipped. A child
 * tries first, because Ubuntu lets an ordinary user enter a namespace but not configure it, which
 * would leave the remaining tests without any network. */
static inline bool enter_own_network(void)
{
    int status;
    pid_t child = fork();
    if (child == 0)
        _exit(unshare_network() ? 0 : 1);
    return child > 0 && waitpid(child, &status, 0) == child && status == 0 && unshare_network();
}

#endif
