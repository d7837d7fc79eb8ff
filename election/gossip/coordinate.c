/*
 * Vivaldi (Dabek et al. 2004): between us and each member that we ping is a spring, as long as the ping
 * took; it pushes or pulls us until all are nearly at rest. With the refinements and constants of serf, so
 * that both kinds of members find their places together.
 */
#include "election/gossip/coordinate.h"

#include <math.h>
#include <string.h>

#include "election/gossip/wire/msgpack.h"

enum { PAYLOAD_VERSION = 1 };

#define ERROR_MAX 1.5 /* of whoever has measured nothing yet */
#define ERROR_GAIN 0.25 /* c_e and c_c: what one ping changes at most */
#define PLACE_GAIN 0.25
#define HEIGHT_MIN 10e-6
#define GRAVITY_RHO 150.0
#define TINY 1e-6 /* who is nearer than that is in the same place */
#define FAR 10.0 /* nobody is so many seconds away: a larger number is a mistake or a lie */

static double length_of(const double *vector)
{
        double sum = 0;

        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                sum += vector[i] * vector[i];
        return sqrt(sum);
}

/* From @b to @a, through the network alone. Returns how far that is. */
static double way_between(const struct gossip_coordinate *a, const struct gossip_coordinate *b,
                          double way[static GOSSIP_DIMENSIONS])
{
        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                way[i] = a->vector[i] - b->vector[i];
        return length_of(way);
}

/* Seconds, by places and heights. */
static double plain_distance(const struct gossip_coordinate *a, const struct gossip_coordinate *b)
{
        double way[GOSSIP_DIMENSIONS];

        return way_between(a, b, way) + a->height + b->height;
}

static double distance(const struct gossip_coordinate *a, const struct gossip_coordinate *b)
{
        double plain = plain_distance(a, b), adjusted = plain + a->adjustment + b->adjustment;

        return adjusted > 0 ? adjusted : plain;
}

usec_t gossip_distance(const struct gossip_coordinate *a, const struct gossip_coordinate *b)
{
        return (usec_t)(distance(a, b) * (double)USEC_PER_SEC + 0.5);
}

static bool is_possible(const struct gossip_coordinate *c)
{
        bool is_near = fabs(c->adjustment) <= FAR && c->height >= 0 && c->height <= FAR &&
                       c->error >= 0 && c->error <= FAR; /* no comparison is true for a NaN */

        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                is_near &= fabs(c->vector[i]) <= FAR;
        return is_near;
}

/* Finding our place. */

static void begin(struct place *p)
{
        p->coordinate = (struct gossip_coordinate){ .error = ERROR_MAX, .height = HEIGHT_MIN };
        memset(p->residues, 0, sizeof(p->residues));
}

void place_init(struct place *p, uint64_t seed)
{
        *p = (struct place){ .random = { seed } };
        begin(p);
}

/*
 * One answer that was held up says nothing about the way: the median of the last three counts (Ledlie
 * et al. 2007).
 */
static usec_t usual_time(struct ping_times *t, usec_t took)
{
        usec_t a, b, c;

        if (t->list[0] == 0) {
                for (unsigned i = 0; i < COORDINATE_TIMES; i++)
                        t->list[i] = took;
        }
        t->list[t->at++ % COORDINATE_TIMES] = took;
        a = t->list[0] < t->list[1] ? t->list[0] : t->list[1];
        b = t->list[0] < t->list[1] ? t->list[1] : t->list[0];
        c = t->list[2];
        return c < a ? a : c > b ? b : c;
}

/*
 * Away from @there by @seconds, towards it if they are less than none. A part of the way are the lines of
 * both into the network: that part changes our height.
 */
static void move(struct place *p, const struct gossip_coordinate *there, double seconds)
{
        struct gossip_coordinate *here = &p->coordinate;
        double way[GOSSIP_DIMENSIONS], length = way_between(here, there, way);
        double lines = here->height + there->height;

        if (length < TINY) { /* in any direction, or all would stay in one place */
                for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                        way[i] = (double)random_below(&p->random, 2001) - 1000;
                length = length_of(way);
                lines = 0;
        }
        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                here->vector[i] += seconds * way[i] / (length + lines);
        here->height = fmax(here->height + seconds * lines / (length + lines), HEIGHT_MIN);
}

/* Whoever is less sure of its place moves more. */
static void follow_spring(struct place *p, const struct gossip_coordinate *there, double took)
{
        struct gossip_coordinate *here = &p->coordinate;
        double stretched = took - plain_distance(here, there);
        double weight = here->error / fmax(here->error + there->error, TINY);

        here->error += ERROR_GAIN * weight * (fabs(stretched) / took - here->error);
        here->error = fmin(here->error, ERROR_MAX);
        move(p, there, PLACE_GAIN * weight * stretched);
}

/* What no place can express, because the network is no space (Lee et al. 2010). */
static void adjust(struct place *p, const struct gossip_coordinate *there, double took)
{
        double sum = 0;

        p->residues[p->n_measured % COORDINATE_RESIDUES] = took -
                                                           plain_distance(&p->coordinate, there);
        for (size_t i = 0; i < COORDINATE_RESIDUES; i++)
                sum += p->residues[i];
        /* the other one has its half */
        p->coordinate.adjustment = sum / (double)COORDINATE_RESIDUES / 2;
}

/* Or all together would drift away, which no spring resists (Ledlie et al. 2007). */
static void follow_gravity(struct place *p)
{
        double pull = length_of(p->coordinate.vector) / (GRAVITY_RHO * GRAVITY_RHO);

        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                p->coordinate.vector[i] *= 1 - pull;
}

void place_measured(struct place *p, struct ping_times *times,
                    const struct gossip_coordinate *there, usec_t took)
{
        double seconds = (double)usual_time(times, took) / (double)USEC_PER_SEC;

        if (seconds <= 0 || seconds > FAR)
                return;
        follow_spring(p, there, seconds);
        adjust(p, there, seconds);
        follow_gravity(p);
        p->n_measured++;
        if (!is_possible(&p->coordinate)) { /* where a liar has drawn us */
                begin(p);
                p->n_resets++;
        }
}

/* Telling it. */

void gossip_put_coordinate(struct buffer *b, const struct gossip_coordinate *c)
{
        msgpack_put_map(b, 4);
        msgpack_put_string(b, "Adjustment");
        msgpack_put_double(b, c->adjustment);
        msgpack_put_string(b, "Error");
        msgpack_put_double(b, c->error);
        msgpack_put_string(b, "Height");
        msgpack_put_double(b, c->height);
        msgpack_put_string(b, "Vec");
        msgpack_put_array(b, GOSSIP_DIMENSIONS);
        for (size_t i = 0; i < GOSSIP_DIMENSIONS; i++)
                msgpack_put_double(b, c->vector[i]);
}

void coordinate_encode(const struct gossip_coordinate *c, struct buffer *b)
{
        buffer_put_u8(b, PAYLOAD_VERSION);
        gossip_put_coordinate(b, c);
}

static void get_vector(struct reader *r, struct gossip_coordinate *c)
{
        r->failed |= msgpack_get_array(r) != GOSSIP_DIMENSIONS;
        for (size_t i = 0; i < GOSSIP_DIMENSIONS && !r->failed; i++)
                c->vector[i] = msgpack_get_double(r);
}

bool coordinate_decode(struct raw payload, struct gossip_coordinate *ret)
{
        struct reader r = reader_of(payload.bytes, payload.n);
        struct gossip_coordinate c = { .vector = { INFINITY } }; /* until one comes */

        r.failed |= reader_get_u8(&r) != PAYLOAD_VERSION;
        for (size_t n = msgpack_get_map(&r); n > 0 && !r.failed; n--) {
                struct raw key = msgpack_get_raw(&r);

                if (raw_equal(key, raw_of("Adjustment")))
                        c.adjustment = msgpack_get_double(&r);
                else if (raw_equal(key, raw_of("Error")))
                        c.error = msgpack_get_double(&r);
                else if (raw_equal(key, raw_of("Height")))
                        c.height = msgpack_get_double(&r);
                else if (raw_equal(key, raw_of("Vec")))
                        get_vector(&r, &c);
                else
                        (void)msgpack_skip(&r); /* of a later version */
        }
        if (r.failed || !is_possible(&c))
                return false;
        *ret = c;
        return true;
}
