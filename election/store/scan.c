/* Listings: one state of a part of the tree, shown piece by piece while the tree changes. */
#include "election/store/scan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "election/store/state.h"

enum {
        LOOKED_AT = 16, /* nodes that one step looks at, or moves */
        /* keys that all listings sort together; then only the oldest one goes on */
        ORDERED_MAX = 8 << 20,
};

struct store_scan *store_scan_new(struct store *s, const struct store_node *node,
                                  struct store_listing listing)
{
        struct store_scan *scan = must_alloc(1, sizeof(*scan));

        scan->tree = &s->tree;
        scan->index = s->index;
        scan->n_nodes = s->tree.table.n;
        scan->listing = listing;
        scan->node = node;
        DL_APPEND2(s->tree.past.scans, scan, previous, next);
        return scan;
}

static void leave(struct store_scan *scan)
{
        struct order *order = &scan->levels[--scan->n_levels].order;

        assert(!scan->tree || scan->tree->past.n_ordered >= order->n);
        if (scan->tree)
                scan->tree->past.n_ordered -= order->n;
        order_done(order);
}

void store_scan_free(struct store_scan *scan)
{
        if (!scan)
                return;
        while (scan->n_levels > 0)
                leave(scan);
        if (scan->tree)
                DL_DELETE2(scan->tree->past.scans, scan, previous, next);
        free(scan->levels);
        free(scan);
}

/* A listing holds what it shows; that it stands before something else has to be noted there. */
static void move_to(struct scan_level *l, struct store_node *n)
{
        l->next = n;
        if (n && n->removed)
                n->awaited = true;
}

void scans_step_over(struct store_scan *scans, const struct store_node *n)
{
        struct store_scan *i;

        DL_FOREACH(scans, i)
                for (size_t k = 0; k < i->n_levels; k++)
                        if (i->levels[k].next == n)
                                move_to(&i->levels[k], n->next);
}

/* Shows a node; it is entered if its children are to follow. */
static enum store_scan_step show(struct store_scan *scan, const struct store_node *n,
                                 struct store_view *view)
{
        if (!view->directory || (scan->n_levels > 0 && !scan->listing.recursive))
                return STORE_SCAN_KEY;
        MUST_GROW(scan->levels, scan->n_levels, scan->n_levels_max);
        scan->levels[scan->n_levels] = (struct scan_level){ .shown = *view };
        move_to(&scan->levels[scan->n_levels++], n->first);
        return STORE_SCAN_DIRECTORY;
}

/* The next child of that time that is not hidden, among those that one step looks at. */
static const struct store_node *next_child(const struct store_scan *scan, struct scan_level *l,
                                           struct store_view *ret)
{
        for (unsigned i = 0; l->next && i < LOOKED_AT; i++) {
                const struct store_node *n = l->next;

                move_to(l, n->next);
                if (!store_node_hidden(n) && past_view(&scan->tree->past, n, scan->index, ret))
                        return n;
        }
        return NULL;
}

static enum store_scan_step go_on(struct store_scan *scan, struct store_view *ret)
{
        struct scan_level *l = &scan->levels[scan->n_levels - 1];
        const struct store_node *n = next_child(scan, l, ret);

        if (n)
                return show(scan, n, ret);
        if (l->next)
                return STORE_SCAN_WAIT;
        *ret = l->shown;
        leave(scan);
        return STORE_SCAN_END;
}

static enum store_scan_step go_on_in_order(struct store_scan *scan, struct store_view *ret)
{
        struct scan_level *l = &scan->levels[scan->n_levels - 1];
        struct past *past = &scan->tree->past;
        const struct store_node *n;

        if (l->next) {
                if (past->n_ordered >= ORDERED_MAX && scan != past->scans)
                        return STORE_SCAN_WAIT;
                n = next_child(scan, l, ret);
                if (n)
                        order_add(&l->order, n);
                past->n_ordered += n != NULL;
                return STORE_SCAN_WAIT;
        }
        if (l->n_taken == 0 && !order_some(&l->order, LOOKED_AT))
                return STORE_SCAN_WAIT;
        if (l->n_taken < l->order.n) {
                n = l->order.list[l->n_taken++];
                (void)past_view(past, n, scan->index, ret); /* it was there before */
                return show(scan, n, ret);
        }
        *ret = l->shown;
        leave(scan);
        return STORE_SCAN_END;
}

enum store_scan_step store_scan_next(struct store_scan *scan, struct store_view *ret)
{
        const struct store_node *first = scan->node;

        if (!scan->tree)
                return STORE_SCAN_LOST;
        if (first) {
                scan->node = NULL;
                (void)past_view(&scan->tree->past, first, scan->index, ret); /* it was there */
                return show(scan, first, ret);
        }
        if (scan->n_levels == 0)
                return STORE_SCAN_OVER;
        return scan->listing.sorted ? go_on_in_order(scan, ret) : go_on(scan, ret);
}
