/* The format of the keyring file: a JSON list of base64 keys, the primary key first
 * (docs/encryption.md). The functions block, so they are for startup only. On failure they return
 * false with one line in `error`, which never quotes a key. */
#ifndef AGENT_KEYRING_FILE_H
#define AGENT_KEYRING_FILE_H

#include "buffer.h"
#include "keyring.h"

/* Adds the file's keys to `keyring`. A single invalid key fails the whole file, because a member
 * that silently lacked a key would be partitioned from the cluster. */
bool keyring_file_load(const char *path, struct keyring *keyring, struct buffer *error);

/* Loads a keyring file that is a writable copy of a read-only `source`, such as a mounted Secret.
 * The keys of `source` come first, then those that only `path` has, which may be newer. The result
 * is saved to `path`; with `check_only`, this only checks that it could be. An error about `source`
 * has the code ERROR_KEYRING_SOURCE. After ERROR_NO_SPACE, `keyring` is complete. */
bool keyring_file_renew(const char *path, const char *source, struct keyring *keyring,
                        bool check_only, struct buffer *error);

/* Replaces the file atomically, with mode 0600. */
bool keyring_file_save(const char *path, const struct keyring *keyring, struct buffer *error);

#endif
