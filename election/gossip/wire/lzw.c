/* Strings are kept as a code of their beginning and a last byte. */
#include "election/gossip/wire/lzw.h"

#include <errno.h>
#include <string.h>

enum {
        CLEAR = 256, /* forgets all strings */
        END = 257,
        CODES = 4096,
        WIDTH_MIN = 9,
        WIDTH_MAX = 12,
        NONE = CODES, /* no code */
};

/* Packing. Strings that begin with the same one are a list. */
struct packer {
        struct buffer *out;
        uint32_t bits; /* that are not a whole byte yet */
        unsigned n_bits;
        unsigned width;
        unsigned last; /* the newest code */
        uint16_t first[CODES]; /* string that is longer by one byte, or 0 */
        uint16_t next[CODES]; /* another one like it */
        uint8_t byte[CODES];
};

static void put_code(struct packer *p, unsigned code)
{
        p->bits |= code << p->n_bits;
        p->n_bits += p->width;
        while (p->n_bits >= 8) {
                buffer_put_u8(p->out, (uint8_t)p->bits);
                p->bits >>= 8;
                p->n_bits -= 8;
        }
}

static void forget_strings(struct packer *p)
{
        p->width = WIDTH_MIN;
        p->last = END;
        memset(p->first, 0, sizeof(p->first));
}

/* Each code that is written makes a new one; false if there is none left and all begins anew. */
static bool count_code(struct packer *p)
{
        p->last++;
        if (p->last == 1U << p->width)
                p->width++;
        if (p->last < CODES - 1)
                return true;
        put_code(p, CLEAR);
        forget_strings(p);
        return false;
}

static unsigned longer(const struct packer *p, unsigned code, uint8_t byte)
{
        unsigned c = p->first[code];

        while (c != 0 && p->byte[c] != byte)
                c = p->next[c];
        return c;
}

void lzw_pack(struct raw bytes, struct buffer *b)
{
        struct packer p = { .out = b };
        unsigned code = bytes.n > 0 ? bytes.bytes[0] : NONE;

        forget_strings(&p);
        put_code(&p, CLEAR);
        for (size_t i = 1; i < bytes.n; i++) {
                unsigned found = longer(&p, code, bytes.bytes[i]);

                if (found != 0) {
                        code = found;
                        continue;
                }
                put_code(&p, code);
                if (count_code(&p)) {
                        p.byte[p.last] = bytes.bytes[i];
                        p.next[p.last] = p.first[code];
                        p.first[code] = (uint16_t)p.last;
                }
                code = bytes.bytes[i];
        }
        if (code != NONE) {
                put_code(&p, code);
                (void)count_code(&p); /* what is entered now is of no use */
        }
        put_code(&p, END);
        if (p.n_bits > 0)
                buffer_put_u8(b, (uint8_t)p.bits);
}

struct unpacker {
        struct raw in;
        uint32_t bits;
        unsigned n_bits;
        unsigned width;
        unsigned next; /* the code that is entered next */
        unsigned last; /* the code before, or NONE */
        uint16_t begin[CODES];
        uint8_t byte[CODES];
        uint8_t string[CODES]; /* of one code, filled from its end */
};

/* The next code, or NONE behind the last byte. */
static unsigned get_code(struct unpacker *u)
{
        unsigned code;

        while (u->n_bits < u->width) {
                if (u->in.n == 0)
                        return NONE;
                u->bits |= (uint32_t)*u->in.bytes++ << u->n_bits;
                u->in.n--;
                u->n_bits += 8;
        }
        code = u->bits & ((1U << u->width) - 1);
        u->bits >>= u->width;
        u->n_bits -= u->width;
        return code;
}

/* The string of @code, which is known; returns where in u->string it begins. */
static size_t spell(struct unpacker *u, unsigned code, size_t end)
{
        while (code > END) {
                u->string[--end] = u->byte[code];
                code = u->begin[code];
        }
        u->string[--end] = (uint8_t)code;
        return end;
}

static void enter(struct unpacker *u, unsigned code, uint8_t first)
{
        if (u->next < CODES && u->last != NONE) {
                u->begin[u->next] = (uint16_t)u->last;
                u->byte[u->next] = first;
        }
        if (u->next < CODES)
                u->next++;
        if (u->next == 1U << u->width && u->width < WIDTH_MAX)
                u->width++;
        u->last = code;
}

int lzw_unpack(struct raw packed, size_t n_max, struct buffer *b)
{
        struct unpacker u = { .in = packed, .width = WIDTH_MIN, .next = END, .last = NONE };

        for (;;) {
                unsigned code = get_code(&u);
                size_t at, end = CODES;

                if (code == END)
                        return 0;
                if (code == CLEAR) {
                        u.width = WIDTH_MIN;
                        u.next = END;
                        u.last = NONE;
                        continue;
                }
                if (code < CLEAR || (code < u.next && u.last != NONE)) {
                        at = spell(&u, code, end);
                } else if (code == u.next && code < CODES && u.last != NONE) {
                        at = spell(&u, u.last, end - 1); /* the string before, and */
                        u.string[end - 1] = u.string[at]; /* its own first byte */
                } else {
                        return -EBADMSG;
                }
                if (end - at > n_max)
                        return -E2BIG;
                n_max -= end - at;
                buffer_put(b, u.string + at, end - at);
                enter(&u, code, u.string[at]);
        }
}
