/* Edits the ACL in the kernel's format, which takes less code than libacl's interface would. */
#include "socket_sharing.h"

#include "system_error.h"
#include "unix_socket.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>

static const char acl_attribute[] = "system.posix_acl_access";

constexpr size_t ACL_ENTRIES_MAX = 500; /* about what ext4 can store */

/* The entries must be in the order of their tags. */
struct acl {
    struct posix_acl_xattr_header header;
    struct posix_acl_xattr_entry entries[ACL_ENTRIES_MAX];
    size_t count; /* may exceed the array; not part of the attribute */
};

static void add_entry(struct acl *acl, unsigned tag, unsigned permissions, uint32_t id)
{
    if (acl->count < ACL_ENTRIES_MAX)
        acl->entries[acl->count] = (struct posix_acl_xattr_entry){
            htole16((uint16_t)tag), htole16((uint16_t)(permissions & 7)), htole32(id)};
    acl->count++;
}

/* Returns false with errno. */
static bool read_acl(const char *directory, mode_t mode, struct acl *acl)
{
    ssize_t size = getxattr(directory, acl_attribute, acl, offsetof(struct acl, count));
    if (size >= 0) {
        acl->count = (size_t)size / sizeof *acl->entries; /* The header is shorter than an entry. */
        return true;
    }
    add_entry(acl, ACL_USER_OBJ, mode >> 6, 0);
    add_entry(acl, ACL_GROUP_OBJ, mode >> 3, 0);
    add_entry(acl, ACL_OTHER, mode, 0);
    return errno == ENODATA;
}

/* The group bits of `mode` are the ACL's mask, which must exist exactly if an entry has a name. */
static void replace_users(const struct acl *old, mode_t mode, const uid_t *users, size_t count,
                          struct acl *acl)
{
    constexpr size_t unnamed_before_mask = 2;
    for (size_t i = 0; i < old->count; i++) {
        unsigned tag = le16toh(old->entries[i].e_tag);
        unsigned permissions = le16toh(old->entries[i].e_perm);
        for (size_t k = 0; tag == ACL_GROUP_OBJ && k < count; k++)
            add_entry(acl, ACL_USER, ACL_EXECUTE, users[k]);
        if (tag == ACL_OTHER && acl->count > unnamed_before_mask)
            add_entry(acl, ACL_MASK, (mode >> 3) | ACL_EXECUTE, 0);
        if (tag != ACL_MASK && (tag != ACL_USER || permissions != ACL_EXECUTE))
            add_entry(acl, tag, permissions, le32toh(old->entries[i].e_id));
    }
}

/* Returns false with errno. */
static bool share_directory(const char *directory, const uid_t *users, size_t count)
{
    struct acl old = {}, acl = {.header = {htole32(POSIX_ACL_XATTR_VERSION)}};
    struct stat status;
    if (stat(directory, &status) != 0)
        return errno == ENOENT;
    if (status.st_mode & S_IXOTH)
        return true;
    if (!read_acl(directory, status.st_mode, &old))
        return false;
    replace_users(&old, status.st_mode, users, count, &acl);
    errno = E2BIG;
    return acl.count <= ACL_ENTRIES_MAX &&
           setxattr(directory, acl_attribute, &acl,
                    sizeof acl.header + acl.count * sizeof *acl.entries, 0) == 0;
}

bool socket_share(const char *path, const uid_t *users, size_t count, struct buffer *error)
{
    char directory[UNIX_SOCKET_PATH_MAX + 1];
    struct stat socket;
    mode_t for_others = count > 0 ? S_IROTH | S_IWOTH : 0;
    if (lstat(path, &socket) == 0 && S_ISSOCK(socket.st_mode) &&
        chmod(path, (socket.st_mode & (S_IRWXU | S_IRWXG)) | for_others) != 0)
        return buffer_refuse(error, "chmod: %s", system_error_text(errno));
    unix_socket_directory(path, directory);
    if (!share_directory(directory, users, count))
        return buffer_refuse(error,
                             "cannot change the ACL of %s: %s; the agent's user must own it, and "
                             "its file system must support POSIX ACLs",
                             directory, system_error_text(errno));
    return true;
}
