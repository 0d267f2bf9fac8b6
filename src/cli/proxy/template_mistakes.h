/* Finds the mistakes in a user's template that HAProxy accepts, but that break the site.
 *
 * Only `serf setup proxy` applies these rules. The units do not, so an upgrade never stops a proxy. */
#ifndef CLI_TEMPLATE_MISTAKES_H
#define CLI_TEMPLATE_MISTAKES_H

#include "buffer.h"

/* Returns false, with the reason and the fix in `error`, if the template is a rendered configuration,
 * or if HAProxy's workers could not connect to the shipped relay. It may run `id`. */
bool template_check_mistakes(struct span template, struct buffer *error);

/* Returns whether HAProxy gets any servers from discovery, through a block or through DNS. */
bool template_follows_discovery(struct span template);

/* Returns whether a reload cannot take HAProxy from its `configuration` to the template. A reload
 * inherits the Unix sockets, so the relay keeps its owner, and of two stats sockets at one path, the
 * wrong one can survive. */
bool template_needs_restart(struct span template, struct span configuration);

#endif
