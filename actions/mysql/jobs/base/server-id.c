/* server_id is made from the address of this machine, which no other member has. */
#include "actions/mysql/jobs/base/base.h"

#include <stdlib.h>
#include <string.h>

#include "election/base/crc32c.h"
#include "election/base/endpoint.h"

unsigned server_id_make(const struct settings *s)
{
        const struct member *self = settings_self(s);
        struct address a = { 0 };
        uint32_t id;

        if (self)
                (void)address_parse(self->address, &a); /* was read before */
        id = crc32c(0, &a.v6, address_size(&a));
        return id > 1 ? id : 2;
}

int server_id_settle(struct work *w, MYSQL *m, bool *ret_changed)
{
        char id[16];

        TRY(sql_get(w, m, "SELECT @@global.server_id", id, sizeof(id)));
        if (strtoul(id, NULL, 10) > 1)
                return 0;
        if (ret_changed)
                *ret_changed = true;
        return sql_run(w, m, "SET GLOBAL server_id = %u", server_id_make(w->settings));
}
