/* Ports that others have: the kernel's tables name the socket, and /proc the process that holds it. */
#include <dirent.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/machine/machine.h"
#include "system/proc.h"

enum { PATH_SIZE = 64 }; /* of a file below /proc */

#define TCP_LISTEN 0x0A /* as /proc/net/tcp writes it */
#define UDP_BOUND 0x07

/* The socket that has @port, whatever its address; 0 if there is none. */
static uint64_t socket_at(const char *table, unsigned state_wanted, unsigned port)
{
        FILE *file = fopen(table, "re");
        uint64_t found = 0;
        char line[512];

        while (file && found == 0 && fgets(line, sizeof(line), file)) {
                unsigned local, state;
                uint64_t inode;

                if (sscanf(line,
                           " %*d: %*[0-9A-F]:%x %*[0-9A-F]:%*x %x %*s %*s %*s %*u %*u %" SCNu64,
                           &local, &state, &inode) == 3 &&
                    local == port && state == state_wanted)
                        found = inode;
        }
        if (file)
                (void)fclose(file); /* read only */
        return found;
}

static bool has_socket(pid_t pid, const char *socket)
{
        char path[PATH_SIZE], target[64];
        const struct dirent *entry;
        bool found = false;
        DIR *dir;

        (void)snprintf(path, sizeof(path), "/proc/%d/fd", (int)pid);
        dir = opendir(path);
        while (dir && !found && (entry = readdir(dir))) {
                ssize_t n = readlinkat(dirfd(dir), entry->d_name, target, sizeof(target) - 1);

                target[n < 0 ? 0 : n] = '\0';
                found = strcmp(target, socket) == 0;
        }
        if (dir)
                (void)closedir(dir); /* read only */
        return found;
}

/* The name of the program that has the socket @inode into @ret, empty if that cannot be seen. */
static void find_holder(uint64_t inode, char ret[static NAME_SIZE])
{
        DIR *proc = opendir("/proc");
        char socket[64], program[CONF_VALUE_MAX];
        pid_t pid;

        ret[0] = '\0';
        (void)snprintf(socket, sizeof(socket), "socket:[%" PRIu64 "]", inode);
        while (proc && ret[0] == '\0' && (pid = proc_next(proc)) > 0) {
                if (!has_socket(pid, socket))
                        continue;
                proc_read_link(pid, "exe", program, sizeof(program));
                /* "/usr/sbin/failoverd (deleted)" was replaced by a newer one. */
                (void)snprintf(ret, NAME_SIZE, "%.*s", (int)strcspn(basename(program), " "),
                               basename(program));
        }
        if (proc)
                (void)closedir(proc); /* read only */
}

/* One port that must be free, or belong to @ours. */
struct port {
        unsigned number;
        bool is_udp;
        const char *ours; /* how the name of the program begins */
        const char *use;
};

/* Returns whether it is as it should be. */
static bool look_at_port(struct machine *m, const struct port *p)
{
        uint64_t inode = socket_at(p->is_udp ? "/proc/net/udp" : "/proc/net/tcp",
                                   p->is_udp ? UDP_BOUND : TCP_LISTEN, p->number);
        char holder[NAME_SIZE];

        if (inode == 0)
                inode = socket_at(p->is_udp ? "/proc/net/udp6" : "/proc/net/tcp6",
                                  p->is_udp ? UDP_BOUND : TCP_LISTEN, p->number);
        if (inode == 0)
                return true;
        find_holder(inode, holder);
        if (strncmp(holder, p->ours, strlen(p->ours)) == 0)
                return true;
        if (holder[0])
                machine_find(m, MACHINE_WRONG, "port %u (%s) is in use by %s", p->number, p->use,
                             holder);
        else
                machine_find(
                        m, MACHINE_UNKNOWN,
                        "port %u (%s) is in use; run this as root to see which program uses it",
                        p->number, p->use);
        return false;
}

void machine_look_at_ports(struct machine *m)
{
        const struct conf_member *self = conf_member_by_id(m->conf, m->conf->self);
        const struct port ports[] = {
                { self->api_port, false, "failoverd", "clients" },
                { self->raft_port, false, "failoverd", "members" },
                { self->gossip_port, false, "failoverd", "gossip" },
                { self->gossip_port, true, "failoverd", "gossip, UDP" },
        };
        bool all = true;

        for (size_t i = 0; i < sizeof(ports) / sizeof(ports[0]); i++)
                if (ports[i].number != self->gossip_port || m->conf->gossip.enabled)
                        all &= look_at_port(m, &ports[i]);
        for (size_t i = 0; i < m->conf->n_services; i++) {
                const struct conf_service *s = m->conf->services[i];
                const struct port port = { s->database ? s->database->port : 0, false, "postgres",
                                           s->name };

                if (conf_service_postgres(s) && conf_service_has_member(s, m->conf->self))
                        all &= look_at_port(m, &port);
        }
        if (all)
                machine_find(m, MACHINE_GOOD, "no port is in use by another program");
}
