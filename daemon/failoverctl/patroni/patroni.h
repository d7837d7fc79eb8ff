/*
 * Taking a running cluster over from Patroni, and giving it back. docs/design/patroni.md explains the order of the
 * steps.
 */
#pragma once

#include "daemon/failoverctl/ctl.h"

enum ctl_exit ctl_from_patroni(struct ctl *c);
enum ctl_exit ctl_to_patroni(struct ctl *c);
