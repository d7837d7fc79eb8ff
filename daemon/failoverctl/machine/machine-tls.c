/* Whether this machine has the files of TLS. What is in them, failoverd says: "failoverctl tls status". */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/failoverctl/machine/machine.h"
#include "system/files.h"

static void look_at_file(struct machine *m, const char *path, bool is_secret)
{
        const char *user = m->conf->node.user;
        char closed[CONF_PATH_SIZE];
        struct stat st;

        if (stat(path, &st) < 0)
                machine_find(m, errno == EACCES ? MACHINE_UNKNOWN : MACHINE_WRONG, "TLS: %s: %s",
                             path, strerror(errno));
        else if (conf_file_is_closed(path, S_IROTH, user, closed))
                machine_find(m, MACHINE_WRONG,
                             "TLS: user %s cannot read %s; check the owner and mode of %s", user,
                             path, closed);
        else if (is_secret && (st.st_mode & S_IROTH))
                machine_find(m, MACHINE_WRONG, "TLS: everybody can read the key; run: chmod o-r %s",
                             path);
}

void machine_look_at_tls(struct machine *m)
{
        const struct conf *conf = m->conf;

        if (!conf->tls.enabled)
                return;
        if (conf_tls_uses_cluster_ca(conf) && !file_exists(conf_tls_path(conf, CONF_TLS_CERT).s)) {
                machine_find(m, MACHINE_UNKNOWN,
                             "TLS: no certificate yet; run failoverd --init-ca on one member, "
                             "then run the commands that it prints on the others");
                return;
        }
        look_at_file(m, conf_tls_path(conf, CONF_TLS_CA).s, false);
        look_at_file(m, conf_tls_path(conf, CONF_TLS_CERT).s, false);
        look_at_file(m, conf_tls_path(conf, CONF_TLS_KEY).s, true);
        if (conf->tls.crl_file[0])
                look_at_file(m, conf->tls.crl_file, false);
}
