/* What a user of the operating system may do with a file, and the directories on the way to it. */
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "conf/conf.h"

enum { GROUPS_MAX = 64 }; /* of one user; with more, nothing is said */
enum { PASSWD_SIZE = 4096 }; /* bytes of its entry; likewise */

/* Whether what others need @right for, S_IROTH or S_IXOTH, is allowed to this user. */
static bool allows(const char *path, const struct stat *st, mode_t right, uid_t uid, gid_t gid)
{
        if (uid == 0)
                return true;
        if (st->st_uid == uid)
                return (st->st_mode & (right << 6)) != 0;
        /* An ACL may grant anyone as much as its mask, which the group's bits show. */
        if ((st->st_mode & (right << 3)) && getxattr(path, "system.posix_acl_access", NULL, 0) > 0)
                return true;
        return (st->st_mode & (st->st_gid == gid ? right << 3 : right)) != 0;
}

bool conf_way_is_closed(const char *path, uid_t uid, gid_t gid, char ret[static CONF_PATH_SIZE])
{
        size_t n = 0;
        struct stat st;

        for (;;) {
                n += 1 + strcspn(path + n + 1, "/");
                if (path[n] == '\0' || n >= CONF_PATH_SIZE)
                        return false;
                memcpy(ret, path, n);
                ret[n] = '\0';
                if (stat(ret, &st) < 0 || !S_ISDIR(st.st_mode))
                        return false; /* what is not there yet is made so that it can be used */
                if (!allows(ret, &st, S_IXOTH, uid, gid))
                        return true;
        }
}

bool conf_file_is_closed(const char *path, mode_t right, const char *user,
                         char ret[static CONF_PATH_SIZE])
{
        _cleanup_(freep) char *target = realpath(path, NULL); /* if it is a link */
        struct passwd entry, *found = NULL;
        char strings[PASSWD_SIZE];
        int n = GROUPS_MAX;
        gid_t groups[GROUPS_MAX];
        struct stat st;

        if (getpwnam_r(user, &entry, strings, sizeof(strings), &found) != 0 || !found ||
            getgrouplist(user, found->pw_gid, groups, &n) < 0)
                return false;
        for (int i = 0; i < n; i++) {
                if (conf_way_is_closed(path, found->pw_uid, groups[i], ret) ||
                    (target && conf_way_is_closed(target, found->pw_uid, groups[i], ret)))
                        continue;
                if (stat(path, &st) < 0 || allows(path, &st, right, found->pw_uid, groups[i]))
                        return false;
                (void)snprintf(ret, CONF_PATH_SIZE, "%s", path); /* fits: the way to it did */
        }
        return true;
}
