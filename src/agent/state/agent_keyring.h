/* The local member's encryption keys: either those of encrypt_key, or those of a keyring file.
 *
 * The setting `encryption` can require a key, or disable encryption. The latter ignores any key, so
 * that a Secret can be created for a running cluster without splitting off the next pod to start.
 *
 * Key queries from the cluster change the keyring, and the file is updated to match. Unlike a
 * change of tags, a change of keys takes effect before it is saved, because gossip may already be
 * arriving under the new key. */
#ifndef AGENT_AGENT_KEYRING_H
#define AGENT_AGENT_KEYRING_H

#include "config.h"
#include "keyring.h"
#include "state_file.h"

struct agent_keyring {
    struct keyring *keys;    /* NULL without encryption */
    struct state_file *file; /* NULL without keyring_file */
    struct node *node;       /* created later than the keyring; the owner sets it */
};

/* Initializes a zeroed struct, which must not move afterwards, and loads the keyring file if there
 * is one. Borrows `log` and `settings`. Returns false with the reason in `error`. Call
 * agent_keyring_fini in either case. */
bool agent_keyring_init(struct agent_keyring *keyring, struct loop *loop, struct agent_log *log,
                        const struct agent_config *settings, struct buffer *error);

/* Adds the keys of encrypt_key. This is a separate step because Serf reports a wrong key size
 * later than the errors above, while it creates the member. */
bool agent_keyring_add_encrypt_key(struct agent_keyring *keyring,
                                   const struct agent_config *settings, struct buffer *error);

/* Saves the keyring after key query `query` has changed it, and then lets the core answer. If the
 * disk is slow, the answer is an error that is sent before the query's deadline. */
void agent_keyring_save(struct agent_keyring *keyring, uint32_t query);

/* Answers the query of restart_keys.h. */
void agent_keyring_answer(const struct agent_keyring *keyring, const struct agent_config *settings,
                          uint32_t query);

/* Call after freeing the node. Waits for unsaved changes until `deadline` (loop_now time). */
void agent_keyring_fini(struct agent_keyring *keyring, uint64_t deadline);

#endif
