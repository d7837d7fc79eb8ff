/* What the providers for AWS share. The fact "instance" is the id of a network interface. */
#pragma once

#include "actions/cloud/provider.h"

int aws_prepare(struct cloud *c);

/* Calls of EC2; @action is its name, and parameters with "&" before each. */
int aws_describe(struct cloud *c, const char *action, json_t **ret);
int aws_change(struct cloud *c, const char *action);
int aws_dry_run(struct cloud *c, const char *action);

/* Any other one: @call gets the answer. */
int aws_call(struct cloud *c, const char *action, struct call *call);

int aws_describe_interface(struct cloud *c, json_t **ret);

/*
 * What the metadata have under @name for @interface. "" if they do not answer, or if they are not
 * used because the configuration names region and instance.
 */
const char *aws_interface_metadata(struct cloud *c, const json_t *interface, const char *name);

/* Under which the endpoints of @region are. */
const char *aws_domain(const char *region);

struct aws_key {
        const char *id;
        const char *secret;
        const char *token; /* "": it is a lasting key */
};

/* Sets the headers of @call, which posts a form, by Signature Version 4. aws-signature.c */
void aws_sign(struct cloud *c, const struct aws_key *key, const char *service, struct call *call);
