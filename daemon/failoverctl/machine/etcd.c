/* preflight tries each endpoint of etcd as the engine would, but changes nothing there. */
#include "daemon/etcd/etcd.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/failoverctl/ctl.h"
#include "daemon/problems/problems.h"
#include "daemon/tls/tls.h"
#include "election/base/etcd-head.h"
#include "election/base/words.h"

__attribute__((format(printf, 3, 4))) static void find(json_t *findings, const char *verdict,
                                                       const char *format, ...)
{
        char text[3 * ETCD_TEXT_SIZE];
        va_list args;

        va_start(args, format);
        words_vprint(text, sizeof(text), format, args);
        va_end(args);
        (void)json_array_append_new(findings, json_pack("{s:s, s:s, s:s}", "verdict", verdict,
                                                        "text", text, "run", ""));
}

static void check_files(const struct conf *conf, json_t *findings)
{
        const struct conf_etcd *e = &conf->etcd;
        const char *const paths[] = { e->ca_file, e->cert_file, e->key_file, e->passfile };
        char closed[CONF_PATH_SIZE], expiry[TLS_PROBLEM_SIZE];

        for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
                if (paths[i][0] && conf_file_is_closed(paths[i], S_IROTH, conf->node.user, closed))
                        find(findings, "missing",
                             "etcd: user %s cannot read %s; check the owner and mode of %s",
                             conf->node.user, paths[i], closed);
        if (e->cert_file[0] && tls_file_expiry_is_near("etcd's client", e->cert_file, expiry))
                find(findings, "warn", "%s; " PROBLEM_ETCD_CERTIFICATE_ADVICE, expiry);
}

/* etcd checks rights and space for both branches of a transaction, whichever of them runs. */
static bool try_endpoint(struct etcd_client *client, struct etcd_answer *ret,
                         struct etcd_trouble *ret_trouble)
{
        struct etcd_transaction t = {
                .expected = { .key = ETCD_KEY_HEAD, .revision = ETCD_REVISION_IMPOSSIBLE },
                .failure = { .list = { { .action = ETCD_GET, .key = ETCD_KEY_HEAD },
                                       { .action = ETCD_GET, .key = "log/", .end = "log/0" } },
                             .n = 2 },
        };

        etcd_client_run(client, &t, ret, ret_trouble);
        if (ret->outcome != ETCD_CONFLICT)
                return false;
        t.success = (struct etcd_branch){ .list = { { .action = ETCD_PUT, .key = ETCD_KEY_HEAD } },
                                          .n = 1 };
        etcd_client_run(client, &t, ret, ret_trouble);
        return ret->outcome == ETCD_CONFLICT;
}

static bool has_never_started(const struct conf *conf)
{
        char log[PATH_MAX];

        words_print(log, sizeof(log), "%s/raft", conf->node.data_dir);
        return access(log, F_OK) < 0 && errno == ENOENT;
}

/* The upper half of a cluster's id comes from its name, and the rest from its first members. */
static void check_owner(const struct conf *conf, const struct etcd_answer *answer, json_t *findings)
{
        struct etcd_head head;

        if (answer->n_pairs == 0 ||
            etcd_head_decode(answer->pairs[0].value, answer->pairs[0].n, &head) < 0)
                return;
        if (head.cluster_id >> 32 != conf->cluster_id >> 32)
                find(findings, "missing",
                     "etcd: the keys below %s belong to another cluster; give each cluster its own prefix",
                     conf->etcd.prefix);
        else if (has_never_started(conf))
                find(findings, "warn",
                     "etcd has a cluster of this name already, below %s; unless this node is "
                     "joining it, choose another name or prefix",
                     conf->etcd.prefix);
}

static void check_space(const struct conf_etcd *conf, const char *endpoint, json_t *findings)
{
        json_t *measured = etcd_measure(conf, endpoint, NULL);
        json_t *problems = problems_of_etcd_space(measured), *problem;
        char size[32], quota[32];
        size_t i;

        json_array_foreach(problems, i, problem)
                find(findings, "warn", "%s; %s", text_at(problem, "text"),
                     text_at(problem, "advice"));
        if (!measured)
                find(findings, "warn",
                     "etcd: %s/metrics does not tell how full etcd is; monitor that yourself",
                     endpoint);
        else if (json_array_size(problems) == 0 &&
                 json_is_false(json_object_get(measured, "compacted")))
                find(findings, "warn",
                     "etcd has not been compacted yet; unless it is new, " PROBLEM_COMPACTION_ADVICE);
        else if (json_array_size(problems) == 0)
                find(findings, "ok", "etcd uses %s of %s",
                     ctl_print_bytes((uint64_t)integer_at(measured, "size"), size),
                     ctl_print_bytes((uint64_t)integer_at(measured, "quota"), quota));
        json_decref(problems);
        json_decref(measured);
}

void ctl_check_etcd(const struct conf *conf, json_t *findings)
{
        const struct conf_etcd *etcd = &conf->etcd;
        const char *first = NULL; /* that works */
        uint64_t place = 0;

        check_files(conf, findings);
        for (size_t i = 0; i < conf_etcd_count_endpoints(etcd); i++) {
                struct etcd_client *client = etcd_client_new(etcd, i);
                struct etcd_trouble trouble;
                struct etcd_answer answer;

                if (!try_endpoint(client, &answer, &trouble)) {
                        find(findings, "missing", "etcd: %s; %s", trouble.text, trouble.advice);
                } else if (first && answer.place != place) {
                        find(findings, "missing",
                             "etcd: %s and %s belong to different clusters; list the members of "
                             "one",
                             first, etcd->endpoints[i]);
                } else {
                        find(findings, "ok", "etcd at %s allows reads and writes below %s",
                             etcd->endpoints[i], etcd->prefix);
                        if (!first)
                                check_owner(conf, &answer, findings);
                        first = first ? first : etcd->endpoints[i];
                        place = answer.place;
                }
                etcd_client_free(client);
        }
        if (first)
                check_space(etcd, first, findings);
}
