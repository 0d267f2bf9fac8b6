/* The error strings are spelled out here as HashiCorp Serf sends them, so that rewording a constant
 * fails a test. */
#include "rpc_error.h"

#include "unit_test.h"

static enum error_code classify(const char *message)
{
    return rpc_error_classify(span_text(message));
}

TEST(errors_of_serf_agents_are_classified)
{
    assert_int_equal(classify("Authentication required"), ERROR_AUTH_REQUIRED);
    assert_int_equal(classify("Invalid authentication token"), ERROR_AUTH_INVALID);
    assert_int_equal(classify("illegal base64 data at input byte 3"), ERROR_KEY_NOT_BASE64);
    assert_int_equal(classify("Feature not supported"), ERROR_QUERIES_UNSUPPORTED);
    assert_int_equal(classify("Unknown log level: LOUD"), ERROR_UNKNOWN_LOG_LEVEL);
}

TEST(quoted_input_does_not_change_the_code)
{
    assert_int_equal(classify("Failed to compile regex: Authentication required("),
                     ERROR_UNSPECIFIED);
    assert_int_equal(classify(""), ERROR_UNSPECIFIED);
}

TEST(report_can_include_several_causes)
{
    struct span join = span_text("2 errors occurred:\n"
                                 "\t* Failed to resolve db: lookup db: no such host\n"
                                 "\t* Failed to join a: dial tcp a: connect: connection refused\n");
    struct span keys = span_text("No keyring to modify (encryption not enabled) "
                                 "removing the primary key is not allowed "
                                 "requested key is not in the keyring");
    assert_true(rpc_error_includes(join, ERROR_HOST_NOT_FOUND));
    assert_true(rpc_error_includes(join, ERROR_CONNECTION_REFUSED));
    assert_false(rpc_error_includes(join, ERROR_KEY_IS_PRIMARY));
    assert_true(rpc_error_includes(keys, ERROR_ENCRYPTION_DISABLED));
    assert_true(rpc_error_includes(keys, ERROR_KEY_IS_PRIMARY));
    assert_true(rpc_error_includes(keys, ERROR_KEY_NOT_INSTALLED));
    assert_false(rpc_error_includes(SPAN_EMPTY, ERROR_KEY_NOT_INSTALLED));
}
