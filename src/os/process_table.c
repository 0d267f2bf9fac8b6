/* Reads the process table and the socket tables from /proc. */
#include "process_table.h"

#include "sockets.h"
#include "words.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* /proc/PID/stat reads "PID (NAME) STATE PARENT GROUP ...". The name can contain anything,
 * including spaces and parentheses, so the other fields start after the last parenthesis. */
enum { STAT_SIZE_MAX = 1024, PATH_SIZE = 64, STATE_FIELD = 3, EXIT_CODE_FIELD = 52 };

/* The exit code of a stopped process is the signal that stopped it. */
static int read_stop_signal(const char *from_state)
{
    struct span rest = span_text(from_state), field = SPAN_EMPTY;
    for (int number = STATE_FIELD; number <= EXIT_CODE_FIELD; number++)
        field = take_word(&rest);
    return field.size > 0 ? (int)strtol((const char *)field.data, NULL, 10) : 0;
}

static bool parse(char *text, struct process_entry *entry)
{
    char *name = strchr(text, '('), *rest = strrchr(text, ')');
    char *word, *more;
    if (!name || !rest || rest[1] != ' ' || !rest[2])
        return false;
    snprintf(entry->name, sizeof entry->name, "%.*s", (int)(rest - name - 1), name + 1);
    entry->ended = rest[2] == 'Z' || rest[2] == 'X';
    entry->stop_signal = rest[2] == 'T' ? read_stop_signal(rest + 2) : 0;
    word = rest + 3;
    entry->parent = (pid_t)strtol(word, &more, 10);
    if (more == word)
        return false;
    word = more;
    entry->group = (pid_t)strtol(word, &more, 10);
    return more != word;
}

bool process_find(pid_t pid, struct process_entry *entry)
{
    char path[PATH_SIZE], text[STAT_SIZE_MAX];
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return false;
    ssize_t size = read(file, text, sizeof text - 1);
    close(file);
    if (size <= 0)
        return false;
    text[size] = '\0';
    *entry = (struct process_entry){.pid = pid};
    return parse(text, entry);
}

bool process_visit_all(process_visit *visit, void *context)
{
    DIR *directory = opendir("/proc");
    if (!directory)
        return false;
    bool found = false, more = true;
    const struct dirent *item;
    while (more && (item = readdir(directory))) {
        struct process_entry entry;
        if (!isdigit((unsigned char)item->d_name[0]))
            continue;
        if (!process_find((pid_t)strtol(item->d_name, NULL, 10), &entry))
            continue; /* it has exited since readdir */
        found = true;
        more = visit(context, &entry);
    }
    closedir(directory);
    return found;
}

/* --- the owner of a socket --- */

/* /proc/net/tcp and /proc/net/tcp6 give each socket's inode. A process that holds the socket has a
 * link to "socket:[INODE]" in /proc/PID/fd. */
enum { LINE_SIZE_MAX = 512, LINK_SIZE_MAX = 64 };

/* Formats an endpoint as those tables do: 32-bit words in host byte order, in hexadecimal. */
static void table_text(char *text, size_t size, int family, const struct endpoint *endpoint)
{
    union socket_address address;
    uint32_t words[4] = {};
    size_t count = family == AF_INET ? 1 : 4, used = 0;
    socket_address_make(&address, family, endpoint);
    if (family == AF_INET)
        memcpy(words, &address.v4.sin_addr, sizeof address.v4.sin_addr);
    else
        memcpy(words, &address.v6.sin6_addr, sizeof address.v6.sin6_addr);
    for (size_t i = 0; i < count; i++)
        used += (size_t)snprintf(text + used, size - used, "%08X", words[i]);
    snprintf(text + used, size - used, ":%04X", endpoint->port);
}

/* The columns of those tables that are used here. */
enum {
    LOCAL_FIELD = 1,
    REMOTE_FIELD,
    TCP_STATE_FIELD,
    UID_FIELD = 7,
    INODE_FIELD = 9,
    FIELDS_READ
};

static bool find_in_table(const char *table, int family, const struct endpoint *local,
                          const struct endpoint *remote, struct tcp_socket *found)
{
    char from[64], to[64], line[LINE_SIZE_MAX];
    struct span fields[FIELDS_READ];
    bool matches = false;
    FILE *file = fopen(table, "re");
    if (!file)
        return false;
    table_text(from, sizeof from, family, local);
    table_text(to, sizeof to, family, remote);
    while (!matches && fgets(line, sizeof line, file)) {
        struct span rest = span_text(line);
        for (size_t i = 0; i < FIELDS_READ; i++)
            fields[i] = take_word(&rest);
        matches = rest.size > 0 && span_equal_text(fields[LOCAL_FIELD], from) &&
                  span_equal_text(fields[REMOTE_FIELD], to);
    }
    fclose(file);
    if (matches)
        *found = (struct tcp_socket){
            .state = (int)strtol((const char *)fields[TCP_STATE_FIELD].data, NULL, 16),
            .owner = (uid_t)strtoul((const char *)fields[UID_FIELD].data, NULL, 10),
            .inode = strtoul((const char *)fields[INODE_FIELD].data, NULL, 10)};
    return matches;
}

/* systemd's ProcSubset=pid hides the link /proc/net, but not its target. */
bool tcp_table_find(const struct endpoint *local, const struct endpoint *remote,
                    struct tcp_socket *found)
{
    return (local->address_size == 4 &&
            find_in_table("/proc/self/net/tcp", AF_INET, local, remote, found)) ||
           find_in_table("/proc/self/net/tcp6", AF_INET6, local, remote, found);
}

struct search {
    char link[LINK_SIZE_MAX];
    pid_t owner;
};

static bool has_socket(void *context, const struct process_entry *entry)
{
    struct search *search = context;
    char path[64], link[LINK_SIZE_MAX];
    snprintf(path, sizeof path, "/proc/%d/fd", (int)entry->pid);
    DIR *directory = opendir(path);
    const struct dirent *item;
    while (directory && !search->owner && (item = readdir(directory))) {
        ssize_t size = readlinkat(dirfd(directory), item->d_name, link, sizeof link - 1);
        link[size > 0 ? size : 0] = '\0';
        if (strcmp(link, search->link) == 0)
            search->owner = entry->pid;
    }
    if (directory)
        closedir(directory);
    return !search->owner;
}

pid_t socket_owner(const struct endpoint *local, const struct endpoint *remote)
{
    struct search search = {.owner = 0};
    struct tcp_socket found;
    if (!tcp_table_find(local, remote, &found) || found.inode == 0)
        return 0;
    snprintf(search.link, sizeof search.link, "socket:[%lu]", found.inode);
    process_visit_all(has_socket, &search);
    return search.owner;
}
