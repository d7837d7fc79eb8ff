/*
 * What one agent has been asked to do and has not answered yet: steps of the engine, which hears exactly one answer to
 * each, and our own.
 */
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "election/base/time.h"

enum { STEPS_MAX = 16 }; /* that wait or run */

/* Our own steps have numbers from here on; the engine's are below. */
#define STEP_ID_OURS (UINT64_C(1) << 62)

struct service;

struct step {
        uint64_t id;
        uint64_t epoch;
        const char *name; /* of a table, or a literal */
        struct instant deadline;
        struct instant send_by;
        bool may_write; /* the database may accept writes once the agent has it */
        json_t *message; /* until it is sent to the agent */
        bool is_overtaken; /* a demotion that has given way to a later one, and ends with that */
        bool is_sent;
        bool is_orphan; /* its engine has gone: nobody waits for the answer */
};

/* Zero-initialise, with the service. */
struct steps {
        struct service *service;
        struct step list[STEPS_MAX];
        size_t n;
        uint64_t n_ours;
};

/*
 * Tells the engine how its step @id has ended; @error is empty if well. For those of an agent that is done here, unless
 * the agent's own words are passed on.
 */
void steps_answer(struct service *s, const struct step *step, const char *error, usec_t took);

/* Adds a copy of @step, with @args, which it takes over; NULL: none. There must be room. */
void steps_add(struct steps *q, const struct step *step, json_t *args);

/* The same with a number of ours. If there is no room, the oldest one is given up for it. */
void steps_add_ours(struct steps *q, const struct step *step, json_t *args);

/* The first one that was not sent yet, or NULL. */
struct step *steps_next(struct steps *q);

/*
 * The agent has answered: takes the step out, into @ret, and passes @message on if the engine waits for it. False:
 * nobody has asked for that.
 */
bool steps_done(struct steps *q, json_t *message, struct step *ret);

/* The engine does not want @id any more. Returns whether the agent is running it, and could end it early. */
bool steps_cancel(struct steps *q, uint64_t id);
/* Fails the clones that wait. Returns whether the agent is running one, and its id. */
bool steps_cancel_clone(struct steps *q, uint64_t *ret_id);

/* Whether one named @name is under way or waits. */
bool steps_has(const struct steps *q, const char *name);

/* The agent has ended: what it had been given fails. */
void steps_agent_ended(struct steps *q);

/* Agents fail again and again: what waits for one is told @why, but for what closes the database. */
void steps_give_up(struct steps *q, const char *why);

/* The engine has ended: nobody waits for answers, and what was not begun is dropped. */
void steps_engine_ended(struct steps *q);

/* Fails what waits for the agent beyond its deadline. */
void steps_check(struct steps *q, struct instant now);

/* Ends all without a word. */
void steps_clear(struct steps *q);
