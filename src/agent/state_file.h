/* Files that follow what the agent has in memory: the keyring file and the tags file.
 *
 * A change is answered when the file has it. If the disk is full, or too slow for the client, the
 * answer is an error. What the file lacks is written as soon as that works. */
#ifndef AGENT_STATE_FILE_H
#define AGENT_STATE_FILE_H

#include "config.h"
#include "json_reader.h"
#include "persistent_file.h"
#include "log.h"
#include "node.h"

enum { SAVED_JSON_SIZE_MAX = 64 * 1024, SAVED_JSON_MODE = 0600 };

struct file_change {
    struct file_change *next;
    uint64_t answer_by; /* loop_now's time, after which a slow disk is an error */
    bool answered;      /* with that error */
    bool being_written;
    uint32_t query;       /* of a key: the query that brought it */
    struct text_map tags; /* of tags: owned; all of them after this change */
    node_done *done;      /* of tags: NULL if nobody waits */
    void *context;
};

/* The words in which errors and the log speak of one file. */
struct file_words {
    const char *name;   /* "keyring" */
    const char *latest; /* "the latest keys" */
    const char *slow;   /* what becomes of a change for which the disk is too slow */
    const char *risk;   /* of a restart while the file lacks changes */
    const char *lost;   /* a format for the reason and the path: changes are lost at the end */
    /* What a failed write means, if changes count only when they are saved. The file then gets its
     * old contents again. NULL: changes count already, and the write is repeated. */
    const char *refused;
};

struct state_file_config {
    struct loop *loop;
    struct agent_log *log;
    const char *path; /* borrowed */
    const struct file_words *words;
    void *context;
    /* Appends the contents with all changes. False when memory is out. */
    bool (*contents)(void *context, struct buffer *out);
    /* The change is saved (`error` is NULL), or not. Comes once more for one that was `answered`. */
    void (*answer)(void *context, struct file_change *change, const char *error);
};

struct state_file;

/* NULL when memory is out. */
struct state_file *state_file_new(const struct state_file_config *config);

/* Answers no more. Writes what the file lacks, which waits for the disk until `deadline`
 * (loop_now's time); the log says what is lost. NULL is ignored. */
void state_file_free(struct state_file *keeper, uint64_t deadline);

/* Saves a change, of which the caller sets `answer_by` and what is behind it. Takes the tags over. */
void state_file_change(struct state_file *keeper, const struct file_change *change);

/* The changes that are not saved yet, the oldest first. NULL has none. */
struct file_change *state_file_changes(const struct state_file *keeper);

/* For people: why the file lacks changes, else NULL (persistent_file_problem). NULL has no problem. */
const char *state_file_problem(struct state_file *keeper);

/* Reads the JSON document in such a file. If it fails, `error` says what, where, and `expected`. Values
 * of a file that is `secret` are not shown. */
bool saved_json_read(struct json_document *document, const char *path,
                     const struct file_words *words, const char *expected, bool secret,
                     struct buffer *error);

#endif
