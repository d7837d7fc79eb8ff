/*
 * What a member reports of a service, as bytes. Behind what all versions read come the GTIDs, and behind these the
 * extensions: a tag and a blob each, of which a reader skips those that it does not know.
 */
#include "election/service/service-internal.h"

enum { CONDITIONS_KNOWN = 2 * CONDITION_LAST - 1 };

/* The numbers are a format. The others are the tags of facts, in election/base/status/facts.c. */
enum extension {
        EXTENSION_SITE = 1,
        EXTENSION_ESCAPE = 2,
        EXTENSION_CHECKS_COLOR = 3,
        EXTENSION_CHECKS_PROBLEM = 4,
        EXTENSION_ELASTIC = 5,
        EXTENSION_WALL = 7,
        EXTENSION_CONDITIONS = 8,
        EXTENSION_YIELDED = 9,
        EXTENSION_GATE = 10,
        EXTENSION_VIPS_DIGEST = 11,
        EXTENSION_SYNC_ID = 13,
        EXTENSION_PROOF = 16, /* once for each */
        EXTENSION_SUSPENDED = 24,
        EXTENSION_KEPT = 31,
        EXTENSION_CAN_FOLLOW = 32,
        EXTENSION_CAN_LEAVE = 48,
        EXTENSION_OUTAGE = 84,
        EXTENSION_FOLLOWED = 85,
        EXTENSION_FINDING = 87, /* once for each */
        EXTENSION_TRIGGER = 96,
        EXTENSION_TRIGGER_DETAIL = 97,
        EXTENSION_CRASHED = 98,
        EXTENSION_REACH = 111,
        EXTENSION_UPGRADE = 134,
        EXTENSION_OPTION_DIGESTS = 176,
};

static void put_text(struct buffer *b, uint8_t tag, const char *text)
{
        if (text[0] == '\0')
                return;
        buffer_put_u8(b, tag);
        buffer_put_string(b, text);
}

static void put_elastic(struct buffer *b, const struct failover_elastic *e)
{
        struct buffer blob = { 0 };

        if (e->state == FAILOVER_ELASTIC_NONE)
                return;
        buffer_put_u8(&blob, (uint8_t)e->state);
        buffer_put_u8(&blob, e->is_stuck);
        buffer_put_string(&blob, e->reason);
        buffer_put_u8(&blob, e->is_in_place);
        buffer_put_u8(&blob, e->is_proved);
        buffer_put_string(&blob, e->obstacle);
        buffer_put_u8(b, EXTENSION_ELASTIC);
        buffer_put_blob(b, blob.bytes, blob.n);
        buffer_done(&blob);
}

static void get_elastic(struct reader *r, struct failover_elastic *ret)
{
        struct reader blob = { 0 };

        blob.bytes = reader_get_blob(r, &blob.n);
        ret->state = reader_get_u8(&blob);
        ret->is_stuck = reader_get_u8(&blob);
        reader_get_string(&blob, ret->reason, sizeof(ret->reason));
        if (blob.n > 0) { /* earlier versions end here */
                ret->is_in_place = reader_get_u8(&blob);
                ret->is_proved = reader_get_u8(&blob);
                reader_get_string(&blob, ret->obstacle, sizeof(ret->obstacle));
        }
        r->failed |= blob.failed || ret->state > FAILOVER_ELASTIC_UNKNOWN;
}

static void put_proof(struct buffer *b, enum proof_kind kind, const struct proof *p)
{
        struct buffer blob = { 0 };

        if (p->state == PROOF_NOT_OFFERED)
                return;
        buffer_put_u8(&blob, (uint8_t)kind);
        buffer_put_u8(&blob, (uint8_t)p->state);
        buffer_put_u8(&blob, (uint8_t)p->wait);
        buffer_put_u64(&blob, p->age);
        buffer_put_u64(&blob, p->ttl);
        buffer_put_string(&blob, p->text);
        if (p->is_server_full)
                buffer_put_u8(&blob, true);
        buffer_put_u8(b, EXTENSION_PROOF);
        buffer_put_blob(b, blob.bytes, blob.n);
        buffer_done(&blob);
}

/* Later versions may have more kinds, states and causes. */
static void get_proof(struct reader *r, struct proof ret[static PROOF_KINDS])
{
        struct reader blob = { 0 };
        struct proof p = { 0 };
        uint8_t kind, state, wait;

        blob.bytes = reader_get_blob(r, &blob.n);
        kind = reader_get_u8(&blob);
        state = reader_get_u8(&blob);
        wait = reader_get_u8(&blob);
        p.age = reader_get_u64(&blob);
        p.ttl = reader_get_u64(&blob);
        reader_get_string(&blob, p.text, sizeof(p.text));
        p.is_server_full = blob.n > 0 && reader_get_u8(&blob);
        r->failed |= blob.failed;
        if (kind >= PROOF_KINDS || state >= PROOF_STATES)
                return;
        p.state = state;
        p.wait = wait < COMMIT_WAITS ? wait : COMMIT_WAIT_UNKNOWN;
        ret[kind] = p;
}

static void put_finding(struct buffer *b, const struct database_finding *f)
{
        struct buffer blob = { 0 };

        buffer_put_string(&blob, f->code);
        buffer_put_string(&blob, f->text);
        buffer_put_u8(&blob, f->is_note);
        buffer_put_u8(b, EXTENSION_FINDING);
        buffer_put_blob(b, blob.bytes, blob.n);
        buffer_done(&blob);
}

static void get_finding(struct reader *r, struct database_findings *ret)
{
        struct database_finding f = { 0 };
        struct reader blob = { 0 };

        blob.bytes = reader_get_blob(r, &blob.n);
        reader_get_string(&blob, f.code, sizeof(f.code));
        reader_get_string(&blob, f.text, sizeof(f.text));
        findings_add(ret, f.code, reader_get_u8(&blob), f.text);
        r->failed |= blob.failed;
}

enum { REACH_CLOSED = 1 << 0, REACH_ON_TRIAL = 1 << 1, REACH_FINAL = 1 << 2 };

static void put_reach(struct buffer *b, const struct reach_report *reach)
{
        struct buffer blob = { 0 };

        if (!reach->is_tested)
                return;
        buffer_put_u8(&blob, (uint8_t)((reach->is_closed ? REACH_CLOSED : 0) |
                                       (reach->is_on_trial ? REACH_ON_TRIAL : 0) |
                                       (reach->is_final ? REACH_FINAL : 0)));
        buffer_put_u8(&blob, reach->returns_to);
        buffer_put_u64(&blob, reach->question);
        buffer_put_string(&blob, reach->failure);
        buffer_put_u8(b, EXTENSION_REACH);
        buffer_put_blob(b, blob.bytes, blob.n);
        buffer_done(&blob);
}

static void get_reach(struct reader *r, struct reach_report *ret)
{
        struct reader blob = { 0 };
        uint8_t flags;

        blob.bytes = reader_get_blob(r, &blob.n);
        flags = reader_get_u8(&blob);
        ret->is_tested = true;
        ret->is_closed = flags & REACH_CLOSED;
        ret->is_on_trial = flags & REACH_ON_TRIAL;
        ret->is_final = flags & REACH_FINAL;
        ret->returns_to = reader_get_u8(&blob);
        ret->question = reader_get_u64(&blob);
        reader_get_string(&blob, ret->failure, sizeof(ret->failure));
        r->failed |= blob.failed || ret->returns_to > MEMBERS_MAX;
}

static void put_upgrade(struct buffer *b, const struct upgrade_report *upgrade)
{
        if (upgrade->joined == 0)
                return;
        buffer_put_u8(b, EXTENSION_UPGRADE);
        buffer_put_u32(b, 2 * sizeof(uint64_t));
        buffer_put_u64(b, upgrade->joined);
        buffer_put_u64(b, upgrade->left);
}

static void get_upgrade(struct reader *r, struct upgrade_report *ret)
{
        struct reader blob = { 0 };

        blob.bytes = reader_get_blob(r, &blob.n);
        ret->joined = reader_get_u64(&blob);
        ret->left = reader_get_u64(&blob);
        r->failed |= blob.failed;
}

static void put_option_digests(struct buffer *b, const struct option_digests *digests)
{
        size_t n = 0;

        while (n < OPTION_DIGESTS_MAX && digests->list[n] != 0)
                n++;
        if (n == 0)
                return;
        buffer_put_u8(b, EXTENSION_OPTION_DIGESTS);
        buffer_put_u32(b, (uint32_t)(n * sizeof(digests->list[0])));
        for (size_t i = 0; i < n; i++)
                buffer_put_u32(b, digests->list[i]);
}

static void get_option_digests(struct reader *r, struct option_digests *ret)
{
        struct reader blob = { 0 };

        blob.bytes = reader_get_blob(r, &blob.n);
        for (size_t i = 0; i < OPTION_DIGESTS_MAX && blob.n > 0 && !blob.failed; i++)
                ret->list[i] = reader_get_u32(&blob);
        r->failed |= blob.failed;
}

static void put_any_number(struct buffer *b, uint8_t tag, uint64_t number)
{
        buffer_put_u8(b, tag);
        buffer_put_u32(b, sizeof(number));
        buffer_put_u64(b, number);
}

static void put_number(struct buffer *b, uint8_t tag, uint64_t number)
{
        if (number != 0)
                put_any_number(b, tag, number);
}

/* Without this extension, 1.2 guesses the conditions from the texts. */
static void put_conditions(struct buffer *b, const struct failover_report *r)
{
        if (r->conditions != 0 || r->reason[0] || r->checks.problem[0])
                put_any_number(b, EXTENSION_CONDITIONS, r->conditions);
}

static uint64_t get_number(struct reader *r)
{
        if (reader_get_u32(r) != sizeof(uint64_t))
                r->failed = true;
        return reader_get_u64(r);
}

static enum failover_color get_color(struct reader *r)
{
        uint64_t color = get_number(r);

        return color <= FAILOVER_RED ? (enum failover_color)color : FAILOVER_UNDECIDED;
}

static enum failover_cause get_cause(struct reader *r)
{
        uint64_t cause = get_number(r);

        return cause < FAILOVER_CAUSES ? (enum failover_cause)cause : FAILOVER_CAUSE_NONE;
}

static enum failover_trigger get_trigger(struct reader *r)
{
        uint64_t trigger = get_number(r);

        return trigger < TRIGGERS ? (enum failover_trigger)trigger : TRIGGER_UNKNOWN;
}

static enum gate_state get_gate(struct reader *r)
{
        uint64_t state = get_number(r);

        return state < GATE_STATES ? (enum gate_state)state : GATE_UNKNOWN;
}

static void put_facts(struct buffer *b, const struct database_facts *facts)
{
        for (const struct fact *f = fact_table; f->key; f++) {
                if (f->tag != 0 && f->type == FACT_TEXT)
                        put_text(b, f->tag, fact_text(f, facts));
                else if (f->tag != 0)
                        put_number(b, f->tag, fact_number(f, facts));
        }
}

static void get_fact(struct reader *r, uint8_t tag, struct database_facts *ret)
{
        const struct fact *f = fact_table;
        char text[FACT_TEXT_SIZE] = "";
        size_t n;

        while (f->key && f->tag != tag)
                f++;
        if (!f->key || tag == 0) {
                (void)reader_get_blob(r, &n); /* of a later version */
        } else if (f->type == FACT_TEXT) {
                reader_get_string(r, text, sizeof(text));
                fact_set_text(f, ret, text);
        } else {
                fact_set_number(f, ret, get_number(r));
        }
}

static void put_extensions(struct buffer *b, const struct failover_report *r)
{
        put_elastic(b, &r->elastic);
        put_text(b, EXTENSION_SITE, r->site);
        put_number(b, EXTENSION_CHECKS_COLOR, r->checks.color);
        put_text(b, EXTENSION_CHECKS_PROBLEM, r->checks.problem);
        put_number(b, EXTENSION_WALL, r->wall);
        put_text(b, EXTENSION_ESCAPE, r->escape);
        put_facts(b, &r->facts);
        put_conditions(b, r);
        for (enum proof_kind kind = 0; kind < PROOF_KINDS; kind++)
                put_proof(b, kind, &r->proofs[kind]);
        put_number(b, EXTENSION_YIELDED, r->yielded);
        put_number(b, EXTENSION_TRIGGER, r->departure.trigger);
        put_text(b, EXTENSION_TRIGGER_DETAIL, r->departure.detail);
        put_number(b, EXTENSION_CRASHED, r->departure.crashed);
        put_number(b, EXTENSION_GATE, r->gate);
        put_number(b, EXTENSION_SUSPENDED, r->state == FAILOVER_SUSPENDED);
        put_number(b, EXTENSION_KEPT, r->is_kept);
        put_number(b, EXTENSION_CAN_FOLLOW, r->can_follow);
        put_number(b, EXTENSION_CAN_LEAVE, r->can_leave);
        put_number(b, EXTENSION_VIPS_DIGEST, r->vips_digest);
        put_number(b, EXTENSION_SYNC_ID, r->sync_id);
        put_number(b, EXTENSION_OUTAGE, r->outage);
        put_number(b, EXTENSION_FOLLOWED, r->followed);
        put_reach(b, &r->reach);
        put_upgrade(b, &r->upgrade);
        put_option_digests(b, &r->option_digests);
        for (unsigned i = 0; i < r->facts.findings.n; i++)
                put_finding(b, &r->facts.findings.list[i]);
}

static void get_extension(struct reader *r, struct failover_report *ret)
{
        uint8_t tag = reader_get_u8(r);

        switch (tag) {
        case EXTENSION_ELASTIC:
                get_elastic(r, &ret->elastic);
                break;
        case EXTENSION_PROOF:
                get_proof(r, ret->proofs);
                break;
        case EXTENSION_FINDING:
                get_finding(r, &ret->facts.findings);
                break;
        case EXTENSION_REACH:
                get_reach(r, &ret->reach);
                break;
        case EXTENSION_UPGRADE:
                get_upgrade(r, &ret->upgrade);
                break;
        case EXTENSION_OPTION_DIGESTS:
                get_option_digests(r, &ret->option_digests);
                break;
        case EXTENSION_SITE:
                reader_get_string(r, ret->site, sizeof(ret->site));
                break;
        case EXTENSION_WALL:
                ret->wall = get_number(r);
                break;
        case EXTENSION_CHECKS_COLOR:
                ret->checks.color = get_color(r);
                break;
        case EXTENSION_CHECKS_PROBLEM:
                reader_get_string(r, ret->checks.problem, sizeof(ret->checks.problem));
                break;
        case EXTENSION_ESCAPE:
                reader_get_string(r, ret->escape, sizeof(ret->escape));
                break;
        case EXTENSION_CONDITIONS:
                ret->conditions = (unsigned)(get_number(r) & CONDITIONS_KNOWN);
                break;
        case EXTENSION_YIELDED:
                ret->yielded = get_cause(r);
                break;
        case EXTENSION_TRIGGER:
                ret->departure.trigger = get_trigger(r);
                break;
        case EXTENSION_TRIGGER_DETAIL:
                reader_get_string(r, ret->departure.detail, sizeof(ret->departure.detail));
                break;
        case EXTENSION_CRASHED:
                ret->departure.crashed = get_number(r) != 0;
                break;
        case EXTENSION_SUSPENDED:
                if (get_number(r) != 0)
                        ret->state = FAILOVER_SUSPENDED;
                break;
        case EXTENSION_KEPT:
                ret->is_kept = get_number(r) != 0;
                break;
        case EXTENSION_CAN_FOLLOW:
                ret->can_follow = get_number(r) != 0;
                break;
        case EXTENSION_CAN_LEAVE:
                ret->can_leave = get_number(r) != 0;
                break;
        case EXTENSION_GATE:
                ret->gate = get_gate(r);
                break;
        case EXTENSION_VIPS_DIGEST:
                ret->vips_digest = get_number(r);
                break;
        case EXTENSION_SYNC_ID:
                ret->sync_id = get_number(r);
                break;
        case EXTENSION_OUTAGE:
                ret->outage = get_number(r);
                break;
        case EXTENSION_FOLLOWED:
                ret->followed = get_number(r);
                break;
        default:
                get_fact(r, tag, &ret->facts);
        }
}

/* Left out where it would say nothing. */
static void put_tail(struct buffer *b, const struct failover_report *r)
{
        uint8_t gtids[1 + GTID_SET_BYTES_MAX];
        size_t begin = b->n, end;

        buffer_put_blob(b, gtids, gtid_encode(&r->position.gtids, gtids, sizeof(gtids)));
        buffer_put_u64(b, r->n_errant);
        end = b->n;
        put_extensions(b, r);
        if (b->n == end && r->position.gtids.kind == GTID_NONE)
                b->n = begin;
}

static void get_tail(struct reader *r, struct failover_report *ret)
{
        size_t n;
        const uint8_t *gtids;

        if (r->failed || r->n == 0)
                return;
        gtids = reader_get_blob(r, &n);
        if (!r->failed && !gtid_decode(gtids, n, &ret->position.gtids))
                r->failed = true;
        ret->n_errant = reader_get_u64(r);
        while (!r->failed && r->n > 0)
                get_extension(r, ret);
}

void service_report_put(struct buffer *b, const struct failover_report *r)
{
        uint8_t position[POSITION_BYTES];
        uint8_t flags = (uint8_t)(r->healthy | r->writable << 1 | r->streaming << 2 |
                                  r->frozen << 3 | r->facts.clean << 4 | r->closed << 5 |
                                  r->drained << 6 | r->facts.outdated << 7);

        buffer_put_u8(b, (uint8_t)(r->state == FAILOVER_SUSPENDED ? FAILOVER_MASTER : r->state));
        buffer_put_u8(b, (uint8_t)r->database);
        buffer_put_u8(b, (uint8_t)r->role);
        buffer_put_u8(b, flags);
        buffer_put_u64(b, r->round);
        buffer_put_u64(b, r->epoch);
        position_encode(&r->position, position);
        buffer_put(b, position, sizeof(position));
        buffer_put_u8(b, r->upstream);
        buffer_put_u32(b, r->priority);
        buffer_put_string(b, r->reason);
        put_tail(b, r);
}

void service_report_get(struct reader *r, struct failover_report *ret)
{
        uint8_t state = reader_get_u8(r), database = reader_get_u8(r), role = reader_get_u8(r);
        uint8_t flags = reader_get_u8(r);

        if (state > FAILOVER_FENCED || database > FAILOVER_DATABASE_FOREIGN ||
            role > FAILOVER_ROLE_STANDBY)
                r->failed = true;
        *ret = (struct failover_report){ .known = true,
                                         .state = state,
                                         .database = database,
                                         .role = role,
                                         .healthy = flags & 1,
                                         .writable = flags & 2,
                                         .streaming = flags & 4,
                                         .frozen = flags & 8,
                                         .facts.clean = flags & 16,
                                         .closed = flags & 32,
                                         .drained = flags & 64,
                                         .facts.outdated = flags & 128 };
        ret->round = reader_get_u64(r);
        ret->epoch = reader_get_u64(r);
        position_get(r, &ret->position);
        ret->upstream = reader_get_u8(r);
        ret->priority = reader_get_u32(r);
        reader_get_string(r, ret->reason, sizeof(ret->reason));
        get_tail(r, ret);
}
