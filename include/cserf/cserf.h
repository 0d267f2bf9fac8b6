/* libcserf: cluster membership by gossip, compatible with Serf.
 *
 *     member.h    run a member of a cluster inside your own event loop
 *     rpc.h       call a running agent
 *     types.h     the types that both use: errors, members, events and queries
 *     version.h   version numbers and compatibility rules
 *
 * Link with the output of `pkg-config --libs cserf`, or with the CMake target cserf::cserf. */
#ifndef CSERF_CSERF_H
#define CSERF_CSERF_H

#include <cserf/member.h>
#include <cserf/rpc.h>
#include <cserf/types.h>
#include <cserf/version.h>

#endif
