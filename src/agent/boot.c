/* Builds the agent's command line in a container. `boot` is a program rather than a shell script
 * because it is PID 1: a shell would not forward SIGTERM, and every deleted pod would become a
 * failed member.
 *
 * In a pod, the seed address comes from the variables that Kubernetes sets for the Service `serf`.
 * Only the variables named here are read, because Kubernetes sets similar ones, such as SERF_PORT,
 * that are not meant for us. */
#include "boot.h"

#include "address_text.h"
#include "agent.h"
#include "agent_address.h"
#include "boot_log.h"
#include "config.h"
#include "container.h"
#include "files.h"
#include "log.h"
#include "signals.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* If `word` is "-NAME", "--NAME" or "-NAME=VALUE", returns the text after the name. Otherwise
 * returns NULL. */
static const char *after_flag(const char *word, const char *name)
{
    size_t dashes = strspn(word, "-"), size = strlen(name);
    const char *rest = word + dashes + size;
    bool same = (dashes == 1 || dashes == 2) && strncmp(word + dashes, name, size) == 0;
    return same && (*rest == '\0' || *rest == '=') ? rest : NULL;
}

/* --- arguments --- */

/* Like getenv, but treats an empty value as unset. */
static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* Returns the Service's port, or 0 if it is missing, invalid or the default. */
static unsigned service_port(void)
{
    uint16_t port = 0;
    bool good = port_from_number(span_text(variable("SERF_SERVICE_PORT")), &port) == PORT_GOOD;
    return good && port != DEFAULT_BIND_PORT ? port : 0;
}

/* Returns the seed address, which the caller frees. Returns NULL if the environment has none or
 * memory runs out. */
static char *environment_address(void)
{
    const char *address = variable("SERF_DISCOVERY_ADDRESS");
    if (address)
        return strdup(address);
    const char *host = variable("SERF_SERVICE_HOST");
    if (!host)
        return NULL;
    bool bracket = strchr(host, ':') && host[0] != '[';
    unsigned port = service_port();
    BUFFER(text, 1024);
    buffer_printf(&text, "%s%s%s", bracket ? "[" : "", host, bracket ? "]" : "");
    if (port > 0)
        buffer_printf(&text, ":%u", port);
    char *copy = text.failed ? NULL : strdup(buffer_text(&text));
    return copy;
}

static bool has_flag(int argc, char **argv, const char *name)
{
    for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++)
        if (after_flag(argv[i], name))
            return true;
    return false;
}

static bool config_is_named(int argc, char **argv)
{
    return has_flag(argc, argv, "config-dir") || has_flag(argc, argv, "config-file");
}

/* Loads the configuration that the arguments describe so far. If it is invalid, nothing is added
 * and the agent reports the error. */
static void apply_configuration(struct boot_arguments *arguments)
{
    struct agent_config config;
    if (agent_config_load(&config, arguments->count, arguments->words, IGNORED_ERROR) != CONFIG_OK)
        return;
    if (config.start_join.count == 0 && config.retry_join.count == 0)
        arguments->address = environment_address();
    arguments->json_log =
        !config.check_only && agent_config_word(&config, "log_format") == LOG_FORMAT_JSON;
    agent_config_fini(&config);
}

static void add_word(struct boot_arguments *arguments, const char *word)
{
    arguments->words[arguments->count++] = (char *)(uintptr_t)word;
}

/* Inserts -retry-join at `position`, before the user's words, since one of those could end the
 * flags. */
static void add_address(struct boot_arguments *arguments, int position)
{
    for (int i = arguments->count; i > position; i--)
        arguments->words[i + 1] = arguments->words[i - 1];
    arguments->words[position] = (char *)(uintptr_t)"-retry-join";
    arguments->words[position + 1] = arguments->address;
    arguments->count += 2;
}

/* After an I/O error, the agent must fail to read its configuration, and not start without its key. */
static bool may_be_directory(const char *path)
{
    struct stat status;
    if (stat(path, &status) == 0)
        return S_ISDIR(status.st_mode);
    return errno != EACCES && !file_is_absent(path);
}

bool boot_arguments_make(struct boot_arguments *arguments, int argc, char **argv)
{
    *arguments = (struct boot_arguments){};
    arguments->words =
        calloc((size_t)argc + BOOT_ADDED_ARGUMENTS_MAX + 1, sizeof(*arguments->words));
    if (!arguments->words)
        return false;
    const char *directory = variable("SERF_CONFDIR");
    if (!directory)
        directory = "/etc/serf";
    add_word(arguments, "agent");
    if (!config_is_named(argc, argv) && may_be_directory(directory)) {
        add_word(arguments, "-config-dir");
        add_word(arguments, directory);
    }
    int position = arguments->count;
    for (int i = 1; i < argc; i++)
        add_word(arguments, argv[i]);
    apply_configuration(arguments);
    if (arguments->address)
        add_address(arguments, position);
    return true;
}

void boot_arguments_fini(struct boot_arguments *arguments)
{
    free(arguments->words);
    free(arguments->address);
    *arguments = (struct boot_arguments){};
}

/* --- startup --- */

bool boot_is_agent(int *argc, char ***argv)
{
    static const char *const words[] = {"serf", "agent"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (*argc > 1 && strcmp((*argv)[1], words[i]) == 0) {
            --*argc;
            ++*argv;
        }
    return *argc < 2 || (*argv)[1][0] == '-' || strcmp((*argv)[0], "agent") == 0;
}

static bool is_entrypoint, uses_default_http_address;

bool boot_is_entrypoint(void)
{
    return is_entrypoint;
}

bool boot_uses_default_http_address(void)
{
    return uses_default_http_address;
}

/* It changes the variable, so that a reload finds the same address. Returns false if memory runs
 * out. */
static bool choose_http_address(int argc, char **argv)
{
    static const char name[] = "SERF_AGENT_HTTP_ADDR";
    const char *value = variable(name);
    uses_default_http_address =
        value && *value == ':' && !strchr(value + 1, ':') && !has_flag(argc, argv, "http-addr");
    if (!uses_default_http_address || container_has_own_network(true))
        return true;
    BUFFER(address, 1024);
    buffer_printf(&address, "127.0.0.1%s", value);
    return !address.failed && setenv(name, buffer_text(&address), true) == 0;
}

int boot_main(int argc, char **argv)
{
    struct boot_arguments arguments;
    signals_block_for_startup();
    is_entrypoint = true;
    if (!choose_http_address(argc, argv) || !boot_arguments_make(&arguments, argc, argv)) {
        fprintf(stderr, "boot: out of memory\n");
        return 1;
    }
    boot_log_start(environ, arguments.count, arguments.words, arguments.json_log);
    int status = agent_main(arguments.count, arguments.words);
    boot_arguments_fini(&arguments);
    return status;
}
