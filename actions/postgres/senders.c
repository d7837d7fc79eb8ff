/*
 * Detects an unknown client: one that acknowledges commits under a member's name. PostgreSQL goes only by
 * application_name, so pg_receivewal or a restored backup can satisfy a synchronous commit that no member
 * has. A failover would then lose that commit.
 */
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/formats/formats.h"
#include "actions/postgres/jobs/base/base.h"
#include "actions/postgres/server.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "election/base/words.h"

/* A line of SENDERS_SQL. */
struct sender {
        const char *pid;
        const char *name;
        const char *address;
        const char *slot;
        const char *replays; /* "t" for a standby: no base backup, pg_receivewal or subscriber */
        const char *reply;
};

static bool read_sender(char **rest, struct sender *ret)
{
        char *line = strsep(rest, "\n");

        ret->pid = strsep(&line, "\t");
        ret->name = strsep(&line, "\t");
        ret->address = strsep(&line, "\t");
        ret->slot = strsep(&line, "\t");
        ret->replays = strsep(&line, "\t");
        ret->reply = line;
        return line != NULL;
}

/*
 * Whether the slot is still used from the same address. A standby that was restored elsewhere from a member's
 * backup can take the slot while the member reconnects. Reporting the change once is enough: the guarantee
 * returns only when the member streams, for which it needs the slot.
 */
static bool holder_is_the_same(struct senders_of_member *known, const struct sender *s)
{
        bool is_same = known->address[0] == '\0' || strcmp(known->address, s->address) == 0;

        words_print(known->address, sizeof(known->address), "%s", s->address);
        return is_same;
}

/* Whether @s is a dead connection that the standby has abandoned: those get no new replies. */
static bool is_stale(struct senders_of_member *known, const struct sender *s)
{
        bool has_replied = strcmp(known->stale_pid, s->pid) == 0 &&
                           strcmp(known->stale_reply, s->reply) != 0;

        words_print(known->stale_pid, sizeof(known->stale_pid), "%s", s->pid);
        words_print(known->stale_reply, sizeof(known->stale_reply), "%s", s->reply);
        return !has_replied;
}

static bool is_standby_of(const struct member *m, struct senders_of_member *known,
                          const struct sender *s, bool is_replaced)
{
        char slot[SLOT_NAME_SIZE];

        if (strcmp(known->name, m->name) != 0) { /* the list of members has changed */
                *known = (struct senders_of_member){ 0 };
                words_print(known->name, sizeof(known->name), "%s", m->name);
        }
        if (strcmp(s->replays, "t") != 0)
                return false;
        text_slot_name(m->name, slot);
        /* A standby never reconnects without its slot, so a newer sender with its name is an unknown client. */
        if (strcmp(s->slot, slot) == 0)
                return holder_is_the_same(known, s) && !is_replaced;
        if (strcmp(s->address, m->address) != 0 && strcmp(s->address, known->address) != 0)
                return false;
        return !is_replaced || is_stale(known, s);
}

/* It acknowledges only commits that are to wait for nobody, and comes by the local socket. */
static bool is_our_stand_in(const struct sender *s)
{
        return strcmp(s->name, WORK_STAND_IN_NAME) == 0 && s->address[0] == '\0';
}

/*
 * Whether @s is the standby of a member that has just been removed. The record of synchronous replication counts
 * that node until the server goes by an order without it, and then @s is no longer listed.
 */
static bool is_leaving(const struct senders *senders, const struct sender *s)
{
        for (size_t i = 0; i < SENDERS_ACCEPTED_MAX; i++)
                if (senders->accepted[i] == strtol(s->pid, NULL, 10))
                        return true;
        return false;
}

/* @is_taken says for each member whether a newer sender has its name. */
static bool is_unknown_client(struct agent *a, const struct sender *s,
                              bool is_taken[static MEMBERS_MAX])
{
        for (size_t i = 0; i < a->settings.n_members; i++) {
                bool is_replaced = is_taken[i];

                if (strcmp(a->settings.members[i].name, s->name) != 0)
                        continue;
                is_taken[i] = true;
                return !is_standby_of(&a->settings.members[i], &a->server->senders.members[i], s,
                                      is_replaced);
        }
        return !is_our_stand_in(s) && !is_leaving(&a->server->senders, s);
}

/* Of several, the newest is named: the standby was there before it. */
void senders_look(struct agent *a, const char *text)
{
        _cleanup_(freep) char *copy = must_copy(text, strlen(text));
        char unknown_client[TEXT_SIZE] = "", *rest = copy;
        bool is_taken[MEMBERS_MAX] = { false };
        long accepted[SENDERS_ACCEPTED_MAX] = { 0 };
        size_t n_accepted = 0;
        struct sender s;

        while (read_sender(&rest, &s)) {
                bool is_unknown = is_unknown_client(a, &s, is_taken);

                if (!is_unknown && n_accepted < SENDERS_ACCEPTED_MAX)
                        accepted[n_accepted++] = strtol(s.pid, NULL, 10);
                if (is_unknown && unknown_client[0] == '\0')
                        words_print(unknown_client, sizeof(unknown_client),
                                    "another program at %s acknowledges commits as %s",
                                    s.address[0] ? s.address : "this machine", s.name);
        }
        memcpy(a->server->senders.accepted, accepted, sizeof(accepted));
        sync_see_unknown_client(a, unknown_client);
}
