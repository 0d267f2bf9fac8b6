/* Tests the TCP transport of the DNS server, with a fake dns_answer. */
#include "../../os/loop_fixture.h"
#include "dns_answers.h"
#include "dns_server.h"
#include "leak_check.h"
#include "own_network.h"

#include <netinet/in.h>

enum { ANSWER_SIZE = 60000, QUESTIONS = 500 };

static unsigned answers;

bool dns_answer(struct dns_zone *zone, const struct dns_request *request, struct buffer *out,
                struct dns_outcome *outcome)
{
    static const uint8_t answer[ANSWER_SIZE];
    (void)zone;
    assert_int_equal(request->message.size, 12);
    assert_int_equal(request->path, DNS_OVER_TCP);
    answers++;
    *outcome = (struct dns_outcome){};
    return buffer_append(out, answer, sizeof answer);
}

static struct dns_settings default_settings(void *context)
{
    (void)context;
    return (struct dns_settings){};
}

static int dial(void)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(DNS_PORT),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int descriptor = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(descriptor, (const struct sockaddr *)&address, sizeof address), 0);
    return descriptor;
}

TEST(a_client_that_does_not_read_causes_backpressure)
{
    static uint8_t bytes[ANSWER_SIZE], questions[QUESTIONS][14];
    struct endpoint at = {.address = {127, 0, 0, 1}, .address_size = 4, .port = DNS_PORT};
    struct buffer error;
    struct dns_metrics metrics = {};
    if (!enter_own_network())
        skip();
    struct loop *loop = loop_new();
    buffer_init(&error, 512);
    struct dns_server *server = dns_server_new(
        &(struct dns_server_config){
            .loop = loop, .address = at, .metrics = &metrics, .settings = default_settings},
        &error);
    assert_non_null(server);
    int client = dial();
    for (size_t i = 0; i < QUESTIONS; i++)
        questions[i][1] = 12;
    assert_int_equal(send(client, questions, sizeof questions, 0), sizeof questions);
    long before = memory_in_use();
    assert_true(loop_until(loop, &answers, 1));
    size_t received = 0;
    for (uint64_t end = loop_now() + LOOP_TIMEOUT_NS; loop_now() < end;) {
        assert_true(memory_in_use() - before < 1024 * 1024);
        ssize_t size = recv(client, bytes, sizeof bytes, MSG_DONTWAIT);
        received += size > 0 ? (size_t)size : 0;
        if (received == QUESTIONS * (2 + (size_t)ANSWER_SIZE))
            break;
        loop_turn(loop, false);
    }
    assert_int_equal(received, QUESTIONS * (2 + ANSWER_SIZE));
    close(client);
    dns_server_free(server);
    loop_free(loop);
    buffer_fini(&error);
}
