/*
 * What a service holds for as long as its lease lasts: its addresses, its agents. Each of them hears of a newer hold,
 * is let go of when the time is over, and says whether it may still serve: until none may, letting go is not over.
 *
 * Something new to hold is a structure that begins with struct holding, a table of functions, and holding_add().
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

enum { REASON_SIZE = 256 }; /* bytes for words that say why, with the final NUL */

struct holding;
struct service;

/* Each is asked for with less time left than the one before. */
enum let_go {
        LET_GO_SOFTLY, /* in good order */
        LET_GO_HARD, /* at once */
        LET_GO_KILL, /* without anybody's help; again and again until it is proved */
};

/* Functions that have nothing to do may be NULL where that is said. */
struct holding_kind {
        /* what may be so when the time is over: "an address may still be here" */
        const char *remains;

        /* There is a newer hold. */
        void (*held)(struct holding *h);
        /* Asked for only while it may serve. */
        void (*let_go)(struct holding *h, enum let_go how);
        /*
         * Whether it could act for the service now or soon: false only if it is proved that it does not. NULL for
         * a safeguard, which serves nobody: it hears of every let_go(), and the release does not wait for it.
         */
        bool (*may_serve)(const struct holding *h);
        /* Nothing of the service acts: the deadline of the last hold counts no more. Or NULL. */
        void (*released)(struct holding *h);
        /* The service goes on without us, and without a deadline. NULL: as released(). */
        void (*abandon)(struct holding *h);

        /* Whether it can stop serving and go on later, as things are. NULL: it always can. */
        bool (*can_suspend)(const struct holding *h);
        /* Stops serving until the next held(). It is called again and again; the grip says how far that is. */
        void (*suspend)(struct holding *h);
        /* Whether it is proved that it has stopped. NULL: suspend() sees to that. */
        bool (*is_suspended)(const struct holding *h);

        /* What a successor must know, into the file of the hold and out of it. 0, or -1 without memory. */
        int (*save)(const struct holding *h, json_t *file);
        /* It may end the hold that was read, by clearing its close_by. */
        void (*load)(struct holding *h, const json_t *file);
        /* By what was loaded: whether it goes on beyond its time, because nobody has let go of it. Or NULL. */
        bool (*is_left_over)(const struct holding *h);
};

struct holding {
        const struct holding_kind *kind;
        struct service *service;
};

enum { HOLDINGS_MAX = 8 };

struct holdings {
        struct holding *list[HOLDINGS_MAX]; /* in the order in which they are let go of */
        size_t n;
};

/* Adds @h, which must live as long as @s. */
void holding_add(struct service *s, const struct holding_kind *kind, struct holding *h);

/* Each calls the function of that name for all that @s holds. */
void holdings_held(struct service *s);
void holdings_let_go(struct service *s, enum let_go how);
bool holdings_may_serve(const struct service *s);
void holdings_released(struct service *s);
void holdings_abandon(struct service *s);
bool holdings_can_suspend(const struct service *s);
void holdings_suspend(struct service *s);
bool holdings_are_suspended(const struct service *s);
int holdings_save(const struct service *s, json_t *file);
void holdings_load(struct service *s, const json_t *file);
bool holdings_are_left_over(const struct service *s);

/* What may still serve, in words. */
void holdings_describe(const struct service *s, char *ret, size_t size);
