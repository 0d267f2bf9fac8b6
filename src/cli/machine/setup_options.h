/* The options of `serf setup`, and its subcommands. */
#ifndef CLI_SETUP_OPTIONS_H
#define CLI_SETUP_OPTIONS_H

#include "buffer.h"
#include "endpoint.h"
#include "text_map.h"
#include "time_units.h"

/* A deploy drains an instance for at least the first, and by default for at most the second. */
#define DEPLOY_DRAIN_MIN_NS     ((int64_t)(5 * NANOSECONDS_PER_S))
#define DEPLOY_DRAIN_DEFAULT_NS ((int64_t)(30 * NANOSECONDS_PER_S))

/* The options of `serf setup proxy`, from which its configuration is generated. */
struct proxy_spec {
    const char *service;      /* a valid name, in lower case */
    struct endpoint listen;   /* has a port; without an address, it means all addresses */
    const char *certificate;  /* an absolute path that needs no quoting, or NULL */
    const char *own_template; /* likewise; it replaces the shipped template */
    struct text_list trust;   /* the values of -trust, as they were typed */
    bool sticky;
    bool tcp;
};

/* Every value has been validated, except for `user`, `bind`, `seeds` and `check`. What was not given is NULL or 0. */
struct setup_options {
    const char *name;     /* of the service, in lower case */
    const char *argument; /* the second one: a check, or a version */
    const char *user;     /* for access */
    const char *bind;
    const char *seeds;
    const char *script; /* an absolute path that needs no quoting */
    int64_t port;
    struct text_list headers; /* of the check, as they were typed */
    bool strict, has_strict;  /* -strict=false differs from no option */
    bool catch_up;
    int64_t drain, timeout, wait; /* nanoseconds; these three have defaults */
    struct proxy_spec proxy;
    bool remove;
    bool print; /* change nothing */
};

/* A subcommand returns false with the reason in `error`, or with an empty `error` if it has already
 * printed the reason. */
typedef bool setup_subcommand(const struct setup_options *options, struct buffer *error);

/* These are for people. */
setup_subcommand setup_cluster, setup_token; /* setup_cluster.c */
setup_subcommand setup_join;                 /* setup_join.c */
setup_subcommand setup_service;              /* setup_service.c */
setup_subcommand setup_access;               /* setup_access.c */
setup_subcommand setup_proxy;                /* setup_proxy.c */

/* The agent and the shipped units run these. The files that setup has written refer to handle-deploy
 * and check-proxy, so later releases must keep them. */
setup_subcommand deploy_handle;                           /* deploy_handler.c */
setup_subcommand deploy_request, deploy_serve;            /* deploy_socket.c */
setup_subcommand shutdown_drain_finish;                   /* shutdown_drain.c */
setup_subcommand catch_up_unit_run;                       /* catch_up_unit.c */
setup_subcommand proxy_check;                             /* proxy_health.c */
setup_subcommand proxy_prepare, proxy_reload, proxy_sync; /* proxy_units.c */

#endif
