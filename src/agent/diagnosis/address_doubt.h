/* Why the advertised address is probably wrong, judging by the routes to the seed nodes. The agent
 * works it out (address_check.h), and the diagnosis reports it once members fail. */
#ifndef DIAGNOSIS_ADDRESS_DOUBT_H
#define DIAGNOSIS_ADDRESS_DOUBT_H

#include "subnet.h"

enum address_doubt_kind {
    ADDRESS_DOUBT_NONE,
    ADDRESS_DOUBT_OTHER_NETWORK, /* it is automatic, and the seed node is on another network */
    ADDRESS_DOUBT_LOOPBACK, /* the agent binds or advertises loopback, and the seed node is remote */
};

struct address_doubt {
    enum address_doubt_kind kind;
    struct endpoint address; /* the one in doubt */
    struct endpoint seed;
    /* For ADDRESS_DOUBT_OTHER_NETWORK. */
    struct endpoint source;          /* where the route to `seed` leaves from */
    char bind[SUBNET_TEXT_SIZE + 8]; /* a value for `bind` that selects `source` */
    /* For ADDRESS_DOUBT_LOOPBACK. */
    const char *setting; /* static: the name of the one that gives `address` */
};

#endif
