/* Tests the rules for a user's template on edits of the shipped one. */
#include "support.h"

#include "proxy_template.h"
#include "template_mistakes.h"

enum { TEXT_SIZE_MAX = 64 * 1024 };

#define CHROOT       "global\n\tchroot /var/lib/haproxy\n"
#define RENDERED     "copy of a rendered"
#define WRONG_OWNER  "unix-bind user"
#define OWN_INSTANCE "server web-1:1 10.0.0.2:8000 weight 1 check tcp-ut 30s\n"

/* An empty `reason` means that the template is accepted. */
static void expect(const char *template, const char *reason)
{
    BUFFER(error, TEXT_SIZE_MAX);
    assert_int_equal(template_check_mistakes(span_text(template), &error), *reason == '\0');
    assert_contains(buffer_text(&error), reason);
}

/* Puts `added` before the shipped template, and comments out each occurrence of `removed`. */
static void expect_edit(const char *added, const char *removed, const char *reason)
{
    const struct proxy_spec spec = {.service = "customer-portal", .listen.port = 80};
    BUFFER(text, TEXT_SIZE_MAX);
    buffer_append_text(&text, added);
    assert_true(proxy_template_write(&spec, &text, IGNORED_ERROR));
    for (const char *found; removed && (found = strstr(buffer_text(&text), removed));)
        text.data[found - buffer_text(&text)] = '#';
    expect(buffer_text(&text), reason);
}

TEST(chroot_is_refused_only_if_it_hides_a_relay_that_is_in_use)
{
    expect_edit("", NULL, "");
    expect_edit(CHROOT, NULL, "chroot hides");
    expect_edit(CHROOT, "chroot", "");
    expect_edit(CHROOT, "use_backend", "");
    expect_edit(CHROOT, "server newest \"unix@", "");
    expect_edit(CHROOT "unsetenv SERF_PROXY_DIRECTORY\n", NULL, "");
    expect_edit("global\nchroot \"/\"\n", NULL, "");
}

TEST(a_users_backend_is_not_taken_for_the_relay)
{
    expect_edit(CHROOT "frontend mail\nuse_backend smtp.relay\n", "use_backend customer", "");
}

TEST(the_workers_must_be_able_to_open_the_relays_socket)
{
    expect_edit("global\nuser nobody\n", "unix-bind", WRONG_OWNER);
    expect_edit("global\nuid 4242\nunix-bind user nobody\n", "user haproxy", WRONG_OWNER);
    expect_edit("global\nuser nobody\nunix-bind user nobody\n", "user haproxy", "");
    expect_edit("global\nuser root\nunix-bind user nobody\n", "user haproxy", "");
    expect_edit("global\nuser nobody\n", "mode 600", "");
    expect_edit("userlist staff\nuser nobody\n", "user haproxy", "");
}

TEST(a_rendered_configuration_is_refused_with_or_without_its_last_section)
{
    BUFFER(stats, TEXT_SIZE_MAX);
    proxy_template_add_stats("/run/serf-proxy/billing-api/stats.sock", 100, &stats);
    expect(buffer_text(&stats), RENDERED);
    expect(OWN_INSTANCE, RENDERED);
    expect_edit(OWN_INSTANCE, NULL, "");
    expect_edit("global\nstats socket /run/serf-proxy/web/admin.sock\n", NULL, "");
    expect("server legacy 10.0.0.9:8000 check\n", "");
}

TEST(leaving_a_configuration_with_two_stats_sockets_needs_a_restart)
{
    BUFFER(running, TEXT_SIZE_MAX);
    for (int count = 1; count <= 2; count++) {
        proxy_template_add_stats("/run/serf-proxy/billing-api/stats.sock", 100, &running);
        assert_int_equal(template_needs_restart(span_text("global\n"), buffer_span(&running)),
                         count == 2);
    }
}

TEST(a_template_follows_discovery_through_a_block_or_dns)
{
    assert_true(template_follows_discovery(span_text("{{each service=web}}{{host}}{{end}}")));
    assert_true(template_follows_discovery(
        span_text("server-template web 100 _web._tcp.service.serf resolvers serf")));
    assert_false(template_follows_discovery(span_text("server legacy 10.0.0.9:8000")));
}
