#include "api_fixture.h"

#include "../os/silent_listener.h"
#include "kube_api.h"
#include "later_clock.h"
#include "resolver.h"

struct outcome {
    unsigned count, status;
    char body[4096], error[1024];
    struct kube_api *free; /* inside the callback */
};

static struct api_server server;
static struct kube_config config;
static struct kube_api *api;
static struct outcome outcome;

static const char hello[] = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";

static void on_done(void *context, unsigned status, struct span body, const char *error)
{
    struct outcome *to = context;
    to->count++;
    to->status = status;
    assert_true((status == 0) == (error != NULL));
    snprintf(to->body, sizeof to->body, "%.*s", SPAN_PRINT(body));
    snprintf(to->error, sizeof to->error, "%s", error ? error : "");
    kube_api_free(to->free);
}

static int set_up(void **state)
{
    struct loop *loop = loop_new();
    *state = loop;
    outcome = (struct outcome){0};
    clock_stands_at = 0;
    if (!loop || api_start(&server) != 0)
        return -1;
    server.answer = hello;
    config = (struct kube_config){
        .server = server.url, .directory = server.directory, .timeout = LOOP_TIMEOUT_NS};
    api = kube_api_new(loop, &config);
    return api ? 0 : -1;
}

static int tear_down(void **state)
{
    kube_api_free(api);
    loop_free(*state);
    api_stop(&server);
    return 0;
}

static void use_config(struct loop *loop)
{
    kube_api_free(api);
    api = kube_api_new(loop, &config);
    assert_non_null(api);
}

static void get(struct loop *loop, const char *path)
{
    unsigned before = outcome.count;
    assert_true(kube_api_request(api, KUBE_GET, path, NULL, SPAN_EMPTY, on_done, &outcome));
    assert_int_equal(outcome.count, before);
    assert_true(loop_until(loop, &outcome.count, before + 1));
}

static void assert_failed(const char *reason)
{
    assert_int_equal(outcome.status, 0);
    if (!strstr(outcome.error, reason))
        fail_msg("\"%s\" is not in \"%s\"", reason, outcome.error);
    assert_null(strstr(outcome.error, "secret"));
}

TEST_F(a_request_carries_the_token_and_the_host, set_up, tear_down)
{
    char host[64];
    get(*state, "/api/v1/namespaces/default/pods?limit=1");
    assert_int_equal(outcome.status, 200);
    assert_string_equal(outcome.body, "hello");
    assert_int_equal(
        strncmp(server.request, "GET /api/v1/namespaces/default/pods?limit=1 HTTP/1.1\r\n", 54), 0);
    snprintf(host, sizeof host, "\r\nHost: 127.0.0.1:%u\r\n", server.port);
    assert_non_null(strstr(server.request, host));
    assert_non_null(strstr(server.request, "\r\nAuthorization: Bearer secret-token\r\n"));
    assert_null(strstr(server.request, "Content-"));
}

TEST_F(a_patch_carries_its_body, set_up, tear_down)
{
    assert_true(kube_api_request(api, KUBE_PATCH, "/x", "application/merge-patch+json",
                                 span_text("{\"data\": {}}"), on_done, &outcome));
    assert_true(loop_until(*state, &outcome.count, 1));
    assert_int_equal(outcome.status, 200);
    assert_int_equal(strncmp(server.request, "PATCH /x HTTP/1.1\r\n", 19), 0);
    assert_non_null(strstr(server.request, "\r\nContent-Type: application/merge-patch+json\r\n"
                                           "Content-Length: 12\r\n"));
    assert_non_null(strstr(server.request, "\r\n\r\n{\"data\": {}}"));
}

TEST_F(a_status_that_is_no_success_is_an_answer, set_up, tear_down)
{
    server.answer = "HTTP/1.1 307 Temporary Redirect\r\nLocation: https://127.0.0.1:1/\r\n"
                    "Content-Length: 0\r\n\r\n";
    get(*state, "/");
    assert_int_equal(outcome.status, 307);
    server.answer = "HTTP/1.1 403 Forbidden\r\nTransfer-Encoding: chunked\r\n\r\n"
                    "2\r\nno\r\n0\r\n\r\n";
    get(*state, "/");
    assert_int_equal(outcome.status, 403);
    assert_string_equal(outcome.body, "no");
    assert_int_equal(server.requests, 2);
}

TEST_F(files_are_read_anew_for_each_request, set_up, tear_down)
{
    get(*state, "/");
    api_write_file(&server, "token", "second");
    api_use_certificate(&server, &server.untrusted, "IP:127.0.0.1");
    api_trust(&server, &server.untrusted);
    get(*state, "/");
    assert_int_equal(outcome.status, 200);
    assert_non_null(strstr(server.request, "Bearer second\r\n"));
}

TEST_F(a_server_without_proof_gets_nothing, set_up, tear_down)
{
    api_use_certificate(&server, &server.untrusted, "IP:127.0.0.1");
    get(*state, "/");
    assert_failed(": tls: failed to verify the server's certificate: ");
    api_use_certificate(&server, &server.authority, "IP:127.0.0.2,DNS:127.0.0.1");
    get(*state, "/");
    assert_failed("IP address mismatch");
    snprintf(server.url, sizeof server.url, "https://localhost:%u", server.port);
    get(*state, "/");
    assert_failed("hostname mismatch");
    assert_int_equal(server.requests, 0);
}

TEST_F(a_server_may_be_called_by_its_name, set_up, tear_down)
{
    snprintf(server.url, sizeof server.url, "https://localhost:%u/", server.port);
    get(*state, "/");
    assert_int_equal(outcome.status, 200);
    assert_non_null(strstr(server.request, "\r\nHost: localhost:"));
}

/* What each name leads to; none: what the resolver says. */
static struct endpoint addresses[2];
static size_t address_count;

bool __real_resolver_lookup(struct resolver *resolver, struct span host, uint16_t port,
                            resolver_done *done, void *context);
bool __wrap_resolver_lookup(struct resolver *resolver, struct span host, uint16_t port,
                            resolver_done *done, void *context);

bool __wrap_resolver_lookup(struct resolver *resolver, struct span host, uint16_t port,
                            resolver_done *done, void *context)
{
    if (address_count == 0)
        return __real_resolver_lookup(resolver, host, port, done, context);
    done(context, addresses, address_count, NULL);
    return true;
}

static void turn_later(struct loop *loop, uint64_t nanoseconds)
{
    clock_stands_at += nanoseconds;
    for (int i = 0; i < 10; i++)
        loop_turn(loop, false);
}

TEST_F(a_silent_server_costs_its_part_of_the_time_and_the_next_is_asked, set_up, tear_down)
{
    struct silent_listener silent;
    silent_listener_open(&silent);
    addresses[0] = silent.address;
    assert_true(endpoint_from_text(&addresses[1], "127.0.0.1", server.port));
    address_count = 2;
    snprintf(server.url, sizeof server.url, "https://localhost:%u", server.port);
    clock_stop();
    assert_true(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
    turn_later(*state, 0);
    turn_later(*state, LOOP_TIMEOUT_NS / 2);
    clock_go_on();
    assert_true(loop_until(*state, &outcome.count, 1));
    address_count = 0;
    silent_listener_close(&silent);
    assert_int_equal(outcome.status, 200);
}

TEST_F(old_versions_of_tls_are_refused, set_up, tear_down)
{
    SSL_CTX_set_security_level(server.context, 0);
    SSL_CTX_set_min_proto_version(server.context, TLS1_VERSION);
    SSL_CTX_set_max_proto_version(server.context, TLS1_1_VERSION);
    get(*state, "/");
    assert_failed(": tls: ");
    assert_int_equal(server.requests, 0);
}

TEST_F(only_https_is_spoken, set_up, tear_down)
{
    const char *wrong[] = {"http://127.0.0.1:80",  "127.0.0.1:443",    "https://",
                           "https://a:0",          "https://a:65536",  "https://a:x",
                           "https://fd00::1",      "https://[fd00::1", "https://[10.0.0.1]",
                           "https://[fd00::1]443", "https://user@a",   "https://a/path",
                           "https://a:443:443",    "https://a b",      "https://a\r\nHost: b"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        config.server = wrong[i];
        use_config(*state);
        get(*state, "/");
        assert_failed(" must be https://HOST or https://HOST:PORT");
    }
}

TEST_F(the_environment_names_the_server, set_up, tear_down)
{
    char port[8];
    config.server = NULL;
    use_config(*state);
    unsetenv("KUBERNETES_SERVICE_HOST");
    get(*state, "/");
    assert_failed("KUBERNETES_SERVICE_HOST is not set");
    setenv("KUBERNETES_SERVICE_HOST", "a/b", 1);
    get(*state, "/");
    assert_failed("KUBERNETES_SERVICE_HOST is \"a/b\", which is not a valid host");
    setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1);
    setenv("KUBERNETES_SERVICE_PORT", "tcp://1", 1);
    get(*state, "/");
    assert_failed("KUBERNETES_SERVICE_PORT is \"tcp://1\", which is not a valid port");
    snprintf(port, sizeof port, "%u", server.port);
    setenv("KUBERNETES_SERVICE_PORT", port, 1);
    get(*state, "/");
    assert_int_equal(outcome.status, 200);
    setenv("KUBERNETES_SERVICE_HOST", "::1", 1);
    setenv("KUBERNETES_SERVICE_PORT", "", 1);
    get(*state, "/");
    assert_failed("https://[::1]:443: ");
    unsetenv("KUBERNETES_SERVICE_HOST");
    unsetenv("KUBERNETES_SERVICE_PORT");
}

TEST_F(what_is_wrong_with_the_account_is_told, set_up, tear_down)
{
    char text[256];
    api_write_file(&server, "token", "secret\nX-Header: 1");
    get(*state, "/");
    assert_failed("the service account's token contains invalid characters");
    api_write_file(&server, "token", " \n");
    get(*state, "/");
    assert_failed("/token is empty");
    api_write_file(&server, "token", "secret");
    api_write_file(&server, "ca.crt", "none\n");
    get(*state, "/");
    assert_failed("/ca.crt: the certificates can't be read: none found");
    api_write_file(&server, "ca.crt",
                   "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    get(*state, "/");
    assert_failed("/ca.crt: the certificates can't be read: ");
    config.directory = "/nowhere";
    use_config(*state);
    get(*state, "/");
    snprintf(text, sizeof text, "open /nowhere/token: no such file or directory");
    assert_string_equal(outcome.error, text);
}

TEST_F(nobody_there_is_told_with_the_address, set_up, tear_down)
{
    config.server = "https://127.0.0.1:9";
    use_config(*state);
    get(*state, "/");
    assert_string_equal(outcome.error, "https://127.0.0.1:9: dial tcp 127.0.0.1:9: connect: "
                                       "connection refused");
}

TEST_F(answers_have_a_limit, set_up, tear_down)
{
    config.answer_size_max = 4;
    use_config(*state);
    get(*state, "/");
    assert_failed("the answer is larger than the limit");
    server.answer = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nhell";
    get(*state, "/");
    assert_string_equal(outcome.body, "hell");
}

TEST_F(an_answer_that_is_cut_is_none, set_up, tear_down)
{
    server.answer = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhello";
    get(*state, "/");
    assert_failed("the connection closed before the response was complete");
    /* Without a length only TLS's goodbye tells a whole answer from a part. */
    server.answer = "HTTP/1.1 200 OK\r\n\r\nhello";
    get(*state, "/");
    assert_string_equal(outcome.body, "hello");
    server.cut = true;
    get(*state, "/");
    assert_failed("the connection closed before the response was complete");
}

TEST_F(waiting_has_an_end, set_up, tear_down)
{
    server.hang = true;
    config.timeout = 200000000;
    use_config(*state);
    /* The handshake can take any length of time, so the clock stands until the request is in. */
    clock_stop();
    assert_true(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
    while (server.requests == 0 && outcome.count == 0)
        loop_turn(*state, true);
    turn_later(*state, config.timeout - 1);
    assert_int_equal(outcome.count, 0);
    clock_stands_at++;
    assert_true(loop_until(*state, &outcome.count, 1));
    assert_failed("timed out after 200ms waiting for the response");
}

TEST_F(freeing_the_client_silences_its_requests, set_up, tear_down)
{
    struct loop *loop = *state;
    for (unsigned turns = 0; turns < 12; turns++) {
        assert_true(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
        assert_true(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
        unsigned before = outcome.count;
        for (unsigned i = 0; i < turns && outcome.count == before; i++)
            loop_turn(loop, false);
        before = outcome.count;
        kube_api_free(api);
        loop_turn(loop, false);
        assert_int_equal(outcome.count, before);
        api = kube_api_new(loop, &config);
        assert_non_null(api);
    }
}

TEST_F(the_client_may_be_freed_inside_an_answer, set_up, tear_down)
{
    outcome.free = api;
    api = NULL;
    assert_true(kube_api_request(outcome.free, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
    assert_true(loop_until(*state, &outcome.count, 1));
    assert_string_equal(outcome.body, "hello");
}

TEST_F(requests_at_once_have_a_limit, set_up, tear_down)
{
    for (unsigned i = 0; i < KUBE_REQUESTS_MAX; i++)
        assert_true(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
    assert_false(kube_api_request(api, KUBE_GET, "/", NULL, SPAN_EMPTY, on_done, &outcome));
}

TEST_F(requests_that_have_ended_make_room_for_others, set_up, tear_down)
{
    config.server = "nowhere";
    use_config(*state);
    for (unsigned i = 0; i <= KUBE_REQUESTS_MAX; i++)
        get(*state, "/");
}

TEST_F(the_account_has_a_namespace, set_up, tear_down)
{
    struct buffer name, error;
    buffer_init(&name, 100);
    buffer_init(&error, 256);
    assert_true(kube_account_namespace(&config, &name, &error));
    assert_string_equal(buffer_text(&name), "prod");
    config.directory = "/nowhere";
    assert_false(kube_account_namespace(&config, &name, &error));
    assert_string_equal(buffer_text(&error), "open /nowhere/namespace: no such file or directory");
    buffer_fini(&name);
    buffer_fini(&error);
}

static void assert_status_text(unsigned status, const char *body, const char *expected)
{
    struct buffer text;
    buffer_init(&text, 2048);
    kube_status_text(status, span_text(body), &text);
    assert_string_equal(buffer_text(&text), expected);
    buffer_fini(&text);
}

TEST_F(a_status_is_told_with_the_server_s_message, set_up, tear_down)
{
    assert_status_text(403, "{\"message\": \"pods is forbidden\\nUser \\\"x\\\"\"}",
                       "403 Forbidden: pods is forbidden\\nUser \"x\"");
    assert_status_text(500, "<html>", "500 Internal Server Error");
    assert_status_text(404, "{\"message\": 5}", "404 Not Found");
    assert_status_text(418, "", "418");
    assert_status_text(302, "", "302 (a redirect, which is not followed)");
}

TEST_F(text_is_percent_encoded, set_up, tear_down)
{
    struct buffer out;
    buffer_init(&out, 256);
    kube_append_encoded(&out, span_text("app=serf,tier in (a,b)&-._~/%\xc3"));
    assert_string_equal(buffer_text(&out), "app%3Dserf%2Ctier%20in%20%28a%2Cb%29%26-._~%2F%25%C3");
    buffer_fini(&out);
}
