/* These rules look only for lines of the shipped template, and take every .if to be true. A relay that
 * the user has rewritten is left to the proxy's check, which sees whether connections to it fail. */
#include "template_mistakes.h"

#include "member_template.h"
#include "system_command.h"
#include "words.h"

#define RELAY_DIRECTORY "SERF_PROXY_DIRECTORY"

/* A line of HAProxy's configuration, without its comment. */
struct directive {
    struct span keyword, argument, rest;
};

static struct span take_argument(struct span *line)
{
    return span_trim(take_word(line), "\"'");
}

static bool take_directive(struct span *text, struct directive *directive)
{
    for (struct span line; take_line(text, &line);) {
        directive->rest = cut_comment(line, "#");
        directive->keyword = take_word(&directive->rest);
        directive->argument = take_argument(&directive->rest);
        if (directive->keyword.size > 0)
            return true;
    }
    return false;
}

/* Returns the word after one of the space-separated `names`, or an empty span. */
static struct span option_of(struct directive line, const char *names)
{
    for (struct span word = line.argument; word.size > 0; word = take_argument(&line.rest))
        if (words_include(names, word))
            return take_argument(&line.rest);
    return SPAN_EMPTY;
}

/* --- discovery --- */

bool template_follows_discovery(struct span template)
{
    struct member_template *parsed = member_template_new(template, NULL, IGNORED_ERROR);
    bool follows =
        parsed && member_template_next_block(parsed, &(size_t){}, &(struct template_block){});
    member_template_free(parsed);
    for (struct directive line; !follows && take_directive(&template, &line);)
        follows = option_of(line, "resolvers").size > 0;
    return follows;
}

static bool is_stats_socket_of_units(struct directive line)
{
    struct span path = option_of(line, "socket");
    return span_equal_text(line.keyword, "stats") && span_starts_with(path, "/run/serf-proxy/") &&
           span_ends_with(path, "/stats.sock");
}

/* The shipped template names a server MEMBER:NUMBER. */
static bool is_instance(struct directive line)
{
    return span_equal_text(line.keyword, "server") && span_contains(line.argument, ":") &&
           option_of(line, "tcp-ut").size > 0;
}

static bool is_rendered(struct span template)
{
    bool is_fixed = !template_follows_discovery(template);
    for (struct directive line; take_directive(&template, &line);)
        if (is_stats_socket_of_units(line) || (is_fixed && is_instance(line)))
            return true;
    return false;
}

/* --- the relay --- */

struct relay_settings {
    bool is_used, is_moved;
    bool is_private;                  /* only the owner of its socket can connect */
    struct span owner, default_owner; /* from `bind` and `unix-bind` */
    struct span root, user;           /* of the workers */
};

static bool is_relay_address(struct span word)
{
    return span_starts_with(word, "unix@${" RELAY_DIRECTORY "}");
}

/* Returns the name of the backend that has the shipped relay as a server, or an empty span. */
static struct span find_relay_backend(struct span template)
{
    struct span backend = SPAN_EMPTY;
    for (struct directive line; take_directive(&template, &line);) {
        if (span_equal_text(line.keyword, "backend"))
            backend = line.argument;
        else if (span_equal_text(line.keyword, "server") &&
                 is_relay_address(take_argument(&line.rest)))
            return backend;
    }
    return SPAN_EMPTY;
}

static void read_global(struct directive line, struct relay_settings *settings)
{
    if (span_equal_text(line.keyword, "chroot") && settings->root.size == 0)
        settings->root = line.argument;
    else if (words_include("user uid", line.keyword) && settings->user.size == 0)
        settings->user = line.argument; /* HAProxy keeps the first */
    else if (span_equal_text(line.keyword, "unix-bind") && option_of(line, "user uid").size > 0)
        settings->default_owner = option_of(line, "user uid");
    else if (words_include("setenv unsetenv", line.keyword))
        settings->is_moved |= span_equal_text(line.argument, RELAY_DIRECTORY);
}

static struct relay_settings read_relay_settings(struct span template)
{
    struct relay_settings settings = {};
    const struct span backend = find_relay_backend(template);
    bool is_global = false;
    for (struct directive line; take_directive(&template, &line);) {
        if (words_include("global program userlist", line.keyword)) { /* all three have `user` */
            is_global = span_equal_text(line.keyword, "global");
        } else if (span_equal_text(line.keyword, "use_backend")) {
            settings.is_used |= backend.size > 0 && span_equal(line.argument, backend);
        } else if (span_equal_text(line.keyword, "bind") && is_relay_address(line.argument)) {
            settings.is_private = span_equal_text(option_of(line, "mode"), "600");
            settings.owner = option_of(line, "user uid");
        } else if (is_global) {
            read_global(line, &settings);
        }
    }
    return settings;
}

/* `user` is a name or a number, and empty for root. A static binary cannot look it up itself. */
static bool find_uid(struct span user, struct buffer *uid)
{
    if (user.size == 0)
        return buffer_append_text(uid, "0");
    if (span_trim(user, "0123456789").size == 0)
        return buffer_append_span(uid, user);
    return system_capture("id -u -- \"$(cat /dev/stdin)\"", user, uid);
}

static bool locks_out(const struct relay_settings *relay, struct span user)
{
    BUFFER(uid, SYSTEM_OUTPUT_SIZE_MAX);
    BUFFER(owner, SYSTEM_OUTPUT_SIZE_MAX);
    if (!relay->is_private || !find_uid(user, &uid) ||
        !find_uid(relay->owner.size > 0 ? relay->owner : relay->default_owner, &owner))
        return false;
    return !span_equal_text(buffer_span(&uid), "0") &&
           !span_equal(buffer_span(&uid), buffer_span(&owner));
}

static bool uses_shipped_relay(const struct relay_settings *relay)
{
    return relay->is_used && !relay->is_moved;
}

/* --- the rules --- */

bool template_check_mistakes(struct span template, struct buffer *error)
{
    const struct relay_settings relay = read_relay_settings(template);
    if (is_rendered(template))
        return buffer_refuse(error, "it is a copy of a rendered configuration, which follows "
                                    "neither drains nor new instances; start from the output of "
                                    "-print");
    if (!uses_shipped_relay(&relay))
        return true;
    if (relay.root.size > 0 && !span_equal_text(relay.root, "/"))
        return buffer_refuse(error, "chroot hides the relay's socket from HAProxy, so most POST "
                                    "requests would fail; remove that line");
    if (locks_out(&relay, relay.user))
        return buffer_refuse(error,
                             "HAProxy's user does not own the relay's socket, so most POST "
                             "requests would fail; name the same user in \"unix-bind user\"");
    return true;
}

bool template_needs_restart(struct span template, struct span configuration)
{
    const struct relay_settings before = read_relay_settings(configuration);
    const struct relay_settings after = read_relay_settings(template);
    size_t stats_sockets = 0;
    for (struct directive line; take_directive(&configuration, &line);)
        stats_sockets += is_stats_socket_of_units(line);
    return stats_sockets > 1 || (uses_shipped_relay(&after) && locks_out(&before, after.user));
}
