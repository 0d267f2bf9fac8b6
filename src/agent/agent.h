/* The agent: a daemon that runs one member of a cluster, together with its event handlers and its
 * RPC, HTTP and DNS servers. */
#ifndef AGENT_AGENT_H
#define AGENT_AGENT_H

/* Runs `serf agent` until it stops. argv[0] is the name of the command, and the flags follow.
 * Returns the exit status: 0 after a graceful leave, 3 after losing a name conflict, otherwise 1
 * (docs/agent.md). */
int agent_main(int argc, char **argv);

#endif
