/* Recognizes a machine that is set up, and asks the kernel who has the default port. */
#include "default_agent.h"

#include "address_text.h"
#include "files.h"
#include "listener_lookup.h"
#include "rpc_address.h"
#include "user_namespace.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CLUSTER_FILE_SIZE_MAX = 1024 * 1024 };

bool default_agent_is_set_up(void)
{
    SECRET_BUFFER(settings, CLUSTER_FILE_SIZE_MAX);
    if (access(SETUP_COPIES CLUSTER_FILE, F_OK) == 0)
        return true;
    return file_read(CLUSTER_FILE, &settings, IGNORED_ERROR) &&
           span_contains(buffer_span(&settings), "\"" AGENT_ADDRESS "\"");
}

bool default_agent_skips_port(void)
{
    struct stat state = {}; /* its owner is the agent's user */
    struct endpoint port;
    uid_t owner;
    bool has_access = stat(STATE_DIRECTORY "/.", &state) == 0 || geteuid() == 0;
    if (!has_access || !default_agent_is_set_up())
        return false;
    address_numeric(span_text(RPC_ADDRESS_DEFAULT), 0, &port);
    if (!listener_lookup_owner(&port, &owner) || owner == user_namespace_overflow_user())
        return true;
    return owner != geteuid() && owner != state.st_uid;
}

static bool includes_default_host(const char *host)
{
    static const char *const hosts[] = {"127.0.0.1", "localhost", "", "0.0.0.0", "::"};
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        if (strcmp(host, hosts[i]) == 0)
            return true;
    return false;
}

const char *default_agent_token(const char *address)
{
    const char *token = getenv("SERF_AGENT_RPC_AUTH"), *setting = getenv("SERF_AGENT_RPC_ADDR");
    struct rpc_address own, target;
    if (!setting || *setting == '\0')
        setting = RPC_ADDRESS_DEFAULT;
    if (!token || !rpc_address_parse(&own, setting, IGNORED_ERROR) ||
        !rpc_address_parse(&target, address, IGNORED_ERROR) || own.kind != target.kind)
        return "";
    if (own.kind == RPC_OVER_UNIX)
        return strcmp(own.path, target.path) == 0 ? token : "";
    return own.port == target.port && includes_default_host(own.host) ? token : "";
}
