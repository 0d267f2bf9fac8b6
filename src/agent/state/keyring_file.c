/* Reads and writes the keyring file. Every buffer that holds a key is wiped after use. */
#include "keyring_file.h"

#include "base64.h"
#include "files.h"
#include "saved_text.h"
#include "sockets.h"
#include "state_file.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- reading --- */

static bool add_key(struct keyring *keyring, struct span text, struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(key, KEY_SIZE_MAX * 4);
    if (!base64_read(text, &key, error)) {
        buffer_introduce(error, start, "Failed to decode key from keyring: ");
        return buffer_refuse(error, "; `serf keygen` generates a valid one");
    }
    enum keyring_status status = keyring_add(keyring, buffer_span(&key));
    return status == KEYRING_OK ||
           buffer_refuse(error, "Failed to restore keyring: %s", keyring_status_text(status));
}

static const char expected[] =
    "the file is a list of keys in double quotes, such as [\"KEY\"]; `serf keygen` generates a key";

/* Appends the file and line of `value` to an error. Returns false. */
static bool refuse_at(struct buffer *error, const char *path, const struct json_value *value)
{
    return buffer_refuse(error, "; from: %s, line %zu", path, value->line);
}

static bool add_keys(struct keyring *keyring, const struct json_value *keys, const char *path,
                     struct buffer *error)
{
    if (keys->kind == JSON_IS_NULL || (keys->kind == JSON_IS_LIST && !keys->first)) {
        buffer_append_text(error, "Keyring file contains no keys; `serf keygen` generates one");
        return refuse_at(error, path, keys);
    }
    for (const struct json_value *key = keys->first; key; key = key->next) {
        if (keys->kind != JSON_IS_LIST || key->kind != JSON_IS_STRING)
            break;
        if (!add_key(keyring, secret_text(key->text), error))
            return refuse_at(error, path, key);
        if (!key->next)
            return true;
    }
    buffer_printf(error, "Failed to decode keyring file: %s", expected);
    return refuse_at(error, path, keys);
}

bool keyring_file_load(const char *path, struct keyring *keyring, struct buffer *error)
{
    struct stat status;
    struct json_document document;
    if (stat(path, &status) != 0)
        return buffer_refuse(error, "stat %s: %s", path, system_error_text(errno));
    bool ok = state_file_read_json(&document, path, "keyring", expected, true, error);
    if (ok) {
        ok = add_keys(keyring, document.root, path, error);
        json_document_fini(&document);
    }
    if (!ok)
        file_add_copy_hint(path, error);
    return ok;
}

bool keyring_file_renew(const char *path, const char *source, struct keyring *keyring,
                        bool check_only, struct buffer *error)
{
    if (!keyring_file_load(source, keyring, error)) {
        error->code = ERROR_KEYRING_SOURCE;
        return false;
    }
    bool exists = access(path, F_OK) == 0 || errno != ENOENT;
    if (exists && !keyring_file_load(path, keyring, error))
        return false;
    if (!check_only)
        return keyring_file_save(path, keyring, error);
    size_t start = error->size;
    return file_check_write(path, true, error) ||
           buffer_introduce(error, start, "Failed to write keyring file: ");
}

/* --- writing --- */

bool keyring_file_save(const char *path, const struct keyring *keyring, struct buffer *error)
{
    size_t start = error->size;
    SECRET_BUFFER(text, STATE_FILE_SIZE_MAX);
    keyring_append_text(keyring, &text);
    bool ok = !text.failed && file_write(path, buffer_span(&text), STATE_FILE_MODE, error);
    if (text.failed)
        buffer_append_text(error, "out of memory");
    return ok || buffer_introduce(error, start, "Failed to write keyring file: ");
}
