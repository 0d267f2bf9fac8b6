/* What a proxy of `serf setup` knows that its health does not express: the servers to which it cannot
 * connect, the certificates that are near or past their end, and the faults of its disk.
 *
 * The proxy's check prints the report, and the agent reads it from the check's output. That needs no
 * setting, so it also works for a proxy that an earlier release has set up. Other lines are ignored.
 *
 *     down 10.0.0.2:8000
 *     pending 10.0.0.3:8000
 *     certificate 1798761600 /etc/ssl/private/web.pem
 *     unsaved write /var/lib/serf-proxy/web.cfg: no space left on device
 *
 * The line "empty" says that it has no servers, apart from any backups, and "stale" that an update
 * of its servers is waiting for a stalled disk. */
#ifndef MODEL_PROXY_REPORT_H
#define MODEL_PROXY_REPORT_H

#include "buffer.h"
#include "endpoint.h"
#include "time_units.h"

#define PROXY_CHECK_PREFIX "serf setup check-proxy " /* of the check's command */

/* How long a server must have been down. By then, the check of an application that has crashed or
 * the failure detector has taken the instance out of discovery, which is a different problem. */
#define PROXY_SERVER_GRACE_NS (15 * NANOSECONDS_PER_S)

enum {
    PROXY_SERVERS_MAX = 32,
    PROXY_CERTIFICATES_MAX = 4,
    PROXY_FILE_NAME_SIZE = 128,
    PROXY_REASON_SIZE = 160,
};

struct proxy_server {
    struct endpoint address;
    bool is_pending; /* HAProxy has just been reloaded, and has not checked it yet */
    /* proxy_report_update sets these. */
    bool is_confirmed;   /* it has been down for PROXY_SERVER_GRACE_NS */
    uint64_t down_since; /* the time of the first of the consecutive reports that have it */
};

struct proxy_certificate {
    char file[PROXY_FILE_NAME_SIZE]; /* safe to print, and shortened if necessary */
    int64_t ends;                    /* Unix time */
};

/* A zeroed report is empty. */
struct proxy_report {
    struct proxy_server servers[PROXY_SERVERS_MAX];
    size_t server_count;
    struct proxy_certificate certificates[PROXY_CERTIFICATES_MAX]; /* the earliest end first */
    size_t certificate_count;
    bool is_empty;
    bool is_confirmed_empty; /* these two are set like those of a server */
    uint64_t empty_since;
    bool is_stale;
    /* Why its configuration is only in memory, or empty. It is safe to print. */
    char unsaved_reason[PROXY_REASON_SIZE];
};

/* Returns true in a certificate's last 14 days, or the last quarter of a shorter life, and afterward.
 * ACME clients renew when a third is left, so a renewal has then failed. These are Unix times. */
bool certificate_is_near_its_end(int64_t begins, int64_t ends, int64_t now);

static inline bool certificate_has_expired(const struct proxy_certificate *certificate, int64_t now)
{
    return now > certificate->ends;
}

/* A full report ignores further servers, and keeps the certificates that end first. */
void proxy_report_add_server(struct proxy_report *report, const struct endpoint *address,
                             bool is_pending);
void proxy_report_add_certificate(struct proxy_report *report, struct span file, int64_t ends);

void proxy_report_set_unsaved(struct proxy_report *report, struct span reason);

void proxy_report_write(const struct proxy_report *report, struct buffer *out);

/* Replaces the report with the one in `text`, which has arrived at `now` (nanoseconds). A pending
 * server stays as it was, so reloads neither raise nor clear an alarm. */
void proxy_report_update(struct proxy_report *report, struct span text, uint64_t now);

#endif
