/* The periodic look at the limits of the engine, the agents, the steps and the suspensions. */
#pragma once

struct executor;
struct service;

void patrol_new(struct executor *x);
/* A hold for @s has woken us, so the look needs no wake-up of its own. */
void patrol_held(struct service *s);
