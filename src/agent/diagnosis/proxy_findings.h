/* The findings about this machine's proxies, from the results of their checks (proxy_report.h). */
#ifndef DIAGNOSIS_PROXY_FINDINGS_H
#define DIAGNOSIS_PROXY_FINDINGS_H

#include "diagnose_input.h"

/* Adds the kinds that begin with "proxy-", and "certificate-expired". A proxy that is starting
 * or in maintenance has none. */
void find_proxy_problems(const struct diagnose_input *input, struct findings *findings);

#endif
