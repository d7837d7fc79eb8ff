/* The settings of the whole service as blocks in a node's files, and a server's complaint about them. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#define SERVICE_BEGIN "# failoverd: the service's lines begin here; use \"failoverctl settings\""
#define SERVICE_END "# failoverd: the service's lines end here"

/* What "failoverctl settings" has stored. */
struct service_files {
        char *conf; /* lines for postgresql.conf */
        char *hba; /* lines for pg_hba.conf */
};

/* Whether they have a line that only a node or failoverd may write. @ret of @size bytes then says which. */
bool service_files_trespass(const struct service_files *files, char *ret, size_t size);

/* Each returns @text with @lines in place of the old block, or without a block if there are none; free() it. */
char *service_files_put_conf(const char *text, const char *lines); /* at the end, where it wins */
/* Directly below the members' block, which it therefore cannot overrule. */
char *service_files_put_hba(const char *text, const char *lines);

/* Why a server has not started, by its @log. A line of @hba that the log names by number is quoted. free() it. */
char *service_files_complaint(const char *log, const char *hba);
