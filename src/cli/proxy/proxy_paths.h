/* The units and files of the proxy for the service `name`. The units in packaging/ have the same paths. */
#ifndef CLI_PROXY_PATHS_H
#define CLI_PROXY_PATHS_H

#include "installed_agent.h"

#define PROXY_UNIT(name)  FORMATTED("serf-proxy@%s.service", name)
#define RENDER_UNIT(name) FORMATTED("serf-proxy-render@%s.service", name)

#define PROXY_SERVICE_FILE(name)      FORMATTED(CONFIG_DIRECTORY "/proxy-%s.json", name)
#define PROXY_OPTIONS_FILE(name)      FORMATTED(CONFIG_DIRECTORY "/proxy-%s.conf", name)
#define PROXY_OWN_TEMPLATE_FILE(name) FORMATTED(CONFIG_DIRECTORY "/proxy-%s.tmpl", name)

#define PROXY_CONFIG_FILE(name)            FORMATTED("/var/lib/serf-proxy/%s.cfg", name)
#define PROXY_RELOAD_MARK(name)            FORMATTED("/var/lib/serf-proxy/.%s.cfg.serf-run", name)
#define PROXY_PROBES_FILE(directory, name) FORMATTED("%s/proxy-%s.probes", directory, name)

/* These stand in for the first two while the disk cannot be written (disk_fallback.h). */
#define PROXY_CONFIG_COPY(name)      FORMATTED("/run/serf-proxy-render/%s.cfg", name)
#define PROXY_RELOAD_MARK_COPY(name) FORMATTED("/run/serf-proxy-render/.%s.cfg.serf-run", name)

/* systemd removes these when their units stop. */
#define PROXY_DIRECTORY(name)      FORMATTED("/run/serf-proxy/%s", name)
#define PROXY_STATS_SOCKET(name)   FORMATTED("/run/serf-proxy/%s/stats.sock", name)
#define RENDER_DIRECTORY(name)     FORMATTED("/run/serf-proxy-render/%s", name)
#define RENDER_STATUS_FILE(name)   FORMATTED("/run/serf-proxy-render/%s/status", name)
#define RENDER_TEMPLATE_FILE(name) FORMATTED("/run/serf-proxy-render/%s/template", name)

/* The renderer's -checksum, which begins the last line of PROXY_CONFIG_FILE. */
#define PROXY_CHECKSUM_KEYWORD "description"

#endif
