/* Addresses that an earlier life of this program has left on the host. */
#pragma once

struct executor;

/* Removes every address of ours but those of adopted holds. */
void addresses_clean(struct executor *x);
