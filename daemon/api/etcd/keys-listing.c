/*
 * Reads of directories. The answer about a large one is made in pieces, as its client takes them, and shows one
 * state: that of its beginning.
 */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/etcd/keys.h"
#include "daemon/api/internal.h"
#include "election/base/memory.h"

enum {
        STEPS_AT_ONCE = 200, /* of a scan, in one turn */
};

struct listing {
        struct api *api;
        struct http_request *request;
        struct keys_text text;
        uint64_t index; /* of the store, when it began */
        struct buffer piece; /* that was not sent yet */
        size_t n_sent;
        bool is_kept; /* the request waits for its turns */
};

static void listing_free(struct listing *l)
{
        store_scan_free(l->text.scan);
        buffer_done(&l->piece);
        free(l);
}

static void listing_gone(struct http_request *r)
{
        listing_free(r->userdata);
}

/* All of it, or the last piece. For HEAD only its length matters, and nothing was sent. */
static void end(struct listing *l)
{
        struct http_request *r = l->request;

        if (l->n_sent > 0 && r->method != HTTP_HEAD) {
                http_stream_end(r, KEYS_TYPE, l->piece.bytes, l->piece.n);
        } else {
                api_keys_headers(l->api, r, l->index);
                http_reply(r, HTTP_OK, KEYS_TYPE, l->piece.bytes, l->n_sent + l->piece.n);
        }
        listing_free(l);
}

static void send_piece(struct listing *l)
{
        struct http_request *r = l->request;

        if (r->method != HTTP_HEAD) {
                if (l->n_sent == 0) {
                        api_keys_headers(l->api, r, l->index);
                        http_stream_begin(r, KEYS_TYPE);
                }
                http_stream_send(r, l->piece.bytes, l->piece.n);
        }
        l->n_sent += l->piece.n;
        buffer_clear(&l->piece);
}

static bool go_on(struct listing *l);

static void on_turn(struct http_request *r)
{
        (void)go_on(r->userdata); /* it is kept already */
}

/* The store has no room for the state that it shows: what was sent is not whole, or nobody needs it. */
static void lose(struct listing *l)
{
        http_on_gone(l->request, NULL, NULL, false);
        http_stream_cut(l->request);
        listing_free(l);
}

/* Returns false, without an answer, if the first turn is not enough and the request may not wait. */
static bool go_on(struct listing *l)
{
        switch (keys_put_some(&l->piece, &l->text, STEPS_AT_ONCE)) {
        case KEYS_WHOLE:
                end(l);
                return true;
        case KEYS_LOST:
                lose(l);
                return true;
        case KEYS_MORE:
                break;
        }
        if (!l->is_kept && !http_may_keep(l->request)) {
                listing_free(l);
                return false;
        }
        if (!l->is_kept)
                http_on_gone(l->request, listing_gone, l, false);
        l->is_kept = true;
        if (l->piece.n >= KEYS_PIECE)
                send_piece(l);
        http_wait_turn(l->request, on_turn, true);
        return true;
}

bool api_list(struct api *a, struct http_request *r, const struct store_node *node,
              struct store_listing listing, struct keys_clock clock)
{
        struct listing *l = must_alloc(1, sizeof(*l));

        l->api = a;
        l->request = r;
        l->index = store_index(api_store(a));
        l->text.scan = store_scan_new(api_store(a), node, listing);
        l->text.clock = clock;
        return go_on(l);
}
