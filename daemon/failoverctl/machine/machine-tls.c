/* Whether failoverd could start with the files of TLS: the engine's code reads them, as its user. */
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/executor/privileges.h"
#include "daemon/failoverctl/machine/machine.h"
#include "daemon/tls/tls.h"
#include "system/files.h"

struct examination {
        bool is_done;
        int result; /* these two are of tls_examine() */
        char text[TLS_PROBLEM_SIZE];
};

/* In a child, because a change of user is for good. Only root can make that change. */
static struct examination examine(const struct conf *conf)
{
        struct examination found = { .is_done = false };
        struct examination *shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE,
                                          MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        struct user user;
        pid_t pid;

        if (shared == MAP_FAILED)
                return found;
        pid = fork();
        if (pid == 0) {
                if (user_lookup(conf->node.user, &user) == 0 && user_become(&user) == 0 &&
                    privileges_drop_all() == 0) {
                        shared->result = tls_examine(conf, shared->text);
                        shared->is_done = true;
                }
                _exit(0);
        }
        if (pid > 0)
                (void)waitpid(pid, NULL, 0); /* is_done says how it went */
        found = *shared;
        (void)munmap(shared, sizeof(*shared)); /* it is mapped */
        return found;
}

/* At its start, failoverd gives this directory and all in it to the engine's user. */
static bool is_in_tls_dir(const struct conf *conf, const char *path)
{
        const struct conf_path dir = conf_tls_path(conf, CONF_TLS_DIR);
        size_t n = strlen(dir.s);

        return strncmp(path, dir.s, n) == 0 && path[n] == '/';
}

/* Names the file or directory that is closed to the engine. Returns false if there is none. */
static bool find_closed(struct machine *m)
{
        const struct conf *conf = m->conf;
        const struct conf_path ca = conf_tls_path(conf, CONF_TLS_CA),
                               cert = conf_tls_path(conf, CONF_TLS_CERT),
                               key = conf_tls_path(conf, CONF_TLS_KEY);
        const char *const paths[] = { cert.s, key.s, ca.s, conf->tls.crl_file };
        char closed[CONF_PATH_SIZE];

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
                if (!paths[i][0] ||
                    !conf_file_is_closed(paths[i], S_IROTH, conf->node.user, closed))
                        continue;
                machine_find(m, MACHINE_WRONG,
                             "TLS: user %s cannot read %s; check the owner and mode of %s",
                             conf->node.user, paths[i], closed);
                if (is_in_tls_dir(conf, paths[i]))
                        m->is_tls_unusable = false;
                return true;
        }
        return false;
}

static void look_at_contents(struct machine *m)
{
        const struct examination e = examine(m->conf);
        const char *user = m->conf->node.user;

        /* Only root can take on the engine's groups, so only root gets a certain answer. */
        m->is_tls_unusable = e.is_done && e.result < 0 && geteuid() == 0;
        if ((!e.is_done || e.result == -EACCES) && find_closed(m))
                return;
        if (!e.is_done)
                machine_find(m, MACHINE_UNKNOWN,
                             "TLS: cannot load the files as user %s; run this command as root",
                             user);
        else if (e.text[0])
                machine_find(m, e.result > 0 ? MACHINE_UNKNOWN : MACHINE_WRONG, "TLS: %s", e.text);
        else
                machine_find(m, MACHINE_GOOD, "TLS: user %s can load the certificate and its key",
                             user);
}

static bool is_in_data_dir(const struct conf *conf, const char *name)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/%s", conf->node.data_dir, name); /* fits */
        return file_exists(path);
}

static void look_at_gossip(struct machine *m)
{
        const struct conf_gossip *g = &m->conf->gossip;

        if (g->enabled && !conf_closes_itself(m->conf) && !g->key[0] &&
            !file_exists(g->keyring_file) && is_in_data_dir(m->conf, "raft/meta") &&
            !is_in_data_dir(m->conf, CONF_GOSSIP_KEYS_FILE))
                machine_find(m, MACHINE_WRONG, CONF_GOSSIP_UNENCRYPTED);
}

void machine_look_at_tls(struct machine *m)
{
        const struct conf *conf = m->conf;
        const struct conf_path key = conf_tls_path(conf, CONF_TLS_KEY);
        struct stat st;

        if (!conf_tls_is_on(conf))
                return;
        if (conf_tls_uses_cluster_ca(conf) && !file_exists(conf_tls_path(conf, CONF_TLS_CERT).s)) {
                machine_find(m, MACHINE_UNKNOWN,
                             "TLS: no certificate yet; run failoverd --init-ca on one member, "
                             "then run the commands that it prints on the others");
                return;
        }
        look_at_gossip(m);
        look_at_contents(m);
        if (stat(key.s, &st) == 0 && (st.st_mode & S_IROTH))
                machine_find(m, MACHINE_WRONG, "TLS: everybody can read the key; run: chmod o-r %s",
                             key.s);
}
