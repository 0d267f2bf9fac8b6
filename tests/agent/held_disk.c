/* Preloaded, it gives a process a disk that does not answer: fsync waits while the file named by
 * HELD_DISK exists, a write to standard output while that of HELD_LOG does, and one to a file below a directory
 * "snapshot" while that of HELD_SNAPSHOT does. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static void wait_while(const char *variable)
{
    const char *held = getenv(variable);
    while (held && access(held, F_OK) == 0)
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
}

int fsync(int descriptor)
{
    wait_while("HELD_DISK");
    return (int)syscall(SYS_fsync, descriptor);
}

ssize_t write(int descriptor, const void *bytes, size_t size)
{
    char link[64], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (descriptor == STDOUT_FILENO)
        wait_while("HELD_LOG");
    else if (readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/snapshot/"))
        wait_while("HELD_SNAPSHOT");
    return syscall(SYS_write, descriptor, bytes, size);
}
