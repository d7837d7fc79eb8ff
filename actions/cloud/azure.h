/* Azure's Resource Manager. The fact "instance" is the resource id of a network interface. */
#pragma once

#include "actions/cloud/provider.h"

int azure_prepare(struct cloud *c);

/* Calls @is_it for the elements of the list at @url, page by page, until one is; that is @ret, or else NULL. */
int azure_find(struct cloud *c, const char *url,
               bool (*is_it)(const json_t *element, const void *userdata), const void *userdata,
               json_t **ret);

/* Whether our roles grant @action on @resource: 0, or an error. */
int azure_test_permission(struct cloud *c, const char *resource, const char *action);
