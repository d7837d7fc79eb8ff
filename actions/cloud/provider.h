/* What differs from cloud to cloud, and all that a provider's file needs. Errors are those of cloud.h. */
#pragma once

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "actions/cloud/cloud.h"

struct provider {
        const char *name;
        const char *endpoint; /* the default; NULL: it has none, or finds it */

        /* Begins each round: sees to a token, and to the fact "instance". Or NULL. */
        int (*prepare)(struct cloud *c);
        /* HELD, NOT_HELD with words for where it is, or an error. Leaves in `seen` what the next three need. */
        int (*look)(struct cloud *c);
        /*
         * After NOT_HELD: moves it here, from wherever an earlier attempt has stopped. It detaches
         * the address first only if the cloud has no other way, and then ends with provider_undo().
         */
        int (*claim)(struct cloud *c);
        /* After HELD: detaches it. NULL if drop() does. */
        int (*release)(struct cloud *c);
        /*
         * After a look: tests the rights that these two need, and that the address can come here.
         * Says how, also with 0. It runs on every node all the time, so it must change nothing.
         * -EOPNOTSUPP: there is no such test.
         */
        int (*prove)(struct cloud *c);
        /* The lease is gone: ends what is held on this machine. Or NULL. */
        void (*drop)(struct cloud *c);
};

extern const struct provider provider_aws, provider_aws_private_ip, provider_aws_route,
        provider_azure_ip, provider_azure_probe, provider_command, provider_digitalocean,
        provider_gcp_alias, provider_gcp_route, provider_hetzner, provider_openstack;

const struct provider *provider_find(const char *name);

/* Begins a round and looks. */
int provider_look_anew(struct cloud *c);

/*
 * Returns @r, the result of attaching an address that was detached from @owner. After a definite
 * failure it first calls @put_back. An attachment that may still succeed is left alone.
 */
int provider_undo(struct cloud *c, int r, int (*put_back)(struct cloud *, const json_t *),
                  const json_t *owner);

/* What look() returns when the address is at the instance @owner; "": at none. */
int provider_found_at(struct cloud *c, const char *owner);

/* The same where instances have numbers; JSON's null: at none. */
int provider_found_at_number(struct cloud *c, const json_t *owner);

/* The error for an answer that lacks @what. */
int provider_misses(struct cloud *c, const char *what);

/* Returns 0 if the address is in @cidr, the IPv4 range of this node's subnet; else an error. */
int provider_check_subnet(struct cloud *c, const char *cidr);

/* The error for a node that can have one public address only, and has @other. */
int provider_is_taken(struct cloud *c, const char *other);

/*
 * For the error @r of a read that a proof needs to test @what, and that no move needs. If it was
 * refused, the proof goes on without that test: 0 is returned.
 */
int provider_skips(struct cloud *c, int r, const char *what);

/* Something that a cloud does after it has answered. */
struct operation {
        const char *url; /* for call_api() */
        const char *status; /* the path of its state in an answer; that ends as */
        const char *succeeded;
        const char *failed; /* or NULL */
        const char *error; /* the path of words that only a failure has, or NULL */
};

/* Asks until it has ended; @answer is the first word about it. */
int provider_await(struct cloud *c, const struct operation *o, const json_t *answer);

/* --- aws.c: What the providers for AWS share. The fact "instance" is the id of a network interface. */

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

/* --- azure.c: Azure's Resource Manager. The fact "instance" is the resource id of a network interface. */

int azure_prepare(struct cloud *c);

/* Calls @is_it for the elements of the list at @url, page by page, until one is; that is @ret, or else NULL. */
int azure_find(struct cloud *c, const char *url,
               bool (*is_it)(const json_t *element, const void *userdata), const void *userdata,
               json_t **ret);

/* Whether our roles grant @action on @resource: 0, or an error. */
int azure_test_permission(struct cloud *c, const char *resource, const char *action);

/* --- gcp.c */

/* What the providers for Google Cloud share. The fact "instance" is "projects/P/zones/Z/instances/NAME". */

#define GCP_ENDPOINT "https://compute.googleapis.com/compute/v1"

int gcp_prepare(struct cloud *c);

/* Of a link to a resource, what begins with "projects/"; or "". */
const char *gcp_name(const char *link);

/* The path of @rest in this machine's project. */
const char *gcp_in_project(struct cloud *c, const char *rest);

int gcp_get_instance(struct cloud *c, json_t **ret);

/* Makes the call, and waits for its operation. */
int gcp_change(struct cloud *c, struct call *call);
