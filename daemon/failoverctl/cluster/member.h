/* What the files of "failoverctl member" share. */
#pragma once

#include "daemon/failoverctl/procedure/procedure.h"

/* --- member-remove.c. A replacement begins with the same steps, which go by the run's notes. */

enum ctl_exit ctl_remove_member(struct ctl *c);
/* For "admit": notes the member that the command line names, and its certificate. */
enum step_state removal_find(struct run *r);
enum ctl_exit removal_send(struct run *r);
enum step_state removal_look_revoked(struct run *r);

/* --- member-invite.c */

enum ctl_exit ctl_invite_member(struct ctl *c);
enum ctl_exit ctl_replace_member(struct ctl *c);
