/* The messages of nf_tables. Numbers in them are big-endian, and all tests use one register. */
#include "netlink/nftables.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

enum {
        COMMENT_SIZE = 128, /* as nft(8) limits it, with the final NUL */
        USERDATA_COMMENT = 0, /* the tag by which nft(8) finds it */
};

static void init_message(struct netlink_message *m, enum nf_tables_msg_types type, uint16_t flags,
                         uint8_t family)
{
        netlink_message_init(m, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type), flags);
        *(struct nfgenmsg *)netlink_message_put_body(
                m, sizeof(struct nfgenmsg)) = (struct nfgenmsg){ .nfgen_family = family };
}

static void put_number(struct nft_batch *b, uint16_t type, uint32_t value)
{
        netlink_message_put_u32(&b->message, type, htobe32(value));
}

static void put_value(struct nft_batch *b, uint16_t type, const void *bytes, size_t n)
{
        struct nlattr *nest = netlink_message_nest(&b->message, type);

        netlink_message_put(&b->message, NFTA_DATA_VALUE, bytes, n);
        netlink_message_nest_end(&b->message, nest);
}

/* Every kind of object has the name of its table in the same attribute. */
static void begin_message(struct nft_batch *b, enum nf_tables_msg_types type, uint16_t flags)
{
        init_message(&b->message, type, flags, b->family);
        netlink_message_put_string(&b->message, NFTA_TABLE_NAME, b->table);
}

static void end_message(struct nft_batch *b)
{
        struct nlmsghdr *header = netlink_message_header(&b->message);

        b->failed |= b->message.failed || header->nlmsg_len > sizeof(b->bytes) - b->n;
        if (b->failed)
                return;
        header->nlmsg_seq = ++b->nl->sequence;
        memcpy(b->bytes + b->n, header, header->nlmsg_len);
        b->last = b->n;
        b->n += header->nlmsg_len;
}

/* Transactions. */

static void put_bracket(struct nft_batch *b, uint16_t type)
{
        netlink_message_init(&b->message, type, 0);
        *(struct nfgenmsg *)netlink_message_put_body(&b->message, sizeof(struct nfgenmsg)) =
                (struct nfgenmsg){ .res_id = htobe16(NFNL_SUBSYS_NFTABLES) };
        end_message(b);
}

void nft_begin(struct nft_batch *b, struct netlink *nl)
{
        b->nl = nl;
        b->n = 0;
        b->failed = false;
        put_bracket(b, NFNL_MSG_BATCH_BEGIN);
        b->sequence_first = nl->sequence;
}

/* All answers are there when send() returns: one for each error, and one for the last message. */
static int read_result(const struct nft_batch *b)
{
        struct netlink *nl = b->nl;
        bool is_answered = false;
        int result = 0;

        for (unsigned i = 0; i < DATAGRAMS_MAX; i++) {
                const struct nlmsghdr *header = (const struct nlmsghdr *)nl->reply;
                int r = netlink_receive(nl->socket, nl->reply, sizeof(nl->reply));

                if (r == -EAGAIN)
                        break;
                if (r >= 0) {
                        if (!mnl_nlmsg_ok(header, r) || header->nlmsg_type != NLMSG_ERROR ||
                            header->nlmsg_seq - b->sequence_first >
                                    nl->sequence - b->sequence_first)
                                continue;
                        r = netlink_result(header);
                }
                is_answered = true;
                if (result == 0)
                        result = r;
        }
        return is_answered ? result : -ETIMEDOUT;
}

/* The kernel checks a transaction that has no end, and then undoes it. */
static int send_batch(struct nft_batch *b, bool has_end)
{
        ((struct nlmsghdr *)(b->bytes + b->last))->nlmsg_flags |= NLM_F_ACK;
        if (has_end)
                put_bracket(b, NFNL_MSG_BATCH_END);
        if (b->failed)
                return -EMSGSIZE;
        if (mnl_socket_sendto(b->nl->socket, b->bytes, b->n) < 0)
                return -errno;
        return read_result(b);
}

int nft_commit(struct nft_batch *b)
{
        return send_batch(b, true);
}

int nft_check(struct nft_batch *b)
{
        return send_batch(b, false);
}

/* Tables, sets and chains. */

void nft_use_table(struct nft_batch *b, uint8_t family, const char *name)
{
        b->family = family;
        b->table = name;
}

void nft_add_table(struct nft_batch *b, const char *comment)
{
        size_t n = strnlen(comment, COMMENT_SIZE - 1);
        uint8_t userdata[2 + COMMENT_SIZE] = { USERDATA_COMMENT, (uint8_t)(n + 1) };

        memcpy(userdata + 2, comment, n);
        begin_message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
        netlink_message_put(&b->message, NFTA_TABLE_USERDATA, userdata, 2 + n + 1);
        end_message(b);
}

void nft_delete_table(struct nft_batch *b)
{
        begin_message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
        end_message(b);
        begin_message(b, NFT_MSG_DELTABLE, 0);
        end_message(b);
}

void nft_add_set(struct nft_batch *b, const struct nft_set *set)
{
        begin_message(b, NFT_MSG_NEWSET, NLM_F_CREATE);
        netlink_message_put_string(&b->message, NFTA_SET_NAME, set->name);
        put_number(b, NFTA_SET_FLAGS, set->has_timeouts ? NFT_SET_TIMEOUT : 0);
        put_number(b, NFTA_SET_KEY_TYPE, set->type);
        put_number(b, NFTA_SET_KEY_LEN, set->key_size);
        put_number(b, NFTA_SET_ID, b->nl->sequence); /* required, but we go by the name */
        end_message(b);
}

static void put_element(struct nft_batch *b, const struct nft_set *set, const void *key,
                        uint64_t timeout_msec)
{
        struct netlink_message *m = &b->message;
        uint64_t timeout = htobe64(timeout_msec);
        struct nlattr *list, *element;

        netlink_message_put_string(m, NFTA_SET_ELEM_LIST_SET, set->name);
        list = netlink_message_nest(m, NFTA_SET_ELEM_LIST_ELEMENTS);
        element = netlink_message_nest(m, NFTA_LIST_ELEM);
        put_value(b, NFTA_SET_ELEM_KEY, key, set->key_size);
        if (timeout_msec > 0)
                netlink_message_put(m, NFTA_SET_ELEM_TIMEOUT, &timeout, sizeof(timeout));
        netlink_message_nest_end(m, element);
        netlink_message_nest_end(m, list);
}

void nft_add_element(struct nft_batch *b, const struct nft_set *set, const void *key,
                     uint64_t timeout_msec)
{
        begin_message(b, NFT_MSG_NEWSETELEM, NLM_F_CREATE);
        put_element(b, set, key, timeout_msec);
        end_message(b);
}

void nft_delete_element(struct nft_batch *b, const struct nft_set *set, const void *key)
{
        begin_message(b, NFT_MSG_DELSETELEM, 0);
        put_element(b, set, key, 0);
        end_message(b);
}

void nft_add_chain(struct nft_batch *b, const struct nft_chain *chain)
{
        struct nlattr *hook;

        begin_message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
        netlink_message_put_string(&b->message, NFTA_CHAIN_NAME, chain->name);
        netlink_message_put_string(&b->message, NFTA_CHAIN_TYPE, "filter");
        hook = netlink_message_nest(&b->message, NFTA_CHAIN_HOOK);
        put_number(b, NFTA_HOOK_HOOKNUM, chain->hook);
        put_number(b, NFTA_HOOK_PRIORITY, (uint32_t)chain->priority);
        netlink_message_nest_end(&b->message, hook);
        end_message(b);
}

/* Rules. */

struct expression {
        struct nlattr *element, *data;
};

static struct expression begin_expression(struct nft_batch *b, const char *name)
{
        struct expression e = { .element = netlink_message_nest(&b->message, NFTA_LIST_ELEM) };

        netlink_message_put_string(&b->message, NFTA_EXPR_NAME, name);
        e.data = netlink_message_nest(&b->message, NFTA_EXPR_DATA);
        return e;
}

static void end_expression(struct nft_batch *b, struct expression e)
{
        netlink_message_nest_end(&b->message, e.data);
        netlink_message_nest_end(&b->message, e.element);
}

void nft_rule(struct nft_batch *b, const struct nft_chain *chain)
{
        begin_message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
        netlink_message_put_string(&b->message, NFTA_RULE_CHAIN, chain->name);
        b->expressions = netlink_message_nest(&b->message, NFTA_RULE_EXPRESSIONS);
}

static void end_rule(struct nft_batch *b)
{
        netlink_message_nest_end(&b->message, b->expressions);
        end_message(b);
}

void nft_load_meta(struct nft_batch *b, enum nft_meta_keys key)
{
        struct expression e = begin_expression(b, "meta");

        put_number(b, NFTA_META_KEY, key);
        put_number(b, NFTA_META_DREG, NFT_REG_1);
        end_expression(b, e);
}

void nft_load_field(struct nft_batch *b, struct nft_field field)
{
        struct expression e = begin_expression(b, "payload");

        put_number(b, NFTA_PAYLOAD_BASE, field.base);
        put_number(b, NFTA_PAYLOAD_OFFSET, field.offset);
        put_number(b, NFTA_PAYLOAD_LEN, field.size);
        put_number(b, NFTA_PAYLOAD_DREG, NFT_REG_1);
        end_expression(b, e);
}

void nft_test_equal(struct nft_batch *b, const void *bytes, size_t n)
{
        struct expression e = begin_expression(b, "cmp");

        put_number(b, NFTA_CMP_SREG, NFT_REG_1);
        put_number(b, NFTA_CMP_OP, NFT_CMP_EQ);
        put_value(b, NFTA_CMP_DATA, bytes, n);
        end_expression(b, e);
}

void nft_test_bit(struct nft_batch *b, uint8_t bit)
{
        struct expression e = begin_expression(b, "bitwise");
        const uint8_t zero = 0;

        put_number(b, NFTA_BITWISE_SREG, NFT_REG_1);
        put_number(b, NFTA_BITWISE_DREG, NFT_REG_1);
        put_number(b, NFTA_BITWISE_LEN, sizeof(bit));
        put_value(b, NFTA_BITWISE_MASK, &bit, sizeof(bit));
        put_value(b, NFTA_BITWISE_XOR, &zero, sizeof(zero));
        end_expression(b, e);
        nft_test_equal(b, &bit, sizeof(bit));
}

void nft_test_in_set(struct nft_batch *b, const struct nft_set *set)
{
        struct expression e = begin_expression(b, "lookup");

        netlink_message_put_string(&b->message, NFTA_LOOKUP_SET, set->name);
        put_number(b, NFTA_LOOKUP_SREG, NFT_REG_1);
        end_expression(b, e);
}

static void end_with_verdict(struct nft_batch *b, uint32_t code)
{
        struct expression e = begin_expression(b, "immediate");
        struct nlattr *data, *verdict;

        put_number(b, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
        data = netlink_message_nest(&b->message, NFTA_IMMEDIATE_DATA);
        verdict = netlink_message_nest(&b->message, NFTA_DATA_VERDICT);
        put_number(b, NFTA_VERDICT_CODE, code);
        netlink_message_nest_end(&b->message, verdict);
        netlink_message_nest_end(&b->message, data);
        end_expression(b, e);
        end_rule(b);
}

void nft_accept(struct nft_batch *b)
{
        end_with_verdict(b, NF_ACCEPT);
}

void nft_drop(struct nft_batch *b)
{
        end_with_verdict(b, NF_DROP);
}

void nft_reject_with_reset(struct nft_batch *b)
{
        struct expression e = begin_expression(b, "reject");

        put_number(b, NFTA_REJECT_TYPE, NFT_REJECT_TCP_RST);
        end_expression(b, e);
        end_rule(b);
}

void nft_divert(struct nft_batch *b, uint16_t port)
{
        struct expression e = begin_expression(b, "immediate");

        put_number(b, NFTA_IMMEDIATE_DREG, NFT_REG_1);
        put_value(b, NFTA_IMMEDIATE_DATA, &(uint16_t){ htons(port) }, sizeof(port));
        end_expression(b, e);
        e = begin_expression(b, "tproxy");
        put_number(b, NFTA_TPROXY_FAMILY, NFPROTO_UNSPEC);
        put_number(b, NFTA_TPROXY_REG_PORT, NFT_REG_1);
        end_expression(b, e);
        end_rule(b);
}

/* Reading. */

int nft_list_tables(struct netlink *nl, netlink_answer_fn *answer, void *userdata)
{
        struct netlink_message m;

        init_message(&m, NFT_MSG_GETTABLE, NLM_F_DUMP, NFPROTO_UNSPEC);
        return netlink_request(nl, &m, answer, userdata);
}

const char *nft_table_of(const struct nlmsghdr *header)
{
        static const struct attribute_rule rule = { NFTA_TABLE_NAME, .is_string = true };
        struct netlink_attributes a;

        if (NFNL_MSG_TYPE(header->nlmsg_type) == NFT_MSG_NEWGEN ||
            netlink_attributes_read(header, sizeof(struct nfgenmsg), &rule, 1, &a) < 0 ||
            !a.of[NFTA_TABLE_NAME])
                return NULL;
        return mnl_attr_get_str(a.of[NFTA_TABLE_NAME]);
}

/* The attribute of @type inside @nest, if both exist and it has at least @size bytes. */
static const struct nlattr *inside(const struct nlattr *nest, uint16_t type, size_t size)
{
        const struct attribute_rule rule = { .type = type, .size_min = size };
        struct netlink_attributes a;

        return nest && netlink_attributes_read_nested(nest, &rule, 1, &a) == 0 ? a.of[type] : NULL;
}

static int take_key(const struct nlattr *element, void *userdata)
{
        struct nft_keys *keys = userdata;
        size_t size = keys->set->key_size;
        const struct nlattr *key = inside(inside(element, NFTA_SET_ELEM_KEY, 0), NFTA_DATA_VALUE,
                                          size);

        if (key && keys->n < keys->n_max)
                memcpy((uint8_t *)keys->list + size * keys->n++, mnl_attr_get_payload(key), size);
        return MNL_CB_OK;
}

static int take_keys(const struct nlmsghdr *header, void *userdata)
{
        static const struct attribute_rule rule = { .type = NFTA_SET_ELEM_LIST_ELEMENTS };
        struct netlink_attributes a;
        int r = netlink_attributes_read(header, sizeof(struct nfgenmsg), &rule, 1, &a);

        if (r == 0 && a.of[rule.type])
                (void)mnl_attr_parse_nested(a.of[rule.type], take_key, userdata); /* cannot fail */
        return r;
}

int nft_list_keys(struct netlink *nl, const char *table, struct nft_keys *keys)
{
        struct netlink_message m;
        int r = -EAGAIN;

        for (unsigned i = 0; r == -EAGAIN && i < DUMP_TRIES_MAX; i++) {
                keys->n = 0;
                init_message(&m, NFT_MSG_GETSETELEM, NLM_F_DUMP, NFPROTO_INET);
                netlink_message_put_string(&m, NFTA_SET_ELEM_LIST_TABLE, table);
                netlink_message_put_string(&m, NFTA_SET_ELEM_LIST_SET, keys->set->name);
                r = netlink_request(nl, &m, take_keys, keys);
        }
        return r;
}
