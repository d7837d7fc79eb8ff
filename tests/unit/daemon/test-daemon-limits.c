/* The limits in the documentation are those of the code. Run from the root of the sources. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "daemon/api/base/form.h"
#include "daemon/api/internal.h"
#include "daemon/executor/scripts/handler.h"
#include "daemon/gossip/internal.h"
#include "daemon/http/http.h"
#include "election/base/cleanup.h"
#include "election/gossip/gossip.h"
#include "election/node.h"
#include "election/store/store.h"
#include "tests/lib/tempdir.h"

#define PAGE "docs/reference/files-and-limits.md"

enum unit { PLAIN, BYTES, SECONDS };

/* A row of a table that begins with @row and must have the number. */
static const struct {
        const char *row;
        uint64_t limit;
        enum unit unit;
} limits[] = {
        { "a file", CONF_FILE_MAX, BYTES },
        { "files", CONF_FILES_MAX, PLAIN },
        { "the path of a file", CONF_PATH_SIZE - 1, BYTES },
        { "a value", CONF_VALUE_MAX, PLAIN },
        { "a name", NAME_SIZE - 1, PLAIN },
        { "members of a cluster", MEMBERS_MAX, PLAIN },
        { "services", SERVICES_MAX, PLAIN },
        { "virtual IPs (`vip`) in a service", CONF_VIPS_MAX, PLAIN },
        { "elastic IPs", CONF_ELASTIC_IPS_MAX, PLAIN },
        { "checks in a service", CONF_CHECKS_MAX, PLAIN },
        { "hooks in a service", CONF_HOOKS_MAX, PLAIN },
        { "handlers", CONF_HANDLERS_MAX, PLAIN },
        { "values in a list", CONF_TEXTS_MAX, PLAIN },
        { "all `tags` together", CONF_TAGS_BYTES_MAX, BYTES },
        { "the `label` of a pool", CONF_GOSSIP_LABEL_MAX, BYTES },
        { "request line and headers", HTTP_HEAD_MAX, BYTES },
        { "body", HTTP_BODY_MAX, BYTES },
        { "body", STORE_VALUE_BYTES_MAX, BYTES },
        { "key", STORE_KEY_BYTES_MAX, PLAIN },
        { "key", STORE_KEY_DEPTH_MAX, PLAIN },
        { "parameters of one request", FORM_FIELDS_MAX, PLAIN },
        { "connections of one member", HTTP_CONNECTIONS_MAX, PLAIN },
        { "requests that wait for a majority", NODE_REQUESTS_MAX, PLAIN },
        { "clients that wait for a change", STORE_WATCHERS_MAX - API_OWN_ROOM, PLAIN },
        { "partly received requests", HTTP_INPUT_MAX, BYTES },
        { "time from the first byte", HTTP_RECEIVE_MAX_SEC, SECONDS },
        { "a response that is not read", HTTP_SEND_MAX_SEC, SECONDS },
        { "a response that is not read", HTTP_STREAM_MAX, BYTES },
        { "a response that is not read", HTTP_OUTPUT_MAX, BYTES },
        { "members of a pool", GOSSIP_MEMBERS_MAX, PLAIN },
        { "tags of a member", GOSSIP_TAGS_BYTES_MAX, BYTES },
        { "name and payload of an event", GOSSIP_USER_EVENT_MAX, PLAIN },
        { "a query, an answer", GOSSIP_QUERY_MAX, PLAIN },
        { "open queries of one node", GOSSIP_QUERIES_MAX, PLAIN },
        { "keys in a keyring", GOSSIP_KEYS_MAX, PLAIN },
        { "a datagram", GOSSIP_PACKET_MAX, PLAIN },
        { "a state exchange", GOSSIP_STREAM_MAX, BYTES },
        { "connections from others", GOSSIP_STREAMS_MAX, PLAIN },
};

/* As the documents write it, without the commas of large numbers. */
static void print_limit(uint64_t limit, enum unit unit, char ret[static 32])
{
        const char *name = unit == SECONDS ? " s" : unit == BYTES ? " bytes" : "";

        if (unit == BYTES && limit % (1 << 20) == 0) {
                limit >>= 20;
                name = " MiB";
        } else if (unit == BYTES && limit % 1024 == 0) {
                limit >>= 10;
                name = " KiB";
        }
        (void)snprintf(ret, 32, "%llu%s", (unsigned long long)limit, name);
}

/* Whether the number stands there as a whole: 64 is not in 1640. */
static bool contains(const char *line, const char *number)
{
        for (const char *at = strstr(line, number); at; at = strstr(at + 1, number)) {
                char behind = at[strlen(number)];

                if (!(at > line && at[-1] >= '0' && at[-1] <= '9') &&
                    !(behind >= '0' && behind <= '9'))
                        return true;
        }
        return false;
}

static void remove_commas_in_numbers(char *text)
{
        char *to = text;

        for (const char *s = text; *s; s++) {
                bool is_inside = *s == ',' && s > text && s[-1] >= '0' && s[-1] <= '9' &&
                                 s[1] >= '0' && s[1] <= '9';

                if (!is_inside)
                        *to++ = *s;
        }
        *to = '\0';
}

static void the_documents_have_the_limits_of_the_code(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
                char row[128], number[32], *line;
                _cleanup_(freep) char *text = NULL;

                (void)snprintf(row, sizeof(row), "\n| %s", limits[i].row);
                print_limit(limits[i].limit, limits[i].unit, number);
                text = read_whole_file(PAGE);
                line = strstr(text, row);
                if (!line) {
                        fail_msg("%s should have a row \"| %s …\" with %s", PAGE, limits[i].row,
                                 number);
                        return;
                }
                line[1 + strcspn(line + 1, "\n")] = '\0';
                remove_commas_in_numbers(line);
                if (!contains(line, number))
                        fail_msg("%s should say %s, and has:%s", PAGE, number, line);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(the_documents_have_the_limits_of_the_code),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
