/* Growable arrays. An array is full when its count is a power of two, and then doubles. */
#include "array.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_CAPACITY = 4 };

void *array_extend(void *array, size_t count, size_t element_size)
{
    assert(element_size > 0);
    assert(array || count == 0);
    if (count == 0)
        return realloc(array, FIRST_CAPACITY * element_size);
    bool full = count >= FIRST_CAPACITY && (count & (count - 1)) == 0;
    return full ? realloc(array, 2 * count * element_size) : array;
}

bool array_append(void *array, size_t *count, const void *element, size_t element_size)
{
    uint8_t *elements;
    memcpy(&elements, array, sizeof elements);
    elements = array_extend(elements, *count, element_size);
    if (!elements)
        return false;
    memcpy(array, &elements, sizeof elements);
    memcpy(elements + (*count)++ * element_size, element, element_size);
    return true;
}
