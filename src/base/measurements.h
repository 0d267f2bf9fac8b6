/* A series of samples: their count, their sum and the most recent values.
 *
 * Recording a sample takes a few additions and allocates nothing. A reader, such as a metrics sink,
 * remembers the last count it saw to find out which samples are new. */
#ifndef BASE_MEASUREMENTS_H
#define BASE_MEASUREMENTS_H

#include <stdint.h>

enum { MEASUREMENTS_KEPT = 32 }; /* a power of two */

struct measurements {
    uint64_t count; /* samples since the start */
    uint64_t sum;
    float recent[MEASUREMENTS_KEPT]; /* sample n is at index n % MEASUREMENTS_KEPT */
};

static inline void measure(struct measurements *measurements, uint64_t value)
{
    measurements->recent[measurements->count++ % MEASUREMENTS_KEPT] = (float)value;
    measurements->sum += value;
}

#endif
