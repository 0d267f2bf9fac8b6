/* Inspects serf.service and talks to its agent (see installed_agent.h). */
#include "installed_agent.h"

#include "file_sync.h"
#include "files.h"
#include "json_output.h"
#include "json_tree.h"
#include "loop.h"
#include "readable_text.h"
#include "service_instance.h"
#include "service_tags.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#define STANDARD_INPUT "/dev/stdin"
#define RELOAD         "systemctl reload serf.service"

constexpr uint64_t RELOAD_TIMEOUT_NS = 30 * NANOSECONDS_PER_S;

/* --- the installation --- */

static bool find_user(struct setup *setup)
{
    BUFFER(ids, SYSTEM_OUTPUT_SIZE_MAX);
    char *rest;
    setup->has_user = system_capture(FORMATTED("id -u %s && id -g %s", setup->user, setup->user),
                                     SPAN_EMPTY, &ids);
    setup->uid = (uid_t)strtoul(buffer_text(&ids), &rest, 10);
    setup->gid = (gid_t)strtoul(rest, NULL, 10);
    return setup->has_user;
}

static bool inspect_installation(struct setup *setup)
{
    BUFFER(output, SYSTEM_OUTPUT_SIZE_MAX);
    if (!system_succeeds("command -v setpriv"))
        return buffer_refuse(setup->error,
                             "setpriv is not installed; it is in the package util-linux");
    if (!system_succeeds("systemctl list-unit-files serf-drain.service"))
        return buffer_refuse(
            setup->error,
            "the systemd units of cserf are missing; install the package, unpack the archive with "
            "\"sudo tar -C /usr -xf cserf-linux-ARCH.tar.gz\", or run \"sudo make install\"");
    if (!system_capture("systemctl show --property=ExecStart,User serf.service", SPAN_EMPTY,
                        &output))
        return buffer_refuse(setup->error, "systemctl failed: %s", buffer_text(&output));
    buffer_append_u8(&output, '\n');
    struct span unit = buffer_span(&output);
    setup->prefix = span_contains(unit, "path=/usr/bin/serf ") ? "/usr" : "/usr/local";
    /* It runs as root if the package has replaced Debian's serf. */
    setup->user = span_contains(unit, "User=root\n") ? "root" : "_cserf";
    if (!span_contains(unit,
                       FORMATTED("argv[]=%s/bin/serf agent -config-dir=" CONFIG_DIRECTORY " ;",
                                 setup->prefix)) ||
        !span_contains(unit, FORMATTED("User=%s\n", setup->user)))
        return buffer_refuse(
            setup->error,
            "serf.service has been customized; serf setup needs it to run \"serf agent "
            "-config-dir=" CONFIG_DIRECTORY
            "\" from /usr/bin or /usr/local/bin, as _cserf or root. See \"systemctl cat serf\"");
    find_user(setup);
    return true;
}

/* tar syncs nothing. This comes before any change, because after a power cut, an enabled agent could
 * otherwise find its program empty, or run with an empty sandbox. */
static bool sync_installation(struct setup *setup)
{
    static const char *const patterns[] = {
        "bin/serf",
        "lib/systemd/system/serf*",
        "share/cserf",
        "share/doc/cserf",
        "share/man/man[158]/serf*",
        "share/bash-completion/completions/serf",
        "share/fish/vendor_completions.d/serf.fish",
        "share/zsh/*/_serf",
    };
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (!file_sync_matches(FORMATTED("%s/%s", setup->prefix, patterns[i]), setup->error))
            return false;
    return file_sync(STATE_DIRECTORY, setup->error); /* with the key of a setup that was killed */
}

/* These may be just as new, and an empty one would keep the agent or the proxy from starting, or let
 * a deploy succeed without installing anything. They can be on any kind of file system, and are not
 * setup's, so a failure is no error. */
static void sync_users_files(const struct setup_options *options)
{
    file_sync_matches(CONFIG_DIRECTORY "/*.json", IGNORED_ERROR);
    if (options->script)
        file_sync(options->script, IGNORED_ERROR);
    if (options->proxy.certificate) {
        file_sync(options->proxy.certificate, IGNORED_ERROR);
        file_sync(FORMATTED("%s.key", options->proxy.certificate), IGNORED_ERROR);
    }
}

bool installed_agent_create_user(struct setup *setup)
{
    if (!setup->has_user) {
        if (!change_run(&setup->change,
                        "systemd-sysusers --inline 'u _cserf - \"Serf agent\" " STATE_DIRECTORY "'",
                        NULL))
            return false;
        if (!find_user(setup))
            return buffer_refuse(setup->error, "the user _cserf could not be created");
        printf("Created the user _cserf\n");
    }
    return is_directory(STATE_DIRECTORY) ||
           change_run(
               &setup->change,
               FORMATTED("install -d -m 750 -o %u -g %u " STATE_DIRECTORY, setup->uid, setup->gid),
               NULL);
}

static bool run_steps(bool (*steps)(struct setup *setup), struct setup *setup)
{
    if (!change_begin(&setup->change, setup->options->print))
        return false;
    if (!inspect_installation(setup))
        return false;
    if (!setup->options->print) {
        if (!sync_installation(setup))
            return false;
        sync_users_files(setup->options);
    }
    return steps(setup);
}

/* An undo that has failed can leave the new configuration, or none. */
static void warn_about_open_agent(bool has_changed, struct buffer *error)
{
    if (has_changed && access(DEFAULT_FILE, F_OK) == 0)
        buffer_append_text(error, "\nWarning: the agent had neither a key nor a bind address, so "
                                  "any machine could join it. It now listens only on loopback.");
    else if (access(CLUSTER_FILE, F_OK) != 0)
        buffer_append_text(
            error, "\nWarning: the agent has neither a key nor a bind address, so any machine "
                   "can join it while it runs. Until this command succeeds, keep it stopped "
                   "with \"sudo systemctl disable --now serf\".");
}

bool setup_perform(bool (*steps)(struct setup *setup), const struct setup_options *options,
                   struct buffer *error)
{
    struct setup setup = {.options = options,
                          .change = {.error = error},
                          .error = error,
                          .report = {.maximum = SYSTEM_OUTPUT_SIZE_MAX}};
    bool good = run_steps(steps, &setup);
    bool has_changed = change_has_effects(&setup.change);
    good = change_finish(&setup.change, good);
    if (good && !has_changed && !options->print)
        printf("Nothing has changed.\n"); /* playbooks look for these words */
    if (good)
        put_lines(stdout, buffer_span(&setup.report));
    if (!good && setup.is_open)
        warn_about_open_agent(has_changed, error);
    rpc_client_free(setup.client);
    member_list_fini(&setup.members);
    json_decref(setup.check);
    buffer_wipe(&setup.report);
    return good;
}

/* --- the configuration --- */

static void append_file_option(struct buffer *command, const char *path)
{
    buffer_append_text(command, " -config-file='");
    for (const char *c = path; *c; c++)
        buffer_append_span(command, *c == '\'' ? span_text("'\\''") : span_make(c, 1));
    buffer_append_u8(command, '\'');
}

/* Standard input takes the place of `path` in the order of the files. */
static void append_file_options(const struct setup *setup, const char *path, struct buffer *command)
{
    glob_t files = {};
    size_t i = 0;
    glob(CONFIG_DIRECTORY "/*.json", 0, NULL, &files);
    for (; i < files.gl_pathc && strcmp(files.gl_pathv[i], path) < 0; i++)
        if (!change_is_planned(&setup->change, files.gl_pathv[i]))
            append_file_option(command, files.gl_pathv[i]);
    append_file_option(command, STANDARD_INPUT);
    for (; i < files.gl_pathc; i++)
        if (!change_is_planned(&setup->change, files.gl_pathv[i]) &&
            strcmp(files.gl_pathv[i], path) != 0)
            append_file_option(command, files.gl_pathv[i]);
    globfree(&files);
}

static void run_check(struct setup *setup, const char *path, struct span settings)
{
    BUFFER(command, SYSTEM_OUTPUT_SIZE_MAX);
    BUFFER(output, SYSTEM_OUTPUT_SIZE_MAX);
    /* The check opens the agent's state files, which could be links to anything, or pipes. */
    buffer_append_text(&command, "2>/dev/null timeout -s KILL 60 ");
    if (setup->has_user)
        buffer_printf(&command, "setpriv --reuid=%u --regid=%u --init-groups --no-new-privs ",
                      setup->uid, setup->gid);
    buffer_printf(&command, "%s/bin/serf agent -check-config -format=json", setup->prefix);
    append_file_options(setup, path, &command);
    system_capture(buffer_text(&command), settings, &output);
    json_decref(setup->check);
    setup->check = json_tree_parse(buffer_span(&output));
}

static bool refuse_configuration(struct setup *setup, const char *path)
{
    const char *reason = json_string_value(json_object_get(setup->check, "error"));
    if (!reason)
        return buffer_refuse(
            setup->error,
            "\"%s/bin/serf agent -check-config -format=json -config-dir=" CONFIG_DIRECTORY
            "\" gave no result; make sure that serf.service runs this version of cserf",
            setup->prefix);
    if (strstr(reason, TOO_MANY_SERVICES))
        return buffer_refuse(setup->error,
                             "this machine has too many services to publish them all; use another "
                             "machine, or remove one with \"serf setup service -remove NAME\"");
    const char *input = strstr(reason, STANDARD_INPUT);
    buffer_append_text(setup->error, "the agent would reject its configuration: ");
    if (!input)
        return buffer_refuse(setup->error, "%s", reason);
    return buffer_refuse(setup->error, "%.*sthe new %s%s", (int)(input - reason), reason, path,
                         input + strlen(STANDARD_INPUT));
}

bool installed_agent_read(struct setup *setup, const char *omitted)
{
    run_check(setup, omitted, span_text("{}"));
    return json_object_get(setup->check, "settings") || refuse_configuration(setup, omitted);
}

bool installed_agent_try(struct setup *setup, const char *path, struct span settings)
{
    run_check(setup, path, settings);
    return json_is_true(json_object_get(setup->check, "valid")) ||
           refuse_configuration(setup, path);
}

bool installed_agent_check(struct setup *setup, const char *omitted)
{
    for (size_t i = 0; i < setup->change.file_count && !omitted; i++) {
        const struct planned_file *file = &setup->change.files[i];
        if (file->has_copy && file->after.mode && span_ends_with(span_text(file->path), ".json"))
            return installed_agent_try(setup, file->path, buffer_span(&file->after.contents));
    }
    return installed_agent_try(setup, text_or_empty(omitted), span_text("{}"));
}

json_t *installed_agent_setting(const struct setup *setup, const char *key, struct span *origin)
{
    const json_t *setting = json_object_get(json_object_get(setup->check, "settings"), key);
    *origin = span_text(json_string_value(json_object_get(setting, "origin")));
    return origin->size > 0 ? json_incref(json_object_get(setting, "value")) : NULL;
}

bool installed_agent_plan(struct setup *setup, const char *path, const json_t *settings)
{
    BUFFER(text, CHANGE_FILE_SIZE_MAX);
    struct json_writer json = json_writer_make(&text, JSON_STYLE_INDENTED);
    if (settings)
        json_write_tree(&json, settings, JSON_KEYS_AS_PARSED);
    if (!settings || !buffer_append_u8(&text, '\n') || text.failed)
        return buffer_refuse(setup->error,
                             "cannot write the arguments as JSON; they must be UTF-8");
    return change_plan(&setup->change, path, buffer_text(&text), S_IFREG | 0640, setup->gid);
}

/* --- the running agent --- */

bool installed_agent_refresh(struct setup *setup, struct buffer *error)
{
    SCOPED(pair_list_fini) struct pair_list agent = {};
    rpc_client_free(setup->client);
    member_list_fini(&setup->members);
    setup->self = NULL;
    setup->client = rpc_client_open(AGENT_ADDRESS, "", error, IGNORED_ERROR);
    if (!setup->client || !client_read_members(setup->client, &setup->members, error) ||
        !client_read_section(setup->client, "agent", &agent, error))
        return false;
    size_t self = member_list_find(&setup->members, section_find(&agent, "name"));
    if (self == setup->members.count)
        return buffer_refuse(error, "the agent does not list itself");
    setup->self = &setup->members.members[self];
    return true;
}

bool installed_agent_require(struct setup *setup)
{
    BUFFER(reason, CLI_ERROR_SIZE_MAX);
    if (installed_agent_refresh(setup, &reason))
        return true;
    if (default_agent_is_set_up() && !system_succeeds("systemctl is-active serf.service"))
        return buffer_refuse(
            setup->error, "the agent is not running; start it with \"sudo systemctl start serf\"");
    return buffer_refuse(
        setup->error,
        "run \"sudo serf setup cluster\" or \"sudo serf setup join\" first, or \"sudo "
        "systemctl start serf\" if the agent is stopped.\n"
        "An agent that you have configured yourself needs the rpc_addr " AGENT_ADDRESS
        ", and no rpc_auth.\nThe connection failed with: %s",
        buffer_text(&reason));
}

bool installed_agent_has_service(const struct setup *setup, const char *name)
{
    return instance_find(setup->self, name, &(struct service){});
}

/* Returns NULL if the agent does not answer. */
static json_t *fetch_refused_reloads(const struct setup *setup)
{
    const struct rpc_report request = {.name = span_text("refused-reloads")};
    struct rpc_report_response response;
    if (!setup->client || !client_call(setup->client, RPC_REPORT, &request, RPC_ANSWER_TIMEOUT_NS,
                                       &rpc_report_response_structure, &response, IGNORED_ERROR))
        return NULL;
    return json_tree_parse(response.report);
}

static json_int_t count_of(const json_t *refused)
{
    return json_integer_value(json_object_get(refused, "count"));
}

static bool check_not_refused(struct setup *setup, const json_t *before)
{
    SCOPED(json_decrefp) json_t *refused = fetch_refused_reloads(setup);
    if (!before || count_of(refused) <= count_of(before))
        return true;
    buffer_append_text(setup->error, "the agent has refused the change: ");
    buffer_append_readable(setup->error,
                           span_text(json_string_value(json_object_get(refused, "reason"))));
    return false;
}

/* systemctl returns once it has sent the signal, and the agent can still reject the reload. */
bool installed_agent_reload(struct setup *setup, const char *service, bool declared)
{
    SCOPED(json_decrefp) json_t *refused = fetch_refused_reloads(setup);
    if (!change_run(&setup->change, RELOAD, RELOAD))
        return false;
    for (uint64_t deadline = loop_now() + RELOAD_TIMEOUT_NS; change_pause(deadline);) {
        if (!installed_agent_refresh(setup, IGNORED_ERROR))
            continue;
        if (!check_not_refused(setup, refused))
            return false;
        if (!service || installed_agent_has_service(setup, service) == declared)
            return true;
    }
    return buffer_refuse(
        setup->error, "the agent has not applied the change; \"journalctl -u serf\" has its log");
}

struct endpoint gossip_address(const struct rpc_member *member)
{
    struct endpoint endpoint = {};
    endpoint_from_bytes(&endpoint, member->addr, member->port);
    return endpoint;
}
