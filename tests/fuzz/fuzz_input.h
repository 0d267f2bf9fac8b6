/* The entry point of a libFuzzer target, and a way to split its input into several values. */
#ifndef FUZZ_FUZZ_INPUT_H
#define FUZZ_FUZZ_INPUT_H

#include "span.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Removes one byte from the input. Returns 0 at its end. */
static inline uint8_t take(struct span *input)
{
    if (input->size == 0)
        return 0;
    input->size--;
    return *input->data++;
}

/* Removes up to `size` bytes. */
static inline struct span take_bytes(struct span *input, size_t size)
{
    struct span taken = span_make(input->data, size < input->size ? size : input->size);
    *input = span_from(*input, taken.size);
    return taken;
}

/* Removes a little-endian length of 10 bits, and that many bytes (`chunk` in seed_corpus.py).
 * AddressSanitizer sees a read beyond a span only if it is the last part of the input. */
static inline struct span take_span(struct span *input)
{
    size_t size = take(input);
    size |= (size_t)(take(input) & 3) << 8;
    return take_bytes(input, size);
}

#endif
