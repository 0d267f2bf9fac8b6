/* The tokenizer and the validation of go-discover settings. */
#include "kube_provider.h"

#include "flags.h"

#include <stdlib.h>

/* One key=value pair. The key points into the input, and the value is an unescaped copy. */
struct setting {
    struct span key;
    struct buffer value;
};

/* --- syntax --- */

static const char whitespace[] = " \t\n\r";

/* Reads a quoted value. The closing quote must be followed by whitespace or the end of the
 * input. */
static bool read_quoted(struct span *rest, struct buffer *value)
{
    for (size_t i = 1; i < rest->size; i++) {
        uint8_t c = rest->data[i];
        if (c == '"') {
            *rest = span_from(*rest, i + 1);
            return rest->size == 0 || byte_is_one_of(rest->data[0], whitespace);
        }
        if (c == '\\') {
            if (++i == rest->size || (rest->data[i] != '"' && rest->data[i] != '\\'))
                return false;
            c = rest->data[i];
        }
        buffer_append_u8(value, c);
    }
    return false;
}

static bool read_plain(struct span *rest, struct buffer *value)
{
    size_t size = 0;
    while (size < rest->size && !byte_is_one_of(rest->data[size], whitespace)) {
        if (rest->data[size] == '"' || rest->data[size] == '\\')
            return false;
        size++;
    }
    buffer_append(value, rest->data, size);
    *rest = span_from(*rest, size);
    return true;
}

/* Reads an optionally quoted key and the "=", which may be surrounded by whitespace. */
static bool read_key(struct span *rest, struct span *key)
{
    size_t quote = rest->data[0] == '"', size = 0;
    struct span text = span_from(*rest, quote);
    while (size < text.size && !byte_is_one_of(text.data[size], whitespace) &&
           text.data[size] != '=' && text.data[size] != '"')
        size++;
    *key = span_make(text.data, size);
    text = span_from(text, size);
    if (quote && (text.size == 0 || text.data[0] != '"'))
        return false;
    text = span_from(text, quote);
    text = span_trim_start(text, whitespace);
    if (size == 0 || text.size == 0 || text.data[0] != '=')
        return false;
    *rest = span_trim_start(span_from(text, 1), whitespace);
    return true;
}

/* Removes the next setting from `rest`, which must start with a character other than whitespace. */
static bool read_setting(struct span *rest, struct setting *setting, struct buffer *error)
{
    if (!read_key(rest, &setting->key)) {
        buffer_append_quoted(error, setting->key.size ? setting->key : span_make(rest->data, 1));
        return buffer_refuse(
            error, " is not a valid setting: expected key=value pairs separated by spaces");
    }
    bool quoted = rest->size > 0 && rest->data[0] == '"';
    if (quoted ? read_quoted(rest, &setting->value) : read_plain(rest, &setting->value))
        return true;
    buffer_printf(error, "the value of %.*s ", SPAN_PRINT(setting->key));
    buffer_append_text(
        error, quoted ? "must end with a double quote, with \\\" and \\\\ inside"
                      : "must be in double quotes, because it contains a quote or a backslash");
    return false;
}

/* --- values --- */

static bool set_string(char **field, struct setting *setting, struct buffer *error)
{
    struct span value = buffer_span(&setting->value);
    if (*field)
        return buffer_refuse(error, "%.*s is specified twice", SPAN_PRINT(setting->key));
    if (value.size == 0) /* counts as not given */
        return true;
    if (memchr(value.data, '\0', value.size))
        return buffer_refuse(error, "the value of %.*s contains a NUL byte",
                             SPAN_PRINT(setting->key));
    *field = strdup(buffer_text(&setting->value));
    if (!*field)
        buffer_append_text(error, "out of memory");
    return *field != NULL;
}

static bool set_bool(bool *field, struct setting *setting, struct buffer *error)
{
    if (flag_read_bool(buffer_span(&setting->value), field))
        return true;
    buffer_append_quoted(error, buffer_span(&setting->value));
    return buffer_refuse(error, " is not a valid value for %.*s: expected true or false",
                         SPAN_PRINT(setting->key));
}

static bool set_provider(struct kube_provider *provider, struct setting *setting,
                         struct buffer *error)
{
    struct span value = buffer_span(&setting->value);
    provider->named = span_equal_text(value, "k8s");
    if (provider->named)
        return true;
    buffer_append_text(error, "unknown provider ");
    buffer_append_quoted(error, value);
    return buffer_refuse(error,
                         ": only k8s is supported; see \"Cloud auto-join\" in docs/joining.md");
}

static bool apply_setting(struct kube_provider *provider, struct setting *setting,
                          struct buffer *error)
{
    if (setting->value.failed)
        return buffer_refuse(error, "out of memory");
    if (span_equal_text(setting->key, "provider"))
        return set_provider(provider, setting, error);
    if (span_equal_text(setting->key, "namespace"))
        return set_string(&provider->namespace, setting, error);
    if (span_equal_text(setting->key, "label_selector"))
        return set_string(&provider->label_selector, setting, error);
    if (span_equal_text(setting->key, "field_selector"))
        return set_string(&provider->field_selector, setting, error);
    if (span_equal_text(setting->key, "service"))
        return set_string(&provider->service, setting, error);
    if (span_equal_text(setting->key, "host_network"))
        return set_bool(&provider->host_network, setting, error);
    buffer_append_text(error, "unknown key ");
    buffer_append_quoted(error, setting->key);
    return buffer_refuse(error, ": provider=k8s supports namespace, label_selector, "
                                "field_selector, host_network and service");
}

static bool apply_settings(struct kube_provider *provider, struct span rest, struct buffer *error)
{
    bool good = true;
    while (good && (rest = span_trim_start(rest, whitespace)).size > 0) {
        struct setting setting = {.value = {.maximum = KUBE_SETTINGS_SIZE_MAX + 1}};
        good = read_setting(&rest, &setting, error) && apply_setting(provider, &setting, error);
        buffer_fini(&setting.value);
    }
    return good;
}

bool kube_provider_parse(struct kube_provider *provider, struct span settings, struct buffer *error)
{
    *provider = (struct kube_provider){};
    if (settings.size > KUBE_SETTINGS_SIZE_MAX)
        return buffer_refuse(error, "more than %d bytes of settings", KUBE_SETTINGS_SIZE_MAX);
    bool good = apply_settings(provider, settings, error);
    if (good && !provider->named)
        good = buffer_refuse(error, "no provider specified: expected provider=k8s");
    if (good && provider->service &&
        (provider->label_selector || provider->field_selector || provider->host_network))
        good =
            buffer_refuse(error, "service selects endpoints, while label_selector, field_selector "
                                 "and host_network select pods: use one or the other");
    if (!good)
        kube_provider_fini(provider);
    return good;
}

void kube_provider_fini(struct kube_provider *provider)
{
    free(provider->namespace);
    free(provider->label_selector);
    free(provider->field_selector);
    free(provider->service);
    *provider = (struct kube_provider){};
}
