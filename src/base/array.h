/* Growable arrays, as a plain pointer and a count. The capacity is not stored, because it follows
 * from the count. */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

#include <stddef.h>
#include <stdint.h>

/* Returns the array with capacity for `count` + 1 elements; it may have moved. Capacities are
 * powers of two. Returns NULL if memory runs out, and the old array is then unchanged. The array
 * must have been allocated by this function, or be NULL with a `count` of 0. */
void *array_extend(void *array, size_t count, size_t element_size);

/* Appends a copy of the element and increments `*count`. `array` is the address of the array
 * pointer. Returns false if memory runs out. */
bool array_append(void *array, size_t *count, const void *element, size_t element_size);

/* Returns the next capacity for an array that stores its own. This is for per-member arrays, where
 * unused capacity adds up in a large cluster. Small arrays grow by half. Large ones grow by an
 * eighth, which stays cheap because the kernel can remap their pages. */
static inline uint32_t array_grown(uint32_t capacity)
{
    return capacity < 8 ? 8 : capacity + (capacity < 1024 ? capacity / 2 : capacity / 8);
}

/* Returns the first capacity in the sequence of array_grown that holds `needed` elements. Using the
 * same sizes everywhere lets the allocator reuse freed blocks. */
static inline uint32_t array_grown_for(uint32_t capacity, uint32_t needed)
{
    while (capacity < needed)
        capacity = array_grown(capacity);
    return capacity;
}

#endif
