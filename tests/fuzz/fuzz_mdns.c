/* A multicast DNS message, which any machine on the link can send, as a query and as a response. */
#include "dns_assertions.h"
#include "fuzz_input.h"

#include "mdns_service.h"

static void reply(const struct mdns_service *service, struct span query, uint16_t source_port)
{
    BUFFER(response, MDNS_MESSAGE_SIZE_MAX);
    enum mdns_reply target = mdns_write_reply(service, query, source_port, &response);
    if (target != MDNS_NO_REPLY)
        assert_is_dns_response(buffer_span(&response), MDNS_MESSAGE_SIZE_MAX);
    assert(target != MDNS_REPLY_TO_GROUP || source_port == 5353);
}

static void discover(const struct mdns_service *service, struct span response)
{
    static struct mdns_host hosts[MDNS_HOSTS_MAX];
    size_t count = mdns_read_hosts(service, response, hosts);
    for (size_t i = 0; i < count; i++) {
        BUFFER(name, DNS_NAME_SIZE_MAX);
        mdns_host_name(service, &hosts[i], &name);
        assert(hosts[i].endpoint.address_size == 4 || hosts[i].endpoint.address_size == 16);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span message = span_make(data, size);
    struct mdns_service service;
    struct endpoint address;
    endpoint_from_text(&address, size % 2 ? "fd00::7" : "10.0.0.7", 7946);
    assert(mdns_service_init(&service, span_text("blue"), span_text("self"), span_text("host"),
                             &address, IGNORED_ERROR));
    reply(&service, message, 5353);
    reply(&service, message, 40000);
    discover(&service, message);
    return 0;
}
