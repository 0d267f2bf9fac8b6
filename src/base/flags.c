/* Parses command-line flags.
 *
 * Existing scripts use one dash or two, "-name=value" or "-name value", and booleans that never
 * consume the next argument. getopt_long does not follow these rules, and its errors differ from
 * Serf's. */
#include "flags.h"

#include "duration.h"
#include "nearest_word.h"
#include "readable_text.h"
#include "words.h"

#include <errno.h>
#include <stdlib.h>

static const struct flag *find_flag(const struct flag *flags, size_t count, struct span name)
{
    for (size_t i = 0; i < count; i++)
        if (span_equal_text(name, flags[i].name))
            return &flags[i];
    return NULL;
}

bool flag_read_bool(struct span text, bool *value)
{
    static const char *const yes[] = {"1", "t", "T", "TRUE", "true", "True"};
    static const char *const no[] = {"0", "f", "F", "FALSE", "false", "False"};
    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++) {
        *value = span_equal_text(text, yes[i]);
        if (*value || span_equal_text(text, no[i]))
            return true;
    }
    return false;
}

/* Each message starts with Go's wording, followed by how to fix the value. */
static const char integer_error[] = "parse error; write a whole number, such as 3";
static const char duration_error[] =
    "parse error; write a number with its unit, such as 500ms, 5s or 1m30s";

/* Returns NULL on success, or else the reason. */
static const char *parse_integer(const char *text, int64_t *value)
{
    const char *digits = text + (*text == '-' || *text == '+');
    if (*digits < '0' || *digits > '9')
        return integer_error;
    char *end;
    errno = 0;
    long long number = strtoll(text, &end, 0);
    if (*end != '\0')
        return integer_error;
    if (errno == ERANGE)
        return "value out of range";
    *value = number;
    return NULL;
}

static bool refuse_value(const struct flag *flag, const char *value, const char *reason,
                         struct buffer *error)
{
    bool boolean = flag->type == FLAG_BOOL;
    buffer_append_text(error, boolean ? "invalid boolean value " : "invalid value ");
    buffer_append_quoted(error, span_text(value));
    return buffer_refuse(error, boolean ? " for -%s: %s" : " for flag -%s: %s", flag->name, reason);
}

static bool store_value(const struct flag *flag, const char *value, struct buffer *error)
{
    const char *reason = NULL;
    switch (flag->type) {
    case FLAG_BOOL:
        reason = flag_read_bool(span_text(value), flag->value) ? NULL : "parse error";
        break;
    case FLAG_STRING:
        *(const char **)flag->value = value;
        break;
    case FLAG_INTEGER:
        reason = parse_integer(value, flag->value);
        break;
    case FLAG_DURATION:
        reason = duration_parse(value, flag->value) ? NULL : duration_error;
        break;
    case FLAG_LIST:
        reason = text_list_append(flag->value, span_text(value)) ? NULL : "out of memory";
        break;
    }
    return reason ? refuse_value(flag, value, reason, error) : true;
}

/* The flags that make a command change something. "-enabled" is a question, and not a typo. */
static const char actions[] = "delete disable enable force install prune remove run set use";

static void refuse_name(const struct flag *flags, size_t flag_count, struct span name,
                        struct buffer *error)
{
    struct nearest_word nearest;
    nearest_word_init(&nearest, name);
    nearest.risky = actions;
    for (size_t i = 0; i < flag_count; i++)
        nearest_word_try(&nearest, span_text(flags[i].name));
    buffer_append_text(error, "flag provided but not defined: -");
    buffer_append_readable(error, name);
    struct span word = take_word(&name);
    if (name.size > 0 && find_flag(flags, flag_count, word))
        buffer_printf(error, "; write -%.*s and its value as two arguments, or join them with =",
                      SPAN_PRINT(word));
    else if (nearest.found.size > 0)
        buffer_printf(error, "; did you mean -%.*s?", SPAN_PRINT(nearest.found));
}

/* Parses the flag at argv[*index], and advances `*index` past the flag and its value. */
static bool parse_one(const struct flag *flags, size_t flag_count, int argc, char **argv,
                      int *index, struct buffer *error)
{
    const char *word = argv[(*index)++];
    const char *name = word + (word[1] == '-' ? 2 : 1);
    if (*name == '\0' || *name == '-' || *name == '=') {
        buffer_append_text(error, "bad flag syntax: ");
        buffer_append_readable(error, span_text(word));
        return false;
    }
    size_t name_size = strcspn(name, "=");
    const char *value = name[name_size] == '=' ? name + name_size + 1 : NULL;
    const struct flag *flag = find_flag(flags, flag_count, span_make(name, name_size));
    if (!flag) {
        refuse_name(flags, flag_count, span_make(name, name_size), error);
        return false;
    }
    if (!value && flag->type == FLAG_BOOL)
        value = "true";
    if (!value && *index < argc)
        value = argv[(*index)++];
    if (!value)
        return buffer_refuse(error, "flag needs an argument: -%s", flag->name);
    if (!store_value(flag, value, error))
        return false;
    if (flag->given)
        *flag->given = true;
    return true;
}

int flags_parse(const struct flag *flags, size_t flag_count, int argc, char **argv,
                struct buffer *error)
{
    int index = 1;
    while (index < argc) {
        const char *word = argv[index];
        if (word[0] != '-' || word[1] == '\0')
            break;
        if (strcmp(word, "--") == 0)
            return index + 1;
        if (!parse_one(flags, flag_count, argc, argv, &index, error))
            return -1;
    }
    return index;
}

const char *flags_find_late(const struct flag *flags, size_t flag_count, int count, char **words)
{
    for (int i = 0; i < count && strcmp(words[i], "--") != 0; i++) {
        const char *name = words[i] + strspn(words[i], "-");
        size_t dashes = (size_t)(name - words[i]);
        if ((dashes == 1 || dashes == 2) &&
            find_flag(flags, flag_count, span_make(name, strcspn(name, "="))))
            return words[i];
    }
    return NULL;
}
