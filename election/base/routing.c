/* Reads routes and rules: keywords with their values, in any order. */
#include "election/base/routing.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/names.h"
#include "election/base/units.h"

enum { WORD_SIZE = ADDRESS_SIZE + 4 };

enum field {
        TO,
        FROM,
        SOURCE,
        VIA,
        INTERFACE,
        MARK,
        TABLE,
        PRIORITY,
        SCOPE,
        ONLINK,
        BLACKHOLE,
        FIELDS
};

struct keyword {
        const char *word;
        enum field field;
};

static const struct keyword of_routes[] = {
        { "to", TO },           { "src", SOURCE },    { "via", VIA },
        { "gw", VIA },          { "dev", INTERFACE }, { "table", TABLE },
        { "metric", PRIORITY }, { "onlink", ONLINK }, { "blackhole", BLACKHOLE },
        { "scope", SCOPE },     { NULL, FIELDS },
};
static const struct keyword of_rules[] = {
        { "to", TO },
        { "from", FROM },
        { "iif", INTERFACE },
        { "fwmark", MARK },
        { "table", TABLE },
        { "lookup", TABLE },
        { "priority", PRIORITY },
        { "pref", PRIORITY },
        { "preference", PRIORITY },
        { NULL, FIELDS },
};

/* Returns false behind the last word. One that is too long becomes "", which nothing accepts. */
static bool next_word(const char **text, char ret[static WORD_SIZE], const char **word_at)
{
        const char *word = *text + strspn(*text, " ");
        size_t n = strcspn(word, " "), n_kept = n < WORD_SIZE ? n : 0;

        memcpy(ret, word, n_kept);
        ret[n_kept] = '\0';
        *text = word + n;
        *word_at = n > 0 ? word : NULL;
        return n > 0;
}

static bool read_number(const char *word, uint32_t *ret)
{
        bool is_hex = strncmp(word, "0x", 2) == 0;
        uint64_t number = 0;

        if (is_hex && word[2] && !word[2 + strspn(word + 2, "0123456789abcdefABCDEF")])
                number = strtoull(word, NULL, 16);
        else if (number_parse(word, &number) < 0)
                return false;
        *ret = (uint32_t)number;
        return number <= UINT32_MAX;
}

static bool read_address(struct routing *r, const char *word, struct address *ret)
{
        if (address_parse(word, ret) < 0 || (r->family != 0 && r->family != ret->family))
                return false;
        r->family = ret->family;
        return true;
}

/* The kernel refuses a network with bits behind its prefix. */
static bool is_network(const struct address *a, unsigned length)
{
        const uint8_t *bytes = (const uint8_t *)&a->v6;

        for (size_t bit = length; bit < address_size(a) * 8; bit++)
                if (bytes[bit / 8] & (0x80 >> bit % 8))
                        return false;
        return length <= address_size(a) * 8;
}

static bool read_prefix(struct routing *r, char *word, struct address *ret, unsigned *ret_length)
{
        char *slash = strchr(word, '/');
        uint32_t length;

        if (strcmp(word, "default") == 0 || strcmp(word, "all") == 0)
                return true;
        if (slash)
                *slash = '\0';
        if (!read_address(r, word, ret))
                return false;
        length = (uint32_t)address_size(ret) * 8;
        if (slash && !read_number(slash + 1, &length))
                return false;
        *ret_length = length;
        return is_network(ret, length);
}

static bool read_value(struct routing *r, enum field field, char *word)
{
        switch (field) {
        case TO:
                return read_prefix(r, word, &r->to, &r->to_length);
        case FROM:
                return read_prefix(r, word, &r->from, &r->from_length);
        case SOURCE:
                return read_address(r, word, &r->from);
        case VIA:
                return read_address(r, word, &r->via);
        case INTERFACE:
                if (!word[0] || strlen(word) >= sizeof(r->interface))
                        return false;
                memcpy(r->interface, word, strlen(word) + 1);
                return true;
        case MARK:
                return read_number(word, &r->mark) && r->mark != 0;
        case TABLE:
                return strcmp(word, "main") == 0 || (read_number(word, &r->table) && r->table != 0);
        case PRIORITY:
                return read_number(word, &r->priority);
        case SCOPE: /* which a route without a gateway gets anyway */
                return strcmp(word, "link") == 0;
        case ONLINK:
                r->is_onlink = true;
                return true;
        case BLACKHOLE:
                r->kind = ROUTING_BLACKHOLE;
                return true;
        case FIELDS:
                break;
        }
        return false;
}

static bool is_complete(const struct routing *r, const bool has[static FIELDS])
{
        if (r->kind == ROUTING_RULE)
                return has[TABLE] && (has[FROM] || has[TO] || has[INTERFACE] || has[MARK]);
        if (r->kind == ROUTING_BLACKHOLE && (has[VIA] || has[INTERFACE] || has[SOURCE]))
                return false;
        if (has[SCOPE] && (has[VIA] || has[BLACKHOLE]))
                return false;
        return has[TO] && (has[VIA] || !has[ONLINK]);
}

/* After a failure, @word_at is the word to blame, or NULL. */
static int parse(const char *text, bool is_rule, struct routing *ret, const char **word_at)
{
        struct routing r = { .kind = is_rule ? ROUTING_RULE : ROUTING_ROUTE,
                             .table = ROUTING_TABLE_MAIN,
                             .priority = is_rule ? ROUTING_RULE_PRIORITY : 0 };
        bool has[FIELDS] = { false };
        char word[WORD_SIZE];

        while (next_word(&text, word, word_at)) {
                const struct keyword *k = is_rule ? of_rules : of_routes;
                enum field field;

                while (k->word && strcmp(k->word, word) != 0)
                        k++;
                if (!k->word && is_rule)
                        return -EINVAL;
                field = k->word ? k->field : TO; /* the destination needs no keyword */
                if (k->word && field != ONLINK && field != BLACKHOLE &&
                    !next_word(&text, word, word_at))
                        return -EINVAL;
                if (has[field] || !read_value(&r, field, word))
                        return -EINVAL;
                has[field] = true;
        }
        if (!is_complete(&r, has))
                return -EINVAL;
        *ret = r;
        return 0;
}

int routing_parse(const char *text, bool is_rule, struct routing *ret)
{
        const char *word_at;

        return parse(text, is_rule, ret, &word_at);
}

const char *routing_find_fault(const char *text, bool is_rule)
{
        const char *word_at;
        struct routing r;

        return parse(text, is_rule, &r, &word_at) < 0 ? word_at : NULL;
}

static bool same_address(const struct address *a, const struct address *b)
{
        return a->family == b->family && (a->family == 0 || address_equal(a, b));
}

bool routing_equal(const struct routing *a, const struct routing *b)
{
        return a->kind == b->kind && a->family == b->family && a->to_length == b->to_length &&
               (a->to_length == 0 || same_address(&a->to, &b->to)) &&
               a->from_length == b->from_length &&
               ((a->kind == ROUTING_RULE && a->from_length == 0) ||
                same_address(&a->from, &b->from)) &&
               same_address(&a->via, &b->via) && a->is_onlink == b->is_onlink &&
               strcmp(a->interface, b->interface) == 0 && a->mark == b->mark &&
               a->table == b->table && a->priority == b->priority;
}
