/* Asking systemd over its bus, with a limit for each answer. */
#include "daemon/failoverctl/machine/manager.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-bus.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-login.h>

#include "daemon/failoverctl/ctl.h"
#include "system/units.h"

/* While it is executed anew (daemon-reexec), it is deaf for a fraction of a second, and forgets questions. */
#define ANSWER_TIMEOUT (500 * USEC_PER_MSEC)
#define TIMEOUT (4 * USEC_PER_SEC)
#define TRY_AGAIN (50 * USEC_PER_MSEC)

static int get_text(sd_bus *bus, const char *path, const char *interface, const char *name,
                    char **ret)
{
        return sd_bus_get_property_string(bus, UNITS_SERVICE, path, interface, name, NULL, ret);
}

/* The type of the job that the unit waits for; NULL if there is none. */
static int get_job_type(sd_bus *bus, const char *unit, char **ret)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *answer = NULL;
        const char *job;
        uint32_t id;
        int r;

        r = sd_bus_get_property(bus, UNITS_SERVICE, unit, UNITS_SERVICE ".Unit", "Job", NULL,
                                &answer, "(uo)");
        if (r >= 0)
                r = sd_bus_message_read(answer, "(uo)", &id, &job);
        if (r < 0 || id == 0)
                return r < 0 ? r : 0;
        return get_text(bus, job, UNITS_SERVICE ".Job", "JobType", ret);
}

/*
 * A restart is a job of that type until everything has stopped. A unit that ends without a job has lost its
 * main process, and is started again by Restart=.
 */
static int ask_restart(sd_bus *bus, const char *unit, bool *ret)
{
        _cleanup_(freep) char *job = NULL, *state = NULL;
        int r = get_job_type(bus, unit, &job);

        if (r >= 0)
                r = get_text(bus, unit, UNITS_SERVICE ".Unit", "ActiveState", &state);
        if (r < 0)
                return r;
        *ret = job ? strstr(job, "restart") != NULL : strcmp(state, "deactivating") == 0;
        return 0;
}

static int ask(const char *unit, struct manager_intent *ret)
{
        _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;
        _cleanup_(freep) char *path = NULL, *state = NULL;
        struct manager_intent intent = { 0 };
        uint64_t timeout;
        int r = units_open(ANSWER_TIMEOUT, &bus);

        if (r >= 0)
                r = sd_bus_path_encode(UNITS_PATH "/unit", unit, &path);
        if (r >= 0)
                r = ask_restart(bus, path, &intent.is_restart);
        if (r >= 0)
                r = get_text(bus, UNITS_PATH, UNITS_SERVICE ".Manager", "SystemState", &state);
        if (r < 0)
                return r;
        intent.is_shutdown = strcmp(state, "stopping") == 0;
        /* A person's shell is in no service, and nobody waits for it. */
        if (sd_bus_get_property_trivial(bus, UNITS_SERVICE, path, UNITS_SERVICE ".Service",
                                        "TimeoutStopUSec", NULL, 't', &timeout) >= 0)
                intent.timeout = timeout;
        *ret = intent;
        return 0;
}

int manager_ask(struct manager_intent *ret)
{
        usec_t began = ctl_now();
        _cleanup_(freep) char *unit = NULL;
        int r;

        *ret = (struct manager_intent){ 0 };
        if (sd_booted() <= 0 || sd_pid_get_unit(0, &unit) < 0)
                return 0;
        while ((r = ask(unit, ret)) < 0 && ctl_now() - began < TIMEOUT)
                ctl_pause(TRY_AGAIN);
        return r;
}
