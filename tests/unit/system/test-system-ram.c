/* The tightest of the machine and the control groups counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "system/files.h"
#include "system/ram.h"

static void put(const char *root, const char *name, const char *text)
{
        char path[256];

        (void)snprintf(path, sizeof(path), "%s/%s", root, name);
        for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/'));) {
                *slash = '\0';
                (void)mkdir(path, 0700); /* it may be there */
                *slash = '/';
        }
        assert_int_equal(file_write(path, text, 0600), 0);
}

static void expect(const char *root, struct ram wanted)
{
        assert_int_equal(ram_measure(root).total, wanted.total);
        assert_int_equal(ram_measure(root).available, wanted.available);
}

static void the_tightest_limit_counts(void **state)
{
        char root[] = "/tmp/test-ram-XXXXXX";

        (void)state;
        assert_non_null(mkdtemp(root));
        expect(root, (struct ram){ UINT64_MAX, UINT64_MAX });
        put(root, "proc/meminfo", "MemTotal:   100 kB\nMemFree: 1 kB\nMemAvailable:   50 kB\n");
        put(root, "proc/self/cgroup", "4:cpu,memory:/old\n0::/a/b\n");
        put(root, "sys/fs/cgroup/a/b/memory.max", "max\n");
        put(root, "sys/fs/cgroup/memory/old/memory.limit_in_bytes", "9223372036854771712\n");
        expect(root, (struct ram){ 102400, 51200 });

        put(root, "sys/fs/cgroup/a/memory.max", "9000\n");
        put(root, "sys/fs/cgroup/a/memory.current", "8000\n");
        put(root, "sys/fs/cgroup/a/memory.stat", "anon 1\ninactive_file 200\nactive_file 100\n");
        expect(root, (struct ram){ 9000, 1300 });

        put(root, "sys/fs/cgroup/memory/old/memory.limit_in_bytes", "500\n");
        put(root, "sys/fs/cgroup/memory/old/memory.usage_in_bytes", "600\n");
        expect(root, (struct ram){ 500, 0 });
        assert_int_equal(dir_remove(root), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = { cmocka_unit_test(the_tightest_limit_counts) };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
