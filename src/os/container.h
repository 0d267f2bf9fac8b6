/* Tells whether this process shares its loopback interface with the users of a machine. */
#ifndef OS_CONTAINER_H
#define OS_CONTAINER_H

/* Returns whether this process runs in a container or a pod that has a network of its own.
 * Kubernetes pods are recognized; for other containers, the caller passes `is_container`. A
 * namespace alone is no proof, because a whole machine can run in one, as with LXC.
 *
 * On such a machine, Docker's host network looks like a container's own. Kubernetes' does not. */
bool container_has_own_network(bool is_container);

#endif
