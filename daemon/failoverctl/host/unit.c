/* Asks systemd about units, and starts, stops, enables and disables them. */
#include <systemd/sd-daemon.h>
#include <systemd/sd-login.h>
#include <unistd.h>

#include "daemon/failoverctl/host/host.h"
#include "election/base/try.h"
#include "system/files.h"
#include "system/units.h"

#define FORGET_TIMEOUT (500 * USEC_PER_MSEC)
#define JOB_INTERVAL (50 * USEC_PER_MSEC)

/* Calls a method of the manager, on a connection of its own. @ret may be NULL. */
static int call(const char *method, sd_bus_message **ret, const char *types, ...)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
        va_list args;
        int r;

        TRY(units_open(UNITS_TIMEOUT, &bus));
        va_start(args, types);
        r = sd_bus_call_methodv(bus, UNITS_SERVICE, UNITS_PATH, UNITS_SERVICE ".Manager", method,
                                NULL, ret, types, args);
        va_end(args);
        return r;
}

static int get_state(const char *unit, const char *property, char **ret)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;

        TRY(units_open(UNITS_TIMEOUT, &bus));
        return units_get_state(bus, unit, property, ret);
}

bool unit_exists(const char *unit)
{
        _cleanup_(freep) char *state = NULL;

        return get_state(unit, "LoadState", &state) == 0 && strcmp(state, "not-found") != 0;
}

bool unit_is_loaded(const char *unit)
{
        _cleanup_(freep) char *state = NULL;

        return get_state(unit, "LoadState", &state) == 0 && strcmp(state, "loaded") == 0;
}

bool unit_is_active(const char *unit)
{
        _cleanup_(freep) char *state = NULL;

        return get_state(unit, "ActiveState", &state) == 0 && units_state_is_active(state);
}

bool unit_is_enabled(const char *unit)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *answer = NULL;
        const char *state;

        return call("GetUnitFileState", &answer, "s", unit) >= 0 &&
               sd_bus_message_read(answer, "s", &state) > 0 && strcmp(state, "enabled") == 0;
}

static bool reload(void)
{
        return call("Reload", NULL, "") >= 0;
}

bool unit_unmask(const char *unit)
{
        return call("UnmaskUnitFiles", NULL, "asb", 1, unit, false) >= 0 && reload();
}

bool unit_enable(const char *unit)
{
        return call("EnableUnitFiles", NULL, "asbb", 1, unit, false, false) >= 0 && reload();
}

bool unit_disable(const char *unit)
{
        return call("DisableUnitFiles", NULL, "asb", 1, unit, false) >= 0 && reload();
}

/* A job's object vanishes when the job ends. */
static bool job_exists(const char *job)
{
        _cleanup_(sd_bus_close_unrefp) sd_bus *bus = NULL;
        _cleanup_(freep) char *type = NULL;

        return units_open(UNITS_TIMEOUT, &bus) == 0 &&
               sd_bus_get_property_string(bus, UNITS_SERVICE, job, UNITS_SERVICE ".Job", "JobType",
                                          NULL, &type) >= 0;
}

static bool run_job(const char *method, const char *unit)
{
        _cleanup_(sd_bus_message_unrefp) sd_bus_message *answer = NULL;
        const char *job;

        if (call(method, &answer, "ss", unit, "replace") < 0 ||
            sd_bus_message_read(answer, "o", &job) <= 0)
                return false;
        while (job_exists(job))
                ctl_pause(JOB_INTERVAL);
        return true;
}

bool unit_start(const char *unit)
{
        return run_job("StartUnit", unit) && unit_is_active(unit);
}

bool unit_stop(const char *unit)
{
        return run_job("StopUnit", unit) && !unit_is_active(unit);
}

void unit_forget_failure(const char *unit)
{
        _cleanup_(sd_bus_unrefp) sd_bus *bus = NULL;

        if (geteuid() != 0 || sd_booted() <= 0 || units_open(FORGET_TIMEOUT, &bus) < 0)
                return;
        /* Of a unit that is not loaded there is nothing to forget. */
        (void)sd_bus_call_method(bus, UNITS_SERVICE, UNITS_PATH, UNITS_SERVICE ".Manager",
                                 "ResetFailedUnit", NULL, NULL, "s", unit);
}

enum ctl_exit unit_control(struct host *h, const char *verb, const char *unit)
{
        return SYSTEMCTL(h, verb, unit)
                       ? CTL_YES
                       : ctl_fail(h->c, CTL_NO, "cannot %s %s: %s", verb, unit, h->error);
}

/* A program that was started by hand is in the unit of something else, such as sshd. */
const char *unit_of_process(struct host *h, pid_t pid)
{
        _cleanup_(freep) char *unit = NULL;
        const char *main_pid;

        if (sd_booted() <= 0 || sd_pid_get_unit(pid, &unit) < 0)
                return "";
        main_pid = SYSTEMCTL(h, "show", "--value", "--property=MainPID", unit);
        return main_pid && strtol(main_pid, NULL, 10) == pid ? host_text(h, unit) : "";
}

static const char *drop_in_of(struct host *h, const char *unit)
{
        return host_print(h, "/etc/systemd/system/%s.d/zz-failoverd.conf", unit);
}

enum ctl_exit unit_retire(struct host *h, const char *unit, bool is_abrupt)
{
        const char *path = drop_in_of(h, unit);
        const char *text = host_print(
                h,
                "# failoverd has taken this unit's place. To undo that, run: failoverctl to-patroni\n"
                "[Unit]\nAssertPathExists=!%s\n\n"
                "# The database and its address outlive it.\n"
                "[Service]\nExecStop=\nExecStopPost=\nRestart=no\nRuntimeDirectoryPreserve=yes\n%s",
                path,
                is_abrupt ? "KillMode=control-group\nKillSignal=SIGKILL\n" : "KillMode=process\n");

        CTL_TRY(host_write_file(h->c, &(struct host_file){ path, text, NULL, 0644 }));
        CTL_TRY(host_check(h, SYSTEMCTL(h, "disable", "--no-reload", unit) &&
                                      SYSTEMCTL(h, "daemon-reload")));
        /* Or keepalived's child would notice its parent's death, and remove the address. It may have ended already. */
        if (is_abrupt)
                (void)SYSTEMCTL(h, "kill", "--signal=STOP", unit);
        CTL_TRY(host_check(h, SYSTEMCTL(h, "stop", unit)));
        unit_forget_failure(unit);
        return CTL_YES;
}

enum ctl_exit unit_restore(struct host *h, const struct host_process *process)
{
        const char *unit = process->unit;
        int r = file_remove(drop_in_of(h, unit));

        if (r < 0)
                return ctl_fail(h->c, CTL_NO, "cannot remove %s: %s", drop_in_of(h, unit),
                                strerror(-r));
        (void)rmdir(host_print(h, "/etc/systemd/system/%s.d", unit)); /* if it is empty */
        if (process->is_enabled)
                CTL_TRY(host_check(h, SYSTEMCTL(h, "enable", "--no-reload", unit)));
        return host_check(h, SYSTEMCTL(h, "daemon-reload") && SYSTEMCTL(h, "start", unit));
}

enum ctl_exit unit_start_daemon(struct ctl *c)
{
        if ((unit_is_enabled(DAEMON_UNIT) || unit_enable(DAEMON_UNIT)) && unit_start(DAEMON_UNIT))
                return CTL_YES;
        return ctl_fail(c, CTL_NO, "failoverd does not start; see \"journalctl -u failoverd\"");
}
