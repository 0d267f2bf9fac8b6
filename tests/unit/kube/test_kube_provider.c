#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include "unit_test.h"

#include "kube_provider.h"

static struct kube_provider provider;
static struct buffer error;

static int set_up(void **state)
{
    (void)state;
    provider = (struct kube_provider){0};
    buffer_init(&error, 1024);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kube_provider_fini(&provider);
    buffer_fini(&error);
    return 0;
}

static void read_settings(const char *text)
{
    kube_provider_fini(&provider);
    buffer_reset(&error);
    assert_true(kube_provider_parse(&provider, span_text(text), &error));
    assert_int_equal(error.size, 0);
}

static void assert_refused(const char *text, const char *reason)
{
    struct kube_provider none;
    buffer_reset(&error);
    assert_false(kube_provider_parse(&none, span_text(text), &error));
    assert_non_null(strstr(buffer_text(&error), reason));
}

TEST_F(settings_are_separated_by_blanks, set_up, tear_down)
{
    read_settings("provider=k8s");
    assert_null(provider.namespace);
    assert_false(provider.host_network);
    read_settings("  provider=k8s\tnamespace=prod  field_selector=status.phase=Running "
                  "host_network=true\n");
    assert_string_equal(provider.namespace, "prod");
    assert_string_equal(provider.field_selector, "status.phase=Running");
    assert_null(provider.label_selector);
    assert_true(provider.host_network);
}

TEST_F(values_with_blanks_stand_in_quotes, set_up, tear_down)
{
    read_settings("provider=k8s label_selector=\"app=serf,tier in (a, b)\" namespace=\"x\"");
    assert_string_equal(provider.label_selector, "app=serf,tier in (a, b)");
    assert_string_equal(provider.namespace, "x");
    read_settings("provider=k8s label_selector=\"a\\\"b\\\\c\"");
    assert_string_equal(provider.label_selector, "a\"b\\c");
}

TEST_F(a_service_is_named_instead_of_pods, set_up, tear_down)
{
    read_settings("provider=k8s service=serf-members");
    assert_string_equal(provider.service, "serf-members");
    assert_refused("provider=k8s service=a label_selector=b=c", "use one or the other");
    assert_refused("provider=k8s service=a field_selector=b=c", "use one or the other");
    assert_refused("provider=k8s service=a host_network=true", "use one or the other");
}

TEST_F(what_is_wrong_is_named, set_up, tear_down)
{
    assert_refused("provider=aws tag_key=x", "unknown provider \"aws\": only k8s is supported; see "
                                             "\"Cloud auto-join\" in docs/joining.md");
    assert_refused("provider=k8s zone=a",
                   "unknown key \"zone\": provider=k8s supports namespace, label_selector, "
                   "field_selector, host_network and service");
    assert_refused("provider=k8s namespace", "\"namespace\" is not a valid setting");
    assert_refused("provider=k8s =x", "\"=\" is not a valid setting");
    assert_refused("namespace=x", "no provider specified: expected provider=k8s");
    assert_refused("provider=k8s \"namespace=x", "is not a valid setting");
    assert_refused("provider=k8s namespace=a namespace=b", "namespace is specified twice");
    assert_refused("provider=k8s host_network=yes",
                   "\"yes\" is not a valid value for host_network: expected true or false");
}

TEST_F(what_go_discover_takes_is_taken, set_up, tear_down)
{
    read_settings("namespace=\"\" host_network=1 \"provider\"=\"k8s\"");
    assert_null(provider.namespace);
    assert_true(provider.host_network);
    read_settings("\"namespace\" = prod host_network = F provider = k8s label_selector=");
    assert_string_equal(provider.namespace, "prod");
    assert_false(provider.host_network);
    assert_null(provider.label_selector);
}

TEST_F(quotes_must_end, set_up, tear_down)
{
    assert_refused("provider=k8s namespace=\"a", "the value of namespace must end with a double");
    assert_refused("provider=k8s namespace=\"a\"b", "the value of namespace must end");
    assert_refused("provider=k8s namespace=\"a\\", "the value of namespace must end");
    assert_refused("provider=k8s namespace=\"a\\nb\"", "the value of namespace must end");
    assert_refused("provider=k8s namespace=a\"b", "must be in double quotes");
    assert_refused("provider=k8s namespace=a\\b", "must be in double quotes");
}

TEST_F(settings_have_a_limit, set_up, tear_down)
{
    static char text[KUBE_SETTINGS_SIZE_MAX + 2];
    memset(text, 'x', sizeof text - 1);
    memcpy(text, "provider=k8s namespace=", 23);
    assert_refused(text, "more than 4096 bytes of settings");
    text[KUBE_SETTINGS_SIZE_MAX] = '\0';
    read_settings(text);
}
