/*
 * Decides whether a standby has a transaction. A struct gtid_set would leave out a part of a long history, and
 * could then prove nothing.
 */
#include "actions/mysql/formats/formats.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/cleanup.h"
#include "election/base/memory.h"

struct gtid_entry {
        struct gtid_range range;
        bool is_doubted;
};

void gtid_list_done(struct gtid_list *l)
{
        free(l->entries);
        *l = (struct gtid_list){ 0 };
}

int gtid_list_add(struct gtid_list *l, const char *text)
{
        for (; *(text += strspn(text, ", \n")) != '\0'; text += strcspn(text, ",")) {
                _cleanup_(freep) char *item = must_copy(text, strcspn(text, ","));
                char why[GTID_ERROR_SIZE];
                struct gtid_set set;

                if (gtid_parse(item, &set, why) < 0 || set.partial)
                        return -EINVAL;
                for (struct gtid_cursor c = gtid_begin(&set); gtid_next(&c);) {
                        l->entries = must_resize(l->entries, l->n + 1, sizeof(*l->entries));
                        l->entries[l->n++] = (struct gtid_entry){ .range = c.range };
                }
        }
        return 0;
}

/* The entries may overlap, and have no order. */
static bool covers(const struct gtid_list *l, const struct gtid_range *r)
{
        uint64_t next = r->first;

        for (size_t i = 0; i < l->n;) {
                const struct gtid_range *own = &l->entries[i++].range;

                if (own->first > next || own->last < next || gtid_compare_sources(own, r) != 0)
                        continue;
                if (own->last >= r->last)
                        return true;
                next = own->last + 1;
                i = 0;
        }
        return false;
}

/*
 * MariaDB names only the last transactions, and a standby need not know the servers that wrote earlier ones. So a
 * number that it has passed under another server's name is in doubt, until it is seen to have a later one.
 */
static enum gtid_verdict judge_mariadb(struct gtid_list *l, const struct gtid_range *r)
{
        enum gtid_verdict verdict = GTID_MISSING;

        for (size_t i = 0; i < l->n && verdict != GTID_PRESENT; i++) {
                const struct gtid_range *own = &l->entries[i].range;

                if (gtid_domain(own) == gtid_domain(r) && own->last >= r->last)
                        verdict = gtid_server(own) == gtid_server(r) ? GTID_PRESENT : GTID_DOUBTED;
        }
        for (size_t i = 0; i < l->n && verdict != GTID_MISSING; i++)
                if (gtid_domain(&l->entries[i].range) == gtid_domain(r))
                        l->entries[i].is_doubted = verdict == GTID_DOUBTED;
        return verdict;
}

enum gtid_verdict gtid_list_judge(struct gtid_list *l, enum gtid_kind kind,
                                  const struct gtid_range *r)
{
        if (kind == GTID_MARIADB)
                return judge_mariadb(l, r);
        return covers(l, r) ? GTID_PRESENT : GTID_MISSING;
}

bool gtid_list_has_doubt(const struct gtid_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                if (l->entries[i].is_doubted)
                        return true;
        return false;
}
