/*
 * What each member tells all others about itself once a second: that it confirms direct renewals,
 * whether its disk hangs, its faults, its watchdog and its links. Earlier versions send no such
 * message, and ignore it.
 */
#include "election/node-internal.h"

#define PRESENCE_INTERVAL USEC_PER_SEC
#define PRESENCE_PAUSE (20 * USEC_PER_MSEC) /* at least, however much changes */
#define DISK_HANGS_AFTER (5 * USEC_PER_SEC)

/* The bits are a format. A reader ignores those that it does not know, and what follows them. */
enum {
        PRESENCE_DISK_HANGS = 1 << 0,
        PRESENCE_CONFIG_INVALID = 1 << 1,
        PRESENCE_MEMBERS_DIFFER = 1 << 2,
        PRESENCE_STRAY_VIPS = 1 << 3, /* the number of such services follows, then their names */
        PRESENCE_DEVICES = 1 << 4, /* the number of tested fence devices follows, then each test */
        PRESENCE_WATCHDOG = 1 << 5, /* see put_watchdog() */
        PRESENCE_ETCD = 1 << 6,
        PRESENCE_RESTS = 1 << 7,
};

enum {
        WATCHDOG_REQUIRED = 1 << 0,
        WATCHDOG_USABLE = 1 << 1,
        WATCHDOG_ARMED = 1 << 2,
        WATCHDOG_SOFTDOG = 1 << 3,
};

/* A second byte of flags, at the end. */
enum {
        MORE_LACKS_ADDRESS_TAGS = 1 << 0,
        MORE_REFUSED_RELOAD = 1 << 1,
        MORE_DISK_SPACE = 1 << 2, /* the size and the free bytes follow */
        MORE_RUNS_2_0 = 1 << 3, /* or a later version */
};

void node_presence_write_begun(struct node *n, uint64_t generation)
{
        struct node_writes *w = &n->writes;

        if (w->generation_durable == w->generation)
                w->waiting_since = n->now;
        w->generation = generation;
        w->begun_at = n->now;
}

void node_presence_write_ended(struct node *n, uint64_t generation)
{
        n->writes.generation_durable = generation;
        n->writes.waiting_since = n->now;
}

bool node_disk_hangs(const struct node *n, node_id id)
{
        const struct node_writes *w = &n->writes;

        if (id == n->config.self)
                return w->generation_durable != w->generation &&
                       instant_reached(instant_after(w->waiting_since, DISK_HANGS_AFTER), n->now);
        return id <= MEMBERS_MAX && n->presences[id].disk_hangs;
}

void node_set_faults(struct node *n, const struct node_faults *faults)
{
        n->presences[n->config.self].faults = *faults;
}

const struct node_faults *node_faults_of(const struct node *n, node_id id)
{
        return &n->presences[id].faults;
}

void node_set_watchdog(struct node *n, const struct node_watchdog *watchdog)
{
        n->watchdog = *watchdog;
        n->presence_at = n->now;
        service_set_watchdog(n->services, watchdog->is_usable, watchdog->why_unusable);
}

const struct node_watchdog *node_watchdog_of(const struct node *n, node_id id)
{
        return id == n->config.self ? &n->watchdog : &n->presences[id].watchdog;
}

static bool confirms_renewals(const struct node *n, node_id id)
{
        return id == n->config.self || n->presences[id].is_told;
}

bool node_renews_directly(const struct node *n)
{
        const struct raft_members *m = raft_members(n->raft);

        for (unsigned i = 0; i < m->n_voters; i++)
                if (!confirms_renewals(n, m->voters[i]))
                        return false;
        return m->n_voters > 0;
}

bool node_presence_of_all(const struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++)
                if (!confirms_renewals(n, n->members.list[i].id))
                        return false;
        return true;
}

bool node_presence_all_rest(const struct node *n)
{
        for (unsigned i = 0; i < n->members.n; i++) {
                node_id id = n->members.list[i].id;

                if (id != n->config.self && !n->presences[id].rests)
                        return false;
        }
        return true;
}

void node_presence_restarted(struct node *n, node_id id)
{
        n->presences[id] = (struct node_presence){ .started = n->now,
                                                   .runs_1_2 = n->presences[id].runs_1_2 };
        service_pledges_forget(n->services, id);
}

bool node_ran_through(const struct node *n, node_id id, struct instant from, struct instant until)
{
        return instant_reached(n->presences[id].started, from) &&
               instant_reached(until, n->contact.heard[id]);
}

bool node_runs_1_2(const struct node *n, node_id id)
{
        return id <= MEMBERS_MAX && n->presences[id].runs_1_2;
}

static uint8_t count_devices(const struct node_faults *faults)
{
        uint8_t count = 0;

        for (unsigned id = 1; id <= MEMBERS_MAX; id++)
                if (faults->devices[id].state != NODE_DEVICE_NONE)
                        count++;
        return count;
}

static void put_devices(struct buffer *b, const struct node_faults *faults)
{
        buffer_put_u8(b, count_devices(faults));
        for (unsigned id = 1; id <= MEMBERS_MAX; id++) {
                const struct node_device *d = &faults->devices[id];

                if (d->state == NODE_DEVICE_NONE)
                        continue;
                buffer_put_u8(b, (uint8_t)id);
                buffer_put_u8(b, (uint8_t)d->state);
                buffer_put_u64(b, d->age);
                buffer_put_string(b, d->text);
        }
}

/* A later version may have more states. */
static void get_devices(struct reader *r, struct node_faults *faults)
{
        for (unsigned left = reader_get_u8(r); left > 0 && !r->failed; left--) {
                uint8_t id = reader_get_u8(r), state = reader_get_u8(r);
                struct node_device d = { .state = state, .age = reader_get_u64(r) };

                reader_get_string(r, d.text, sizeof(d.text));
                if (id <= MEMBERS_MAX && state < NODE_DEVICE_STATES)
                        faults->devices[id] = d;
        }
}

static void put_watchdog(struct buffer *b, const struct node_watchdog *w)
{
        buffer_put_u8(b, (uint8_t)((w->is_required ? WATCHDOG_REQUIRED : 0) |
                                   (w->is_usable ? WATCHDOG_USABLE : 0) |
                                   (w->is_armed ? WATCHDOG_ARMED : 0) |
                                   (w->is_softdog ? WATCHDOG_SOFTDOG : 0)));
        buffer_put_u64(b, w->timeout);
        buffer_put_u64(b, w->lateness);
        buffer_put_string(b, w->device);
        buffer_put_string(b, w->why_unusable);
        buffer_put_string(b, w->unguarded);
}

static void get_watchdog(struct reader *r, struct node_watchdog *w)
{
        uint8_t flags = reader_get_u8(r);

        w->is_on = true;
        w->is_required = flags & WATCHDOG_REQUIRED;
        w->is_usable = flags & WATCHDOG_USABLE;
        w->is_armed = flags & WATCHDOG_ARMED;
        w->is_softdog = flags & WATCHDOG_SOFTDOG;
        w->timeout = reader_get_u64(r);
        w->lateness = reader_get_u64(r);
        reader_get_string(r, w->device, sizeof(w->device));
        reader_get_string(r, w->why_unusable, sizeof(w->why_unusable));
        reader_get_string(r, w->unguarded, sizeof(w->unguarded));
}

static void put_more(struct buffer *b, const struct node_faults *faults)
{
        uint8_t flags = (uint8_t)(MORE_RUNS_2_0 |
                                  (faults->lacks_address_tags ? MORE_LACKS_ADDRESS_TAGS : 0) |
                                  (faults->has_refused_reload ? MORE_REFUSED_RELOAD : 0) |
                                  (faults->disk_size > 0 ? MORE_DISK_SPACE : 0));

        buffer_put_string(b, faults->address_conflict);
        buffer_put_u8(b, flags);
        if (flags & MORE_DISK_SPACE) {
                buffer_put_u64(b, faults->disk_size);
                buffer_put_u64(b, faults->disk_free);
        }
}

/* Returns the flags. */
static uint8_t get_more(struct reader *r, struct node_faults *faults)
{
        uint8_t flags;

        if (r->n > 0)
                reader_get_string(r, faults->address_conflict, sizeof(faults->address_conflict));
        flags = r->n > 0 ? reader_get_u8(r) : 0;
        faults->lacks_address_tags = flags & MORE_LACKS_ADDRESS_TAGS;
        faults->has_refused_reload = flags & MORE_REFUSED_RELOAD;
        if (flags & MORE_DISK_SPACE) {
                faults->disk_size = reader_get_u64(r);
                faults->disk_free = reader_get_u64(r);
        }
        return flags;
}

void node_presence_tell(struct node *n, node_id to)
{
        const struct node_faults *faults = node_faults_of(n, n->config.self);
        uint8_t n_strays = 0;
        struct buffer *b;

        node_etcd_peer_tell(n, to);
        b = node_send_extension(n, to, NODE_EXTENSION_PRESENCE);
        for (size_t i = 0; i < n->config.n_services; i++)
                if (faults->has_stray_vips[i])
                        n_strays++;
        buffer_put_u8(b, (uint8_t)((node_disk_hangs(n, n->config.self) ? PRESENCE_DISK_HANGS : 0) |
                                   (faults->is_config_invalid ? PRESENCE_CONFIG_INVALID : 0) |
                                   (faults->do_members_differ ? PRESENCE_MEMBERS_DIFFER : 0) |
                                   (n->config.rests ? PRESENCE_RESTS : 0) |
                                   (n->config.has_etcd ? PRESENCE_ETCD : 0) |
                                   (n->watchdog.is_on ? PRESENCE_WATCHDOG : 0) |
                                   (n_strays > 0 ? PRESENCE_STRAY_VIPS : 0) |
                                   (count_devices(faults) > 0 ? PRESENCE_DEVICES : 0)));
        if (n_strays > 0)
                buffer_put_u8(b, n_strays);
        for (size_t i = 0; i < n->config.n_services; i++)
                if (faults->has_stray_vips[i])
                        buffer_put_string(b, service_config(n->services, i)->name);
        if (count_devices(faults) > 0)
                put_devices(b, faults);
        if (n->watchdog.is_on)
                put_watchdog(b, &n->watchdog);
        node_link_put(n, to, b);
        node_duplicate_put(n, b);
        put_more(b, faults);
        node_send_end(n);
}

static void get_strays(struct node *n, struct reader *r, struct node_faults *faults)
{
        for (unsigned left = reader_get_u8(r); left > 0; left--) {
                char name[NAME_SIZE];
                size_t service;

                reader_get_string(r, name, sizeof(name));
                if (r->failed)
                        return;
                service = service_find(n->services, name);
                if (service < n->config.n_services)
                        faults->has_stray_vips[service] = true;
        }
}

void node_presence_told(struct node *n, node_id from, struct reader *r)
{
        uint8_t flags = reader_get_u8(r);
        struct node_faults faults = { .is_config_invalid = flags & PRESENCE_CONFIG_INVALID,
                                      .do_members_differ = flags & PRESENCE_MEMBERS_DIFFER };
        struct node_watchdog watchdog = { 0 };
        uint8_t more;

        if (flags & PRESENCE_STRAY_VIPS)
                get_strays(n, r, &faults);
        if (flags & PRESENCE_DEVICES)
                get_devices(r, &faults);
        if (flags & PRESENCE_WATCHDOG)
                get_watchdog(r, &watchdog);
        if (r->n > 0)
                node_link_get(n, from, r);
        if (r->n > 0)
                node_duplicate_get(n, from, r);
        more = get_more(r, &faults);
        if (r->failed)
                return;
        n->presences[from].is_told = n->presences[from].spares_kept = true;
        n->presences[from].runs_1_2 = !(more & MORE_RUNS_2_0);
        n->presences[from].rests = flags & PRESENCE_RESTS;
        n->presences[from].has_etcd = flags & PRESENCE_ETCD;
        n->presences[from].faults = faults;
        n->presences[from].watchdog = watchdog;
        n->presences[from].disk_hangs = flags & PRESENCE_DISK_HANGS;
}

void node_presence_hurry(struct node *n, usec_t within)
{
        if (within > PRESENCE_INTERVAL / 2)
                within = PRESENCE_INTERVAL / 2;
        if (instant_reached(n->presence_at, instant_after(n->now, within)))
                n->presence_at = n->now;
}

void node_presence_soon(struct node *n)
{
        n->presence_at = instant_earlier(n->presence_at,
                                         instant_after(n->presence_sent, PRESENCE_PAUSE));
}

void node_presence_look(struct node *n)
{
        if (!instant_reached(n->presence_at, n->now))
                return;
        n->presence_sent = n->now;
        n->presence_at = instant_after(n->now, PRESENCE_INTERVAL);
        for (unsigned i = 0; i < n->members.n; i++) {
                if (n->members.list[i].id == n->config.self)
                        continue;
                node_presence_tell(n, n->members.list[i].id);
                node_link_probe(n, n->members.list[i].id);
        }
        service_reach_repeat(n->services);
        /* A leader's writes would pile up in memory. A follower is sent only a few. */
        if (node_disk_hangs(n, n->config.self))
                node_space_hand_over(n);
}
