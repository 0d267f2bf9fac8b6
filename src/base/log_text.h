/* printf for log lines that quote names from peers, which can contain any byte. */
#ifndef BASE_LOG_TEXT_H
#define BASE_LOG_TEXT_H

#include <stdarg.h>
#include <stddef.h>

/* Like vsnprintf, except that "%.*s" copies exactly that many bytes, even if they include a NUL.
 * `size` must be at least 1. Returns the number of bytes written, excluding the terminator, which
 * is at most `size` - 1. %n and long double are not supported. */
size_t log_text_format(char *out, size_t size, const char *format, va_list arguments)
    __attribute__((format(printf, 3, 0)));

#endif
