/* Compares the versions file with the tags of a cluster's members, and empties the file of cron
 * records (see foreign_stamps.h). */
#include "foreign_stamps.h"

#include "cron_protocol.h"
#include "deploy_stamp.h"
#include "json_tree.h"
#include "json_writer.h"
#include "message.h"
#include "saved_text.h"
#include "stream.h"

static bool is_published(struct span cluster, struct span service, uint64_t stamp)
{
    struct push_pull_reader members;
    if (stamp == 0 || cluster.size == 0 || !push_pull_open(&members, cluster))
        return false;
    for (struct push_node_state member; push_pull_next(&members, &member);) {
        const struct member_health health = member_health_of_meta(true, false, member.meta);
        struct service instance;
        if (member_health_find_service(&health, service, &instance) &&
            published_release_of(&health, instance.name).tag.stamp == stamp)
            return true;
    }
    return false;
}

static bool belongs_to_cluster(const json_t *entries, const char *key, struct span cluster)
{
    const char *colon = strchr(key, ':'), *service = colon ? colon + 1 : key;
    if (!service_name_is_valid(span_text(service)))
        return false;
    const json_t *stamp = json_object_get(entries, FORMATTED(STAMP_KEY_PREFIX "%s", service));
    return is_published(cluster, span_text(service),
                        stamp_tag_parse(span_text(json_string_value(stamp))).stamp);
}

/* Writes the entries that stay, and returns whether those are all. A file that cannot be parsed, or a
 * symbolic link, which root must not follow, keeps none. */
static bool filter_entries(struct file_state *file, struct span cluster, struct buffer *out)
{
    SCOPED(json_decrefp) json_t *entries = NULL;
    if (S_ISREG(file->mode) && saved_text_accept(&file->contents, IGNORED_ERROR))
        entries = json_tree_parse(buffer_span(&file->contents));
    struct json_writer json = json_writer_make(out, JSON_STYLE_INDENTED);
    bool keeps_all = json_is_object(entries);
    json_begin_object(&json);
    for (void *at = json_object_iter(entries); at; at = json_object_iter_next(entries, at)) {
        const char *key = json_object_iter_key(at);
        if (belongs_to_cluster(entries, key, cluster))
            json_field_text(&json, key, json_string_value(json_object_iter_value(at)));
        else
            keeps_all = false;
    }
    json_end_object(&json);
    buffer_append_u8(out, '\n');
    return keeps_all;
}

/* Anywhere else, the agent's user might replace a directory of the path with a symbolic link. */
static bool is_safe_to_write(const char *path)
{
    struct span name;
    return span_cut_start(span_text(path), STATE_DIRECTORY "/", &name) && !span_contains(name, "/");
}

/* `setting` is the path of a snapshot or a tags file, or NULL. */
static bool plan_file(struct setup *setup, const json_t *setting, enum foreign_file kind,
                      struct span cluster)
{
    bool is_cron = kind == FOREIGN_CRON_RECORDS;
    SCOPED(file_state_fini) struct file_state file = {};
    BUFFER(name, CHANGE_FILE_SIZE_MAX);
    BUFFER(kept, CHANGE_FILE_SIZE_MAX);
    if (json_string_length(setting) == 0)
        return true;
    if (!buffer_printf(&name, "%s%s", json_string_value(setting),
                       is_cron ? CRON_FILE_SUFFIX : VERSIONS_FILE_SUFFIX))
        return buffer_refuse(setup->error, "out of memory");
    const char *path = buffer_text(&name);
    if (!file_state_read(path, &file, setup->error))
        return false;
    if (!(S_ISREG(file.mode) || S_ISLNK(file.mode)) || change_is_planned(&setup->change, path))
        return true;
    if (is_cron ? S_ISREG(file.mode) && file.contents.size == 0
                : filter_entries(&file, cluster, &kept))
        return true;
    if (!is_safe_to_write(path))
        return buffer_refuse(
            setup->error,
            "%s records %s; stop the agent, delete that file, and repeat this command", path,
            is_cron ? "cron jobs that may be those of another cluster"
                    : "deploys that this cluster does not know, which could make "
                      "its instances outdated");
    /* A removal would be applied after the new key, and a power cut could come between the two. */
    if (!change_plan_unrecorded(&setup->change, path, buffer_text(&kept), S_IFREG | 0600,
                                setup->uid, setup->gid))
        return false;
    change_restore_last(&setup->change, path);
    return true;
}

bool foreign_stamps_plan_removal(struct setup *setup, const json_t *settings,
                                 enum foreign_file kind, struct span cluster)
{
    static const char *const names[] = {"snapshot_path", "tags_file"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        SCOPED(json_decrefp) json_t *own = installed_agent_setting(setup, names[i], &SPAN_EMPTY);
        if (!plan_file(setup, json_object_get(settings, names[i]), kind, cluster))
            return false;
        if (!plan_file(setup, own, kind, cluster))
            return false;
    }
    return true;
}
