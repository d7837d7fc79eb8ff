/* What the errors of clouds mean. */
#pragma once

#include "actions/cloud/call.h"

/* For an answer that is no success: sets its `code`, and returns an error of cloud.h. */
int errors_judge(struct cloud *c, struct call *call);
