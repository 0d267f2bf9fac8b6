/* Collects what peers say about a previous instance (see previous_instance.h). */
#include "previous_instance.h"

#include "swim_internal.h"

static void raise_to(uint32_t *highest, uint32_t incarnation)
{
    if (incarnation > *highest)
        *highest = incarnation;
}

/* A join through a load balancer can reach this member itself, which proves nothing. */
static bool knows_others(const struct swim *swim)
{
    return core_other_live_count(swim->core) > 0;
}

static bool is_about_previous(const struct swim *swim, uint32_t incarnation)
{
    return incarnation > local_incarnation(swim) ||
           (!swim->previous_instance.is_introduced && knows_others(swim));
}

void previous_instance_on_alive(struct swim *swim, const struct alive_message *alive,
                                const struct endpoint *address)
{
    bool is_previous = is_about_previous(swim, alive->incarnation);
    if (alive->incarnation == local_incarnation(swim))
        is_previous = !span_equal(alive->meta, identity_meta(local_identity(swim))) &&
                      !span_equal(alive->meta, META_OMITTED);
    if (is_previous || !member_is_at(&swim->core->table, swim->core->self, address))
        raise_to(&swim->previous_instance.seen_incarnation, alive->incarnation);
}

void previous_instance_on_suspect(struct swim *swim, const struct suspect_message *suspect)
{
    if (is_about_previous(swim, suspect->incarnation))
        raise_to(&swim->previous_instance.seen_incarnation, suspect->incarnation);
}

void previous_instance_on_dead(struct swim *swim, const struct suspect_message *dead)
{
    if (span_equal(dead->node, dead->from))
        raise_to(&swim->previous_instance.left_incarnation, dead->incarnation);
    else
        previous_instance_on_suspect(swim, dead);
}

void previous_instance_on_push_pull(struct swim *swim)
{
    swim->previous_instance.is_introduced |= knows_others(swim);
}

bool swim_previous_instance_has_crashed(const struct swim *swim)
{
    return swim->previous_instance.seen_incarnation > swim->previous_instance.left_incarnation;
}
