#!/usr/bin/env python3
"""Proves the house rules that a compiler does not: which room includes which, that other rooms use
public headers only, that the pure rooms and the agents' parsers call nothing that could reach the
world, that files do not call each other in a cycle, and that files are clean.
Ends with the number of complaints as its verdict."""

import glob
import graphlib
import os
import re
import subprocess
import sys

GRAPH = "packaging/make/rooms.mk"
# The headers that other rooms may include (None: all). A room that is not listed has none.
PUBLIC = {
    "base": None,
    "raft": ["raft.h"],
    "store": ["store.h"],
    "gossip": ["gossip.h", "wire/msgpack.h"],
    "failover": ["failover.h", "readers.h"],
    "events": None,
    "service": ["service.h", "backend.h", "history-keys.h", "keys.h"],
    "node": ["node.h", "describe.h", "members.h", "snapshot.h"],
    "system": None,
    "netlink": ["netlink.h", "firewall.h", "gate.h", "diversion.h", "isolation.h", "relay.h"],
    "conf": ["conf.h", "agreement.h", "edit.h", "upgraded.h"],
    "agent": ["jobs/advice.h", "jobs/catch-up.h", "agent.h", "attempts.h", "cluster.h", "jobs/evidence.h",
              "jobs/place.h", "own-log.h", "report/loss.h", "report/replay.h", "settings.h", "jobs/environment.h",
              "jobs/swap.h", "jobs/tree.h", "passwords.h", "report/mastership.h", "report/unflushed.h",
              "work.h", "jobs/transfer.h", "jobs/listen.h", "tail.h", "report/bypass.h", "protection.h",
              "terms.h", "jobs/certificate.h", "jobs/memory-guard.h", "service.h"],
    "ground": None,
    "tls": ["tls.h", "authority.h", "certificate.h", "invitation.h"],
    "etcd": ["etcd.h"],
    "disk": ["disk.h", "snapshots.h", "snapshots-file.h", "wal.h"],
    "http": ["http.h"],
    "pool": ["gossip.h", "rpc.h"],
    "peers": ["peers.h"],
    "executor": ["executor.h", "reading/fallback.h", "gate/gates.h", "agent/agent-hello.h", "agent/agent-program.h",
                 "scripts/child-guard.h", "fence/fence-call.h", "member-list.h", "ownership.h", "privileges.h"],
    "checks": ["checks.h"],
    "engine": ["engine.h", "config.h", "joining.h", "settings.h", "survey.h"],
    "access": ["edit.h", "logins.h", "peer.h", "policy.h"],
    "problems": ["problems.h"],
    "hazards": ["hazards.h"],
    "api": ["api.h"],
}
# A room: its folder, its public headers, what it may include besides itself.
with open(GRAPH, encoding="utf-8") as graph:
    ROOMS = {name: (folder, PUBLIC.get(name, []), uses.split())
             for name, folder, uses in re.findall(r"^\$\(call room,(\w+), *(\S+),(.*)\)$", graph.read(), re.M)
             if not folder.startswith(("tests/", "packaging/"))}

# Libraries by the beginning of the header's name, and the rooms that may use them.
LIBRARIES = {
    "event2/": ["checks", "cloud", "system", "agent", "postgres", "mysql", "ground", "disk", "http", "peers", "pool", "executor", "engine"],
    "jansson.h": ["conf", "checks", "access", "cloud", "system", "agent", "ground", "tls", "etcd", "pool", "executor", "engine", "problems", "api",
                  "hazards", "daemon", "failoverctl", "sim"],
    "curl/": ["cloud", "etcd", "failoverctl"],
    "curses.h": ["failoverctl"],
    "yaml.h": ["failoverctl"],
    "libpq-fe.h": ["postgres"],
    "mysql.h": ["mysql"],
    "errmsg.h": ["mysql"],
    "expat.h": ["cloud", "fence"],
    "libmnl/": ["netlink"],
    "linux/rtnetlink": ["netlink"],
    "confuse.h": ["conf"],
    "systemd/": ["system", "checks", "executor", "failoverctl"],
    "pthread.h": ["system", "preload", "checks", "disk", "etcd", "ground"],
    "openssl/": ["access", "agent", "cloud", "etcd", "ground", "mysql", "tls", "pool", "failoverctl"],
    "utlist.h": ["store", "gossip", "http", "pool", "api", "failoverctl"],
    "pcre2.h": ["gossip"],
    "uthash.h": ["store", "engine", "api"],
}

# What code below the purity line may call: it computes, and nothing else. Of stdio, only printing
# into memory.
PURE = """
abort assert __assert_fail calloc malloc realloc reallocarray free
memcpy memmove memset memcmp bcmp memchr memrchr memmem
strlen strnlen strcmp strncmp strchr strrchr strstr strcpy strncpy strcspn strspn strcasecmp strncasecmp
strtoul strtoull strtol strtoll sscanf __isoc99_sscanf __isoc99_strtoull
__isoc23_strtoul __isoc23_strtoull __isoc23_strtol __isoc23_strtoll __isoc23_sscanf
snprintf vsnprintf __snprintf_chk __vsnprintf_chk __memcpy_chk __memset_chk __memmove_chk
qsort bsearch inet_pton inet_ntop htonl ntohl __ctype_b_loc __ctype_tolower_loc tolower toupper
log log10 floor fmax fmin sqrt
pcre2_compile_8 pcre2_code_free_8 pcre2_match_8 pcre2_match_context_create_8 pcre2_match_context_free_8
pcre2_match_data_create_8 pcre2_match_data_free_8
pcre2_set_match_limit_8 pcre2_set_depth_limit_8 pcre2_set_heap_limit_8
__stack_chk_fail _GLOBAL_OFFSET_TABLE_ __cpu_model
""".split()
PURE_ROOMS = ["base", "raft", "store", "gossip", "failover", "service", "node"]
# The parsers in an agent's formats/ do no I/O either. They may also read errno and convert dates.
PURE_IN_FORMATS = ["__errno_location", "strptime", "timegm"]
# In these rooms, calls between files go one way. Where folders are listed, each calls only those before it.
# The top level is "."; if it is not listed, its files can stand anywhere.
ACYCLIC_ROOMS = {
    "api": None,
    "failoverctl": None,
    "agent": ["jobs", "report", "hold"],
    "postgres": ["formats", "jobs/base", "jobs/config", "jobs/probes", "jobs/wal", "jobs/slots", "jobs/lost",
                 "jobs/rejoin", "jobs/setup", "jobs/upgrade", "jobs/preview", "jobs", "tasks"],
    "mysql": ["formats", "base", "jobs/base", "jobs/data", "jobs/service", "jobs/rejoin", "jobs/setup", "jobs",
              "tasks", "."],
}

CLOCKS = re.compile(r"\b(clock_gettime|gettimeofday|time)\(")
CLOCK_FILES = ["system/clock.c", "daemon/failoverctl/base/clock.c"]
# Asks the compiler for which processor it builds: an instruction and its substitute in one file.
PROCESSOR_FILES = ["election/base/crc32c.c"]
# A sentence may be reworded at any time, so nothing is decided by one. Those that are a format have a name, most of them
# in election/base/status/conditions.h. This finds a comparison with, or a constant for, a string with a word and a blank.
SENTENCE = re.compile(r'(\b(strn?(case)?cmp|str(case)?str|memcmp|text_after)\((?:[^();"]|\([^();]*\))*'
                      r'|\b(prefix|label)\[\] = )"[^"]*[A-Za-z]{2}:? [^"]*"')
# Single comparisons with the words of another program are marked with WORDS_OF() instead.
# These read what other programs say, or a file with keywords, or they only choose the wording of a message.
READS_SENTENCES = ("actions/cloud/credentials.c", "actions/postgres/formats/controldata.c",
                   "conf/reader.c", "conf/values.c", "daemon/access/secret.c", "daemon/etcd/connection.c",
                   "daemon/problems/problems.c", "election/node-memo.c")
JOURNAL = re.compile(r"\b(sd_journal_\w+|syslog)\s*\(")

complaints = []
used = set()  # (room, room or library that it includes)


def complain(path, line, text):
    complaints.append("%s:%d: %s" % (path, line, text))


def room_of(path):
    around = [name for name, (where, _, _) in ROOMS.items() if path.startswith(where + "/")]
    return max(around, key=lambda name: len(ROOMS[name][0]), default=None)


def check_include(path, number, room, header):
    target = room_of(header)
    if target is None:
        complain(path, number, 'includes "%s", which is in no room' % header)
        return
    if target == room:
        return
    used.add((room, target))
    if target not in ROOMS[room][2]:
        complain(path, number, "room %s may not include room %s (%s)" % (room, target, header))
        return
    public = ROOMS[target][1]
    if public is not None and os.path.relpath(header, ROOMS[target][0]) not in public:
        complain(path, number, "%s is a private header of room %s" % (header, target))


def check_library(path, number, room, header):
    for prefix, rooms in LIBRARIES.items():
        if not header.startswith(prefix):
            continue
        used.add((room, prefix))
        if room not in rooms:
            complain(path, number, "room %s may not use <%s>" % (room, header))


def check_source(path):
    room = room_of(path)
    with open(path, encoding="utf-8") as file:
        text = file.read()
    lines = text.split("\n")
    if not lines[0].startswith("/*"):
        complain(path, 1, "has no opening comment")
    for number, line in enumerate(lines, 1):
        include = re.match(r'#include "(.*)"', line)
        library = re.match(r"#include <(.*)>", line)
        if include:
            check_include(path, number, room, include.group(1))
        if library:
            check_library(path, number, room, library.group(1))
        if re.match(r"\s*#\s*(if|ifdef|ifndef)\b", line) and path not in PROCESSOR_FILES:
            complain(path, number, "a choice made at build time is a choice between files")
        if CLOCKS.search(line) and path not in CLOCK_FILES:
            complain(path, number, "reads a clock outside of %s" % " and ".join(CLOCK_FILES))
        if JOURNAL.search(line) and path != "daemon/base/journal.c":
            complain(path, number, "writes a log outside of daemon/base/journal.c")
        if re.match(r"^typedef struct", line):
            complain(path, number, "a typedef hides a struct")
        if re.search(r"\s$", line):
            complain(path, number, "blanks at the end of the line")
        if "\t" in line:
            complain(path, number, "a tab")
    for found in () if path.startswith(READS_SENTENCES) else SENTENCE.finditer(text):
        complain(path, text.count("\n", 0, found.end()) + 1, "decides by a sentence; use a flag or a code")
    if path.endswith(".h") and not any(l.startswith("#pragma once") for l in lines):
        complain(path, 1, "has no #pragma once")


def check_tables():
    """What is allowed and not needed is forbidden, so that the tables show how things are."""
    for room, (_, _, rooms) in ROOMS.items():
        libraries = [prefix for prefix, users in LIBRARIES.items() if room in users]
        for target in rooms + libraries:
            if (room, target) not in used:
                complain(GRAPH if target in rooms else "tests/lint/lint.py", 0,
                         "room %s need not be allowed %s" % (room, target))


def symbols_of(binary):
    """The global symbols that it defines, and those that it uses."""
    output = subprocess.run(["nm", "-g", binary], check=True, capture_output=True, text=True).stdout
    rows = [line.split() for line in output.split("\n")]
    return {row[2] for row in rows if len(row) == 3}, {row[1] for row in rows if len(row) == 2 and row[0] == "U"}


def check_order(folder, order, callers):
    ranks = {}
    for source in callers:
        subfolder = os.path.relpath(os.path.dirname(source), folder)
        if subfolder in order:
            ranks[source] = order.index(subfolder)
        elif subfolder != ".":
            complain(source, 0, "its folder has no place in ACYCLIC_ROOMS")
    for source, rank in ranks.items():
        for caller in callers[source]:
            if ranks.get(caller, rank) < rank:
                complain(caller, 0, "calls %s, whose folder comes later in ACYCLIC_ROOMS" % source)


def check_calls(build, folder, order):
    sources = sorted(set(glob.glob(folder + "/**/*.c", recursive=True)) - {folder + "/main.c"})
    symbols = {source: symbols_of(os.path.join(build, source[:-1] + "o")) for source in sources}
    callers = {a: [b for b in sources if symbols[a][0] & symbols[b][1]] for a in sources}
    if order:
        check_order(folder, order, callers)
    try:
        graphlib.TopologicalSorter(callers).prepare()
    except graphlib.CycleError as error:
        complain(error.args[1][0], 0, "a cycle of calls: " + " -> ".join(error.args[1]))


def check_purity(what, binaries, allowed):
    """The archives or objects in @binaries call only each other and what is @allowed. Returns what they define."""
    ours = set()
    undefined = {}
    for binary in binaries:
        defined, called = symbols_of(binary)
        ours |= defined
        undefined.update(dict.fromkeys(called, binary))
    for symbol, binary in sorted(undefined.items()):
        if symbol not in ours and symbol not in allowed and not symbol.startswith(("__asan", "__ubsan")):
            complain(binary, 0, "%s calls %s" % (what, symbol))
    return ours


def main():
    build = sys.argv[1] if len(sys.argv) > 1 else "build"
    paths = {path for where, _, _ in ROOMS.values() for path in glob.glob(where + "/**/*.[ch]", recursive=True)}
    for path in sorted(paths):
        check_source(path)
    check_tables()
    for room, order in ACYCLIC_ROOMS.items():
        check_calls(build, ROOMS[room][0], order)
    cores = check_purity("a pure room", [os.path.join(build, "lib%s.a" % room) for room in PURE_ROOMS], PURE)
    for folder in sorted(glob.glob("actions/*/formats")):
        objects = [os.path.join(build, source[:-1] + "o") for source in sorted(glob.glob(folder + "/*.c"))]
        check_purity("a parser", objects, {*cores, *PURE, *PURE_IN_FORMATS})
    for text in complaints:
        print(text)
    print("lint: %d files, %d complaints" % (len(paths), len(complaints)))
    return 1 if complaints else 0


sys.exit(main())
