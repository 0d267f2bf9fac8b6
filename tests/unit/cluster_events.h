/* Constructors for the effects that a node reports, for use as function arguments. */
#ifndef TESTS_CLUSTER_EVENTS_H
#define TESTS_CLUSTER_EVENTS_H

#include "effect.h"

#define MEMBERS_EVENT(change, list, number)                                                        \
    (&(const struct effect){.kind = EFFECT_MEMBER_EVENT, .members = {change, list, number}})

#define USER_EVENT(time, its_name, its_payload)                                                    \
    (&(const struct effect){                                                                       \
        .kind = EFFECT_USER_EVENT,                                                                 \
        .user = {.ltime = (time), .name = (its_name), .payload = (its_payload)}})

#define QUERY_EVENT(number, time, end, its_name, its_payload)                                      \
    (&(const struct effect){.kind = EFFECT_QUERY,                                                  \
                            .query = {.query = (number),                                           \
                                      .ltime = (time),                                             \
                                      .deadline = (end),                                           \
                                      .name = (its_name),                                          \
                                      .payload = (its_payload)}})

/* A response to a query that the local member started. */
#define ANSWER(its_kind, number, sender, its_payload, its_status)                                  \
    (&(const struct effect){.kind = (its_kind),                                                    \
                            .answer = {.query = (number),                                          \
                                       .from = (sender),                                           \
                                       .payload = (its_payload),                                   \
                                       .status = (its_status)}})

#endif
