/* The listener is looked up before the connection, so one that replaces it in between is tested in
 * the next run (see address_proof.h). */
#include "address_proof.h"

#include "listener_lookup.h"
#include "socket_address.h"

bool address_proof_renew(struct address_proof *proof, struct endpoint published,
                         struct endpoint bound)
{
    uint64_t listener = listener_lookup_id(&published);
    bound.port = published.port;
    if (listener == 0 && !endpoint_is_any(&bound))
        listener = listener_lookup_id(&bound);
    if (listener == 0 || listener != proof->listener ||
        !endpoint_equal(&published, &proof->address))
        *proof = (struct address_proof){.address = published, .listener = listener};
    return proof->has_connected;
}
