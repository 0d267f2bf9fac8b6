/* SIGHUP: flags and files are read again from scratch (docs/install.md). The keys whose
 * row says so are applied (of handler_dir the scripts that are there at present). For every other
 * key that changed, a log line says that it waits for a restart, since an operator who sees
 * "Reloading" believes it is done. With a tags file the tags are the file's business, and a reload
 * leaves them alone. */
#include "agent_state.h"

void agent_print_notice(void *context, const char *text)
{
    agent_log_alarm(context, LOG_LEVEL_WARN, "%s", text);
}

static void tags_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct agent *agent = context;
    (void)count;
    if (!ok)
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "Failed to update tags: %.*s",
                        SPAN_PRINT(error));
}

/* Builds the tags that `fresh` asks for, including the results of health checks. `tags` must be
 * empty, and stays so if a tags file is in use. */
static bool prepare_tags(struct agent *agent, const struct agent_config *fresh,
                         struct text_map *tags, struct buffer *error)
{
    BUFFER(meta, META_SIZE_MAX);
    if (fresh->tags.count > 0 && (agent->config.tags_file || fresh->tags_file))
        return buffer_refuse(
            error, "Failed to update tags: Tags config not allowed while using tag files");
    if (agent->config.tags_file)
        return true;
    if (!text_map_copy(tags, &fresh->tags) || !checks_add_tags(agent->checks, tags))
        return buffer_refuse(error, "Failed to update tags: out of memory");
    return agent_tags_encode(agent, tags, &meta) ||
           buffer_refuse(
               error, "Failed to update tags: Encoded length of tags exceeds limit of 512 bytes");
}

static bool check(const struct agent_config *fresh, struct buffer *error)
{
    if (!agent_config_check(fresh, error))
        return false;
    if (!agent_config_check_word(fresh, "log_level", error))
        return buffer_refuse(error, ". The log level stays as it was");
    return agent_config_check_remaining(fresh, error) && checks_validate(&fresh->checks, error);
}

/* The only change that can fail. If it does, the old handlers stay. */
static bool replace_handlers(struct agent *agent, const struct agent_config *fresh,
                             struct buffer *error)
{
    struct event_handlers_settings settings = {&fresh->event_handlers, fresh->handler_concurrency,
                                               fresh->handler_timeout, fresh->handler_dir,
                                               fresh->hide_failed_query_output};
    return event_handlers_set(agent->handlers, &settings, error) ||
           buffer_introduce(error, 0, "Failed to replace the event handlers: ");
}

static bool key_differs(const char *name, const struct agent_config *a,
                        const struct agent_config *b)
{
    return agent_config_differs(agent_config_key(name), a, b);
}

/* Addresses that did not change are not joined again. */
static void apply_retry_join(struct agent *agent, const struct agent_config *fresh)
{
    const struct agent_config *config = &agent->config;
    if (!key_differs("retry_join", config, fresh) &&
        !key_differs("retry_interval", config, fresh) &&
        !key_differs("retry_max_attempts", config, fresh) &&
        !key_differs("retry_watch", config, fresh))
        return;
    if (fresh->retry_join.count > 0)
        agent_log_printf(agent->log, LOG_LEVEL_INFO,
                         "agent: retry_join has changed: asking its %zu addresses",
                         fresh->retry_join.count);
    else if (config->retry_join.count > 0)
        agent_log_printf(agent->log, LOG_LEVEL_INFO,
                         "agent: retry_join has changed: no address is asked any more");
    agent_retry_join(agent, fresh);
}

static void name_what_waits(struct agent *agent, const struct agent_config *fresh)
{
    BUFFER(names, 2048);
    for (size_t i = 0; i < config_key_count; i++)
        if (config_keys[i].reload == RELOAD_RESTART &&
            agent_config_differs(&config_keys[i], &agent->config, fresh))
            buffer_printf(&names, "%s%s", names.size > 0 ? ", " : "", config_keys[i].name);
    if (names.size > 0)
        agent_log_printf(agent->log, LOG_LEVEL_WARN,
                         "agent: changed in the configuration, but only a restart applies: %s",
                         buffer_text(&names));
}

/* Applies all of `fresh` or nothing. Everything that can fail comes before the first change. */
static bool apply(struct agent *agent, struct agent_config *fresh, struct buffer *error)
{
    SCOPED(text_map_fini) struct text_map tags = {0};
    if (!check(fresh, error) || !prepare_tags(agent, fresh, &tags, error) ||
        !replace_handlers(agent, fresh, error))
        return false;
    agent_config_notices(fresh, agent_print_notice, agent->log);
    agent_log_set_level(agent->log, (enum log_level)agent_config_word(fresh, "log_level"));
    if (!agent->config.tags_file && !text_map_equal(&agent->tags, &tags))
        agent_tags_replace(agent, &tags, tags_done, agent);
    apply_retry_join(agent, fresh);
    name_what_waits(agent, fresh);
    agent_config_exchange_applied(&agent->config, fresh);
    return true;
}

void agent_reload(struct agent *agent)
{
    struct agent_config fresh;
    BUFFER(error, 8192);
    agent_log_notice(agent->log, "Reloading configuration...");
    bool loaded = agent_config_load(&fresh, agent->argc, agent->argv, &error) == CONFIG_OK;
    if (!loaded || !apply(agent, &fresh, &error)) {
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "%s", buffer_text(&error));
        agent_log_alarm(agent->log, LOG_LEVEL_ERR,
                        "Failed to reload configs: the old ones stay in use");
    }
    if (loaded)
        agent_config_fini(&fresh);
}
