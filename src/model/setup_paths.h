/* Where `serf setup` puts the agent's files. The commands and the agent both look there. */
#ifndef MODEL_SETUP_PATHS_H
#define MODEL_SETUP_PATHS_H

#define CONFIG_DIRECTORY "/etc/serf"
#define STATE_DIRECTORY  "/var/lib/serf"
#define SETUP_COPIES     "/var/lib/serf-setup" /* has a copy of each file that setup has written */
#define CLUSTER_FILE     CONFIG_DIRECTORY "/cluster.json"

/* An entry of rpc_users with this prefix gives a user only the rights of an application. */
#define APPLICATION_USER_PREFIX "application:"

#endif
