/* Singular and plural forms for messages that contain a count. */
#ifndef BASE_PLURAL_H
#define BASE_PLURAL_H

#include <stdint.h>

/* Returns `one` if the count is 1, and `other` if it is not. The forms can include a verb:
 *
 *     printf("%u %s alive", count, plural(count, "member is", "members are"));
 */
static inline const char *plural(uint64_t count, const char *one, const char *other)
{
    return count == 1 ? one : other;
}

#endif
