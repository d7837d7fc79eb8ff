/*
 * The directory of a database's Unix socket. A distribution's unit creates /run/mysqld, and removes it whenever the
 * unit ends. Without that unit somebody else must create it, and only root can.
 */
#pragma once

#include "daemon/executor/agent/agent.h"

/* Creates it if it is missing. Before the executor drops its privileges. */
void socket_dir_prepare(struct agent *a);

/* Creates it again if it was removed, unless that could wait for a disk. */
void socket_dir_check(const struct agent *a);
