/* failoverd --join and failoverd --restore. */
#include "daemon/founding.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "daemon/base/entropy.h"
#include "daemon/base/journal.h"
#include "daemon/certifying.h"
#include "daemon/disk/snapshots.h"
#include "daemon/engine/joining.h"
#include "daemon/executor/ownership.h"
#include "daemon/executor/privileges.h"
#include "election/snapshot.h"
#include "system/clock.h"

enum { PIECE = 16 * 1024 };

/*
 * How far a restored cluster jumps ahead of its backup: epochs are indexes of the log, and those that
 * were granted after the backup must all lie below the first one that is granted now.
 */
#define EPOCHS_AHEAD (UINT64_C(1) << 40)
/*
 * The same backup may be restored twice: each second of the time of day begins at an index of its own.
 * No cluster writes so many entries in one. If the clock was set back, the first rule is left.
 */
#define EPOCHS_OF_A_SECOND (UINT64_C(1) << 21)

static uint64_t index_behind(uint64_t index)
{
        uint64_t by_time = clock_wall() / USEC_PER_SEC * EPOCHS_OF_A_SECOND;

        index += EPOCHS_AHEAD;
        return index > by_time ? index : by_time;
}

int founding_enter(const struct conf *conf)
{
        const char *data_dir = conf->node.data_dir;
        struct user user;
        int fd, r;

        r = user_lookup(conf->node.user, &user);
        if (r < 0)
                return log_error(r, "there is no user %s", conf->node.user);
        if (mkdir(data_dir, 0711) < 0 && errno != EEXIST)
                return log_error(-errno, "cannot create %s", data_dir);
        fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        r = fd < 0 ? -errno : ownership_of_engine(fd, conf, &user);
        if (fd >= 0)
                (void)close(fd); /* a directory: nothing is written through it */
        if (r < 0)
                return log_error(r, "cannot change the owner of %s to %s", data_dir, user.name);
        r = geteuid() == 0 ? user_become(&user) : 0;
        if (r < 0)
                return log_error(r, "cannot switch to user %s", user.name);
        return 0;
}

static int enter(const struct conf *conf, char dir[PATH_MAX])
{
        (void)snprintf(dir, PATH_MAX, "%s/raft", conf->node.data_dir);
        return founding_enter(conf);
}

void founding_print_json(bool has_changed, json_t *tokens)
{
        json_auto_t *o = json_pack("{s:b, s:O*}", "changed", has_changed, "tokens", tokens);

        (void)json_dumpf(o, stdout, JSON_COMPACT); /* the work is done in any case */
        putchar('\n');
}

/* Before there is a log: with one, and without a stage, the data would count as those of 1.2. */
static int save_stage(const struct conf *conf)
{
        int r = conf_save_stage(conf);

        return r < 0 ? log_error(r, "cannot write %s/" CONF_STAGE_FILE, conf->node.data_dir) : 0;
}

/* An invitation works once: it is used when nothing else stands in the way. */
static int join(struct conf *conf, const char *dir, const struct joining *j, const struct arguments *a)
{
        char complaint[JOINING_COMPLAINT_SIZE];
        bool needs_log = j->node != NODE_NOBODY && !(a->if_needed && wal_belongs_to(dir, (struct wal_identity){ j->cluster_id, j->node }));
        bool needs_certificate = j->invitation.name[0] && (needs_log || !a->if_needed || !certifying_is_done(conf));
        int r = needs_log ? joining_check(dir, complaint) : 0;

        /* If the files say nothing of TLS, the token shows whether the cluster has it. */
        if (r == 0 && needs_log && conf->tls.enabled == CONF_TLS_AUTO)
                conf->tls.stage = j->invitation.name[0] ? CONF_CLOSED : CONF_OPEN;
        if (r == 0 && needs_log && save_stage(conf) < 0)
                return EXIT_FAILURE;
        if (r == 0 && needs_certificate) {
                int status = certifying_enrol(conf, &j->invitation);

                if (status != EXIT_SUCCESS)
                        return status;
                if (!a->output)
                        printf("%s has its certificate\n", conf->node.name);
        }
        if (r == 0 && needs_log)
                r = joining_prepare(dir, j, complaint);
        if (r < 0) {
                (void)log_error(r, "%s", complaint);
                return EXIT_FAILURE;
        }
        if (needs_log)
                (void)joining_save_addresses(dir, &j->members); /* or the start asks the name server */
        if (a->output)
                founding_print_json(needs_log || needs_certificate, NULL);
        else if (needs_log)
                printf("%s will join the cluster when failoverd is started\n", conf->node.name);
        else if (!needs_certificate)
                printf("%s has already joined\n", conf->node.name);
        return EXIT_SUCCESS;
}

static const char *read_token(char ret[static JOINING_TOKEN_SIZE])
{
        if (!fgets(ret, JOINING_TOKEN_SIZE, stdin))
                return "";
        ret[strcspn(ret, "\r\n")] = '\0';
        return ret;
}

/*
 * After a secession, the abandoned side can have reached a higher epoch than the cluster that this node now joins,
 * and its agents would refuse every step as outdated. A node without a log holds no lease, so they may forget.
 */
static void forget_epochs(const struct conf *conf)
{
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/raft/meta", conf->node.data_dir); /* fits */
        if (access(path, F_OK) == 0 || errno != ENOENT)
                return;
        for (size_t i = 0; i < conf->n_services; i++) {
                (void)snprintf(path, sizeof(path), "%s/agents/%s/epoch", conf->node.data_dir, conf->services[i]->name);
                if (unlink(path) < 0 && errno != ENOENT)
                        (void)log_warning(-errno, "cannot remove %s", path);
        }
}

int founding_join(struct conf *conf, const struct arguments *a)
{
        char complaint[JOINING_COMPLAINT_SIZE], dir[PATH_MAX], line[JOINING_TOKEN_SIZE];
        const char *token = strcmp(a->join, "-") == 0 ? read_token(line) : a->join;
        struct joining j;
        const char *name;

        if (joining_parse(token, &j, complaint) < 0) {
                (void)log_error(0, "%s", complaint);
                return EX_USAGE;
        }
        name = j.node == NODE_NOBODY ? j.invitation.name : members_by_id(&j.members, j.node)->name;
        if (strcmp(name, conf->node.name) != 0) {
                (void)log_error(0,
                                "the token is for member \"%s\", but this node is \"%s\"; use it on %s. If this "
                                "machine is that member, write node \"%s\" { … }",
                                name, conf->node.name, name, name);
                return EX_CONFIG;
        }
        forget_epochs(conf);
        if (enter(conf, dir) < 0)
                return EXIT_FAILURE;
        return join(conf, dir, &j, a);
}

/* Restoring. */

struct restoring {
        struct snapshot_reader *reader;
        struct snapshot_head head;
        struct store *store;
};

static int read_backup(const char *path, struct snapshot_reader *reader)
{
        uint8_t bytes[PIECE];
        int fd = open(path, O_RDONLY | O_CLOEXEC), r = 0;
        ssize_t n;

        if (fd < 0)
                return log_error(-errno, "cannot open %s", path);
        while (r == 0 && (n = read(fd, bytes, sizeof(bytes))) != 0)
                r = n < 0 ? -errno : snapshot_reader_feed(reader, bytes, (size_t)n);
        (void)close(fd);
        if (r == 0 && !snapshot_reader_is_whole(reader))
                r = -EBADMSG;
        if (r == -EBADMSG)
                return log_error(r, "%s is an incomplete backup: it is damaged after byte %" PRIu64,
                                 path, snapshot_reader_offset(reader));
        return r < 0 ? log_error(r, "cannot read %s", path) : 0;
}

static int encode(void *userdata, snapshots_sink *sink, void *sink_userdata)
{
        struct restoring *r = userdata;

        return snapshot_write(&r->head, r->store, sink, sink_userdata);
}

static int verify_begin(void *userdata, struct snapshot_id id)
{
        struct snapshot_reader **reader = userdata;

        (void)id;
        snapshot_reader_free(*reader);
        *reader = snapshot_reader_new(true);
        return 0;
}

static int verify_feed(void *userdata, const uint8_t *bytes, size_t n)
{
        struct snapshot_reader **reader = userdata;

        return snapshot_reader_feed(*reader, bytes, n);
}

static int verify_end(void *userdata)
{
        struct snapshot_reader **reader = userdata;

        return snapshot_reader_is_whole(*reader) ? 0 : -EBADMSG;
}

static bool holds_lease(const struct store *s, node_id id)
{
        const struct store_lease *l;

        for (size_t i = 0; (l = store_lease_at(s, i)) != NULL; i++) {
                if (l->state != STORE_LEASE_FREE && l->holder == id)
                        return true;
        }
        return false;
}

/*
 * Who we are in the restored cluster: an id without a lease, because we would give a lease in our
 * name back at once, and its holder may be another machine, which lives; our own one if it is such,
 * else one that nobody had. NODE_NOBODY if there is none.
 */
static node_id choose_id(const struct restoring *r, const char *name)
{
        struct raft_membership m;
        struct members list = { 0 };
        const struct member *self;
        node_id second = NODE_NOBODY;

        if (snapshot_membership(&r->head, &m))
                (void)members_decode(m.context, m.n_context, &list);
        self = members_by_name(&list, name);
        if (self && !holds_lease(r->store, self->id))
                return self->id;
        for (node_id id = 1; id <= MEMBERS_MAX; id++) {
                if (holds_lease(r->store, id))
                        continue;
                if (!members_by_id(&list, id))
                        return id;
                second = id;
        }
        return second;
}

/* The one member that a restored cluster begins with. */
static struct members put_members(const struct conf *conf, node_id id, struct buffer *b)
{
        const struct conf_member *self = conf_member_by_id(conf, conf->self);
        struct member m = {
                .id = id,
                .peer = { .address = self->address, .port = self->raft_port },
                .api = { .address = self->address, .port = self->api_port },
        };
        struct members list = { .id_last = id };
        struct raft_members ids;

        (void)strncpy(m.name, self->name, NAME_SIZE - 1);
        (void)members_add(&list, &m);
        ids = members_for_raft(&list);
        raft_members_encode(&ids, b);
        members_encode(&list, b);
        return list;
}

static uint64_t new_cluster_id(const struct conf *conf)
{
        uint32_t founding = (uint32_t)entropy_number();

        return (uint64_t)wal_cluster_name(conf->cluster_id) << 32 | founding;
}

/* Who was master goes on to count as one for a whole TTL: what is restored starts with full leases. */
static int found(const struct conf *conf, const char *dir, struct restoring *r)
{
        struct snapshot_reader *verified = NULL;
        struct snapshots_reader verify = { verify_begin, verify_feed, verify_end, &verified };
        struct buffer members = { 0 };
        struct wal_complaint complaint = { 0 };
        struct wal_founding founding = {
                .identity = { .cluster_id = new_cluster_id(conf),
                              .node = choose_id(r, conf->node.name) },
                .snapshot_index = index_behind(r->head.index),
                .snapshot_term = r->head.term + 1,
        };
        struct members list;
        int result;

        if (founding.identity.node == NODE_NOBODY)
                return log_error(-EINVAL,
                                 "all %d possible members hold a lease in the backup",
                                 MEMBERS_MAX);
        list = put_members(conf, founding.identity.node, &members);
        r->head = (struct snapshot_head){ .cluster_id = founding.identity.cluster_id,
                                          .index = founding.snapshot_index,
                                          .term = founding.snapshot_term,
                                          .members_index = founding.snapshot_index,
                                          .members = members.bytes,
                                          .n_members = members.n };
        result = snapshots_found(dir, &founding, encode, r, &verify, &complaint);
        if (result == 0)
                (void)joining_save_addresses(dir, &list); /* or the start asks the name server */
        snapshot_reader_free(verified);
        buffer_done(&members);
        return result < 0 ? log_error(result, "%s", complaint.text) : 0;
}

static int restore(const struct conf *conf, const char *backup, struct restoring *r)
{
        char dir[PATH_MAX];
        int result;

        result = read_backup(backup, r->reader);
        if (result < 0)
                return result;
        r->head = *snapshot_reader_head(r->reader);
        if (wal_cluster_name(r->head.cluster_id) != wal_cluster_name(conf->cluster_id))
                return log_error(-EINVAL, "%s is a backup of a different cluster, not of \"%s\"", backup,
                                 conf->cluster.name);
        r->store = snapshot_reader_take(r->reader, INSTANT_NEVER);
        if (!r->store)
                return log_error(-EBADMSG, "%s is not a backup of a store", backup);
        result = enter(conf, dir);
        if (result == 0 && conf->tls.is_stage_new)
                result = save_stage(conf);
        return result < 0 ? result : found(conf, dir, r);
}

int founding_restore(const struct conf *conf, const char *backup)
{
        struct restoring r = { .reader = snapshot_reader_new(true) };
        int result = restore(conf, backup, &r);

        if (result == 0)
                printf("restored as the only member of \"%s\"; start failoverd, then add the "
                       "others with failoverctl member add\n"
                       "Keep the old members off until their data directories are moved away: this cluster cannot stop them.\n",
                       conf->cluster.name);
        store_free(r.store);
        snapshot_reader_free(r.reader);
        return result < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
