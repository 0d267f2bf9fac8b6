/* The names that the agent is authoritative for, and what each one selects (docs/dns.md). */
#ifndef DNS_DNS_ZONE_H
#define DNS_DNS_ZONE_H

#include "dns_index.h"
#include "dns_message.h"

struct dns_zone {
    struct dns_name domain;  /* from dns_domain, such as "serf" */
    const struct serf *serf; /* borrowed */
    struct dns_index index;
    struct random random; /* for the round robin */
};

/* The zone must not move afterward. `seed` has RANDOM_SEED_SIZE secret bytes. */
void dns_zone_init(struct dns_zone *zone, const struct dns_name *domain, const struct serf *serf,
                   const uint8_t *seed);
void dns_zone_fini(struct dns_zone *zone);

enum dns_name_kind {
    DNS_NAME_FOREIGN, /* outside the domain and the two reverse zones */
    DNS_NAME_MISSING,
    DNS_NAME_EMPTY,  /* it has no records, but names under it may */
    DNS_NAME_APEX,   /* the top of a zone */
    DNS_NAME_SERVER, /* ns.DOMAIN, the target of the NS record */
    DNS_NAME_MEMBERS,
    DNS_NAME_REVERSE,
};

struct dns_selection {
    enum dns_name_kind kind;
    const struct dns_name *apex; /* of the name's zone; NULL for a foreign name */
    struct dns_node *node;       /* for DNS_NAME_MEMBERS and _REVERSE; it has entries */
    struct span port_tag;        /* if not empty, ports come from this tag; points into `text` */
    bool nearest_first;
    bool only_one; /* for clients that sort the addresses, which would undo the rotation */
    uint8_t text[DNS_NAME_SIZE_MAX];
};

/* Looks up a name, regardless of case. The index must be up to date. */
void dns_zone_select(struct dns_zone *zone, const struct dns_name *name,
                     struct dns_selection *selection);

/* Builds TEXT.BRANCH.DOMAIN from dotted text, which may be empty. Returns false if that is not a
 * valid name. */
bool dns_zone_name(const struct dns_zone *zone, struct span text, const char *branch,
                   struct dns_name *name);

#endif
