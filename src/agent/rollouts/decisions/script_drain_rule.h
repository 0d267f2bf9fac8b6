/* The decisions of script_drains.h: what becomes of a service's drain, given whether its release
 * script is running. The agent *adopts* a drain that no handler will end. */
#ifndef AGENT_SCRIPT_DRAIN_RULE_H
#define AGENT_SCRIPT_DRAIN_RULE_H

enum drain_event {
    DRAIN_AGENT_STARTS,
    DRAIN_END_REQUESTED, /* by a handler or an operator */
    DRAIN_POLLED,        /* only while it is adopted */
};

/* The service's maintenance. */
enum drain_entry { DRAIN_ENTRY_NONE, DRAIN_ENTRY_TEMPORARY, DRAIN_ENTRY_OF_OPERATOR };

enum drain_step {
    DRAIN_IGNORE,  /* leave the maintenance as it is, and stop polling */
    DRAIN_WAIT,    /* poll again */
    DRAIN_ADOPT,   /* drain the service unless an operator has, and poll; a request fails */
    DRAIN_REPLACE, /* end the operator's maintenance, and adopt a drain in its place */
    DRAIN_END,     /* end the maintenance, and stop polling */
};

static inline enum drain_step script_drain_step(enum drain_event event, enum drain_entry entry,
                                                bool script_is_running)
{
    if (event == DRAIN_AGENT_STARTS)
        return script_is_running ? DRAIN_ADOPT : DRAIN_IGNORE;
    if (event == DRAIN_POLLED && script_is_running)
        return DRAIN_WAIT;
    if (event == DRAIN_POLLED) /* An operator's maintenance may have replaced the drain. */
        return entry == DRAIN_ENTRY_TEMPORARY ? DRAIN_END : DRAIN_IGNORE;
    if (entry == DRAIN_ENTRY_NONE)
        return DRAIN_IGNORE;
    if (!script_is_running)
        return DRAIN_END;
    return entry == DRAIN_ENTRY_TEMPORARY ? DRAIN_ADOPT : DRAIN_REPLACE;
}

#endif
