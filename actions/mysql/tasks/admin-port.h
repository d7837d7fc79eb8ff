/* MariaDB's extra_port and MySQL's admin_port: a server whose connections are all in use is asked there. */
#pragma once

#include "actions/agent/agent.h"
#include "actions/mysql/base/session.h"

/* Leads the session of the health check there, if the server has had no connection for it. */
extern const struct task_kind admin_port_task;
