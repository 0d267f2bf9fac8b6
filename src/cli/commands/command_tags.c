/* `serf tags`: sets and deletes tags of the agent. */
#include "client_options.h"
#include "pair_list.h"

static const char help[] =
    "Usage: serf tags [options] ...\n"
    "\n"
    "  Changes the agent's tags and gossips them to the cluster.\n"
    "\n"
    "Examples:\n"
    "\n"
    "  serf tags -set role=db -delete spare\n"
    "\n"
    "Options:\n"
    "\n"
    "  -set key=value            Set a tag. Repeatable.\n"
    "  -delete key               Delete a tag. Repeatable.\n" CLIENT_OPTIONS_HELP;

/* Deleting a missing tag succeeds, so that scripts are idempotent. On a terminal it gets a hint,
 * because the name may be a typo. A name that looks like a list always gets one. */
static void advise_about_absent(struct rpc_client *client, const struct text_list *deleted)
{
    SCOPED(pair_list_fini) struct pair_list tags = {};
    bool may_advise = false;
    for (size_t i = 0; i < deleted->count; i++)
        may_advise |= stderr_is_terminal() || strpbrk(deleted->values[i], ",= ");
    if (!may_advise || !client_read_section(client, "tags", &tags, IGNORED_ERROR))
        return;
    for (size_t i = 0; i < deleted->count; i++)
        if (!section_find(&tags, deleted->values[i]).data)
            advise("the agent has no tag \"%s\" to delete; each -delete takes one key",
                   deleted->values[i]);
}

static int change_tags(const struct client_options *options, struct rpc_client *client,
                       const struct text_list *set, const struct text_list *deleted)
{
    BUFFER(set_value, RPC_REQUEST_SIZE_MAX);
    BUFFER(deleted_value, RPC_REQUEST_SIZE_MAX);
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!client_append_tags(options, set, &set_value))
        return 1;
    rpc_write_texts(&deleted_value, (const char *const *)deleted->values, deleted->count);
    advise_about_absent(client, deleted);
    const struct rpc_tags body = {.delete_tags = buffer_span(&deleted_value),
                                  .tags = buffer_span(&set_value)};
    if (!rpc_client_call(client, RPC_TAGS, &body, RPC_WAIT, NULL, &error))
        return client_error(options, "Error setting tags", &error);
    printf("Successfully updated agent tags\n");
    return 0;
}

static int run_parsed(const struct client_options *options, const struct text_list *set,
                      const struct text_list *deleted)
{
    if (set->count == 0 && deleted->count == 0) {
        printf("%s\n", help);
        advise("specify -set or -delete");
        return 1;
    }
    if (set->count > CLI_TAGS_MAX || deleted->count > CLI_TAGS_MAX) {
        printf("Error setting tags: more than %d tags in one command\n", CLI_TAGS_MAX);
        return 1;
    }
    /* On a terminal, every command names the arguments that it ignores. */
    if (options->ignored && !options->late && !stderr_is_terminal())
        advise("\"%s\" is ignored: repeat -set or -delete for each tag", options->ignored);
    SCOPED(client_close) struct rpc_client *client = client_options_connect(options);
    return client ? change_tags(options, client, set, deleted) : 1;
}

static int run(int argc, char **argv)
{
    SCOPED(text_list_fini) struct text_list set = {}, deleted = {};
    const struct flag flags[] = {
        {"set", FLAG_LIST, &set, NULL},
        {"delete", FLAG_LIST, &deleted, NULL},
    };
    struct client_options options;
    if (client_options_parse(&options, &command_tags, flags, 2, argc, argv) < 0)
        return 1;
    return run_parsed(&options, &set, &deleted);
}

const struct command command_tags = {"tags", "Modify tags of a running Serf agent", help, run, 0};
