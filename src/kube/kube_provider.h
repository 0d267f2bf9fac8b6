/* Parses a join address that names a provider, in the syntax of HashiCorp's go-discover library.
 *
 * Settings are `key=value` pairs separated by spaces, in any order. A key or value with spaces is
 * written in double quotes, inside which \" and \\ are the only escapes. An empty value counts as
 * not given.
 *
 *     provider=k8s namespace=default label_selector="app=serf,tier in (a,b)"
 *
 *     namespace       where to look; defaults to that of the service account
 *     label_selector  a Kubernetes label selector for the pods; defaults to all pods
 *     field_selector  a Kubernetes field selector for the pods
 *     host_network    if true, use the addresses of the pods' nodes; defaults to false
 *     service         list the endpoints of this Service instead of pods (a cserf extension) */
#ifndef KUBE_KUBE_PROVIDER_H
#define KUBE_KUBE_PROVIDER_H

#include "buffer.h"

enum { KUBE_SETTINGS_SIZE_MAX = 4096 };

struct kube_provider {
    char *namespace, *label_selector, *field_selector, *service; /* owned; NULL if not given */
    bool host_network;
    bool named; /* the settings include provider=k8s */
};

/* Parses and validates `settings`. On failure, returns false with the reason in `error`, and there
 * is nothing to free. */
bool kube_provider_parse(struct kube_provider *provider, struct span settings,
                         struct buffer *error);
void kube_provider_fini(struct kube_provider *provider);

#endif
