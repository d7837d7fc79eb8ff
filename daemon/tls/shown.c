/*
 * The certificate that each other member has last shown. With a company's CA, names alone decide who
 * is a member, so "config check" compares a renewed certificate with these. "member remove" revokes one.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "conf/conf.h"
#include "daemon/tls/internal.h"
#include "system/files.h"
#include "system/io.h"

static void print_path(const struct conf *conf, const char *name, char ret[static PATH_MAX])
{
        (void)snprintf(ret, PATH_MAX, "%s/shown-%s.crt", conf_tls_path(conf, CONF_TLS_DIR).s,
                       name); /* fits */
}

/* This runs on the loop and does not sync: a file that is lost or torn only costs a comparison. */
void shown_save(const struct conf *conf, const char *name, const X509 *c, bool is_new)
{
        _cleanup_(freep) char *pem = NULL;
        _cleanup_(closep) int fd = -1;
        char path[PATH_MAX];

        print_path(conf, name, path);
        if (!is_new && file_exists(path))
                return;
        pem = certificate_print(c);
        fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
        if (fd >= 0)
                (void)dprintf(fd, "%s", pem); /* the rolls report a directory that is unwritable */
}

bool tls_last_serial(const struct conf *conf, const char *name, char ret[static TLS_SERIAL_SIZE])
{
        _cleanup_(certificates_freep) STACK_OF(X509) *shown = NULL;
        char path[PATH_MAX], problem[TLS_PROBLEM_SIZE];

        print_path(conf, name, path);
        if (certificates_read(path, &shown, problem) < 0)
                return false;
        certificate_serial(sk_X509_value(shown, 0), ret);
        return true;
}

/* The other member is taken to have the same "domains". */
static bool recognize_each_other(const struct conf *conf, X509 *own, char *name, X509 *theirs)
{
        struct conf there = *conf;

        there.node.name = name;
        return identity_is_of_member(conf, own, theirs, name) &&
               identity_is_of_member(&there, theirs, own, conf->node.name);
}

int shown_compare(const struct conf *conf, X509 *own, char problem[static TLS_PROBLEM_SIZE])
{
        int n = 0;

        for (size_t i = 0; i < conf->cluster.n_members && !conf_tls_uses_cluster_ca(conf); i++) {
                _cleanup_(certificates_freep) STACK_OF(X509) *shown = NULL;
                char *name = conf->cluster.members[i]->name;
                char path[PATH_MAX], ours[COMMON_NAME_SIZE], theirs[COMMON_NAME_SIZE];

                print_path(conf, name, path);
                if (certificates_read(path, &shown, problem) < 0)
                        continue;
                n++;
                if (recognize_each_other(conf, own, name, sk_X509_value(shown, 0)))
                        continue;
                certificate_name(own, ours);
                certificate_name(sk_X509_value(shown, 0), theirs);
                return problem_set(problem, -EINVAL,
                                   "this certificate (\"%s\") and that of member %s (\"%s\") are "
                                   "in different domains, so the two could not connect; list all "
                                   "domains in \"domains\" on every member",
                                   ours, name, theirs);
        }
        return n;
}
