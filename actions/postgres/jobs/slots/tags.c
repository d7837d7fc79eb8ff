/* The tags of slots as text, and what a server's ledger says beside its slots. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actions/postgres/jobs/slots/slots.h"
#include "election/base/memory.h"

#define NO_NODE "*" /* no member can have this name */

enum {
        LINE_SIZE = 256,
        NOTES_MAX = 256, /* older drops are forgotten */
};

static const char *const role_names[] = {
        [SLOT_ORIGINAL] = "original", [SLOT_COPY] = "copy",       [SLOT_HEIR] = "heir",
        [SLOT_DROPPED] = "dropped",   [SLOT_OFFERED] = "offered",
};

/* "ROLE NAME NODE ID TURN READER LIMIT FETCHED". A later version may append more. */
bool slot_tag_parse(const char *line, struct slot_tag *ret)
{
        struct slot_tag tag = { 0 };
        uint64_t *const numbers[] = { &tag.id, &tag.turn, &tag.reader, &tag.limit, &tag.fetched };
        char copy[LINE_SIZE], role[16], *rest;
        int n = 0;

        (void)snprintf(copy, sizeof(copy), "%.*s", (int)strcspn(line, "\n"), line);
        if (sscanf(copy, "%15s %63[a-z0-9_] %63s%n", role, tag.name, tag.node, &n) != 3)
                return false;
        rest = copy + n;
        for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
                const char *begin = rest;

                *numbers[i] = strtoull(begin, &rest, 16);
                if (rest == begin)
                        return false;
        }
        for (enum slot_role r = SLOT_ORIGINAL; r <= SLOT_OFFERED; r++)
                if (strcmp(role, role_names[r]) == 0)
                        tag.role = r;
        if (tag.role == SLOT_UNTAGGED)
                return false;
        if (strcmp(tag.node, NO_NODE) == 0)
                tag.node[0] = '\0';
        *ret = tag;
        return true;
}

void slot_tag_put(struct buffer *b, const struct slot_tag *tag)
{
        char line[LINE_SIZE];

        if (tag->role == SLOT_UNTAGGED)
                return;
        (void)snprintf(line, sizeof(line),
                       "%s %s %s %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 "\n",
                       role_names[tag->role], tag->name, tag->node[0] ? tag->node : NO_NODE,
                       tag->id, tag->turn, tag->reader, tag->limit, tag->fetched);
        buffer_put_text(b, line);
}

void slots_done(struct slots *s)
{
        free(s->list);
        free(s->notes);
}

struct slot *slots_add(struct slots *s, const char *name)
{
        struct slot *slot;

        MUST_GROW(s->list, s->n, s->n_max);
        slot = &s->list[s->n++];
        *slot = (struct slot){ 0 };
        (void)snprintf(slot->tag.name, sizeof(slot->tag.name), "%s", name);
        return slot;
}

struct slot *slots_find(const struct slots *s, const char *name)
{
        for (size_t i = 0; i < s->n; i++)
                if (strcmp(s->list[i].tag.name, name) == 0)
                        return &s->list[i];
        return NULL;
}

static void add_note(struct slots *s, const struct slot_tag *note)
{
        MUST_GROW(s->notes, s->n_notes, s->n_notes_max);
        s->notes[s->n_notes++] = *note;
}

/* --- Drops */

static bool has_slot(const struct slots *s, const struct slot_tag *tag)
{
        const struct slot *slot = slots_find(s, tag->name);

        return slot && slot->tag.role != SLOT_UNTAGGED && slot->tag.id == tag->id;
}

const struct slot_tag *slots_find_drop(const struct slots *s, const struct slot_tag *tag)
{
        for (size_t i = 0; i < s->n_notes; i++)
                if (s->notes[i].role == SLOT_DROPPED && s->notes[i].id == tag->id &&
                    strcmp(s->notes[i].name, tag->name) == 0)
                        return &s->notes[i];
        return NULL;
}

static void note_drop(struct slots *s, struct slot_tag tag)
{
        tag.role = SLOT_DROPPED;
        if (!has_slot(s, &tag) && !slots_find_drop(s, &tag))
                add_note(s, &tag);
}

void slots_learn_drops(struct slots *s, const struct slots *master)
{
        for (size_t i = 0; i < master->n_notes; i++)
                if (master->notes[i].role == SLOT_DROPPED)
                        note_drop(s, master->notes[i]);
}

/* --- Offers */

static bool is_offer(const struct slot_tag *note, const char *name, const char *node)
{
        return note->role == SLOT_OFFERED && (!name || strcmp(note->name, name) == 0) &&
               (!node || strcmp(note->node, node) == 0);
}

const struct slot_tag *slots_find_offer(const struct slots *s, const char *name, const char *node)
{
        for (size_t i = 0; i < s->n_notes; i++)
                if (is_offer(&s->notes[i], name, node))
                        return &s->notes[i];
        return NULL;
}

void slots_forget_offers(struct slots *s, const char *name, const char *node)
{
        size_t n = 0;

        for (size_t i = 0; i < s->n_notes; i++)
                if (!is_offer(&s->notes[i], name, node))
                        s->notes[n++] = s->notes[i];
        s->n_notes = n;
}

void slots_note_offer(struct slots *s, const char *name, const char *node, bool keeps_wal)
{
        struct slot_tag offer = { .role = SLOT_OFFERED, .limit = keeps_wal };

        (void)snprintf(offer.name, sizeof(offer.name), "%s", name);
        (void)snprintf(offer.node, sizeof(offer.node), "%s", node);
        slots_forget_offers(s, name, node);
        add_note(s, &offer);
        memmove(s->notes + 1, s->notes, (s->n_notes - 1) * sizeof(offer));
        s->notes[0] = offer;
}

/* --- The ledger */

void slots_take_ledger(struct slots *s, const char *ledger, bool is_master)
{
        s->has_ledger = ledger[0] != '\0';
        for (const char *line = ledger; *line; line = text_next_line(line)) {
                struct slot_tag tag;
                struct slot *successor;

                if (!slot_tag_parse(line, &tag) || (tag.role == SLOT_COPY && !is_master))
                        continue;
                if (tag.role == SLOT_OFFERED) {
                        add_note(s, &tag);
                        continue;
                }
                successor = slots_find(s, tag.name);
                if (successor && tag.role != SLOT_DROPPED)
                        successor->replaces_masters = tag.node[0] == '\0';
                note_drop(s, tag);
        }
}

void slots_put_ledger(struct buffer *b, const struct slots *s)
{
        for (size_t i = 0; i < s->n; i++) {
                struct slot_tag tag = s->list[i].tag;

                tag.limit = tag.fetched = 0; /* so that the ledger seldom changes */
                slot_tag_put(b, &tag);
        }
        for (size_t i = 0; i < s->n_notes && i < NOTES_MAX; i++)
                if (s->notes[i].role == SLOT_OFFERED || !has_slot(s, &s->notes[i]))
                        slot_tag_put(b, &s->notes[i]);
}
