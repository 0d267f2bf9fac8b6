/* Versions of this header, and of the linked library.
 *
 * A program works with every later library of the same name (libcserf.so.0). The name changes when
 * something is removed.
 *
 * Structures with a member `size` grow at their end: set it to what sizeof gives. cserf_error,
 * cserf_tag, cserf_key and cserf_key_message never change. All others come from the library, and
 * grow at their end: read them through pointers, and don't copy them or make arrays of them. New
 * enumerators may appear: ignore those that you don't know. */
#ifndef CSERF_VERSION_H
#define CSERF_VERSION_H

#define CSERF_VERSION_MAJOR 0
#define CSERF_VERSION_MINOR 3
#define CSERF_VERSION_PATCH 0
#define CSERF_VERSION_TEXT  "0.3.0"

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
