/* The loop that compares what the cloud says with what the lease says. It acts on states, never on events. */
#include <unistd.h>

#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"
#include "system/clock.h"
#include "system/link.h"
#include "system/timer.h"

#define STATUS_INTERVAL USEC_PER_SEC /* the executor replaces who falls silent */

enum { READ_BACKS = 4 }; /* reads may lag behind a move: so many more, before it is made again */

struct reconciler {
        struct cloud *cloud;
        struct link *link;
        struct timer *pulse;
        uint64_t release_id;
        enum whereabouts whereabouts;
        char reason[WHY_SIZE];
        char failure[WHY_SIZE]; /* of the last round that failed under a lease */
        bool is_proved;
        char obstacle[WHY_SIZE]; /* why it is not; empty if there was no proof */
};

static void tell(struct reconciler *x, json_t *message)
{
        if (link_send(x->link, message) < 0)
                x->cloud->lease_state.is_orphan = true;
}

static void tell_status(void *userdata)
{
        static const char *const words[] = {
                [NOT_HELD] = "not held", [HELD] = "held", [UNKNOWN] = "unknown"
        };
        struct reconciler *x = userdata;
        const struct pace *pace = &x->cloud->pace;
        /* The pace learns of a loss only at the end of the round that moves the address back. */
        bool is_in_place = pace->epoch != 0 && !pace->is_missing && x->whereabouts != NOT_HELD;

        tell(x, json_pack("{s:s, s:I, s:s, s:s, s:b, s:b, s:b, s:s}", "type", "status", "epoch",
                          (json_int_t)pace->epoch, "state", words[x->whereabouts], "reason",
                          x->reason, "stuck", pace_is_stuck(pace, clock_now()), "in_place",
                          is_in_place, "proved", x->is_proved, "obstacle", x->obstacle));
        timer_arm(x->pulse, instant_after(clock_now(), STATUS_INTERVAL));
}

static void report(struct reconciler *x, enum whereabouts whereabouts, const char *reason)
{
        x->whereabouts = whereabouts;
        (void)snprintf(x->reason, sizeof(x->reason), "%s",
                       whereabouts == HELD ? "" : reason); /* fits */
        tell_status(x);
}

/* No answer to a change is believed. */
static int read_back(struct cloud *c)
{
        int r = c->provider->look(c);

        for (unsigned i = 0; r == NOT_HELD && i < READ_BACKS; i++) {
                r = cloud_pause(c, i);
                if (r == 0)
                        r = c->provider->look(c);
        }
        return r;
}

static struct outcome outcome_of_look(int r)
{
        return r < 0 ? (struct outcome){ .whereabouts = UNKNOWN, .error = r }
                     : (struct outcome){ .whereabouts = (enum whereabouts)r };
}

static struct outcome move_here(struct cloud *c)
{
        int r;

        c->is_turned_down = false;
        r = c->provider->claim(c);
        if (r < 0) {
                bool may_have_moved = c->has_written && !c->has_put_back && r != -EACCES &&
                                      r != -EBUSY;

                return (struct outcome){ .whereabouts = may_have_moved ? UNKNOWN : NOT_HELD,
                                         .error = r,
                                         .is_turned_down = c->is_turned_down,
                                         .has_put_back = c->has_put_back };
        }
        r = read_back(c);
        if (r == NOT_HELD)
                return (struct outcome){
                        .whereabouts = NOT_HELD,
                        .error = cloud_say(c, -EAGAIN, "the move was accepted, but %s", c->why)
                };
        return outcome_of_look(r);
}

static void prove(struct reconciler *x)
{
        struct cloud *c = x->cloud;
        struct outcome o = { 0 };

        c->is_proving = true;
        c->n_calls = 0;
        o.error = c->provider->prove(c);
        if (o.error == -ECANCELED)
                return;
        o.now = clock_now();
        o.retry_after = c->retry_after;
        o.n_calls = c->n_calls;
        x->is_proved = pace_note_proof(&c->pace, &o);
        if (x->is_proved || o.error == -EOPNOTSUPP)
                x->obstacle[0] = '\0';
        else if (o.error == -EACCES || !x->obstacle[0]) /* a refusal says more than bad luck */
                memcpy(x->obstacle, c->why, sizeof(x->obstacle));
}

static void run_round(struct reconciler *x)
{
        struct cloud *c = x->cloud;
        struct outcome o = outcome_of_look(provider_look_anew(c));
        const char *reason;

        if (o.whereabouts == NOT_HELD && c->epoch != 0) {
                if (c->pace.n_failures == 0 || !c->pace.is_missing)
                        report(x, NOT_HELD, cloud_text(c, "%s; moving it here", c->why));
                o = move_here(c);
        }
        o.now = clock_now();
        o.has_written = c->has_written;
        o.retry_after = c->retry_after;
        pace_note(&c->pace, &o);
        if (o.error == -ECANCELED || pace_excuses(&c->pace, &o))
                return;
        if (c->epoch != 0 && o.error < 0)
                memcpy(x->failure, c->why, sizeof(x->failure));
        /* A former master goes on saying why it had to give up. */
        if (c->epoch == 0 && o.whereabouts == NOT_HELD && x->failure[0] &&
            pace_is_stuck(&c->pace, o.now))
                reason = cloud_text(c, "%s; now %s", x->failure, c->why);
        else
                reason = cloud_text(c, "%s", c->why);
        if (pace_wants_proof(&c->pace, &o)) {
                /* A switchover waits for the master's word. A standby's word needs the proof. */
                if (c->epoch != 0)
                        report(x, o.whereabouts, reason);
                prove(x);
        }
        report(x, o.whereabouts, reason);
}

static void change_epoch(struct reconciler *x, uint64_t epoch)
{
        struct cloud *c = x->cloud;

        if (epoch == 0 && c->provider->drop)
                c->provider->drop(c);
        if (epoch != 0)
                x->failure[0] = '\0';
        pace_change(&c->pace, epoch, clock_now());
        if (epoch != 0 && x->whereabouts == HELD) /* others may have had it since we looked */
                report(x, UNKNOWN, "not confirmed under this lease yet");
}

static void leave(struct reconciler *x)
{
        struct cloud *c = x->cloud;

        c->lease_state.is_releasing = true;
        if (c->settings.release && c->provider->release && provider_look_anew(c) == HELD &&
            c->provider->release(c) < 0)
                report(x, UNKNOWN, cloud_text(c, "cannot release it: %s", c->why));
        c->lease_state.is_releasing = false;
        change_epoch(x, 0);
        if (!c->lease_state.is_leaving)
                return; /* a hold has come meanwhile */
        lease_state_end(&c->lease_state);
        tell(x, json_pack("{s:s, s:I}", "type", "released", "id", (json_int_t)x->release_id));
}

static void step(struct reconciler *x)
{
        struct cloud *c = x->cloud;
        struct instant now = clock_now();
        uint64_t epoch = lease_state_epoch(&c->lease_state, now);

        if (!c->provider)
                cloud_turn(c, INSTANT_FOREVER);
        else if (c->lease_state.is_leaving)
                leave(x);
        else if (epoch != c->pace.epoch)
                change_epoch(x, epoch);
        else if (instant_reached(c->pace.next, now))
                run_round(x);
        else
                cloud_turn(c, instant_earlier(c->pace.next,
                                              lease_state_deadline(&c->lease_state, epoch, now)));
}

static void on_message(struct link *l, const char *type, json_t *message, void *userdata)
{
        struct reconciler *x = userdata;
        struct cloud *c = x->cloud;

        (void)l;
        if (strcmp(type, "hello") == 0 && !c->hello) {
                report(x, UNKNOWN,
                       cloud_configure(c, message) < 0 ? c->why : "the cloud has not answered yet");
        } else if (strcmp(type, "hold") == 0) {
                const struct lease_term term = {
                        .epoch = number_at(message, "epoch"),
                        .demote_at = { number_at(message, "demote_at") },
                        .close_by = { number_at(message, "close_by") },
                        .ttl = at(message, "ttl_usec") ? number_at(message, "ttl_usec")
                                                       : number_at(c->hello, "ttl_usec"),
                };

                lease_state_hold(&c->lease_state, &term);
        } else if (strcmp(type, "release") == 0) {
                x->release_id = number_at(message, "id");
                lease_state_leave(&c->lease_state, (struct instant){ number_at(message, "by") });
        }
}

static void on_closed(struct link *l, int r, void *userdata)
{
        (void)l, (void)r;
        ((struct reconciler *)userdata)->cloud->lease_state.is_orphan = true;
}

int reconcile(struct cloud *c)
{
        static const struct link_events events = { .message = on_message, .closed = on_closed };
        struct reconciler x = { .cloud = c };
        int r;

        c->link_fd = STDIN_FILENO;
        r = timer_new(c->base, tell_status, &x, &x.pulse);
        if (r == 0)
                r = link_new_between(c->base, STDIN_FILENO, STDOUT_FILENO, &events, &x, &x.link);
        while (r == 0 && !c->lease_state.is_orphan)
                step(&x);
        link_free(x.link);
        timer_free(x.pulse);
        if (r < 0)
                fprintf(stderr, "failoverd-cloud: cannot talk to failoverd: %s\n", strerror(-r));
        return r < 0;
}
