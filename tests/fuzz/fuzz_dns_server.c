/* The DNS server, whose records come from the names and tags that peers gossip. The input is a byte
 * of options, two gossip datagrams and a query. The query is answered after each datagram, so that
 * the index is both built and updated. */
#include "dns_assertions.h"
#include "fuzz_input.h"

#include "dns_answers.h"

static const uint8_t seed[RANDOM_SEED_SIZE] = {1};

static void answer(struct dns_zone *zone, const struct dns_request *request)
{
    static const size_t size_max[] = {[DNS_OVER_TCP] = DNS_MESSAGE_SIZE_MAX,
                                      [DNS_OVER_UDP] = DNS_DATAGRAM_SIZE_MAX,
                                      [DNS_OVER_LOCAL_UDP] = DNS_LOCAL_DATAGRAM_SIZE_MAX,
                                      [DNS_OVER_LIMITED_UDP] = DNS_DATAGRAM_SIZE};
    struct dns_outcome outcome;
    BUFFER(response, 2 * DNS_MESSAGE_SIZE_MAX);
    if (!dns_answer(zone, request, &response, &outcome))
        return;
    struct dns_reader header =
        assert_is_dns_response(buffer_span(&response), size_max[request->path]);
    assert(request->message.size >= DNS_HEADER_SIZE);
    assert(header.id == read_u16(request->message.data));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span input = span_make(data, size), gossip[2];
    uint8_t options = take(&input);
    gossip[0] = take_span(&input);
    gossip[1] = take_span(&input);
    const struct dns_request request = {
        .message = input, .path = (enum dns_path)(options & 3), .list_is_incomplete = options & 4};

    struct intern_pool pool;
    struct serf_config config;
    struct endpoint peer;
    intern_init(&pool, &(struct siphash_key){1, 2});
    serf_config_init(&config, swim_config_lan);
    config.swim.name = span_text("self");
    endpoint_from_text(&config.swim.advertise, "10.0.0.7", 7946);
    endpoint_from_text(&peer, "10.0.0.3", 7946);
    struct serf *serf = serf_new(&config, &pool, seed, 1, IGNORED_ERROR);
    assert(serf);

    struct dns_name domain;
    struct dns_zone zone;
    dns_name_from_text(&domain, span_text("serf"));
    dns_zone_init(&zone, &domain, serf, seed);
    for (size_t i = 0; i < 2; i++) {
        serf_packet(serf, 1, &peer, gossip[i]);
        for (struct effect effect; serf_next_effect(serf, &effect);)
            ;
        answer(&zone, &request);
    }
    dns_zone_fini(&zone);
    serf_free(serf);
    intern_fini(&pool);
    return 0;
}
