/* The error report of a join (see join_errors.h). */
#include "join_errors.h"

#include <stdio.h>

bool join_has_unresolved(const struct join *join)
{
    for (uint32_t i = 0; i < join->entry_count; i++)
        if (join->entries[i].error)
            return true;
    return false;
}

static uint32_t error_count(const struct join *join)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < join->entry_count; i++)
        count += join->entries[i].error != NULL;
    for (uint32_t i = 0; i < join->contact_count; i++)
        count += join->contacts[i].state == CONTACT_FAILED;
    return count;
}

bool join_has_failures(const struct join *join)
{
    return error_count(join) > 0;
}

static void append_error(struct buffer *out, bool one_line, const char *text)
{
    if (one_line)
        buffer_printf(out, "%s%s", out->size ? "; " : "", text);
    else
        buffer_printf(out, "\t* %s\n", text);
}

/* Returns what the operator can do about an error, or NULL. */
static const char *fix_for(enum error_code code)
{
    if (code == ERROR_PEER_KEY_UNKNOWN)
        return "this member does not have that cluster's key; install and use it with serf keys";
    if (code == ERROR_PEER_IS_ENCRYPTED)
        return "set encrypt_key or keyring_file to the key of that cluster";
    return NULL;
}

/* The fix is appended separately, so that the error itself keeps HashiCorp Serf's wording. */
static void append_fix(struct buffer *out, bool one_line, enum error_code code)
{
    const char *fix = fix_for(code);
    if (fix)
        buffer_printf(out, one_line ? " (%s)" : "\t  %s\n", fix);
}

void join_error_text(const struct join *join, bool one_line, struct buffer *out)
{
    uint32_t count = error_count(join);
    if (!one_line)
        buffer_printf(out, "%u error%s occurred:\n", count, count == 1 ? "" : "s");
    for (uint32_t entry = 0; entry < join->entry_count; entry++) {
        if (join->entries[entry].error)
            append_error(out, one_line, join->entries[entry].error);
        for (uint32_t i = 0; i < join->contact_count; i++) {
            const struct contact *contact = &join->contacts[i];
            if (contact->entry != entry || contact->state != CONTACT_FAILED)
                continue;
            char where[ENDPOINT_TEXT_SIZE], text[768];
            snprintf(text, sizeof text, "failed to join %s: %s",
                     endpoint_text(&contact->endpoint, where),
                     contact->error ? contact->error : "out of memory");
            append_error(out, one_line, text);
            append_fix(out, one_line, contact->code);
        }
    }
    if (!one_line)
        buffer_append_text(out, "\n");
}
