/* Applies the rule for outdated instances to the member list (see missed_deploys.h). */
#include "missed_deploys.h"

#include "view_health.h"
#include "words.h"

#include <stdlib.h>

static int compare_service_to_instance(const void *service, const void *instance)
{
    struct span a = *(const struct span *)service;
    struct span b = ((const struct own_instance *)instance)->service;
    if (a.size != b.size)
        return a.size < b.size ? -1 : 1;
    for (size_t i = 0; i < a.size; i++)
        if (a.data[i] != b.data[i] && ascii_lower(a.data[i]) != ascii_lower(b.data[i]))
            return ascii_lower(a.data[i]) - ascii_lower(b.data[i]);
    return 0;
}

static int compare_instances(const void *left, const void *right)
{
    return compare_service_to_instance(&((const struct own_instance *)left)->service, right);
}

struct own_instance *own_instance_find(struct own_instance *instances, size_t count,
                                       struct span service)
{
    if (count == 0)
        return NULL;
    return bsearch(&service, instances, count, sizeof *instances, compare_service_to_instance);
}

/* No instance is outdated without a later mark on a live member. A canary or an unfinished deploy
 * has only a later stamp. Returns how many instances this member is the first to challenge. */
static size_t note_later_marks(const struct member_view *member, struct own_instance *instances,
                               size_t count)
{
    struct tag_reader tags;
    size_t challenged = 0;
    if (member->status != STATUS_ALIVE || !tag_reader_open(&tags, member->meta))
        return 0;
    for (struct span key, value, service; tag_reader_next(&tags, &key, &value);) {
        if (!span_cut_start(key, STAMP_TAG_PREFIX, &service))
            continue;
        struct own_instance *own = own_instance_find(instances, count, service);
        if (!own || own->is_challenged)
            continue;
        const struct stamp_tag tag = stamp_tag_parse(value);
        own->is_challenged = stamp_tag_mark(&tag) > own->stamp;
        challenged += own->is_challenged;
    }
    return challenged;
}

static bool is_undecided(const struct own_instance *own)
{
    return own->is_challenged && !own->has_missed_deploy;
}

/* Sets `peer` and `peer_service` of the undecided instances. It finds the same tags as
 * member_health_find_service and published_release_of, which read all tags for each service. */
static void read_peers(const struct member_view *member, struct own_instance *instances,
                       size_t count)
{
    struct member_health health = member_health_of_view(member);
    struct tag_reader tags = health.tags;
    for (struct service service; member_health_next_service(&health, &service);) {
        struct own_instance *own = own_instance_find(instances, count, service.name);
        if (!own || !is_undecided(own) || own->peer_service.size > 0)
            continue;
        own->peer_service = service.name;
        own->peer = (struct stamped_instance){.alive = member->status == STATUS_ALIVE,
                                              .healthy = fit_for_traffic(service.fitness)};
    }
    for (struct span key, value, service; tag_reader_next(&tags, &key, &value);) {
        if (!span_cut_start(key, STAMP_TAG_PREFIX, &service))
            continue;
        struct own_instance *own = own_instance_find(instances, count, service);
        if (!own || !span_equal(service, own->peer_service))
            continue;
        const struct stamp_tag tag = stamp_tag_parse(value);
        own->peer.stamp = tag.stamp;
        own->peer.mark = stamp_tag_mark(&tag);
    }
}

/* Adds the member to the evidence. Returns how many instances that proves to have missed a deploy. */
static size_t weigh_member(const struct member_view *member, struct own_instance *instances,
                           size_t count)
{
    size_t decided = 0;
    read_peers(member, instances, count);
    for (size_t i = 0; i < count; i++) {
        struct own_instance *own = &instances[i];
        if (own->peer_service.size == 0)
            continue;
        const struct stamped_instance stamped = {.stamp = own->stamp, .saves_stamps = true};
        own->has_missed_deploy = instance_is_outdated_with(&stamped, &own->peer, &own->evidence);
        own->peer_service = SPAN_EMPTY;
        decided += own->has_missed_deploy;
    }
    return decided;
}

void missed_deploys_find(const struct participant_config *config, struct own_instance *instances,
                         size_t count)
{
    if (count > 1)
        qsort(instances, count, sizeof *instances, compare_instances);
    if (!config->saves_stamps)
        return;
    struct member_view self, member;
    size_t undecided = 0;
    uint32_t position = 0;
    while (undecided < count && config->facts->next_member(config->context, &position, &member))
        undecided += note_later_marks(&member, instances, count);

    config->facts->local_member(config->context, &self);
    position = 0;
    while (undecided > 0 && config->facts->next_member(config->context, &position, &member))
        if (!span_equal(member.name, self.name))
            undecided -= weigh_member(&member, instances, count);
}
