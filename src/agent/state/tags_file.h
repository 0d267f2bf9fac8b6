/* The format of the tags file: a JSON object of strings (docs/configuration.md). The output matches
 * Serf's byte for byte, so either program can use the other's file. */
#ifndef AGENT_TAGS_FILE_H
#define AGENT_TAGS_FILE_H

#include "buffer.h"
#include "text_map.h"

/* Fills the empty map `tags` from the file. A missing file is not an error and sets `*found` to
 * false. On failure, `tags` stays empty and `error` has the reason. */
bool tags_file_load(const char *path, struct text_map *tags, bool *found, struct buffer *error);

/* Appends the contents of the file, with sorted keys and an indentation of two spaces. */
void tags_file_format(struct buffer *out, const struct text_map *tags);

/* Returns whether loading the file gives the tags that tags_file_format wrote as `contents`,
 * however the file is formatted. Returns false if its directory is gone. Thread-safe. */
bool tags_file_is_equivalent(const char *path, struct span contents);

#endif
