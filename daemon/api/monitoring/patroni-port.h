/* The port of the block patroni_api. It changes nothing, and tells only what Patroni tells anybody. */
#pragma once

struct api;
struct patroni_port;

struct patroni_port *patroni_port_new(struct api *a);
void patroni_port_free(struct patroni_port *p);
/* Follows the configuration; call it each second. */
void patroni_port_look(struct patroni_port *p);
