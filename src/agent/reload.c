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

static bool load_again(struct agent *agent, struct agent_config *fresh)
{
    BUFFER(error, 8192);
    enum config_status status = agent_config_load(fresh, agent->argc, agent->argv, &error);
    bool good = status == CONFIG_OK;
    if (good && !agent_config_check(fresh, &error)) {
        agent_config_fini(fresh);
        good = false;
    }
    if (!good) {
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "%s", buffer_text(&error));
        agent_log_alarm(agent->log, LOG_LEVEL_ERR,
                        "Failed to reload configs: the old ones stay in use");
    }
    return good;
}

static void apply_log_level(struct agent *agent, const struct agent_config *fresh)
{
    BUFFER(error, 256);
    if (agent_config_check_word(fresh, "log_level", &error))
        agent_log_set_level(agent->log, (enum log_level)agent_config_word(fresh, "log_level"));
    else
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "%s. The log level stays as it was",
                        buffer_text(&error));
}

static void apply_handlers(struct agent *agent, const struct agent_config *fresh)
{
    struct event_handlers_settings settings = {&fresh->event_handlers, fresh->handler_concurrency,
                                               fresh->handler_timeout, fresh->handler_dir,
                                               fresh->hide_failed_query_output};
    BUFFER(error, 256);
    if (!event_handlers_set(agent->handlers, &settings, &error))
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "Failed to replace the event handlers: %s",
                        buffer_text(&error));
}

static void tags_done(void *context, bool ok, uint32_t count, struct span error)
{
    struct agent *agent = context;
    (void)count;
    if (!ok)
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "Failed to update tags: %.*s",
                        SPAN_PRINT(error));
}

static void apply_tags(struct agent *agent, const struct agent_config *fresh)
{
    struct text_map tags;
    if (agent->config.tags_file) {
        if (fresh->tags.count > 0)
            agent_log_alarm(agent->log, LOG_LEVEL_ERR,
                            "Failed to update tags: Tags config not allowed while "
                            "using tag files");
        return;
    }
    if (!text_map_copy(&tags, &fresh->tags) || !checks_add_tags(agent->checks, &tags))
        agent_log_alarm(agent->log, LOG_LEVEL_ERR, "Failed to update tags: out of memory");
    else if (!text_map_equal(&agent->tags, &tags))
        agent_tags_replace(agent, &tags, tags_done, agent); /* which takes them over */
    text_map_fini(&tags);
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

void agent_reload(struct agent *agent)
{
    struct agent_config fresh;
    agent_log_notice(agent->log, "Reloading configuration...");
    if (!load_again(agent, &fresh))
        return;
    agent_config_notices(&fresh, agent_print_notice, agent->log);
    apply_log_level(agent, &fresh);
    apply_handlers(agent, &fresh);
    apply_tags(agent, &fresh);
    apply_retry_join(agent, &fresh);
    name_what_waits(agent, &fresh);
    agent_config_exchange_applied(&agent->config, &fresh);
    agent_config_fini(&fresh);
}
