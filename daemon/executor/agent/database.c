/* What the executor itself knows of a database: whether it may accept writes, and its postmaster. */
#include "daemon/executor/agent/database.h"

#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/executor/agent/steps.h"
#include "daemon/executor/grip.h"
#include "daemon/executor/internal.h"
#include "system/proc.h"

/* Only in the file of a hold can a successor find this again. */
static void remember(const struct agent *a, const struct database *before)
{
        struct service *s = a->holding.service;

        if (s->grip == GRIP_HELD && memcmp(before, &a->database, sizeof(*before)) != 0)
                hold_file_write(s);
}

static bool state_is_closed(const char *state)
{
        static const char *const closed[] = { "absent", "down", "crashed" };

        for (size_t i = 0; state && i < sizeof(closed) / sizeof(closed[0]); i++)
                if (strcmp(state, closed[i]) == 0)
                        return true;
        return false;
}

static void set_closed(struct database *d)
{
        d->known = true;
        d->may_write = false;
        d->was_promoted = false;
        d->is_running = false;
        d->postmaster = 0;
        d->postmaster_start = 0;
}

/* Number and start time together are one process: an agent that names only the number means the one that has it now. */
static void read_postmaster(const json_t *status, struct database *d)
{
        uint64_t pid, start;

        if (!message_get_u64(status, "postmaster", &pid) || pid > INT32_MAX)
                return;
        if (message_get_u64(status, "postmaster_start", &start))
                d->postmaster_start = start;
        else if ((pid_t)pid != d->postmaster)
                d->postmaster_start = pid > 0 ? proc_start((pid_t)pid) : 0;
        d->postmaster = (pid_t)pid;
}

/* A new agent may not have asked the server yet, and then says neither what it is nor that it accepts writes. */
static bool is_standby(const json_t *status)
{
        const char *role = message_get_string(status, "role");

        return role && strcmp(role, "standby") == 0;
}

void database_status(struct agent *a, const json_t *status)
{
        struct database before, *d = &a->database;

        memcpy(&before, d, sizeof(before));
        if (installation_from_json(json_object_get(status, "installation"), &d->upgraded) < 0)
                d->upgraded = (struct installation){ 0 };
        if (state_is_closed(message_get_string(status, "state"))) {
                set_closed(d);
        } else {
                d->known = true;
                /* Under a promotion it is a standby until it is not: that proves nothing. */
                d->may_write = message_is_true(status, "writable") || d->was_promoted ||
                               (d->may_write && !is_standby(status));
                read_postmaster(status, d);
                d->is_running = d->postmaster != 0 || !json_object_get(status, "postmaster");
        }
        remember(a, &before);
        grip_reconsider(a->holding.service);
}

void database_promoted(struct agent *a)
{
        struct database before, *d = &a->database;

        memcpy(&before, d, sizeof(before));
        d->was_promoted = true;
        d->may_write = true;
        remember(a, &before);
}

void database_closed(struct agent *a)
{
        struct database before;

        memcpy(&before, &a->database, sizeof(before));
        set_closed(&a->database);
        remember(a, &before);
        grip_reconsider(a->holding.service);
}

bool database_may_serve(const struct agent *a)
{
        return !a->database.known || a->database.may_write || steps_has(&a->steps, "promote") ||
               steps_has(&a->steps, "restart");
}

int database_save(const struct database *d, json_t *file)
{
        if (d->upgraded.version != 0 && json_object_set_new(file, "installation", installation_to_json(&d->upgraded)) < 0)
                return -1;
        return json_object_update_new(
                file, json_pack("{s:b, s:i, s:I}", "may_write", (int)(d->may_write || !d->known), "postmaster",
                                (int)d->postmaster, "postmaster_start", (json_int_t)d->postmaster_start));
}

void database_load(struct database *d, const json_t *file)
{
        uint64_t postmaster = 0;

        d->known = json_is_boolean(json_object_get(file, "may_write")); /* it may be new in the configuration */
        d->may_write = message_is_true(file, "may_write");
        d->was_promoted = d->may_write; /* perhaps it is only on its way */
        if (message_get_u64(file, "postmaster", &postmaster) && postmaster <= INT32_MAX)
                d->postmaster = (pid_t)postmaster;
        d->is_running = d->postmaster != 0;
        (void)installation_from_json(json_object_get(file, "installation"), &d->upgraded); /* mostly there is none */
        (void)message_get_u64(file, "postmaster_start", &d->postmaster_start);
}
