/* Parses the two ways to configure event handlers: a string for each, or a directory of scripts
 * (docs/events.md). */
#ifndef CONFIG_HANDLER_SPEC_H
#define CONFIG_HANDLER_SPEC_H

#include "config.h"
#include "event_filter.h"

#define HANDLER_SHELL "/bin/sh" /* runs the scripts */

enum {
    HANDLER_FILTERS_MAX = 256, /* of one handler */
    HANDLER_DIR_SCRIPTS_MAX = 1024,
};

/* A parsed handler such as "member-join,user:deploy=script". The string is split at its first "=".
 * If the list of events is missing or empty, the script runs for every event. */
struct handler_spec {
    char *text; /* owned; the filters borrow from it */
    const char *script;
    struct event_filters filters; /* the script runs once for each that matches */
};

/* On success, the caller calls handler_spec_fini. On failure, `error` gets the text that follows
 * "Invalid event script: ", such as "Event 'bogus' invoking 'script'". */
bool handler_spec_parse(struct handler_spec *spec, const char *text, struct buffer *error);
void handler_spec_fini(struct handler_spec *spec);

/* Returns where a second handler seems to start inside the script, as in "/a.sh,member-leave=/b.sh"
 * or "/a.sh,/b.sh", or NULL. This is only for a warning; the text remains part of the script. */
const char *handler_spec_next(const struct handler_spec *spec);

/* Appends a handler for each script in the directory, sorted by name. A script is named after its
 * event, such as member-failed, user-deploy or query-uptime. The names "user" and "query" match all
 * events of that type, and "all" matches everything.
 *
 * Hidden files are ignored. So are backup files of editors and package managers, with a warning to
 * `notice`, which may be NULL. If the directory cannot be read or contains anything else, this
 * appends nothing and returns false, and `error` names the file, the problem and the fix. */
bool handler_dir_read(const char *path, struct text_list *handlers, config_notice *notice,
                      void *context, struct buffer *error);

#endif
