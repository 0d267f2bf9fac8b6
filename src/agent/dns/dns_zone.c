/* Maps DNS names to the index. These names exist under the domain:
 *
 *     NAME.node                  the member with this name
 *     HEX.addr                   the members at this address
 *     VALUE.TAG.tag              the healthy members with this tag
 *     VALUE.TAG.near             the same, nearest first
 *     _PORT._tcp.VALUE.TAG.tag   the same with ports from the tag PORT; also for .node and .near
 *     SERVICE.service            the healthy instances of a service
 *     _SERVICE._tcp[.service]    the same, in the form of RFC 2782
 *     SERVICE.one                one of them, in rotation
 *     ns                         this agent
 *
 * Member names and tag values may contain dots. Ports are not declared per protocol, so _udp means
 * the same as _tcp. */
#include "dns_zone.h"

#include "serf_message.h"
#include "words.h"

enum { LABELS_MAX = DNS_NAME_SIZE_MAX / 2 };

static const struct dns_name ipv4_apex = {14, "\7in-addr\4arpa"};
static const struct dns_name ipv6_apex = {10, "\3ip6\4arpa"};

void dns_zone_init(struct dns_zone *zone, const struct dns_name *domain, const struct serf *serf,
                   const uint8_t *seed)
{
    struct siphash_key key;
    zone->domain = *domain;
    zone->serf = serf;
    random_init(&zone->random, seed);
    random_bytes(&zone->random, &key, sizeof key);
    dns_index_init(&zone->index, &key);
}

void dns_zone_fini(struct dns_zone *zone)
{
    dns_index_fini(&zone->index);
}

bool dns_zone_name(const struct dns_zone *zone, struct span text, const char *branch,
                   struct dns_name *name)
{
    size_t branch_size = strlen(branch);
    if (!dns_name_from_text(name, text) ||
        name->size + branch_size + zone->domain.size > DNS_NAME_SIZE_MAX)
        return false;
    uint8_t *end = name->bytes + name->size - 1;
    *end = (uint8_t)branch_size;
    memcpy(end + 1, branch, branch_size);
    memcpy(end + 1 + branch_size, zone->domain.bytes, zone->domain.size);
    name->size = (uint8_t)(name->size + branch_size + zone->domain.size);
    return true;
}

/* --- lookups --- */

/* The labels of a name before its zone, with the most specific one first. */
struct labels {
    const struct span *items;
    size_t count;
};

static struct labels labels_from(struct labels labels, size_t first)
{
    return (struct labels){labels.items + first, labels.count - first};
}

static bool is_label(struct span label, const char *text)
{
    return same_name(label, span_text(text));
}

static bool is_protocol(struct span label)
{
    return is_label(label, "_tcp") || is_label(label, "_udp");
}

/* Selects the members of a name in the index. */
static enum dns_name_kind select_node(struct dns_zone *zone, enum dns_branch branch,
                                      struct labels labels, struct dns_selection *selection)
{
    selection->node = dns_index_find(&zone->index, branch, labels.items, labels.count);
    if (!selection->node)
        return DNS_NAME_MISSING;
    return selection->node->count > 0 ? DNS_NAME_MEMBERS : DNS_NAME_EMPTY;
}

/* Joins one or more labels with dots, into selection->text. */
static struct span join_labels(struct dns_selection *selection, struct labels labels)
{
    size_t size = 0;
    for (size_t i = 0; i < labels.count; i++) {
        memcpy(selection->text + size, labels.items[i].data, labels.items[i].size);
        size += labels.items[i].size;
        selection->text[size++] = '.';
    }
    return span_make(selection->text, size - 1);
}

/* Returns whether one of the members has a tag named "*.SUFFIX". */
static bool has_tag_under(const struct dns_node *node, struct span suffix)
{
    struct tag_reader reader;
    struct span key, value;
    for (uint32_t i = 0; i < node->count; i++) {
        bool opened = tag_reader_open(&reader, node->entries[i].member->meta);
        while (opened && tag_reader_next(&reader, &key, &value))
            if (key.size > suffix.size && key.data[key.size - suffix.size - 1] == '.' &&
                same_name(span_from(key, key.size - suffix.size), suffix))
                return true;
    }
    return false;
}

/* Like select_node, but the name may also start with "_PORT._tcp" or "_tcp". */
static enum dns_name_kind select_with_port(struct dns_zone *zone, enum dns_branch branch,
                                           struct labels labels, struct dns_selection *selection)
{
    enum dns_name_kind kind = select_node(zone, branch, labels, selection);
    if (kind != DNS_NAME_MISSING)
        return kind;
    size_t protocol = 0;
    while (protocol < labels.count && !is_protocol(labels.items[protocol]))
        protocol++;
    if (protocol == labels.count ||
        select_node(zone, branch, labels_from(labels, protocol + 1), selection) != DNS_NAME_MEMBERS)
        return DNS_NAME_MISSING;
    if (protocol == 0)
        return DNS_NAME_EMPTY;
    struct span port = join_labels(selection, (struct labels){labels.items, protocol});
    if (span_cut_start(port, "_", &selection->port_tag))
        return DNS_NAME_MEMBERS;
    /* The name of the port's tag may contain dots, so this may be an ancestor of "_PORT._tcp". */
    return has_tag_under(selection->node, port) ? DNS_NAME_EMPTY : DNS_NAME_MISSING;
}

static enum dns_name_kind select_by_tag(struct dns_zone *zone, struct labels labels,
                                        struct dns_selection *selection)
{
    if (labels.count <= 1) /* TAG.tag exists even while no member has the tag */
        return DNS_NAME_EMPTY;
    return select_with_port(zone, DNS_BRANCH_TAG, labels, selection);
}

/* Selects by "SERVICE" or "_SERVICE._tcp". */
static enum dns_name_kind select_service(struct dns_zone *zone, struct labels labels,
                                         struct dns_selection *selection)
{
    struct span name;
    if (labels.count == 0 || !is_protocol(labels.items[labels.count - 1]))
        return select_node(zone, DNS_BRANCH_SERVICE, labels, selection);
    if (labels.count == 1)
        return DNS_NAME_EMPTY;
    if (labels.count > 2 || !span_cut_start(labels.items[0], "_", &name))
        return DNS_NAME_MISSING;
    return select_node(zone, DNS_BRANCH_SERVICE, (struct labels){&name, 1}, selection);
}

static enum dns_name_kind select_in_domain(struct dns_zone *zone, struct labels labels,
                                           struct dns_selection *selection)
{
    struct span branch = labels.items[labels.count - 1];
    struct labels rest = {labels.items, labels.count - 1};
    selection->nearest_first = is_label(branch, "near");
    if (selection->nearest_first || is_label(branch, "tag"))
        return select_by_tag(zone, rest, selection);
    selection->only_one = is_label(branch, "one");
    if (selection->only_one || is_label(branch, "service"))
        return select_service(zone, rest, selection);
    if (is_label(branch, "node"))
        return select_with_port(zone, DNS_BRANCH_NODE, rest, selection);
    if (is_label(branch, "addr"))
        return select_node(zone, DNS_BRANCH_ADDRESS, rest, selection);
    if (is_protocol(branch))
        return select_service(zone, labels, selection);
    return is_label(branch, "ns") && rest.count == 0 ? DNS_NAME_SERVER : DNS_NAME_MISSING;
}

static enum dns_name_kind select_reverse(struct dns_zone *zone, struct labels labels,
                                         struct dns_selection *selection)
{
    enum dns_branch branch = selection->apex == &ipv4_apex ? DNS_BRANCH_IPV4 : DNS_BRANCH_IPV6;
    enum dns_name_kind kind = select_node(zone, branch, labels, selection);
    return kind == DNS_NAME_MEMBERS ? DNS_NAME_REVERSE : kind;
}

/* Returns the apex of the name's zone, or NULL. `front` receives the size of the labels before. */
static const struct dns_name *find_apex(const struct dns_zone *zone, const struct dns_name *name,
                                        size_t *front)
{
    const struct dns_name *const apexes[] = {&zone->domain, &ipv4_apex, &ipv6_apex, NULL};
    const struct dns_name *const *apex = apexes;
    *front = 0;
    while (*apex && !dns_name_is_below(name, *apex, front) && !dns_name_equal(name, *apex))
        apex++;
    return *apex;
}

void dns_zone_select(struct dns_zone *zone, const struct dns_name *name,
                     struct dns_selection *selection)
{
    struct span items[LABELS_MAX];
    struct labels labels = {items, 0};
    size_t front;
    *selection = (struct dns_selection){.apex = find_apex(zone, name, &front)};
    for (size_t at = 0; at < front; at += 1 + (size_t)name->bytes[at])
        items[labels.count++] = span_make(name->bytes + at + 1, name->bytes[at]);
    if (!selection->apex)
        selection->kind = DNS_NAME_FOREIGN;
    else if (labels.count == 0)
        selection->kind = DNS_NAME_APEX;
    else if (selection->apex == &zone->domain)
        selection->kind = select_in_domain(zone, labels, selection);
    else
        selection->kind = select_reverse(zone, labels, selection);
}
