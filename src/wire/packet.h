/* Encodes and decodes UDP packets (memberlist specification, section 1.2). The layers are applied
 * in this order:
 *
 *     message(s) -> [compound] -> [compress] -> [checksum] -> [encrypt] -> [label] -> datagram
 *
 * Decoding removes them in reverse. A reader works in the scratch buffers of its codec, so only one
 * datagram can be open at a time, and nothing is allocated once those buffers have grown. */
#ifndef WIRE_PACKET_H
#define WIRE_PACKET_H

#include "keyring.h"
#include "lzw.h"
#include "message.h"

enum {
    PACKET_SIZE_MAX = 65536,      /* largest datagram that is accepted */
    PACKET_EXPANDED_MAX = 262144, /* total bytes that one datagram may decompress to */
    PACKET_DEPTH_MAX = 4,         /* valid packets need 3: compress, compound, message */
    COMPOUND_PARTS_MAX = 255,
    COMPOUND_HEADER_SIZE = 2, /* type and count */
    COMPOUND_PART_OVERHEAD = 2,
    CRC_HEADER_SIZE = 5,
    LABEL_SIZE_MAX = 255,
};

/* The stages of adding a label to a running cluster: no label, LABEL_ACCEPT, LABEL_SEND,
 * LABEL_STRICT. Members in adjacent stages understand each other, so the cluster can move to the
 * next stage one member at a time. */
enum label_mode {
    LABEL_STRICT, /* send the label, and require it */
    LABEL_SEND,   /* send the label, and accept traffic with or without it */
    LABEL_ACCEPT, /* send no label, and accept traffic with or without it */
};

/* The encoding settings and scratch memory that packets and streams share. */
struct wire_codec {
    struct keyring *keyring; /* borrowed; NULL or empty if encryption is off */
    struct span label;       /* borrowed; empty if there is no label */
    enum label_mode label_mode;
    bool skip_inbound_label_check; /* an outer layer has already checked and removed the label */
    bool verify_incoming;
    bool verify_outgoing;
    bool compress;
    uint8_t encryption_version;
    struct random *random; /* borrowed; the source of nonces */

    struct buffer plain;    /* reader's scratch: the decrypted datagram */
    struct buffer expanded; /* reader's scratch: decompressed data; never reallocated */
    /* packet_seal's scratch; separate, as it may run while a reader is open. */
    struct buffer assembled;
    struct buffer packed;    /* packet_seal's scratch for compression */
    struct lzw_table *table; /* allocated on first use */
};

/* Sets the defaults: no key, no label, verify_incoming and verify_outgoing on, compression on, and
 * encryption version 1. */
void wire_codec_init(struct wire_codec *codec, struct random *random);
void wire_codec_fini(struct wire_codec *codec);

static inline bool wire_codec_encrypts(const struct wire_codec *codec)
{
    return keyring_count(codec->keyring) > 0;
}

/* Returns the label for outgoing traffic, which is empty if none is sent. */
static inline struct span wire_codec_sent_label(const struct wire_codec *codec)
{
    return codec->label_mode == LABEL_ACCEPT ? SPAN_EMPTY : codec->label;
}

/* Returns true if incoming traffic with this label is accepted. An empty span means no label. */
bool wire_codec_accepts_label(const struct wire_codec *codec, struct span label);

/* Returns how many bytes the label adds to an outgoing datagram, plus those of encryption if
 * `sealed` is set. Subtract this from the packet size budget. */
size_t wire_codec_overhead(const struct wire_codec *codec, bool sealed);

/* Errors in a compress message other than in its LZW data. The values do not overlap with enum
 * lzw_status. */
enum decompress_error {
    DECOMPRESS_MALFORMED = 16, /* the message body cannot be decoded */
    DECOMPRESS_UNKNOWN_ALGORITHM,
};

/* Why a packet was rejected. The comments say which fields of struct packet_problem are set, or
 * quote Serf's message. */
enum packet_error {
    PACKET_OK,
    PACKET_EMPTY,               /* the datagram has no bytes */
    PACKET_LABEL_TRUNCATED,     /* "cannot decode label; packet has been truncated" */
    PACKET_LABEL_EMPTY,         /* "label header cannot be empty when present" */
    PACKET_LABEL_DOUBLE,        /* it has a label despite skip_inbound_label_check */
    PACKET_LABEL_UNACCEPTABLE,  /* text: the label, which is that of another cluster */
    PACKET_DECRYPT_FAILED,      /* detail: enum open_status; number: version or size */
    PACKET_BAD_CHECKSUM,        /* number: computed << 32 | expected */
    PACKET_NO_TYPE,             /* "missing message type byte" */
    PACKET_COMPOUND_NO_COUNT,   /* "missing compound length byte" */
    PACKET_COMPOUND_TRUNCATED,  /* "truncated len slice" */
    PACKET_COMPOUND_PARTS_LOST, /* number: how many parts were truncated; the others were read */
    PACKET_DECOMPRESS_FAILED,   /* detail: enum lzw_status or decompress_error; number: algorithm */
    PACKET_TOO_DEEP,            /* nested deeper than PACKET_DEPTH_MAX */
    PACKET_TOO_LARGE,           /* exceeds PACKET_EXPANDED_MAX; the rest is not read */
    PACKET_OUT_OF_MEMORY,
};

struct packet_problem {
    enum packet_error error;
    int detail;
    uint64_t number;
    struct span text; /* borrowed from the datagram */
};

struct packet_reader {
    struct wire_codec *codec;
    struct {
        struct span lengths; /* lengths of the remaining parts, two bytes each */
        struct span parts;   /* the remaining parts, and any trailing bytes */
    } level[PACKET_DEPTH_MAX];
    int depth;
    struct span pending; /* the next message to process, if has_pending is set */
    bool has_pending;
    bool was_plain;      /* it arrived unencrypted although we have a key */
    bool was_unlabelled; /* it arrived without a label although we have one */
};

/* Starts reading a datagram: removes the label, decrypts it and verifies the checksum. If this
 * reports an error, no part of the datagram may be used. */
struct packet_problem packet_open(struct packet_reader *reader, struct wire_codec *codec,
                                  struct span datagram);

/* Returns the next message in `message`, unpacking compound and compress messages on the way. The
 * message starts with its type byte, and is valid until the next packet_open. Returns false at the
 * end of the datagram.
 *
 * For a part that cannot be read, it returns true with problem->error set. Reading can continue
 * after that, except after PACKET_TOO_LARGE and PACKET_OUT_OF_MEMORY. The type is never compound or
 * compress, but it can be anything else, including an unknown type or a misplaced checksum. */
bool packet_next(struct packet_reader *reader, struct span *message,
                 struct packet_problem *problem);

/* Appends Serf's message for a problem: the part of its log line between "memberlist: " and the
 * sender (memberlist specification, 10.1). A label is quoted and escaped. */
void packet_problem_text(const struct packet_problem *problem, struct buffer *out);

/* Collects up to COMPOUND_PARTS_MAX messages for one datagram. */
struct compound {
    struct buffer parts; /* the messages, concatenated */
    uint16_t sizes[COMPOUND_PARTS_MAX];
    uint16_t count;
};

void compound_init(struct compound *compound);
void compound_fini(struct compound *compound);
void compound_reset(struct compound *compound);
/* Adds a copy of the message. Returns false if the compound is full, the message exceeds 65,535
 * bytes or memory runs out. */
bool compound_add(struct compound *compound, struct span message);
/* Add a message without copying: call compound_begin, write to &compound->parts, then pass the
 * offset to compound_end. If that returns false, the message has been discarded. */
size_t compound_begin(struct compound *compound);
bool compound_end(struct compound *compound, size_t begin);

/* Appends the finished datagram to `out`. The compound must have at least one message. A single
 * message is sent as it is, and several as a compound message. The result is compressed if that
 * makes it smaller, gets a checksum if requested, and is encrypted and labeled according to the
 * codec. Returns false, leaving `out` unchanged, if memory runs out or out->maximum would be
 * exceeded. */
bool packet_seal(struct wire_codec *codec, const struct compound *compound, bool checksum,
                 struct buffer *out);

/* --- compression, shared by packets and streams --- */

/* Appends Serf's message for an lzw_status or a decompress_error. `limit` is the maximum output
 * size in bytes. */
void decompress_error_text(int error, uint64_t algorithm, uint64_t limit, struct buffer *out);
/* Appends a compress message that contains `message`, using `packed` as scratch space. Returns
 * false, and appends nothing, if memory runs out or a buffer is too small. */
bool compress_message_write(struct wire_codec *codec, struct span message, struct buffer *packed,
                            struct buffer *out);
/* Decompresses the body of a compress message into `out`. Returns 0, an lzw_status or a
 * decompress_error. On failure, part of the output may have been appended. */
int compress_message_read(struct span body, struct buffer *out, uint64_t *algorithm);

/* Returns the CRC-32 of IEEE 802.3 and zlib, which the checksum layer uses. */

uint32_t crc32_ieee(struct span bytes);

#endif
