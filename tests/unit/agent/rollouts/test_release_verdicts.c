/* A participant's verdicts on twenty sites, and their cost, counted in members read. */
#include "support.h"

#include "participant.h"
#include "view_health.h"

enum { SITES = 20, MEMBERS = 50, OWN_STAMP = 5, ALL_SITES = (1 << SITES) - 1 };

/* Member 0 is the local one. */
static struct machine {
    struct member_view view;
    struct buffer meta;
    uint8_t name;
} machines[MEMBERS];
static uint32_t member_count, members_read;

static void local_member(void *context, struct member_view *member)
{
    (void)context;
    *member = machines[0].view;
}

static bool next_member(void *context, uint32_t *position, struct member_view *member)
{
    (void)context;
    if (*position == member_count)
        return false;
    members_read++;
    *member = machines[(*position)++].view;
    return true;
}

static struct standing get_standing(void *)
{
    return (struct standing){STANDING_CONNECTED, STANDING_HAS_PEERS};
}

static struct deployed_release get_release(void *context, struct span service)
{
    (void)context;
    struct deployed_release release = {.installed.stamp = OWN_STAMP};
    memcpy(release.service, service.data, service.size);
    return release;
}

static bool has_release_check(void *context, struct span service)
{
    (void)context;
    (void)service;
    return true;
}

static const struct participant_facts facts = {.local_member = local_member,
                                               .next_member = next_member,
                                               .standing = get_standing,
                                               .release = get_release,
                                               .has_release_check = has_release_check};

static struct machine *add_machine(bool alive, uint32_t tag_count)
{
    struct machine *machine = &machines[member_count];
    machine->name = (uint8_t)('A' + member_count++);
    machine->view = (struct member_view){.name = span_make(&machine->name, 1),
                                         .status = alive ? STATUS_ALIVE : STATUS_FAILED};
    buffer_init(&machine->meta, SIZE_MAX);
    buffer_append_u8(&machine->meta, TAGS_MAGIC);
    msgpack_write_map(&machine->meta, tag_count);
    return machine;
}

/* The sites are named "site-a" to "site-t". */
static void add_tag(struct machine *machine, const char *prefix, int letter, const char *value)
{
    BUFFER(key, 64);
    buffer_printf(&key, "%ssite-%c", prefix, letter);
    msgpack_write_raw(&machine->meta, buffer_span(&key));
    msgpack_write_raw_text(&machine->meta, value);
    machine->view.meta = buffer_span(&machine->meta);
}

static void add_machines(int count, bool alive, const char *service, const char *stamp)
{
    for (int i = 0; i < count; i++) {
        struct machine *machine = add_machine(alive, 2 * SITES);
        for (int site = SITES - 1; site >= 0; site--) {
            add_tag(machine, SERVICE_TAG_PREFIX, 'a' + site, service);
            add_tag(machine, STAMP_TAG_PREFIX, 'a' + site, stamp);
        }
    }
}

/* Returns a bit for each outdated site, and removes the machines. */
static uint32_t judge(void)
{
    const struct participant_config config = {.facts = &facts, .saves_stamps = true};
    struct participant participant;
    uint32_t stored = 0, noticed = 0;
    members_read = 0;
    assert_true(participant_init(&participant, &config, 0));
    participant_members_changed(&participant, 0);
    participant_advance(&participant, participant_next_deadline(&participant));
    for (struct turn_effect effect; participant_next_effect(&participant, &effect);) {
        int site = effect.service[strlen("site-")] - 'a';
        if (effect.kind == TURN_EFFECT_STORE && effect.release.outdated)
            stored |= 1U << site;
        if (effect.kind == TURN_EFFECT_NOTICE_RELEASE && effect.state == RELEASE_OUTDATED)
            noticed |= 1U << site;
    }
    participant_fini(&participant, NULL);
    while (member_count > 0)
        buffer_fini(&machines[--member_count].meta);
    assert_int_equal(stored, noticed);
    return stored;
}

/* The last ten machines have the given tags, and the others have the local member's release. */
static uint32_t judge_beside(bool alive, const char *service, const char *stamp)
{
    add_machines(MEMBERS - 10, true, "80:passing", "5:complete");
    add_machines(10, alive, service, stamp);
    return judge();
}

TEST(a_canary_or_an_unfinished_deploy_costs_no_more_than_equal_releases)
{
    static const char *const stamps[] = {"5:complete", "6", "6:kept=5"};
    for (size_t i = 0; i < sizeof stamps / sizeof *stamps; i++) {
        assert_int_equal(judge_beside(true, "80:passing", stamps[i]), 0);
        assert_int_equal(members_read, MEMBERS);
    }
}

TEST(the_marks_of_failed_members_cost_nothing_and_outdate_nothing)
{
    assert_int_equal(judge_beside(false, "80:passing", "6:complete"), 0);
    assert_int_equal(members_read, MEMBERS);
}

/* The live mark is ahead of every healthy instance, so only the other one could be evidence. */
TEST(the_mark_of_a_failed_member_is_no_evidence_beside_that_of_a_live_one)
{
    for (int alive = 0; alive <= 1; alive++) {
        add_machines(1, true, "80:passing", "5:complete");
        add_machines(1, true, "80:failing", "8:complete");
        add_machines(1, true, "80:passing", "7");
        add_machines(1, alive, "80:failing", "6:complete");
        assert_int_equal(judge(), alive ? ALL_SITES : 0);
    }
}

TEST(later_marks_cost_one_more_pass_for_all_sites_together)
{
    assert_int_equal(judge_beside(true, "80:passing", "6:complete"), ALL_SITES);
    assert_in_range(members_read, 1, 2 * MEMBERS);
    assert_int_equal(judge_beside(true, "80:passing", "7:kept=6"), ALL_SITES);
    assert_in_range(members_read, 1, 2 * MEMBERS);
    assert_int_equal(judge_beside(true, "80:failing", "6:complete"), 0);
    assert_in_range(members_read, 1, 2 * MEMBERS);
}

static uint32_t draw(uint32_t *state, uint32_t count)
{
    *state = *state * 1664525 + 1013904223;
    return (*state >> 16) % count;
}

/* Its tags may be missing, repeated, invalid, or spelled in another case. */
static void add_random_machine(uint32_t *random)
{
    static const char *const services[] = {"80:passing", "80:failing", "80:maint", "x"};
    static const char *const stamps[] = {"5:complete", "6", "6:complete", "7:kept=6",
                                         "7:complete", "8", "x"};
    struct machine *machine = add_machine(draw(random, 4) > 0, 4 * SITES);
    machine->view.unreachable = draw(random, 5) == 0;
    for (int i = 0; i < 4 * SITES; i++) {
        int letter = draw(random, 4) > 0 ? 'a' : 'A';
        letter += (int)draw(random, SITES + 1);
        if (i % 2)
            add_tag(machine, SERVICE_TAG_PREFIX, letter, services[draw(random, 4)]);
        else
            add_tag(machine, STAMP_TAG_PREFIX, letter, stamps[draw(random, 7)]);
    }
}

/* Reads the tags of one site with the functions that `serf deploy -catch-up` uses. */
static bool is_outdated_for_commands(int site)
{
    const struct stamped_instance own = {.stamp = OWN_STAMP, .saves_stamps = true};
    struct stamped_instance peers[MEMBERS] = {};
    BUFFER(name, 64);
    buffer_printf(&name, "site-%c", 'a' + site);
    for (uint32_t i = 1; i < member_count; i++) {
        const struct member_health health = member_health_of_view(&machines[i].view);
        struct service service;
        if (!member_health_find_service(&health, buffer_span(&name), &service))
            continue;
        const struct stamp_tag tag = published_release_of(&health, service.name).tag;
        peers[i] = (struct stamped_instance){.stamp = tag.stamp,
                                             .mark = stamp_tag_mark(&tag),
                                             .alive = machines[i].view.status == STATUS_ALIVE,
                                             .healthy = fit_for_traffic(service.fitness)};
    }
    return instance_is_outdated(&own, peers, member_count);
}

TEST(the_agent_and_the_commands_agree_on_any_tags)
{
    uint32_t random = 1, ever_outdated = 0;
    for (int round = 0; round < 300; round++) {
        uint32_t expected = 0;
        add_machines(1, true, "80:passing", "9:complete"); /* its own tags are no evidence */
        for (int i = 0; i < 6; i++)
            add_random_machine(&random);
        for (int site = 0; site < SITES; site++)
            expected |= (uint32_t)is_outdated_for_commands(site) << site;
        assert_int_equal(judge(), expected);
        ever_outdated |= expected;
    }
    assert_int_equal(ever_outdated, ALL_SITES);
}
