/* The certificate of a member that is removed: found beforehand, and revoked afterwards. */
#include <string.h>

#include "daemon/failoverctl/ctl.h"

enum { TRIES_MAX = 5 };

static const char *serial_of(const json_t *member)
{
        return text_at(member, has_value(member, "serial") ? "serial" : "last_serial");
}

/* Returns NULL and the serial number, or why it must not be revoked. */
static const char *find_serial(const json_t *tls, const char *name, const char **ret)
{
        const char *serial = "";
        const json_t *m;
        size_t i;

        json_array_foreach(json_object_get(tls, "members"), i, m)
                if (is_at(m, "name", name))
                        serial = serial_of(m);
        if (!serial[0])
                return "this member has not seen one; if there is one, use \"failoverctl tls revoke\"";
        json_array_foreach(json_object_get(tls, "members"), i, m)
                if (!is_at(m, "name", name) && strcmp(serial_of(m), serial) == 0)
                        return "another member uses it too";
        *ret = serial;
        return NULL;
}

void ctl_revoke_member(struct ctl *c, const json_t *tls, const char *name)
{
        _cleanup_(ctl_answer_done) struct ctl_answer a = { 0 };
        char path[CTL_URL_SIZE] = "/v1/tls/revoke";
        const char *serial = "", *why = find_serial(tls, name, &serial);

        if (is_at(tls, "peers", "off"))
                return;
        if (why) {
                fprintf(stderr, "failoverctl: the certificate of %s is not revoked: %s\n", name,
                        why);
                return;
        }
        ctl_url_add(path, "serial", serial);
        /* Removing the leader causes an election, and a second revocation does no harm. */
        for (unsigned i = 0; i < TRIES_MAX && a.status != 200 && a.status / 100 != 4; i++) {
                ctl_answer_done(&a);
                ctl_pause(i > 0 ? USEC_PER_SEC : 0);
                if (strcmp(c->endpoints[c->preferred].name, name) == 0)
                        c->preferred = (c->preferred + 1) % c->n_endpoints;
                ctl_ask(c,
                        &(struct ctl_question){
                                .method = CTL_POST, .path = path, .timeout = c->options.timeout },
                        &a);
        }
        if (a.status != 200)
                fprintf(stderr,
                        "failoverctl: the certificate of %s is not revoked; on a remaining member, run: "
                        "failoverctl tls revoke %s\n",
                        name, serial);
        else if (!c->options.json)
                printf("revoked its certificate %s\n", serial);
}
