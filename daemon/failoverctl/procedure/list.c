/* All procedures. The tests kill each of them at every step, and run each pair at once. */
#include "daemon/failoverctl/procedure/procedure.h"

extern const struct procedure bootstrap_initdb, bootstrap_adopt, bootstrap_adopt_restart,
        bootstrap_standby, bootstrap_standby_adopt, restore_recover, restore_open;
extern const struct procedure clone_here, restart_here, restart_all, remove_service, upgrade_major;
extern const struct procedure setup_first, setup_joining, addition_first, addition_joining,
        setup_newcomer;
extern const struct procedure from_patroni, to_patroni;
extern const struct procedure secede_here, remove_member, invite_member, replace_member;
extern const struct procedure maintenance_begin, maintenance_end, drain_here, drill_here,
        settings_change_all, upgrade_remove_old;

static const struct procedure *const procedures[] = {
        &bootstrap_initdb,
        &bootstrap_adopt,
        &bootstrap_adopt_restart,
        &bootstrap_standby,
        &bootstrap_standby_adopt,
        &restore_recover,
        &restore_open,
        &clone_here,
        &restart_here,
        &restart_all,
        &remove_service,
        &upgrade_major,
        &setup_first,
        &setup_joining,
        &addition_first,
        &addition_joining,
        &setup_newcomer,
        &from_patroni,
        &to_patroni,
        &secede_here,
        &remove_member,
        &invite_member,
        &replace_member,
        &maintenance_begin,
        &maintenance_end,
        &drain_here,
        &drill_here,
        &settings_change_all,
        &upgrade_remove_old,
        NULL,
};

const struct procedure *procedure_at(size_t i)
{
        return procedures[i];
}
