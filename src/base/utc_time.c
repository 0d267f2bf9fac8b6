/* Parses UTC times with the C library. */
#include "utc_time.h"

time_t utc_time_parse(const char *text)
{
    struct tm parts = {};
    const char *end = text ? strptime(text, UTC_TIME_FORMAT, &parts) : NULL;
    return end && *end == '\0' ? timegm(&parts) : 0;
}
