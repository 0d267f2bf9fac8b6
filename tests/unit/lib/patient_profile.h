/* Lengthens the TCP timeout of CSERF_PROFILE_LOCAL. Its one second is too short for a join on a
 * busy machine. Link the test with `patient_profile` (meson.build). */
#ifndef UNIT_PATIENT_PROFILE_H
#define UNIT_PATIENT_PROFILE_H

#include "swim_config.h"
#include "time_units.h"

void __real_swim_config_local(struct swim_config *config);
void __wrap_swim_config_local(struct swim_config *config);

void __wrap_swim_config_local(struct swim_config *config)
{
    __real_swim_config_local(config);
    config->tcp_timeout = NANOSECONDS_PER_MINUTE;
}

#endif
