/* LZW, the protocol's compression algorithm 0. It is the variant that GIF uses: least significant
 * bit first, 8-bit literals and codes of up to 12 bits. The output is byte for byte that of Serf's
 * encoder. */
#ifndef WIRE_LZW_H
#define WIRE_LZW_H

#include "buffer.h"

enum lzw_status {
    LZW_OK,
    LZW_TRUNCATED, /* input ended before the end code */
    LZW_INVALID,   /* a code that is not in the table */
    LZW_TOO_LARGE, /* the output would exceed out->maximum */
    LZW_OUT_OF_MEMORY,
};

/* The encoder's dictionary (32 KiB). The caller owns it, so that nothing is allocated per packet.
 * It keeps no state between calls. */
struct lzw_table;
struct lzw_table *lzw_table_new(void); /* returns NULL if memory runs out */
void lzw_table_free(struct lzw_table *table);

/* Appends the compressed form of `input`, which must not point into `out`. If out->maximum would be
 * exceeded or memory runs out, it appends nothing, sets out->failed and returns false. */
bool lzw_compress(struct lzw_table *table, struct span input, struct buffer *out);

/* Appends the decompressed form of `input`. Bytes after the end code are ignored. On failure, the
 * bytes decoded so far stay in `out`, so a caller that limits the work per packet can count them.
 *
 * `input` may point into `out` only if `out` already has its maximum capacity and so cannot move.
 * The packet reader relies on that for nested compress messages. */
enum lzw_status lzw_decompress(struct span input, struct buffer *out);

#endif
