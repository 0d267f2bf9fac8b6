/* Removes credentials from URLs in text that is about to be logged.
 *
 * Many messages quote a setting, such as the command of a failed event handler, and such a command
 * often contains a URL like postgres://user:password@db/app. Redacting in the log itself covers
 * every message, including those that are added later. */
#ifndef BASE_LOG_REDACT_H
#define BASE_LOG_REDACT_H

#include "buffer.h"

/* What the log shows in place of a secret. */
#define LOG_MASK "********"

/* Returns `text` with the userinfo of each URL (between "://" and "@") replaced by LOG_MASK. An
 * error message may quote part of the URL again, so later copies of that userinfo are replaced too.
 *
 * If there is nothing to replace, the result is `text` itself and nothing is allocated. Otherwise
 * it points into `storage`, which must be empty. If `storage` is too small or memory runs out, the
 * result is cut short but never reveals a secret. */
struct span log_redact_urls(struct span text, struct buffer *storage);

/* Appends `text` with the query of each URL, which often carries a token, replaced by LOG_MASK. */
void log_append_without_queries(struct buffer *out, struct span text);

#endif
