/* The service's blocks in failoverd.conf and pg_hba.conf. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define OURS "is managed by failoverd"
#define LOCAL "belongs in each node's own files"

/* clang-format off */
static const struct {
        const char *name, *why;
} reserved[] = {
        { "port",                        "is set in failoverd's configuration" },
        { "listen_addresses",            "is set in failoverd's configuration, as listen" },
        { "unix_socket_directories",     "is set in failoverd's configuration, as socket_dir" },
        { "synchronous_standby_names",   "follows from the option replication" },
        { "primary_conninfo",            OURS },
        { "primary_slot_name",           OURS },
        { "promote_trigger_file",        "would promote a standby behind failoverd's back" },
        { "wal_retrieve_retry_interval", OURS },
        { "recovery_target",             OURS },
        { "recovery_target_action",      OURS },
        { "recovery_target_inclusive",   OURS },
        { "recovery_target_lsn",         OURS },
        { "recovery_target_name",        OURS },
        { "recovery_target_time",        OURS },
        { "recovery_target_timeline",    OURS },
        { "recovery_target_xid",         OURS },
        { "recovery_min_apply_delay",    LOCAL },
        { "data_directory",              LOCAL },
        { "config_file",                 LOCAL },
        { "hba_file",                    LOCAL },
        { "ident_file",                  LOCAL },
        { "hosts_file",                  LOCAL },
        { "external_pid_file",           LOCAL },
        { "include",                     LOCAL },
        { "include_dir",                 LOCAL },
        { "include_if_exists",           LOCAL },
};
/* clang-format on */

bool service_files_trespass(const struct service_files *files, char *ret, size_t size)
{
        if (strstr(files->conf, "# failoverd") || strstr(files->hba, "# failoverd")) {
                snprintf(ret, size, "comments that begin with \"# failoverd\" are reserved");
                return true;
        }
        for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++) {
                _cleanup_(freep) char *value = text_setting_value(files->conf, reserved[i].name);

                if (!value)
                        continue;
                snprintf(ret, size, "%s %s", reserved[i].name, reserved[i].why);
                return true;
        }
        return false;
}

/* Blocks. */

static char *without_block(const char *text)
{
        const char *from = strstr(text, SERVICE_BEGIN);
        const char *to = from ? strstr(from, SERVICE_END) : NULL;
        struct buffer b = { 0 };

        if (to) {
                /* An earlier block may have lost its end. What follows that one is not all ours. */
                for (const char *s = from; s && s < to; s = strstr(s + 1, SERVICE_BEGIN))
                        from = s;
                buffer_put(&b, text, (size_t)(from - text));
                text = text_next_line(to);
        }
        buffer_put(&b, text, strlen(text) + 1);
        return (char *)b.bytes;
}

static void put_whole_lines(struct buffer *b, const char *text, size_t n)
{
        if (n == 0)
                return;
        buffer_put(b, text, n);
        if (text[n - 1] != '\n')
                buffer_put_u8(b, '\n');
}

static char *with_block_at(const char *text, size_t offset, const char *lines)
{
        struct buffer b = { 0 };

        if (*lines == '\0')
                return must_copy(text, strlen(text));
        put_whole_lines(&b, text, offset);
        buffer_put_text(&b, SERVICE_BEGIN "\n");
        put_whole_lines(&b, lines, strlen(lines));
        buffer_put_text(&b, SERVICE_END "\n");
        buffer_put(&b, text + offset, strlen(text + offset) + 1);
        return (char *)b.bytes;
}

char *service_files_put_conf(const char *text, const char *lines)
{
        _cleanup_(freep) char *rest = without_block(text);

        return with_block_at(rest, strlen(rest), lines);
}

char *service_files_put_hba(const char *text, const char *lines)
{
        _cleanup_(freep) char *rest = without_block(text);
        const char *members = strstr(rest, HBA_END);

        return with_block_at(rest, members ? (size_t)(text_next_line(members) - rest) : 0, lines);
}

/* Complaints. */

/* What follows @label in @line, or NULL. */
static const char *behind(const char *line, const char *label)
{
        const char *found = memmem(line, strcspn(line, "\n"), label, strlen(label));

        return found ? found + strlen(label) : NULL;
}

static void put_line(struct buffer *b, const char *line)
{
        buffer_put(b, line, strcspn(line, "\n"));
}

static void quote_hba_line(struct buffer *b, const char *context, const char *hba)
{
        const char *number = behind(context, "CONTEXT:  line ");

        if (!number)
                return;
        for (unsigned long n = strtoul(number, NULL, 10); n > 1 && *hba; n--)
                hba = text_next_line(hba);
        buffer_put_text(b, ", in pg_hba.conf: ");
        put_line(b, hba);
}

char *service_files_complaint(const char *log, const char *hba)
{
        const char *cause = NULL, *context = "", *hint = NULL, *fatal = NULL;
        struct buffer b = { 0 };

        for (const char *line = log; *line && !fatal; line = text_next_line(line)) {
                const char *words = behind(line, "LOG:  ");

                fatal = behind(line, "FATAL:  ");
                if (words) {
                        cause = words;
                        context = "";
                        hint = NULL;
                } else if (behind(line, "HINT:  ")) {
                        hint = behind(line, "HINT:  ");
                } else if (behind(line, "CONTEXT:  ")) {
                        context = line;
                }
        }
        /* These two only sum up what the line before them says. */
        if (fatal && cause &&
            (behind(fatal, "contains errors") ||
             (behind(fatal, "could not load ") && *context != '\0'))) {
                put_line(&b, cause);
                quote_hba_line(&b, context, hba);
                if (hint) {
                        buffer_put_text(&b, ". ");
                        put_line(&b, hint);
                }
        } else {
                const char *plain = strstr(log, WORDS_OF(postgres, "postgres: "));

                put_line(&b, fatal ? fatal : plain ? plain : log);
        }
        buffer_put_u8(&b, '\0');
        return (char *)b.bytes;
}
