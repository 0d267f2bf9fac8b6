/* Finds the subcommand in the arguments and runs it.
 *
 * As in Serf, -help and -version are recognized anywhere before "--", and before anything else is
 * checked, because someone who asks for help has often got the rest of the line wrong. The exception
 * is -v in a check, where it is meant as "verbose" and exit status 0 would be a false answer. */
#include "command.h"

#include "advice.h"
#include "command_hints.h"
#include "nearest_word.h"
#include "text_output.h"
#include "words.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct request {
    bool help;
    const char *version; /* the option that asks for it, or NULL */
    bool is_check;       /* scripts act on the exit status */
    const char *flag;    /* the first option before the command, or NULL */
    int command;         /* index in argv, or 0 if there is no command */
};

static bool is_one_of(const char *word, const char *a, const char *b, const char *c)
{
    return strcmp(word, a) == 0 || strcmp(word, b) == 0 || (c && strcmp(word, c) == 0);
}

static bool is_help_flag(const char *word)
{
    return is_one_of(word, "-h", "-help", "--help");
}

/* Neither list has anything that Serf has, so its command lines keep their meaning. */
static bool is_check_command(const char *word)
{
    return words_include("deploy health maint run services setup status wait", span_text(word));
}

static bool is_check_option(const char *word)
{
    const char *name = word + strspn(word, "-");
    return name != word &&
           words_include("check check-config first once rolling until-acks until-complete wait",
                         span_make(name, strcspn(name, "=")));
}

static struct request read_request(int argc, char **argv)
{
    struct request request = {};
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
        const char *word = argv[i];
        if (is_help_flag(word))
            request.help = true;
        else if (is_one_of(word, "-v", "--version", NULL))
            request.version = word;
        else if (request.command == 0 && word[0] == '-')
            request.flag = request.flag ? request.flag : word;
        else if (request.command == 0 && word[0] != '\0')
            request.command = i;
        request.is_check |= request.command == i ? is_check_command(word) : is_check_option(word);
    }
    return request;
}

static const struct command *find_command(const struct command *const *commands, size_t count,
                                          const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(commands[i]->name, name) == 0)
            return commands[i];
    return NULL;
}

static void print_usage(const struct command *const *commands, size_t count)
{
    size_t width = 0;
    for (size_t i = 0; i < count; i++)
        width = strlen(commands[i]->name) > width ? strlen(commands[i]->name) : width;
    fprintf(stderr, "Usage: serf [--version] [--help] <command> [<args>]\n\n"
                    "Available commands are:\n");
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, "    %-*s    %s\n", (int)width, commands[i]->name, commands[i]->synopsis);
    fprintf(stderr, "\n");
}

/* Follows the list of commands, so that it is what remains on a small screen. No line may be
 * indented by four spaces, which is how shell completion recognizes a command. */
static void print_first_steps(void)
{
    fputs("To get started:\n"
          "  serf agent                 Try an agent in the foreground\n"
          "  serf status                Check on it from another terminal\n"
          "  serf help COMMAND          Show the options of a command, with examples\n"
          "\n"
          "To set up servers that run systemd:\n"
          "  sudo serf setup cluster    Start an encrypted cluster on the first machine\n"
          "  sudo serf setup join       Join it from each of the others\n"
          "  serf help setup            See how to add a service and its load balancer\n"
          "  serf help deploy           See how to roll out a release\n",
          stderr);
}

/* Prints the list of commands on request. A script gets only the list, as it does from Serf. */
static void print_overview(const struct command *const *commands, size_t count)
{
    print_usage(commands, count);
    if (stderr_is_terminal())
        print_first_steps();
}

void command_print_flag_error(const struct command *command, const char *error)
{
    if (!stderr_is_terminal())
        printf("%s\n", command->help);
    fflush(stdout);
    fprintf(stderr, "%s\n", error);
    if (stderr_is_terminal())
        fprintf(stderr, "Run \"serf help %s\" for its options.\n", command->name);
}

static void advise_about_flag(const char *flag)
{
    struct nearest_word nearest;
    nearest_word_init(&nearest, span_text(flag + strspn(flag, "-")));
    nearest_word_try(&nearest, span_text("version"));
    nearest_word_try(&nearest, span_text("help"));
    if (nearest.found.size > 0)
        advise("unknown option \"%s\"; did you mean --%.*s?", flag, SPAN_PRINT(nearest.found));
    else
        advise("\"%s\" is not a command; options go after the command", flag);
}

/* Handles `serf help` and `serf help COMMAND`; `name` is NULL for the former. Without a command,
 * the exit status is that of `serf` alone, as in Serf. */
static int print_help(const struct command *const *commands, size_t count, const char *name)
{
    if (!name) {
        print_overview(commands, count);
        return EXIT_NO_COMMAND;
    }
    const struct command *command = find_command(commands, count, name);
    if (command) {
        fprintf(stderr, "%s\n", command->help);
        return 0;
    }
    if (strcmp(name, "help") == 0 || is_help_flag(name)) {
        print_overview(commands, count);
        return 0;
    }
    print_usage(commands, count);
    advise_about_command(commands, count, name);
    return EXIT_NO_COMMAND;
}

static int reject_command(const struct command *const *commands, size_t count,
                          const struct request *request, const char *name)
{
    if (request->help && *name == '\0' && !request->flag) {
        print_overview(commands, count);
        return 0;
    }
    print_usage(commands, count);
    if (*name != '\0')
        advise_about_command(commands, count, name);
    else if (request->flag)
        advise_about_flag(request->flag);
    else
        print_first_steps();
    return request->help && *name == '\0' ? 0 : EXIT_NO_COMMAND;
}

static int run(const struct command *const *commands, size_t count, int argc, char **argv)
{
    struct request request = read_request(argc, argv);
    /* `serf status --version` can only be a request for the version. */
    if (request.version && request.is_check && !request.help &&
        (argc > 3 || strcmp(request.version, "-v") == 0)) {
        advise("%s is not an option of this command; \"serf version\" prints the version",
               request.version);
        return 1;
    }
    const char *name = request.version       ? "version"
                       : request.command > 0 ? argv[request.command]
                                             : "";
    const struct command *command = find_command(commands, count, name);
    if (!command && strcmp(name, "help") == 0)
        return print_help(commands, count,
                          request.command + 1 < argc ? argv[request.command + 1] : NULL);
    if (!command)
        return reject_command(commands, count, &request, name);
    if (request.help) {
        fprintf(stderr, "%s\n", command->help);
        return 0;
    }
    if (request.flag && !request.version) {
        fprintf(stderr,
                "Invalid flags before the subcommand. If these flags are for\n"
                "the subcommand, please put them after the subcommand.\n\n%s\n",
                command->help);
        advise("put \"%s\" after \"%s\"", request.flag, name);
        return 1;
    }
    if (request.version)
        return command->run(1, argv);
    return command->run(argc - request.command, argv + request.command);
}

int dispatch(const struct command *const *commands, size_t count, int argc, char **argv)
{
    /* Buffer as much as a pipe holds, so that the output is usually one write. A reader such as
     * `grep -q` may exit after the first write, and a second one would then raise SIGPIPE. */
    static char output[64 * 1024];
    if (!isatty(STDOUT_FILENO))
        setvbuf(stdout, output, _IOFBF, sizeof output);
    int status = run(commands, count, argc, argv);
    return output_is_written() || status != 0 ? status : 1;
}
