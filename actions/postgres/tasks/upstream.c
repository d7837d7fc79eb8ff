/*
 * The leader of a standby cluster compares itself with its upstream, and keeps its slot there. It repairs nothing else:
 * after a disaster, what it has beyond the upstream may be the only copy. After the promotion, each master looks out for
 * the former upstream: see work-depose.c.
 */
#include "actions/postgres/server.h"
#include "actions/postgres/tasks/tasks.h"

static bool has_server_to_follow(const struct agent *a)
{
        return a->server->view.leads && a->settings.own->upstream[0] != '\0';
}

static bool has_former_upstream(const struct agent *a)
{
        const struct view *v = &a->server->view;

        return v->known && !v->in_recovery && a->settings.own->upstream[0] != '\0';
}

const char *upstream_trouble(const struct agent *a)
{
        const struct view *v = &a->server->view;

        if (has_former_upstream(a))
                return a->server->upstream.rival;
        if (!has_server_to_follow(a))
                return v->leads && !v->has_archive
                               ? "it has neither an upstream nor a restore_command"
                               : "";
        if (a->server->upstream.trouble[0] != '\0')
                return a->server->upstream.trouble;
        return v->streaming ? "" : "it does not stream from the upstream";
}

static void watch(struct agent *a, struct task *t)
{
        if (!a->server->upstream.may_have_changed || !a->server->view.leads || !a->hold.armed ||
            !task_may_start(a, t->kind))
                return;
        a->server->upstream.may_have_changed = false;
        task_reset(a, t->kind);
        step_begin_own(a, &step_lead, &upstream_member);
}

static bool is_due(const struct agent *a)
{
        return has_server_to_follow(a) && a->hold.armed;
}

static void prepare(struct agent *a, struct work_order *order, struct details *details)
{
        const struct view *v = &a->server->view;

        order->has_primary = true;
        order->primary = upstream_member;
        details->timeline = v->timeline;
        details->lsn = v->replayed;
        details->stuck = !v->streaming;
}

static void on_done(struct agent *a, struct task *t, const struct work_result *result)
{
        (void)t;
        agent_warn(a, a->server->upstream.trouble, result->ok ? "" : result->error);
        status_send(a, false);
}

static void forget(struct agent *a)
{
        a->server->upstream.trouble[0] = '\0';
}

const struct task_kind upstream_task = {
        .job = work_check_source,
        .interval = 5 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .watch = watch,
        .is_due = is_due,
        .prepare = prepare,
        .on_done = on_done,
        .forget = forget,
};

/*
 * A former upstream that has stopped no longer answers. The warning stays, since the operator must still deal
 * with it.
 */
static void on_deposed(struct agent *a, struct task *t, const struct work_result *result)
{
        const struct findings *found = result->found;

        (void)t;
        if (found->has_rival)
                agent_warn(a, a->server->upstream.rival, found->doubt);
        else if (result->ok)
                a->server->upstream.rival[0] = '\0';
        status_send(a, false);
}

static void forget_rival(struct agent *a)
{
        a->server->upstream.rival[0] = '\0';
}

const struct task_kind depose_task = {
        .job = work_depose,
        .interval = 2 * USEC_PER_SEC,
        .limit = 30 * USEC_PER_SEC,
        .is_due = has_former_upstream,
        .prepare = prepare,
        .on_done = on_deposed,
        .forget = forget_rival,
};
