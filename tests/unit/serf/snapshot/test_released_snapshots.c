/* Tests that a snapshot from each release opens whole, and survives a compaction. The files were
 * written by those releases, and are named by their commits. */
#include "unit_test.h"

#include "snapshot.h"
#include "virtual_network.h"

struct released_snapshot {
    const char *text;
    uint32_t peers, failed; /* the first includes the member itself */
    uint64_t event_clock, query_clock;
    uint64_t cluster; /* 0 if the release recorded none */
};

static const char text_d6be942[] = "alive: keeper 127.66.31.1:7946\n"
                                   "alive: peer-two 127.66.31.3:7946\n"
                                   "alive: peer-one 127.66.31.2:7946\n"
                                   "clock: 1\n"
                                   "query-clock: 1\n"
                                   "event-clock: 1\n"
                                   "not-alive: peer-two\n"
                                   "# failed: peer-two 127.66.31.3:7946 1797535206\n";

static const char text_a73f681[] =
    "alive: keeper 127.66.31.1:7946\n"
    "alive: peer-two 127.66.31.3:7946\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "event-clock: 1\n"
    "event-clock: 2\n"
    "# event-held: 2 2229154790\n"
    "# events-delivered\n"
    "not-alive: peer-two\n"
    "# failed: peer-two 127.66.31.3:7946 1798074824\n"
    "# member-held: failed BIakQWRkcqR/Qh8Dq0luY2FybmF0aW9uAKRNZXRhov+ApE5v"
    "ZGWocGVlci10d2+kUG9ydM0fCqNWc26mAUUCAgUF\n"
    "# members-delivered\n";

static const char text_650be7f[] = "alive: keeper 127.66.31.1:7946\n"
                                   "alive: peer-one 127.66.31.2:7946\n"
                                   "clock: 1\n"
                                   "event-clock: 1\n"
                                   "# event-held: 1 512668411\n"
                                   "query-clock: 1\n"
                                   "# events-delivered\n"
                                   "query-clock: 2\n"
                                   "query-clock: 3\n";

static const char text_9901ac1[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3861959808910908169 2091599508 1798365178 1798365178 1\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "# event-due: 1 512668411\n"
    "# event-due: 2 671868508\n"
    "# event-done: 2 671868508\n"
    "event-clock: 2\n"
    "# event-due: 3 2970818578\n"
    "# event-done: 3 2970818578\n"
    "event-clock: 3\n"
    "# event-done: 1 512668411 6341337109901181075\n";

static const char text_5ad8a06[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862132568829657143 2091599508 1798445623 1798445623 1\n"
    "clock: 1\n"
    "# event-due: 1 512668411\n"
    "# event-sent: 1 512668411 677504886 1798445625\n"
    "# event-due: 2 2778170197\n"
    "# event-sent: 2 2778170197 2827727496 1798445625\n"
    "# event-done: 1 512668411 6341337109901181075\n"
    "event-clock: 1\n"
    "query-clock: 1\n"
    "# event-ran: 2 2778170197 2620638790\n"
    "# event-done: 2 2778170197 6341337109901181075\n"
    "event-clock: 2\n"
    "# event-due: 3 4173520966\n"
    "# event-sent: 3 4173520966 2626196357 1798445626\n"
    "# event-ran: 3 4173520966 2620638790\n"
    "# event-ran: 3 4173520966 4261170317\n"
    "# event-ran: 3 4173520966 2473469677\n";

static const char text_6f0ab84[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862269068682052219 2091599508 1798509189 1798509189 1\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "# event-due: 1 512668411\n"
    "# event-sent: 1 512668411 2486005867 1798509190\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 1711932806 1798509190\n"
    "# event-ran: 1 512668411 2620638790\n"
    "# event-done: 1 512668411 6341337109901181075\n"
    "event-clock: 1\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 957547959\n";

static const char text_b5961f4[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862345009817424195 2091599508 1798544549 1798544549 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 3893685946\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 3483535023\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_20f2eb7[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862469814142014581 2091599508 1798602665 1798602665 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 1119208391\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 236640517\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_a4d1bbc[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862662607137685621 2091599508 1798692442 1798692442 1\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "# event-due: 1 3542374191\n"
    "# event-sent: 1 3542374191 321194163\n"
    "# event-ran: 1 3542374191 2620638790\n"
    "# event-done: 1 3542374191\n"
    "event-clock: 1\n"
    "# event-due: 2 663143002\n"
    "# event-sent: 2 663143002 664552835\n"
    "# event-ran: 2 663143002 2620638790\n"
    "# event-ran: 2 663143002 4261170317\n"
    "# event-ran: 2 663143002 1607706219\n";

static const char text_884c1b2[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862702127682137715 2091599508 1798710845 1798710845 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 3969493426\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 3011110496\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_48fa0e0[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862803995613753875 2091599508 1798758281 1798758281 1\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 944898590\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 20170657\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_c7011ec[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3862994573685809255 2091599508 1798847026 1798847026 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 365740244\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 88472197\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_ffb15b1[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3863109874317668153 2091599508 1798900717 1798900717 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 90691249\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 4261372037\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_de4d365[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3863293686694487547 2091599508 1798986311 1798986311 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 4076414715\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 914679898\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_c56f87c[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3863488978239361093 2091599508 1799077252 1799077252 1\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "clock: 1\n"
    "query-clock: 1\n"
    "# event-due: 1 2271407804\n"
    "# event-sent: 1 2271407804 1069744641\n"
    "# event-ran: 1 2271407804 2620638790\n"
    "# event-done: 1 2271407804\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 1677618757\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 2402582321\n"
    "# event-ran: 2 1810287043 4043113848\n"
    "# event-ran: 2 1810287043 700402498\n";

static const char text_58ec163[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3864276059286620147 2091599508 1799443764 1799443764 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 2720514670\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 3870181167\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

/* The same release after a coalescible event, whose line ends with a stamp. */
static const char stamped_58ec163[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3864306106531366285 2091599508 1799457756 1799457756 1\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# event-due: 1 3549553257\n"
    "# event-sent: 1 3549553257 2511609861 1799457757 1799457756119698\n"
    "clock: 1\n"
    "# event-ran: 1 3549553257 2620638790\n"
    "# event-done: 1 3549553257 6341337109901181075\n"
    "event-clock: 1\n";

static const char text_03caba6[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3864457465113182665 2091599508 1799528237 1799528237 1\n"
    "query-clock: 1\n"
    "clock: 1\n"
    "# event-due: 1 723303433\n"
    "# event-sent: 1 723303433 464768758\n"
    "# event-ran: 1 723303433 2620638790\n"
    "# event-done: 1 723303433\n"
    "event-clock: 1\n"
    "# event-due: 2 1810287043\n"
    "# event-sent: 2 1810287043 4135822920\n"
    "# event-ran: 2 1810287043 2620638790\n"
    "# event-ran: 2 1810287043 4261170317\n"
    "# event-ran: 2 1810287043 700402498\n";

/* The same release after a coalescible event, sent while the cluster's clock was an hour ahead. */
static const char wall_time_03caba6[] =
    "alive: keeper 127.66.31.1:7946\n"
    "# newcomer\n"
    "alive: peer-one 127.66.31.2:7946\n"
    "# membership: 3864469467635339799 2091599508 1799533827 1799533827 1\n"
    "# seed: peer-one 127.66.31.2:7946 127.66.31.2:7946\n"
    "clock: 1\n"
    "# event-due: 1 3549553257\n"
    "# event-sent: 1 3549553257 2939771296 1799533829 1799537429153219\n"
    "# event-wall: 1 3549553257 1799533829154000\n"
    "# event-ran: 1 3549553257 2620638790\n"
    "# event-done: 1 3549553257 6341337109901181075\n"
    "event-clock: 1\n";

static const struct released_snapshot releases[] = {
    {text_d6be942, 3, 1, 1, 1, 0},
    {text_a73f681, 3, 1, 2, 1, 0},
    {text_650be7f, 2, 0, 1, 3, 0},
    {text_9901ac1, 2, 0, 3, 1, UINT64_C(3861959808910908169)},
    {text_5ad8a06, 2, 0, 2, 1, UINT64_C(3862132568829657143)},
    {text_6f0ab84, 2, 0, 1, 1, UINT64_C(3862269068682052219)},
    {text_b5961f4, 2, 0, 1, 1, UINT64_C(3862345009817424195)},
    {text_20f2eb7, 2, 0, 1, 1, UINT64_C(3862469814142014581)},
    {text_a4d1bbc, 2, 0, 1, 1, UINT64_C(3862662607137685621)},
    {text_884c1b2, 2, 0, 1, 1, UINT64_C(3862702127682137715)},
    {text_48fa0e0, 2, 0, 1, 1, UINT64_C(3862803995613753875)},
    {text_c7011ec, 2, 0, 1, 1, UINT64_C(3862994573685809255)},
    {text_ffb15b1, 2, 0, 1, 1, UINT64_C(3863109874317668153)},
    {text_de4d365, 2, 0, 1, 1, UINT64_C(3863293686694487547)},
    {text_c56f87c, 2, 0, 1, 1, UINT64_C(3863488978239361093)},
    {text_58ec163, 2, 0, 1, 1, UINT64_C(3864276059286620147)},
    {stamped_58ec163, 2, 0, 1, 0, UINT64_C(3864306106531366285)},
    {text_03caba6, 2, 0, 1, 1, UINT64_C(3864457465113182665)},
    {wall_time_03caba6, 2, 0, 1, 0, UINT64_C(3864469467635339799)},
};

static void assert_holds(struct network *network, const struct buffer *file,
                         const struct released_snapshot *release)
{
    struct snapshot snapshot;
    snapshot_init(&snapshot, &network->pool);
    assert_true(snapshot_read(&snapshot, buffer_span(file), false));
    assert_int_equal(snapshot.bad_lines, 0);
    assert_int_equal(snapshot.complete_bytes, file->size);
    assert_int_equal(snapshot.peer_count, release->peers);
    uint32_t failed = 0;
    for (uint32_t i = 0; i < snapshot.peer_count; i++)
        failed += snapshot.peers[i].failed_at > 0;
    assert_int_equal(failed, release->failed);
    assert_int_equal(snapshot.event_clock, release->event_clock);
    assert_int_equal(snapshot.query_clock, release->query_clock);
    if (release->cluster != 0)
        assert_int_equal(snapshot.membership.cluster, release->cluster);
    snapshot_fini(&snapshot);
}

TEST(snapshot_of_each_release_opens_whole_and_survives_a_compaction)
{
    struct serf_config config = network_config();
    config.record = true;
    for (size_t i = 0; i < sizeof releases / sizeof *releases; i++) {
        struct network *network = network_new(1);
        struct host *host = network_start(network, 0, "keeper", &config);
        network_kill(network, host);
        buffer_reset(&host->snapshot);
        buffer_append_text(&host->snapshot, releases[i].text);
        assert_holds(network, &host->snapshot, &releases[i]);
        network_start(network, 0, "keeper", &config);
        BUFFER(compacted, 4096);
        assert_true(serf_write_snapshot(host->serf, &compacted));
        assert_holds(network, &compacted, &releases[i]);
        network_free(network);
    }
}

/* A reader that took the line for a comment would report no bad line. */
TEST(wall_time_in_a_released_snapshot_survives_a_compaction)
{
    struct serf_config config = network_config();
    config.record = true;
    struct network *network = network_new(1);
    network->clock_ahead = 1799533900;
    struct host *host = network_start(network, 0, "keeper", &config);
    network_kill(network, host);
    buffer_reset(&host->snapshot);
    buffer_append_text(&host->snapshot, wall_time_03caba6);
    network_start(network, 0, "keeper", &config);
    BUFFER(compacted, 4096);
    assert_true(serf_write_snapshot(host->serf, &compacted));
    assert_non_null(strstr(buffer_text(&compacted),
                           " 1799537429153219\n# event-wall: 1 3549553257 1799533829154000\n"));
    network_free(network);
}

static void deploy(struct network *network, struct host *host, const char *version)
{
    assert_true(serf_user_event(host->serf, network->now, span_text("deploy"), span_text(version),
                                true, IGNORED_ERROR));
    host_drain(network, host);
    network_run(network, SECONDS(3));
}

/* Most of the snapshots have no stamps, and the peer's clock is an hour ahead. */
TEST(member_with_the_snapshot_of_each_release_runs_and_sends_new_deploys)
{
    struct serf_config config = network_config();
    config.record = true;
    for (size_t i = 0; i < sizeof releases / sizeof *releases; i++) {
        struct network *network = network_new(1);
        network->clock_ahead = 1800000000;
        network->hosts[1].clock_ahead = 3600;
        struct host *keeper = network_start(network, 0, "keeper", &config);
        struct host *peer = network_start(network, 1, "peer-one", &config);
        network_kill(network, keeper);
        buffer_reset(&keeper->snapshot);
        buffer_append_text(&keeper->snapshot, releases[i].text);
        host_join(network, network_start(network, 0, "keeper", &config), "10.0.0.2");
        network_run(network, SECONDS(3));
        deploy(network, peer, "v1");
        deploy(network, keeper, "v2");
        for (uint32_t k = 0; k < network->host_count; k++) {
            const char *first = strstr(buffer_text(&network->hosts[k].events), "user deploy v1");
            assert_non_null(first);
            assert_non_null(strstr(first, "user deploy v2"));
        }
        network_free(network);
    }
}
