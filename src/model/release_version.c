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
