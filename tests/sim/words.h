/* What goes into a core and what comes out, in words for the story. Notes read as in the journal. */
#pragma once

#include "election/describe.h"

/* One sentence into @ret, without a full stop. */
void describe_event(const struct node_event *event, const struct describe_names *names, char *ret,
                    size_t size);
void describe_effect(const struct node_effect *effect, const struct describe_names *names,
                     char *ret, size_t size);
