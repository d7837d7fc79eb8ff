/* The kinds of databases that the set-up knows. */
#include "daemon/failoverctl/setup/internal.h"

static const struct setup_kind *const kinds[] = { &setup_postgres, &setup_mysql };

enum { N_KINDS = sizeof(kinds) / sizeof(kinds[0]) };

const struct setup_kind *setup_kind_find(const char *name)
{
        for (size_t i = 0; i < N_KINDS; i++)
                if (strcmp(kinds[i]->name, name) == 0)
                        return kinds[i];
        return NULL;
}

bool setup_take_kind(struct setup *s)
{
        s->kind = s->plan.database ? setup_kind_find(s->plan.database->kind) : NULL;
        return s->kind || !s->plan.database;
}

static bool is_guarded(const struct setup *s, const struct database *db)
{
        const struct conf *conf = s->c->conf;

        for (size_t i = 0; s->added && i < conf->n_services; i++) {
                const struct conf_service *other = conf->services[i];
                _cleanup_(freep) char *theirs = other->database
                                                        ? realpath(other->database->data_dir, NULL)
                                                        : NULL;
                _cleanup_(freep) char *ours = realpath(db->data_dir, NULL);

                if (!streq(other->name, s->added) && theirs && ours && streq(theirs, ours))
                        return true;
        }
        return false;
}

struct database *setup_find_free_databases(const struct setup *s)
{
        struct database *list = setup_find_databases(s->host), *db, *next;

        LL_FOREACH_SAFE(list, db, next)
                if (is_guarded(s, db))
                        LL_DELETE(list, db);
        return list;
}

struct database *setup_find_databases(struct host *h)
{
        struct database *list = NULL;

        for (size_t i = 0; i < N_KINDS; i++)
                kinds[i]->find(h, &list);
        return list;
}
