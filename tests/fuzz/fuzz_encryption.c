/* Datagrams and streams of an encrypted cluster. The input is a byte of options, the size of the
 * pieces in which a stream arrives, and a message.
 *
 * As it is, the message comes from a machine without the key, and must be rejected. A fuzzer cannot
 * forge an authentication tag, so it is also sealed here, to reach the code after decryption. */
#include "fuzz_input.h"

#include "stream.h"

#include <assert.h>

enum { MESSAGE_SIZE_MAX = 1 << 20 };

static bool accepts_stream(struct wire_codec *codec, struct span bytes, size_t piece)
{
    struct stream_reader reader;
    BUFFER(reason, 4096);
    stream_reader_init(&reader, codec, true, MESSAGE_SIZE_MAX);
    enum stream_progress progress = STREAM_MORE;
    while (progress == STREAM_MORE)
        progress = bytes.size > 0 ? stream_reader_feed(&reader, take_bytes(&bytes, piece))
                                  : stream_reader_end(&reader);
    if (progress == STREAM_FAILED)
        stream_problem_text(&reader.problem, &reason);
    stream_reader_fini(&reader);
    return progress == STREAM_COMPLETE;
}

static bool accepts_datagram(struct wire_codec *codec, struct span datagram)
{
    struct packet_reader reader;
    BUFFER(reason, 4096);
    struct packet_problem problem = packet_open(&reader, codec, datagram);
    packet_problem_text(&problem, &reason);
    return problem.error == PACKET_OK;
}

static void seal_stream(struct wire_codec *codec, struct span message, size_t piece)
{
    BUFFER(sealed, MESSAGE_SIZE_MAX);
    assert(stream_seal(codec, NULL, message, &sealed));
    assert(accepts_stream(codec, buffer_span(&sealed), piece) ==
           accepts_stream(codec, buffer_span(&sealed), SIZE_MAX));
    sealed.data[sealed.size - 1 - piece % 16] ^= 1;
    assert(!accepts_stream(codec, buffer_span(&sealed), piece));
}

static void seal_datagram(struct wire_codec *codec, struct span message)
{
    struct compound compound;
    BUFFER(sealed, MESSAGE_SIZE_MAX);
    compound_init(&compound);
    assert(compound_add(&compound, message) && packet_seal(codec, &compound, true, &sealed));
    compound_fini(&compound);
    assert(accepts_datagram(codec, buffer_span(&sealed)));
    /* The version byte is not authenticated, so anyone can make the message's end pass as padding. */
    sealed.data[wire_codec_overhead(codec, false)] ^= 1;
    accepts_datagram(codec, buffer_span(&sealed));
    sealed.data[sealed.size - 1] ^= 1;
    assert(!accepts_datagram(codec, buffer_span(&sealed)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct wire_codec codec;
    static struct random nonces;
    random_init(&nonces, (const uint8_t[RANDOM_SEED_SIZE]){1});
    if (!codec.keyring) {
        wire_codec_init(&codec, &nonces);
        codec.keyring = keyring_new();
        keyring_add(codec.keyring, span_text("0123456789abcdef"));
        keyring_add(codec.keyring, span_text("0123456789abcdef0123456789abcdef"));
    }
    struct span message = span_make(data, size);
    uint8_t options = take(&message);
    size_t piece = 1u + take(&message);
    codec.encryption_version = options & 1;
    codec.compress = options & 2;
    codec.label = options & 4 ? span_text("blue") : SPAN_EMPTY;
    codec.label_mode = (enum label_mode)((options >> 3) % 3);
    assert(!accepts_datagram(&codec, message) && !accepts_stream(&codec, message, piece));
    if (message.size > 0) {
        seal_stream(&codec, message, piece);
        seal_datagram(&codec, message);
    }
    return 0;
}
