/* Synchronous replication and the possible loss, for status and why-not. */
#include "daemon/failoverctl/services/services.h"

#include <inttypes.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"

/* The mode is that of the member which answers; the rest is the master's. */
static bool is_async_here(const json_t *replication)
{
        return is_at(replication, "mode", "async");
}

static void print_names(const json_t *names)
{
        const json_t *name;
        size_t i;

        json_array_foreach(names, i, name)
                printf("%s%s", i > 0 ? ", " : "", json_string_value(name));
        printf(".\n");
}

static void print_promise(const json_t *replication, const char *indent)
{
        const json_t *standbys = json_object_get(replication, "standbys");
        const json_t *upgrades = json_object_get(replication, "awaited_upgrades");
        int64_t copies = integer_at(replication, "copies"),
                awaited = integer_at(replication, "awaited");

        if (upgrades) {
                printf("%sReplication is async, and becomes sync after the upgrade of ", indent);
                print_names(upgrades);
        }
        if (copies == 0 || json_array_size(standbys) == 0)
                return;
        printf("%sReplication is %s: commits wait for ", indent,
               is_async_here(replication) ? "synchronous" : text_at(replication, "mode"));
        if ((size_t)awaited > json_array_size(standbys))
                printf("%" PRId64 " standbys, more than ", awaited);
        else if ((size_t)copies != json_array_size(standbys))
                printf("%" PRId64 " of ", copies);
        print_names(standbys);
}

void ctl_print_loss(FILE *file, const json_t *loss, const char *indent)
{
        int64_t amount = integer_at(loss, "amount");
        bool is_unfit = json_is_false(json_object_get(loss, "eligible"));
        char text[32];

        /* The position of an unfit standby does not prove that it has the data. */
        if (is_unfit && (amount == 0 || bool_at(loss, "promised"))) {
                fprintf(file, "%s%s cannot take over now.\n", indent, text_at(loss, "node"));
                return;
        }
        if (bool_at(loss, "promised")) {
                fprintf(file, "%sA failover to %s would lose no acknowledged commit.\n", indent,
                        text_at(loss, "node"));
                return;
        }
        fprintf(file,
                is_unfit ? "%s%s cannot take over now."
                         : "%sA failover to %s can lose the latest commits.",
                indent, text_at(loss, "node"));
        if (amount == 0) {
                fputc('\n', file);
                return;
        }
        fputs(" It lacks ", file);
        if (is_at(loss, "unit", "bytes"))
                fprintf(file, "%s", ctl_print_bytes((uint64_t)amount, text));
        else
                fprintf(file, "%" PRId64 " transaction%s", amount, amount == 1 ? "" : "s");
        if (has_value(loss, "ms"))
                fprintf(file, ", %s of writes", ctl_print_msec(integer_at(loss, "ms"), text));
        fprintf(file, ", according to the last reports.\n");
}

void ctl_print_replication(const json_t *service, const char *indent)
{
        if (bool_at(service, "replication.outdated")) {
                printf("%sThis member reaches neither a quorum nor a serving master, so it cannot tell what a failover would lose.\n",
                       indent);
                return;
        }
        /* Without a master there are no commits. The answer to why-not has no such key. */
        if (!json_is_null(json_object_get(service, "holder")) && !ctl_master_trouble(service))
                print_promise(json_object_get(service, "replication"), indent);
        if (has_value(service, "possible_loss"))
                ctl_print_loss(stdout, json_object_get(service, "possible_loss"), indent);
}

void ctl_explain_replication(const json_t *service)
{
        json_t *problems = problems_find_in_replication(service, text_at(service, "service"));
        const json_t *problem;
        size_t i;

        ctl_print_replication(service, "");
        json_array_foreach(problems, i, problem)
                printf("! %s; %s\n", text_at(problem, "text"), text_at(problem, "advice"));
        json_decref(problems);
}
