/* Reads /proc/net/tcp and tcp6, which need neither privileges nor a kernel module. */
#include "port_connections.h"

#include "words.h"

#include <netinet/tcp.h>
#include <stdio.h>

enum { LINE_SIZE_MAX = 256, SCANS = 2 };

static unsigned read_hexadecimal(struct span digits)
{
    unsigned value = 0;
    for (size_t i = 0; i < digits.size; i++)
        value = value * 16 + digit_value(digits.data[i]);
    return value;
}

/* A line starts with its number, both addresses and the state: "0: 0100007F:1F40 0100007F:D2A4 01".
 * In CLOSE_WAIT, the client has finished sending, and may still be waiting for the response. */
static bool is_open_connection(struct span line, uint16_t port)
{
    take_word(&line);
    take_field(&line, ":");
    unsigned local_port = read_hexadecimal(take_word(&line));
    take_word(&line);
    unsigned state = read_hexadecimal(take_word(&line));
    return local_port == port && (state == TCP_ESTABLISHED || state == TCP_CLOSE_WAIT);
}

static bool table_has_connections(const char *path, uint16_t port)
{
    char line[LINE_SIZE_MAX];
    bool found = false;
    FILE *table = fopen(path, "re");
    if (!table)
        return false;
    while (!found && fgets(line, sizeof line, table))
        found = is_open_connection(span_text(line), port);
    fclose(table);
    return found;
}

/* A scan is not a snapshot, and can miss a socket if another one closes meanwhile. */
bool port_has_connections(uint16_t port)
{
    for (int i = 0; i < SCANS; i++)
        if (table_has_connections("/proc/net/tcp", port) ||
            table_has_connections("/proc/net/tcp6", port))
            return true;
    return false;
}
