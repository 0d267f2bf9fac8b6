/* Makes one of libcserf's RPC calls and prints its results, for tests/interop/test_library_rpc.py.
 *
 *     PROGRAM ADDRESS CALL [ARGUMENT...]
 *
 * The argument NULL stands for a null pointer. A failed call ends the program with its error code. */
#include <cserf/rpc.h>

#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { ARGUMENTS_MAX = 6 };

static struct cserf_rpc *rpc;
static struct cserf_error error;
static uint64_t unanswered;

static void on_node(void *context, const struct cserf_node *node)
{
    (void)context;
    printf("%s %s", node->name, cserf_status_name(node->status));
    for (size_t i = 0; i < node->tag_count; i++)
        printf(" %s=%s", node->tags[i].key, node->tags[i].value);
    printf("\n");
}

static void on_event(void *context, const struct cserf_event *event)
{
    printf("%s ", cserf_event_name(event->type));
    if (event->node)
        on_node(context, event->node);
    else
        printf("%s %.*s\n", event->name, (int)event->payload_size, (const char *)event->payload);
    if (event->type == CSERF_EVENT_QUERY)
        unanswered = event->query;
}

static void on_line(void *context, const char *line)
{
    (void)context;
    puts(line);
}

static void on_answer(void *context, const struct cserf_answer *answer)
{
    (void)context;
    if (answer->type == CSERF_ANSWER_RESPONSE)
        printf("%s: %.*s\n", answer->from, (int)answer->payload_size,
               (const char *)answer->payload);
}

/* Runs until a call fails. A callback cannot respond to a query, so that happens here. */
static void follow(uint64_t subscription)
{
    if (subscription == 0)
        return;
    puts("subscribed");
    while (error.code == CSERF_OK) {
        uint64_t query = unanswered;
        unanswered = 0;
        if (query != 0)
            cserf_rpc_respond(rpc, query, "pong", strlen("pong"), &error);
        else if (poll(&(struct pollfd){cserf_rpc_descriptor(rpc), POLLIN, 0}, 1, -1) > 0)
            cserf_rpc_dispatch(rpc, &error);
    }
}

static void list_members(const char *const *words)
{
    const struct cserf_tag tags[] = {{words[2], words[3]}, {words[4], words[5]}};
    size_t count = 0;
    while (count < sizeof tags / sizeof *tags && tags[count].key)
        count++;
    cserf_rpc_members_filtered(rpc, words[0], words[1], tags, count, on_node, NULL, &error);
}

static void send_query(const char *const *words)
{
    const struct cserf_tag filter = {words[1], words[2]};
    struct cserf_query_options options = CSERF_QUERY_OPTIONS;
    options.tags = &filter;
    options.tag_count = 1;
    options.timeout_ms = 60 * 1000;
    cserf_rpc_query(rpc, words[0], "now", strlen("now"), &options, on_answer, NULL, &error);
}

static void call(const char *name, const char *const *words)
{
    if (strcmp(name, "members") == 0)
        list_members(words);
    else if (strcmp(name, "query") == 0)
        send_query(words);
    else if (strcmp(name, "tags") == 0)
        cserf_rpc_set_tags(rpc, &(struct cserf_tag){words[0], words[1]}, 1, &words[2], 1, &error);
    else if (strcmp(name, "force-leave") == 0)
        cserf_rpc_force_leave(rpc, words[0], words[1] != NULL, &error);
    else if (strcmp(name, "stream") == 0)
        follow(cserf_rpc_stream(rpc, words[0], on_event, NULL, &error));
    else if (strcmp(name, "monitor") == 0)
        follow(cserf_rpc_monitor(rpc, words[0], on_line, NULL, &error));
    else
        error.code = CSERF_INVALID;
}

int main(int argc, char **argv)
{
    const char *words[ARGUMENTS_MAX] = {};
    if (argc < 3 || argc > 3 + ARGUMENTS_MAX)
        return CSERF_INVALID;
    for (int i = 3; i < argc; i++)
        words[i - 3] = strcmp(argv[i], "NULL") == 0 ? NULL : argv[i];
    setvbuf(stdout, NULL, _IOLBF, 0);
    rpc = cserf_rpc_new(argv[1], NULL, &error);
    if (rpc)
        call(argv[2], words);
    if (error.code != CSERF_OK)
        puts(error.text);
    cserf_rpc_free(rpc);
    return (int)error.code;
}
