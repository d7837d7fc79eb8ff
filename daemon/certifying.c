/* failoverd --init-ca, --replace-ca and --issue, and the certificate of --join. */
#include "daemon/certifying.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "daemon/base/journal.h"
#include "daemon/engine/joining.h"
#include "daemon/executor/member-list.h"
#include "daemon/founding.h"
#include "daemon/tls/authority.h"
#include "daemon/tls/tls.h"
#include "system/files.h"

static bool uses_cluster_ca(const struct conf *conf)
{
        if (!conf_tls_is_on(conf) && conf_closes_itself(conf))
                (void)log_error(0, "this cluster makes its certificates when it closes itself; "
                                   "\"failoverctl status\" says what that waits for");
        else if (!conf_tls_is_on(conf))
                (void)log_error(
                        0,
                        "TLS is off here: add \"tls { }\" to the configuration; in a cluster that "
                        "runs without TLS, \"tls { peers = optional  clients = optional }\"");
        else if (conf->tls.ca_file[0])
                (void)log_error(
                        0, "the tls block names your own CA, %s: get certificates from that CA",
                        conf->tls.ca_file);
        return conf_tls_uses_cluster_ca(conf);
}

/* Members. */

/* The files may lack members that were added, and have removed ones: they count last. */
static size_t find_members(const struct conf *conf, struct conf_place ret[static MEMBERS_MAX])
{
        size_t n = member_list_read(conf, ret);

        if (n > 0)
                return n;
        for (; n < conf->cluster.n_members; n++) {
                ret[n] = (struct conf_place){ 0 };
                (void)snprintf(ret[n].name, sizeof(ret[n].name), "%s",
                               conf->cluster.members[n]->name); /* fits */
        }
        return n;
}

/* Also of one that only the files have yet. */
static bool is_name_of_member(const struct conf *conf, const char *name)
{
        struct conf_place members[MEMBERS_MAX];
        size_t n = find_members(conf, members);

        for (size_t i = 0; i < n; i++) {
                if (strcmp(members[i].name, name) == 0)
                        return true;
        }
        return conf_member_by_name(conf, name) != NULL;
}

/* Adds to @tokens, or prints them if that is NULL. */
static int invite_others(const struct conf *conf, json_t *tokens,
                         char problem[static TLS_PROBLEM_SIZE])
{
        struct conf_place members[MEMBERS_MAX];
        size_t n = find_members(conf, members);

        for (size_t i = 0; i < n; i++) {
                const struct conf_place *m = &members[i];
                struct joining j = { .node = NODE_NOBODY };
                char token[JOINING_TOKEN_SIZE];
                int r;

                if (strcmp(m->name, conf->node.name) == 0)
                        continue;
                r = tls_invite(conf, m->name, &j.invitation, problem);
                if (r < 0)
                        return r;
                joining_print(&j, token);
                if (tokens)
                        (void)json_object_set_new(tokens, m->name, json_string(token));
                else
                        printf("on %s, run:\n    failoverd --join %s\n", m->name, token);
        }
        if (n > 1 && !tokens)
                printf("each token works once, within %d hours, while failoverd runs here\n",
                       TLS_INVITATION_HOURS);
        return 0;
}

bool certifying_is_done(const struct conf *conf)
{
        char problem[TLS_PROBLEM_SIZE];

        return conf_tls_is_on(conf) && tls_examine(conf, problem) >= 0;
}

int certifying_init(const struct conf *conf, const struct arguments *a)
{
        json_auto_t *tokens = a->output ? json_object() : NULL;
        char problem[TLS_PROBLEM_SIZE];
        bool is_new;

        if (!uses_cluster_ca(conf))
                return EX_CONFIG;
        if (founding_enter(conf) < 0)
                return EXIT_FAILURE;
        if (a->if_needed && certifying_is_done(conf)) {
                if (a->output)
                        founding_print_json(false, tokens);
                else
                        printf("%s already has a certificate\n", conf->node.name);
                return EXIT_SUCCESS;
        }
        is_new = a->replaces_ca || !file_exists(conf_tls_path(conf, CONF_TLS_CA).s);
        if (!is_new && !tls_authority_is_here(conf))
                return log_error(
                        EXIT_FAILURE,
                        "the key of the cluster's CA is not on this node; run this command on a "
                        "member that has it. If the key is lost, run failoverd --replace-ca");
        if ((is_new && tls_authority_create(conf, problem) < 0) ||
            tls_authority_certify_self(conf, problem) < 0)
                return log_error(EXIT_FAILURE, "%s", problem);
        if (!a->output)
                printf("%s has a new certificate from the cluster's %sCA, %s\n", conf->node.name,
                       is_new ? "new " : "", conf_tls_path(conf, CONF_TLS_CA).s);
        if (invite_others(conf, tokens, problem) < 0)
                return log_error(EXIT_FAILURE, "%s", problem);
        if (a->output)
                founding_print_json(true, tokens);
        return EXIT_SUCCESS;
}

int certifying_enrol(const struct conf *conf, const struct tls_invitation *invitation)
{
        char problem[TLS_PROBLEM_SIZE];

        if (!uses_cluster_ca(conf))
                return EX_CONFIG;
        if (tls_enrol(conf, invitation, problem) < 0)
                return log_error(EXIT_FAILURE, "%s", problem);
        return EXIT_SUCCESS;
}

/* Clients. */

static int write_client(const char *name, const struct tls_bundle *bundle)
{
        char certificate[NAME_SIZE + sizeof(".crt")], key[sizeof(certificate)];
        _cleanup_(freep) char *ca = NULL;
        int r;

        (void)snprintf(certificate, sizeof(certificate), "%s.crt", name); /* both fit */
        (void)snprintf(key, sizeof(key), "%s.key", name);
        if (file_exists(certificate) || file_exists(key))
                return log_error(EX_CANTCREAT, "%s or %s exists; move them away", certificate, key);
        if (file_read("ca.crt", &ca) == 0 && strcmp(ca, bundle->ca) != 0)
                return log_error(EX_CANTCREAT, "another ca.crt exists; move it away");
        r = file_write(key, bundle->key, 0600);
        if (r == 0)
                r = file_write(certificate, bundle->certificate, 0644);
        if (r == 0 && !ca)
                r = file_write("ca.crt", bundle->ca, 0644);
        if (r < 0)
                return log_error(EX_CANTCREAT, "cannot write into this directory: %s",
                                 strerror(-r));
        printf("wrote %s, %s and ca.crt; keep a copy of %s, which you need to revoke it\n",
               certificate, key, certificate);
        return EXIT_SUCCESS;
}

/* 0 if @text is no number of days that is accepted. */
static unsigned days_of(const char *text)
{
        char *end;
        unsigned long days = strtoul(text, &end, 10);

        return *end || days > TLS_LIFETIME_DAYS ? 0 : (unsigned)days;
}

int certifying_issue(const struct conf *conf, const struct certifying_client *client)
{
        const char *name = client->name;
        const struct tls_subject subject = {
                .name = name,
                .days = client->days ? days_of(client->days) : TLS_LIFETIME_DAYS,
        };
        _cleanup_(tls_bundle_done) struct tls_bundle bundle = { 0 };
        char problem[TLS_PROBLEM_SIZE];

        if (!name_is_valid(name) || strcmp(name, "ca") == 0 || is_name_of_member(conf, name))
                return log_error(
                        EX_USAGE,
                        "--issue takes a name of letters, digits, '.', '_' and '-' that is "
                        "neither a member's nor \"ca\", not \"%s\"",
                        name);
        if (subject.days == 0)
                return log_error(EX_USAGE, "--days takes a number from 1 to %d, not \"%s\"",
                                 TLS_LIFETIME_DAYS, client->days);
        if (!uses_cluster_ca(conf))
                return EX_CONFIG;
        if (tls_authority_issue(conf, &subject, &bundle, problem) < 0)
                return log_error(EXIT_FAILURE,
                                 "%s; run this as root on a member that has the CA's key", problem);
        return write_client(name, &bundle);
}
