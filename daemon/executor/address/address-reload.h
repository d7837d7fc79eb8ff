/* Another configuration for the addresses of a service. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include "conf/conf.h"

struct service;

/*
 * Begins to go by the addresses of @next: what is new is put in place if the service is served here. The same
 * addresses are not touched. Returns 0, or an error with words in @ret_error; addresses_change_end() follows in
 * both cases.
 */
int addresses_change(struct service *s, const struct conf_service *next, char *ret_error,
                     size_t size);
/* Takes the others away if the change is taken, else what was new. */
void addresses_change_end(struct service *s, bool is_taken);
