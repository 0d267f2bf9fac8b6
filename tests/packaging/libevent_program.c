/* A program with a libevent loop of its own. Usage: PROGRAM NAME ADDRESS:PORT [PEER:PORT ...] */
#include <cserf/cserf.h>

#include <event2/event.h>
#include <stdio.h>

static void on_event(void *context, const struct cserf_event *event)
{
    (void)context;
    if (event->node)
        printf("%s %s\n", cserf_event_name(event->type), event->node->name);
    fflush(stdout);
}

static void on_readable(evutil_socket_t descriptor, short events, void *member)
{
    (void)descriptor;
    (void)events;
    cserf_member_dispatch(member, NULL);
}

int main(int argc, char **argv)
{
    struct cserf_config *config = cserf_config_new();
    cserf_config_set_name(config, argv[1]);
    cserf_config_set_bind(config, argv[2]);
    cserf_config_on_event(config, on_event, NULL);
    struct cserf_member *member = cserf_member_new(config, NULL);
    if (!member)
        return 1;
    cserf_member_retry_join(member, (const char *const *)argv + 3, (size_t)argc - 3, 1000, 0, false,
                            NULL);
    struct event_base *base = event_base_new();
    event_add(
        event_new(base, cserf_member_descriptor(member), EV_READ | EV_PERSIST, on_readable, member),
        NULL);
    return event_base_dispatch(base);
}
