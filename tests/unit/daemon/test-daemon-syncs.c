/*
 * Content is synced before it gets its name, and the name before the call returns. No test that reads the
 * files afterwards would notice a missing sync, so these look at the calls.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "daemon/disk/snapshots-file.h"
#include "daemon/disk/wal-direct.h"
#include "daemon/disk/wal-format.h"
#include "daemon/engine/joining.h"
#include "daemon/gossip/internal.h"
#include "daemon/tls/authority.h"
#include "system/files.h"
#include "tests/lib/scratch.h"
#include "tests/lib/skip.h"

static char scratch[SCRATCH_PATH_SIZE];
static char calls[16384];

/* Only the last part of @path is kept, up to its first digit. */
static void note(const char *call, const char *path)
{
        const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
        size_t n = strlen(calls);

        (void)snprintf(calls + n, sizeof(calls) - n, "%s %.*s; ", call,
                       (int)strcspn(name, "0123456789"), name);
}

int fsync(int fd)
{
        char link[64], path[SCRATCH_PATH_SIZE] = "";

        (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
        if (readlink(link, path, sizeof(path) - 1) < 0)
                return -1;
        note("sync", path);
        return 0;
}

int fdatasync(int fd)
{
        return fsync(fd);
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
        note("rename", to);
        return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, flags);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
        return renameat2(from_dir, from, to_dir, to, 0);
}

int rename(const char *from, const char *to)
{
        return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}

/* Those since the last look match the shell pattern. */
static void assert_calls(const char *pattern)
{
        if (fnmatch(pattern, calls, 0) != 0)
                fail_msg("found \"%s\", wanted \"%s\"", calls, pattern);
        calls[0] = '\0';
}

/* Each test works in an empty directory named "top". */
static int setup(void **state)
{
        (void)state;
        calls[0] = '\0';
        return scratch_new(scratch) < 0 || chdir(scratch) < 0 || mkdir("top", 0700) < 0
                       ? -1
                       : chdir("top");
}

static int teardown(void **state)
{
        (void)state;
        scratch_remove(scratch);
        return chdir("/");
}

static void small_files_are_durable(void **state)
{
        (void)state;
        assert_int_equal(file_write("a", "text", 0600), 0);
        assert_calls("sync a.failoverd-new; rename a; sync top; ");
        assert_int_equal(file_touch("b"), 0);
        assert_calls("sync b; sync top; ");
        assert_int_equal(file_copy("a", "c"), 0);
        assert_calls("sync c; sync top; ");
        assert_int_equal(dir_make("d", 0700), 0);
        assert_calls("sync top; ");
        assert_int_equal(dir_make("d", 0700), 0);
        assert_int_equal(file_remove("b"), 0);
        assert_calls("sync top; ");
}

static void new_log_counts_only_when_all_of_it_is_durable(void **state)
{
        struct joining j = { .cluster_id = UINT64_MAX, .node = 1 };
        char complaint[JOINING_COMPLAINT_SIZE];

        (void)state;
        assert_int_equal(joining_prepare("raft", &j, complaint), 0);
        assert_calls("sync joining; sync raft; *sync wal-spare; rename wal-; sync raft; "
                     "sync top; sync meta.new; rename meta; sync raft; ");
        assert_int_equal(wal_renounce("raft"), 0);
        assert_calls("sync raft; ");
}

/* O_DIRECT passes the kernel's cache, but not the disk's. */
static void direct_write_is_synced_too(void **state)
{
        static const uint8_t block[WAL_BLOCK_BYTES];
        struct wal_direct *d;

        (void)state;
        assert_int_equal(file_touch("segment"), 0);
        assert_calls("*");
        d = wal_direct_new(AT_FDCWD, "segment", 0);
        if (!d)
                skip_because("no O_DIRECT on this file system");
        assert_int_equal(wal_direct_write(d, block, sizeof(block)), 0);
        assert_calls("sync segment; ");
        wal_direct_free(d);
}

static int encode(void *userdata, snapshots_sink *sink, void *sink_userdata)
{
        (void)userdata;
        return sink(sink_userdata, (const uint8_t *)"x", 1);
}

static int begin(void *userdata, struct snapshot_id id)
{
        (void)userdata, (void)id;
        return 0;
}

static int feed(void *userdata, const uint8_t *bytes, size_t n)
{
        (void)userdata, (void)bytes, (void)n;
        return 0;
}

static int end(void *userdata)
{
        (void)userdata;
        return 0;
}

static const struct snapshots_reader any_content = { begin, feed, end, NULL };

static void restored_snapshot_is_durable_before_its_log(void **state)
{
        const struct wal_founding founding = { .identity = { UINT64_MAX, 1 },
                                               .snapshot_index = 10,
                                               .snapshot_term = 2 };
        struct wal_complaint complaint;

        (void)state;
        assert_int_equal(snapshots_found("raft", &founding, encode, NULL, &any_content, &complaint),
                         0);
        assert_calls(
                "sync snap-*.new; rename snap-; sync raft.new; *rename meta; *rename raft; sync top; ");
}

static void on_done(void *userdata, struct snapshot_id id, int r)
{
        (void)id;
        assert_int_equal(r, 0);
        assert_int_equal(event_base_loopbreak(userdata), 0);
}

static void received_snapshot_is_durable_before_it_is_acknowledged(void **state)
{
        const struct snapshot_id id = { .index = 10, .term = 2 };
        struct event_base *base = event_base_new();
        struct snapshots *s = NULL;

        (void)state;
        assert_int_equal(snapshots_new(base, ".", (struct snapshot_id){ 0 }, &s), 0);
        assert_int_equal(snapshots_write(s, id, 0, (const uint8_t *)"x", 1, NULL, NULL), 0);
        assert_int_equal(snapshots_finish(s, id, &any_content, on_done, base), 0);
        assert_int_equal(event_base_dispatch(base), 0);
        assert_calls("sync " SNAPSHOT_RECEIVED_NAME "; rename snap-; sync top; ");
        snapshots_free(s);
        event_base_free(base);
}

static void removal_of_a_directory_is_durable(void **state)
{
        (void)state;
        assert_int_equal(mkdir("a", 0700), 0);
        assert_int_equal(dir_remove("a"), 0);
        assert_calls("sync top; ");
}

static void gossip_keys_are_durable(void **state)
{
        (void)state;
        assert_int_equal(seal_write_file("keys", &(struct seal_keyring){ 0 }), 0);
        assert_calls("sync keys.new; rename keys; sync top; ");
}

static void directory_of_the_certificates_is_durable(void **state)
{
        char here[] = ".", none[] = "", text[] = "text", problem[TLS_PROBLEM_SIZE];
        const struct conf conf = { .node.data_dir = here,
                                   .tls = {
                                           .ca_file = none, .cert_file = none, .key_file = none } };

        (void)state;
        assert_int_equal(tls_bundle_install(&(struct tls_bundle){ .ca = text }, &conf, problem), 0);
        assert_calls("sync top; sync ca.crt*; rename ca.crt; sync tls; ");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
        const struct CMUnitTest tests[] = {
                TEST(small_files_are_durable),
                TEST(new_log_counts_only_when_all_of_it_is_durable),
                TEST(direct_write_is_synced_too),
                TEST(restored_snapshot_is_durable_before_its_log),
                TEST(received_snapshot_is_durable_before_it_is_acknowledged),
                TEST(removal_of_a_directory_is_durable),
                TEST(gossip_keys_are_durable),
                TEST(directory_of_the_certificates_is_durable),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
