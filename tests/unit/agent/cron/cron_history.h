/* Plans random histories for cron_world.h. A history is named by words, such as "timer deploys": how the
 * machines call, and what happens to them. Half of all troubles strike near a due time, so counts
 * compare rules, and are not everyday rates.
 *
 *     cron         all call in the same second       timer        at an offset for each boot
 *     random       RandomizedDelaySec                wide         a random delay of three periods
 *     interval     OnUnitActiveSec                   persistent   a missed call is made after the boot
 *     twolines     two lines have one name           loop         a script calls it three times
 *     differing    some call half as often           zones        some are in another time zone
 *     pods         a new member for each call        lineless     two members lack the line
 *     stopped      a live member stops calling       moved        the line moves to another machine
 *     hand         a call by hand                    ansible      the same on all machines
 *     slow         a run outlasts its period         hung         a run never ends
 *     skew         clocks are wrong by seconds       steps        a clock is wrong by hours for a while
 *     majority     -alive is a majority              amnesia      an agent restarts without its file
 *     upgrade      from 0.17.0, and perhaps back     10s          the period is ten seconds
 *
 * The other troubles are deploys, drains, restarts, reboots, crashes, scaling, replacement, loss,
 * partitions and frozen. */
#ifndef TESTS_CRON_HISTORY_H
#define TESTS_CRON_HISTORY_H

#include "cron_judge.h"

/* Plans, runs and judges a history with twelve due times. */
struct verdict run_history(const char *words, uint64_t seed, bool has_old_rule);

#endif
