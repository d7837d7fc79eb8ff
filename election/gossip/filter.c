/*
 * For whom a query is meant. Its expressions come from the network: they are short, and matching one
 * takes a bounded number of steps. PCRE2 reads what Go's expressions use, and more.
 */
#define PCRE2_CODE_UNIT_WIDTH 8

#include <pcre2.h>
#include <string.h>

#include "election/gossip/internal.h"

enum {
        FILTER_NODES = 0,
        FILTER_TAG = 1,

        EXPRESSION_MAX = 256, /* bytes */
        STEPS_MAX = 20000,
        DEPTH_MAX = 1000,
        HEAP_MAX = 64, /* KiB */
        EXPRESSIONS_MAX = 32, /* that are looked at in one step: each may take 2 ms */
};

/* @options of PCRE2 beside those that we always want. NULL: it is none, or too long. */
static pcre2_code *compile(struct raw expression, uint32_t options)
{
        PCRE2_SIZE offset;
        int error;

        if (expression.n > EXPRESSION_MAX)
                return NULL;
        return pcre2_compile(expression.n > 0 ? expression.bytes : (PCRE2_SPTR) "", expression.n,
                             options | PCRE2_UTF | PCRE2_MATCH_INVALID_UTF |
                                     PCRE2_NEVER_BACKSLASH_C,
                             &error, &offset, NULL);
}

static bool matches(struct raw expression, const char *text, uint32_t options)
{
        pcre2_match_context *limits = pcre2_match_context_create(NULL);
        pcre2_match_data *data = pcre2_match_data_create(1, NULL);
        pcre2_code *code = compile(expression, options);
        int r = PCRE2_ERROR_NOMEMORY;

        if (code && limits && data) {
                (void)pcre2_set_match_limit(limits, STEPS_MAX); /* these cannot fail */
                (void)pcre2_set_depth_limit(limits, DEPTH_MAX);
                (void)pcre2_set_heap_limit(limits, HEAP_MAX);
                r = pcre2_match(code, (PCRE2_SPTR)text, PCRE2_ZERO_TERMINATED, 0, 0, data, limits);
        }
        pcre2_code_free(code);
        pcre2_match_data_free(data);
        pcre2_match_context_free(limits);
        return r >= 0;
}

bool gossip_expression_matches(const char *expression, const char *text)
{
        return matches(raw_of(expression), text, PCRE2_ANCHORED | PCRE2_ENDANCHORED);
}

bool gossip_expression_is_good(const char *expression)
{
        pcre2_code *code = compile(raw_of(expression), 0);
        bool is_good = code;

        pcre2_code_free(code);
        return is_good;
}

struct tag_filter {
        struct raw expression, tag;
};

static const struct msgpack_field tag_filter_fields[] = {
        { "Expr", MSGPACK_RAW, offsetof(struct tag_filter, expression) },
        { "Tag", MSGPACK_RAW, offsetof(struct tag_filter, tag) },
        { 0 },
};

static bool names_have(struct reader *r, struct raw name)
{
        bool found = false;

        for (size_t n = msgpack_get_array(r); n > 0 && !r->failed; n--)
                found |= raw_equal(msgpack_get_raw(r), name);
        return found && !r->failed;
}

static bool one_matches(struct gossip *g, struct raw filter)
{
        const struct tags *tags = &g->self->tags;
        struct reader r = reader_of(filter.bytes, filter.n);
        struct tag_filter tag;
        char key[GOSSIP_TAGS_BYTES_MAX] = "";

        switch (reader_get_u8(&r)) {
        case FILTER_NODES:
                return names_have(&r, raw_of(g->self->name));
        case FILTER_TAG:
                msgpack_get_struct(&r, tag_filter_fields, sizeof(tag), &tag);
                if (r.failed || tag.tag.n >= sizeof(key))
                        return false;
                if (g->n_expressions == EXPRESSIONS_MAX) {
                        gossip_dropped(g, GOSSIP_DROP_NO_ROOM);
                        return false;
                }
                g->n_expressions++;
                if (tag.tag.n > 0)
                        memcpy(key, tag.tag.bytes, tag.tag.n);
                return matches(tag.expression, gossip_tag_value(tags->list, tags->n, key), 0);
        default:
                return false; /* of a kind that we do not know: who knows what it excludes */
        }
}

bool filter_matches(struct gossip *g, struct raw filters)
{
        struct reader r = reader_of(filters.bytes, filters.n);
        size_t n = filters.n > 0 ? msgpack_get_array(&r) : 0;

        while (n-- > 0) {
                if (!one_matches(g, msgpack_get_raw(&r)))
                        return false;
        }
        return !r.failed;
}

/* One filter is bytes of its own inside the list. */
static void put_filter(struct buffer *list, struct buffer *filter)
{
        msgpack_put_raw(list, raw_of_buffer(filter));
        buffer_clear(filter);
}

void filter_put(struct buffer *b, const struct gossip_query *q)
{
        struct buffer filter = { 0 };

        msgpack_put_array(b, q->n_tags + (q->n_nodes > 0));
        if (q->n_nodes > 0) {
                buffer_put_u8(&filter, FILTER_NODES);
                msgpack_put_array(&filter, q->n_nodes);
                for (size_t i = 0; i < q->n_nodes; i++)
                        msgpack_put_string(&filter, q->nodes[i]);
                put_filter(b, &filter);
        }
        for (size_t i = 0; i < q->n_tags; i++) {
                struct tag_filter tag = { .expression = raw_of(q->tags[i].value),
                                          .tag = raw_of(q->tags[i].key) };

                buffer_put_u8(&filter, FILTER_TAG);
                msgpack_put_struct(&filter, tag_filter_fields, &tag);
                put_filter(b, &filter);
        }
        buffer_done(&filter);
}
