/* TLS in the engine: it follows files and store, members' connections follow it, and handlers hear of its end. */
#include "daemon/tls/tls.h"

#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/handlers.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "system/clock.h"

enum { FILES_HANG_SECONDS = 10 };

struct tls *engine_tls(const struct engine *e)
{
        return e->tls;
}

const struct tls_session *engine_tls_session(const struct engine *e, node_id id)
{
        return peers_session(e->peers, id);
}

const char *engine_tls_refusal(const struct engine *e, node_id id)
{
        return peers_succession_problem(e->peers, id);
}

static void take_revocations(struct engine *e)
{
        const struct store_node *list;

        if (store_get(node_store(e->node), ENGINE_REVOKED_DIRECTORY, &list) != STORE_OK)
                return;
        for (const struct store_node *n = store_node_first(list); n; n = store_node_next(n))
                tls_revoke(e->tls, strrchr(store_node_view(n).path, '/') + 1);
}

/* Once a day. */
static void warn_of_expiry(struct engine *e)
{
        const struct tls_status *s = tls_status(e->tls);
        const char *self = e->conf->node.name;

        if (!s->expiry[0])
                e->expiry_warning_due = INSTANT_NEVER;
        if (!s->expiry[0] || !instant_reached(e->expiry_warning_due, clock_now()))
                return;
        e->expiry_warning_due = instant_after(clock_now(), TLS_DAY_SEC * USEC_PER_SEC);
        (void)log_warning(0, "TLS: %s", s->expiry);
        handlers_failover(e->handlers, "certificate-expiring",
                          json_pack("{s:s, s:s, s:s, s:s, s:I}", "cluster", e->conf->cluster.name,
                                    "self", self, "node", self, "reason", s->expiry, "expires",
                                    (json_int_t)s->expiry_at));
}

static void review(struct engine *e)
{
        if (tls_is_ready(e->tls))
                take_revocations(e);
        tls_refresh(e->tls);
        peers_review(e->peers);
        warn_of_expiry(e);
}

struct look_job {
        struct job job;
        struct tls *tls;
};

static void run_look(struct job *job)
{
        tls_look(((struct look_job *)job)->tls);
}

static void on_looked(struct job *job, void *userdata)
{
        struct engine *e = userdata;

        (void)job;
        e->tls_files.is_looking = false;
        tls_look_end(e->tls);
        review(e);
        if (e->tls_files.is_for_reload)
                engine_reload_end(e);
        else if (e->is_reloading)
                engine_tls_refresh(e);
}

/* Files outside the data directory may be on NFS. The others are not worth a thread. */
static bool look_aside(struct engine *e)
{
        const struct look_job job = { { run_look, on_looked }, e->tls };

        if (!e->conf->tls.cert_file[0] && !e->conf->tls.crl_file[0])
                return false;
        if (!e->tls_files.worker)
                e->tls_files.worker = worker_new(e->base, e);
        return worker_add(e->tls_files.worker, must_copy(&job, sizeof(job)));
}

bool engine_do_tls_files_hang(const struct engine *e)
{
        return e->tls_files.is_looking && e->tls_files.n_missed >= FILES_HANG_SECONDS;
}

void engine_tls_refresh(struct engine *e)
{
        if (e->tls_files.is_looking) {
                e->tls_files.n_missed++;
        } else {
                e->tls_files.n_missed = 0;
                e->tls_files.is_for_reload = e->is_reloading;
                tls_look_begin(e->tls);
                e->tls_files.is_looking = look_aside(e);
        }
        if (!e->tls_files.is_looking) {
                tls_look(e->tls);
                tls_look_end(e->tls);
        }
        review(e);
        if (!e->tls_files.is_looking || engine_do_tls_files_hang(e))
                engine_reload_end(e);
}
