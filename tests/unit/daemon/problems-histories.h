/* The parts of a history. Unless it is given, the second of a change is its epoch. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/problems/problems.h"
#include "system/json.h"

/* clang-format off */
#define AT(second) "'1970-01-01T00:00:" #second ".000Z'"
#define FIRST "{'epoch': 1, 'node': 'a', 'cause': 'first', 'at': " AT(01) "}"
#define CHANGE(epoch, from, to, trigger, certainty) \
        ", {'epoch': " #epoch ", 'node': '" to "', 'cause': 'expired', 'at': " AT(epoch) ", 'account': {'from': '" from "'," \
        " 'trigger': '" trigger "', 'certainty': '" certainty "', 'behind': 49, 'unit': 'transactions', 'unseen_ms': 3100}}"
#define ASYNC FIRST CHANGE(20, "a", "b", "silence", "none")
#define SYNC FIRST CHANGE(20, "a", "b", "silence", "sync")
#define PLANNED(trigger) FIRST CHANGE(20, "a", "b", trigger, "handover")
#define EVENT(kind, node, second, details) \
        "{'kind': '" kind "', 'node': '" node "', 'text': 'x', 'took_ms': 9000, 'at': " AT(second) ", 'details': {" details "}}"
#define COMMITS(n, last) "'transactions': " #n ", 'first': " AT(15) ", 'last': " AT(last)
#define LOST(last) EVENT("lost", "a", 30, "'mastership': 1, " COMMITS(3, last))
#define COMPARED(node, mastership) EVENT("compared", node, 50, "'mastership': " #mastership)
#define UNCOUNTED EVENT("lost", "a", 30, "'mastership': 1, 'incomplete': 'why'")
#define CRASH(epoch, second) EVENT("crash", "a", second, "'epoch': " #epoch)
#define RECOVERY(epoch, second) \
        ", {'epoch': " #epoch ", 'node': 'a', 'cause': 'restart', 'at': " AT(second) ", 'account': {'from': 'a'," \
        " 'trigger': 'outside_restart', 'certainty': 'same_node', 'crashed': true}}"
#define RESTART(second) \
        ", {'epoch': 1, 'node': 'a', 'cause': 'restart', 'at': " AT(second) ", 'account': {'from': 'a', 'trigger': 'restart'}}"
#define UPGRADED(second) EVENT("upgrade", "a", second, "'outcome': 'done'")
#define COMMAND(name, node, index) \
        EVENT("order", node, 19, "'command': '" name "', 'node': '" node "', 'who': 'ann', 'words': 'said', 'index': " #index)
/* clang-format on */

static inline json_t *explained(const char *changes, const char *events)
{
        char text[4096];
        json_t *history;

        (void)snprintf(text, sizeof(text), "{'history': [%s], 'events': [%s]}", changes, events);
        for (char *quote = text; (quote = strchr(quote, '\''));)
                *quote = '"';
        history = json_loads(text, 0, NULL);
        assert_non_null(history);
        problems_explain_history(value_at(history, "history"), value_at(history, "events"), true);
        return history;
}
