/* A master does without a standby while etcd is away: rules P1 to P4 of docs/design/etcd.md. */
#include "tests/unit/node/lease-bench.h"

static bool master_relies_on_a_pledge(const struct etcd_bench *e)
{
        return service_pledges_aside(service_of(&e->b, 1)) != 0;
}

static void begin_to_stop(struct etcd_bench *e, node_id node)
{
        const struct node_order stop = { .type = NODE_ORDER_DRAIN,
                                         .drain = FAILOVER_DRAIN_STOP,
                                         .length = 10 * BENCH_TTL };

        bench_feed(&e->b, node,
                   (struct node_event){
                           .type = NODE_ORDER, .request = ++e->b.request, .order = stop });
        etcd_bench_wait(e, BENCH_TTL);
}

/* Node 2 gives it. */
static void start_with_pledge(struct etcd_bench *e, unsigned n_nodes, enum sync_mode mode)
{
        etcd_bench_start(e, n_nodes, mode);
        etcd_bench_fail(e);
        begin_to_stop(e, 2);
        assert_true(master_relies_on_a_pledge(e));
}

static void pledge_is_on_disk_before_the_master_hears_it(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        e->members[2].local_state_hangs = true;
        begin_to_stop(e, 2);
        assert_false(master_relies_on_a_pledge(e));
        e->members[2].local_state_hangs = false;
        etcd_bench_wait(e, BENCH_TTL);
        assert_true(master_relies_on_a_pledge(e));
}

static void return_with_etcd(struct etcd_bench *e)
{
        e->members[2].link = ETCD_BENCH_WORKS;
        etcd_bench_restart(e, 2);
        etcd_bench_wait(e, 4 * BENCH_TTL);
}

static void member_that_has_pledged_expires_nothing_after_a_restart(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        bench_isolate(&e->b, 1, true);
        return_with_etcd(e);
        assert_true(bench_view(&e->b, 1).holds);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_THEIRS);
}

static void no_lease_is_taken_from_a_log_that_ends_before_the_pledge(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        bench_stop(&e->b, 1);
        service_pledge_recall(e->b.machines[2].node->services, 0,
                              (struct service_pledge){ .epoch = UINT32_MAX });
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_FREE);
}

static void standby_that_has_pledged_does_not_trust_the_record(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_SYNC);
        bench_stop(&e->b, 1);
        e->b.machines[2].status.streaming = false;
        return_with_etcd(e);
        (void)bench_order(&e->b, 2, NODE_ORDER_MASTER_IS_OFF, NODE_NOBODY);
        etcd_bench_wait(e, 3 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 2).lease, FAILOVER_LEASE_FREE);
        assert_int_equal(service_of(&e->b, 2)->sync_stored.copies, 1);
        assert_int_equal(service_of(&e->b, 2)->view.sync.copies, 0);
}

static void pledge_that_arrives_after_the_lease_does_not_count(void **state)
{
        struct service_statement late = { .from = 2, .stance = SERVICE_STANDS_ASIDE };
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        late.epoch = bench_lease(&e->b, 1)->epoch;
        late.stamp = e->b.now;
        bench_isolate(&e->b, 1, true);
        etcd_bench_fail(e);
        assert_false(service_pledge_heard(e->b.machines[1].node->services, 0, &late));
        assert_false(master_relies_on_a_pledge(e));
}

/* The new process may be of a version that reads no local state. */
static void pledge_is_forgotten_unless_the_next_process_repeats_it(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        e->members[2].memo[0] = '\0';
        etcd_bench_restart(e, 2);
        bench_feed(&e->b, 1,
                   (struct node_event){ .type = NODE_GREETED, .from = 2, .milestone.number = 1 });
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(master_relies_on_a_pledge(e));
}

static void call_stop_off(struct etcd_bench *e)
{
        (void)bench_order(&e->b, 2, NODE_ORDER_DRAIN, NODE_NOBODY);
        etcd_bench_wait(e, BENCH_TTL);
}

static void master_needs_a_released_member_again(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_ASYNC);
        call_stop_off(e);
        assert_int_equal(service_of(&e->b, 2)->pledge.given.epoch, 0);
        bench_isolate(&e->b, 1, true);
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(bench_view(&e->b, 1).holds);
}

/* Keeps the message with which node 2 asks to be released, and cuts the link. */
static bool delays_return(struct bench *b, node_id from, node_id to, const uint8_t *bytes, size_t n)
{
        (void)to;
        if (from != 2 || !memmem(bytes, n, "service0", strlen("service0")) ||
            bytes[n - 1] != SERVICE_RETURNS)
                return false;
        buffer_put(b->catcher, bytes, n);
        bench_isolate(b, 1, true);
        b->catches = NULL;
        return true;
}

static void release_counts_as_a_renewal(void **state)
{
        struct etcd_bench *e = *state;
        struct buffer request = { 0 };

        start_with_pledge(e, 2, SYNC_ASYNC);
        e->b.catcher = &request;
        e->b.catches = delays_return;
        call_stop_off(e);
        assert_true(master_relies_on_a_pledge(e));
        bench_isolate(&e->b, 1, false);
        bench_message(&e->b, 2, 1, request.bytes, request.n);
        buffer_done(&request);
        assert_int_equal(service_of(&e->b, 2)->pledge.given.epoch, 0);
        assert_int_equal(bench_lease(&e->b, 2)->noted.usec, e->b.now.usec);
}

static void master_commits_alone_only_when_all_standbys_have_pledged(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 3, SYNC_SYNC);
        assert_int_equal(e->b.machines[1].status.sync.number, 1);
        begin_to_stop(e, 3);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);
}

/* Node 3 is ahead of the synchronous standby, which proves nothing once the master has done without that. */
static void standby_that_has_pledged_vouches_for_no_other_one(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 3, SYNC_SYNC);
        e->b.services[0].failover.options.sync.any = false;
        reload(&e->b, 1);
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(service_of(&e->b, 3)->sync_stored.members,
                         node_set_of(1) | node_set_of(2));
        etcd_bench_fail(e);
        begin_to_stop(e, 2);
        call_stop_off(e);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);
        e->b.machines[1].status.position.lsn += 2;
        e->b.machines[3].status.position.lsn += 1;
        etcd_bench_wait(e, BENCH_TTL);

        bench_stop(&e->b, 1);
        e->members[2].link = e->members[3].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, 10 * BENCH_TTL);
        assert_int_equal(bench_view(&e->b, 3).lease, FAILOVER_LEASE_FREE);
}

static void standby_is_released_only_when_the_record_is_true(void **state)
{
        struct etcd_bench *e = *state;

        start_with_pledge(e, 2, SYNC_SYNC);
        return_with_etcd(e);
        assert_true(service_of(&e->b, 2)->pledge.given.gives_up_sync);
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL);
        assert_false(service_of(&e->b, 2)->pledge.given.gives_up_sync);
}

static void stop_receiving(struct etcd_bench *e)
{
        e->b.machines[2].endless = FAILOVER_STEP_REJOIN;
        e->b.machines[2].status.streaming = false;
        etcd_bench_wait(e, BENCH_TTL);
}

static void standby_that_receives_nothing_lets_the_master_commit_alone(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        assert_false(master_relies_on_a_pledge(e));
        stop_receiving(e);
        assert_int_equal(e->b.machines[1].status.sync.number, 0);

        /* The first thing that the master does with etcd is to make the record true. */
        e->members[1].link = ETCD_BENCH_WORKS;
        etcd_bench_wait(e, BENCH_TTL);
        assert_int_equal(service_of(&e->b, 1)->sync_stored.copies, 0);
        assert_int_equal(service_of(&e->b, 1)->sync_stored.members, node_set_of(1));
}

static void strict_master_never_commits_alone(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_STRICT);
        e->b.services[0].failover.options.sync.mode = SYNC_SYNC; /* only in the standby's file */
        reload(&e->b, 2);
        etcd_bench_fail(e);
        stop_receiving(e);
        assert_true(master_relies_on_a_pledge(e));
        assert_int_equal(e->b.machines[1].status.sync.number, 1);
}

static void late_messages_change_no_pledge(void **state)
{
        struct service_statement back = { .from = 2, .stance = SERVICE_RETURNS };
        struct etcd_bench *e = *state;
        struct service_node *master, *member;
        uint64_t epoch;

        start_with_pledge(e, 2, SYNC_ASYNC);
        master = e->b.machines[1].node->services;
        member = e->b.machines[2].node->services;
        back.epoch = epoch = bench_lease(&e->b, 1)->epoch;
        back.stamp = service_of(&e->b, 1)->pledges.stamps[2];
        assert_false(service_pledge_heard(master, 0, &back));
        back.stamp.usec++;
        back.epoch--;
        assert_false(service_pledge_heard(master, 0, &back));
        assert_true(master_relies_on_a_pledge(e));

        /* A release counts only as the answer to the newest request for one. */
        assert_false(service_pledge_released(member, 0, epoch, back.stamp));
        bench_isolate(&e->b, 1, true);
        (void)bench_order(&e->b, 2, NODE_ORDER_DRAIN, NODE_NOBODY);
        assert_int_equal(service_pledge_answer(member, 0, epoch, back.stamp), SERVICE_RETURNS);
        assert_false(service_pledge_released(member, 0, epoch, instant_before(back.stamp, 1)));
        assert_false(service_pledge_released(member, 0, epoch - 1, back.stamp));
        assert_true(service_pledge_released(member, 0, epoch, back.stamp));
}

/* Returns whether a pledge has resulted from renewals that come for @length. */
static bool pledges_within(struct scene *x, usec_t length)
{
        (void)service_pledge_answer(x->n, 0, x->l->epoch, x->n->now);
        x->n->now = instant_after(x->n->now, length);
        (void)service_pledge_answer(x->n, 0, x->l->epoch, x->n->now);
        return service_pledge_exists(x->s->pledge.given);
}

static bool pledges(struct scene *x)
{
        return pledges_within(x, USEC_PER_SEC + x->s->view.slack);
}

static void interrupt_the_wait(struct scene *x)
{
        assert_false(pledges_within(x, USEC_PER_SEC / 2));
        x->s->status.streaming = true;
        assert_false(pledges(x));
        x->s->status.streaming = false;
}

/* A pledge rules out a failover, so it must not be given needlessly. */
static void standby_that_runs_on_pledges_only_if_commits_wait_for_it_in_vain(void **state)
{
        struct etcd_bench *e = *state;
        struct scene x;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        service_of(&e->b, STANDBY)->status.streaming = false;
        scene_init(&x, &e->b, STANDBY);
        ASSERT_IF(0, pledges(&x) && x.s->pledge.given.gives_up_sync && x.node->memo.has_news);
        ASSERT_IF(0, !pledges_within(&x, USEC_PER_SEC - 1));
        ASSERT_IF(interrupt_the_wait(&x), !pledges_within(&x, USEC_PER_SEC - 1));
        ASSERT_IF(x.s->status.state = FAILOVER_DATABASE_UNKNOWN, !pledges(&x));
        ASSERT_IF(x.s->config.failover.options.sync.mode = SYNC_STRICT, !pledges(&x));
        ASSERT_IF(x.s->view.sync.order.number = 0, !pledges(&x));
        ASSERT_IF(x.s->sync_stored.members = node_set_of(MASTER), !pledges(&x));
        ASSERT_IF(x.s->view.reports[MASTER].writable = false, !pledges(&x));
        ASSERT_IF(x.node->etcd.state = NODE_ETCD_READY, !pledges(&x));
        ASSERT_IF(x.node->presences[MASTER].writes_to_etcd = true, !pledges(&x));
        ASSERT_IF(x.s->view.epoch--, !pledges(&x));
}

static void standby_that_stops_pledges_only_if_neither_it_nor_the_master_has_etcd(void **state)
{
        struct etcd_bench *e = *state;
        struct scene x;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        node_of(&e->b, STANDBY)->services->drain.drain = FAILOVER_DRAIN_STOP;
        scene_init(&x, &e->b, STANDBY);
        ASSERT_IF(0, pledges(&x) && !x.s->pledge.given.gives_up_sync);
        ASSERT_IF(x.s->view.lease = FAILOVER_LEASE_FREE, !pledges(&x));
        ASSERT_IF(x.s->failover = NULL, !pledges(&x)); /* it is no node of the service */
        ASSERT_IF(x.node->etcd.state = NODE_ETCD_READY, !pledges(&x));
        ASSERT_IF(x.node->presences[MASTER].writes_to_etcd = true, !pledges(&x));
}

static void stop_waits_until_the_master_has_the_pledge_and_no_longer(void **state)
{
        const struct node_order stop = { .type = NODE_ORDER_DRAIN,
                                         .drain = FAILOVER_DRAIN_STOP,
                                         .length = 10 * BENCH_TTL };
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        bench_feed(&e->b, STANDBY,
                   (struct node_event){ .type = NODE_ORDER, .request = 1, .order = stop });
        assert_false(node_drain_view(node_of(&e->b, STANDBY)).is_settled);
        etcd_bench_wait(e, 3 * BENCH_RENEW);
        assert_true(node_drain_view(node_of(&e->b, STANDBY)).is_settled);
        assert_int_equal(service_of(&e->b, MASTER)->pledges.stances[STANDBY], SERVICE_STANDS_ASIDE);
}

static enum service_stance answer_to(struct scene *x, uint64_t epoch, usec_t later)
{
        x->s->pledge.is_stored = true;
        return service_pledge_answer(x->n, 0, epoch, instant_after(x->n->now, later));
}

/* Rule P1: the master may have committed alone, whatever has changed since. */
static void pledge_can_come_to_give_up_sync_but_never_takes_that_back(void **state)
{
        struct scene x;

        start_with_pledge(*state, 2, SYNC_SYNC);
        scene_init(&x, bench_of(state), STANDBY);
        ASSERT_IF(x.s->view.sync.order.number = 0,
                  answer_to(&x, x.l->epoch, 1) == SERVICE_STANDS_ASIDE_FROM_SYNC &&
                          x.s->pledge.given.gives_up_sync);
        ASSERT_IF(x.s->pledge.given.gives_up_sync = false,
                  answer_to(&x, x.l->epoch, 1) == SERVICE_STANDS_BY &&
                          x.s->pledge.given.gives_up_sync);
}

/* Rule P3. The master sorts statements by the stamps that they answer. */
static void release_counts_only_if_no_pledge_has_followed_the_request(void **state)
{
        struct scene x;
        uint64_t epoch;

        start_with_pledge(*state, 2, SYNC_ASYNC);
        scene_init(&x, bench_of(state), STANDBY);
        epoch = x.l->epoch;
        ASSERT_IF(0, answer_to(&x, epoch + 1, 1) == SERVICE_RETURNS);
        ASSERT_IF(answer_to(&x, epoch, 9), answer_to(&x, epoch + 1, 1) == SERVICE_RETURNS);
        ASSERT_IF(answer_to(&x, epoch, 2), answer_to(&x, epoch, 1) == SERVICE_STANDS_BY);

        x.n->drain.drain = FAILOVER_DRAIN_NONE;
        assert_int_equal(answer_to(&x, epoch, 1), SERVICE_RETURNS);
        assert_int_equal(answer_to(&x, epoch, 2), SERVICE_RETURNS);
        scene_init(&x, bench_of(state), STANDBY);
        ASSERT_IF(0, service_pledge_released(x.n, 0, epoch, instant_after(x.n->now, 1)));
        ASSERT_IF((x.n->drain.drain = FAILOVER_DRAIN_STOP, answer_to(&x, epoch, 3)),
                  !service_pledge_released(x.n, 0, epoch, instant_after(x.n->now, 2)));
}

static bool is_left(struct scene *x, bool of_lease, bool of_sync)
{
        service_pledge_look(x->n);
        return (x->s->pledge.given.epoch != 0) == of_lease &&
               x->s->pledge.given.gives_up_sync == of_sync;
}

/* Rules P1 and P3. The end of the epoch does not make the record true. */
static void each_half_of_a_pledge_ends_only_when_the_log_has_outdated_it(void **state)
{
        struct scene x;

        start_with_pledge(*state, 2, SYNC_SYNC);
        scene_init(&x, bench_of(state), STANDBY);
        ASSERT_IF(0, is_left(&x, true, true));
        ASSERT_IF(x.l->epoch++, is_left(&x, false, true));
        ASSERT_IF(x.l->state = STORE_LEASE_FREE, is_left(&x, false, true));
        ASSERT_IF(x.s->sync_stored.master = STANDBY, is_left(&x, true, false));
        ASSERT_IF(x.s->sync_stored.order.id = 0, is_left(&x, true, false));
}

static void standby_that_has_pledged_does_not_count_itself_and_says_since_when(void **state)
{
        struct etcd_bench *e = *state;
        const struct sync_record *shown;
        uint64_t since;

        etcd_bench_start(e, 2, SYNC_SYNC);
        shown = &service_of(&e->b, STANDBY)->view.sync;
        assert_int_equal(shown->since, service_of(&e->b, STANDBY)->sync_stored.since);
        etcd_bench_fail(e);
        since = e->b.now.usec;
        begin_to_stop(e, STANDBY);
        assert_int_equal(shown->members, node_set_of(MASTER));
        assert_in_range(shown->since, since, since + 2 * BENCH_RENEW);
        since = shown->since;
        service_keys_changed(node_of(&e->b, STANDBY)->services);
        etcd_bench_wait(e, BENCH_RENEW);
        assert_int_equal(shown->since, since);
}

static bool hears(struct scene *x, node_id from, enum service_stance stance, struct instant stamp)
{
        return service_pledge_heard(
                x->n, 0, &(struct service_statement){ from, x->s->holder.epoch, stamp, stance });
}

/* Rule P2. */
static void master_relies_on_no_pledge_of_an_earlier_process_or_epoch(void **state)
{
        struct scene x;

        start_with_pledge(*state, 3, SYNC_ASYNC);
        scene_init(&x, bench_of(state), MASTER);
        x.n->now.usec++;
        service_pledges_forget(x.n, STANDBY);
        ASSERT_IF(hears(&x, STANDBY, SERVICE_STANDS_ASIDE, x.n->now),
                  service_pledges_aside(x.s) == 0);
        x.l->epoch = ++x.s->holder.epoch;
        ASSERT_IF(hears(&x, 3, SERVICE_STANDS_ASIDE, x.n->now),
                  service_pledges_aside(x.s) == node_set_of(3));
}

static void put_statement(struct buffer *m, enum node_extension extension, const char *service,
                          struct service_statement s)
{
        put_extension(m, extension);
        buffer_put_string(m, service);
        buffer_put_u64(m, s.epoch);
        buffer_put_u64(m, s.stamp.usec);
        buffer_put_u8(m, (uint8_t)s.stance);
}

/* Rule P2: the member may have been released since, and the new process cannot know that. */
static void pledge_to_an_earlier_process_of_the_master_does_not_count(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        struct service_statement s = { .epoch = bench_lease(b, MASTER)->epoch,
                                       .stamp = instant_before(b->now, 1),
                                       .stance = SERVICE_STANDS_ASIDE };
        struct buffer m = { 0 };

        etcd_bench_restart(*state, MASTER);
        put_statement(&m, NODE_EXTENSION_PLEDGE, "service0", s);
        assert_true(deliver(b, STANDBY, MASTER, &m));
        assert_false(master_relies_on_a_pledge(*state));
        s.stamp = b->now;
        put_statement(&m, NODE_EXTENSION_PLEDGE, "service0", s);
        assert_true(deliver(b, STANDBY, MASTER, &m));
        assert_true(master_relies_on_a_pledge(*state));
}

/* Rule P3. Anything else could put off an expiry for ever. */
static void release_that_was_not_asked_for_is_no_renewal(void **state)
{
        struct bench *b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        const struct store_lease *l = bench_lease(b, STANDBY);
        struct buffer m = { 0 };

        assert_int_equal(count_sent(b, STANDBY, NODE_EXTENSION_PLEDGE), 0);
        bench_stop(b, MASTER);
        etcd_bench_wait(*state, BENCH_RENEW);
        for (uint64_t epoch = 0; epoch <= l->epoch; epoch += l->epoch) {
                put_statement(&m, NODE_EXTENSION_RELEASED, "service0",
                              (struct service_statement){ .epoch = epoch, .stamp = b->now });
                assert_true(deliver(b, MASTER, STANDBY, &m));
                assert_true(l->noted.usec < b->now.usec);
        }
}

static void master_of_a_version_without_pledges_is_given_none(void **state)
{
        struct etcd_bench *e = *state;

        etcd_bench_start(e, 2, SYNC_ASYNC);
        etcd_bench_fail(e);
        bench_stop(&e->b, MASTER);
        node_of(&e->b, STANDBY)->presences[MASTER].takes_pledges = false;
        node_of(&e->b, STANDBY)->services->drain.drain = FAILOVER_DRAIN_STOP;
        node_pledge_answer(node_of(&e->b, STANDBY), MASTER,
                           &node_of(&e->b, STANDBY)->promises.list[0].renewal);
        assert_false(service_pledge_exists(service_of(&e->b, STANDBY)->pledge.given));
}

static bool goes_alone(struct scene *x)
{
        (void)hears(x, STANDBY, SERVICE_STANDS_ASIDE_FROM_SYNC, x->n->now);
        service_pledge_look(x->n);
        return x->s->pledges.is_alone;
}

/* Rule P4. */
static void master_goes_alone_only_from_a_record_of_its_own_that_names_standbys(void **state)
{
        struct etcd_bench *e = *state;
        struct scene x;

        etcd_bench_start(e, 2, SYNC_SYNC);
        etcd_bench_fail(e);
        scene_init(&x, &e->b, MASTER);
        ASSERT_IF(0, goes_alone(&x) && x.s->view.sync.order.number == 0 &&
                             x.s->view.sync.order.id > x.s->sync_stored.order.id);
        ASSERT_IF(x.s->sync_stored.epoch--, !goes_alone(&x));
        ASSERT_IF(x.s->sync_stored.members = node_set_of(MASTER), !goes_alone(&x));
        ASSERT_IF(x.s->view.lease = FAILOVER_LEASE_EARLIER, !goes_alone(&x));
        ASSERT_IF((goes_alone(&x), x.s->sync_stored.master = STANDBY),
                  service_pledge_amend(x.n, x.s).copies == 1);
}

static bool releases(struct scene *x)
{
        service_pledge_look(x->n);
        return hears(x, STANDBY, SERVICE_RETURNS_TO_SYNC, instant_after(x->n->now, 1));
}

/* Rule P4. An earlier write may yet replace a record without a promise, and an earlier tenure proves nothing. */
static void record_is_true_only_if_it_has_been_without_a_promise_since_the_lone_commits(
        void **state)
{
        struct scene x;

        start_with_pledge(*state, 2, SYNC_SYNC);
        scene_init(&x, bench_of(state), MASTER);
        ASSERT_IF(x.s->sync_stored.copies = 0, !releases(&x));
        (void)hears(&x, STANDBY, SERVICE_RETURNS_TO_SYNC, x.n->now);
        x.s->pledges.is_alone = false;
        scene_init(&x, bench_of(state), MASTER);
        ASSERT_IF(0, !releases(&x));
        ASSERT_IF(x.s->sync_stored.copies = 0, releases(&x));
        ASSERT_IF((x.s->pledges.is_record_true = true, x.s->view.lease = FAILOVER_LEASE_THEIRS),
                  !releases(&x));
}

/* Rule P4. The new process cannot know what its predecessor has committed alone. */
static void restarted_master_withdraws_the_promise_before_it_releases_a_standby(void **state)
{
        struct etcd_bench *e = *state;

        for (enum sync_mode mode = SYNC_SYNC; mode <= SYNC_STRICT; mode++) {
                unsigned copies_least = 1, awaited_least = 1;
                const struct sync_record *stored;

                start_over(e);
                start_with_pledge(e, 2, SYNC_SYNC);
                call_stop_off(e);
                e->b.services[0].failover.options.sync.mode = mode;
                e->members[MASTER].link = e->members[STANDBY].link = ETCD_BENCH_WORKS;
                etcd_bench_restart(e, MASTER);
                stored = &service_of(&e->b, MASTER)->sync_stored;
                for (unsigned i = 0; service_of(&e->b, STANDBY)->pledge.given.gives_up_sync; i++) {
                        assert_true(i < 1000);
                        etcd_bench_wait(e, 10 * USEC_PER_MSEC);
                        copies_least &= stored->copies;
                        awaited_least &= stored->order.number;
                }
                assert_int_equal(copies_least, 0);
                assert_int_equal(awaited_least, mode == SYNC_STRICT);
                etcd_bench_wait(e, 2 * BENCH_TTL);
                assert_int_equal(stored->copies, 1);
        }
}

static void master_repeats_the_write_of_the_true_record_only_now_and_then(void **state)
{
        struct scene x;

        start_with_pledge(*state, 2, SYNC_SYNC);
        scene_init(&x, bench_of(state), MASTER);
        ASSERT_IF(0, !scene_writes(&x, service_pledge_look));
        ASSERT_IF(x.node->etcd.state = NODE_ETCD_READY,
                  scene_writes(&x, service_pledge_look) && !scene_writes(&x, service_pledge_look));
}

/* A member may still use etcd, or have a service that we do not. */
static void statement_counts_only_with_etcd_and_for_a_known_service(void **state)
{
        struct bench *b = start_cluster(state, (struct bench_setup){ 0 });
        const struct service_statement s = { .epoch = bench_lease(b, MASTER)->epoch,
                                             .stamp = b->now,
                                             .stance = SERVICE_STANDS_ASIDE_FROM_SYNC };
        struct buffer m = { 0 };

        put_statement(&m, NODE_EXTENSION_PLEDGE, "service0", s);
        assert_true(deliver(b, STANDBY, MASTER, &m));
        assert_false(master_relies_on_a_pledge(*state));

        b = start_cluster_with_etcd(state, (struct bench_setup){ .n_nodes = 2 });
        for (unsigned kind = NODE_EXTENSION_PLEDGE; kind <= NODE_EXTENSION_RELEASED; kind++) {
                put_statement(&m, kind, "unknown", s);
                assert_true(deliver(b, STANDBY, MASTER, &m));
                assert_int_equal(count_sent(b, MASTER, NODE_EXTENSION_RELEASED), 0);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                BENCH_TEST(pledge_is_on_disk_before_the_master_hears_it),
                BENCH_TEST(member_that_has_pledged_expires_nothing_after_a_restart),
                BENCH_TEST(no_lease_is_taken_from_a_log_that_ends_before_the_pledge),
                BENCH_TEST(standby_that_has_pledged_does_not_trust_the_record),
                BENCH_TEST(pledge_that_arrives_after_the_lease_does_not_count),
                BENCH_TEST(pledge_is_forgotten_unless_the_next_process_repeats_it),
                BENCH_TEST(master_needs_a_released_member_again),
                BENCH_TEST(release_counts_as_a_renewal),
                BENCH_TEST(master_commits_alone_only_when_all_standbys_have_pledged),
                BENCH_TEST(standby_that_has_pledged_vouches_for_no_other_one),
                BENCH_TEST(standby_is_released_only_when_the_record_is_true),
                BENCH_TEST(standby_that_receives_nothing_lets_the_master_commit_alone),
                BENCH_TEST(strict_master_never_commits_alone),
                BENCH_TEST(late_messages_change_no_pledge),
                BENCH_TEST(standby_that_runs_on_pledges_only_if_commits_wait_for_it_in_vain),
                BENCH_TEST(standby_that_stops_pledges_only_if_neither_it_nor_the_master_has_etcd),
                BENCH_TEST(stop_waits_until_the_master_has_the_pledge_and_no_longer),
                BENCH_TEST(pledge_can_come_to_give_up_sync_but_never_takes_that_back),
                BENCH_TEST(release_counts_only_if_no_pledge_has_followed_the_request),
                BENCH_TEST(each_half_of_a_pledge_ends_only_when_the_log_has_outdated_it),
                BENCH_TEST(standby_that_has_pledged_does_not_count_itself_and_says_since_when),
                BENCH_TEST(master_relies_on_no_pledge_of_an_earlier_process_or_epoch),
                BENCH_TEST(pledge_to_an_earlier_process_of_the_master_does_not_count),
                BENCH_TEST(release_that_was_not_asked_for_is_no_renewal),
                BENCH_TEST(master_of_a_version_without_pledges_is_given_none),
                BENCH_TEST(master_goes_alone_only_from_a_record_of_its_own_that_names_standbys),
                BENCH_TEST(
                        record_is_true_only_if_it_has_been_without_a_promise_since_the_lone_commits),
                BENCH_TEST(restarted_master_withdraws_the_promise_before_it_releases_a_standby),
                BENCH_TEST(master_repeats_the_write_of_the_true_record_only_now_and_then),
                BENCH_TEST(statement_counts_only_with_etcd_and_for_a_known_service),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
