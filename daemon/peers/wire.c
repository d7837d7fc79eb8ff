/* Greetings and frames between members: bytes to structs and back. */
#include "daemon/peers/wire.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/charset.h"
#include "election/base/crc32c.h"

static const uint64_t greeting_magic = 0x52454550564f4146; /* "FAOVPEER" */

/* To earlier versions, any value but 0 is a refusal. */
enum { REFUSAL_UNLISTED = 2, REFUSAL_VERDICT = 3 /* plus an enum twin */ };

/* Earlier versions allow no further field, but ignore the reason of what is no refusal. */
#define BOOT_WORD "boot "
#define KEPT_OUT_WORD " out"
#define TAKES_BULK_WORD " takes-bulk"
#define IS_BULK_WORD " is-bulk"

static uint8_t refusal_of(const struct peers_greeting *greeting)
{
        if (greeting->is_verdict)
                return (uint8_t)(REFUSAL_VERDICT + greeting->twin);
        return greeting->is_unlisted ? REFUSAL_UNLISTED : greeting->is_refusal;
}

static void put_reason(struct buffer *b, const struct peers_greeting *greeting)
{
        char text[PEERS_REASON_SIZE];

        if (refusal_of(greeting) != 0 || (greeting->boot == BOOT_UNKNOWN && !greeting->takes_bulk)) {
                buffer_put_string(b, greeting->reason);
                return;
        }
        (void)snprintf(text, sizeof(text), BOOT_WORD "%" PRIx32 "%s%s%s", greeting->boot,
                       greeting->is_kept_out ? KEPT_OUT_WORD : "", greeting->takes_bulk ? TAKES_BULK_WORD : "",
                       greeting->is_bulk ? IS_BULK_WORD : ""); /* fits */
        buffer_put_string(b, text);
}

static void take_boot(struct peers_greeting *greeting)
{
        char *end;

        greeting->boot = BOOT_UNKNOWN;
        greeting->is_kept_out = greeting->takes_bulk = greeting->is_bulk = false;
        if (greeting->is_refusal || strncmp(greeting->reason, BOOT_WORD, strlen(BOOT_WORD)) != 0)
                return;
        greeting->boot = (uint32_t)strtoul(greeting->reason + strlen(BOOT_WORD), &end, 16);
        greeting->is_kept_out = strncmp(end, KEPT_OUT_WORD, strlen(KEPT_OUT_WORD)) == 0;
        greeting->takes_bulk = strstr(end, TAKES_BULK_WORD) != NULL;
        greeting->is_bulk = strstr(end, IS_BULK_WORD) != NULL;
        greeting->reason[0] = '\0';
}

static void put_milestones(struct buffer *b, const struct milestones *m)
{
        buffer_put_u8(b, (uint8_t)m->n);
        for (unsigned i = 0; i < m->n; i++) {
                buffer_put_u64(b, m->list[i].number);
                buffer_put_u64(b, m->list[i].salt);
        }
}

static void get_milestones(struct reader *r, struct milestones *ret)
{
        unsigned n = reader_get_u8(r);

        *ret = (struct milestones){ 0 };
        for (unsigned i = 0; i < n; i++) {
                struct milestone next = { .number = reader_get_u64(r) };

                next.salt = reader_get_u64(r);
                if (next.number <= milestones_last(ret).number)
                        r->failed = true;
                milestones_add(ret, &next);
        }
        if (n > MILESTONES_MAX)
                r->failed = true;
}

void peers_greeting_put(struct buffer *b, const struct peers_greeting *greeting)
{
        const struct peers_standing *s = &greeting->standing;
        struct milestones standing = { 0 };

        /* Who is not listed is told neither disk nor milestones, so their places are free. */
        if (s->index != 0)
                milestones_add(&standing, &(struct milestone){ .number = s->index, .salt = s->term });
        buffer_put_u64(b, greeting_magic);
        buffer_put_u32(b, PEERS_PROTOCOL_VERSION);
        buffer_put_u64(b, greeting->cluster_id);
        buffer_put_u64(b, s->index != 0 ? greeting->seal : greeting->incarnation);
        buffer_put_u8(b, greeting->from);
        buffer_put_u8(b, greeting->to);
        put_milestones(b, s->index != 0 ? &standing : &greeting->milestones);
        buffer_put_u8(b, refusal_of(greeting));
        buffer_put_u8(b, greeting->is_outdated);
        put_reason(b, greeting);
}

int peers_greeting_parse(const uint8_t *bytes, size_t n, struct peers_greeting *ret,
                         uint32_t *ret_version)
{
        struct reader r = reader_of(bytes, n);
        uint32_t version;
        uint8_t refusal;

        if (reader_get_u64(&r) != greeting_magic)
                return -EBADMSG;
        version = reader_get_u32(&r);
        if (r.failed)
                return -EBADMSG;
        if (version != PEERS_PROTOCOL_VERSION) {
                *ret_version = version;
                return -EPROTONOSUPPORT;
        }
        ret->cluster_id = reader_get_u64(&r);
        ret->incarnation = reader_get_u64(&r);
        ret->from = reader_get_u8(&r);
        ret->to = reader_get_u8(&r);
        get_milestones(&r, &ret->milestones);
        refusal = reader_get_u8(&r);
        ret->is_refusal = refusal != 0;
        ret->is_unlisted = refusal == REFUSAL_UNLISTED;
        ret->is_verdict = refusal >= REFUSAL_VERDICT && refusal <= REFUSAL_VERDICT + TWIN_CERTAIN;
        ret->twin = ret->is_verdict ? (enum twin)(refusal - REFUSAL_VERDICT) : TWIN_NONE;
        ret->is_outdated = reader_get_u8(&r) != 0;
        reader_get_string(&r, ret->reason, sizeof(ret->reason));
        if (!reader_done(&r))
                return -EBADMSG;
        if (ret->is_unlisted && ret->milestones.n > 0) {
                struct milestone m = milestones_last(&ret->milestones);

                ret->standing = (struct peers_standing){ .term = m.salt, .index = m.number };
                ret->seal = ret->incarnation;
                ret->incarnation = 0;
                ret->milestones = (struct milestones){ 0 };
        }
        charset_make_plain(ret->reason); /* it goes to the journal */
        take_boot(ret);
        return 0;
}

struct peers_frame peers_frame_of(const void *bytes, size_t n)
{
        return (struct peers_frame){ .n = (uint32_t)n, .crc = n ? crc32c(0, bytes, n) : 0 };
}

static void put_u32(uint8_t *ret, uint32_t value)
{
        for (unsigned i = 0; i < 4; i++)
                ret[i] = (uint8_t)(value >> 8 * i);
}

void peers_frame_put(uint8_t ret[PEERS_FRAME_HEADER], const struct peers_frame *frame)
{
        put_u32(ret, frame->n);
        put_u32(ret + 4, frame->crc);
}

struct peers_frame peers_frame_parse(const uint8_t bytes[PEERS_FRAME_HEADER])
{
        struct reader r = reader_of(bytes, PEERS_FRAME_HEADER);
        struct peers_frame frame;

        frame.n = reader_get_u32(&r);
        frame.crc = reader_get_u32(&r);
        return frame;
}
