/* The facts of a handover, and their file. */
#include "daemon/failoverctl/patroni/internal.h"
#include "election/base/words.h"

#define FACTS_FILE "patroni/handover.json"

enum { PATIENCE_SECONDS = 20, LOOP_WAIT_USUAL = 10 };

/* clang-format off */
static const struct field member_fields[] = {
        FIELD(struct patroni_member, name), FIELD(struct patroni_member, role),    FIELD(struct patroni_member, state),
        FIELD(struct patroni_member, host), FIELD(struct patroni_member, api_url), FIELD(struct patroni_member, port),
        FIELD(struct patroni_member, lag),  FIELD(struct patroni_member, tags),    FIELD(struct patroni_member, pending_restart),
        { 0 },
};

static const struct field cluster_fields[] = { FIELD_OF(struct handover, members, FIELD_LIST, member_fields), { 0 } };

static const struct field server_fields[] = {
        FIELD_AS(struct server, db.user, "user"),       FIELD_AS(struct server, db.data_dir, "data_dir"),
        FIELD_AS(struct server, db.bin_dir, "bin_dir"), FIELD_AS(struct server, db.socket, "socket_dir"),
        FIELD_AS(struct server, db.listen, "listen"),   FIELD_AS(struct server, db.port, "port"),
        FIELD_AS(struct server, db.version, "version"), FIELD_AS(struct server, db.config_file, "config_file"),
        FIELD(struct server, file), FIELD(struct server, pending), FIELD(struct server, has_citus), { 0 },
};

static const struct field vip_fields[] = {
        FIELD(struct moved_address, address),   FIELD(struct moved_address, prefix),
        FIELD(struct moved_address, interface), FIELD(struct moved_address, label), { 0 },
};

static const struct field vip_manager_fields[] = {
        FIELD(struct vip_manager, kind),
        FIELD_IN(struct vip_manager, process, FIELD_PART, host_process_fields),
        FIELD_OF(struct vip_manager, vips, FIELD_LIST, vip_fields), { 0 },
};

static const struct field voter_fields[] = {
        FIELD(struct config_member, name), FIELD_AS(struct config_member, address, "host"),
        FIELD(struct config_member, witness), { 0 },
};

const struct field terms_fields[] = {
        FIELD(struct terms, service),     FIELD(struct terms, data_dir), FIELD(struct terms, port),
        FIELD(struct terms, replication), FIELD(struct terms, count),    FIELD(struct terms, max_loss),
        FIELD(struct terms, any),         FIELD(struct terms, etcd_prefix),
        FIELD_OF(struct terms, members, FIELD_LIST, voter_fields),
        FIELD_OF(struct terms, vips, FIELD_LIST, vip_fields), { 0 },
};

static const struct field fact_fields[] = {
        FIELD(struct handover, phase),    FIELD(struct handover, local),      FIELD(struct handover, config),
        FIELD(struct handover, cluster),  FIELD(struct handover, state),      FIELD(struct handover, name),
        FIELD(struct handover, token),    FIELD(struct handover, lines),      FIELD(struct handover, primary),
        FIELD(struct handover, answers),  FIELD(struct handover, is_awaited), FIELD(struct handover, step_before),
        FIELD(struct handover, baseline), FIELD(struct handover, has_left),   FIELD(struct handover, is_sync),
        FIELD(struct handover, changes),  FIELD(struct handover, has_paused), FIELD(struct handover, is_pinned),
        FIELD(struct handover, may_adopt), FIELD(struct handover, has_stopped), FIELD(struct handover, has_stopped_mover),
        FIELD(struct handover, addresses), FIELD(struct handover, reached),   FIELD(struct handover, reaction),
        FIELD(struct handover, finding),  FIELD(struct handover, failure),    FIELD(struct handover, is_retreat),
        FIELD(struct handover, has_lost), FIELD(struct handover, has_removed), FIELD(struct handover, has_rescued),
        FIELD(struct handover, heir),
        FIELD_IN(struct handover, process, FIELD_STRUCT, host_process_fields),
        FIELD_IN(struct handover, server, FIELD_STRUCT, server_fields),
        FIELD_IN(struct handover, mover, FIELD_STRUCT, vip_manager_fields),
        FIELD_IN(struct handover, terms, FIELD_STRUCT, terms_fields), { 0 },
};
/* clang-format on */

void handover_init(struct handover *h, struct host *host)
{
        *h = (struct handover){ .c = host->c,
                                .host = host,
                                .server.db = *database_new(host, "postgres") };
        fields_read(host, fact_fields, NULL, h);
        if (!h->c->options.config)
                h->c->options.config = CTL_CONFIG_DEFAULT;
}

void handover_take_cluster(struct handover *h, json_t *cluster)
{
        h->cluster = cluster;
        fields_read(h->host, cluster_fields, cluster, h);
}

const struct patroni_member *handover_member(const struct handover *h, const char *name)
{
        const struct patroni_member *m = h->members;

        while (m && !streq(m->name, name))
                m = m->next;
        return m;
}

const char *handover_name_by_role(const struct handover *h, const char *role)
{
        for (const struct patroni_member *m = h->members; m; m = m->next)
                if (streq(m->role, role))
                        return m->name;
        return NULL;
}

size_t handover_count_members(const struct handover *h)
{
        const struct patroni_member *m;
        size_t n;

        LL_COUNT(h->members, m, n);
        return n;
}

const char *handover_text(struct handover *h, const json_t *value)
{
        if (json_is_integer(value))
                return host_print(h->host, "%lld", (long long)json_integer_value(value));
        if (json_is_boolean(value))
                return json_is_true(value) ? "True" : "False"; /* as Python prints them */
        return text_at(value, "");
}

const char *handover_path(struct handover *h, const char *name)
{
        _cleanup_(freep) char *dir = NULL;
        const char *config = h->c->options.config, *slash = strrchr(config, '/');
        const char *written = slash ? host_print(h->host, "%.*s/", (int)(slash - config), config)
                                    : ".";

        dir = realpath(written, NULL);
        return dir ? host_print(h->host, "%s/%s", dir, name)
                   : host_print(h->host, "%s%s", written, name);
}

bool handover_load(struct handover *h)
{
        json_auto_t *facts = json_load_file(handover_path(h, FACTS_FILE), 0, NULL);

        if (!facts)
                return false;
        fields_read(h->host, fact_fields, facts, h);
        handover_take_cluster(h, h->cluster);
        return true;
}

enum ctl_exit handover_save(struct handover *h)
{
        return host_write_json(h->c, handover_path(h, FACTS_FILE), fields_write(fact_fields, h));
}

enum ctl_exit handover_enter(struct handover *h, const char *phase)
{
        h->phase = phase;
        return handover_save(h);
}

/* Each Patroni learns of a change only in its next round. */
usec_t handover_patience(const struct handover *h)
{
        int64_t round = document_number(value_at(h->config, "loop_wait"), LOOP_WAIT_USUAL);

        return (usec_t)(PATIENCE_SECONDS + 2 * (round > 0 ? round : 0)) * USEC_PER_SEC;
}

long handover_major(const struct handover *h)
{
        return strtol(text_at(h->state, "patroni.version"), NULL, 10);
}

/* Patroni merges the parameters one by one, but any other section of the node's replaces the cluster's as a whole. */
const json_t *handover_setting(const struct handover *h, const char *path)
{
        const char *inner = text_after(path, "postgresql."), *section = inner ? inner : path;
        const json_t *own = value_at(h->local, path);
        bool is_replaced = !text_after(section, "parameters.") &&
                           value_of_key(value_at(h->local, inner ? "postgresql" : ""), section,
                                        strcspn(section, "."));

        return own || is_replaced ? own : value_at(h->config, path);
}

bool handover_has_database(const struct run *r)
{
        return handover_has_server(r->userdata);
}

bool handover_has_vip_manager(const struct run *r)
{
        const struct handover *h = r->userdata;

        return h->mover.kind[0];
}

bool handover_is_primary(const struct run *r)
{
        const struct handover *h = r->userdata;

        return streq(h->primary, h->name);
}

bool handover_is_standby(const struct run *r)
{
        return handover_has_database(r) && !handover_is_primary(r);
}

enum step_state handover_retry(struct run *r)
{
        const struct handover *h = r->userdata;

        r->waiting.interval = USEC_PER_SEC;
        return run_wait(r, "%s", h->host->error);
}

enum ctl_exit handover_reload(struct handover *h)
{
        return host_check(h->host, SYSTEMCTL(h->host, "reload-or-restart", DAEMON_UNIT));
}
