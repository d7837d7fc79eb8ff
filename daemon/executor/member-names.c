/*
 * Addresses for the members that the files give by host name. They come from the cluster's own list.
 * The name server is believed only before there is a list, and about addresses of this machine.
 */
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/base/sockaddr.h"
#include "daemon/executor/member-list.h"
#include "election/base/try.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/io.h"
#include "system/json.h"
#include "system/lookup.h"

/* Where the listed address is there to fall back on. */
#define MOVE_TIMEOUT (2 * USEC_PER_SEC)

bool member_names_are_used(const struct conf *conf)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (conf->cluster.members[i]->host_name[0])
                        return true;
        return false;
}

static bool is_open(const struct conf_member *m)
{
        return m->address.family == AF_UNSPEC;
}

static void offer(struct conf *conf, const char *name, const struct address *address)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                struct conf_member *m = conf->cluster.members[i];

                if (is_open(m) && strcmp(m->name, name) == 0)
                        m->address = *address;
        }
}

/* These three return whether there is such a list. */

static bool take_noted(struct conf *conf)
{
        struct conf_place places[MEMBERS_MAX];
        size_t n = member_list_read(conf, places);

        for (size_t i = 0; i < n; i++)
                offer(conf, places[i].name, &places[i].api.address);
        return n > 0;
}

static bool take_running(struct conf *conf, const struct conf *running)
{
        for (size_t i = 0; running && i < running->cluster.n_members; i++)
                offer(conf, running->cluster.members[i]->name,
                      &running->cluster.members[i]->address);
        return running != NULL;
}

static bool take_saved(struct conf *conf)
{
        _cleanup_(freep) char *text = NULL;
        char path[PATH_MAX];
        _cleanup_(closep) int fd = -1;
        bool has_any = false;
        struct stat st;

        words_print(path, sizeof(path), "%s/raft/" CONF_ADDRESSES_FILE, conf->node.data_dir);
        /* We may be root, and the engine's user can put anything there. */
        fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
                return false;
        words_print(path, sizeof(path), "/proc/self/fd/%d", fd);
        (void)file_read(path, &text); /* or there is none */
        for (char *rest = text; rest;) {
                char *line = strsep(&rest, "\n");
                const char *name = strsep(&line, " ");
                struct address address;

                if (!line || address_parse(line, &address) < 0)
                        continue;
                offer(conf, name, &address);
                has_any = true;
        }
        return has_any;
}

/* Whether the log last ran without names, perhaps under a version that saved no addresses. */
static bool has_run_without_names(const struct conf *conf)
{
        json_auto_t *note = NULL;
        char path[PATH_MAX];

        words_print(path, sizeof(path), "%s/members", conf->node.run_dir);
        note = json_load_file(path, 0, NULL);
        words_print(path, sizeof(path), "%s/raft/meta", conf->node.data_dir);
        return file_exists(path) && !bool_at(note, "has_names");
}

static bool is_local(const struct address *address)
{
        struct ifaddrs *list;
        bool is_found = false;

        if (getifaddrs(&list) < 0)
                return false;
        for (const struct ifaddrs *i = list; i && !is_found; i = i->ifa_next) {
                struct endpoint own;

                if (!i->ifa_addr || i->ifa_addr->sa_family != address->family)
                        continue;
                own = sockaddr_get((const void *)i->ifa_addr);
                is_found = address_equal(&own.address, address);
        }
        freeifaddrs(list);
        return is_found;
}

/* Whether @address is a virtual IP, or would make @m and another member one. */
static bool is_taken(const struct conf *conf, const struct conf_member *m,
                     const struct address *address)
{
        for (size_t i = 0; i < conf->n_services; i++)
                for (size_t k = 0; k < conf->services[i]->n_vips; k++)
                        if (address_equal(&conf->services[i]->vips[k]->address, address))
                                return true;
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const struct conf_member *other = conf->cluster.members[i];

                if (other != m && other->raft_port == m->raft_port &&
                    address_equal(&other->address, address))
                        return true;
        }
        return false;
}

/* Adds the address from which this machine reaches @other. Nothing is sent. */
static void add_source(const struct conf_member *other, struct lookup_answer *a)
{
        _cleanup_(closep) int fd = socket(other->address.family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        struct sockaddr_storage at;
        socklen_t size;

        if (fd < 0)
                return;
        size = sockaddr_put(&(struct endpoint){ other->address, other->raft_port }, &at);
        if (connect(fd, (struct sockaddr *)&at, size) == 0 &&
            getsockname(fd, (struct sockaddr *)&at, &size) == 0)
                a->list[a->n++] = sockaddr_get(&at).address;
}

/* Whether this machine has @own, in a network that @other is not in. */
static bool is_in_another_network(const struct address *own, const struct address *other)
{
        struct ifaddrs *list;
        bool is_apart = false;

        if (getifaddrs(&list) < 0)
                return false;
        for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
                struct address address, mask;

                if (!i->ifa_addr || i->ifa_addr->sa_family != own->family)
                        continue;
                address = sockaddr_get((const void *)i->ifa_addr).address;
                mask = sockaddr_get((const void *)i->ifa_netmask).address;
                for (size_t k = 0; address_equal(&address, own) && k < address_size(own); k++)
                        is_apart |= ((own->v6.s6_addr[k] ^ other->v6.s6_addr[k]) &
                                     mask.v6.s6_addr[k]) != 0;
        }
        freeifaddrs(list);
        return is_apart;
}

/*
 * A machine can get another answer for its own name than the others do: a loopback address from
 * /etc/hosts, or all of its addresses from nss-myhostname. The way to the others then decides.
 */
static void correct_own(const struct conf *conf, bool was_loopback, struct lookup_answer *a)
{
        struct lookup_answer sources = { .error = a->error };

        for (size_t i = 0; i < conf->cluster.n_members; i++)
                add_source(conf->cluster.members[i], &sources);
        if (was_loopback || (sources.n > 0 && lookup_has(a, &sources.list[0]) &&
                             is_in_another_network(&a->list[0], &sources.list[0])))
                *a = sources;
}

/* Returns NULL, or why @m stays as it is. */
static const char *look_up(const struct conf *conf, struct conf_member *m)
{
        _cleanup_(lookup_freep) struct lookup *l = lookup_new(m->host_name);
        bool is_self = m->id == conf->self, was_loopback;
        struct lookup_answer a;

        (void)lookup_wait(l, is_open(m) ? LOOKUP_PATIENCE : MOVE_TIMEOUT, &a); /* @a tells */
        was_loopback = lookup_drop_loopback(&a);
        if (is_self && is_open(m))
                correct_own(conf, was_loopback, &a);
        for (size_t i = 0; i < a.n; i++) {
                if (is_taken(conf, m, &a.list[i])) {
                        a.error = "it leads to a virtual IP or to another member";
                        continue;
                }
                /* The others choose this one, so no later one will do. */
                if (is_self && conf->node.address.family == AF_UNSPEC && !is_local(&a.list[i]))
                        return "it leads to an address that this machine does not have";
                m->address = a.list[i];
                return NULL;
        }
        return a.error;
}

static int need(const struct conf *conf, struct conf_member *m, struct conf_complaint *ret)
{
        const char *why = is_open(m) ? look_up(conf, m) : NULL;

        if (!why)
                return 0;
        ret->line = 0;
        words_print(ret->text, sizeof(ret->text),
                    "member \"%s\": cannot use the name %s: %s. Correct that, or write the "
                    "member's IP address",
                    m->name, m->host_name, why);
        return -ENXIO;
}

/* An answer can lack one kind of record, and a member reaches only those of its own family. */
static int need_one_family(const struct conf *conf, const struct conf_member *self,
                           struct conf_complaint *ret)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                const struct conf_member *m = conf->cluster.members[i];

                if (m->address.family == self->address.family)
                        continue;
                ret->line = 0;
                words_print(ret->text, sizeof(ret->text),
                            "the host names give \"%s\" and \"%s\" one IPv4 and one IPv6 address. "
                            "Correct that, or write the members' IP addresses",
                            self->name, m->name);
                return -ENXIO;
        }
        return 0;
}

/*
 * The machine may move before or after "member update". A running failoverd stays where it is. The
 * listed address may also be yet to appear, so the name moves only Raft, which listens at both.
 */
static void follow_move(struct conf *conf, struct conf_member *self, const struct conf *running)
{
        struct address listed = self->address;

        if (is_open(self) || conf->node.address.family != AF_UNSPEC || is_local(&listed))
                return;
        if (running && is_local(&conf_member_by_id(running, running->self)->address)) {
                self->address = conf_member_by_id(running, running->self)->address;
                if (!address_equal(&running->node.address, &listed))
                        return;
        } else {
                (void)look_up(conf, self); /* or it stays */
        }
        conf->node.address = listed;
        if (conf->gossip.advertise.family == AF_UNSPEC)
                conf->gossip.advertise = listed;
}

int member_names_resolve(struct conf *conf, enum member_names_use use, const struct conf *running,
                         struct conf_complaint *ret_complaint)
{
        struct conf_member *self = conf->cluster.members[conf->self - 1];
        bool is_self_named = is_open(self), has_names = false, has_list;
        int r = 0;

        for (size_t i = 0; i < conf->cluster.n_members; i++)
                has_names |= is_open(conf->cluster.members[i]);
        if (!has_names)
                return 0;
        /* After a stop, the note may be of a log that is gone, or of a founding that has failed. */
        has_list = ((running || use == NAMES_FOR_CLIENT) && take_noted(conf)) ||
                   take_running(conf, running) || take_saved(conf) ||
                   (has_run_without_names(conf) && take_noted(conf));
        if (is_self_named && use != NAMES_FOR_CLIENT)
                follow_move(conf, self, running);
        for (size_t i = 0; !has_list && r == 0 && i < conf->cluster.n_members; i++)
                if (conf->cluster.members[i] != self &&
                    need(conf, conf->cluster.members[i], ret_complaint) < 0 &&
                    use != NAMES_FOR_SELF)
                        r = -ENXIO;
        TRY(r);
        TRY(need(conf, self, ret_complaint));
        if (!has_list && use != NAMES_FOR_SELF)
                TRY(need_one_family(conf, self, ret_complaint));
        if (conf->node.address.family == AF_UNSPEC)
                conf->node.address = self->address;
        if (conf->gossip.advertise.family == AF_UNSPEC)
                conf->gossip.advertise = self->address;
        return 0;
}
