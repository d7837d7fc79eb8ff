/*
 * Host names: saves the members' addresses for the next start, and keeps asking the name server, so
 * that the status can tell where it disagrees. No answer moves a member.
 */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "daemon/engine/joining.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/lookup.h"

enum { ASK_SECONDS = 10 };

struct host {
        char name[HOST_SIZE]; /* "": none */
        struct lookup *lookup; /* under way, or NULL */
        unsigned n_seconds; /* until it is late, or until the next one */
        struct lookup_answer answer; /* has no error before the first */
};

struct engine_hosts {
        struct host members[MEMBERS_MAX + 1]; /* by id */
        struct host endpoints[CONF_ETCD_ENDPOINTS_MAX];
        struct {
                char member[NAME_SIZE], name[HOST_SIZE];
        } written[MEMBERS_MAX]; /* in the files, also for members that are yet to join */
        bool is_saved, is_saving;
        int result; /* of the last saving */
};

struct saving {
        struct job job;
        const char *dir;
        struct members list;
        int result;
};

static void run_saving(struct job *job)
{
        struct saving *s = (struct saving *)job;

        s->result = joining_save_addresses(s->dir, &s->list);
}

static void on_saved(struct job *job, void *userdata)
{
        const struct saving *s = (struct saving *)job;
        struct engine_hosts *h = ((struct engine *)userdata)->hosts;

        if (s->result < 0 && s->result != h->result)
                (void)log_warning(s->result, "cannot write %s/" CONF_ADDRESSES_FILE, s->dir);
        h->result = s->result;
        h->is_saved &= s->result == 0;
        h->is_saving = false;
}

/* Also without names, because the files may have them at the next start. */
static void save(struct engine *e)
{
        struct saving *s;

        if (e->hosts->is_saved || e->hosts->is_saving || !node_is_current(e->node))
                return;
        s = must_alloc(1, sizeof(*s));
        *s = (struct saving){ { run_saving, on_saved }, e->dir, *node_members(e->node), 0 };
        if (!e->memo.worker)
                e->memo.worker = worker_new(e->base, e);
        e->hosts->is_saved = e->hosts->is_saving = worker_add(e->memo.worker, &s->job);
}

void engine_hosts_configure(struct engine *e)
{
        if (!e->hosts)
                e->hosts = must_alloc(1, sizeof(*e->hosts));
        memset(e->hosts->written, 0, sizeof(e->hosts->written));
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];

                words_print(e->hosts->written[i].member, NAME_SIZE, "%s", m->name);
                memcpy(e->hosts->written[i].name, m->host_name, HOST_SIZE);
        }
}

void engine_hosts_name(const struct engine *e, struct conf_member *m)
{
        for (size_t i = 0; i < MEMBERS_MAX; i++)
                if (strcmp(e->hosts->written[i].member, m->name) == 0)
                        memcpy(m->host_name, e->hosts->written[i].name, HOST_SIZE);
}

void engine_hosts_follow(struct engine *e)
{
        e->hosts->is_saved = false;
        save(e);
}

/* A lookup that hangs is not repeated, so threads do not pile up. */
static void ask(struct host *h, const char *name)
{
        struct lookup_answer answer;

        if (strcmp(h->name, name) != 0) {
                lookup_free(h->lookup);
                *h = (struct host){ 0 };
                words_print(h->name, sizeof(h->name), "%s", name);
        }
        h->n_seconds -= h->n_seconds > 0;
        if (h->lookup) {
                if (lookup_wait(h->lookup, 0, &answer))
                        lookup_free(TAKE_PTR(h->lookup));
                if (!h->lookup || h->n_seconds == 0)
                        h->answer = answer;
        } else if (name[0] && h->n_seconds == 0) {
                h->lookup = lookup_new(name);
                h->n_seconds = ASK_SECONDS;
        }
}

void engine_hosts_second(struct engine *e)
{
        save(e);
        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct conf_member *m = conf_member_by_id(e->conf, (node_id)id);

                ask(&e->hosts->members[id], m ? m->host_name : "");
        }
        for (size_t i = 0; i < conf_etcd_count_endpoints(&e->conf->etcd); i++) {
                char name[CONF_VALUE_MAX];

                if (conf_etcd_host_name(e->conf->etcd.endpoints[i], name))
                        ask(&e->hosts->endpoints[i], name);
        }
}

const struct lookup_answer *engine_hosts_of_etcd(const struct engine *e, size_t endpoint)
{
        return &e->hosts->endpoints[endpoint].answer;
}

/* @member is NULL for etcd. */
static void describe(json_t *list, const struct host *h, const char *member,
                     const struct address *used)
{
        char address[ADDRESS_SIZE], found[ADDRESS_SIZE];

        if (!h->answer.error || used->family == AF_UNSPEC || lookup_has(&h->answer, used))
                return;
        address_print(used, address, sizeof(address));
        address_print(&h->answer.list[0], found, sizeof(found));
        (void)json_array_append_new(
                list, json_pack("{s:s, s:s?, s:s, s:s?, s:s?}", "name", h->name, "member", member,
                                "address", address, "resolved", h->answer.n > 0 ? found : NULL,
                                "error", h->answer.n > 0 ? NULL : h->answer.error));
}

json_t *engine_hosts_json(const struct engine *e)
{
        json_t *list = json_array();

        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];
                struct host h = e->hosts->members[m->id];

                if (address_is_loopback(&m->address) || !lookup_drop_loopback(&h.answer) ||
                    m->id != e->conf->self)
                        describe(list, &h, m->name, &m->address);
        }
        for (size_t i = 0; i < conf_etcd_count_endpoints(&e->conf->etcd); i++)
                describe(list, &e->hosts->endpoints[i], NULL, engine_etcd_address(e, i));
        if (json_array_size(list) == 0)
                json_decref(TAKE_PTR(list));
        return list;
}

void engine_hosts_done(struct engine *e)
{
        if (!e->hosts)
                return;
        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                lookup_free(e->hosts->members[id].lookup);
        for (size_t i = 0; i < CONF_ETCD_ENDPOINTS_MAX; i++)
                lookup_free(e->hosts->endpoints[i].lookup);
        free(TAKE_PTR(e->hosts));
}
