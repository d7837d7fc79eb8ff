/* The kinds of databases that the set-up knows. */
#include <string.h>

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
        s->kind = setup_kind_find(text_at(s->plan, "database.kind"));
        return s->kind || !has_value(s->plan, "database");
}

json_t *setup_find_databases(void)
{
        json_t *list = json_array();

        for (size_t i = 0; i < N_KINDS; i++)
                kinds[i]->find(list);
        return list;
}
