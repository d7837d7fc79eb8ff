/* The members of the cluster as etcd's v2 API names them. */
#pragma once

#include "daemon/api/internal.h"

enum {
        API_MEMBER_ID_SIZE = 24, /* bytes of a printed id, with the final NUL */
        API_URL_SIZE = ADDRESS_SIZE + 16, /* the same of a URL */
        API_MESSAGE_SIZE = 256, /* the same of a message */
};

struct api_member {
        uint64_t etcd_id;
        struct member member;
        bool has_started; /* else its name and its client URL are not known to etcd's clients */
};

/* All members, ordered by the ids that etcd's clients see. Returns how many. */
size_t api_members(const struct api *a, struct api_member ret[static MEMBERS_MAX]);

void api_member_id_print(uint64_t etcd_id, char ret[static API_MEMBER_ID_SIZE]);

/* The member list has changed: those who are gone are remembered, as far as there is room. */
void api_members_changed(struct api *a);
