/* failoverctl auth issue: writes an access file, which base/access-file.c reads. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "daemon/failoverctl/base/login.h"
#include "daemon/tls/certificate.h"
#include "election/base/names.h"
#include "election/base/words.h"
#include "system/files.h"

/* By its host name if it has one: that outlasts an address, and a company's CA may have certified nothing else. */
static void put_endpoint(struct buffer *b, const struct conf *conf, const struct ctl_endpoint *e)
{
        const struct conf_member *m = conf_member_by_name(conf, e->name);
        char place[sizeof(e->host_port)];

        if (m->host_name[0])
                words_print(place, sizeof(place), "%s%s", m->host_name, strrchr(e->host_port, ':'));
        else if (m == conf_member_by_id(conf, conf->self)) /* @e is loopback */
                endpoint_print(&(struct endpoint){ m->address, m->api_port }, place, sizeof(place));
        else
                memcpy(place, e->host_port, sizeof(place));
        buffer_put_text(b, conf_tls_is_on(conf) ? "https://" : "http://");
        buffer_put_text(b, place);
}

static enum ctl_exit put_authorities(struct ctl *c, struct buffer *b)
{
        _cleanup_(certificates_freep) STACK_OF(X509) *cas = NULL;
        _cleanup_(freep) char *pem = NULL;
        char problem[TLS_PROBLEM_SIZE];

        if (!conf_tls_is_on(c->conf))
                return CTL_YES;
        if (certificates_read(conf_tls_path(c->conf, CONF_TLS_CA).s, &cas, problem) < 0)
                return ctl_fail(c, CTL_NO, "%s", problem);
        pem = certificates_print(cas);
        buffer_put_text(b, pem);
        return CTL_YES;
}

/* The token is made as late as possible, so that a failure rarely leaves one that nobody has. */
static enum ctl_exit fill(struct ctl *c, const char *path)
{
        _cleanup_(buffer_done) struct buffer text = { 0 };
        char token[CTL_SECRET_SIZE];
        int r;

        buffer_put_text(&text,
                        "# For \"failoverctl --access FILE\". Keep it secret.\n" ACCESS_ENDPOINTS);
        for (size_t i = 0; i < c->n_endpoints; i++) {
                buffer_put_text(&text, i > 0 ? "," : "");
                put_endpoint(&text, c->conf, &c->endpoints[i]);
        }
        buffer_put_text(&text, "\n");
        CTL_TRY(put_authorities(c, &text));
        CTL_TRY(ctl_token_make(c, token));
        buffer_put_text(&text, ACCESS_TOKEN);
        buffer_put_text(&text, token);
        buffer_put(&text, "\n", sizeof("\n"));
        r = file_write(path, (const char *)text.bytes, 0600);
        if (r < 0)
                return ctl_fail(c, CTL_NO,
                                "cannot write %s: %s; run \"failoverctl auth token remove %s\"",
                                path, strerror(-r), c->options.arguments[0]);
        return CTL_YES;
}

enum ctl_exit ctl_issue(struct ctl *c)
{
        const char *name = c->options.arguments[0];
        char path[NAME_SIZE + sizeof(".access")];
        enum ctl_exit exit_status;
        int fd;

        if (!c->conf)
                return ctl_fail(c, CTL_USAGE, "run this on a node, without --endpoint or --access");
        if (!name_is_valid(name))
                return ctl_fail(c, CTL_USAGE, "\"%s\" is not a valid name for a token", name);
        words_print(path, sizeof(path), "%s.access", name);
        fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0)
                return ctl_fail(c, CTL_NO, "cannot create %s: %s", path, strerror(errno));
        (void)close(fd); /* nothing was written */
        ctl_on_interrupt("to begin again, delete %s and run \"failoverctl auth token remove %s\"",
                         path, name);
        exit_status = fill(c, path);
        if (exit_status != CTL_YES) {
                (void)unlink(path); /* or an empty file stays */
        } else if (c->options.json) {
                json_auto_t *answer = json_pack("{s:s, s:s}", "token", name, "file", path);

                ctl_print_json(answer);
        } else {
                printf("wrote %s; move it to the other machine, and run there: failoverctl --access %s status\n",
                       path, path);
        }
        return exit_status;
}
