/* Finds a job's owner, and checks that it makes the call too (see job_owner.h). */
#include "job_owner.h"

#include "agent_view.h"
#include "job_claim.h"
#include "loop.h"
#include "member_selection.h"
#include "message.h"
#include "readable_text.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define OWNER_WAIT_NS (10 * NANOSECONDS_PER_S)

enum {
    POLL_INTERVAL_MS = 250,
    SKEW_HOURS_MAX = 2, /* between the calls of two members for the same run, and their clocks */
    CRON_TAG_SIZE = sizeof CRON_TAG_PREFIX + JOB_NAME_SIZE,
    /* Calls are recorded in the user's tags, and must leave space there, as for maintenance. */
    USER_TAGS_SIZE_MAX = META_SIZE_MAX / 2,
    HOUR_SIZE = 6,    /* digits */
    TAG_OVERHEAD = 3, /* the usual bytes of encoding */
};

/* Services, jobs and releases have space of their own. */
static bool is_user_tag(struct span key)
{
    return span_starts_with(key, CRON_TAG_PREFIX) ||
           !(span_starts_with(key, SERVICE_TAG_PREFIX) || span_starts_with(key, JOB_TAG_PREFIX) ||
             span_starts_with(key, "serf:"));
}

/* Returns whether a member has the tag or may add it. Every caller can tell that from the list. */
static bool records_calls(const struct agent_view *view, struct span name, const char *tag)
{
    struct rpc_walker walker;
    size_t position = member_list_find(&view->list, name);
    size_t size = strlen(tag) + HOUR_SIZE + TAG_OVERHEAD;
    if (position == view->list.count || !rpc_map_open(&walker, view->list.members[position].tags))
        return true;
    for (struct span key, value; rpc_map_next(&walker, &key, &value);) {
        if (span_equal_text(key, tag))
            return true;
        if (is_user_tag(key))
            size += key.size + value.size + TAG_OVERHEAD;
    }
    return size <= USER_TAGS_SIZE_MAX;
}

/* Returns the hour of a member's last call, or 0. */
static uint64_t last_call(const struct agent_view *view, struct span name, const char *tag)
{
    char digits[16];
    struct span value;
    size_t position = member_list_find(&view->list, name);
    if (position == view->list.count ||
        !member_find_tag(&view->list.members[position], span_text(tag), &value))
        return 0;
    snprintf(digits, sizeof digits, "%.*s", SPAN_PRINT(value));
    return strtoull(digits, NULL, 10);
}

/* The tag counts hours, so that a frequent job does not cause an event on every member each time. */
static bool record_call(struct rpc_client *client, const char *tag, uint64_t previous,
                        struct buffer *error)
{
    char value[24];
    uint64_t hour = (uint64_t)time(NULL) / 3600;
    snprintf(value, sizeof value, "%" PRIu64, hour);
    return hour == previous || tag_send(client, tag, value, false, RPC_ANSWER_TIMEOUT_NS, error);
}

/* An owner that has made this member's previous call is trusted to make this one too. */
static bool await_owner(struct agent_view *view, struct rpc_client *client, const char *owner,
                        const char *tag, uint64_t previous, struct buffer *error)
{
    for (uint64_t deadline = loop_now() + OWNER_WAIT_NS; loop_now() < deadline;) {
        uint64_t hour = last_call(view, span_text(owner), tag);
        if ((hour != 0 && hour + SKEW_HOURS_MAX >= previous) ||
            !records_calls(view, span_text(owner), tag))
            return true;
        poll(NULL, 0, POLL_INTERVAL_MS);
        view->stale = true;
        if (!agent_view_refresh(view, client, RPC_ANSWER_TIMEOUT_NS, error))
            return false;
    }
    buffer_append_readable(error, span_text(owner));
    return buffer_refuse(
        error, " owns the job, but has not made this call, so the job may run nowhere; "
               "schedule it there too, or select the members that have it with -service or -tag");
}

/* Returns the owner's name, which the caller frees, or NULL with the reason in `error`. */
static char *find_owner(const struct watch_options *job, const struct member_selection *selection,
                        const struct agent_view *view, struct buffer *error)
{
    struct leader_choice choice = {.key = job->key};
    size_t alive = member_list_reachable(view->state, view->alive);
    for (size_t i = 0; i < view->list.count; i++) {
        const struct rpc_member *member = &view->list.members[i];
        if (member_is_alive(member) && member_selection_matches(selection, member))
            leader_choice_offer(&choice, member);
    }
    char *owner = NULL;
    if (view->state == MEMBER_LIST_NOT_JOINED)
        buffer_append_text(error, "the agent has not joined its cluster yet");
    else if (view->cut_off)
        buffer_append_text(error, view->cut_off);
    else if (alive < (uint64_t)job->alive)
        buffer_printf(error, "-alive requires %" PRId64 " members, but the agent sees %zu",
                      job->alive, alive);
    else if (!choice.leader)
        buffer_append_text(error, "no live member matches -service and -tag");
    else if (!(owner = span_copy_text(choice.leader->name)))
        buffer_append_text(error, "out of memory");
    return owner;
}

bool job_owner_check(const struct watch_options *job, struct span filters,
                     struct rpc_client *client, bool *is_owner, struct buffer *error)
{
    SCOPED(member_selection_fini) struct member_selection selection;
    SCOPED(agent_view_fini) struct agent_view view = {.stale = true};
    char name[JOB_NAME_SIZE], tag[CRON_TAG_SIZE];
    BUFFER(tag_error, CLI_ERROR_SIZE_MAX);
    if (!member_selection_init(&selection, job->service, filters, error) ||
        !agent_view_refresh(&view, client, RPC_ANSWER_TIMEOUT_NS, error))
        return false;
    char *owner = find_owner(job, &selection, &view, error);
    if (!owner)
        return false;
    *is_owner = strcmp(owner, view.name) == 0;
    snprintf(tag, sizeof tag, CRON_TAG_PREFIX "%s", job_name_of_key(job->key, name));
    uint64_t previous = last_call(&view, span_text(view.name), tag);
    if (records_calls(&view, span_text(view.name), tag) &&
        !record_call(client, tag, previous, &tag_error))
        advise("cannot set the tag %s, without which the other members fail whenever this one owns "
               "the job: %s",
               tag, buffer_text(&tag_error));
    if (!*is_owner && stderr_is_terminal())
        advise("%s is not run here: its owner is %s", job->key, owner);
    bool is_run = *is_owner || await_owner(&view, client, owner, tag, previous, error);
    free(owner);
    return is_run;
}
