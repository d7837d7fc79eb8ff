/* What an agent says of lost transactions goes into the history and the journal. */
#pragma once

#include "daemon/engine/engine.h"

/* @message: `lost` of the agent protocol, with the name of its service. */
void lost_record(struct engine *e, json_t *message);
