/* Secrets, from failoverd's environment and from a file, and the tokens that are had for them. */
#pragma once

#include "actions/cloud/cloud.h"

/* Reads the file anew, so that secrets can be changed without a restart. */
int credentials_load(struct cloud *c);

/* By its name as a variable of the environment; "" if there is none. A file with one bare word has "TOKEN". */
const char *credential(const struct cloud *c, const char *name);

/*
 * Adds to @values what @text says, which is changed meanwhile: a JSON object, or lines of NAME=VALUE as shells and AWS
 * have them. Returns 0, or the number of a line that is neither.
 */
unsigned credentials_parse(char *text, json_t *values);

/* Overwrites in @text each of @values that is a secret by its name, or a proxy with a password. */
void credentials_hide(json_t *values, char *text);

/* Sees to it that the fact "token" is valid. At half of its life @fetch gets a new one, and calls token_take(). */
int token_refresh(struct cloud *c, int (*fetch)(struct cloud *c));
int token_take(struct cloud *c, const char *token, uint64_t lifetime_sec);
void token_forget(struct cloud *c);

/* The token of clouds that have a lasting one: the credential @name, or the whole file. */
int token_from_credential(struct cloud *c, const char *name);

/* Seconds since 1970 by the cloud's clock; and from then until @date, which is in ISO 8601 and UTC. */
time_t cloud_seconds(const struct cloud *c);
uint64_t seconds_until(const struct cloud *c, const char *date);
