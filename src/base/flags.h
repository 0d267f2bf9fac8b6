/* Command-line flags with the syntax of Go's flag package, as in Serf (agent specification, 1.2):
 * -name, --name, -name=value and, except for booleans, -name value. Parsing stops at "--" or at the
 * first argument that does not begin with "-". */
#ifndef BASE_FLAGS_H
#define BASE_FLAGS_H

#include "buffer.h"
#include "text_map.h"

/* The comments give the type that `value` in struct flag points to. */
enum flag_type {
    FLAG_BOOL,     /* bool * */
    FLAG_STRING,   /* const char **: borrowed from argv */
    FLAG_INTEGER,  /* int64_t *: decimal, or hexadecimal and octal as in C */
    FLAG_DURATION, /* int64_t *: nanoseconds */
    FLAG_LIST,     /* struct text_list *: each use of the flag appends a value */
};

/* Parses a boolean like Go's ParseBool ("true", "0" and so on). For any other text, returns false
 * and sets `*value` to false. */
bool flag_read_bool(struct span text, bool *value);

struct flag {
    const char *name;
    enum flag_type type;
    void *value;
    bool *given; /* set when the flag appears; may be NULL */
};

/* Parses the flags that follow argv[0], and returns the index of the first positional argument. On
 * failure, returns -1 with a one-line message in `error`, such as "flag provided but not defined:
 * -detaled; did you mean -detailed?" or "flag needs an argument: -rpc-addr". */
int flags_parse(const struct flag *flags, size_t flag_count, int argc, char **argv,
                struct buffer *error);

/* Returns the first positional argument that names a known flag, or NULL if there is none. Such a
 * flag has no effect because it follows another positional argument, so callers warn about it. */
const char *flags_find_late(const struct flag *flags, size_t flag_count, int count, char **words);

#endif
