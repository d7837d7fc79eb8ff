/* Orders, their results and the history of masters as keys of the store. */
#include "election/service/keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "election/base/records.h"
#include "election/base/words.h"

#define ACCOUNT_MARK " [from="
#define DOUBT_MARK " doubt="
#define CRASH_MARK " crashed"
#define FORCE_MARK " force"
#define LOSS_MARK " accept-loss"
#define EMPTIED_MARK " emptied"
#define STRANDED_MARK " stranded"
#define FROM_MARK " from="

void service_key_path(enum service_key key, const char *service,
                      char ret[static SERVICE_KEY_PATH_SIZE])
{
        /* clang-format off */
        static const char *const directories[] = {
                [SERVICE_KEY_ORDER] = "order",
                [SERVICE_KEY_RESULT] = "result",
                [SERVICE_KEY_SCHEDULE] = "schedule",
                [SERVICE_KEY_RESTART] = "restart",
                [SERVICE_KEY_PAUSED] = "paused",
                [SERVICE_KEY_FOLLOWS] = "follows",
                [SERVICE_KEY_STALE] = "stale",
                [SERVICE_KEY_DEPOSED] = "deposed",
                [SERVICE_KEY_KEPT] = "kept",
                [SERVICE_KEY_REMOVED] = "removed",
                [SERVICE_KEY_BYSTANDERS] = "bystanders",
                [SERVICE_KEY_SYNC] = "sync",
                [SERVICE_KEY_FENCING] = "fencing",
                [SERVICE_KEY_UPGRADE] = "upgrade",
                [SERVICE_KEY_HISTORY] = "history",
                [SERVICE_KEY_LAST_MASTER] = "last-master",
                [SERVICE_KEY_MAINTENANCE] = "maintenance",
                [SERVICE_KEY_RESTARTING] = "restarting",
        };
        /* clang-format on */

        (void)snprintf(ret, SERVICE_KEY_PATH_SIZE, STORE_SYSTEM_DIRECTORY "/%s/%s",
                       directories[key], service);
}

void service_order_print(const struct failover_order *order, node_id from,
                         char ret[static SERVICE_KEY_VALUE_SIZE])
{
        char mark[sizeof(FROM_MARK "255")] = "";

        if (from != NODE_NOBODY)
                words_print(mark, sizeof(mark), FROM_MARK "%u", from);
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%s %" PRIu64 " %u%s%s%s",
                       order->type == FAILOVER_ORDER_FAILOVER ? "failover" : "switchover",
                       order->epoch, order->target, order->is_forced ? FORCE_MARK : "",
                       order->accepts_loss ? LOSS_MARK : "", mark);
}

node_id service_order_parse_from(const char *value)
{
        const char *mark = value ? strstr(value, FROM_MARK) : NULL;
        unsigned long from = mark ? strtoul(mark + strlen(FROM_MARK), NULL, 10) : NODE_NOBODY;

        return from <= MEMBERS_MAX ? (node_id)from : NODE_NOBODY;
}

bool service_order_parse(const char *value, struct failover_order *ret)
{
        struct failover_order order = { 0 };
        unsigned target;
        char type[16];

        if (!value || sscanf(value, "%15s %" SCNu64 " %u", type, &order.epoch, &target) != 3 ||
            target > MEMBERS_MAX)
                return false;
        if (strcmp(type, "switchover") == 0)
                order.type = FAILOVER_ORDER_SWITCHOVER;
        else if (strcmp(type, "failover") == 0)
                order.type = FAILOVER_ORDER_FAILOVER;
        else
                return false;
        order.target = (node_id)target;
        order.is_forced = strstr(value, FORCE_MARK);
        order.accepts_loss = strstr(value, LOSS_MARK);
        *ret = order;
        return true;
}

void service_result_print(const struct service_result *result,
                          char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %s %s", result->epoch,
                       result->ok ? "ok" : "failed", result->text);
}

bool service_result_parse(const char *value, struct service_result *ret)
{
        uint64_t epoch;
        char outcome[16];
        int n = 0;

        if (!value || sscanf(value, "%" SCNu64 " %15s %n", &epoch, outcome, &n) != 2)
                return false;
        *ret = (struct service_result){ .epoch = epoch,
                                        .ok = strcmp(outcome, "ok") == 0,
                                        .text = value + n };
        return true;
}

void service_schedule_print(const struct service_schedule *schedule,
                            char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %u %" PRIu64 "%s%s",
                       schedule->epoch, schedule->target, schedule->wall,
                       schedule->is_forced ? FORCE_MARK : "",
                       schedule->accepts_loss ? LOSS_MARK : "");
}

bool service_schedule_parse(const char *value, struct service_schedule *ret)
{
        struct service_schedule s;

        if (!value ||
            sscanf(value, "%" SCNu64 " %" SCNu8 " %" SCNu64, &s.epoch, &s.target, &s.wall) != 3 ||
            s.target > MEMBERS_MAX)
                return false;
        s.is_forced = strstr(value, FORCE_MARK);
        s.accepts_loss = strstr(value, LOSS_MARK);
        *ret = s;
        return true;
}

const char *const service_restart_stage_names[SERVICE_RESTART_STAGES] = { "asked", "running", "ok",
                                                                          "failed" };

void service_restart_print(const struct service_restart *restart,
                           char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%u %s %s", restart->node,
                       service_restart_stage_names[restart->stage], restart->text);
}

bool service_restart_parse(const char *value, struct service_restart *ret)
{
        char name[16];
        node_id node;
        int n = 0;

        if (!value || sscanf(value, "%" SCNu8 " %15s %n", &node, name, &n) != 2 ||
            node > MEMBERS_MAX)
                return false;
        for (enum service_restart_stage stage = 0; stage < SERVICE_RESTART_STAGES; stage++) {
                if (strcmp(name, service_restart_stage_names[stage]) != 0)
                        continue;
                *ret = (struct service_restart){ .node = node, .stage = stage, .text = value + n };
                return true;
        }
        return false;
}

/* What earlier versions wrote, and still search for. */
static enum failover_cause cause_implied_by(const char *text)
{
        static const struct {
                const char *words;
                enum failover_cause cause;
        } sentences[] = {
                { CHANGE_HANDED_OVER_BY, FAILOVER_CAUSE_HANDOVER },
                { CHANGE_RELEASED, FAILOVER_CAUSE_RELEASED },
                { " gave the lease back", FAILOVER_CAUSE_RELEASED },
                { CHANGE_LEASE_OF, FAILOVER_CAUSE_EXPIRED },
                { CHANGE_AFTER_RESTART, FAILOVER_CAUSE_UNKNOWN },
                { "the first master", FAILOVER_CAUSE_FIRST },
                { "the database was restarted in place", FAILOVER_CAUSE_RESTART },
                { "the database was started again in place", FAILOVER_CAUSE_RESTART },
                { "the operator restarted the database", FAILOVER_CAUSE_RESTART },
                { "a switchover was undone", FAILOVER_CAUSE_UNDONE },
                { "a hand-over was undone", FAILOVER_CAUSE_UNDONE },
        };

        for (size_t i = 0; i < sizeof(sentences) / sizeof(sentences[0]); i++)
                if (strstr(text, sentences[i].words))
                        return sentences[i].cause;
        return FAILOVER_CAUSE_NONE;
}

static void print_prefix(enum failover_cause cause, char ret[static NAME_SIZE])
{
        (void)snprintf(ret, NAME_SIZE, "[%s] ", failover_cause_name(cause));
}

/* Returns the text without its prefix. */
static const char *parse_cause(const char *text, enum failover_cause *ret)
{
        char prefix[NAME_SIZE];

        for (enum failover_cause cause = 0; cause < FAILOVER_CAUSES; cause++) {
                print_prefix(cause, prefix);
                if (strncmp(text, prefix, strlen(prefix)) == 0) {
                        *ret = cause;
                        return text + strlen(prefix);
                }
        }
        *ret = cause_implied_by(text);
        return text;
}

static void print_account(const struct failover_account *a, char *ret, size_t size)
{
        char doubt[ACCOUNT_DETAIL_SIZE];

        words_print(doubt, sizeof(doubt), "%s", a->doubt);
        for (char *bracket = doubt; (bracket = strchr(bracket, ']'));)
                *bracket = ')'; /* it would end the account */
        words_print(ret, size,
                    ACCOUNT_MARK "%s trigger=%s certainty=%s behind=%" PRIu64 " %s unseen=%" PRIu64
                                 "%s%s%s%s%s] %s",
                    name_is_valid(a->from) ? a->from : "?",
                    failover_trigger_name(a->departure.trigger),
                    failover_certainty_name(a->certainty), a->behind,
                    a->counts_transactions ? "transactions" : "bytes", a->unseen,
                    a->departure.crashed ? CRASH_MARK : "", a->has_emptied ? EMPTIED_MARK : "",
                    a->has_stranded ? STRANDED_MARK : "", doubt[0] ? DOUBT_MARK : "", doubt,
                    a->departure.detail);
}

static bool has_mark(const char *text, const char *end, const char *mark)
{
        return memmem(text, (size_t)(end - text), mark, strlen(mark));
}

/* A name of a later version counts as no trigger, or as no certainty. */
static void parse_account(const char *text, struct failover_account *ret)
{
        char trigger[32], certainty[32], unit[32];
        const char *end = strchr(text, ']'), *doubt;
        struct failover_account a = { 0 };

        if (!end || sscanf(text,
                           ACCOUNT_MARK "%63s trigger=%31s certainty=%31s behind=%" SCNu64
                                        " %31s unseen=%" SCNu64,
                           a.from, trigger, certainty, &a.behind, unit, &a.unseen) != 6)
                return;
        for (enum failover_trigger t = 0; t < TRIGGERS; t++)
                if (strcmp(trigger, failover_trigger_name(t)) == 0)
                        a.departure.trigger = t;
        for (enum failover_certainty c = 0; c < CERTAINTIES; c++)
                if (strcmp(certainty, failover_certainty_name(c)) == 0)
                        a.certainty = c;
        doubt = memmem(text, (size_t)(end - text), DOUBT_MARK, strlen(DOUBT_MARK));
        a.departure.crashed = has_mark(text, doubt ? doubt : end, CRASH_MARK);
        a.has_emptied = has_mark(text, doubt ? doubt : end, EMPTIED_MARK);
        a.has_stranded = has_mark(text, doubt ? doubt : end, STRANDED_MARK);
        if (doubt) {
                doubt += strlen(DOUBT_MARK);
                words_print(a.doubt, sizeof(a.doubt), "%.*s", (int)(end - doubt), doubt);
        }
        a.counts_transactions = strcmp(unit, "transactions") == 0;
        words_print(a.departure.detail, sizeof(a.departure.detail), "%s",
                    end + 1 + strspn(end + 1, " "));
        *ret = a;
}

void service_change_print(const struct service_change *change,
                          char ret[static SERVICE_KEY_VALUE_SIZE])
{
        char prefix[NAME_SIZE] = "", text[SERVICE_KEY_VALUE_SIZE];
        size_t n = strlen(change->text);

        memcpy(text, change->text, n + 1);
        if (change->account.from[0])
                print_account(&change->account, text + n, sizeof(text) - n);
        if (change->cause != cause_implied_by(text))
                print_prefix(change->cause, prefix);
        words_print(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %s %" PRIu64 " %" PRIu64 " %s%s",
                    change->epoch, change->node, change->wall, change->took, prefix, text);
}

bool service_change_parse(const char *value, struct service_change *ret)
{
        struct service_change change = { 0 };
        const char *text, *account;
        int n = 0;

        if (!value || sscanf(value, "%" SCNu64 " %63s %" SCNu64 " %" SCNu64 " %n", &change.epoch,
                             change.node, &change.wall, &change.took, &n) != 4)
                return false;
        text = parse_cause(value + n, &change.cause);
        account = strstr(text, ACCOUNT_MARK);
        words_print(change.text, sizeof(change.text), "%.*s",
                    (int)(account ? (size_t)(account - text) : strlen(text)), text);
        if (account)
                parse_account(account, &change.account);
        *ret = change;
        return true;
}

void service_sync_print(const struct sync_record *record, char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE,
                       "%" PRIu64 " %u %u %u %" PRIu64 " %u %u %" PRIu64, record->epoch,
                       record->master, record->members, record->copies, record->floor,
                       record->order.standbys, record->order.number, record->since);
}

bool service_sync_parse(const char *value, struct sync_record *ret)
{
        struct sync_record r = { 0 };

        if (!value ||
            sscanf(value,
                   "%" SCNu64 " %" SCNu8 " %" SCNu16 " %u %" SCNu64 " %" SCNu16 " %u %" SCNu64,
                   &r.epoch, &r.master, &r.members, &r.copies, &r.floor, &r.order.standbys,
                   &r.order.number, &r.since) != 8 ||
            r.master > MEMBERS_MAX || !node_set_has(r.members, r.master))
                return false;
        *ret = r;
        return true;
}

void service_fencing_print(const struct fencing_record *record,
                           char ret[static SERVICE_KEY_VALUE_SIZE])
{
        (void)snprintf(ret, SERVICE_KEY_VALUE_SIZE, "%" PRIu64 " %u %u %" PRIu64 " %" PRIu64 " %u",
                       record->epoch, record->node, record->end, record->successor_epoch,
                       record->turn, record->n_failures);
}

bool service_fencing_parse(const char *value, struct fencing_record *ret)
{
        struct fencing_record r = { 0 };
        unsigned end;

        if (!value ||
            sscanf(value, "%" SCNu64 " %" SCNu8 " %u %" SCNu64 " %" SCNu64 " %u", &r.epoch, &r.node,
                   &end, &r.successor_epoch, &r.turn, &r.n_failures) != 6 ||
            r.node > MEMBERS_MAX || end >= FENCING_ENDS)
                return false;
        r.end = end;
        *ret = r;
        return true;
}

#define PRI_CHECKPOINT " %" PRIu64 " %" PRIu64 " %" PRIu64
#define SCN_CHECKPOINT " %" SCNu64 " %" SCNu64 " %" SCNu64

void service_upgrade_print(const struct upgrade_record *r, char ret[static SERVICE_KEY_VALUE_SIZE])
{
        const struct upgrade_lineage *l = &r->lineage;
        char versions[UPGRADE_VERSIONS_MAX * sizeof("65535,")] = "";

        for (unsigned i = 0; i < l->versions.n; i++)
                words_print(versions + strlen(versions), sizeof(versions) - strlen(versions),
                            "%s%u", i > 0 ? "," : "", l->versions.list[i]);
        words_print(ret, SERVICE_KEY_VALUE_SIZE,
                    "%" PRIu64 " %s %" PRIu64 " %u %u %u %u %u" PRI_CHECKPOINT " %u %" PRIu64
                    " %" PRIu64 " %" PRIu64 " %u %u" PRI_CHECKPOINT " %s; %s",
                    r->id, upgrade_stage_name(r->stage), r->epoch, r->master, r->from, r->to,
                    r->is_forced, r->standbys, r->last.system_id, r->last.timeline, r->last.lsn,
                    r->has_ended, r->ended_at, r->pause, l->id, l->linked, l->stragglers,
                    l->origin.system_id, l->origin.timeline, l->origin.lsn, versions, r->text);
}

static bool parse_versions(const char *text, struct upgrade_versions *ret)
{
        for (char *end; ret->n < UPGRADE_VERSIONS_MAX; text = end + 1) {
                unsigned long version = strtoul(text, &end, 10);

                if (version == 0 || version > UINT16_MAX)
                        return false;
                ret->list[ret->n++] = (uint16_t)version;
                if (*end != ',')
                        return true;
        }
        return false;
}

bool service_upgrade_parse(const char *value, struct upgrade_record *ret)
{
        const char *text = value ? strchr(value, ';') : NULL;
        struct upgrade_record r = { .stage = UPGRADE_ORDERED };
        struct upgrade_lineage *l = &r.lineage;
        unsigned is_forced, has_ended;
        char stage[16];
        int n = 0;

        if (!text ||
            sscanf(value,
                   "%" SCNu64 " %15s %" SCNu64 " %" SCNu8 " %u %u %u %" SCNu16 SCN_CHECKPOINT
                   " %u %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu16 " %" SCNu16 SCN_CHECKPOINT
                   " %n",
                   &r.id, stage, &r.epoch, &r.master, &r.from, &r.to, &is_forced, &r.standbys,
                   &r.last.system_id, &r.last.timeline, &r.last.lsn, &has_ended, &r.ended_at,
                   &r.pause, &l->id, &l->linked, &l->stragglers, &l->origin.system_id,
                   &l->origin.timeline, &l->origin.lsn, &n) != 20 ||
            r.id == 0 || r.master > MEMBERS_MAX || !parse_versions(value + n, &l->versions))
                return false;
        while (r.stage < UPGRADE_STAGES && strcmp(stage, upgrade_stage_name(r.stage)) != 0)
                r.stage++;
        if (r.stage == UPGRADE_STAGES)
                return false;
        r.is_forced = is_forced;
        r.has_ended = has_ended && r.stage > UPGRADE_COMMITTED;
        words_print(r.text, sizeof(r.text), "%s", text + 1 + strspn(text + 1, " "));
        *ret = r;
        return true;
}

const char *service_pause_value(enum node_order_type type)
{
        if (type == NODE_ORDER_KEEP_ALONE)
                return SERVICE_PAUSE_ALONE;
        return type == NODE_ORDER_KEEP_MASTER ? SERVICE_PAUSE_KEEPS : SERVICE_PAUSE_PLAIN;
}

static unsigned strength_of_pause(const char *value)
{
        if (!value)
                return 0;
        if (strcmp(value, SERVICE_PAUSE_ALONE) == 0)
                return 3;
        return strcmp(value, SERVICE_PAUSE_KEEPS) == 0 ? 2 : 1;
}

bool service_pause_includes(const char *stored, const char *wanted)
{
        return strength_of_pause(stored) >= strength_of_pause(wanted);
}
