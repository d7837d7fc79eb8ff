/* The configuration, or the one that the failoverd of this machine has noted in its run_dir. */
#include <errno.h>

#include "daemon/failoverctl/ctl.h"

bool ctl_load_conf(struct ctl *c)
{
        struct conf_complaint complaint, ignored;
        int r = conf_load(c->options.config, &c->conf, &complaint);

        if (r == 0)
                return true;
        fprintf(stderr, "failoverctl: %s", complaint.file);
        if (complaint.line > 0)
                fprintf(stderr, ":%u", complaint.line);
        fprintf(stderr, ": %s\n", complaint.text);
        c->is_config_refused = true;
        if (conf_load(CTL_RUN_DIR_USUAL "/failoverd.conf", &c->conf, &ignored) < 0) {
                if (r == -EACCES)
                        fputs("failoverctl: run this as root, or name a member with --endpoint ADDRESS\n",
                              stderr);
                return false;
        }
        fputs("failoverctl: using the configuration that failoverd is running with\n", stderr);
        return true;
}
