/* Validates the version of a release. */
#include "release_version.h"

#include "words.h"

bool release_version_is_valid(struct span version)
{
    if (version.size == 0 || version.size > RELEASE_VERSION_SIZE_MAX ||
        !ascii_is_alphanumeric(version.data[0]) || span_contains(version, ".."))
        return false;
    for (size_t i = 1; i < version.size; i++)
        if (!ascii_is_alphanumeric(version.data[i]) && !byte_is_one_of(version.data[i], "._+-"))
            return false;
    return true;
}

void release_version_copy(char copy[RELEASE_VERSION_SIZE_MAX + 1], struct span version)
{
    size_t size = release_version_is_valid(version) ? version.size : 0;
    if (size > 0)
        memcpy(copy, version.data, size);
    copy[size] = '\0';
}

bool deploy_tag_parse(struct span key, struct span *service)
{
    struct span without_id = span_trim_end(span_trim_end(key, "0123456789abcdef"), ":");
    return span_cut_start(without_id, DEPLOY_TAG_PREFIX, service);
}
