/* Conversion from spans to C strings. */
#include "lib_text.h"

void put_c_text(char *place, struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        place[i] = text.data[i] == '\0' ? '?' : (char)text.data[i];
    place[text.size] = '\0';
}

bool append_c_text(struct buffer *buffer, struct span text)
{
    char *place = (char *)buffer_extend(buffer, text.size + 1);
    if (place)
        put_c_text(place, text);
    return place != NULL;
}
