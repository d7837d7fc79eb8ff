/*
 * An invitation on a machine that has been a member before. A stopped member of another cluster looks just like a
 * removed one, so the operator moves the old files away, and not we.
 */
#include <glob.h>
#include <inttypes.h>

#include "daemon/failoverctl/setup/internal.h"
#include "system/clock.h"
#include "system/files.h"

bool setup_is_in_cluster(struct ctl *c)
{
        const json_t *status = ctl_fetch_status_here(c);

        return has_value(status, "raft.leader") && bool_at(status, "raft.current") &&
               find_by(value_at(status, "members"), "name", text_at(status, "node"));
}

/* Those that match a file, each after a blank. Scripts, passwords and credentials are needed again. */
static const char *patterns_of_old_files(struct host *h)
{
        static const char *const patterns[] = { "failoverd.conf*", "conf.d/*.conf", "*.state",
                                                "*.tokens" };
        const char *words = "";

        for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++) {
                const struct conf_path path = setup_path(h->c, patterns[i]);
                glob_t found;

                if (glob(path.s, 0, NULL, &found) == 0)
                        words = host_print(h, "%s %s", words, path.s);
                globfree(&found);
        }
        return words;
}

enum ctl_exit setup_refuse_former(struct host *h, const struct setup_preview *preview)
{
        const char *suffix = host_print(h, "old-%" PRIu64, clock_wall() / USEC_PER_SEC);
        const char *aside = host_print(h, "%s", setup_path(h->c, suffix).s);
        const char *node = h->c->conf->node.name, *data_dir = h->c->conf->node.data_dir;

        if (json_object_get(preview->joined, node) || setup_is_in_cluster(h->c))
                return ctl_fail(
                        h->c, CTL_REFUSED,
                        "this machine is still the member %s; see \"failoverctl member list\"",
                        node);
        return ctl_fail(
                h->c, CTL_REFUSED,
                "this machine has the files of an earlier member %s. Unless that belongs to another cluster, move them away, and repeat the line:\n"
                "    systemctl stop failoverd && mkdir -m 700 %s%s && mv%s %s",
                node, aside,
                file_exists(data_dir)
                        ? host_print(h, " && mv '%s' '%s.%s'", data_dir, data_dir, suffix)
                        : "",
                patterns_of_old_files(h), aside);
}
