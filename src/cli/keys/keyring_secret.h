/* A Secret with the keyring of a cluster, as the Kubernetes API shows it:
 *
 *   metadata:
 *     resourceVersion: "1234"                            changes with every change
 *     annotations:                                       while the key is being replaced
 *       serf/rotation-key: 1a2b3c4d                      which key is new (key_fingerprint)
 *       serf/rotation-since: 2026-01-31T12:00:00Z        when it came to its place in the list
 *   data:
 *     keyring.json: base64 of a list of base64 keys, the first one primary
 *
 * Changes are JSON merge patches (RFC 7386) with the resourceVersion that was read: the server
 * refuses them when somebody else was faster. */
#ifndef CLI_KEYRING_SECRET_H
#define CLI_KEYRING_SECRET_H

#include "key_rotation.h"
#include "keyring.h"
#include "kube_api.h"

enum {
    SECRET_VERSION_SIZE_MAX = 128,
    SECRET_PATH_SIZE_MAX = 2048,
    SECRET_SIZE_MAX = 2 * 1024 * 1024, /* Kubernetes keeps 1 MiB of data, here in base64 */
};

struct keyring_secret {
    struct keyring *keys; /* owned; at least one */
    enum rotation_place place;
    size_t new_key; /* where it is in `keys`, unless place is ROTATION_NONE */
    int64_t since;
    char version[SECRET_VERSION_SIZE_MAX];
};

/* `object` is JSON, `entry` the name of the keyring in its data. False with one line in `error`,
 * which has no key; `secret` then needs no keyring_secret_fini. */
bool keyring_secret_read(struct keyring_secret *secret, struct span object, const char *entry,
                         struct buffer *error);
void keyring_secret_fini(struct keyring_secret *secret);

/* Appends the patch that puts a key, which may be new to the Secret, last or first among the
 * others, at the time `now`, or leaves it alone and takes the annotations away (ROTATION_NONE).
 * False when memory is out, the key is no key or there are too many, with the reason in `error`. */
bool keyring_secret_patch(const struct keyring_secret *secret, struct span key,
                          enum rotation_place place, int64_t now, const char *entry,
                          struct buffer *out, struct buffer *error);

/* --- at the API server --- */

/* Reads and changes the Secret with the pod's service account. Each call waits for the answer. */
struct secret_store {
    struct loop *loop;
    struct kube_config kube_config;
    struct kube_api *api;
    char path[SECRET_PATH_SIZE_MAX];
    const char *entry;
    bool asked; /* an answer is awaited */
    unsigned status;
    struct buffer body, reason;
};

/* `space` is the Secret's namespace, "" for that of the account; `entry` the keyring in its data;
 * `folder` that of the account, NULL for the usual one. All borrowed. False with the reason in
 * `error`; secret_store_fini is due in any case. */
bool secret_store_init(struct secret_store *store, const char *space, const char *name,
                       const char *entry, const char *folder, struct buffer *error);
void secret_store_fini(struct secret_store *store);

enum store_result {
    STORE_GOOD,
    STORE_LATER, /* may be different in a while, or when the Secret was read again */
    STORE_NEVER,
};

/* The Secret as it is: to be finished by the caller when the result is STORE_GOOD. */
enum store_result secret_store_read(struct secret_store *store, struct keyring_secret *secret,
                                    struct buffer *error);

/* Moves a key (keyring_secret_patch). With STORE_GOOD, `secret` is what the change made of it; else
 * it is as it was. */
enum store_result secret_store_move(struct secret_store *store, struct keyring_secret *secret,
                                    struct span key, enum rotation_place place, int64_t now,
                                    struct buffer *error);

#endif
