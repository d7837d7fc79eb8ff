/* Logins between the members by their terms (actions/agent/terms.h). AppArmor lets the server read only its data directory. */
#include <openssl/sha.h>
#include <string.h>

#include "actions/agent/terms.h"
#include "actions/mysql/jobs/base/base.h"
#include "election/base/cleanup.h"
#include "system/files.h"

#define NOTE                                                                                       \
        TERMS_PREFIX                                                                               \
        "receiver" /* in the state directory: a digest of what the receiver was last given */

struct tls_files member_login_tls(const struct work *w, const struct member *m)
{
        struct tls_files tls = w->settings->own->tls;
        char authority[PATH_SIZE];
        enum terms_tls offered = terms_find_tls(w->settings, m, authority);

        if (offered >= TERMS_ENCRYPTED)
                tls.mode = offered == TERMS_VERIFIED ? TLS_VERIFY : TLS_REQUIRE;
        if (offered == TERMS_VERIFIED)
                memcpy(tls.rootcert, authority, PATH_SIZE);
        return tls;
}

static int copy(struct work *w, const char *from, const char *to)
{
        _cleanup_(freep) char *text = NULL;
        int r;

        TRY(work_read(w, from, &text));
        r = terms_write(to, text);
        return r < 0 ? work_fail_errno(w, r, "cannot write %s", to) : 0;
}

int member_login_tls_for_server(struct work *w, const struct member *m, const char *path,
                                struct tls_files *ret)
{
        *ret = member_login_tls(w, m);
        if (!w->settings->has_automatic_tls || ret->mode != TLS_VERIFY)
                return 0;
        TRY(copy(w, ret->rootcert, path));
        snprintf(ret->rootcert, PATH_SIZE, "%s", path);
        return 0;
}

bool member_login_gets_certificate(const struct work *w, const struct options *o)
{
        return o->dialect && o->dialect->family == FAMILY_MARIADB && !o->has_tls_options &&
               w->settings->start_command.n == 0 &&
               file_exists(work_state_file(w, TERMS_CERTIFICATE));
}

int member_login_provide_certificate(struct work *w)
{
        return copy(w, work_state_file(w, TERMS_CERTIFICATE), work_file(w, SERVER_CERTIFICATE));
}

/* --- The receiver, whose password the server does not show */

bool member_login_is_automatic(const struct work *w)
{
        return w->settings->has_automatic_password ||
               (w->settings->is_protected && w->settings->has_automatic_tls);
}

static const char *digest_of(const struct work *w, MYSQL *source)
{
        const struct tls_files tls = member_login_tls(w, &w->order.primary);
        _cleanup_(freep) char *authority = NULL;
        unsigned char digest[SHA256_DIGEST_LENGTH];
        char hex[2 * sizeof(digest) + 1];
        const char *text;

        if (tls.mode == TLS_VERIFY)
                (void)file_read(tls.rootcert, &authority); /* the login has read it too */
        text = work_text("%s %d %s", source->passwd ? source->passwd : "", (int)tls.mode,
                         authority ? authority : "");
        SHA256((const unsigned char *)text, strlen(text), digest);
        mysql_hex_string(hex, (const char *)digest, sizeof(digest));
        return work_text("%s", hex);
}

int member_login_note(struct work *w, MYSQL *source)
{
        return member_login_is_automatic(w)
                       ? work_write(w, work_state_file(w, NOTE), digest_of(w, source))
                       : 0;
}

bool member_login_is_as_noted(const struct work *w, MYSQL *source)
{
        _cleanup_(freep) char *noted = NULL;

        return !member_login_is_automatic(w) || (file_read(work_state_file(w, NOTE), &noted) == 0 &&
                                                 strcmp(noted, digest_of(w, source)) == 0);
}
