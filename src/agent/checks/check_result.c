/* Turns the output of a check into an excerpt. Secrets are masked before the text is shortened,
 * because a secret that was cut in two would no longer be recognized. */
#include "check_result.h"

#include "log_redact.h"
#include "readable_text.h"
#include "utf8.h"

enum { MASKED_SIZE_MAX = 64 * 1024 };

/* Returns the size of the longest secret that `text` starts with, or 0. */
static size_t secret_at(const struct text_list *secrets, struct span text)
{
    size_t longest = 0;
    for (size_t i = 0; i < secrets->count; i++)
        if (span_starts_with(text, secrets->values[i]) && strlen(secrets->values[i]) > longest)
            longest = strlen(secrets->values[i]);
    return longest;
}

/* Masks the secrets, and replaces each run of whitespace with one space. */
static void append_masked_line(struct buffer *out, const struct text_list *secrets,
                               struct span text)
{
    static const char whitespace[] = " \t\r\n";
    for (text = span_trim(text, whitespace); text.size > 0;) {
        size_t secret = secret_at(secrets, text);
        if (secret > 0) {
            buffer_append_text(out, LOG_MASK);
            text = span_from(text, secret);
        } else if (byte_is_one_of(text.data[0], whitespace)) {
            buffer_append_u8(out, ' ');
            text = span_trim_start(text, whitespace);
        } else {
            buffer_append_u8(out, text.data[0]);
            text = span_from(text, 1);
        }
    }
}

/* The markup of an error page would otherwise fill the excerpt. */
static void append_without_markup(struct buffer *out, struct span html)
{
    bool inside_tag = false;
    for (size_t i = 0; i < html.size; i++) {
        inside_tag |= html.data[i] == '<';
        buffer_append_u8(out, inside_tag ? ' ' : html.data[i]);
        inside_tag &= html.data[i] != '>';
    }
}

void check_append_excerpt(struct buffer *out, const struct check_spec *spec, struct span output)
{
    BUFFER(line, MASKED_SIZE_MAX);
    BUFFER(without_credentials, MASKED_SIZE_MAX);
    BUFFER(masked, MASKED_SIZE_MAX);
    append_masked_line(&line, &spec->secrets, output);
    if (spec->kind != CHECK_COMMAND && span_starts_with(buffer_span(&line), "<")) {
        BUFFER(page_text, MASKED_SIZE_MAX);
        append_without_markup(&page_text, buffer_span(&line));
        buffer_reset(&line);
        append_masked_line(&line, &spec->secrets, buffer_span(&page_text));
    }
    log_append_without_queries(&masked, log_redact_urls(buffer_span(&line), &without_credentials));
    struct span text = buffer_span(&masked);
    if (text.size <= CHECK_EXCERPT_SIZE_MAX) {
        buffer_append_readable(out, text);
    } else if (spec->kind == CHECK_COMMAND) {
        buffer_append_text(out, "...");
        buffer_append_readable(out, utf8_suffix(text, CHECK_EXCERPT_SIZE_MAX));
    } else {
        buffer_append_readable(out, utf8_prefix(text, CHECK_EXCERPT_SIZE_MAX));
        buffer_append_text(out, "...");
    }
}
