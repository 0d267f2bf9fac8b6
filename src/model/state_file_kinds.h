/* The files in which an agent keeps its state. `serf status`, `serf info`, readiness, the findings
 * and the metrics all report from this table, so none of them can overlook a file. */
#ifndef WIRE_STATE_FILE_KINDS_H
#define WIRE_STATE_FILE_KINDS_H

enum state_file_kind {
    STATE_FILE_KEYRING,
    STATE_FILE_TAGS,
    STATE_FILE_SNAPSHOT,
    STATE_FILE_MAINTENANCE,
    STATE_FILE_VERSIONS,
    STATE_FILE_KINDS
};

struct state_file_kind_info {
    const char *name;      /* in JSON and metric labels */
    const char *title;     /* in sentences */
    const char *stats_key; /* in the "agent" section of the RPC statistics, while it is unsaved */
};

static inline const struct state_file_kind_info *state_file_kind_info(enum state_file_kind kind)
{
    static const struct state_file_kind_info kinds[STATE_FILE_KINDS] = {
        [STATE_FILE_KEYRING] = {"keyring", "keyring file", "unsaved_keyring"},
        [STATE_FILE_TAGS] = {"tags", "tags file", "unsaved_tags"},
        [STATE_FILE_SNAPSHOT] = {"snapshot", "snapshot", "unsaved_snapshot"},
        [STATE_FILE_MAINTENANCE] = {"maintenance", "maintenance file", "unsaved_maintenance"},
        [STATE_FILE_VERSIONS] = {"versions", "versions file", "unsaved_versions"},
    };
    return &kinds[kind];
}

/* Why each file could not be saved, or NULL. Valid until the agent's event loop continues. */
struct unsaved_files {
    const char *reasons[STATE_FILE_KINDS];
};

#endif
