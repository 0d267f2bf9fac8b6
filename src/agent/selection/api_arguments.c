/* Splits a query string, and decodes all of it at once. */
#include "api_arguments.h"

#include "http_query.h"
#include "words.h"

#include <stdlib.h>

bool api_arguments_parse(struct api_arguments *arguments, struct span name, struct span query,
                         struct buffer *error)
{
    size_t count = 0;
    *arguments = (struct api_arguments){};
    for (struct span rest = query; rest.size > 0;)
        count += take_field(&rest, "&").size > 0;
    if (count > API_PARAMETERS_MAX)
        return buffer_refuse(error, "the URL has more than %d parameters", API_PARAMETERS_MAX);
    /* One allocation holds the parameters, followed by the decoded text. */
    size_t text_size = name.size + 1 + query.size + 2 * count;
    arguments->parameters =
        allocate_or_refuse(count * sizeof *arguments->parameters + text_size, error);
    if (!arguments->parameters)
        return false;
    uint8_t *out = (uint8_t *)(arguments->parameters + count);
    if (!http_percent_decode(name, false, &out, &arguments->name, error))
        return false;
    while (query.size > 0) {
        struct span value = take_field(&query, "&");
        if (value.size == 0)
            continue;
        struct span key = take_field(&value, "=");
        struct api_parameter *parameter = &arguments->parameters[arguments->count++];
        if (!http_percent_decode(key, true, &out, &parameter->key, error) ||
            !http_percent_decode(value, true, &out, &parameter->value, error))
            return false;
    }
    return true;
}

void api_arguments_fini(struct api_arguments *arguments)
{
    free(arguments->parameters);
    *arguments = (struct api_arguments){};
}

bool api_arguments_next(const struct api_arguments *arguments, const char *key, size_t *position,
                        struct span *value)
{
    while (*position < arguments->count) {
        const struct api_parameter *parameter = &arguments->parameters[(*position)++];
        if (span_equal_text(parameter->key, key)) {
            *value = parameter->value;
            return true;
        }
    }
    return false;
}

bool api_arguments_single(const struct api_arguments *arguments, const char *key,
                          struct span *value, struct buffer *error)
{
    size_t position = 0;
    struct span second;
    *value = SPAN_EMPTY;
    if (api_arguments_next(arguments, key, &position, value) &&
        api_arguments_next(arguments, key, &position, &second))
        return buffer_refuse(error, "the parameter \"%s\" can be given only once", key);
    return true;
}
