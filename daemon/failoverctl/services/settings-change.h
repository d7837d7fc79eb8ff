/* Carries a change of a service's settings through the cluster. */
#pragma once

#include "daemon/failoverctl/ctl.h"

/* Asks for the settings of the service that the first argument names. Complains; @ret is a new object. */
enum ctl_exit settings_ask(struct ctl *c, json_t **ret);

/* Says what is left to do on each node. Returns CTL_NO if a running database lacks the settings. */
enum ctl_exit settings_tell_nodes(const struct ctl *c, const json_t *settings);

/* Has the members try @wanted. @ret_revision is that of the proposal. */
enum ctl_exit settings_check(struct ctl *c, const json_t *wanted, int64_t *ret_revision);

/* Makes the proposal current, unless the current revision is no longer @replaces. */
enum ctl_exit settings_apply(struct ctl *c, int64_t proposal, int64_t replaces,
                             int64_t *ret_revision);

/* Waits until the running databases have @revision, and says how it went. */
enum ctl_exit settings_follow(struct ctl *c, int64_t revision);
