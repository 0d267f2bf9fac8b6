/* The benchmark's RPC client. It repeats one request on one connection, and decodes as little of
 * the responses as possible, so that the measurement is dominated by the agent.
 *
 *     rpc_calls HOST PORT stats|members|events COUNT WAITING
 *
 * It sends COUNT requests, with at most WAITING in flight; 1 means no pipelining. Only the first
 * response is decoded, to learn its size. The others must have the same size, because all requests
 * use one sequence number and the agent has no other client. The exit status is 1 if a response
 * starts at any other offset or reports an error.
 *
 * It prints "calls COUNT size BYTES seconds SECONDS". */
#include "endpoint.h"
#include "msgpack.h"
#include "rpc_message.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>

enum {
    REQUESTS_SIZE_MAX = 256 * 1024 * 1024,
    READ_SIZE = 1024 * 1024,
    SEQUENCE = 7,
    IDLE_TIMEOUT_MS = 30000, /* The run fails if the agent is silent for this long. */
};

/* The header of every response: an empty error and the sequence number. */
static const uint8_t accepted[] = {0x82, 0xa5, 'E', 'r', 'r', 'o',     'r',
                                   0xa0, 0xa3, 'S', 'e', 'q', SEQUENCE};

struct calls {
    int descriptor;
    uint32_t count, waiting;
    uint32_t answered;
    struct buffer requests; /* all requests, encoded; `ends` has the end offset of each */
    size_t *ends;
    size_t sent;
    size_t answer_size;
    size_t answer_at; /* bytes received of the current response */
};

static void die(const char *what)
{
    fprintf(stderr, "rpc_calls: %s\n", what);
    exit(1);
}

static void connect_to(struct calls *calls, const char *host, uint32_t port)
{
    struct endpoint agent;
    int on = 1;
    if (!endpoint_from_text(&agent, host, (uint16_t)port) || agent.address_size != 4)
        die("HOST is no IPv4 address");
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(agent.port)};
    memcpy(&address.sin_addr, agent.address, 4);
    calls->descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (calls->descriptor < 0 ||
        connect(calls->descriptor, (struct sockaddr *)&address, sizeof address) != 0)
        die(strerror(errno));
    (void)setsockopt(calls->descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/* --- requests --- */

static void write_request(struct buffer *out, enum rpc_command command, const void *body)
{
    const struct rpc_request_header header = {span_text(rpc_commands[command].name), SEQUENCE};
    msgpack_write_structure(out, &rpc_request_header_structure, MSGPACK_RPC, &header);
    if (body)
        msgpack_write_structure(out, rpc_commands[command].request, MSGPACK_RPC, body);
}

static void write_event(struct buffer *out, uint32_t number)
{
    char name[32];
    snprintf(name, sizeof name, "event-%u", number);
    const struct rpc_event event = {.name = span_text(name),
                                    .payload = span_text("xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx")};
    write_request(out, RPC_EVENT, &event);
}

static void prepare(struct calls *calls, const char *kind)
{
    enum rpc_command command = rpc_command_find(span_text(kind));
    bool events = strcmp(kind, "events") == 0;
    if (!events && command != RPC_STATS && command != RPC_MEMBERS)
        die("the third argument is none of stats, members and events");
    buffer_init(&calls->requests, REQUESTS_SIZE_MAX);
    calls->ends = calloc(calls->count, sizeof *calls->ends);
    for (uint32_t i = 0; calls->ends && i < calls->count; i++) {
        if (events)
            write_event(&calls->requests, i);
        else
            write_request(&calls->requests, command, NULL);
        calls->ends[i] = calls->requests.size;
    }
    if (!calls->ends || calls->requests.failed)
        die("out of memory, or too many requests");
}

/* --- responses --- */

static size_t receive(struct calls *calls, uint8_t *bytes, size_t size)
{
    ssize_t got = recv(calls->descriptor, bytes, size, 0);
    if (got <= 0)
        die(got == 0 ? "the agent closed the connection" : strerror(errno));
    return (size_t)got;
}

static void check_start(const uint8_t *bytes, size_t size, size_t at)
{
    if (at < sizeof accepted &&
        memcmp(bytes, accepted + at, size < sizeof accepted - at ? size : sizeof accepted - at))
        die("an answer is an error, or not as long as the first");
}

/* Reads `values` complete msgpack values and returns their total size in bytes. */
static size_t receive_values(struct calls *calls, unsigned values)
{
    struct buffer answer;
    size_t size = 0;
    buffer_init(&answer, REQUESTS_SIZE_MAX);
    while (values > 0) {
        uint8_t *place = buffer_extend(&answer, READ_SIZE);
        if (!place)
            die("an answer is too long");
        size += receive(calls, place, READ_SIZE);
        buffer_truncate(&answer, size);
        struct msgpack_reader reader = msgpack_reader_of(buffer_span(&answer));
        unsigned whole = 0;
        while (whole < values && msgpack_skip(&reader) == MSGPACK_OK)
            whole++;
        values -= whole == values ? whole : 0;
    }
    check_start(answer.data, answer.size, 0);
    buffer_fini(&answer);
    return size;
}

static void greet(struct calls *calls)
{
    const struct rpc_handshake body = {1};
    struct buffer out;
    buffer_init(&out, 256);
    write_request(&out, RPC_HANDSHAKE, &body);
    if (send(calls->descriptor, out.data, out.size, MSG_NOSIGNAL) != (ssize_t)out.size)
        die(strerror(errno));
    buffer_fini(&out);
    receive_values(calls, 1);
}

static void learn_size(struct calls *calls, bool events)
{
    if (send(calls->descriptor, calls->requests.data, calls->ends[0], MSG_NOSIGNAL) !=
        (ssize_t)calls->ends[0])
        die(strerror(errno));
    calls->sent = calls->ends[0];
    calls->answer_size = receive_values(calls, events ? 1 : 2);
    calls->answered = 1;
}

/* --- the calls --- */

static void send_more(struct calls *calls)
{
    uint32_t last = calls->answered + calls->waiting;
    size_t end = calls->ends[(last < calls->count ? last : calls->count) - 1];
    if (end == calls->sent)
        return;
    ssize_t size = send(calls->descriptor, calls->requests.data + calls->sent, end - calls->sent,
                        MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && errno != EAGAIN)
        die(strerror(errno));
    calls->sent += size > 0 ? (size_t)size : 0;
}

static void take_answers(struct calls *calls, const uint8_t *bytes, size_t size)
{
    while (size > 0) {
        size_t left = calls->answer_size - calls->answer_at;
        size_t part = size < left ? size : left;
        check_start(bytes, part, calls->answer_at);
        calls->answer_at += part;
        bytes += part;
        size -= part;
        if (calls->answer_at == calls->answer_size) {
            calls->answer_at = 0;
            calls->answered++;
        }
    }
}

static void run(struct calls *calls)
{
    static uint8_t bytes[READ_SIZE];
    while (calls->answered < calls->count) {
        send_more(calls);
        struct pollfd ready = {.fd = calls->descriptor, .events = POLLIN};
        uint32_t last = calls->answered + calls->waiting;
        if (calls->sent < calls->ends[(last < calls->count ? last : calls->count) - 1]) {
            ready.events = POLLIN | POLLOUT;
            if (poll(&ready, 1, IDLE_TIMEOUT_MS) <= 0)
                die("the agent says nothing");
            if (!(ready.revents & ~POLLOUT))
                continue;
        }
        take_answers(calls, bytes, receive(calls, bytes, sizeof bytes));
    }
}

static double seconds_now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static uint32_t number_of(const char *text)
{
    char *end;
    unsigned long value = strtoul(text, &end, 10);
    if (*text == '\0' || *end != '\0' || value == 0 || value > INT32_MAX)
        die("PORT, COUNT and WAITING are numbers from 1 on");
    return (uint32_t)value;
}

int main(int count, char **words)
{
    struct calls calls = {};
    if (count != 6)
        die("usage: rpc_calls HOST PORT stats|members|events COUNT WAITING");
    calls.count = number_of(words[4]);
    calls.waiting = number_of(words[5]);
    prepare(&calls, words[3]);
    connect_to(&calls, words[1], number_of(words[2]));
    struct timeval idle = {IDLE_TIMEOUT_MS / 1000, 0};
    (void)setsockopt(calls.descriptor, SOL_SOCKET, SO_RCVTIMEO, &idle, sizeof idle);
    greet(&calls);
    learn_size(&calls, strcmp(words[3], "events") == 0);
    double start = seconds_now();
    run(&calls);
    printf("calls %u size %zu seconds %.4f\n", calls.count, calls.answer_size,
           seconds_now() - start);
    return 0;
}
