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

struct database *setup_find_databases(struct host *h)
{
        struct database *list = NULL;

        for (size_t i = 0; i < N_KINDS; i++)
                kinds[i]->find(h, &list);
        return list;
}
