/* Selects what `serf deploy` shows of a release script's output: its last lines, and its notices.
 *
 * Both end up on terminals and in the logs of CI systems, which obey escape sequences and special
 * lines. So each line is escaped and gets a prefix, and credentials in URLs are masked. The sizes
 * leave space for an error message in a query response of 1,024 bytes. */
#ifndef CLI_SCRIPT_OUTPUT_H
#define CLI_SCRIPT_OUTPUT_H

#include "buffer.h"

/* A line that starts with this is shown even if the script succeeds. */
#define SCRIPT_NOTICE_PREFIX "serf-notice: "

enum {
    SCRIPT_LINES_MAX = 10,
    SCRIPT_LINE_SIZE_MAX = 240,    /* bytes after escaping; a longer line loses its middle */
    SCRIPT_EXCERPT_SIZE_MAX = 560, /* bytes, of the last lines and of the notices */
};

struct script_output {
    struct buffer last_lines; /* each as "| TEXT\n", without the blank ones */
    struct buffer notices;    /* the last ones, each as "Notice: TEXT\n" */
    struct buffer line;       /* the start of the line that is being written */
    bool after_return;        /* the last byte was a carriage return */
};

struct script_output script_output_make(void);
void script_output_fini(struct script_output *output);

/* Takes the next bytes, which may be cut anywhere. End with a newline, to finish the last line. */
void script_output_add(struct script_output *output, struct span bytes);

/* Adds a notice of our own. */
void script_output_add_notice(struct script_output *output, struct span text);

#endif
