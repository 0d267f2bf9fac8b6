/* A response made of interned pieces (see shared_text.h). */
#include "shared_text.h"

#include "array.h"

#include <assert.h>
#include <stdlib.h>

void shared_text_fini(struct shared_text *text)
{
    while (text->size > 0)
        shared_text_consume(text);
    free(text->pieces);
    *text = (struct shared_text){};
}

static bool append(struct shared_text *text, struct span bytes)
{
    struct atom **pieces = array_extend(text->pieces, text->count, sizeof(struct atom *));
    if (!pieces)
        return false;
    text->pieces = pieces;
    struct atom *piece = intern(text->pool, bytes);
    if (!piece)
        return false;
    pieces[text->count++] = piece;
    text->size += bytes.size;
    return true;
}

void shared_text_take(struct shared_text *text, struct buffer *piece)
{
    if (piece->failed || (piece->size > 0 && !append(text, buffer_span(piece))))
        text->failed = true;
    buffer_reset(piece);
}

struct span shared_text_peek(const struct shared_text *text)
{
    assert(text->first < text->count);
    return atom_span(text->pieces[text->first]);
}

void shared_text_consume(struct shared_text *text)
{
    text->size -= shared_text_peek(text).size;
    intern_release(text->pool, text->pieces[text->first++]);
}
