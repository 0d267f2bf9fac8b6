/* Preloaded, it makes one allocation fail: the one at which the number in the file COUNTDOWN reaches
 * zero. It also makes access() fail with EIO for the path UNREADABLE. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* NOLINTBEGIN(bugprone-reserved-identifier): these are the C library's */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);
/* NOLINTEND(bugprone-reserved-identifier) */

static _Atomic int *countdown;

__attribute__((constructor)) static void map_countdown(void)
{
    const char *path = getenv("COUNTDOWN");
    if (path)
        countdown = mmap(NULL, sizeof *countdown, PROT_READ | PROT_WRITE, MAP_SHARED,
                         open(path, O_RDWR | O_CLOEXEC), 0);
}

static int fails(void)
{
    if (!countdown || *countdown <= 0 || --*countdown != 0)
        return 0;
    errno = ENOMEM;
    return 1;
}

void *malloc(size_t size)
{
    return fails() ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return fails() ? NULL : __libc_calloc(count, size);
}

void *realloc(void *old, size_t size)
{
    return fails() ? NULL : __libc_realloc(old, size);
}

int access(const char *path, int mode)
{
    const char *unreadable = getenv("UNREADABLE");
    if (!unreadable || strcmp(path, unreadable) != 0)
        return faccessat(AT_FDCWD, path, mode, 0);
    errno = EIO;
    return -1;
}
