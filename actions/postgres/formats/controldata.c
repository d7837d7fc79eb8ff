/* Reading the output of pg_controldata. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"

#define STATE_LINE "Database cluster state"

enum { OID_OF_MANY = 8 * 16384 }; /* a server begins with FirstNormalObjectId, 16384, and skips 8192 behind a crash */

enum { CHECKPOINT_SIZE_MAX = 192 }; /* its record has 120 bytes, and may span the header of a page */

const struct control_limit controldata_limits[CONTROL_LIMITS] = {
        { "max_connections", "max_connections setting" },
        { "max_worker_processes", "max_worker_processes setting" },
        { "max_wal_senders", "max_wal_senders setting" },
        { "max_prepared_transactions", "max_prepared_xacts setting" },
        { "max_locks_per_transaction", "max_locks_per_xact setting" },
};

static enum control_state parse_state(const char *s)
{
        static const struct {
                const char *words;
                enum control_state state;
        } states[] = {
                { "shut down", CONTROL_SHUT_DOWN },
                { "shut down in recovery", CONTROL_SHUT_DOWN_IN_RECOVERY },
                { "in production", CONTROL_IN_PRODUCTION },
                { "shutting down", CONTROL_IN_PRODUCTION },
                { "in crash recovery", CONTROL_IN_PRODUCTION },
                { "starting up", CONTROL_UNKNOWN },
                { "in archive recovery", CONTROL_IN_RECOVERY },
        };

        for (unsigned i = 0; i < sizeof(states) / sizeof(states[0]); i++)
                if (strcmp(s, states[i].words) == 0)
                        return states[i].state;
        return CONTROL_UNKNOWN;
}

static void take_limit(struct controldata *c, const char *name, const char *value)
{
        for (size_t i = 0; i < CONTROL_LIMITS; i++)
                if (strcmp(name, controldata_limits[i].line) == 0)
                        c->limits[i] = (unsigned)strtoul(value, NULL, 10);
}

static void take(struct controldata *c, const char *name, const char *value)
{
        if (strcmp(name, STATE_LINE) == 0)
                c->state = parse_state(value);
        else if (strcmp(name, "Database system identifier") == 0)
                snprintf(c->system_id, sizeof(c->system_id), "%s", value);
        else if (strcmp(name, "Latest checkpoint location") == 0)
                (void)lsn_parse(value, &c->checkpoint); /* or it stays 0, where no record is */
        else if (strcmp(name, "Latest checkpoint's TimeLineID") == 0)
                c->timeline = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "Minimum recovery ending location") == 0)
                (void)lsn_parse(value, &c->recovery_end); /* 0 if not known */
        else if (strcmp(name, "Latest checkpoint's REDO location") == 0)
                (void)lsn_parse(value, &c->redo);
        else if (strcmp(name, "Min recovery ending loc's timeline") == 0)
                c->recovery_end_timeline = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "Latest checkpoint's NextOID") == 0)
                c->next_oid = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "Bytes per WAL segment") == 0)
                c->segment_size = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "Catalog version number") == 0)
                c->catalog_version = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "wal_log_hints setting") == 0)
                c->wal_log_hints = strcmp(value, "on") == 0;
        else if (strcmp(name, "Data page checksum version") == 0)
                c->checksums = strcmp(value, "0") != 0;
        else
                take_limit(c, name, value);
}

int controldata_parse(const char *text, struct controldata *ret)
{
        struct controldata c = { 0 };
        bool has_state = false;
        char line[256];

        while (*text) {
                size_t n = strcspn(text, "\n");
                char *value;

                snprintf(line, sizeof(line), "%.*s", (int)(n < sizeof(line) ? n : sizeof(line)),
                         text);
                text += n;
                text += *text == '\n';
                value = strchr(line, ':');
                if (!value)
                        continue;
                *value++ = '\0';
                has_state |= strcmp(line, STATE_LINE) == 0;
                take(&c, line, value + strspn(value, " \t"));
        }
        if (!has_state || c.system_id[0] == '\0' || c.checkpoint == 0 || c.timeline == 0)
                return -EINVAL;
        *ret = c;
        return 0;
}

bool controldata_may_be_untouched(const struct controldata *c)
{
        return c->next_oid > 0 && c->next_oid < OID_OF_MANY;
}

bool controldata_is_clean(const struct controldata *c)
{
        /* A standby always knows how far it must recover. Without that, it was the recovery of a crash. */
        return c->state == CONTROL_SHUT_DOWN ||
               (c->state == CONTROL_SHUT_DOWN_IN_RECOVERY && c->recovery_end != 0);
}

bool controldata_was_primary(const struct controldata *c)
{
        return c->state == CONTROL_SHUT_DOWN || c->state == CONTROL_IN_PRODUCTION;
}

bool controldata_is_copy_at(const struct controldata *standby, const struct controldata *primary)
{
        /* After a switch of the WAL file, two timelines easily have a checkpoint at the same position. */
        return standby->state == CONTROL_SHUT_DOWN_IN_RECOVERY &&
               strcmp(standby->system_id, primary->system_id) == 0 &&
               standby->timeline == primary->timeline &&
               standby->checkpoint == primary->checkpoint &&
               standby->recovery_end <= standby->checkpoint + CHECKPOINT_SIZE_MAX;
}

void controldata_limit_names(const char *ret[static CONTROL_LIMITS + 1])
{
        for (size_t i = 0; i < CONTROL_LIMITS; i++)
                ret[i] = controldata_limits[i].setting;
        ret[CONTROL_LIMITS] = NULL;
}
