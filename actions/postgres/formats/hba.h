/* failoverd's block in pg_hba.conf. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define HBA_BEGIN "# failoverd begins here: members may replicate and rewind"
#define HBA_END "# failoverd ends here"

struct hba_members {
        const char *user; /* in double quotes */
        const char *const *addresses; /* with their prefix lengths; NULL at the end */
        const char *method;
        bool needs_tls;
};

/*
 * @text with a block that admits @members; free() it. An existing block stays in its place, and keeps what the
 * administrator has made stricter or has added. New members get the same lines as the others.
 */
char *hba_with_members(const char *text, const struct hba_members *members);
