/* `serf setup cluster` and `serf setup token`, the two commands that print a token. */
#include "cluster_member.h"
#include "member_address.h"
#include "seed_probe.h"

#include <sys/random.h>

#define TOKEN_WARNING "The token contains the cluster's encryption key, so keep it secret.\n"

/* Adds the seed nodes, and tries the token on this machine's own agent. Behind NAT, it cannot. */
static bool complete_token(struct setup *setup, struct join_token *token, struct buffer *error)
{
    cluster_member_add_seeds(setup, token);
    const struct endpoint *self = &token->seeds[0];
    return !member_address_is_local(self) ||
           seed_probe(self, join_token_key(token), "", &(struct endpoint){}, NULL, IGNORED_ERROR) ==
               SEED_ACCEPTS ||
           buffer_refuse(error,
                         "a token would not work, because the agent has a label, does not use "
                         "the key in " KEYRING_FILE ", or cannot be reached at %s",
                         ENDPOINT_TEXT(self));
}

static bool generate_key(struct setup *setup, const json_t *settings, struct join_token *token)
{
    if (json_array_size(json_object_get(settings, "retry_join")) > 0)
        return buffer_refuse(
            setup->error,
            "this machine has joined a cluster, but its key is missing; run \"serf setup join\"");
    token->key_size = KEY_SIZE_MAX;
    return getrandom(token->key, KEY_SIZE_MAX, 0) == KEY_SIZE_MAX ||
           buffer_refuse(setup->error, "cannot generate a key, because getrandom failed");
}

static bool create_cluster(struct setup *setup)
{
    SCOPED(json_decrefp) json_t *settings = NULL;
    struct join_token token = {};
    BUFFER(problem, CLI_ERROR_SIZE_MAX);
    if (!cluster_member_load(setup, &settings) || !cluster_member_read_key(setup, NULL, &token))
        return false;
    if (!member_address_choose(setup->options->bind, NULL, settings, setup->error))
        return false;
    if (token.key_size == 0 && !generate_key(setup, settings, &token))
        return false;
    if (!cluster_member_start(setup, settings, &token, SPAN_EMPTY))
        return false;
    cluster_member_report(setup);
    if (!complete_token(setup, &token, &problem))
        return buffer_printf(&setup->report, "Warning: %s.\n", buffer_text(&problem));
    buffer_append_text(&setup->report, TOKEN_WARNING "\n");
    join_token_write(&token, &setup->report);
    return buffer_printf(
        &setup->report,
        "\n\nNext, run \"sudo serf setup join\" on each other machine, and paste the token.\n"
        "The machines must reach each other on port %u, over TCP and UDP.\n",
        setup->self->port);
}

bool setup_cluster(const struct setup_options *options, struct buffer *error)
{
    return setup_perform(create_cluster, options, error);
}

static bool print_token(struct setup *setup)
{
    struct join_token token = {};
    if (!installed_agent_require(setup) || !cluster_member_read_key(setup, NULL, &token))
        return false;
    if (token.key_size == 0)
        return buffer_refuse(setup->error, "there is no key in " KEYRING_FILE);
    if (!complete_token(setup, &token, setup->error))
        return false;
    fputs(TOKEN_WARNING, stderr);
    join_token_write(&token, &setup->report);
    return buffer_append_u8(&setup->report, '\n');
}

bool setup_token(const struct setup_options *options, struct buffer *error)
{
    struct setup_options printing = *options;
    printing.print = true;
    return setup_perform(print_token, &printing, error);
}
