/* A printf that can print NUL bytes.
 *
 * The C library ends a string at its first NUL, whatever the precision. So strings are copied here,
 * and only the other conversions are passed to snprintf. */
#include "log_text.h"

#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { CONVERSION_SIZE_MAX = 32 };

struct writer {
    char *out;
    size_t size, used; /* `used` is always less than `size` */
    va_list arguments;
};

static void add(struct writer *writer, const char *bytes, size_t size)
{
    size_t available = writer->size - 1 - writer->used;
    if (size > available)
        size = available;
    if (size > 0)
        memcpy(writer->out + writer->used, bytes, size);
    writer->used += size;
}

#define ADD_VALUE(writer, conversion, type)                                                        \
    snprintf((writer)->out + (writer)->used, (writer)->size - (writer)->used, conversion,          \
             va_arg((writer)->arguments, type))

/* Formats the next argument with snprintf. `conversion` is a specification such as "%5.1f", in
 * which any "*" has been replaced by its number. */
static void add_value(struct writer *writer, const char *conversion)
{
    size_t length = strlen(conversion);
    char type = conversion[length - 1], modifier = conversion[length - 2];
    int size;
    if (type == 's' || type == 'p')
        size = ADD_VALUE(writer, conversion, void *);
    else if (strchr("aAeEfFgG", type))
        size = ADD_VALUE(writer, conversion, double);
    else if (modifier == 'l' && conversion[length - 3] == 'l')
        size = ADD_VALUE(writer, conversion, long long);
    else if (modifier == 'l')
        size = ADD_VALUE(writer, conversion, long);
    else if (modifier == 'j')
        size = ADD_VALUE(writer, conversion, intmax_t);
    else if (modifier == 'z' || modifier == 't')
        size = ADD_VALUE(writer, conversion, size_t);
    else
        size = ADD_VALUE(writer, conversion, int);
    size_t available = writer->size - 1 - writer->used;
    writer->used += size < 0 ? 0 : (size_t)size < available ? (size_t)size : available;
}

/* Handles the conversion that starts at `format`, just after the "%". Returns the position after
 * it. */
static const char *add_conversion(struct writer *writer, const char *format)
{
    char conversion[CONVERSION_SIZE_MAX] = "%";
    size_t used = 1;
    if (strncmp(format, ".*s", 3) == 0) {
        int size = va_arg(writer->arguments, int);
        add(writer, va_arg(writer->arguments, const char *), size > 0 ? (size_t)size : 0);
        return format + 3;
    }
    if (*format == 's') {
        const char *text = va_arg(writer->arguments, const char *);
        add(writer, text, strlen(text));
        return format + 1;
    }
    for (; strchr("-+ #0123456789.*hljzt", *format) && *format; format++) {
        if (*format == '*')
            used += (size_t)snprintf(conversion + used, sizeof conversion - used, "%d",
                                     va_arg(writer->arguments, int));
        else
            conversion[used++] = *format;
    }
    conversion[used] = *format;
    if (*format == '%')
        add(writer, "%", 1);
    else if (*format)
        add_value(writer, conversion);
    return *format ? format + 1 : format;
}

size_t log_text_format(char *out, size_t size, const char *format, va_list arguments)
{
    assert(size > 0);
    struct writer writer = {.out = out, .size = size};
    va_copy(writer.arguments, arguments);
    while (*format) {
        size_t plain = strcspn(format, "%");
        add(&writer, format, plain);
        format += plain;
        if (*format)
            format = add_conversion(&writer, format + 1);
    }
    va_end(writer.arguments);
    out[writer.used] = '\0';
    return writer.used;
}
