/* A witness never holds a virtual IP, so one that it has is a fault. */
#pragma once

struct executor;

/* On a witness, tells the engine which services have a virtual IP on this host. */
void addresses_tell_strays(struct executor *x);
