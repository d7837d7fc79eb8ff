/* Who the data belong to when somebody else has had them. As another user than root there is nothing to test. */
#include "daemon/executor/ownership.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/lib/skip.h"
#include "tests/lib/tempdir.h"

enum { ENGINE = 4242, AGENT = 4343 };

struct fixture {
        struct tempdir data;
        struct conf conf;
        struct user engine, agent;
        int fd;
};

static int setup(void **state)
{
        struct fixture *f = calloc(1, sizeof(*f));

        assert_non_null(f);
        tempdir_make(&f->data);
        f->fd = open(f->data.dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        assert_true(f->fd >= 0);
        f->conf.node.data_dir = f->data.dir;
        f->conf.gossip.keyring_file = (char *)"/elsewhere/keyring";
        f->engine = (struct user){ .name = "engine", .uid = ENGINE, .gid = ENGINE };
        f->agent = (struct user){ .name = "agent", .uid = AGENT, .gid = AGENT };
        *state = f;
        return 0;
}

static int teardown(void **state)
{
        struct fixture *f = *state;

        assert_int_equal(close(f->fd), 0);
        tempdir_remove(&f->data);
        free(f);
        return 0;
}

static uid_t owner(const struct fixture *f, const char *name)
{
        struct stat st;

        assert_int_equal(fstatat(f->fd, name, &st, AT_SYMLINK_NOFOLLOW), 0);
        return st.st_uid;
}

static void only_root_can_try_it(void)
{
        if (geteuid() != 0)
                skip_because("needs root");
}

/* As after a start by hand, or by a service manager that gives the whole directory to root. */
static void engine_gets_back_what_root_has_left(void **state)
{
        struct fixture *f = *state;

        only_root_can_try_it();
        tempdir_write_text(&f->data, "raft/meta", "");
        tempdir_write_text(&f->data, "raft/wal-1", "");
        tempdir_write_text(&f->data, "gossip", "");
        tempdir_write_text(&f->data, "gossip.new", "");
        tempdir_write_text(&f->data, "agents/orders/epoch", "");
        tempdir_write_text(&f->data, "somebody's", "");
        assert_int_equal(ownership_of_engine(f->fd, &f->conf, &f->engine), 0);
        assert_int_equal(owner(f, "."), ENGINE);
        assert_int_equal(owner(f, "raft"), ENGINE);
        assert_int_equal(owner(f, "raft/meta"), ENGINE);
        assert_int_equal(owner(f, "raft/wal-1"), ENGINE);
        assert_int_equal(owner(f, "gossip"), ENGINE);
        assert_int_equal(owner(f, "gossip.new"), ENGINE);
        assert_int_equal(owner(f, "agents"), 0);
        assert_int_equal(owner(f, "agents/orders/epoch"), 0);
        assert_int_equal(owner(f, "somebody's"), 0);
}

static void keyring_is_the_engines_where_it_lies_beside_its_data(void **state)
{
        struct fixture *f = *state;
        char path[TEMPDIR_PATH_SIZE];

        only_root_can_try_it();
        tempdir_write_text(&f->data, "keyring", "");
        f->conf.gossip.keyring_file = (char *)tempdir_path(&f->data, "keyring", path);
        assert_int_equal(ownership_of_engine(f->fd, &f->conf, &f->engine), 0);
        assert_int_equal(owner(f, "keyring"), ENGINE);
}

static void agent_gets_its_evidence_back(void **state)
{
        struct fixture *f = *state;

        only_root_can_try_it();
        tempdir_write_text(&f->data, "orders/epoch", "");
        tempdir_write_text(&f->data, "orders/evidence/1/000000010000000000000001", "");
        ownership_give(f->fd, f->data.dir, "orders", &f->agent);
        assert_int_equal(owner(f, "orders"), AGENT);
        assert_int_equal(owner(f, "orders/epoch"), AGENT);
        assert_int_equal(owner(f, "orders/evidence/1/000000010000000000000001"), AGENT);
}

/* The engine, once somebody has taken it over, can put both there. */
static void links_lead_to_nobody_elses_files(void **state)
{
        struct fixture *f = *state;

        only_root_can_try_it();
        tempdir_write_text(&f->data, "secret/shadow", "");
        tempdir_write_text(&f->data, "raft/meta", "");
        assert_int_equal(symlinkat("../secret", f->fd, "raft/directory"), 0);
        assert_int_equal(symlinkat("../secret/shadow", f->fd, "raft/file"), 0);
        assert_int_equal(linkat(f->fd, "secret/shadow", f->fd, "raft/name", 0), 0);
        assert_int_equal(ownership_of_engine(f->fd, &f->conf, &f->engine), 0);
        assert_int_equal(owner(f, "raft/meta"), ENGINE);
        assert_int_equal(owner(f, "secret"), 0);
        assert_int_equal(owner(f, "secret/shadow"), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(engine_gets_back_what_root_has_left, setup,
                                                teardown),
                cmocka_unit_test_setup_teardown(
                        keyring_is_the_engines_where_it_lies_beside_its_data, setup, teardown),
                cmocka_unit_test_setup_teardown(agent_gets_its_evidence_back, setup, teardown),
                cmocka_unit_test_setup_teardown(links_lead_to_nobody_elses_files, setup, teardown),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
