/* Tests of the form of a release's version. */
#include "unit_test.h"

#include "release_version.h"

TEST(tags_semantic_versions_and_commit_hashes_are_valid)
{
    static const char *const versions[] = {
        "v1.2", "1.4.0+build.7", "2026-12-31_1", "7",
        "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"};
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++)
        assert_true(release_version_is_valid(span_text(versions[i])));
}

TEST(a_version_is_never_an_option_a_path_or_shell_syntax)
{
    static const char *const versions[] = {
        "",     "-rf",       "+x",
        ".",    "..",        "a..b",
        "a/b",  "~",         "a b",
        "a\nb", "a;b",       "a$b",
        "a`b",  "a*",        "a=b",
        "a:b",  "a'",        "a\\",
        "a%i",  "v\xc3\xa9", "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a080"};
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++)
        assert_false(release_version_is_valid(span_text(versions[i])));
    assert_false(release_version_is_valid(span_make("v1\0x", 4)));
}
