/* Whether the engine could use each endpoint of etcd. */
#include <sys/stat.h>

#include "daemon/etcd/etcd.h"
#include "daemon/failoverctl/machine/machine.h"

#define LIMIT (3 * USEC_PER_SEC)

static void look_at_file(struct machine *m, const char *path)
{
        const char *user = m->conf->node.user;
        char closed[CONF_PATH_SIZE];

        if (path[0] && conf_file_is_closed(path, S_IROTH, user, closed))
                machine_find(m, MACHINE_WRONG,
                             "etcd: user %s cannot read %s; check the owner and mode of %s", user,
                             path, closed);
}

static void tell(struct machine *m, enum machine_verdict verdict, const struct etcd_fault *f)
{
        if (f->text[0])
                machine_find(m, verdict, "etcd: %s; %s", f->text, f->advice);
}

void machine_look_at_etcd(struct machine *m)
{
        const struct conf_etcd *conf = &m->conf->etcd;
        struct etcd *c;

        if (!conf_has_etcd(m->conf))
                return;
        look_at_file(m, conf->ca_file);
        look_at_file(m, conf->cert_file);
        look_at_file(m, conf->key_file);
        look_at_file(m, conf->password_file);
        c = etcd_new(m->conf);
        for (size_t i = 0; conf->endpoints[i]; i++) {
                struct etcd_health health;

                etcd_choose_endpoint(c, i);
                etcd_examine(c, LIMIT, &health);
                if (!health.writes.text[0])
                        machine_find(m, MACHINE_GOOD, "etcd: %s accepts writes below %s%s/",
                                     conf->endpoints[i], conf->prefix, m->conf->cluster.name);
                tell(m, MACHINE_WRONG, &health.writes);
                tell(m, MACHINE_UNKNOWN, &health.quota);
                tell(m, MACHINE_UNKNOWN, &health.compaction);
        }
        etcd_free(c);
}
