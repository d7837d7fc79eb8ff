/*
 * The engine's part in fencing: the policy for the core, the executor's tests of the devices, and
 * whether a device is believed (rule F7). One key below STORE_SYSTEM_DIRECTORY is a format; to
 * members that do not know it, it is a key like any other.
 *
 *      wrong-devices/MEMBER/TESTER     1       the device has told TESTER that MEMBER is off while it ran
 */
#include <assert.h>
#include <string.h>

#include "daemon/engine/internal.h"
#include "election/base/words.h"
#include "system/clock.h"
#include "system/link.h"

/* A message may still be on its way when its sender loses the power. */
#define STRAGGLERS USEC_PER_SEC

enum { PATH_SIZE = sizeof(STORE_SYSTEM_DIRECTORY) + 2 * (size_t)NAME_SIZE + 32 };

void engine_fence_configure(const struct conf *conf, const struct conf_service *s,
                            struct node_service_config *ret)
{
        static const enum fencing_when whens[] = { [CONF_FENCING_UNVERIFIED] = FENCING_UNVERIFIED,
                                                   [CONF_FENCING_ALWAYS] = FENCING_ALWAYS,
                                                   [CONF_FENCING_OFF] = FENCING_OFF };
        struct fencing_policy *p = &ret->failover.options.fencing;

        p->when = whens[s->fencing];
        p->waits = s->on_fence_failure == CONF_FENCE_WAIT;
        for (size_t i = 0; p->when != FENCING_OFF && i < conf->n_fences; i++) {
                words_print(ret->fenceable[ret->n_fenceable++], NAME_SIZE, "%s",
                            conf->fences[i]->name);
                if (conf->fences[i]->timeout > p->timeout)
                        p->timeout = conf->fences[i]->timeout;
        }
}

static struct instant instant_at(const json_t *test, const char *key)
{
        struct instant at = INSTANT_NEVER;

        (void)message_get_u64(test, key, &at.usec); /* or it is long ago */
        return at;
}

static void print_path(const struct conf_member *m, const char *tester, char ret[static PATH_SIZE])
{
        words_print(ret, PATH_SIZE, STORE_SYSTEM_DIRECTORY "/wrong-devices/%s/%s", m->name, tester);
}

static bool is_recorded(const struct engine *e, const struct conf_member *m, const char *tester)
{
        const struct store_node *key;
        char path[PATH_SIZE];

        print_path(m, tester, path);
        return store_get(node_store(e->node), path, &key) == STORE_OK;
}

static bool has_fence_block(const struct conf *conf, const struct conf_member *m)
{
        for (size_t i = 0; i < conf->n_fences; i++)
                if (strcmp(conf->fences[i]->name, m->name) == 0)
                        return true;
        return false;
}

/* Only a machine that is heard can show its device to be right or wrong. */
static enum engine_device_verdict judge(const struct engine *e, const struct conf_member *m)
{
        const json_t *test = json_object_get(e->vitals.fences, m->name);
        const char *state = message_get_string(test, "state");
        struct instant at = instant_at(test, "at");

        if (!has_fence_block(e->conf, m) || (state && strcmp(state, "on") == 0 &&
                                             node_ran_through(e->node, m->id, clock_now(), at)))
                return ENGINE_DEVICE_RIGHT;
        if (state && strcmp(state, "off") == 0 &&
            node_ran_through(e->node, m->id, instant_at(test, "began"),
                             instant_after(at, STRAGGLERS)))
                return ENGINE_DEVICE_WRONG;
        return e->fencing.verdicts[m->id];
}

bool engine_fence_has_misled(const struct engine *e, const struct conf_member *m,
                             const struct conf_member *tester)
{
        enum engine_device_verdict own = judge(e, m);

        if (tester->id == e->conf->self && own != ENGINE_DEVICE_UNJUDGED)
                return own == ENGINE_DEVICE_WRONG;
        /* The store may be unwritable, and earlier versions write no key. */
        return is_recorded(e, m, tester->name) ||
               (tester->id != e->conf->self && engine_is_up(e, tester->id) &&
                node_faults_of(e->node, tester->id)->devices[m->id].state == NODE_DEVICE_WRONG);
}

static void on_recorded(void *userdata, const struct node_effect *answer)
{
        (void)answer; /* the next look shows whether it was written */
        ((struct engine *)userdata)->fencing.is_writing = false;
}

static void record(struct engine *e, const struct conf_member *m)
{
        enum engine_device_verdict verdict = e->fencing.verdicts[m->id];
        bool is_wrong = verdict == ENGINE_DEVICE_WRONG;
        char path[PATH_SIZE];
        const struct store_key_command command = { .action = is_wrong ? STORE_SET : STORE_DELETE,
                                                   .path = path,
                                                   .value = is_wrong ? "1" : NULL,
                                                   .system = true };

        if (e->fencing.is_writing || verdict == ENGINE_DEVICE_UNJUDGED ||
            is_wrong == is_recorded(e, m, e->conf->node.name))
                return;
        print_path(m, e->conf->node.name, path);
        e->fencing.is_writing = true;
        if (engine_write(e, &command, on_recorded, e) == 0)
                e->fencing.is_writing = false;
}

void engine_fence_look(struct engine *e)
{
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];

                e->fencing.verdicts[m->id] = judge(e, m);
                record(e, m);
        }
}

void engine_fence_step_begun(struct engine *e, const struct node_effect *effect)
{
        if (effect->type != NODE_RUN || effect->run.step != FAILOVER_STEP_POWER_OFF)
                return;
        assert(effect->run.peer != e->conf->self);
        e->fencing.attempts[effect->service] = effect->run;
}

void engine_fence_step_ended(const struct engine *e, struct node_event *event)
{
        const struct node_run *attempt = &e->fencing.attempts[event->service];
        const struct conf_member *victim = conf_member_by_id(e->conf, attempt->peer);

        if (event->type != NODE_HANDS_DONE || !event->ok || event->id != attempt->id || !victim)
                return;
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                if (!engine_fence_has_misled(e, victim, e->conf->cluster.members[i]))
                        continue;
                event->ok = false;
                event->text = "its fence device is not believed, because it has reported the "
                              "running machine as off";
        }
}

static enum node_device_state state_of(const struct engine *e, const struct conf_member *m,
                                       const json_t *test)
{
        const char *state = message_get_string(test, "state");
        const struct conf_member *self = conf_member_by_id(e->conf, e->conf->self);

        if (!state)
                return NODE_DEVICE_NONE;
        if (self && engine_fence_has_misled(e, m, self))
                return NODE_DEVICE_WRONG;
        if (instant_reached(instant_at(test, "until"), clock_now()))
                return NODE_DEVICE_MISSING;
        if (strcmp(state, "off") == 0)
                return NODE_DEVICE_OFF;
        if (strcmp(state, "on") == 0)
                return NODE_DEVICE_ON;
        return strcmp(state, "failed") == 0 ? NODE_DEVICE_FAILED : NODE_DEVICE_PENDING;
}

void engine_fence_tests(const struct engine *e, struct node_faults *ret)
{
        for (size_t i = 0; i < e->conf->cluster.n_members; i++) {
                const struct conf_member *m = e->conf->cluster.members[i];
                const json_t *test = json_object_get(e->vitals.fences, m->name);
                const char *text = message_get_string(test, "text");
                struct node_device *d = &ret->devices[m->id];

                if (!test || m->id == e->conf->self)
                        continue;
                d->state = state_of(e, m, test);
                d->age = instant_until(clock_now(), instant_at(test, "at"));
                words_print(d->text, sizeof(d->text), "%s", text ? text : "");
        }
}
