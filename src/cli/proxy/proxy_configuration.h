/* The current configuration of the proxy `name`: PROXY_CONFIG_FILE, or its copy in memory while that
 * file cannot be written (disk_fallback.h). */
#ifndef CLI_PROXY_CONFIGURATION_H
#define CLI_PROXY_CONFIGURATION_H

#include "disk_fallback.h"

struct disk_fallback proxy_fallback(const char *name);

/* Returns its path, in a temporary that lives until the end of the enclosing block. */
#define PROXY_CURRENT_CONFIGURATION(name) proxy_configuration_path(name, (char[PATH_MAX]){})
const char *proxy_configuration_path(const char *name, char path[PATH_MAX]);

/* Makes sure that the HAProxy with this master process will read it at its next reload. The caller may
 * end up in that process's mount namespace. Returns false with the reason in `error`. */
bool proxy_configuration_offer(const char *name, pid_t master, struct buffer *error);

#endif
