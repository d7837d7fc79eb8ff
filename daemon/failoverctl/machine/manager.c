/* Asking systemd over its bus, with a limit for each answer. */
#include "daemon/failoverctl/machine/manager.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-bus.h>
#include <systemd/sd-daemon.h>
#include <systemd/sd-login.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"

/* The manager's own socket: it answers root there also when there is no D-Bus daemon, any more. */
#define SOCKET "unix:path=/run/systemd/private"
#define SERVICE "org.freedesktop.systemd1"
#define PATH "/org/freedesktop/systemd1"

/* While it is executed anew (daemon-reexec), it is deaf for a fraction of a second, and forgets questions. */
#define ANSWER_TIMEOUT (500 * USEC_PER_MSEC)
#define TIMEOUT (4 * USEC_PER_SEC)
#define TRY_AGAIN (50 * USEC_PER_MSEC)

static int open_private(sd_bus **ret)
{
        _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;
        int r = sd_bus_new(&bus);

        if (r >= 0)
                r = sd_bus_set_address(bus, SOCKET);
        if (r >= 0)
                r = sd_bus_start(bus);
        if (r < 0)
                return r;
        *ret = TAKE_PTR(bus);
        return 0;
}

static int open_bus(sd_bus **ret)
{
        int r = geteuid() == 0 ? open_private(ret) : -EACCES;

        if (r < 0)
                r = sd_bus_open_system(ret);
        return r < 0 ? r : sd_bus_set_method_call_timeout(*ret, ANSWER_TIMEOUT);
}

static int get_text(sd_bus *bus, const char *path, const char *interface, const char *name,
                    char **ret)
{
        return sd_bus_get_property_string(bus, SERVICE, path, interface, name, NULL, ret);
}

/* The type of the job that the unit waits for; NULL if there is none. */
static int get_job_type(sd_bus *bus, const char *unit, char **ret)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *answer = NULL;
        const char *job;
        uint32_t id;
        int r;

        r = sd_bus_get_property(bus, SERVICE, unit, SERVICE ".Unit", "Job", NULL, &answer, "(uo)");
        if (r >= 0)
                r = sd_bus_message_read(answer, "(uo)", &id, &job);
        if (r < 0 || id == 0)
                return r < 0 ? r : 0;
        return get_text(bus, job, SERVICE ".Job", "JobType", ret);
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
                r = get_text(bus, unit, SERVICE ".Unit", "ActiveState", &state);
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
        int r = open_bus(&bus);

        if (r >= 0)
                r = sd_bus_path_encode(PATH "/unit", unit, &path);
        if (r >= 0)
                r = ask_restart(bus, path, &intent.is_restart);
        if (r >= 0)
                r = get_text(bus, PATH, SERVICE ".Manager", "SystemState", &state);
        if (r < 0)
                return r;
        intent.is_shutdown = strcmp(state, "stopping") == 0;
        /* A person's shell is in no service, and nobody waits for it. */
        if (sd_bus_get_property_trivial(bus, SERVICE, path, SERVICE ".Service", "TimeoutStopUSec",
                                        NULL, 't', &timeout) >= 0)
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

void manager_forget_failure(const char *unit)
{
        _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;

        if (geteuid() != 0 || sd_booted() <= 0 || open_bus(&bus) < 0)
                return;
        /* Of a unit that is not loaded there is nothing to forget. */
        (void)sd_bus_call_method(bus, SERVICE, PATH, SERVICE ".Manager", "ResetFailedUnit", NULL,
                                 NULL, "s", unit);
}
