/* The lines about each peer, of members that stand here in a table. */
#include "support.h"

#include "coordinate.h"
#include "metrics.h"
#include "metric_page.h"

enum { MEMBERS = 2000 };

static struct {
    char name[512];
    enum member_status status;
    bool placed;
    double distance; /* seconds from the origin */
} members[MEMBERS];
static uint32_t count; /* members[0] is this one */
static struct buffer out;

static void show(uint32_t member, struct member_view *view)
{
    *view = (struct member_view){.name = span_text(members[member].name),
                                 .status = members[member].status};
    endpoint_from_text(&view->endpoint, "fd00::7", (uint16_t)member);
}

bool serf_next_member(const struct serf *serf, uint32_t *position, struct member_view *member)
{
    (void)serf;
    if (*position == count)
        return false;
    show((*position)++, member);
    return true;
}

bool serf_find_member(const struct serf *, struct span, struct member_view *)
{
    return false;
}

void serf_local_member(const struct serf *serf, struct member_view *member)
{
    (void)serf;
    show(0, member);
}

bool serf_coordinate(const struct serf *serf, struct span name, struct coordinate *coordinate)
{
    (void)serf;
    for (uint32_t i = 0; i < count; i++)
        if (span_equal_text(name, members[i].name)) {
            *coordinate = (struct coordinate){.vector = {members[i].distance}};
            return members[i].placed;
        }
    return false;
}

static void add(const char *name, enum member_status status, double distance)
{
    snprintf(members[count].name, sizeof members[count].name, "%s", name);
    members[count].status = status;
    members[count].placed = distance >= 0;
    members[count++].distance = distance;
}

static int begin(void **state)
{
    (void)state;
    count = 0;
    add("self", STATUS_ALIVE, 0);
    buffer_init(&out, 1024 * 1024);
    return 0;
}

static int end(void **state)
{
    (void)state;
    buffer_fini(&out);
    return 0;
}

static struct member_history history;

static const char *lines(void)
{
    buffer_reset(&out);
    metric_page_write_peers(&out, NULL, &history);
    assert_false(out.failed);
    return buffer_text(&out);
}

static size_t count_of(const char *text, const char *part)
{
    size_t found = 0;
    for (const char *at = strstr(text, part); at; at = strstr(at + 1, part))
        found++;
    return found;
}

TEST_F(each_other_member_has_its_status_and_its_distance, begin, end)
{
    add("near", STATUS_ALIVE, 0.25);
    add("gone\"\n", STATUS_LEFT, -1);
    const char *text = lines();
    assert_contains(text,
                    "# TYPE serf_peer_status gauge\n"
                    "serf_peer_status{peer=\"near\",addr=\"[fd00::7]:1\",status=\"alive\"} 1\n"
                    "serf_peer_status{peer=\"gone\\\"\\n\",addr=\"[fd00::7]:2\",status=\"left\"} "
                    "1\n");
    assert_contains(text, "\nserf_peer_round_trip_seconds{peer=\"near\"} 0.25\n");
    assert_int_equal(count_of(text, "serf_peer_round_trip_seconds{"), 1);
    assert_contains(text, "\nserf_peers_left_out 0\n");
    assert_null(strstr(text, "self"));
}

TEST_F(beyond_the_limit_peers_are_only_counted, begin, end)
{
    char name[16];
    for (int i = 0; i < PEERS_MAX + 5; i++) {
        snprintf(name, sizeof name, "web-%d", i);
        add(name, STATUS_ALIVE, 0.5);
    }
    const char *text = lines();
    assert_int_equal(count_of(text, "\nserf_peer_status{"), PEERS_MAX);
    assert_int_equal(count_of(text, "\nserf_peer_round_trip_seconds{"), PEERS_MAX);
    assert_contains(text, "\nserf_peers_left_out 5\n");
    assert_null(strstr(text, "\"web-1000\""));
}

TEST_F(a_long_name_is_left_out_and_takes_no_room_from_others, begin, end)
{
    char name[PEER_NAME_SIZE_MAX + 2];
    memset(name, 'a', sizeof name);
    name[PEER_NAME_SIZE_MAX + 1] = '\0';
    add(name, STATUS_ALIVE, 1);
    add(name + 1, STATUS_ALIVE, 2);
    add("b", STATUS_ALIVE, 3);
    const char *text = lines();
    assert_int_equal(count_of(text, "\nserf_peer_status{"), 2);
    assert_contains(text, "\"} 2\nserf_peer_round_trip_seconds{peer=\"b\"} 3\n");
    assert_contains(text, "\nserf_peers_left_out 1\n");
}

/* A thousand names of control characters, each of which takes five bytes. */
TEST_F(names_cannot_make_the_page_grow_without_end, begin, end)
{
    char name[PEER_NAME_SIZE_MAX + 1];
    memset(name, 1, sizeof name);
    name[PEER_NAME_SIZE_MAX] = '\0';
    for (int i = 0; i < PEERS_MAX; i++) {
        snprintf(name, sizeof name, "%04d", i);
        name[4] = 1;
        add(name, STATUS_ALIVE, 1);
    }
    const char *text = lines();
    size_t told = count_of(text, "\nserf_peer_status{");
    char line[64];
    assert_in_range(told, 100, PEERS_MAX - 1);
    assert_int_equal(count_of(text, "\nserf_peer_round_trip_seconds{"), told);
    snprintf(line, sizeof line, "\nserf_peers_left_out %zu\n", PEERS_MAX - told);
    assert_contains(text, line);
    assert_in_range(out.size, 1, 3 * PEER_LINES_SIZE_MAX + 1024);
}

TEST_F(without_an_own_position_there_are_no_distances, begin, end)
{
    members[0].placed = false;
    add("near", STATUS_FAILED, 0.25);
    const char *text = lines();
    assert_contains(text, "status=\"failed\"} 1\n");
    assert_null(strstr(text, "round_trip"));
}

/* An increase from nothing is none to Prometheus. */
TEST_F(the_failures_of_each_member_begin_at_zero, begin, end)
{
    const struct member_view flapping = {.name = span_text("flapping")};
    add("steady", STATUS_ALIVE, 0.25);
    add("flapping", STATUS_ALIVE, 0.25);
    for (int i = 0; i < 3; i++)
        member_history_event(&history, MEMBER_EVENT_FAILED, &flapping, 1, 1);
    const char *text = lines();
    assert_contains(text, "\nserf_peer_failures_total{peer=\"flapping\"} 3\n");
    assert_contains(text, "\nserf_peer_failures_total{peer=\"steady\"} 0\n");
    member_history_fini(&history);
}
