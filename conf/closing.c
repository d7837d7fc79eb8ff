/*
 * How far a member has come on the way to a closed cluster. The stage stands in for the options that
 * the files leave out, and is kept in a file of its own, because it is needed before the log is read.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "conf/conf.h"
#include "election/base/words.h"
#include "system/files.h"

const char *const conf_stage_names[CONF_STAGES] = {
        [CONF_OPEN] = "open",
        [CONF_CERTIFYING] = "certifying",
        [CONF_AUTHENTICATING] = "authenticating",
        [CONF_CLOSED] = "closed",
};

static bool is_loopback(const struct conf_member *m)
{
        return address_is_loopback(&m->address) ||
               (m->address.family == AF_UNSPEC && strcmp(m->host_name, "localhost") == 0);
}

bool conf_is_on_loopback(const struct conf *conf)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++)
                if (!is_loopback(conf->cluster.members[i]))
                        return false;
        return conf->node.address.family == AF_UNSPEC || address_is_loopback(&conf->node.address);
}

bool conf_trusts_network(const struct conf *conf)
{
        return conf->cluster.trusted_network || conf->tls.enabled == CONF_TLS_OFF;
}

bool conf_closes_itself(const struct conf *conf)
{
        return !conf_trusts_network(conf) &&
               (conf->tls.enabled == CONF_TLS_ON || !conf_is_on_loopback(conf));
}

static struct conf_path path_in(const char *data_dir, const char *name)
{
        struct conf_path path;

        words_print(path.s, sizeof(path.s), "%s/%s", data_dir, name);
        return path;
}

/* What cannot be read or understood must open nothing. */
static enum conf_stage stage_in(const char *text)
{
        enum conf_stage stage = CONF_OPEN;

        while (stage < CONF_CLOSED && (!text || strcmp(text, conf_stage_names[stage]) != 0))
                stage++;
        return stage;
}

void conf_recall_stage(struct conf *conf)
{
        struct conf_tls *tls = &conf->tls;
        const char *data_dir = conf->node.data_dir;
        bool lacks_log = access(path_in(data_dir, "raft/meta").s, F_OK) < 0 && errno == ENOENT;
        _cleanup_(freep) char *text = NULL;
        int r = file_read(path_in(data_dir, CONF_STAGE_FILE).s, &text);

        tls->stage = r == -ENOENT ? CONF_OPEN : stage_in(text);
        tls->is_stage_new = lacks_log && tls->stage != CONF_CLOSED;
        if (tls->is_stage_new)
                tls->stage = conf_closes_itself(conf) ? CONF_CLOSED : CONF_OPEN;
}

int conf_save_stage(const struct conf *conf)
{
        return file_write(path_in(conf->node.data_dir, CONF_STAGE_FILE).s,
                          conf_stage_names[conf->tls.stage], 0644);
}
