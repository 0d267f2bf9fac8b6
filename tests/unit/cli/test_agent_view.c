/* When a command distrusts a member list, whether or not the agent says so. */
#include "agent_view.h"

#include "unit_test.h"

static const struct standing connected = {STANDING_CONNECTED, STANDING_HAS_PEERS};

/* Assesses a list with the agent's own member and, unless `peer_status` is NULL, one other. */
static enum member_list_state assess(struct agent_view *view, const char *peer_status, uint64_t now)
{
    static char self[] = "self";
    static struct rpc_member members[2];
    members[0] = (struct rpc_member){.name = span_text(self), .status = span_text("alive")};
    members[1] = (struct rpc_member){.name = span_text("peer"), .status = span_text(peer_status)};
    view->name = self;
    view->list = (struct member_list){.members = members, .count = peer_status ? 2 : 1};
    agent_view_assess(view, now);
    return view->state;
}

TEST(an_agent_is_isolated_if_its_peers_have_failed_but_not_if_they_have_left)
{
    struct agent_view view = {.reported = connected, .reconnected = true};
    assert_int_equal(assess(&view, NULL, 0), MEMBER_LIST_USABLE);
    assert_int_equal(assess(&view, "failed", 0), MEMBER_LIST_ISOLATED);
    assert_int_equal(assess(&view, "left", 0), MEMBER_LIST_USABLE);
    assert_int_equal(assess(&view, "alive", 0), MEMBER_LIST_USABLE);
    assert_int_equal(assess(&view, NULL, 0), MEMBER_LIST_USABLE); /* pruned */
    view.reported = (struct standing){STANDING_JOINING, STANDING_SEEKING};
    assert_int_equal(assess(&view, NULL, 0), MEMBER_LIST_NOT_JOINED);
}

TEST(an_agent_that_restarts_without_its_peers_has_not_joined_and_later_is_isolated)
{
    struct agent_view view = {.reported = connected};
    assess(&view, "alive", 0);
    view.reconnected = true;
    assert_int_equal(assess(&view, NULL, AGENT_VIEW_REJOIN_NS - 1), MEMBER_LIST_NOT_JOINED);
    assert_int_equal(assess(&view, NULL, AGENT_VIEW_REJOIN_NS), MEMBER_LIST_ISOLATED);
    assert_int_equal(assess(&view, "alive", AGENT_VIEW_REJOIN_NS), MEMBER_LIST_USABLE);
}
