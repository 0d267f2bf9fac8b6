/* Internal to the config module. Files, variables and flags are applied in that order, and all of
 * them set values through the functions of config_value.c, so they merge by the same rules. Unless
 * stated otherwise, a function that sets a value returns false if memory runs out. */
#ifndef CONFIG_CONFIG_INTERNAL_H
#define CONFIG_CONFIG_INTERNAL_H

#include "config.h"
#include "flags.h"
#include "json_reader.h"
#include "json_writer.h"

/* --- values (config_value.c, config_list.c, config_source.c) --- */

/* Records that the value, or `element` of it, comes from config->origin. */
void config_note_source(struct agent_config *config, const struct config_key *key,
                        struct span element);
/* Returns whether config->origin has already set this element. */
bool config_source_has_set(const struct agent_config *config, const struct config_key *key,
                           const char *element);
/* Records that config->origin has a value for this key, if that matters (`empty_is_value`). */
void config_note_set(struct agent_config *config, const struct config_key *key);
/* Returns whether any source has set the key since it was last reset. */
bool config_is_set(const struct agent_config *config, const struct config_key *key);
void config_forget_sources(struct agent_config *config, const struct config_key *key);
/* Appends the origin of the value: "default", a path or "flag -node". A list can have several. */
void agent_config_append_source(const struct config_key *key, const struct agent_config *config,
                                struct buffer *out);
/* Returns whether the tag "role" overrides the setting `role` because it comes from a later source.
 * As in Serf, `role` in a file still beats a tag in a flag. */
bool config_role_is_replaced(const struct agent_config *config);

/* Replaces a string. An empty value changes nothing. */
bool config_set_string(struct agent_config *config, const struct config_key *key,
                       const char *value);
/* The `element` under which the origin of an empty address is recorded, for a later warning. */
#define NO_ADDRESS " "

/* Appends one element, or the elements of a JSON list. Addresses are also split at spaces, commas
 * and semicolons. */
bool config_append(struct agent_config *config, const struct config_key *key, struct span value);
bool config_append_element(struct agent_config *config, const struct config_key *key,
                           struct span value);
/* Appends the value of a variable: a JSON list, or one element per line. */
bool config_append_lines(struct agent_config *config, const struct config_key *key,
                         const char *value);
/* Sets the pairs in the value of a variable: a JSON object or list, or lines of "key=value". Sets
 * `*formed` to false if it is none of these. */
bool config_set_pair_lines(struct agent_config *config, const struct config_key *key,
                           const char *value, bool *formed);
bool config_set_pair(struct agent_config *config, const struct config_key *key, struct span name,
                     struct span value);
void config_set_bool(struct agent_config *config, const struct config_key *key, bool value);
void config_set_number(struct agent_config *config, const struct config_key *key, int64_t value);

/* Sets the defaults of the string keys. */
bool config_set_initial_texts(struct agent_config *config);
/* Resets one key to its default. */
bool config_reset(struct agent_config *config, const struct config_key *key);

/* Appends why `text` is not a duration, such as `time: missing unit in duration "5"`. */
void config_duration_error(struct buffer *error, const char *text);

void agent_config_init(struct agent_config *config); /* sets all defaults except strings */

/* --- maps of objects (config_objects.c) --- */

/* Sets the entry that `entry` names, or removes it if the value is null. */
bool config_set_object(struct agent_config *config, const struct config_key *key,
                       const struct json_value *entry);
/* Records a warning that config->origin has `name` twice, so that the first one is lost. */
void config_note_repeat(struct agent_config *config, struct span name);
/* Sets all entries of a JSON object. Returns false with the reason in `error`. */
bool config_read_objects(struct agent_config *config, const struct config_key *key,
                         struct span text, struct buffer *error);
/* Appends a stored value without the headers, bodies and URL queries of its checks. */
void config_append_masked_object(struct buffer *out, const char *text);

/* Writes the JSON value `text` without the credentials of the URLs in its strings. */
void config_write_redacted(struct json_writer *json, struct span text);

/* --- the expect_ settings (config_expectations.c) --- */

#define EXPECT_SERVICES_EXAMPLE "{\"web\": 2, \"db\": 1}"

/* Validates these settings once all sources are merged, normalizes the counts, and sets
 * `expects_services` and `expects_jobs`. Returns false with one line in `error`. */
bool config_finish_expectations(struct agent_config *config, struct buffer *error);

/* --- files (config_file.c, config_path.c) --- */

/* Applies the contents of one file. `error` gets the text that follows "Error decoding 'PATH':
 * ". */
bool agent_config_decode(struct agent_config *config, struct span json, struct buffer *error);

/* Suggests a key for an unknown name, or returns NULL. It recognizes flag names, names from older
 * versions, and different word separators. Sets `*opposite` if the key means the opposite of the
 * name. */
const struct config_key *config_key_meant(struct span written, bool *opposite);

struct config_text {
    char *path;    /* owned */
    bool listed;   /* found in a directory */
    bool left_out; /* a setting names it as a state file, so it is skipped */
    struct buffer contents;
    struct buffer error; /* why it could not be read */
};

struct config_texts {
    struct config_text *items; /* owned, in the order in which they apply */
    size_t count;
};

/* Reads a file, or the ".json" files of a directory in byte order of their names. Read errors are
 * deferred to config_texts_apply. Returns false if memory runs out. */
bool config_texts_read(struct config_texts *texts, const char *path);
void config_texts_fini(struct config_texts *texts);

/* Skips this file if it was found by listing a directory. Accepts NULL. */
void config_texts_leave_out(struct config_texts *texts, const char *path);

/* Skips each state file, such as the keyring, that a setting in `json` names. */
void agent_config_leave_out_named(struct span json, struct config_texts *texts);

/* Applies the files in order, except for state files. Returns false with one line in `error`. */
bool config_texts_apply(struct config_texts *texts, struct agent_config *config,
                        struct buffer *error);

/* --- variables (config_environment.c) ---
 *
 * Variables suit containers, where a file is inconvenient and a flag would expose a secret. The
 * name is SERF_AGENT_ and the key in upper case, with "_" for a dot. A secret can also come from a
 * file that the same name plus _FILE points to. SERF_AGENT_TAG_<NAME> sets the tag <name>, in lower
 * case. Lists are appended to, with one element per line. An empty value, "false" or 0 undoes what
 * a file has set. */

enum { CONFIG_SECRET_SIZE_MAX = 64 * 1024 }; /* bytes of a file that holds a secret */

/* Applies the variables. Returns false with one line in `error`, which names the variable but never
 * quotes a secret. */
bool agent_config_read_environment(struct agent_config *config, char *const *environment,
                                   struct buffer *error);

/* Returns the path that the environment gives for this key, either as its value or as its _FILE
 * variable, or NULL. */
const char *agent_config_variable_of_file(char *const *environment, const struct config_key *key);

/* --- flags (config_flags.c) --- */

struct flag_value {
    bool given;
    bool boolean;
    int64_t number;
    const char *text;
    struct text_list list;
};

struct agent_flags {
    struct flag_value values[CONFIG_KEYS_MAX];
    struct text_list files; /* -config-file and -config-dir in their common order */
    bool check_only;
    const char *format;  /* of -check-config, or NULL */
    const char *ignored; /* the first argument that is not a flag, or NULL */
};

/* Returns false with a usage error in `error`. Call agent_flags_fini in either case. */
bool agent_flags_parse(struct agent_flags *given, int argc, char **argv, struct buffer *error);
void agent_flags_fini(struct agent_flags *given);

/* Checks the syntax of tags and durations. Returns false with one line in `error`. */
bool agent_flags_check(const struct agent_flags *given, struct buffer *error);

/* Applies flags that have passed agent_flags_check. */
bool agent_flags_apply(const struct agent_flags *given, struct agent_config *config);

#endif
