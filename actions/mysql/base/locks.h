/* How a server's process is recognized: by its name, and by the locks that it holds on the data. */
#pragma once

#include "actions/agent/cluster.h"

extern const struct cluster_signs mysql_signs;
