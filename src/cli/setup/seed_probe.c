/* A blocking client for one push/pull and one ping (see seed_probe.h). */
#include "seed_probe.h"

#include "loop.h"
#include "message.h"
#include "rpc_dial.h"
#include "sockets.h"
#include "stream.h"

#include <errno.h>
#include <poll.h>
#include <sys/random.h>
#include <unistd.h>

#define TIMEOUT_NS (5 * NANOSECONDS_PER_S)

enum { REQUEST_SIZE_MAX = 1024, REASON_SIZE_MAX = 256, PINGS = 10 };

/* Returns a connected socket, or -1 with the reason in `error`. */
static int dial(const struct endpoint *seed, int type, struct buffer *error)
{
    union socket_address address;
    int family = seed->address_size == 4 ? AF_INET : AF_INET6;
    int peer = socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    socklen_t size = socket_address_make(&address, family, seed);
    if (peer >= 0 && type == SOCK_STREAM)
        tcp_limit_segments(peer);
    int problem = peer >= 0 && connect(peer, &address.any, size) == 0 ? 0 : errno;
    if (problem == EINPROGRESS &&
        (problem = rpc_wait_for(peer, POLLOUT, loop_now() + TIMEOUT_NS)) == 0)
        getsockopt(peer, SOL_SOCKET, SO_ERROR, &problem, &(socklen_t){sizeof problem});
    if (problem == 0)
        return peer;
    if (peer >= 0)
        close(peer);
    buffer_append_text(
        error,
        problem == ECONNREFUSED
            ? "the TCP port is closed; start the agent there, or open the port in the firewall"
        : problem == ENETUNREACH ? "no route to that network; if that member is also on another "
                                   "one, run its setup command again with -bind"
        : problem == EHOSTUNREACH
            ? "no route to that machine; it is down, or a firewall rejects the connection"
        : problem == ETIME ? "no answer on the TCP port; a firewall blocks it, or that machine is "
                             "down or on another network"
                           : strerror(problem));
    return -1;
}

/* Returns STREAM_MORE if the connection ends or times out before the reply is complete. */
static enum stream_progress exchange_state(int peer, struct wire_codec *codec,
                                           struct stream_reader *reply)
{
    BUFFER(message, REQUEST_SIZE_MAX);
    BUFFER(sealed, REQUEST_SIZE_MAX);
    message_write(&message, MESSAGE_PUSH_PULL, &push_pull_header_structure,
                  &(struct push_pull_header){});
    if (!stream_seal(codec, NULL, buffer_span(&message), &sealed) ||
        send(peer, sealed.data, sealed.size, MSG_NOSIGNAL) < 0)
        return STREAM_MORE;
    enum stream_progress progress = STREAM_MORE;
    uint64_t deadline = loop_now() + TIMEOUT_NS;
    while (progress == STREAM_MORE && rpc_wait_for(peer, POLLIN, deadline) == 0) {
        uint8_t bytes[4096];
        ssize_t size = read(peer, bytes, sizeof bytes);
        if (size <= 0)
            break;
        progress = stream_reader_feed(reply, span_make(bytes, (size_t)size));
    }
    return progress;
}

/* Returns the gossip address of the member that has sent `state`. That is `seed`, unless no live
 * member advertises it, as with a load balancer. A cserf member lists itself first. */
static struct endpoint find_responder(struct push_pull_reader state, const struct endpoint *seed)
{
    struct endpoint first = {}, address;
    for (struct push_node_state member; push_pull_next(&state, &member);) {
        if (member.state > NODE_SUSPECT ||
            !endpoint_from_bytes(&address, member.address, member.port))
            continue;
        if (endpoint_equal(&address, seed))
            return *seed;
        if (first.address_size == 0)
            first = address;
    }
    return first.address_size > 0 ? first : *seed;
}

static enum seed_answer probe_tcp(const struct endpoint *seed, struct wire_codec *codec,
                                  const char *name, struct endpoint *holder,
                                  struct endpoint *responder, struct buffer *members,
                                  struct buffer *error)
{
    int peer = dial(seed, SOCK_STREAM, error);
    if (peer < 0)
        return SEED_SILENT;
    SCOPED(stream_reader_fini) struct stream_reader reply;
    struct push_pull_reader state;
    stream_reader_init(&reply, codec, false, DECOMPRESSED_MAX);
    enum stream_progress progress = exchange_state(peer, codec, &reply);
    close(peer);
    if (reply.problem.error == STREAM_DECRYPT_FAILED) {
        buffer_append_text(error,
                           "wrong key; the cluster's key has been rotated, or that is another "
                           "cluster. Run \"sudo serf setup token\" on a member");
        return SEED_REFUSES;
    }
    if (progress != STREAM_COMPLETE || !push_pull_open(&state, stream_reader_message(&reply))) {
        buffer_append_text(error,
                           "the port is open, but what listens there does not answer as a member "
                           "of an encrypted cluster without a label");
        return progress == STREAM_MORE ? SEED_SILENT : SEED_REFUSES;
    }
    if (members) {
        buffer_reset(members);
        buffer_append_span(members, stream_reader_message(&reply));
    }
    *responder = find_responder(state, seed);
    for (struct push_node_state member; push_pull_next(&state, &member);)
        if (span_equal_text(member.name, name) && member.state <= NODE_SUSPECT)
            endpoint_from_bytes(holder, member.address, member.port);
    return SEED_TCP_ONLY;
}

static bool probe_udp(const struct endpoint *seed, struct wire_codec *codec, struct buffer *error)
{
    BUFFER(message, REQUEST_SIZE_MAX);
    BUFFER(sealed, REQUEST_SIZE_MAX);
    int peer = dial(seed, SOCK_DGRAM, error);
    if (peer < 0)
        return false;
    message_write(&message, MESSAGE_PING, &ping_structure, &(struct ping_message){.sequence = 1});
    keyring_seal(codec->keyring, codec->encryption_version, codec->random, SPAN_EMPTY,
                 buffer_span(&message), &sealed);
    bool answered = false;
    for (int i = 0; i < PINGS && !answered; i++)
        answered = send(peer, sealed.data, sealed.size, 0) > 0 &&
                   rpc_wait_for(peer, POLLIN, loop_now() + TIMEOUT_NS / PINGS) == 0 &&
                   recv(peer, &(char){}, 1, 0) > 0;
    close(peer);
    return answered || buffer_refuse(error, "the UDP port is closed, although TCP works; open the "
                                            "port for both in the firewall");
}

/* A load balancer need not forward UDP, because gossip goes straight to the member behind it. */
static bool probe_gossip(const struct endpoint *seed, const struct endpoint *responder,
                         struct wire_codec *codec, struct buffer *error)
{
    if (endpoint_equal(seed, responder))
        return probe_udp(seed, codec, error);
    BUFFER(reason, REASON_SIZE_MAX);
    if (probe_udp(responder, codec, &reason) || probe_udp(seed, codec, IGNORED_ERROR))
        return true;
    return buffer_refuse(error, "it leads to the member at %s: %s", ENDPOINT_TEXT(responder),
                         buffer_text(&reason));
}

enum seed_answer seed_probe(const struct endpoint *seed, struct span key, const char *name,
                            struct endpoint *holder, struct buffer *members, struct buffer *error)
{
    uint8_t entropy[RANDOM_SEED_SIZE];
    struct random random;
    struct wire_codec codec;
    *holder = (struct endpoint){};
    if (getrandom(entropy, sizeof entropy, 0) != sizeof entropy) {
        buffer_printf(error, "getrandom: %s", strerror(errno));
        return SEED_SILENT;
    }
    random_init(&random, entropy);
    wire_codec_init(&codec, &random);
    codec.keyring = keyring_new();
    enum seed_answer answer = SEED_SILENT;
    struct endpoint responder;
    if (codec.keyring && keyring_add(codec.keyring, key) == KEYRING_OK)
        answer = probe_tcp(seed, &codec, name, holder, &responder, members, error);
    else
        buffer_append_text(error, "out of memory");
    if (answer == SEED_TCP_ONLY && probe_gossip(seed, &responder, &codec, error))
        answer = SEED_ACCEPTS;
    keyring_free(codec.keyring);
    wire_codec_fini(&codec);
    return answer;
}
