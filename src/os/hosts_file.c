/* Searches the hosts file. It is read line by line on each lookup and never kept in memory, because
 * ad-blocking lists can have 100,000 lines. */
#include "hosts_file.h"

#include "words.h"

#include <stdio.h>

enum { LINE_SIZE = 8192 }; /* the rest of a longer line is ignored */

/* Parses "address name alias ... # comment". Returns true if the line has the wanted name. */
static bool read_host(struct span line, struct span wanted, struct endpoint *endpoint)
{
    char address[ADDRESS_TEXT_SIZE];
    line = cut_comment(line, "#");
    struct span word = take_word(&line);
    struct span name = take_word(&line);
    while (name.size > 0 && !same_name(name, wanted))
        name = take_word(&line);
    if (name.size == 0 || word.size >= sizeof address)
        return false;
    snprintf(address, sizeof address, "%.*s", SPAN_PRINT(word));
    return endpoint_from_text(endpoint, address, 0);
}

static bool is_localhost(struct span name)
{
    const struct span localhost = span_text("localhost");
    struct span end =
        name.size < localhost.size ? name : span_from(name, name.size - localhost.size);
    return same_name(end, localhost) &&
           (name.size == localhost.size || name.data[name.size - localhost.size - 1] == '.');
}

void hosts_file_find(const char *path, struct span name, hosts_file_found *found, void *context)
{
    char line[LINE_SIZE];
    struct endpoint endpoint;
    bool any = false, whole = true;
    FILE *file = fopen(path, "re");
    if (name.size > 0 && name.data[name.size - 1] == '.')
        name.size--;
    while (file && fgets(line, sizeof line, file)) {
        struct span text = span_text(line);
        bool begins = whole;
        whole = text.size > 0 && text.data[text.size - 1] == '\n';
        if (begins && read_host(text, name, &endpoint)) {
            found(context, &endpoint);
            any = true;
        }
    }
    if (file)
        fclose(file);
    if (any || !is_localhost(name))
        return;
    endpoint_from_text(&endpoint, "127.0.0.1", 0);
    found(context, &endpoint);
    endpoint_from_text(&endpoint, "::1", 0);
    found(context, &endpoint);
}
