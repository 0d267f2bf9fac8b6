/* The entry point of the container image: what the binary does when it is run under the name
 * `boot`. It derives the agent's arguments from the container's environment, logs them, and then
 * runs the agent. */
#ifndef AGENT_BOOT_H
#define AGENT_BOOT_H

/* Returns whether the arguments ask for the agent rather than another command, such as "keygen".
 * `run IMAGE -node x`, `run IMAGE agent -node x` and `run IMAGE serf agent -node x` all do. Removes
 * a leading "serf" and "agent" from the arguments. */
bool boot_is_agent(int *argc, char ***argv);

/* Logs the environment and the arguments (boot_log.h), then runs the agent in this process, so that
 * it receives the signals sent to PID 1. argv[1..] are the agent's flags. Returns its exit
 * status. */
int boot_main(int argc, char **argv);

/* Returns whether boot_main has started this agent. */
bool boot_is_entrypoint(void);

/* Returns whether http_addr is the image's default: a port without a host, from the environment of
 * boot_main. The user has not chosen to publish anything there. On the host network, boot_main
 * replaces it with that port on loopback. */
bool boot_uses_default_http_address(void);

enum { BOOT_ADDED_ARGUMENTS_MAX = 5 };

struct boot_arguments {
    char **words;  /* an owned, NULL-terminated array of borrowed strings; words[0] is "agent" */
    int count;     /* of words */
    char *address; /* owned: the value of the added -retry-join, or NULL */
    bool json_log; /* the resulting configuration has log_format=json */
};

/* Builds the agent's command line from these parts, in this order:
 *
 * - -config-dir with $SERF_CONFDIR (default /etc/serf), if that directory exists and argv names no
 *   configuration;
 * - -retry-join with the seed address from the environment, if no flag, variable or file has one;
 * - argv[1..]. The user's words come last because a stray one ends the flags.
 *
 * Returns false if memory runs out. Otherwise the caller calls boot_arguments_fini. */
bool boot_arguments_make(struct boot_arguments *arguments, int argc, char **argv);
void boot_arguments_fini(struct boot_arguments *arguments);

#endif
