/* A configuration that names a former version of PostgreSQL; see system/installations.h. */
#pragma once

#include "conf/conf.h"
#include "system/installations.h"

/*
 * Puts what is in force for the PostgreSQL of @service into @ret, and returns whether an upgrade has had a say.
 * Only the database's user and root can find that out. That user can also choose the answer, so root must run no program
 * from there.
 */
bool conf_find_installation(const struct conf *conf, const struct conf_service *service,
                            struct installation *ret);

/*
 * If the files in @next now say what is @in_force anyway for @service of the running configuration, then that is no
 * change: @service gets those values.
 */
void conf_take_installation(const struct conf_service *service, const struct conf *next,
                            const struct installation *in_force);
