/* Applies this node's major upgrades to the block of a database. */
#include "conf/upgraded.h"

#include <stdlib.h>
#include <string.h>

#include "election/base/memory.h"
#include "election/base/words.h"

bool conf_find_installation(const struct conf *conf, const struct conf_service *service,
                            struct installation *ret)
{
        const struct conf_postgres *pg = conf_service_postgres(service);
        char state_dir[2 * CONF_VALUE_MAX];
        struct installations all;

        if (!pg)
                return false;
        *ret = (struct installation){ .version = pg->version };
        words_print(ret->data_dir, sizeof(ret->data_dir), "%s", pg->database.data_dir);
        words_print(ret->bin_dir, sizeof(ret->bin_dir), "%s", pg->bin_dir);
        words_print(ret->config_file, sizeof(ret->config_file), "%s", pg->config_file);
        words_print(state_dir, sizeof(state_dir), "%s/agents/%s", conf->node.data_dir,
                    service->name);
        return installations_load(state_dir, &all) == 0 && installations_apply(&all, ret);
}

static void take_path(char **now, const char *next, const char *in_force)
{
        if (strcmp(next, in_force) != 0 || strcmp(*now, next) == 0)
                return;
        free(*now);
        *now = must_copy(next, strlen(next));
}

void conf_take_installation(const struct conf_service *service, const struct conf *next,
                            const struct installation *in_force)
{
        const struct conf_service *changed = conf_service_by_name(next, service->name);
        const struct conf_postgres *theirs = changed ? conf_service_postgres(changed) : NULL;
        struct conf_postgres *ours = (struct conf_postgres *)service->database;

        if (!theirs || !conf_service_postgres(service))
                return;
        if (theirs->version == in_force->version)
                ours->version = theirs->version;
        take_path(&ours->database.data_dir, theirs->database.data_dir, in_force->data_dir);
        take_path(&ours->bin_dir, theirs->bin_dir, in_force->bin_dir);
        take_path(&ours->config_file, theirs->config_file, in_force->config_file);
}
