/* This machine as a whole: runs all checks, and has those of users, clock and commands. */
#include "daemon/failoverctl/machine/machine.h"

#include <errno.h>
#include <fnmatch.h>
#include <mntent.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>

#define CLOCK_SOURCE "/sys/devices/system/clocksource/clocksource0/current_clocksource"
/* beside six snapshots; docs/recover/disaster.md has the rule */
#define STORE_SPARE (UINT64_C(64) << 20)

static void look_at_user(struct machine *m)
{
        const struct conf_node *node = &m->conf->node;
        const char *const dirs[] = { node->data_dir, node->run_dir };
        const char *user = node->user;
        const struct passwd *found = getpwnam(user);
        char closed[CONF_PATH_SIZE];

        for (size_t i = 0; found && i < sizeof(dirs) / sizeof(dirs[0]); i++) {
                if (conf_way_is_closed(dirs[i], found->pw_uid, found->pw_gid, closed)) {
                        machine_find(m, MACHINE_WRONG,
                                     "user %s cannot access %s; run: chmod o+x %s", user, dirs[i],
                                     closed);
                        return;
                }
        }
        if (found)
                machine_find(m, MACHINE_GOOD, "user %s exists", user);
        else
                machine_find(m, MACHINE_WRONG,
                             "the engine's user \"%s\" does not exist; run: useradd --system %s",
                             user, user);
}

/* Leases count on a clock that runs as fast as those of the others. */
static void look_at_clock(struct machine *m)
{
        static const char *const bad[] = { "acpi_pm", "hpet", "jiffies", "refined-jiffies", "pit" };
        FILE *file = fopen(CLOCK_SOURCE, "re");
        enum machine_verdict verdict = MACHINE_GOOD;
        char name[64] = "";

        if (!file || fscanf(file, "%63s", name) != 1)
                verdict = MACHINE_UNKNOWN;
        if (file)
                (void)fclose(file); /* read only */
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
                if (strcmp(name, bad[i]) == 0)
                        verdict = MACHINE_WRONG;
        machine_find(
                m, verdict, "clock source %s%s",
                verdict == MACHINE_UNKNOWN ? "cannot be read: " CLOCK_SOURCE : name,
                verdict == MACHINE_WRONG
                        ? " is slow and may be inaccurate; the kernel uses it because it does not trust the "
                          "processor's clock"
                        : "");
}

struct command {
        const char *whose, *name;
        const char *text;
        const char *user; /* who runs it */
};

static void look_at_command(struct machine *m, const struct command *c)
{
        char flaw[400];

        if (conf_command_has_flaw(c->text, c->user, flaw, sizeof(flaw)))
                machine_find(m, MACHINE_WRONG, "%s%s: %s", c->whose, c->name, flaw);
}

/* What a database's block names as a command. */
struct command_search {
        struct machine *m;
        const struct conf_service *service;
};

static void look_at_setting(const struct conf_setting *setting, void *userdata)
{
        const struct command_search *search = userdata;
        char name[CONF_SETTING_SIZE + 2];

        if (setting->form != CONF_WORDS)
                return;
        (void)snprintf(name, sizeof(name), ": %s", setting->name); /* fits */
        look_at_command(search->m, &(struct command){ search->service->name, name, setting->text,
                                                      search->service->database->user });
}

/* The advice opens a secret to its reader, not to all. */
static void look_at_cloud_file(struct machine *m, const struct conf_elastic_ip *e, const char *path)
{
        char closed[CONF_PATH_SIZE];
        struct stat st;

        if (path[0] == '\0')
                return;
        if (stat(path, &st) < 0)
                machine_find(m, errno == EACCES ? MACHINE_UNKNOWN : MACHINE_WRONG,
                             "elastic IP %s: %s: %s", e->address, path, strerror(errno));
        else if (!S_ISREG(st.st_mode))
                machine_find(m, MACHINE_WRONG, "elastic IP %s: %s is not a file", e->address, path);
        else if (!conf_file_is_closed(path, S_IROTH, e->user, closed))
                machine_find(m, MACHINE_GOOD, "elastic IP %s: user %s can read %s", e->address,
                             e->user, path);
        else if (strcmp(closed, path) != 0)
                machine_find(m, MACHINE_WRONG,
                             "elastic IP %s: user %s cannot read %s; run: chmod o+x %s", e->address,
                             e->user, path, closed);
        else
                machine_find(
                        m, MACHINE_WRONG,
                        "elastic IP %s: user %s cannot read %s; run: chgrp $(id -g %s) %s && chmod ug+r %s",
                        e->address, e->user, path, e->user, path, path);
}

static void look_at_elastic_ip(struct machine *m, const struct conf_elastic_ip *e)
{
        if (!getpwnam(e->user)) {
                machine_find(m, MACHINE_WRONG,
                             "elastic IP %s: user \"%s\" does not exist; run: useradd --system %s",
                             e->address, e->user, e->user);
                return;
        }
        look_at_cloud_file(m, e, e->credentials);
        look_at_cloud_file(m, e, e->ca_file);
        look_at_command(m, &(struct command){ "elastic IP ", e->address, e->command, e->user });
}

static bool proc_hides_processes(void)
{
        FILE *mounts = setmntent("/proc/self/mounts", "re");
        const struct mntent *mount;
        bool hides = false;

        while (mounts && (mount = getmntent(mounts)))
                if (strcmp(mount->mnt_dir, "/proc") == 0)
                        hides = hasmntopt(mount, "hidepid");
        if (mounts)
                (void)endmntent(mounts); /* it cannot fail */
        return hides;
}

/* The process may be the user's own, or the user in the mount's group, so this is no error. */
static void look_at_process_search(struct machine *m, const struct conf_check *c)
{
        const char *command = conf_check_command(c);

        if (command && strcmp(c->user, "root") != 0 &&
            fnmatch("?(*[!a-z_])@(pidof|pgrep|pkill|killall|ps|check_procs) *", command,
                    FNM_EXTMATCH) == 0 &&
            proc_hides_processes())
                machine_find(
                        m, MACHINE_UNKNOWN,
                        "check %s: /proc is mounted with hidepid, so user %s may not see the process; "
                        "set the check's user to the owner of that process",
                        c->name, c->user);
}

static void look_at_scripts(struct machine *m, const struct conf_service *s)
{
        for (size_t i = 0; i < s->n_checks; i++) {
                const struct conf_check *c = s->checks[i];

                look_at_command(
                        m, &(struct command){ "check ", c->name, conf_check_command(c), c->user });
                look_at_process_search(m, c);
        }
        for (size_t i = 0; i < s->n_hooks; i++) {
                const struct conf_hook *h = s->hooks[i];

                look_at_command(m, &(struct command){ "hook ", h->name, h->command, h->user });
        }
        for (size_t i = 0; i < s->n_elastic_ips; i++)
                look_at_elastic_ip(m, s->elastic_ips[i]);
}

static void look_at_commands(struct machine *m)
{
        const struct conf *conf = m->conf;

        for (size_t i = 0; i < conf->gossip.n_handlers; i++) {
                const struct conf_handler *h = conf->gossip.handlers[i];

                look_at_command(m, &(struct command){ "handler ", h->name, h->command, h->user });
        }
        for (size_t i = 0; i < conf->n_services; i++) {
                const struct conf_service *s = conf->services[i];

                if (conf_service_has_member(s, conf->self))
                        look_at_scripts(m, s);
                /* That of another agent is looked at whenever the configuration is read. */
                if (s->database && conf_database_is_ours(s->database) &&
                    conf_service_has_member(s, conf->self))
                        conf_each_setting(s->database, look_at_setting,
                                          &(struct command_search){ m, s });
        }
}

static void look_at_audit(struct machine *m)
{
        char text[sizeof(m->list->text)];

        for (size_t i = 0; i < m->conf->n_services; i++) {
                const struct conf_service *s = m->conf->services[i];

                if (conf_service_has_member(s, m->conf->self) &&
                    ctl_gate_is_audited(s, text, sizeof(text))) {
                        machine_find(m, MACHINE_WRONG, "%s", text);
                        return;
                }
        }
}

void machine_look(struct machine *m)
{
        const struct conf *conf = m->conf;

        machine_look_at_addresses(m);
        machine_look_at_names(m);
        machine_look_at_ports(m);
        look_at_user(m);
        machine_look_at_tls(m);
        machine_look_at_room(m, conf->node.data_dir, 6 * conf->node.snapshot_size + STORE_SPARE);
        look_at_clock(m);
        look_at_audit(m);
        look_at_commands(m);
        for (size_t i = 0; i < conf->n_services; i++)
                if (conf_service_postgres(conf->services[i]) &&
                    conf_service_has_member(conf->services[i], conf->self))
                        machine_look_at_database(m, conf->services[i]);
}
