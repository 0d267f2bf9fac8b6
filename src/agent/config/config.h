/* The agent's settings: the defaults, then every -config-file and -config-dir in their order, then the
 * environment, then the flags (docs/configuration.md). One table has every key with its flag, its type
 * and its fate on a reload; parsing, merging, comparing and the manual follow it.
 *
 * Merging: a later string, number or duration replaces an earlier one unless it is empty or zero;
 * a boolean is replaced by any explicit true or false; lists append; tags are united per key. */
#ifndef CONFIG_CONFIG_H
#define CONFIG_CONFIG_H

#include "buffer.h"
#include "swim_config.h"
#include "text_map.h"

enum {
    CONFIG_FILE_SIZE_MAX = 1024 * 1024,
    CONFIG_FILES_MAX = 1024, /* in one directory */
    CONFIG_KEYS_MAX = 128,
    HANDLER_CONCURRENCY_MAX = 256,
    QUEUE_DEPTH_MAX = 1024 * 1024,
};

/* Where a value came from. */
struct config_source {
    char *origin;  /* owned: a file's path, "SERF_AGENT_BIND", "flag -bind" */
    size_t line;   /* in a file; 0 elsewhere */
    char *element; /* owned: of a list the element, of tags the name, otherwise empty */
};

struct config_sources {
    struct config_source *items;
    size_t count;
};

/* Strings are owned; NULL is empty. Durations are nanoseconds. */
struct agent_config {
    char *node_name; /* never empty after agent_config_load */
    char *bind;
    char *interface;
    char *advertise;
    char *discover;
    char *mdns_interface;
    bool mdns_disable_ipv4;
    bool mdns_disable_ipv6;
    char *encrypt_key;
    char *keyring_file;
    char *keyring_source;
    bool encrypt_verify_incoming;
    bool encrypt_verify_outgoing;
    char *label;
    char *label_mode; /* NULL: strict */
    struct text_list event_handlers;
    char *handler_dir;
    int64_t handler_concurrency;
    int64_t handler_timeout; /* 0: none */
    bool hide_failed_query_output;
    struct text_list start_join;
    bool replay_on_join;
    struct text_list retry_join;
    int64_t retry_interval;
    int64_t retry_max_attempts;
    bool retry_watch;
    bool rejoin_after_leave;
    char *snapshot_path;
    char *log_level;
    char *log_format;
    bool enable_syslog;
    char *syslog_facility;
    char *profile;
    int64_t suspicion_time; /* 0: that of the profile */
    int64_t protocol;
    char *role; /* agent_config_load has put it into `tags` already */
    struct text_map tags;
    char *tags_file;
    char *rpc_addr;
    char *rpc_auth;
    bool enable_compression;
    int64_t broadcast_timeout;
    int64_t leave_timeout;
    bool leave_on_terminate;
    bool skip_leave_on_interrupt;
    int64_t reconnect_interval;
    int64_t reconnect_timeout;
    int64_t tombstone_timeout;
    char *reconnect_timeout_tag; /* the tag with which a member overrides both for itself */
    bool disable_name_resolution;
    int64_t query_size_limit;
    int64_t query_response_size_limit;
    int64_t user_event_size_limit;
    int64_t event_bandwidth;
    int64_t queue_depth_warning;
    int64_t max_queue_depth;
    int64_t min_queue_depth;
    char *statsite_addr;
    char *statsd_addr;
    char *http_addr;
    struct text_list http_allowed_hosts;
    struct text_map checks;
    int64_t check_interval;
    char *dns_addr;
    char *dns_domain;
    bool metrics_per_peer;
    bool http_event_payloads;
    bool disable_coordinates;
    bool validate_node_names;
    bool msgpack_use_new_time_format; /* the reference accepts the key; it means nothing */

    bool check_only;     /* -check-config: look at it, and start nothing */
    const char *ignored; /* borrowed: the first argument that is no flag; NULL: none */
    char *cut_off;       /* owned: "a.json, line 3", where text follows the object; NULL: nowhere */
    const char *origin;  /* borrowed: where values come from just now; NULL: the defaults */
    size_t line;         /* in the file `origin`; 0 elsewhere */
    struct config_sources *sources; /* owned, one for each key */
};

enum config_type {
    CONFIG_STRING,
    CONFIG_BOOL,
    CONFIG_INTEGER,
    CONFIG_DURATION,
    CONFIG_LIST,
    CONFIG_MAP,
    CONFIG_SECTION, /* an object whose keys are in the table as "section.key" */
};

enum config_reload {
    RELOAD_RESTART, /* needs a restart; a reload says so */
    RELOAD_APPLIES,
    RELOAD_SILENT, /* of no consequence while the agent runs */
};

struct config_key {
    const char *name; /* in a file */
    const char *flag; /* NULL: file only */
    enum config_type type;
    size_t offset; /* in struct agent_config */
    enum config_reload reload;
    int64_t initial;           /* the default of a boolean, a number or a duration */
    const char *initial_text;  /* the default of a string; NULL: empty */
    int64_t smallest, largest; /* of a number or a duration; both 0: anything */
    int64_t raised_to;         /* a shorter duration becomes this one, with a warning; 0: none */
    const char *unit;          /* of a number with a range: "bytes" */
    bool flag_is_opposite;     /* the flag set to true makes the key false */
    bool word;                 /* white space and quotes around the string are no part of it */
    bool secret;    /* never printed or told to handlers; may be in a file (SERF_AGENT_..._FILE) */
    bool commands;  /* holds command lines, which may contain credentials, so boot masks it */
    bool addresses; /* a list of those */
    /* Of a string that is one of a few words: all of them, NULL last, and an error about another text,
     * which stands between the two. */
    const char *const *words;
    bool any_case; /* of the words */
    const char *refusal, *remedy;
    bool refused_upper_case; /* the error shows the text so, as Serf's does */
    bool names_file;         /* that the agent reads or writes: no configuration, wherever it is */
};

/* Something that the user should know of the configuration, and that is no error. */
typedef void config_notice(void *context, const char *text);

/* A config_notice that prints a warning. Its context is a struct agent_log. */
void config_notice_to_log(void *log, const char *text);

extern const struct config_key config_keys[];
extern const size_t config_key_count;

enum config_status {
    CONFIG_OK,
    CONFIG_HELP,   /* -h, -help or --help among the arguments */
    CONFIG_USAGE,  /* a flag can't be parsed: `error` is the line for standard error */
    CONFIG_FAILED, /* `error` is one line for the user, such as "Error reading '...': ..." */
};

void agent_config_fini(struct agent_config *config);

/* Initialises `config` and fills it from argv[1..], the files named there and the environment. Only
 * with CONFIG_OK is there something to _fini. */
enum config_status agent_config_load(struct agent_config *config, int argc, char **argv,
                                     struct buffer *error);

/* The help text of `serf agent`, without a newline at its end. */
extern const char agent_help[];

/* Whether the two differ in this key. */
bool agent_config_differs(const struct config_key *key, const struct agent_config *a,
                          const struct agent_config *b);

/* The value, of the type that the key says. */
void *agent_config_value(const struct config_key *key, const struct agent_config *config);
/* The key of this name; NULL: there is none. */
const struct config_key *agent_config_key(const char *name);

/* Exchanges the values of all keys that a reload applies. */
void agent_config_exchange_applied(struct agent_config *config, struct agent_config *fresh);

/* Ends an error about a value with its place: "; from: bind in /etc/serf/a.json, line 3", "; from:
 * SERF_AGENT_BIND" or "; from: flag -bind". Of a list it is that of `element`, of tags that of the
 * tag of this name; NULL: the last one. A value that the error lacks is
 * appended, too, and nothing for a default. Returns false, for functions that refuse a value. */
bool agent_config_append_place(struct buffer *out, const struct agent_config *config,
                               const char *name, const char *element);

/* Warns, in one line, of unknown variables that begin with SERF_AGENT_, with the right name for those
 * that have a flag's. Variables that Kubernetes sets for a Service of such a name are left out
 * (SERF_AGENT_SERVICE_HOST, SERF_AGENT_PORT=tcp://...). */
void agent_config_environment_notices(char *const *environment, config_notice *notice,
                                      void *context);

/* Whether this variable, "NAME=value", holds a secret of the agent, or was meant to, under the name of a
 * flag. Event handlers do not get it. */
bool agent_config_variable_is_secret(const char *variable);

/* Returns whether this variable, "NAME=value", is a setting whose value may be logged: a known key
 * that is neither `secret` nor `commands`, or a tag. */
bool agent_config_variable_is_loggable(const char *variable);

/* The characters that can occur in the name of a flag. */
#define CONFIG_FLAG_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

struct config_flag_traits {
    bool takes_value; /* without "=", the next argument is its value */
    bool loggable;    /* its value cannot be a secret */
};

/* Describes the flag with this name, given without dashes. An unknown flag has neither trait. */
struct config_flag_traits agent_config_flag_traits(struct span name);

/* Returns an ignored argument in a form that a warning may quote: the argument itself, or a mask if
 * it has the form of an encryption key, as in "-encrypt= KEY". */
const char *agent_config_quotable_argument(const char *argument);

enum { CONFIG_REPORT_SIZE_MAX = 16 * 1024 * 1024 };

/* One line for each key: its name, its value as a configuration file would hold it, and where it
 * comes from. Secrets are masked. */
void agent_config_report(const struct agent_config *config, struct buffer *out);

/* --- checks: what can be said of a configuration before anything is started ---
 *
 * The steps are those of the agent specification, 3.2. */

/* Whether the value is one of the words that its row has. False with one line in `error`. */
bool agent_config_check_word(const struct agent_config *config, const char *name,
                             struct buffer *error);
/* Its place among them, such as an enum log_level; an empty value is the first one. -1: none of them. */
int agent_config_word(const struct agent_config *config, const char *name);
enum label_mode agent_config_label_mode(const struct agent_config *config);

/* Ends an error about an address, which the system or the name service has refused, with a remedy
 * and the place of its key. Returns false. */
bool agent_config_explain_address_error(struct buffer *error, const struct agent_config *config,
                                        const char *key);

/* Steps 5 to 7: event handler filters, interfaces; label and verification; the number of join
 * addresses, and those that name a provider or a service; the form of the HTTP address. False with
 * one line in `error`. */
bool agent_config_check(const struct agent_config *config, struct buffer *error);

/* Step 8: says what is not fatal, and mends it: intervals below a second become one second. */
void agent_config_notices(struct agent_config *config, config_notice *notice, void *context);

/* Step 15: the encryption key's base64. */
bool agent_config_check_key(const struct agent_config *config, struct buffer *error);

/* What the cluster layer would refuse; `error` says what follows "Error creating Serf: ". */
bool agent_config_check_limits(const struct agent_config *config, struct buffer *error);

/* For a reload: the checks that startup performs after agent_config_check, except those that bind a
 * socket, resolve a name or open a file. */
bool agent_config_check_remaining(const struct agent_config *config, struct buffer *error);

/* Parses dns_domain. Returns false with one line in `error` if it is not a valid domain. */
struct dns_name;
bool agent_config_dns_domain(const struct agent_config *config, struct dns_name *domain,
                             struct buffer *error);

/* Checks that at most one of encrypt_key and keyring_file is set. */
bool agent_config_check_key_source(const struct agent_config *config, struct buffer *error);

#endif
