/* A minimal server that gives the baseline for the agent's RPC server. Like any server with many
 * clients, it waits in epoll, reads a request, and sends a response, here one of SIZE bytes. It
 * knows only as much of the protocol as rpc_calls needs: each response has the agent's header and
 * one string as its body.
 *
 *     answer_loop PORT SIZE
 *
 * It listens on 127.0.0.1, and exits when its client disconnects. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>

enum { REQUEST_SIZE_MAX = 4096, ANSWER_SIZE_MAX = 256 * 1024 * 1024 };

/* {"Error": "", "Seq": 7}, followed by the type byte of a string. */
static const uint8_t start[] = {0x82, 0xa5, 'E', 'r', 'r', 'o', 'r',
                                0xa0, 0xa3, 'S', 'e', 'q', 7,   0xdb};
enum { HEADER_SIZE = sizeof start - 1, START_SIZE = sizeof start + 4 };

static void die(const char *what)
{
    fprintf(stderr, "answer_loop: %s\n", what);
    exit(1);
}

static long number_of(const char *text, long maximum)
{
    char *end;
    long value = strtol(text, &end, 10);
    if (*text == '\0' || *end != '\0' || value < 1 || value > maximum)
        die("usage: answer_loop PORT SIZE");
    return value;
}

static int accept_client(long port)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)port),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int on = 1, listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(listener, (const struct sockaddr *)&address, sizeof address) != 0 ||
        listen(listener, 1) != 0)
        die(strerror(errno));
    puts("listening");
    fflush(stdout);
    int client = accept(listener, NULL, NULL);
    if (client < 0 || setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
        die(strerror(errno));
    return client;
}

static int watch(int client)
{
    struct epoll_event event = {.events = EPOLLIN};
    int set = epoll_create1(EPOLL_CLOEXEC);
    if (set < 0 || epoll_ctl(set, EPOLL_CTL_ADD, client, &event) != 0)
        die(strerror(errno));
    return set;
}

static void answer(int client, const uint8_t *bytes, size_t size)
{
    while (size > 0) {
        ssize_t sent = send(client, bytes, size, MSG_NOSIGNAL);
        if (sent < 0)
            die(strerror(errno));
        bytes += sent;
        size -= (size_t)sent;
    }
}

int main(int count, char **words)
{
    if (count != 3)
        die("usage: answer_loop PORT SIZE");
    size_t size = (size_t)number_of(words[2], ANSWER_SIZE_MAX);
    uint8_t request[REQUEST_SIZE_MAX], *bytes = calloc(1, size + START_SIZE);
    if (!bytes || size < START_SIZE)
        die("SIZE is too small, or memory is out");
    uint32_t text_size = htonl((uint32_t)(size - START_SIZE));
    memcpy(bytes, start, sizeof start);
    memcpy(bytes + sizeof start, &text_size, sizeof text_size);
    int client = accept_client(number_of(words[1], UINT16_MAX));
    int set = watch(client);
    struct epoll_event event;
    size_t answer_size = HEADER_SIZE; /* The handshake's response has no body. */
    while (epoll_wait(set, &event, 1, -1) == 1 && recv(client, request, sizeof request, 0) > 0) {
        answer(client, bytes, answer_size);
        answer_size = size;
    }
    free(bytes);
    return 0;
}
