/* Parses and resolves -seeds. A seed need not exist yet, so a malformed one must be caught here: the
 * agent would keep trying it forever. */
#include "seed_list.h"

#include "address_text.h"
#include "join_token.h"
#include "socket_address.h"
#include "stop_signals.h"
#include "words.h"

#include <stdio.h>

static bool is_host_name(struct span host)
{
    if (host.size == 0 || host.size > HOST_NAME_SIZE_MAX || host.data[0] == '-')
        return false;
    for (size_t i = 0; i < host.size; i++)
        if (!ascii_is_alphanumeric(host.data[i]) && !strchr("._-", host.data[i]))
            return false;
    return span_trim(host, "0123456789.").size > 0; /* otherwise it is a mistyped address */
}

static bool is_seed(struct span text)
{
    struct endpoint address;
    struct address_parts parts;
    uint16_t port = 1;
    if (text.size >= SEED_TEXT_SIZE)
        return false;
    if (address_numeric(text, port, &address))
        return !endpoint_is_any(&address) && !address_is_link_local(&address) && address.port > 0;
    return address_cut(text, &parts, IGNORED_ERROR) && is_host_name(parts.host) &&
           address_port(&parts, &port) == PORT_GOOD && port > 0;
}

bool seed_list_parse(struct seed_list *list, const char *text, struct buffer *error)
{
    list->count = 0;
    for (struct span rest = span_text(text); rest.size > 0;) {
        struct span word = take_field(&rest, ", \t\r\n");
        if (word.size == 0)
            continue;
        if (!is_seed(word) && join_token_parse_key(word, &(struct join_token){}))
            return buffer_refuse(error, "-seeds contains a key; pass that on standard input");
        if (!is_seed(word)) {
            buffer_append_text(error, "invalid seed node ");
            buffer_append_quoted(error, word);
            return buffer_refuse(
                error, " in -seeds: expected a host name or an IP address, with an optional port");
        }
        if (list->count == SEED_LIST_MAX)
            return buffer_refuse(error,
                                 "-seeds has more than %d seed nodes; two or three are enough",
                                 SEED_LIST_MAX);
        struct seed *seed = &list->items[list->count++];
        seed->address_count = 0;
        snprintf(seed->text, sizeof seed->text, "%.*s", SPAN_PRINT(word));
    }
    return list->count > 0 || buffer_refuse(error, "-seeds is empty: expected HOST,...");
}

void seed_list_resolve(struct seed_list *list, uint16_t port)
{
    for (size_t i = 0; i < list->count && !stop_signal; i++) {
        struct seed *seed = &list->items[i];
        BUFFER(host, SEED_TEXT_SIZE);
        uint16_t own_port;
        if (address_numeric(span_text(seed->text), port, &seed->addresses[0]))
            seed->address_count = 1;
        else if (address_split(seed->text, port, &host, &own_port, IGNORED_ERROR))
            seed->address_count = resolve_now(buffer_text(&host), own_port, seed->addresses,
                                              SEED_ADDRESSES_PER_NAME, IGNORED_ERROR);
    }
}
