/* Each fact of a database in one row. */
#include "election/base/status/facts.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "election/base/words.h"

#define FACT(member, kind) #member, offsetof(struct database_facts, member), FACT_##kind

/* Tags share their numbers with enum extension in election/service/report.c. New ones begin at 64. */
/* clang-format off */
const struct fact fact_table[] = {
        { FACT(unsure, FLAG),                      .is_news = true, .is_always_sent = true },
        { FACT(clean, FLAG),                       .is_news = true, .is_always_sent = true },
        { FACT(outdated, FLAG),                    .is_news = true, .is_always_sent = true },
        { FACT(needs_rewind, FLAG),                .is_news = true, .is_always_sent = true },
        { FACT(deposed, FLAG),                     .is_news = false },
        { FACT(has_more, FLAG),                    .is_news = true },
        { FACT(restoring, FLAG),                   .is_news = true },
        { FACT(differs, FLAG),                     .is_news = true },
        { FACT(replay_paused, FLAG),               .is_news = false },
        { FACT(reads_archive, FLAG),               .is_news = false },
        { FACT(replayed_time, DURATION),           .is_news = false },
        { FACT(failover_slots, NUMBER), .tag = 6,  .is_news = true, .is_always_sent = true },
        { FACT(delay, DURATION),        .tag = 12 },
        { FACT(pending_restart, TEXT),  .tag = 15 },
        { FACT(local_slots, TEXT),      .tag = 72, .is_news = true },
        { FACT(awaits_commit, FLAG),    .tag = 80, .is_news = true },
        { FACT(forgetful, FLAG),        .tag = 81 },
        { FACT(replay_left, DURATION),  .tag = 82 },
        { FACT(progress, TEXT),         .tag = 83 },
        { FACT(passwordless, FLAG),     .tag = 86, .is_news = true },
        { FACT(awaits_delay, FLAG),     .tag = 90 },
        { FACT(disk_used_permille, NUMBER), .tag = 91 },
        { FACT(group_id, NUMBER),       .tag = 92 },
        { FACT(unflushed, TEXT),        .tag = 110, .is_news = true },
        { FACT(cloning, FLAG),          .tag = 125, .is_news = true },
        { FACT(replacing, FLAG),        .tag = 126, .is_news = true },
        { FACT(upgrades, FLAG),         .tag = 130, .is_news = true },
        { FACT(upgrade, NUMBER),        .tag = 131, .is_news = true },
        { FACT(upgrade_phase, TEXT),    .tag = 132, .is_news = true },
        { FACT(database_version, NUMBER), .tag = 133, .is_news = true },
        { FACT(transfers_tail, FLAG),   .tag = 160, .is_news = true },
        { FACT(tail_secret, TEXT),      .tag = 161, .is_news = true, .is_private = true },
        { FACT(unlogged, TEXT),         .tag = 150, .is_news = true },
        { FACT(resumable, FLAG),        .tag = 151, .is_news = true },
        { FACT(unprotected, TEXT),      .tag = 175, .is_news = true },
        { FACT(examining, FLAG),                   .is_news = true },
        { FACT(working, FLAG),                     .is_news = false },
        { FACT(since_commit, DURATION),            .is_news = false },
        { FACT(stall, DURATION),                   .is_news = false },
        { FACT(crashed_at, DURATION),              .is_news = true },
        { FACT(crashed_epoch, NUMBER),             .is_news = false },
        { 0 },
};
/* clang-format on */

static struct fact_key key_with(const struct fact *f, const char *unit)
{
        struct fact_key key;

        (void)snprintf(key.s, sizeof(key.s), "%s%s", f->key, f->type == FACT_DURATION ? unit : "");
        return key;
}

struct fact_key fact_agent_key(const struct fact *f)
{
        return key_with(f, "_usec");
}

struct fact_key fact_api_key(const struct fact *f)
{
        return key_with(f, "_ms");
}

bool fact_is_set(const struct fact *f, const struct database_facts *facts)
{
        return f->type == FACT_TEXT ? fact_text(f, facts)[0] != '\0' : fact_number(f, facts) != 0;
}

uint64_t fact_number(const struct fact *f, const struct database_facts *facts)
{
        const void *member = (const char *)facts + f->offset;

        assert(f->type != FACT_TEXT);
        return f->type == FACT_FLAG ? *(const bool *)member : *(const uint64_t *)member;
}

void fact_set_number(const struct fact *f, struct database_facts *facts, uint64_t number)
{
        void *member = (char *)facts + f->offset;

        assert(f->type != FACT_TEXT);
        if (f->type == FACT_FLAG)
                *(bool *)member = number != 0;
        else
                *(uint64_t *)member = number;
}

const char *fact_text(const struct fact *f, const struct database_facts *facts)
{
        assert(f->type == FACT_TEXT);
        return (const char *)facts + f->offset;
}

void fact_set_text(const struct fact *f, struct database_facts *facts, const char *text)
{
        assert(f->type == FACT_TEXT);
        words_print((char *)facts + f->offset, FACT_TEXT_SIZE, "%s", text ? text : "");
}

bool facts_have_news(const struct database_facts *a, const struct database_facts *b)
{
        for (const struct fact *f = fact_table; f->key; f++)
                if (f->is_news &&
                    (f->type == FACT_TEXT ? strcmp(fact_text(f, a), fact_text(f, b)) != 0
                                          : fact_number(f, a) != fact_number(f, b)))
                        return true;
        return false;
}
