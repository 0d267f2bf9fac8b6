/* Which command the arguments select, what it receives, and what is printed on standard error. */
#include "advice.h"
#include "command.h"
#include "text_output.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "unit_test.h"

static char ran[256];

static int record_run(const char *name, int argc, char **argv)
{
    snprintf(ran, sizeof ran, "%s", name);
    for (int i = 1; i < argc; i++)
        snprintf(ran + strlen(ran), sizeof ran - strlen(ran), " %s", argv[i]);
    return 0;
}

static int run_members(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "-timed-out") == 0)
        advise_about_error(ERROR_AGENT_TIMED_OUT, "");
    if (argc == 2 && strcmp(argv[1], "-long") == 0) {
        struct buffer out;
        buffer_init(&out, 4);
        buffer_append_text(&out, "too long");
        put_buffer(stdout, &out);
        buffer_fini(&out);
    }
    return record_run("members", argc, argv);
}

static int run_version(int argc, char **argv)
{
    return record_run("version", argc, argv);
}

static const struct command members = {"members", "Lists", "Usage: serf members", run_members, 0};
static const struct command version = {"version", "Prints", "", run_version, 0};
static const struct command *const commands[] = {&members, &version};

static char printed[2048]; /* captured standard error */

static int dispatch_words(const char **argv)
{
    int argc = 0;
    while (argv[argc])
        argc++;
    FILE *file = tmpfile();
    assert_non_null(file);
    fflush(stderr);
    int before = dup(STDERR_FILENO);
    dup2(fileno(file), STDERR_FILENO);
    ran[0] = '\0';
    int status = dispatch(commands, 2, argc, (char **)argv);
    fflush(stderr);
    dup2(before, STDERR_FILENO);
    close(before);
    assert_int_equal(fseek(file, 0, SEEK_SET), 0);
    size_t size = fread(printed, 1, sizeof printed - 1, file);
    printed[size] = '\0';
    fclose(file);
    return status;
}

#define DISPATCH(...) dispatch_words((const char *[]){"serf", __VA_ARGS__, NULL})

static const char usage[] = "Usage: serf [--version] [--help] <command> [<args>]\n\n"
                            "Available commands are:\n"
                            "    members    Lists\n"
                            "    version    Prints\n"
                            "\n";

TEST(missing_or_unknown_command_exits_with_127)
{
    static const char *const words[] = {"help", "bogus", "-bogus", "-version", "MEMBERS", "member"};
    assert_int_equal(dispatch_words((const char *[]){"serf", NULL}), 127);
    assert_memory_equal(printed, usage, strlen(usage));
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        assert_int_equal(DISPATCH(words[i]), 127);
        assert_memory_equal(printed, usage, strlen(usage));
    }
    assert_int_equal(DISPATCH("bogus", "-h"), 127);
    assert_int_equal(DISPATCH("--", "members"), 127);
}

/* Returns the output that follows the usage text. */
static const char *last_line(void)
{
    return printed + strlen(usage);
}

TEST(no_arguments_suggest_a_first_step)
{
    dispatch_words((const char *[]){"serf", NULL});
    assert_non_null(strstr(last_line(), "To get started:\n  serf agent "));
    assert_non_null(strstr(last_line(), "serf help COMMAND"));
}

TEST(help_about_help_lists_the_commands)
{
    assert_int_equal(DISPATCH("help", "help"), 0);
    assert_string_equal(printed, usage);
    assert_int_equal(DISPATCH("help", "-h"), 0);
    assert_string_equal(printed, usage);
}

TEST(unknown_command_gets_a_spelling_suggestion)
{
    DISPATCH("memebrs");
    assert_string_equal(last_line(),
                        "serf: unknown command \"memebrs\"; did you mean \"members\"?\n");
    DISPATCH("bogus");
    assert_string_equal(last_line(),
                        "serf: unknown command \"bogus\"; the commands are listed above\n");
    DISPATCH("-version");
    assert_string_equal(last_line(),
                        "serf: unknown option \"-version\"; did you mean --version?\n");
    DISPATCH("-bogus");
    assert_string_equal(last_line(),
                        "serf: \"-bogus\" is not a command; options go after the command\n");
}

TEST(help_command_prints_the_help_of_its_argument)
{
    assert_int_equal(DISPATCH("help"), 127);
    assert_string_equal(printed, usage);
    assert_int_equal(DISPATCH("help", "members"), 0);
    assert_string_equal(printed, "Usage: serf members\n");
    assert_int_equal(DISPATCH("help", "member"), 127);
    assert_string_equal(last_line(),
                        "serf: unknown command \"member\"; did you mean \"members\"?\n");
}

TEST(help_flag_is_recognized_anywhere_before_two_dashes)
{
    static const char *const words[] = {"-h", "-help", "--help"};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        assert_int_equal(DISPATCH(words[i]), 0);
        assert_string_equal(printed, usage);
        assert_int_equal(DISPATCH("members", "x", words[i]), 0);
        assert_string_equal(printed, "Usage: serf members\n");
        assert_string_equal(ran, "");
        assert_int_equal(DISPATCH("version", words[i]), 0);
        assert_string_equal(printed, "\n");
        assert_int_equal(DISPATCH("members", "--", words[i]), 0);
        assert_string_equal(ran + strlen("members -- "), words[i]);
    }
}

TEST(version_flag_is_recognized_anywhere_before_two_dashes)
{
    assert_int_equal(DISPATCH("-v"), 0);
    assert_string_equal(ran, "version");
    assert_int_equal(DISPATCH("members", "x", "--version"), 0);
    assert_string_equal(ran, "version");
    assert_int_equal(DISPATCH("members", "--", "-v"), 0);
    assert_string_equal(ran, "members -- -v");
}

TEST(flags_before_the_command_are_rejected)
{
    assert_int_equal(DISPATCH("-rpc-addr=x", "members"), 1);
    assert_string_equal(printed, "Invalid flags before the subcommand. If these flags are for\n"
                                 "the subcommand, please put them after the subcommand.\n\n"
                                 "Usage: serf members\n"
                                 "serf: put \"-rpc-addr=x\" after \"members\"\n");
    assert_string_equal(ran, "");
}

TEST(command_receives_the_arguments_after_its_name)
{
    assert_int_equal(DISPATCH("members", "-a", "b", ""), 0);
    assert_string_equal(ran, "members -a b ");
    assert_int_equal(DISPATCH("", "members"), 0);
    assert_string_equal(ran, "members");
}

TEST(timeout_gets_a_hint_about_the_agent_process)
{
    DISPATCH("members", "-timed-out");
    assert_string_equal(printed, "serf: the agent is suspended or starved of CPU: check its "
                                 "process and the load on its machine\n");
}

TEST(truncated_output_fails_the_command)
{
    assert_int_equal(DISPATCH("members", "-long"), 1);
    assert_string_equal(printed, "serf: cannot write to standard output: out of memory\n");
}
