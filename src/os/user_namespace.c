/* Reads the user namespace's map from /proc (see user_namespace.h). */
#include "user_namespace.h"

#include "files.h"
#include "words.h"

#include <stdlib.h>

constexpr size_t PROC_FILE_SIZE_MAX = 16384; /* a map has at most 340 lines */
constexpr uid_t OVERFLOW_USER_DEFAULT = 65534;

/* A kernel without user namespaces has no map. Without /proc, nothing is known. */
static bool maps_all_users(void)
{
    BUFFER(map, PROC_FILE_SIZE_MAX);
    if (!file_read("/proc/self/uid_map", &map, IGNORED_ERROR))
        return is_directory("/proc/self") && file_is_absent("/proc/self/uid_map");
    uint64_t mapped = 0;
    struct span rest = span_text(buffer_text(&map));
    for (struct span line; take_line(&rest, &line);) {
        take_word(&line); /* the first ID of a range */
        take_word(&line); /* the same outside */
        mapped += strtoull((const char *)line.data, NULL, 10);
    }
    return mapped == UINT32_MAX;
}

uid_t user_namespace_overflow_user(void)
{
    BUFFER(setting, PROC_FILE_SIZE_MAX);
    if (maps_all_users())
        return (uid_t)-1;
    if (!file_read("/proc/sys/kernel/overflowuid", &setting, IGNORED_ERROR))
        return OVERFLOW_USER_DEFAULT;
    return (uid_t)strtoul(buffer_text(&setting), NULL, 10);
}
