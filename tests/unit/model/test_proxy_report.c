/* Tests the report of a proxy's check, and the rule for certificates. */
#include "support.h"

#include "proxy_report.h"

#define DAY INT64_C(86400)

static bool is_confirmed_at(struct proxy_report *report, uint64_t second, const char *text)
{
    proxy_report_update(report, span_text(text), second * NANOSECONDS_PER_S);
    return report->server_count == 1 && report->servers[0].is_confirmed;
}

TEST(a_server_must_be_down_without_a_break)
{
    struct proxy_report report = {};
    assert_false(is_confirmed_at(&report, 100, "down 10.0.0.2:80\n"));
    assert_false(is_confirmed_at(&report, 110, ""));
    assert_false(is_confirmed_at(&report, 120, "down 10.0.0.2:80\n"));
    assert_false(is_confirmed_at(&report, 130, "down 10.0.0.2:80\n"));
    assert_true(is_confirmed_at(&report, 140, "down 10.0.0.2:80\n"));
    assert_false(is_confirmed_at(&report, 150, "down 10.0.0.3:80\n"));
}

TEST(a_reload_neither_raises_nor_clears_an_alarm)
{
    struct proxy_report report = {};
    assert_false(is_confirmed_at(&report, 100, "pending [fd00::2]:80\n"));
    assert_false(is_confirmed_at(&report, 120, "down [fd00::2]:80\n"));
    assert_false(is_confirmed_at(&report, 140, "pending [fd00::2]:80\n"));
    assert_true(is_confirmed_at(&report, 150, "down [fd00::2]:80\n"));
    assert_true(is_confirmed_at(&report, 160, "pending [fd00::2]:80\n"));
}

TEST(other_output_is_ignored)
{
    struct proxy_report report = {};
    proxy_report_update(&report,
                        span_text("down\ndown web:80\nup 10.0.0.2:80\ncertificate\n"
                                  "certificate 1x /a\ncertificate 99999999999999999999 /a"),
                        1);
    assert_int_equal(report.server_count + report.certificate_count + report.is_empty, 0);
}

TEST(a_full_report_keeps_the_certificates_that_end_first)
{
    struct proxy_report written = {}, report = {};
    BUFFER(text, 8192); /* as much of a check's output as the agent keeps */
    for (uint16_t n = 100; n > 0; n--) {
        proxy_report_add_server(&written, &(struct endpoint){{10}, 4, n}, false);
        proxy_report_add_certificate(&written, span_text("/my \x1b.pem\nempty"), n % 50);
    }
    proxy_report_write(&written, &text);
    proxy_report_update(&report, buffer_span(&text), 1);
    assert_int_equal(report.server_count, PROXY_SERVERS_MAX);
    assert_int_equal(report.certificates[PROXY_CERTIFICATES_MAX - 1].ends, 1);
    assert_string_equal(report.certificates[0].file, "/my \\x1b.pem\\nempty");
}

TEST(a_certificate_is_near_its_end_only_after_its_renewal_was_due)
{
    assert_false(certificate_is_near_its_end(0, 90 * DAY, 75 * DAY));
    assert_true(certificate_is_near_its_end(0, 90 * DAY, 77 * DAY));
    assert_false(certificate_is_near_its_end(0, 6 * DAY, 4 * DAY));
    assert_true(certificate_is_near_its_end(0, 6 * DAY, 5 * DAY));
    assert_true(certificate_is_near_its_end(90 * DAY, DAY, 2 * DAY));
}
