/*
 * Each slot has one owner. One that was made on the master belongs to whichever node is the master, and one that was
 * made on a standby belongs to that node. When its reader moves to another node, so does the ownership. All others
 * follow the owner's position, and end with the owner's slot.
 *
 * In doubt, a slot stays as it is: WAL that is kept for nobody raises a problem, but lost WAL breaks a backup.
 */
#include <stdio.h>
#include <string.h>

#include "actions/postgres/jobs/slots/slots.h"

static bool is_owned_by(const struct slot_tag *tag, const char *node)
{
        return tag->role == SLOT_ORIGINAL && strcmp(tag->node, node) == 0;
}

static bool follows_master(const struct slot_tag *tag)
{
        return tag->node[0] == '\0';
}

/* A slot without a tag is known only by its name. */
static bool is_same(const struct slot *ours, const struct slot *theirs)
{
        return theirs && (theirs->tag.role == SLOT_UNTAGGED || theirs->tag.id == ours->tag.id);
}

static bool readers_differ(uint64_t one, uint64_t other)
{
        return one != 0 && other != 0 && one != other;
}

static void claim(struct slot *slot, const char *node, uint64_t last_turn)
{
        slot->tag.role = SLOT_ORIGINAL;
        slot->tag.turn = (last_turn > slot->tag.turn ? last_turn : slot->tag.turn) + 1;
        (void)snprintf(slot->tag.node, sizeof(slot->tag.node), "%s", node);
}

/* A copy that version 1.1 has made lacks the original's id, so a drop that is news to @holder counts by its name. */
static bool is_dropped_by_name(const struct slot *slot, const struct slots *holder,
                               const struct slots *witness)
{
        for (size_t i = 0; i < witness->n_notes; i++) {
                const struct slot_tag *drop = &witness->notes[i];

                if (drop->role == SLOT_DROPPED && strcmp(drop->name, slot->tag.name) == 0 &&
                    follows_master(drop) && !slots_find_drop(holder, drop) &&
                    (drop->id == SLOT_ID_OF_1_1 ||
                     (slot->tag.id == SLOT_ID_OF_1_1 && slot->tag.role != SLOT_ORIGINAL)))
                        return true;
        }
        return false;
}

bool slot_is_dropped(const struct slot *slot, const struct slots *holder,
                     const struct slots *witness)
{
        const struct slot_tag *drop = slots_find_drop(witness, &slot->tag);

        if (slot->is_read)
                return false;
        if (!drop)
                return follows_master(&slot->tag) && is_dropped_by_name(slot, holder, witness);
        if (drop->turn < slot->tag.turn)
                return false;
        /* What the owner has ends only if its reader had moved on. */
        return !is_owned_by(&slot->tag, holder->node) ||
               (drop->turn > slot->tag.turn && !readers_differ(drop->reader, slot->tag.reader));
}

static bool is_offered(const struct slot *slot, const char *node, const struct slots *giver)
{
        const struct slot_tag *offer = slots_find_offer(giver, slot->tag.name, node);

        return offer && (offer->limit != 0 || slot->restart == 0 || slot->is_read);
}

/* A reader can come and go between two looks, but it leaves the slot further on. */
static bool is_used(const struct slot *slot)
{
        return slot->is_read || ((slot->tag.role == SLOT_COPY || slot->tag.role == SLOT_HEIR) &&
                                 slot->restart > slot->tag.limit);
}

bool slot_is_spare(const struct slot *slot, const struct slots *standby, const struct slots *master)
{
        return !is_used(slot) &&
               (slot->tag.role == SLOT_COPY ||
                (slot->tag.role == SLOT_UNTAGGED && is_offered(slot, standby->node, master)));
}

/* --- On a standby */

struct slot_tag slot_tag_of_copy(const struct slot *model, const char *node)
{
        struct slot_tag tag = model->tag;

        if (tag.role == SLOT_UNTAGGED)
                tag.id = SLOT_ID_OF_1_1;
        /* The owner has lost its own in a rewind or a clone. */
        tag.role = strcmp(tag.node, node) == 0 ? SLOT_ORIGINAL : SLOT_COPY;
        tag.limit = tag.fetched = 0;
        return tag;
}

static void tag_on_standby(const struct slot_case *c, const struct slot *model)
{
        struct slot *slot = c->slot;
        const char *node = c->ours->node;

        /* A master of version 1.1 notes no offers, but they keep no WAL. */
        if (is_offered(slot, node, c->theirs) || is_offered(slot, node, c->ours) ||
            (model && model->tag.role == SLOT_UNTAGGED && slot->restart == 0)) {
                slot->tag = slot_tag_of_copy(model ? model : slot, node);
                slot->tag.limit = slot->restart;
                return;
        }
        /* This node may have been that master, and was upgraded while it was away. */
        slot->tag.role = SLOT_ORIGINAL;
        slot->tag.id = SLOT_ID_OF_1_1;
        if (!c->ours->has_ledger &&
            ((model && model->tag.id == SLOT_ID_OF_1_1) || slots_find_drop(c->theirs, &slot->tag)))
                return;
        slot->tag.id = c->new_id;
        claim(slot, slot->replaces_masters ? "" : node, 0);
}

/* Whether the master's slot has a reader of its own, which may be absent, and needs its own position. */
static bool has_other_reader(const struct slot *slot, const struct slot *model)
{
        if (!slot->is_read) /* we cannot tell who has moved it */
                return model->tag.role != SLOT_HEIR;
        return readers_differ(slot->reader, model->tag.reader);
}

static void note_use(const struct slot_case *c, const struct slot *model)
{
        struct slot *slot = c->slot;
        bool is_linked = is_same(slot, model);
        bool is_owner = is_owned_by(&slot->tag, c->ours->node) &&
                        (!is_linked || slot->tag.turn > model->tag.turn ||
                         (slot->tag.turn == model->tag.turn && model->tag.role == SLOT_HEIR));

        if (is_linked && model->tag.role != SLOT_UNTAGGED &&
            (model->is_read || (!is_owner && has_other_reader(slot, model))))
                slot->tag.id = c->new_id; /* two slots from now on */
        if (!is_owner)
                claim(slot, c->ours->node, is_linked ? model->tag.turn : 0);
        if (slot->is_read)
                slot->tag.reader = slot->reader;
}

/* A slot that belongs to this node. */
static enum slot_fate judge_own(const struct slot_case *c, const struct slot *model)
{
        struct slot *slot = c->slot;

        if (slot_is_dropped(slot, c->ours, c->theirs))
                return SLOT_GOES;
        if (!is_same(slot, model) || model->tag.turn <= slot->tag.turn)
                return SLOT_STAYS;
        if (!readers_differ(slot->tag.reader, model->tag.reader))
                return SLOT_FOLLOWS;
        slot->tag.id = c->new_id;
        return SLOT_STAYS;
}

/* A slot from this node's time as the master. The new one may never have had it. */
static enum slot_fate judge_former(const struct slot_case *c, const struct slot *model)
{
        const struct slot *slot = c->slot;
        bool was_there = slot_is_dropped(slot, c->ours, c->theirs) ||
                         slots_find_offer(c->ours, slot->tag.name, c->theirs->node);

        if (!model)
                return was_there ? SLOT_GOES : SLOT_STAYS;
        if (model->restart == 0 && slot->restart != 0) /* only this one has the reader's WAL */
                return slot_is_dropped(slot, c->ours, c->theirs) ? SLOT_GOES : SLOT_STAYS;
        if (model->tag.id == SLOT_ID_OF_1_1 && follows_master(&model->tag))
                return SLOT_FOLLOWS;
        if (was_there || is_same(slot, model) || slots_find_drop(c->ours, &model->tag) ||
            (model->is_read && follows_master(&model->tag) &&
             !readers_differ(slot->tag.reader, model->tag.reader)))
                return SLOT_FOLLOWS;
        return SLOT_STAYS;
}

enum slot_fate slot_judge_on_standby(const struct slot_case *c)
{
        struct slot *slot = c->slot;
        const struct slot *model = slots_find(c->theirs, slot->tag.name);

        if (slot->tag.role == SLOT_UNTAGGED)
                tag_on_standby(c, model);
        if (is_used(slot)) {
                note_use(c, model);
                return SLOT_STAYS;
        }
        if (slot->tag.role == SLOT_COPY)
                return model ? SLOT_FOLLOWS : SLOT_GOES;
        return is_owned_by(&slot->tag, c->ours->node) ? judge_own(c, model)
                                                      : judge_former(c, model);
}

/* --- On the master */

void slot_tag_on_master(struct slot *slot, uint64_t new_id)
{
        if (slot->tag.role == SLOT_UNTAGGED) {
                slot->tag.id = new_id;
                claim(slot, "", 0);
        }
        if (slot->tag.role == SLOT_COPY)
                slot->tag.role = SLOT_HEIR;
        if (slot->tag.role == SLOT_HEIR && is_used(slot)) {
                /* We cannot tell who has moved it, so the owner must not follow. */
                if (!slot->is_read && !follows_master(&slot->tag))
                        slot->tag.id = new_id;
                claim(slot, "", 0);
        }
        if (slot->is_read)
                slot->tag.reader = slot->reader;
}

/* Whether @other was made in the place of a dropped slot, and is about to become a copy of ours. */
static bool is_successor(const struct slot *other)
{
        return other && follows_master(&other->tag);
}

enum slot_fate slot_judge_on_master(const struct slot_case *c)
{
        struct slot *slot = c->slot;
        const struct slot *other = slots_find(c->theirs, slot->tag.name);

        if (slot_is_dropped(slot, c->ours, c->theirs) && !is_successor(other))
                return SLOT_GOES;
        if (!is_same(slot, other))
                return SLOT_STAYS;
        if (!c->theirs->has_ledger) /* version 1.1 */
                return other->is_read && slot->tag.role == SLOT_HEIR ? SLOT_FOLLOWS : SLOT_STAYS;
        if (!is_owned_by(&other->tag, c->theirs->node) || other->tag.turn < slot->tag.turn)
                return SLOT_STAYS;
        if (slot->is_read) {
                claim(slot, "", other->tag.turn);
                return SLOT_STAYS;
        }
        if (other->tag.turn == slot->tag.turn && slot->tag.role != SLOT_HEIR)
                return SLOT_STAYS; /* both were read: the next use decides */
        slot->tag = other->tag;
        slot->tag.role = SLOT_HEIR;
        return SLOT_FOLLOWS;
}
