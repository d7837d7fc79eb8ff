/* The public face: loading, releasing, and looking things up. */
#include "conf/conf.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "conf/internal.h"
#include "conf/options.h"
#include "election/base/crc32c.h"
#include "election/base/memory.h"

static int read_files(const struct conf_files *files, const struct loading *l)
{
        struct file_reader reader = { .conf = l->conf,
                                      .places = l->places,
                                      .complaint = l->complaint };
        _cleanup_(buffer_done)
        struct buffer text = { 0 };
        int r;

        for (size_t i = 0; i < files->n; i++) {
                buffer_clear(&text);
                r = source_read(files->paths[i], l->conf, &text, l->complaint);
                if (r == 0)
                        r = file_reader_read(&reader, files->paths[i], &text);
                if (r < 0)
                        return r;
        }
        return 0;
}

#define NOT_READ "its name does not end in .conf"

static void warn_of_skipped(struct conf *conf, const struct conf_files *files)
{
        for (size_t i = 0; i < files->n_skipped; i++)
                conf_warn(conf, files->skipped[i], 0,
                          "this file is not read: " NOT_READ "; rename it, or move it elsewhere");
}

static bool has_holder(const struct conf_cluster *cluster)
{
        for (size_t i = 0; i < cluster->n_members; i++) {
                if (cluster->members[i]->role == CONF_MEMBER)
                        return true;
        }
        return false;
}

/* What is needed before anything can be completed or checked. */
static int check_blocks(const struct loading *l, const struct conf_files *files)
{
        const struct conf *conf = l->conf;
        char skipped[CONF_PATH_SIZE + 64] = "";

        if (files->n_skipped > 0)
                (void)snprintf(skipped, sizeof(skipped), "; %s is not read: " NOT_READ, /* may be cut */
                               files->skipped[0]);
        if (!conf->node.name)
                return complain(l->complaint, files->paths[0], 0,
                                "there is no node block; write node \"NAME\" { } with the name of "
                                "this machine%s",
                                skipped);
        if (!conf->cluster.name)
                return complain(l->complaint, files->paths[0], 0,
                                "there is no cluster block; write cluster \"NAME\" { } with a "
                                "member \"NAME\" { address = ... } for each machine%s",
                                skipped);
        if (!has_holder(&conf->cluster))
                return REFUSE(l, &conf->cluster, NULL,
                              "cluster \"%s\" has no member that may hold a service; write a "
                              "member \"NAME\" { address = ... } for each machine",
                              conf->cluster.name);
        return 0;
}

/* A block is looked at behind those in it. */
static int check_block(const struct conf_section *section, void *block, void *userdata)
{
        int r;

        r = conf_each_inner(section, block, check_block, userdata);
        return r == 0 && section->check ? section->check(userdata, block) : r;
}

static int load(struct loading *l, const struct conf_files *files)
{
        int r;

        r = read_files(files, l);
        if (r == 0)
                r = check_blocks(l, files);
        if (r == 0)
                warn_of_skipped(l->conf, files);
        if (r == 0)
                r = conf_complete(l);
        return r < 0 ? r : conf_each_inner(NULL, l->conf, check_block, l);
}

static int load_files(const struct conf_files *files, bool examines_host, struct conf **ret,
                      struct conf_complaint *ret_complaint)
{
        _cleanup_(conf_freep)
        struct conf *conf = must_alloc(1, sizeof(*conf));
        struct places places = { 0 };
        struct loading loading = { .conf = conf, .places = &places, .complaint = ret_complaint,
                                   .examines_host = examines_host };
        int r = load(&loading, files);

        places_done(&places);
        if (r < 0)
                return r;

        *ret = TAKE_PTR(conf);
        return 0;
}

int conf_read_files(const struct conf_files *files, struct conf **ret,
                    struct conf_complaint *ret_complaint)
{
        return load_files(files, false, ret, ret_complaint);
}

static int load_path(const char *path, const struct conf_candidate *candidate, bool examines_host,
                     struct conf **ret, struct conf_complaint *ret_complaint)
{
        struct conf_files files = { 0 };
        int r;

        r = conf_files_find(path, &files, ret_complaint);
        if (r == 0 && candidate)
                r = conf_files_place(&files, candidate, ret_complaint);
        if (r == 0)
                r = load_files(&files, examines_host, ret, ret_complaint);
        conf_files_done(&files);
        return r;
}

int conf_load_with(const char *path, const struct conf_candidate *candidate, struct conf **ret,
                   struct conf_complaint *ret_complaint)
{
        return load_path(path, candidate, true, ret, ret_complaint);
}

int conf_load(const char *path, struct conf **ret, struct conf_complaint *ret_complaint)
{
        return load_path(path, NULL, true, ret, ret_complaint);
}

int conf_read(const char *path, struct conf **ret, struct conf_complaint *ret_complaint)
{
        return load_path(path, NULL, false, ret, ret_complaint);
}

static int free_block(const struct conf_section *section, void *block, void *userdata)
{
        (void)conf_each_inner(section, block, free_block, userdata); /* which cannot fail */
        for (const struct conf_option *o = NULL; (o = conf_option_next(section, o));) {
                if (o->type->release)
                        o->type->release(conf_option_field(o, block));
        }
        if (section->is_titled)
                free(*(char **)block);
        if (section->size > 0)
                free(block);
        return 0;
}

void conf_free(struct conf *conf)
{
        if (!conf)
                return;
        (void)conf_each_inner(NULL, conf, free_block, NULL); /* as above */
        free(conf->warnings);
        free(conf);
}

/* Looking things up */

struct user_visit {
        void (*function)(const char *name, void *userdata);
        void *userdata;
};

static int visit_users(const struct conf_section *section, void *block, void *userdata)
{
        const struct conf_option *o = conf_option_find(section->name, "user");
        const struct user_visit *v = userdata;

        if (o && o->type == &type_name) /* etcd's is no user of this machine */
                v->function(*(char **)conf_option_field(o, block), v->userdata);
        return conf_each_inner(section, block, visit_users, userdata);
}

void conf_each_user(const struct conf *conf, void (*function)(const char *name, void *userdata), void *userdata)
{
        (void)conf_each_inner(NULL, conf, visit_users, &(struct user_visit){ function, userdata }); /* cannot fail */
}

const struct conf_member *conf_member_by_name(const struct conf *conf, const char *name)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                if (strcmp(conf->cluster.members[i]->name, name) == 0)
                        return conf->cluster.members[i];
        }
        return NULL;
}

const struct conf_member *conf_member_by_id(const struct conf *conf, node_id id)
{
        for (size_t i = 0; i < conf->cluster.n_members; i++) {
                if (conf->cluster.members[i]->id == id)
                        return conf->cluster.members[i];
        }
        return NULL;
}

node_id conf_member_id(const struct conf *conf, const char *name)
{
        const struct conf_member *m = conf_member_by_name(conf, name);

        return m ? m->id : NODE_NOBODY;
}

const struct conf_service *conf_service_by_name(const struct conf *conf, const char *name)
{
        for (size_t i = 0; i < conf->n_services; i++) {
                if (strcmp(conf->services[i]->name, name) == 0)
                        return conf->services[i];
        }
        return NULL;
}

const struct conf_postgres *conf_service_postgres(const struct conf_service *service)
{
        const struct conf_database *d = service->database;

        return d && strcmp(d->kind, "postgres") == 0 ? (const struct conf_postgres *)d : NULL;
}

bool conf_service_has_member(const struct conf_service *service, node_id id)
{
        for (size_t i = 0; i < service->n_members; i++) {
                if (service->members[i] == id)
                        return true;
        }
        return false;
}

/* Members compare the result with each other, so the formula is a format. */
uint64_t conf_service_vips_digest(const struct conf_service *service)
{
        uint64_t digest = 1;

        for (size_t i = 0; i < service->n_vips; i++) {
                const struct address *a = &service->vips[i]->address;
                uint64_t crc = a->family == AF_INET ? crc32c(0, &a->v4, sizeof(a->v4))
                                                    : crc32c(0, &a->v6, sizeof(a->v6));

                /* A CRC is linear, so plain sums for neighboring addresses could be equal. */
                digest += (crc * crc) >> 8;
        }
        return digest;
}
