/* The rules of a diversion. */
#include "netlink/diversion.h"

#include "netlink/filter.h"
#include "netlink/match.h"

#define TABLE "failoverd-stand-in"
#define COMMENT                                                                                    \
        "made for a handover from or to Patroni; it has no effect once the stand-in has ended"

enum { PRIORITY = -150 }; /* that of "mangle" */

static const struct nft_chain chain = { "prerouting", NF_INET_PRE_ROUTING, PRIORITY };

static struct nft_batch *begin_with_removal(struct netlink_filter *f)
{
        nft_begin(&f->batch, f->tables);
        nft_use_table(&f->batch, NFPROTO_INET, TABLE);
        nft_delete_table(&f->batch);
        return &f->batch;
}

static struct nft_batch *put_table(struct netlink_filter *f, const struct netlink_diversion *d)
{
        struct nft_batch *b = begin_with_removal(f);

        nft_add_table(b, COMMENT);
        nft_add_chain(b, &chain);
        nft_rule(b, &chain);
        nft_load_meta(b, NFT_META_MARK);
        nft_test_equal(b, &(uint32_t){ DIVERSION_BYPASS_MARK }, sizeof(uint32_t));
        nft_accept(b);
        for (size_t i = 0; i < d->n_addresses; i++) {
                nft_rule(b, &chain);
                match_address(b, DESTINATION, &d->addresses[i]);
                match_meta(b, NFT_META_L4PROTO, IPPROTO_TCP);
                nft_load_field(b, transport(sizeof(d->port), sizeof(d->port)));
                nft_test_equal(b, &(uint16_t){ htons(d->port) }, sizeof(d->port));
                nft_divert(b, d->port_substitute);
        }
        return b;
}

int netlink_diversion_begin(struct netlink_filter *f, const struct netlink_diversion *d)
{
        return nft_commit(put_table(f, d));
}

int netlink_diversion_check(struct netlink_filter *f, const struct netlink_diversion *d)
{
        return nft_check(put_table(f, d));
}

int netlink_diversion_end(struct netlink_filter *f)
{
        return nft_commit(begin_with_removal(f));
}
