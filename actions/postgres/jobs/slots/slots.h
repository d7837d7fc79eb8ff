/*
 * The physical slots of users, such as a backup program's, have a copy on each standby. A copy keeps the WAL that
 * the original keeps, so that the reader finds all of it on the next master.
 *
 * PostgreSQL cannot say what a slot is, so each gets a *tag*: a file in the slot's own directory. The server removes
 * it with the slot, so a slot that is made again under the same name has none. The *ledger* beside those directories
 * repeats the tags, and one that has lost its slot is the proof of a drop. A rewind or a clone removes slots and
 * ledger alike, and so proves nothing. An agent writes only its own server's files, and reads those of the others
 * through SQL.
 */
#pragma once

#include <libpq-fe.h>
#include <stdbool.h>
#include <stdint.h>

#include "actions/agent/work.h"
#include "actions/postgres/formats/formats.h"

/* In the data directory. No slot's name has a dot, and the server skips whatever is no directory. */
#define SLOTS_LEDGER "pg_replslot/failoverd.ledger"
#define SLOTS_TAG "failoverd"
/* The text of such a file, or null. The members may call this function, for pg_rewind. */
#define SLOTS_FILE_SQL(path)                                                                       \
        "encode(pg_catalog.pg_read_binary_file(" path ", 0, 1048576, true), 'escape')"
#define SLOTS_TAG_SQL SLOTS_FILE_SQL("'pg_replslot/' || slot_name || '/" SLOTS_TAG "'")

/* --- tags.c: Tags and lists of them. Pure. */

enum slot_role {
        SLOT_UNTAGGED, /* its agent has not seen it yet, or is of version 1.1 */
        SLOT_ORIGINAL, /* a user has made it here, or has read it here last */
        SLOT_COPY, /* on a standby */
        SLOT_HEIR, /* on the master, but its reader has not come here yet */
        /* Only in the ledger: */
        SLOT_DROPPED,
        SLOT_OFFERED, /* this node has created a copy on @node, which has no tag yet */
};

/* All slots that version 1.1 has copied share this id, so their names tell them apart. */
enum { SLOT_ID_OF_1_1 = 1 };

struct slot_tag {
        enum slot_role role;
        char name[SLOT_NAME_SIZE]; /* needs no quoting */
        uint64_t id; /* random; an original and its copies have the same */
        uint64_t turn; /* counts the reader's moves to another node: the highest is the owner's */
        char node[NAME_SIZE]; /* the owner; empty: whichever node is the master */
        uint64_t reader; /* a hash of its address and names; 0: none has been seen */
        /* We have moved the slot no further than this. For an offer: not 0 if the copy keeps WAL. */
        uint64_t limit;
        uint64_t fetched; /* the reader had come this far when the original became a copy */
};

struct slot {
        struct slot_tag tag;
        uint64_t restart; /* 0: it keeps no WAL */
        bool is_read;
        uint64_t reader; /* as in a tag; known only on our own server */
        bool has_feedback; /* of a standby that has read it, which holds up VACUUM */
        bool replaces_masters; /* the last slot of this name was one that follows the master */
};

/* What one server has. */
struct slots {
        char node[NAME_SIZE];
        struct slot *list;
        size_t n, n_max;
        struct slot_tag *notes; /* drops and offers, the newest first */
        size_t n_notes, n_notes_max;
        bool has_ledger;
};

void slots_done(struct slots *s);
/* A line of a tag's file or of the ledger. Returns false if @line is none. */
bool slot_tag_parse(const char *line, struct slot_tag *ret);
void slot_tag_put(struct buffer *b, const struct slot_tag *tag);

/* The results are valid until the next addition. */
struct slot *slots_add(struct slots *s, const char *name);
struct slot *slots_find(const struct slots *s, const char *name);

/* Adds the notes of @ledger, after the slots. A copy that is missing on a standby counts as no drop. */
void slots_take_ledger(struct slots *s, const char *ledger, bool is_master);
void slots_put_ledger(struct buffer *b, const struct slots *s);

/* The note that the slot of @tag was dropped on @s, or NULL. */
const struct slot_tag *slots_find_drop(const struct slots *s, const struct slot_tag *tag);
/* Remembers the drops of @master, for a node that returns when that one is the master no more. */
void slots_learn_drops(struct slots *s, const struct slots *master);

const struct slot_tag *slots_find_offer(const struct slots *s, const char *name, const char *node);
void slots_note_offer(struct slots *s, const char *name, const char *node, bool keeps_wal);
/* NULL stands for any @name, or any @node. */
void slots_forget_offers(struct slots *s, const char *name, const char *node);

/* --- owner.c: Whose a slot is, and what becomes of it. Pure. */

enum slot_fate {
        SLOT_STAYS,
        SLOT_FOLLOWS, /* the one of the same name on the other server */
        SLOT_GOES,
};

/* A slot of ours, and the server that it is compared with. */
struct slot_case {
        const struct slots *ours, *theirs;
        struct slot *slot; /* its tag is brought up to date */
        uint64_t new_id; /* in case it needs one */
};

/* On a standby; theirs are the master's. */
enum slot_fate slot_judge_on_standby(const struct slot_case *c);
/* On the master: first by itself, and then beside each standby. */
void slot_tag_on_master(struct slot *slot, uint64_t new_id);
enum slot_fate slot_judge_on_master(const struct slot_case *c);

/* The tag that a copy of @model gets on the standby @node. */
struct slot_tag slot_tag_of_copy(const struct slot *model, const char *node);
/* Whether a drop that @witness knows of ends @slot, which is on @holder. */
bool slot_is_dropped(const struct slot *slot, const struct slots *holder,
                     const struct slots *witness);
/* Whether @slot on @standby is a copy that nobody has used. */
bool slot_is_spare(const struct slot *slot, const struct slots *standby,
                   const struct slots *master);

/* --- survey.c: The slots of a running server, and the files of our own. */

struct survey {
        PGconn *conn;
        struct slots slots;
};

void survey_done(struct survey *s);
/* Of our own server, by s->conn. Returns 0, or fails the job. */
int survey_ours(struct work *w, struct survey *s, bool is_master);
/* Connects to order.primary, which need not be the master. */
int survey_theirs(struct work *w, struct survey *s, bool is_master);
/* Writes the tags and the ledger where they have changed. Returns 0, or fails the job. */
int survey_save(struct work *w, const struct slots *ours);
/* Removes them. */
int survey_erase(struct work *w, const struct slots *ours);
/* Before a rewind or a clone: keeps the ledger's drops for the next survey. A failure is only logged. */
void survey_keep_drops(struct work *w);

/* --- revival.c: Physical slots, the members' too, outlast a major upgrade. */

#define REVIVAL_FILE "upgrade-slots" /* in the state directory */

/* Notes those of the stopped server in @data_dir. */
int revival_note(struct work *w, const char *data_dir);
/* Creates any that are noted on the server at @conn. */
int revival_run(struct work *w, PGconn *conn);
work_job work_revive_slots;

/* --- work-limit.c */

/* Lifts or restores our max_slot_wal_keep_size, and drops a slot of ours that is beyond the lifted one. */
work_job work_limit_slots;

/* --- work-slots.c */

/* Keeps the users' physical slots ready: on a standby of order.primary, or without that on the master. */
work_job work_user_slots;

/* For a server that failoverd gives up. A standby loses its copies, as nobody would move them any more. */
int user_slots_disown(struct work *w, PGconn *conn, bool is_master);
