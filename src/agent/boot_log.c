/* Decides which values of the environment and the command line are safe to log, and prints them. */
#include "boot_log.h"

#include "config.h"
#include "log.h"
#include "log_redact.h"

#include <regex.h>
#include <stdio.h>
#include <unistd.h>

enum { OUTPUT_SIZE_MAX = 4 * 1024 * 1024, RULE_WIDTH = 70 };

/* Appends `text` on one line, without the credentials of URLs. */
static void append_printable(struct buffer *out, struct span text)
{
    BUFFER(redacted, OUTPUT_SIZE_MAX);
    text = log_redact_urls(text, &redacted);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '\n')
            buffer_append_text(out, "\\n");
        else if (c < 0x20 || c == 0x7f)
            buffer_printf(out, "\\x%02x", c);
        else
            buffer_append_u8(out, c);
    }
}

/* --- the environment --- */

/* Matches the harmless variables that are not settings. The name of a Service's port is arbitrary,
 * so in that case the value must also be a port number. */
static const char harmless_variables[] = "^(HOME|HOSTNAME|PATH|PWD|SHLVL)=|"
                                         "^SERF_(APPDIR|CONFDIR|DISCOVERY_ADDRESS|RPC_ADDR)=|"
                                         "^(SERF|KUBERNETES)_(SERVICE_(HOST|PORT)|PORT|PORT_[0-9]+_"
                                         "(TCP|UDP|SCTP)(_ADDR|_PORT|_PROTO)?)=|"
                                         "^(SERF|KUBERNETES)_SERVICE_PORT_[A-Z0-9_]+=[0-9]{1,5}$";

void boot_print_environment(struct buffer *out, char *const *environment)
{
    regex_t harmless;
    bool compiled = regcomp(&harmless, harmless_variables, REG_EXTENDED | REG_NOSUB) == 0;
    for (; *environment; environment++) {
        const char *variable = *environment, *equals = strchr(variable, '=');
        if (!equals || !equals[1] || agent_config_variable_is_loggable(variable) ||
            (compiled && regexec(&harmless, variable, 0, NULL, 0) == 0)) {
            append_printable(out, span_text(variable));
        } else {
            append_printable(out, span_make(variable, (size_t)(equals - variable)));
            buffer_append_text(out, "=" LOG_MASK);
        }
        buffer_append_u8(out, '\n');
    }
    if (compiled)
        regfree(&harmless);
}

/* --- the arguments --- */

/* What the previous word says about the next one. */
enum next_word { NEXT_IS_FLAG, NEXT_IS_LOGGABLE_VALUE, NEXT_IS_MASKED_VALUE };

/* Appends a word of the form "-NAME" or "-NAME=VALUE". Any character that cannot be part of a name
 * ends it, because "-encrypt KEY" as a single argument is a common mistake in a pod's `args`. */
static enum next_word append_flag(struct buffer *out, const char *word)
{
    size_t dashes = strspn(word, "-");
    struct span name = span_make(word + dashes, strspn(word + dashes, CONFIG_FLAG_CHARACTERS));
    const char *rest = word + dashes + name.size;
    struct config_flag_traits flag = agent_config_flag_traits(name);
    if (*rest && (!flag.loggable || *rest != '=')) {
        append_printable(out, span_make(word, (size_t)(rest - word) + 1));
        buffer_append_text(out, LOG_MASK);
    } else {
        append_printable(out, span_text(word));
    }
    if (*rest || !flag.takes_value)
        return NEXT_IS_FLAG;
    return flag.loggable ? NEXT_IS_LOGGABLE_VALUE : NEXT_IS_MASKED_VALUE;
}

/* Appends one word. A word that belongs to no known flag could be anything, so it is masked, except
 * for the usual mistake of "-rejoin true". */
static enum next_word append_word(struct buffer *out, const char *word, enum next_word expected)
{
    bool boolean = strcmp(word, "true") == 0 || strcmp(word, "false") == 0;
    if (expected == NEXT_IS_FLAG && word[0] == '-')
        return append_flag(out, word);
    if (expected == NEXT_IS_LOGGABLE_VALUE || (expected == NEXT_IS_FLAG && boolean))
        append_printable(out, span_text(word));
    else
        buffer_append_text(out, LOG_MASK);
    return NEXT_IS_FLAG;
}

void boot_print_arguments(struct buffer *out, int count, char *const *words)
{
    enum next_word expected = NEXT_IS_LOGGABLE_VALUE; /* the command */
    buffer_append_text(out, "serf: starting args(");
    for (int i = 0; i < count; i++) {
        if (i > 0)
            buffer_append_u8(out, ' ');
        expected = append_word(out, words[i], expected);
    }
    buffer_append_text(out, ")\n");
}

/* --- output --- */

static void append_rule(struct buffer *out)
{
    for (int i = 0; i < RULE_WIDTH; i++)
        buffer_append_u8(out, '=');
    buffer_append_u8(out, '\n');
}

static void write_json_records(struct span lines)
{
    struct agent_log *log = agent_log_new(STDOUT_FILENO, LOG_LEVEL_INFO);
    if (!log)
        return;
    agent_log_set_format(log, LOG_FORMAT_JSON);
    for (const uint8_t *end; lines.size > 0 && (end = memchr(lines.data, '\n', lines.size));) {
        struct span line = span_make(lines.data, (size_t)(end - lines.data));
        agent_log_info(log, "%.*s", SPAN_PRINT(line));
        lines = span_from(lines, line.size + 1);
    }
    agent_log_stream(log);
    agent_log_free(log);
}

void boot_log_start(char *const *environment, int count, char *const *words, bool json)
{
    BUFFER(out, OUTPUT_SIZE_MAX);
    if (!json)
        append_rule(&out);
    boot_print_environment(&out, environment);
    if (!json)
        append_rule(&out);
    boot_print_arguments(&out, count, words);
    if (json) {
        write_json_records(buffer_span(&out));
    } else {
        fputs(buffer_text(&out), stdout);
        fflush(stdout);
    }
}
