/* Prints the banner. Scripts parse it, so the layout is Serf's: labels are right-aligned to a width
 * of 27, except for "Advertise addr", which Serf does not align. */
#include "banner.h"

static const char running[] = "Serf agent running!";

static void print_endpoint(struct agent_log *log, const char *label,
                           const struct endpoint *endpoint)
{
    agent_log_info(log, "%s: '%s'", label, ENDPOINT_TEXT(endpoint));
}

static const char *bool_text(bool value)
{
    return value ? "true" : "false";
}

static bool print_json(struct agent_log *log, const struct agent_config *config,
                       const struct agent_addresses *addresses, bool encrypted)
{
    enum { FIELDS_MAX = 10 };
    char bind[ENDPOINT_TEXT_SIZE], advertise[ENDPOINT_TEXT_SIZE];
    struct log_field fields[FIELDS_MAX] = {
        {"node_name", span_text(config->node_name)},
        {"bind", span_text(endpoint_text(&addresses->bind, bind))},
        {"rpc_addr", span_text(text_or_empty(config->rpc_addr))},
        {"encrypted", span_text(bool_text(encrypted))},
        {"snapshot", span_text(bool_text(config->snapshot_path))},
        {"profile", span_text(text_or_empty(config->profile))},
        {"compression", span_text(bool_text(config->enable_compression))},
    };
    size_t count = 7;
    if (addresses->advertise.address_size > 0)
        fields[count++] = (struct log_field){
            "advertise", span_text(endpoint_text(&addresses->advertise, advertise))};
    if (config->discover)
        fields[count++] = (struct log_field){"discover", span_text(config->discover)};
    return agent_log_json_notice(log, running, fields, count);
}

void banner_print(struct agent_log *log, const struct agent_config *config,
                  const struct agent_addresses *addresses, bool encrypted)
{
    if (print_json(log, config, addresses, encrypted))
        return;
    agent_log_notice(log, "%s", running);
    agent_log_info(log, "%27s: '%s'", "Node name", config->node_name);
    print_endpoint(log, "                  Bind addr", &addresses->bind);
    if (addresses->advertise.address_size > 0)
        print_endpoint(log, "Advertise addr", &addresses->advertise);
    agent_log_info(log, "%27s: '%s'", "RPC addr", text_or_empty(config->rpc_addr));
    agent_log_info(log, "%27s: %s", "Encrypted", bool_text(encrypted));
    agent_log_info(log, "%27s: %s", "Snapshot", bool_text(config->snapshot_path));
    agent_log_info(log, "%27s: %s", "Profile", text_or_empty(config->profile));
    agent_log_info(log, "%27s: %s", "Message Compression Enabled",
                   bool_text(config->enable_compression));
    if (config->discover)
        agent_log_info(log, "%27s: %s", "mDNS cluster", config->discover);
}
