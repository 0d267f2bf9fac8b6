/* The definition of one health check (docs/services.md), parsed and ready to run. */
#ifndef CHECKS_CHECK_SPEC_H
#define CHECKS_CHECK_SPEC_H

#include "check_url.h"
#include "json_reader.h"
#include "text_map.h"
#include "tls_client.h"

enum {
    CHECK_THRESHOLD_DEFAULT = 2,
    CHECK_THRESHOLD_MAX = 100,
    CHECK_REQUEST_SIZE_MAX = 64 * 1024,
};

/* The agent adds up to two checks to a service: one of its address, and one of its release. */
enum check_role {
    CHECK_CONFIGURED,
    CHECK_PUBLISHED_ADDRESS, /* if strict: a TCP check whose host is the member's address */
    CHECK_LISTENER_PLACE, /* otherwise: the same, but it connects only to confirm listener_place.h */
    CHECK_CURRENT_RELEASE, /* runs nothing, but asks whether the instance has missed a deploy */
};

/* Everything is owned. A zeroed struct is safe to finalize. */
struct check_spec {
    enum check_role role;
    enum check_kind kind;
    uint64_t interval, timeout; /* nanoseconds */
    /* The number of consecutive results that change the state. */
    uint16_t failure_threshold, success_threshold;
    bool has_failure_threshold, has_success_threshold; /* the user has set it */
    bool discovery_only; /* its failure is normal, and is not reported as a problem */
    char *command;       /* NULL unless the kind is CHECK_COMMAND */
    char *host;          /* NULL for a command */
    uint16_t port;

    struct buffer request; /* the complete HTTP request */
    bool head_request;     /* the response has no body */
    bool rejects_redirects;
    char *claimed_origin; /* "SCHEME://HOST[:PORT]" as the request's headers have it, or NULL */
    /* Credentials, query values and header values, which must be masked if the service echoes
     * them. */
    struct text_list secrets;

    char *server_name; /* HTTPS: for SNI and to verify the certificate */
    char *ca_file;     /* HTTPS: NULL for the system's certificates */
    bool skip_verify;
    struct tls_trust *trust; /* HTTPS: set by check_spec_load_trust */
};

/* Returns false for a check that passes even if its service is down. */
static inline bool check_tests_the_service(const struct check_spec *spec)
{
    return spec->role == CHECK_CONFIGURED || spec->role == CHECK_PUBLISHED_ADDRESS;
}

/* Parses a string, which is a URL or a command, or an object. Returns false with the reason in
 * `error`. Call check_spec_fini in either case. */
bool check_spec_parse(struct check_spec *spec, const struct json_value *definition,
                      uint64_t default_interval, struct buffer *error);
void check_spec_fini(struct check_spec *spec);

/* Reads the CA certificates of an HTTPS check. That takes tens of milliseconds for the system's, so
 * it is done once and not on every run. */
bool check_spec_load_trust(struct check_spec *spec, struct buffer *error);
/* Takes the certificates from `other` if it trusts the same ones. Returns whether it did. */
bool check_spec_share_trust(struct check_spec *spec, const struct check_spec *other);

bool check_spec_equal(const struct check_spec *a, const struct check_spec *b);

#endif
