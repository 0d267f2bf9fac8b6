/* `serf event`: broadcasts a user event. */
#include "client_options.h"

static const char help[] =
    "Usage: serf event [options] name payload\n\n"
    "  Sends an event to all members of the cluster.\n\n"
    "Options:\n\n"
    "  -coalesce=true            Let members deliver only the last of several events with this\n"
    "                            name that arrive within a few seconds.\n"
    "  -wait=0s                  Wait until the event has been sent to other members; fail if "
    "that\n"
    "                            takes longer.\n" CLIENT_OPTIONS_HELP;

static int send_event(const struct client_options *options, const struct rpc_event *event)
{
    SCOPED(client_close) struct rpc_client *client = client_options_connect(options);
    if (!client)
        return 1;
    BUFFER(error, CLI_ERROR_SIZE_MAX);
    if (!rpc_client_call(client, RPC_EVENT, event, RPC_ANSWER_TIMEOUT_NS, NULL, &error))
        return client_error(options, "Error sending event", &error);
    put_text(stdout, "Event '", event->name, "' dispatched! Coalescing enabled: ");
    puts(event->coalesce ? "true" : "false");
    return 0;
}

static int run(int argc, char **argv)
{
    bool coalesce = true;
    int64_t wait = 0;
    const struct flag flags[] = {
        {"coalesce", FLAG_BOOL, &coalesce, NULL},
        {"wait", FLAG_DURATION, &wait, NULL},
    };
    struct client_options options;
    int first = client_options_parse(&options, &command_event, flags, 2, argc, argv);
    if (first < 0)
        return 1;
    if (first >= argc)
        return client_usage_error(&options, &command_event, "An event name must be specified.");
    if (argc - first > 2)
        return client_usage_error(&options, &command_event, CLIENT_TOO_MANY_ARGUMENTS);
    if (wait < 0)
        return client_usage_error(&options, &command_event, "-wait must not be negative.");
    const struct rpc_event event = {
        .coalesce = coalesce,
        .name = span_text(argv[first]),
        .payload = first + 1 < argc ? span_text(argv[first + 1]) : SPAN_EMPTY,
        .wait = wait,
    };
    return send_event(&options, &event);
}

const struct command command_event = {"event", "Send a custom event through the Serf cluster", help,
                                      run, 2};
