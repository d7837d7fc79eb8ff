/*
 * The service that /primary and the other short paths refer to. A member keeps its choice while the
 * service is configured, in a file, because it answers before it has read the store. If there are
 * several services, a key tells new members what the others have chosen. Both hold only the name.
 */
#include <string.h>

#include "daemon/base/journal.h"
#include "daemon/base/worker.h"
#include "daemon/engine/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"
#include "system/files.h"

#define ENTRY "/default-service"
#define KEY STORE_SYSTEM_DIRECTORY "/_default-service" /* hidden from listings */

struct saving {
        struct job job;
        char path[sizeof(((struct engine *)NULL)->dir) + sizeof(ENTRY)];
        char name[NAME_SIZE];
        int result;
};

const char *engine_default_service(const struct engine *e)
{
        return e->default_service.name[0] ? e->default_service.name : NULL;
}

static bool adopt(struct engine *e, const char *name)
{
        if (!conf_service_by_name(e->conf, name))
                return false;
        words_print(e->default_service.name, NAME_SIZE, "%s", name);
        return true;
}

void engine_default_service_read(struct engine *e)
{
        char path[sizeof(e->dir) + sizeof(ENTRY)];
        _cleanup_(freep) char *name = NULL;

        words_print(path, sizeof(path), "%s" ENTRY, e->dir);
        e->default_service.is_final = file_read(path, &name) == 0 && adopt(e, name);
}

static void run_saving(struct job *job)
{
        struct saving *s = (struct saving *)job;

        s->result = file_write(s->path, s->name, 0600);
}

/* After a failure, the next start chooses again, by the key and the leases. */
static void on_saved(struct job *job, void *userdata)
{
        const struct saving *s = (struct saving *)job;

        (void)userdata;
        if (s->result < 0)
                (void)log_warning(s->result, "cannot write %s", s->path);
}

static void save(struct engine *e)
{
        struct saving *s = must_alloc(1, sizeof(*s));

        s->job = (struct job){ run_saving, on_saved };
        words_print(s->path, sizeof(s->path), "%s" ENTRY, e->dir);
        memcpy(s->name, e->default_service.name, NAME_SIZE);
        if (!e->memo.worker)
                e->memo.worker = worker_new(e->base, e);
        e->default_service.is_final = worker_add(e->memo.worker, &s->job);
}

/* Members need not have the same services. */
static bool exists(const struct engine *e, const char *name)
{
        const struct store_lease *l = store_lease(node_store(e->node), name);

        return conf_service_by_name(e->conf, name) || (l && l->state != STORE_LEASE_FREE);
}

/* Earlier versions take the first name. A service that never had a master may have come with the upgrade. */
static const char *first_in_use(const struct engine *e)
{
        const struct store_lease *l;
        const char *first = NULL;

        for (size_t i = 0; (l = store_lease_at(node_store(e->node), i)); i++)
                if (exists(e, l->service) && (!first || strcmp(l->service, first) < 0))
                        first = l->service;
        return first ? first : e->conf->services[0]->name;
}

static void on_written(void *userdata, const struct node_effect *answer)
{
        struct engine *e = userdata;

        e->default_service.is_writing = false;
        e->default_service.has_written = answer->outcome == NODE_OK;
}

static void write_key(struct engine *e, const char *name, uint64_t replaces)
{
        const struct store_key_command command = {
                .action = STORE_SET,
                .path = KEY,
                .value = name,
                .system = true,
                .condition = replaces ? STORE_ANY : STORE_MUST_NOT_EXIST,
                .previous_index = replaces,
        };

        e->default_service.is_writing = true;
        if (engine_write(e, &command, on_written, e) == 0)
                e->default_service.is_writing = false;
}

/* A process writes the key at most once, so members with different services do not fight over it. */
void engine_default_service_look(struct engine *e)
{
        struct engine_default_service *d = &e->default_service;
        const struct store_node *node;
        struct store_view key = { 0 };
        bool is_known;
        const char *name;

        if (!e->node || !node_is_current(e->node) || e->conf->n_services == 0 || d->is_writing)
                return;
        if (store_get(node_store(e->node), KEY, &node) == STORE_OK)
                key = store_node_view(node);
        is_known = key.value && exists(e, key.value);
        name = is_known ? key.value : d->name[0] ? d->name : first_in_use(e);
        if (!d->is_final && name != d->name && !adopt(e, name))
                (void)adopt(e, e->conf->services[0]->name); /* it is configured */
        if (!is_known && !d->has_written && e->conf->n_services > 1)
                write_key(e, name, key.modified);
        else if (!d->is_final)
                save(e);
}
