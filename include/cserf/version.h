/* The versions of these headers and of the linked library, and the compatibility rules.
 *
 * A program works with every later library that has the same soname (libcserf.so.0). The soname
 * changes if anything is removed.
 *
 * Structs with a `size` field can gain fields at the end; set `size` with sizeof. cserf_error,
 * cserf_tag, cserf_key and cserf_key_message never change. All other structs are provided by the
 * library and can also gain fields at the end, so access them through pointers, and do not copy
 * them or make arrays of them. Enums can gain values; ignore those that you do not know. */
#ifndef CSERF_VERSION_H
#define CSERF_VERSION_H

#define CSERF_VERSION_MAJOR 0
#define CSERF_VERSION_MINOR 18
#define CSERF_VERSION_PATCH 0
#define CSERF_VERSION_TEXT  "0.18.0"

/* 1.2.3 is 1002003, so later versions have higher numbers. */
#define CSERF_VERSION_NUMBER                                                                       \
    (CSERF_VERSION_MAJOR * 1000000 + CSERF_VERSION_MINOR * 1000 + CSERF_VERSION_PATCH)

#if defined(__GNUC__)
#define CSERF_API __attribute__((visibility("default")))
#else
#define CSERF_API
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* Version of the linked library: its CSERF_VERSION_TEXT and CSERF_VERSION_NUMBER. */
CSERF_API const char *cserf_version(void);
CSERF_API unsigned cserf_version_number(void);

#ifdef __cplusplus
}
#endif

#endif
