/*
 * What a member learns outside the log, and must still know after a restart: which members obey
 * rule K1, that it is deposed, and while the log stands still its tally, the masters' last positions
 * and its pledges. The local state is text, with one fact on each line.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "election/node-internal.h"

#define LOOK_INTERVAL USEC_PER_SEC
#define UNLOGGED_MIN USEC_PER_SEC /* a position is normally in the log within milliseconds */
#define RUNS_2_0 " 2.0" /* after "spares ID": 1.2 skips it, and never writes it */

enum { LINE_SIZE = NAME_SIZE + 2 * STORE_POSITION_MAX + 128 };

static bool lacks_etcd(const struct node *n)
{
        return n->config.has_etcd &&
               (n->etcd.is_refused || (n->etcd.state != NODE_ETCD_READY &&
                                       (n->etcd.n_failures > 0 || n->memo.has_tally)));
}

static void put_position(const struct node_promise *p, struct buffer *b)
{
        char text[LINE_SIZE];

        (void)snprintf(text, sizeof(text), "position %s %" PRIu64 " %" PRIu64 " ",
                       p->renewal.service, p->renewal.epoch, p->index_unlogged);
        buffer_put_text(b, text);
        for (size_t i = 0; i < p->renewal.n_position; i++) {
                (void)snprintf(text, sizeof(text), "%02x", p->renewal.position[i]);
                buffer_put_text(b, text);
        }
        buffer_put_u8(b, '\n');
}

/* A member that is down cannot say so again, and without that a master gets no respite. */
static void put_sparing(const struct node *n, struct buffer *b)
{
        char text[LINE_SIZE];

        for (node_id id = 1; id <= MEMBERS_MAX && !n->memo.has_failed; id++) {
                if (!n->presences[id].spares_kept)
                        continue;
                (void)snprintf(text, sizeof(text), "spares %u%s\n", id,
                               n->presences[id].runs_1_2 ? "" : RUNS_2_0);
                buffer_put_text(b, text);
        }
}

/* Returns the length of the part that others rely on. The positions follow it. */
static size_t compose(const struct node *n, struct buffer *b)
{
        char text[LINE_SIZE];
        size_t n_binding;

        buffer_clear(b);
        if (n->deposed_by != NODE_NOBODY) {
                (void)snprintf(text, sizeof(text), "deposed %u\n", n->deposed_by);
                buffer_put_text(b, text);
        }
        if (lacks_etcd(n)) {
                (void)snprintf(text, sizeof(text), "tally %" PRIu64 " %" PRIu64 "\n",
                               n->inquiry.tally, n->disks[n->config.self].last.number);
                buffer_put_text(b, text);
        }
        for (size_t i = 0; i < n->config.n_services; i++) {
                struct service_pledge pledge = service_pledge_of(n->services, i);

                if (!service_pledge_exists(pledge))
                        continue;
                (void)snprintf(text, sizeof(text), "pledge %s %" PRIu64 " %d\n",
                               service_config(n->services, i)->name, pledge.epoch,
                               pledge.gives_up_sync);
                buffer_put_text(b, text);
        }
        put_sparing(n, b);
        n_binding = b->n;
        for (const struct node_promise *p = n->promises.list; p < n->promises.list + n->promises.n;
             p++)
                if (p->is_unlogged && instant_until(n->now, p->unlogged_since) >= UNLOGGED_MIN)
                        put_position(p, b);
        buffer_put_u8(b, '\0');
        return n_binding;
}

/* Whether the disk has the first @size bytes of the new text, and at most positions behind them. */
static bool has_binding_part(const struct node_local_state *m, size_t size)
{
        const char *stored = (const char *)m->stored.bytes;

        return m->stored.n > size && memcmp(stored, m->written.bytes, size) == 0 &&
               (stored[size] == '\0' ||
                strncmp(stored + size, "position ", strlen("position ")) == 0);
}

/* Positions change all the time, and are written once a second. */
void node_memo_look(struct node *n)
{
        struct node_local_state *m = &n->memo;
        bool is_due = instant_reached(m->look_at, n->now);

        if (m->is_writing || !(is_due || m->has_news))
                return;
        m->has_news = false;
        if (is_due)
                m->look_at = instant_after(n->now, LOOK_INTERVAL);
        if (has_binding_part(m, compose(n, &m->written))) {
                m->has_tally = lacks_etcd(n);
                service_pledges_stored(n->services);
                if (!is_due ||
                    strcmp((const char *)m->stored.bytes, (const char *)m->written.bytes) == 0)
                        return;
        }
        m->has_tally = m->has_tally || lacks_etcd(n);
        m->is_writing = true;
        node_add(n, NODE_MEMO)->text = (const char *)m->written.bytes;
}

/* After a failure, the disk may have either text. */
void node_memo_stored(struct node *n, bool ok)
{
        struct node_local_state *m = &n->memo;

        m->is_writing = false;
        buffer_clear(&m->stored);
        m->has_news = ok;
        m->has_failed |= !ok;
        if (ok)
                buffer_put(&m->stored, m->written.bytes, m->written.n);
}

static void recall_position(struct node *n, const char *service, const char *rest)
{
        struct store_renewal renewal = { 0 };
        uint64_t index;
        int used = 0;

        if (sscanf(rest, "%" SCNu64 " %" SCNu64 " %n", &renewal.epoch, &index, &used) != 2)
                return;
        for (rest += used; renewal.n_position < STORE_POSITION_MAX && rest[0] && rest[1] &&
                           sscanf(rest, "%2hhx", &renewal.position[renewal.n_position]) == 1;
             rest += 2)
                renewal.n_position++;
        memcpy(renewal.service, service, strlen(service) + 1);
        node_promise_recall(n, &renewal, index);
}

static void recall_pledge(struct node *n, const char *name, const char *rest)
{
        size_t service = service_find(n->services, name);
        uint64_t epoch, gives_up_sync;

        if (service < n->config.n_services &&
            sscanf(rest, "%" SCNu64 " %" SCNu64, &epoch, &gives_up_sync) == 2)
                service_pledge_recall(n->services, service,
                                      (struct service_pledge){ epoch, gives_up_sync != 0 });
}

/*
 * Each start passes one milestone. If there are more, a version that knows no local state may have run
 * meanwhile, and the tally says nothing about that.
 */
static void recall_tally(struct node *n, uint64_t tally, const char *rest)
{
        uint64_t milestone;

        n->memo.has_tally = true;
        if (sscanf(rest, "%" SCNu64, &milestone) == 1 &&
            milestone + 1 == n->config.milestone.number)
                n->inquiry.tally = tally;
}

static void recall_member(struct node_presence *p, const char *rest)
{
        p->spares_kept = true;
        p->runs_1_2 = rest[0] == '\0';
}

/* A later version may have other kinds of lines. */
static void recall(struct node *n, const char *line)
{
        char name[NAME_SIZE];
        uint64_t tally, by;
        int used = 0;

        static_assert(NAME_SIZE == 64, "the width in the formats below");
        if (sscanf(line, "tally %" SCNu64 "%n", &tally, &used) == 1)
                recall_tally(n, tally, line + used);
        else if (sscanf(line, "spares %" SCNu64 "%n", &by, &used) == 1 && by >= 1 &&
                 by <= MEMBERS_MAX)
                recall_member(&n->presences[by], line + used);
        else if (sscanf(line, "position %63s%n", name, &used) == 1)
                recall_position(n, name, line + used);
        else if (sscanf(line, "pledge %63s%n", name, &used) == 1)
                recall_pledge(n, name, line + used);
        else if (sscanf(line, "deposed %" SCNu64, &by) == 1 && by >= 1 && by <= MEMBERS_MAX)
                node_depose(n, (node_id)by);
}

void node_memo_start(struct node *n, const char *text)
{
        char line[LINE_SIZE];

        buffer_put(&n->memo.stored, text, strlen(text) + 1);
        while (*text) {
                size_t length = strcspn(text, "\n");

                (void)snprintf(line, sizeof(line), "%.*s", (int)length, text);
                recall(n, line);
                text += length + (text[length] == '\n');
        }
}

void node_memo_done(struct node_local_state *m)
{
        buffer_done(&m->stored);
        buffer_done(&m->written);
}
