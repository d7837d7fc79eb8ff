/* Whether this machine could move the address. It has no lease, so whatever would move something is not sent. */
#include <sys/stat.h>

#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"

static void find(struct cloud *c, const char *verdict, const char *text, const char *command)
{
        json_auto_t *line = json_pack("{s:s, s:s, s:s}", "verdict", verdict, "text",
                                      cloud_text(c, "elastic IP %s: %s", c->settings.address, text),
                                      "run", command);

        if (json_dumpf(line, stdout, JSON_COMPACT) == 0)
                putchar('\n');
}

static void look_at_file(struct cloud *c)
{
        const char *path = c->settings.credentials;
        struct stat st;

        if (stat(path, &st) == 0 && (st.st_mode & S_IRWXO))
                find(c, "warn", "its credentials file is accessible to all users",
                     cloud_text(c, "chmod o= %s", path));
}

int preflight(struct cloud *c)
{
        json_auto_t *hello = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
        int r;

        if (cloud_configure(c, hello) < 0) {
                fprintf(stderr, "failoverd-cloud: %s\n", c->why);
                return 1;
        }
        look_at_file(c);
        r = provider_look_anew(c);
        if (r >= 0) {
                if (!c->provider
                             ->drop) /* what the running agent holds on this machine cannot be seen from here */
                        find(c, "ok", r == HELD ? "it is assigned to this node" : c->why, "");
                r = c->provider->prove(c);
        }
        if (c->plain_url)
                find(c, "warn",
                     cloud_text(c, "secrets go to %s in plaintext; use https", c->plain_url), "");
        if (c->untested)
                find(c, "warn", c->untested, "");
        find(c, r < 0 ? "missing" : "ok", c->why, "");
        return 0;
}
