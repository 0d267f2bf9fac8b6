/* Tests of the flush after a release script. Devices stand in for mount points: syncfs hangs for
 * /dev/zero, and fails for /dev/full. */
#include "unit_test.h"

#include "disk_flush.h"
#include "files.h"
#include "system_command.h"
#include "time_units.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#define NEVER_NS ((int64_t)NANOSECONDS_PER_MINUTE)

int __wrap_syncfs(int descriptor);
int __wrap_syncfs(int descriptor)
{
    const char *path = FORMATTED("/proc/self/fd/%d", descriptor);
    if (is_same_file(path, "/dev/zero"))
        pause();
    bool fails = is_same_file(path, "/dev/full");
    errno = EIO;
    return fails ? -1 : 0;
}

static void assert_flush(struct disk_flush flush, bool succeeds, const char *message)
{
    BUFFER(warnings, 4096);
    BUFFER(error, 4096);
    int table = memfd_create("mounts", 0);
    assert_true(descriptor_write(table, span_text(flush.mounts)));
    flush.mounts = FORMATTED("/proc/self/fd/%d", table);
    assert_int_equal(disk_flush(&flush, &warnings, &error), succeeds);
    close(table);
    if (message)
        assert_non_null(strstr(buffer_text(succeeds ? &warnings : &error), message));
    else
        assert_int_equal(warnings.size, 0);
}

TEST(the_scripts_file_system_must_be_flushed)
{
    assert_flush((struct disk_flush){"", "/dev/null", NEVER_NS, 0}, true, NULL);
    assert_flush((struct disk_flush){"", "/dev/full", NEVER_NS, 0}, false, strerror(EIO));
    assert_flush((struct disk_flush){"", "/dev/zero", 0, 0}, false, "within 0s");
}

TEST(another_disk_that_hangs_or_fails_is_only_a_warning)
{
    assert_flush((struct disk_flush){"/dev/sdb /dev/zero xfs rw 0 0\n", "/", NEVER_NS, 0}, true,
                 "/dev/zero");
    assert_flush((struct disk_flush){"tank /dev/full zfs rw,errors=remount-ro 0 0\n", "/", NEVER_NS,
                                     NEVER_NS},
                 true, "/dev/full");
}

TEST(remote_virtual_and_read_only_mounts_are_not_touched)
{
    const char *mounts = "nas:/a /dev/full nfs4 rw 0 0\n"
                         "//nas/a /dev/full cifs rw 0 0\n"
                         "/dev/fuse /dev/full fuse.sshfs rw 0 0\n"
                         "systemd-1 /dev/full autofs rw 0 0\n"
                         "/dev/loop0 /dev/full squashfs ro 0 0\n";
    assert_flush((struct disk_flush){mounts, "/", NEVER_NS, NEVER_NS}, true, NULL);
}
