/* `serf leave`: makes the agent leave the cluster gracefully and exit. */
#include "client_options.h"

#include "address_text.h"
#include "readable_text.h"
#include "words.h"

#include <stdlib.h>

static const char help[] = "Usage: serf leave\n"
                           "\n"
                           "  Tells the agent to leave the cluster gracefully and shut down.\n"
                           "  To remove another member, use serf force-leave.\n"
                           "\n"
                           "Options:\n"
                           "\n" CLIENT_OPTIONS_HELP;

/* Accepts what people call a member: its name in any case, with or without a domain, or its
 * address. */
static bool refers_to(const char *word, const struct rpc_member *member)
{
    struct endpoint address;
    if (address_numeric(span_text(word), member->port, &address) && address.address_size > 0) {
        struct endpoint own;
        return span_equal_text(member->name, word) ||
               (endpoint_from_bytes(&own, member->addr, member->port) &&
                endpoint_equal(&own, &address));
    }
    return same_name(span_text(word), member->name) ||
           same_name(span_text(word), cut_comment(member->name, ".")) ||
           same_name(cut_comment(span_text(word), "."), member->name);
}

/* Serf ignores arguments, so a script may pass any, such as the host name. But the name of another
 * member means that the user does not want this agent to stop, and on a terminal, an unknown name is
 * probably a typo for one. */
static bool check_arguments(struct rpc_client *client, char **words, int count,
                            struct buffer *error)
{
    SCOPED(member_list_fini) struct member_list list = {};
    SCOPED(pair_list_fini) struct pair_list agent = {};
    if (!client_read_members(client, &list, error) ||
        !client_read_section(client, "agent", &agent, error))
        return false;
    const struct span self = section_find(&agent, "name");
    for (int i = 0; i < count; i++) {
        const struct rpc_member *meant = NULL;
        for (size_t j = 0; j < list.count; j++) {
            const struct rpc_member *member = &list.members[j];
            if (span_equal_text(member->name, words[i])) {
                meant = member;
                break;
            }
            if (refers_to(words[i], member) && (!meant || span_equal(member->name, self)))
                meant = member;
        }
        if (meant && span_equal(meant->name, self))
            continue;
        if (!meant && !stderr_is_terminal()) {
            advise("\"%s\" is ignored: this command stops the agent that it connects to, %.*s; to "
                   "remove another member, use serf force-leave",
                   words[i], SPAN_PRINT(self));
            continue;
        }
        buffer_append_text(error, "this command stops the agent that it connects to, ");
        buffer_append_readable(error, self);
        buffer_append_text(error, "; to remove another member, run: serf force-leave ");
        buffer_append_readable(error, meant ? meant->name : span_text("NAME"));
        return false;
    }
    return true;
}

static int run(int argc, char **argv)
{
    struct client_options options;
    int first = client_options_parse(&options, &command_leave, NULL, 0, argc, argv);
    if (first < 0)
        return 1;
    if (options.late) /* an ignored -rpc-addr would stop the wrong agent */
        return client_usage_error(&options, &command_leave, "This command accepts only options.");
    SCOPED(client_close) struct rpc_client *client = client_options_connect(&options);
    if (!client)
        return 1;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if ((first < argc && !check_arguments(client, argv + first, argc - first, &error)) ||
        !rpc_client_call(client, RPC_LEAVE, NULL, RPC_WAIT, NULL, &error))
        return client_error(&options, "Error leaving", &error);
    /* Wait until the agent closes the connection, because a script may start another agent next,
     * which needs the ports. An event handler must not wait: its agent may be waiting for the
     * handler to finish. */
    if (!getenv("SERF_EVENT"))
        rpc_client_next(client, RPC_WAIT, IGNORED_ERROR);
    printf("Graceful leave complete\n");
    return 0;
}

const struct command command_leave = {"leave", "Gracefully leaves the Serf cluster and shuts down",
                                      help, run, 0};
