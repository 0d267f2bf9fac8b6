/* Typed access to the fields of a service or a check in the configuration. A missing or null field
 * leaves the result unchanged. Errors name the field and never quote a string, which may be
 * secret. */
#ifndef CHECKS_SPEC_FIELDS_H
#define CHECKS_SPEC_FIELDS_H

#include "json_reader.h"

/* Returns the last field of this name, in any case, or NULL. */
const struct json_value *spec_field(const struct json_value *object, const char *name);

/* Rejects a field that is not in `known`, a NULL-terminated list. */
bool spec_check_names(const struct json_value *object, const char *const *known,
                      struct buffer *error);

/* `*text` points into the document. */
bool spec_read_text(const struct json_value *object, const char *name, const char **text,
                    struct buffer *error);
bool spec_read_bool(const struct json_value *object, const char *name, bool *value,
                    struct buffer *error);
/* Reads a whole number from 1 to `largest`. */
bool spec_read_number(const struct json_value *object, const char *name, uint16_t largest,
                      uint16_t *number, struct buffer *error);
/* Reads a duration from 100 ms to an hour. */
bool spec_read_duration(const struct json_value *object, const char *name, uint64_t *nanoseconds,
                        struct buffer *error);

#endif
