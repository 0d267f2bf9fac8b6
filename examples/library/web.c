/* Embeds a member that joins a cluster, and prints its member events. */
#include <cserf/cserf.h>
#include <poll.h>
#include <stdio.h>

static void on_event(void *context, const struct cserf_event *event)
{
    (void)context;
    if (event->node)
        printf("%s %s %s\n", cserf_event_name(event->type), event->node->name,
               event->node->address);
}

static int fail(const struct cserf_error *error)
{
    fprintf(stderr, "%s\n", error->text);
    return 1;
}

int main(void)
{
    struct cserf_error error;
    struct cserf_config *config = cserf_config_new();
    cserf_config_set_tag(config, "role", "web");
    cserf_config_on_event(config, on_event, NULL);
    struct cserf_member *member = cserf_member_new(config, &error);
    cserf_config_free(config);
    if (!member)
        return fail(&error);

    /* Retry at least every 30 s, until one of the two seed nodes responds. */
    const char *seeds[] = {"10.0.0.1", "10.0.0.2"};
    cserf_member_retry_join(member, seeds, 2, 30000, 0, false, &error);

    struct pollfd wait = {cserf_member_descriptor(member), POLLIN, 0};
    while (cserf_member_dispatch(member, &error) == CSERF_OK)
        poll(&wait, 1, -1);
    cserf_member_free(member);
    return fail(&error);
}
