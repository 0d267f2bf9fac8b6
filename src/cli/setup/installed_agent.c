/* Inspects serf.service and talks to its agent (see installed_agent.h). */
#include "installed_agent.h"

#include "files.h"
#include "json_output.h"
#include "words.h"

#include <glob.h>
#include <stdlib.h>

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
        return buffer_refuse(setup->error, "the systemd units of cserf are missing; install the "
                                           "package, or run \"sudo make install\"");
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

bool setup_perform(bool (*steps)(struct setup *setup), const struct setup_options *options,
                   struct buffer *error)
{
    struct setup setup = {.options = options,
                          .change = {.error = error},
                          .error = error,
                          .settings = {.maximum = SYSTEM_OUTPUT_SIZE_MAX},
                          .report = {.maximum = SYSTEM_OUTPUT_SIZE_MAX}};
    bool good = change_finish(&setup.change, change_begin(&setup.change, options->print) &&
                                                 inspect_installation(&setup) && steps(&setup));
    if (good)
        put_lines(stdout, buffer_span(&setup.report));
    rpc_client_free(setup.client);
    member_list_fini(&setup.members);
    buffer_fini(&setup.settings);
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

bool installed_agent_check(struct setup *setup, const char *omitted)
{
    BUFFER(command, SYSTEM_OUTPUT_SIZE_MAX);
    struct span planned = span_text("{}");
    glob_t files = {0};
    for (size_t i = 0; i < setup->change.file_count; i++) {
        const struct planned_file *file = &setup->change.files[i];
        if (file->has_copy && file->after.mode && span_ends_with(span_text(file->path), ".json") &&
            !omitted)
            planned = buffer_span(&file->after.contents);
    }
    /* The check opens the agent's state files, which could be links to anything, or pipes. */
    buffer_append_text(&command, "timeout -s KILL 60 ");
    if (setup->has_user)
        buffer_printf(&command, "setpriv --reuid=%u --regid=%u --init-groups --no-new-privs ",
                      setup->uid, setup->gid);
    buffer_printf(&command, "%s/bin/serf agent -check-config", setup->prefix);
    glob(CONFIG_DIRECTORY "/*.json", 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++)
        if (!change_is_planned(&setup->change, files.gl_pathv[i]) &&
            strcmp(files.gl_pathv[i], text_or_empty(omitted)) != 0)
            append_file_option(&command, files.gl_pathv[i]);
    globfree(&files);
    append_file_option(&command, "/dev/stdin");
    buffer_reset(&setup->settings);
    if (system_capture(buffer_text(&command), planned, &setup->settings))
        return true;
    const char *reason = buffer_text(&setup->settings);
    for (const char *next; (next = strstr(reason, "==> "));)
        reason = next + strlen("==> ");
    const char *origin = strstr(reason, "; from: services in /dev/stdin");
    return buffer_refuse(setup->error, "the agent would reject its configuration: %.*s",
                         (int)(origin ? (size_t)(origin - reason) : strlen(reason)), reason);
}

json_t *installed_agent_setting(const struct setup *setup, const char *key, struct span *origin)
{
    json_error_t end;
    for (struct span text = buffer_span(&setup->settings), line; take_line(&text, &line);) {
        if (!span_equal_text(take_word(&line), key) || span_ends_with(line, " default"))
            continue;
        json_t *value = json_loadb((const char *)line.data, line.size,
                                   JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, &end);
        *origin = span_trim(span_from(line, (size_t)end.position), " ");
        return value;
    }
    return NULL;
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
    SCOPED(pair_list_fini) struct pair_list agent = {0};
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
    return installed_agent_refresh(setup, &reason) ||
           buffer_refuse(
               setup->error,
               "run \"sudo serf setup cluster\" or \"sudo serf setup join\" first, or start the "
               "agent if it is stopped.\n"
               "An agent that you have configured yourself needs the rpc_addr " AGENT_ADDRESS
               ", and no rpc_auth.\nThe connection failed with: %s",
               buffer_text(&reason));
}

struct endpoint gossip_address(const struct rpc_member *member)
{
    struct endpoint endpoint = {0};
    endpoint_from_bytes(&endpoint, member->addr, member->port);
    return endpoint;
}
