/* Catches up with the cluster's changes, describes the files, and tries the proposal. */
#include <string.h>

#include "conf/edit.h"
#include "daemon/executor/member-list.h"
#include "daemon/executor/sharing/sharing.h"
#include "election/base/words.h"
#include "system/json.h"

struct job {
        const char *path;
        const struct conf *running;
        const json_t *changes; /* the oldest first */
        int64_t version; /* of the files */
        struct conf_draft *draft;
        json_t *files; /* see conf_draft_describe() */
        char why[CONF_WHY_SIZE];
};

#define FAIL(j, ...) (words_print((j)->why, sizeof((j)->why), __VA_ARGS__), false)

static bool read_files(struct job *j)
{
        conf_draft_free(j->draft);
        json_decref(TAKE_PTR(j->files));
        j->draft = conf_draft_new();
        if (conf_draft_read(j->draft, j->path) < 0)
                return FAIL(j, "%s", conf_draft_why(j->draft));
        j->files = conf_draft_describe(j->draft);
        return true;
}

static bool edit(struct job *j, const json_t *edits)
{
        struct conf_complaint c;

        if (conf_draft_edit(j->draft, edits) < 0)
                return FAIL(j, "%s", conf_draft_why(j->draft));
        if (member_names_resolve(conf_draft_after(j->draft), NAMES_FOR_DAEMON, j->running, &c) < 0)
                return FAIL(j, "%s", c.text);
        return true;
}

/* Never NULL. */
static const json_t *written(const struct job *j, const char *name)
{
        const json_t *value = json_object_get(value_at(j->files, "options"), name);

        return value ? value : json_null();
}

static const char *shown(const json_t *value)
{
        return json_is_string(value) ? json_string_value(value) : "the default";
}

/* Whether the operator has seen this value being replaced by @change: here, or elsewhere if we were away. */
static bool replaces(const struct job *j, const json_t *change, const char *name)
{
        json_t *before = json_object_get(value_at(change, "before"), name), *value;
        const json_t *own = json_object_get(before, j->running->node.name);
        const char *node;

        if (own)
                return json_equal(own, written(j, name));
        json_object_foreach(before, node, value)
                if (json_equal(value, written(j, name)))
                        return true;
        return false;
}

static bool has_block_of(const struct job *j, const char *name)
{
        const char *dot = strrchr(name, '.');

        return dot && value_of_key(value_at(j->files, "blocks"), name, (size_t)(dot - name));
}

/* Whether the files have a value for @name that none of the missed changes has written or replaced. */
static bool is_edited_by_hand(const struct job *j, const char *name)
{
        const json_t *change;
        size_t i;

        json_array_foreach(j->changes, i, change)
                if (integer_at(change, "version") > j->version &&
                    (json_equal(json_object_get(value_at(change, "edits"), name),
                                written(j, name)) ||
                     replaces(j, change, name)))
                        return false;
        return has_block_of(j, name);
}

/* A new object: the last value of each option in the changes that the files lack. */
static json_t *missed_edits(const struct job *j)
{
        json_t *edits = json_object();
        const json_t *change;
        size_t i;

        json_array_foreach(j->changes, i, change)
                if (integer_at(change, "version") > j->version)
                        (void)json_object_update(edits, value_at(change, "edits"));
        return edits;
}

static bool changes_timing(const struct conf_draft *d)
{
        const struct conf_cluster *a = &conf_draft_before(d)->cluster;
        const struct conf_cluster *b = &conf_draft_after(d)->cluster;

        return a->profile != b->profile || a->heartbeat != b->heartbeat ||
               a->election_timeout != b->election_timeout;
}

/* The version is noted last: after a crash, the same edits are made again, and change nothing. */
static bool catch_up(struct job *j, const json_t *current, struct sharing_result *ret)
{
        json_auto_t *edits = missed_edits(j);
        int64_t version = integer_at(current, "version");
        const char *name;
        json_t *value;
        int r;

        if (j->version > 0 && j->version < integer_at(current, "forgotten"))
                return FAIL(j,
                            "it has missed more changes than are kept; compare its files with "
                            "another node's, and remove %s.version",
                            j->path);
        json_object_foreach(edits, name, value)
                if (is_edited_by_hand(j, name))
                        return FAIL(j, "%s is to be %s, but was changed to %s by hand", name,
                                    shown(value), shown(written(j, name)));
        if (!edit(j, edits))
                return false;
        if (conf_draft_write(j->draft) < 0)
                return FAIL(j, "%s", conf_draft_why(j->draft));
        ret->changes_timing = changes_timing(j->draft);
        r = conf_version_write(j->path, version);
        ret->has_written = r == 0;
        return r == 0 || FAIL(j, "cannot write %s.version: %s", j->path, strerror(-r));
}

/* The name of an option that has its value from before its last change again, or NULL. Members have their own list. */
static const char *find_reverted(const struct job *j)
{
        json_auto_t *seen = json_object();
        const char *name;
        json_t *value;

        for (size_t i = json_array_size(j->changes); i-- > 0;) {
                const json_t *change = json_array_get(j->changes, i);

                json_object_foreach(value_at(change, "edits"), name, value)
                        if (!json_object_get(seen, name) && has_block_of(j, name) &&
                            strncmp(name, "member.", strlen("member.")) != 0 &&
                            !json_equal(value, written(j, name)) && replaces(j, change, name))
                                return name;
                (void)json_object_update(seen, value_at(change, "edits"));
        }
        return NULL;
}

/* Whether a reload would bring more into effect than the change. The members follow the cluster's own list. */
static bool has_unloaded_edits(const struct job *j)
{
        _cleanup_(conf_changes_done) struct conf_changes changes = { 0 };
        const struct conf_cluster *cluster = &j->running->cluster;
        struct conf *files = conf_draft_before(j->draft);
        struct conf_member members[MEMBERS_MAX];

        for (size_t i = 0; i < cluster->n_members; i++)
                members[i] = *cluster->members[i];
        conf_adopt(files, members, cluster->n_members);
        if (conf_compare(j->running, files, &changes) < 0)
                return true;
        for (size_t i = 0; i < changes.n; i++)
                if (changes.list[i].is_taken)
                        return true;
        return false;
}

/* A new array of the full names of the safeguards that the edits turn off. */
static json_t *turned_off(const struct conf_draft *d)
{
        const struct conf *before = conf_draft_before(d), *after = conf_draft_after(d);
        json_t *names = json_array();

        for (size_t i = 0; i < before->n_services; i++) {
                const struct conf_service *a = before->services[i], *b = after->services[i];

                if (a->gate != CONF_GATE_OFF && b->gate == CONF_GATE_OFF)
                        (void)json_array_append_new(names,
                                                    json_sprintf("service.%s.gate", a->name));
                if (a->fencing != CONF_FENCING_OFF && b->fencing == CONF_FENCING_OFF)
                        (void)json_array_append_new(names,
                                                    json_sprintf("service.%s.fencing", a->name));
        }
        return names;
}

static unsigned standbys_needed(const struct conf_service *s)
{
        return s->replication == CONF_STRICT ? s->sync_standbys.number : 0;
}

/* A new object: for each service that could not commit with as few standbys as before, how many it needs. */
static json_t *raised_needs(const struct conf_draft *d)
{
        const struct conf *before = conf_draft_before(d), *after = conf_draft_after(d);
        json_t *needs = json_object();

        for (size_t i = 0; i < before->n_services; i++) {
                unsigned n = standbys_needed(after->services[i]);

                if (n > standbys_needed(before->services[i]))
                        (void)json_object_set_new(needs, after->services[i]->name, json_integer(n));
        }
        return needs;
}

/* A node that is stuck tries what it has missed too, because it will apply both together. */
static bool passes(struct job *j, const json_t *proposed)
{
        json_auto_t *edits = missed_edits(j);

        (void)json_object_update(edits, value_at(proposed, "edits"));
        if (!read_files(j) || !edit(j, edits))
                return false;
        return conf_draft_try(j->draft) == 0 || FAIL(j, "%s", conf_draft_why(j->draft));
}

static json_t *try_proposal(struct job *j, const json_t *proposed)
{
        json_int_t id = integer_at(proposed, "id");

        if (json_object_size(value_at(proposed, "edits")) == 0) /* it only asks for the reports */
                return json_pack("{s:I}", "id", id);
        if (!passes(j, proposed))
                return json_pack("{s:I, s:o}", "id", id, "error",
                                 string_of_bytes(j->why, strlen(j->why)));
        return json_pack("{s:I, s:o, s:o, s:b}", "id", id, "turns_off", turned_off(j->draft),
                         "needs_standbys", raised_needs(j->draft), "unloaded",
                         has_unloaded_edits(j));
}

static void note_timing(const struct conf_draft *d, struct sharing_result *ret)
{
        const struct conf_cluster *c = &conf_draft_before(d)->cluster;

        ret->profile = c->profile;
        ret->heartbeat = c->heartbeat;
        ret->election_timeout = c->election_timeout;
}

static json_t *work(struct job *j, const json_t *request, struct sharing_result *ret)
{
        const json_t *current = value_at(request, "current"),
                     *proposed = value_at(request, "proposed");
        bool is_behind = j->version < integer_at(current, "version"), is_read = read_files(j);
        json_t *report = json_pack("{s:I}", "version", (json_int_t)j->version);

        if (is_read)
                note_timing(j->draft, ret);
        if (is_read && is_behind && catch_up(j, current, ret))
                return report;
        if (is_behind)
                (void)json_object_set_new(report, "error", string_of_bytes(j->why, strlen(j->why)));
        else if (is_read)
                (void)json_object_set_new(report, "reverted", json_string(find_reverted(j)));
        if (proposed)
                (void)json_object_set_new(report, "trial", try_proposal(j, proposed));
        (void)json_object_update(report, j->files); /* as the trial has read them, if at all */
        return report;
}

void sharing_job(const char *path, const struct conf *running, const json_t *request,
                 struct sharing_result *ret)
{
        struct job j = { .path = path,
                         .running = running,
                         .changes = value_at(request, "current.changes"),
                         .version = conf_version_read(path) };
        json_auto_t *report = work(&j, request, ret);
        size_t n = json_dumpb(report, ret->report, sizeof(ret->report) - 1, JSON_COMPACT);

        if (n >= sizeof(ret->report))
                words_print(ret->report, sizeof(ret->report),
                            "{\"error\":\"its files have too many options\"}");
        conf_draft_free(j.draft);
        json_decref(j.files);
}
