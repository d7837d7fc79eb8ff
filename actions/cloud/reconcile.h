/* The two things that the program does. Both speak on standard input and output, and return its exit status. */
#pragma once

#include "actions/cloud/cloud.h"

/* Works for the executor until that is gone; the messages are in docs/executor.md. */
int reconcile(struct cloud *c);

/* Reads one hello, and prints findings for "failoverctl preflight". */
int preflight(struct cloud *c);
