/* A database that is only observed. */
#include "conf/checks/check.h"

int complete_observer(const struct loading *l, void *block)
{
        struct conf_database *d = block;

        d->kind = "mysql_cluster";
        d->observed_by = "mysql";
        complete_mysql_socket(l, block, &((struct conf_mysql_cluster *)block)->socket);
        for (size_t i = 0; i < l->conf->n_services; i++) {
                const struct conf_service *s = l->conf->services[i];

                if (s->observer == d && s->database)
                        return REFUSE(
                                l, d, NULL,
                                "%s: service \"%s\" has %s already; a database is either observed or "
                                "managed, so remove one of the two",
                                d->kind, s->name, s->database->kind);
        }
        return 0;
}
