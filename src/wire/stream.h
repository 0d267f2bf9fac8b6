/* The framing of TCP streams (memberlist specification, section 3). A connection carries one
 * request and its response. The side that connects (the connector) sends first:
 *
 *     connector:  [label]  then  0a length(4) sealed   or   message
 *     responder:           then  0a length(4) sealed   or   message
 *
 * "Sealed" means encrypted with AES-GCM. The connector's label is part of the associated data in
 * both directions.
 *
 * The message is sent as it is, or wrapped in one compress message. A plaintext message has no
 * length prefix, so the reader has to parse it as it arrives to find its end. */
#ifndef WIRE_STREAM_H
#define WIRE_STREAM_H

#include "packet.h"

/* Why a stream could not be read. The comments say which fields of struct stream_problem are set,
 * or quote Serf's message. */

enum stream_error {
    STREAM_OK,
    STREAM_CLOSED,          /* "EOF": the peer closed before the message began */
    STREAM_TRUNCATED,       /* "unexpected EOF": the peer closed inside the message */
    STREAM_LABEL_TRUNCATED, /* "cannot decode label; stream has been truncated" */
    STREAM_LABEL_EMPTY,
    STREAM_LABEL_DOUBLE,
    STREAM_LABEL_UNACCEPTABLE,       /* text: the label that was received */
    STREAM_NOT_CONFIGURED_ENCRYPTED, /* it is encrypted, but we have no key */
    STREAM_NOT_ENCRYPTED,            /* it is plaintext, but we require encryption */
    STREAM_TOO_LARGE_SEALED,         /* number: the announced length */
    /* Detail: enum open_status, which is OPEN_EMPTY for an empty plaintext too; number: version or
     * size. */
    STREAM_DECRYPT_FAILED,
    STREAM_UNKNOWN_ALGORITHM, /* number: the algorithm */
    STREAM_DECOMPRESS_FAILED, /* detail: enum lzw_status or decompress_error; number: limit */
    STREAM_EMPTY,             /* "decompressed message is empty" */
    STREAM_MALFORMED,         /* the body is not valid msgpack, or has the wrong structure */
    STREAM_BAD_NODE_COUNT,    /* number: the announced count */
    STREAM_BAD_STATE_SIZE,    /* number: the announced size */
    STREAM_BAD_USER_SIZE,     /* number: the announced size */
    /* Number: the type, for "Received invalid msgType (N)". A connector may send ping, push/pull
     * and user messages, and a responder ack, push/pull and error messages. */
    STREAM_UNKNOWN_TYPE,
    STREAM_OVER_LIMIT, /* larger than the maximum of this reader */
    STREAM_OUT_OF_MEMORY,
};

struct stream_problem {
    enum stream_error error;
    int detail;
    uint64_t number;
    struct span text;
};

/* Returns true if the responder should send an error message before it closes the connection. It
 * does so when it could not unwrap the request (memberlist specification, 3.3 step 3). */
bool stream_problem_is_answered(const struct stream_problem *problem);
/* Appends the text for the error message and the log (memberlist specification, 10.2). */
void stream_problem_text(const struct stream_problem *problem, struct buffer *out);

enum stream_progress {
    STREAM_MORE,     /* the message is not complete yet */
    STREAM_COMPLETE, /* see stream_reader_message; any further bytes are ignored */
    STREAM_FAILED,
};

struct stream_reader {
    struct stream_problem problem; /* set on failure; its text points into the reader */
    size_t large_sealed_bytes;     /* size of a frame above STREAM_SEALED_WARNING, or 0 */
    struct buffer raw;             /* the received bytes, later decrypted and decompressed */
    bool has_label;                /* the connector's request carries our label */
    bool was_plain;                /* it arrived unencrypted although we have a key */

    /* The rest is private to stream.c. */
    struct wire_codec *codec; /* borrowed */
    bool from_connector;      /* a label header may come first */
    bool label_done;
    bool decompressed;
    bool whole; /* `raw` holds the complete unwrapped message, and takes no more input */
    uint8_t stage;
    size_t scanned;                 /* bytes of the message known to be well-formed */
    size_t scan_offset;             /* how far the next value has been scanned */
    struct msgpack_scanner scanner; /* scanning state inside that value */
    uint64_t nodes_left;            /* for a push/pull: node states still to scan */
    /* For a push/pull or user message: size of the trailing raw bytes. */
    uint64_t user_bytes;
};

enum { STREAM_SEALED_WARNING = 12582912 }; /* 60 % of PUSH_PULL_STATE_MAX */

/* Initializes a reader. `maximum` limits the size of the message in each of its forms: received,
 * decrypted and decompressed. Two of these forms can be in memory at the same time. */
void stream_reader_init(struct stream_reader *reader, struct wire_codec *codec, bool from_connector,
                        size_t maximum);
void stream_reader_fini(struct stream_reader *reader);

/* Adds received bytes, which are copied, and parses as far as possible. */
enum stream_progress stream_reader_feed(struct stream_reader *reader, struct span bytes);

/* Tells the reader that the peer has closed the connection. Unless the message is complete, it
 * fails with a problem that says where the message was cut off. */
enum stream_progress stream_reader_end(struct stream_reader *reader);

/* Returns the complete message, starting with its type byte. It points into the reader. */
struct span stream_reader_message(const struct stream_reader *reader);

/* Appends the bytes to send for one message: the label header (from a connector only), then the
 * message, compressed and encrypted according to the codec. `request` is the request being
 * answered, or NULL if we are the connector. Returns false, and appends nothing, if memory runs out
 * or out->maximum would be exceeded. */
bool stream_seal(struct wire_codec *codec, const struct stream_reader *request, struct span message,
                 struct buffer *out);

#endif
