/* A reload has two stages, so that it is atomic. The first validates the new configuration and does
 * everything that can fail. The second commits it. */
#include "reload.h"

#include "json_writer.h"
#include "seed_join.h"
#include "service_checks.h"

#include <stdio.h>

enum { ERROR_SIZE_MAX = 8192 };

static enum failed_output failed_output_of(const struct agent_config *config)
{
    if (!config->hide_failed_query_output)
        return FAILED_OUTPUT_SENT;
    return config->sets_hide_failed_query_output ? FAILED_OUTPUT_HIDDEN : FAILED_OUTPUT_LOGGED;
}

bool handlers_apply_config(struct event_handlers *handlers, const struct agent_config *config,
                           struct buffer *error)
{
    const struct event_handlers_settings settings = {
        .handlers = &config->event_handlers,
        .concurrency = config->handler_concurrency,
        .time_limit = config->handler_timeout,
        .directory = config->handler_dir,
        .failed_output = failed_output_of(config),
    };
    return event_handlers_set(handlers, &settings, error);
}

/* --- validation --- */

static bool validate(const struct agent_config *fresh, struct buffer *error)
{
    if (!agent_config_check(fresh, error))
        return false;
    if (!agent_config_check_word(fresh, "log_level", error))
        return buffer_refuse(error, ". The log level stays as it was");
    return agent_config_check_remaining(fresh, error);
}

/* Applies the difference between two configurations to `tags`. Returns false if memory runs out. */
static bool apply_tag_changes(struct text_map *tags, const struct text_map *before,
                              const struct text_map *after)
{
    for (size_t i = 0; i < before->count; i++) {
        struct span key = span_text(before->pairs[i].key);
        if (!text_map_find(after, key))
            text_map_remove(tags, key);
    }
    for (size_t i = 0; i < after->count; i++) {
        const struct text_pair *tag = &after->pairs[i];
        const char *old_value = text_map_find(before, span_text(tag->key));
        bool has_changed = !old_value || strcmp(old_value, tag->value) != 0;
        if (has_changed && !text_map_set(tags, span_text(tag->key), span_text(tag->value)))
            return false;
    }
    return true;
}

/* A declared service replaces a tag that a client has set, which would otherwise come back when the
 * service is removed, and send traffic to it. */
static void remove_replaced_tags(struct text_map *tags, const struct agent_config *fresh,
                                 const struct checks *checks)
{
    for (size_t i = tags->count; i-- > 0;) {
        struct span key = span_text(tags->pairs[i].key);
        if (service_catalog_owns_tag(checks_catalog(checks), key) &&
            !text_map_find(&fresh->tags, key))
            text_map_remove(tags, key);
    }
}

/* The configured tags must also fit without the changes of clients, or the next start would fail. */
static bool check_tags_fit(const struct reload_targets *targets, const struct agent_config *fresh,
                           const struct checks *checks, const struct text_map *tags,
                           struct buffer *error)
{
    if (targets->config->tags_file)
        return agent_tags_check_fit(targets->tags, nullptr, checks, error);
    if (!agent_tags_check_fit(targets->tags, &fresh->tags, checks, error))
        return false;
    return agent_tags_check_fit(targets->tags, tags, checks, error) ||
           buffer_refuse(error, "; delete some that were set with `serf tags`");
}

/* Fills the empty map `tags` with the user's tags as they are after the reload, and checks that they
 * fit together with those of the new checks. What clients have set or deleted stays so, unless the
 * configuration has changed the same tag. With a tags file, `tags` is not used. */
static bool prepare_tags(const struct reload_targets *targets, const struct agent_config *fresh,
                         const struct checks *checks, struct text_map *tags, struct buffer *error)
{
    if (fresh->tags.count > 0 && (targets->config->tags_file || fresh->tags_file))
        return buffer_refuse(
            error, "Failed to update tags: Tags config not allowed while using tag files");
    if (!text_map_copy(tags, &targets->tags->own) ||
        !apply_tag_changes(tags, &targets->config->tags, &fresh->tags))
        return buffer_refuse(error, "Failed to update tags: out of memory");
    remove_replaced_tags(tags, fresh, checks);
    if (check_tags_fit(targets, fresh, checks, tags, error))
        return true;
    targets->refused->count++;
    snprintf(targets->refused->reason, sizeof targets->refused->reason, "%s", buffer_text(error));
    return buffer_introduce(error, 0, "Failed to update tags: ");
}

static void free_unused_checks(struct checks **checks)
{
    checks_free(*checks);
}

/* --- commit --- */

/* The new tags are in effect by now. This fails only if their broadcast timed out. */
static void on_tags_broadcast(void *log, bool ok, uint32_t count, struct span error)
{
    (void)count;
    if (!ok)
        agent_log_alarm(log, LOG_LEVEL_ERR, "Failed to update tags: %.*s", SPAN_PRINT(error));
}

static bool key_differs(const char *name, const struct agent_config *a,
                        const struct agent_config *b)
{
    return agent_config_differs(agent_config_key(name), a, b);
}

/* Restarts the background join, but only if one of its settings has changed. */
static void apply_retry_join(const struct reload_targets *targets, const struct agent_config *fresh)
{
    const struct agent_config *config = targets->config;
    if (!key_differs("retry_join", config, fresh) &&
        !key_differs("retry_interval", config, fresh) &&
        !key_differs("retry_max_attempts", config, fresh) &&
        !key_differs("retry_watch", config, fresh))
        return;
    if (fresh->retry_join.count > 0)
        agent_log_printf(targets->log, LOG_LEVEL_INFO,
                         "agent: retry_join has changed: asking its %zu addresses",
                         fresh->retry_join.count);
    else if (config->retry_join.count > 0)
        agent_log_printf(targets->log, LOG_LEVEL_INFO,
                         "agent: retry_join has changed: no address is asked any more");
    seed_join_in_background(targets->node, targets->log, fresh, config->replay_on_join);
}

static void report_keys_that_need_restart(const struct reload_targets *targets,
                                          const struct agent_config *fresh)
{
    BUFFER(names, 2048);
    text_list_fini(targets->awaiting_restart);
    for (size_t i = 0; i < config_key_count; i++) {
        const struct config_key *key = &config_keys[i];
        if (key->reload != RELOAD_RESTART || !agent_config_differs(key, targets->config, fresh))
            continue;
        buffer_printf(&names, "%s%s", names.size > 0 ? ", " : "", key->name);
        text_list_append(targets->awaiting_restart, span_text(key->name));
    }
    if (names.size > 0)
        agent_log_printf(targets->log, LOG_LEVEL_WARN,
                         "agent: changed in the configuration, but only a restart applies: %s",
                         buffer_text(&names));
}

static bool apply(const struct reload_targets *targets, struct agent_config *fresh,
                  struct buffer *error)
{
    SCOPED(text_map_fini) struct text_map tags = {};
    if (!validate(fresh, error))
        return false;
    SCOPED(free_unused_checks)
    struct checks *checks = targets->new_checks(targets->context, fresh, error);
    if (!checks || !prepare_tags(targets, fresh, checks, &tags, error))
        return false;
    /* This is the only change that can fail, so it comes first. */
    if (!handlers_apply_config(targets->handlers, fresh, error))
        return buffer_introduce(error, 0, "Failed to replace the event handlers: ");
    agent_config_notices(fresh, config_notice_to_log, targets->log);
    agent_log_set_level(targets->log, (enum log_level)agent_config_word(fresh, "log_level"));
    checks_take_over(checks, *targets->checks);
    targets->tags->checks = *targets->checks = checks;
    checks = NULL;
    if (!targets->config->tags_file && !text_map_equal(&targets->tags->own, &tags))
        agent_tags_replace(targets->tags, &tags, on_tags_broadcast, targets->log);
    else
        agent_tags_refresh(targets->tags);
    apply_retry_join(targets, fresh);
    report_keys_that_need_restart(targets, fresh);
    restart_check_run(targets->restart_check, fresh);
    agent_config_exchange_applied(targets->config, fresh);
    return true;
}

void reload_configuration(const struct reload_targets *targets, int argc, char **argv)
{
    struct agent_config fresh;
    BUFFER(error, ERROR_SIZE_MAX);
    agent_log_notice(targets->log, "Reloading configuration...");
    bool loaded = agent_config_load(&fresh, argc, argv, &error) == CONFIG_OK;
    if (!loaded || !apply(targets, &fresh, &error)) {
        agent_log_alarm(targets->log, LOG_LEVEL_ERR, "%s", buffer_text(&error));
        agent_log_alarm(targets->log, LOG_LEVEL_ERR,
                        "Failed to reload configs: the old ones stay in use");
        restart_check_run(targets->restart_check, targets->config);
    }
    if (loaded)
        agent_config_fini(&fresh);
}

void refused_reloads_write(const struct refused_reloads *refused, struct buffer *out)
{
    struct json_writer json = json_writer_make(out, JSON_STYLE_COMPACT);
    json_begin_object(&json);
    json_field_uint(&json, "count", refused->count);
    json_field_text(&json, "reason", refused->reason);
    json_end_object(&json);
    buffer_append_u8(out, '\n');
}
