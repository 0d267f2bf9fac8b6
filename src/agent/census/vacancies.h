/* Notices when a new member has filled the place of one that failed, as an autoscaler's replacement
 * for a spot node does. The failure is then no problem any more, although it stays listed.
 *
 * This is the rule of the alert SerfMembersFailed: the cluster is back to the size that it had before
 * the failure, and a later scale-down changes nothing. The agent applies it to each *group* of members
 * that have the same services, names that begin with the same letters, and the same tags apart from
 * those for a place or a version, so that another web server does not stand in for a database. The
 * core keeps the size with the failure and hands it to new members, because the replacement has not
 * seen the cluster before. */
#ifndef CENSUS_VACANCIES_H
#define CENSUS_VACANCIES_H

#include "member_history.h"

/* Notes the group's size for each failure that this agent has seen, and marks the vacancies that have
 * been filled (serf_set_vacancy). Call it after covered_members.h has had its turn. If memory runs
 * out, it changes nothing. */
void vacancies_update(struct serf *serf, const struct member_history *history);

/* Returns how many failed members have a successor. */
uint32_t vacancies_count_filled(const struct serf *serf);

#endif
