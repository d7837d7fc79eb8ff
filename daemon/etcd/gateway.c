/* Calls of etcd's JSON gateway: the choice of an endpoint, the login, and what its errors mean. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/memory.h"
#include "election/base/words.h"

#define LOGIN_LIMIT (3 * USEC_PER_SEC) /* etcd takes its time to check a password */

enum { PASSWORD_SIZE = 1024, HTTP_OK = 200, HTTP_NOT_FOUND = 404 };

/* etcd's errors are told apart by their texts. The first one that fits counts. */
/* clang-format off */
static const struct {
        const char *text;
        bool needs_login;
        const char *advice;
} errors[] = {
        { "invalid auth token",            true,  "check user and password_file in the etcd block" },
        { "revision of auth store is old", true,  "check user and password_file in the etcd block" },
        { "user name is empty",            true,  "set user and password_file in the etcd block" },
        { "authentication failed",         false, "correct user and password_file in the etcd block" },
        { "permission denied",             false, "run: etcdctl role grant-permission ROLE --prefix=true readwrite PREFIX" },
        { "database space exceeded",       false, "compact and defragment etcd, then run: etcdctl alarm disarm" },
        { "CommonName",                    false, "etcd's gateway refuses such a certificate; use one without a common name, and a password" },
        { "no leader",                     false, "repair the quorum of etcd" },
        { "tls:",                          false, "etcd's gateway connects to etcd with the server's certificate; give that certificate the usage clientAuth" },
        { "connection closed",             false, "etcd's gateway connects to etcd with the server's certificate; give that certificate the usage clientAuth" },
        { "",                              false, "read the log of etcd" },
};
/* clang-format on */

struct etcd *etcd_new(const struct conf *conf)
{
        struct etcd *c = must_alloc(1, sizeof(*c));
        size_t size = strlen(conf->etcd.prefix) + strlen(conf->cluster.name) + sizeof("/");

        c->conf = &conf->etcd;
        c->directory = must_alloc(size, 1);
        (void)snprintf(c->directory, size, "%s%s/", conf->etcd.prefix, conf->cluster.name);
        return c;
}

void etcd_free(struct etcd *c)
{
        if (!c)
                return;
        etcd_transport_free(c->transport);
        free(c->directory);
        free(c->token);
        free(c);
}

const char *etcd_endpoint(const struct etcd *c)
{
        return c->conf->endpoints[c->endpoint];
}

void etcd_choose_endpoint(struct etcd *c, size_t index)
{
        c->endpoint = c->conf->endpoints[index] ? index : 0;
}

void etcd_fault_set(struct etcd_fault *f, const char *advice, const char *format, ...)
{
        va_list ap;

        va_start(ap, format);
        words_vprint(f->text, sizeof(f->text), format, ap);
        va_end(ap);
        /* It quotes a server, and goes into JSON and onto terminals. */
        for (char *p = f->text; *p; p++)
                if (*p < ' ' || *p > '~')
                        *p = ' ';
        f->advice = advice;
}

void etcd_reply_done(struct etcd_reply *r)
{
        buffer_done(&r->text);
        json_decref(r->json);
        r->json = NULL;
}

json_int_t etcd_reply_code(const struct etcd_reply *r)
{
        return json_integer_value(json_object_get(r->json, "code"));
}

static const char *message_of(const struct etcd_reply *r)
{
        const char *message = json_string_value(json_object_get(r->json, "message"));

        if (message)
                return message;
        return r->status != 0 ? (const char *)r->text.bytes : "";
}

static size_t error_of(const struct etcd_reply *r)
{
        size_t i = 0;

        while (!strstr(message_of(r), errors[i].text))
                i++;
        return i;
}

/* Whatever etcd itself answers has a header. */
static bool send_call(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret)
{
        etcd_transport_send(c, call, ret);
        if (ret->status == 0)
                return false;
        if (ret->status == HTTP_OK && json_object_get(ret->json, "header"))
                return true;
        if (ret->status == HTTP_OK || ret->status == HTTP_NOT_FOUND)
                etcd_fault_set(&ret->fault,
                               "use the client port of etcd 3.4 or later, and set "
                               "enable-grpc-gateway: true there",
                               "%s has no v3 JSON gateway", etcd_endpoint(c));
        else
                etcd_fault_set(&ret->fault, errors[error_of(ret)].advice, "%s answers: %.*s",
                               etcd_endpoint(c), (int)strcspn(message_of(ret), "\n"),
                               message_of(ret));
        return false;
}

/* The file is read at each login, so a new password needs no restart. */
static json_t *credentials(const struct etcd *c, struct etcd_fault *ret_fault)
{
        FILE *file = fopen(c->conf->password_file, "re");
        const char *why = file ? "its first line is empty, or not UTF-8" : strerror(errno);
        char password[PASSWORD_SIZE] = "";
        json_t *body = NULL;

        if (file && fgets(password, sizeof(password), file))
                password[strcspn(password, "\r\n")] = '\0';
        if (file)
                (void)fclose(file); /* read only */
        if (password[0])
                body = json_pack("{s:s, s:s}", "name", c->conf->user, "password", password);
        if (!body)
                etcd_fault_set(ret_fault,
                               "write the password into that file; the engine's user must be "
                               "able to read it",
                               "cannot use %s: %s", c->conf->password_file, why);
        return body;
}

/* @ret is only written on failure. */
static bool log_in(struct etcd *c, struct etcd_reply *ret)
{
        struct etcd_reply r = { 0 };
        json_t *body = credentials(c, &r.fault);
        const struct etcd_call call = { "/v3/auth/authenticate", body, LOGIN_LIMIT };
        const char *token = NULL;

        free(c->token);
        c->token = NULL;
        if (body && send_call(c, &call, &r))
                token = json_string_value(json_object_get(r.json, "token"));
        json_decref(body);
        if (!token && r.fault.text[0] && !strstr(message_of(&r), "authentication is not enabled")) {
                *ret = r;
                return false;
        }
        c->token = token ? must_copy(token, strcspn(token, "\r\n")) : must_copy("", 0);
        etcd_reply_done(&r);
        return true;
}

static bool call_as_user(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret)
{
        if (c->token) {
                if (send_call(c, call, ret))
                        return true;
                if (!errors[error_of(ret)].needs_login)
                        return false;
                etcd_reply_done(ret);
        }
        return log_in(c, ret) && send_call(c, call, ret);
}

bool etcd_call(struct etcd *c, const struct etcd_call *call, struct etcd_reply *ret)
{
        return c->conf->user[0] ? call_as_user(c, call, ret) : send_call(c, call, ret);
}
