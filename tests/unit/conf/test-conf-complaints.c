/* What is wrong with a file is said with file, line, option, what was found and what is accepted. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "conf/conf.h"
#include "tests/lib/tempdir.h"

#define SYNTAX "; write an option as NAME = VALUE, a list as NAME = { VALUE, VALUE }, a block as NAME { } or NAME \"TITLE\" { }"

/* The blocks that a case does not care about, in one line. */
#define NODE "node \"db1\" { } "
#define MEMBERS                                                                                    \
        "member \"db1\" { address = 10.0.0.1 } member \"db2\" { address = 10.0.0.2 } "             \
        "member \"db3\" { address = 10.0.0.3 } "
#define CLUSTER "cluster \"prod\" { " MEMBERS "} "
#define PAIR                                                                                       \
        "cluster \"prod\" { member \"db1\" { address = 10.0.0.1 } "                                \
        "member \"db2\" { address = 10.0.0.2 } } "
#define POSTGRES "postgres { data_dir = /pg } "
#define HEAD NODE CLUSTER "\n"
#define TEXT_100                                                                                   \
        "1234567890123456789012345678901234567890123456789012345678901234567890123456789012345678" \
        "901234567890"

struct bad {
        const char *file;
        unsigned line;
        const char *text;
};

/* clang-format off */
static const struct bad bad[] = {
        /* Names of options and blocks */
        { HEAD "service \"orders\" {\n tll = 3s\n}", 3,
          "unknown option \"tll\" in service \"orders\"; did you mean \"ttl\"?" },
        { HEAD "servise \"orders\" {\n ttl = 3s\n}", 2, "unknown option \"servise\"; did you mean \"service\"?" },
        { HEAD "service \"orders\" {\n port = 5433\n}", 3,
          "unknown option \"port\" in service \"orders\"; it belongs in a postgres block" },
        { "node \"db1\" {\n interface = eth0 }", 2,
          "unknown option \"interface\" in node \"db1\"; it belongs in a vip or check block" },
        { HEAD "service \"orders\" { vip {\n adress = 10.0.0.9\n } }", 3,
          "unknown option \"adress\" in vip; did you mean \"address\"?" },
        { HEAD "service \"orders\" { vip {\n color = red\n } }", 3,
          "unknown option \"color\" in vip; accepted are address, interface, label, routes, rules" },
        { "command = x", 1, "unknown option \"command\"; it belongs in an agent, elastic_ip, hook or handler block" },
        { HEAD "service \"orders\" { check \"a\" {\n command = x\n } }", 3,
          "unknown option \"command\" in check \"a\"; write script = for a command that fails with any status but 0, "
          "or plugin = for a Nagios plugin" },
        { HEAD "service \"s\" { vip {\n address = { \"10.0.0.8\", \"10.0.0.9\" } } }", 3,
          "unexpected token '{'; this option takes one value, so write a block for each address: "
          "vip { address = \"A\" } vip { address = \"B\" }" },
        { HEAD "service \"s\" { elastic_ip { address = 10.0.0.9\n command = { \"/bin/ip\", \"x\" } } }", 3,
          "unexpected token '{'; this option takes one value, so write command = \"VALUE\"" },
        { HEAD "service \"s\" { vip {\n interface = { eth0, eth1 } } }", 3,
          "unexpected token '{'; this option takes one value, so write interface = \"VALUE\"" },
        { HEAD "service \"s\" {\n vip \"a\" { address = 10.0.0.9 } }", 3,
          "missing opening brace for section 'vip'; this block has no title, so write vip { address = \"ADDRESS\" }" },
        { HEAD "service \"s\" { vip { address = 10.0.0.9\n rules = { \"from fd00::1 table 7\" } } }", 3,
          "rules: \"from fd00::1 table 7\" is for IPv6; write it in the vip block of such an address" },
        { HEAD "service \"s\" { vip { address = 10.0.0.9\n rules = { \"from all table web pref 9\" } } }", 3,
          "rules: \"from all table web pref 9\" is not a rule, because of \"web\"; write \"[from NETWORK] [to NETWORK] "
          "[iif INTERFACE] [fwmark NUMBER] table NUMBER [priority NUMBER]\", with at least one of the first four" },
        { HEAD "service \"s\" {\n preempt_delay 30 }", 3,
          "unknown option \"preempt_delay\" in service \"s\"; write failback = true and failback_delay =" },
        { HEAD "service \"s\" { check \"a\" {\n process = /usr/sbin/haproxy } }", 3,
          "process: \"/usr/sbin/haproxy\" is a path; write the name alone, for example \"haproxy\"" },
        { NODE CLUSTER "tls {\n domains = { \".example.com\" } }", 2,
          "domains: \".example.com\" is not a domain; write for example \"example.com\"" },
        { "ttl = 3s", 1, "unknown option \"ttl\"; it belongs in a service block" },
        { HEAD "service \"a\" { } service \"b\" { }\n \"service=a|vip\" { address = ::9 interface = lo }", 3,
          "vip: this block must be inside a service block" },
        { HEAD "service \"a\" { postgres {\n } } \"service=a|postgres=0|port\" = 5433", 3,
          "port: this option must be inside its block" },
        { HEAD "service \"orders\" {\n \"postgres|port\" = 5433\n}", 3, "no sub-section title/index for 'postgres'" SYNTAX },

        /* Syntax */
        { HEAD "service \"orders\" {\n ttl 3s\n}", 3, "missing equal sign after option 'ttl'" SYNTAX },
        { HEAD "service {\n ttl = 3s\n}", 2, "missing title for section 'service'" SYNTAX },
        { HEAD "service \"orders\"\n ttl = 3s\n}", 4, "\"}\" has no matching {; remove it, or open a block with {" },
        { HEAD "service \"orders\" {\n ttl = 3s\n", 2, "the block that is opened here is never closed; write }" },
        { HEAD "service \"orders\" {\n members = { db1,\n", 3, "the list that is opened here is never closed; write }" },
        { HEAD "service \"orders\" {\n postgres { user = \"postgres }\n}\n", 3, "the string is not closed; write \"" },
        { "\n/* a comment\n" HEAD, 2, "the comment is not closed; write */" },
        { HEAD "service \"orders\" {\n ttl = }", 3, "unexpected token '}'" SYNTAX },
        { HEAD "}", 2, "\"}\" has no matching {; remove it, or open a block with {" },
        { HEAD "service \"orders\" {\n postgres { vip { address = { 1, 2 }\n } } }", 3,
          "unknown option \"vip\" in postgres; accepted are data_dir, version, user, port, bin_dir, config_file, "
          "socket_dir, listen, initdb_options, replication_user, passfile, trust_members, sslmode, sslrootcert, sslcert, sslkey, start_command, stop_command, clone_command, service_settings, upstream, upstream_slot, health_interval, "
          "health_timeout, disk_timeout, rise, fall, rejoin, keep_diverged, clone_max_rate" },
        { HEAD "a { b { c {\n d { e {", 3, "blocks are nested too deeply" },
        { HEAD "service \"orders\" {\n postgres { start_command = systemctl(start) } }", 3,
          "unexpected \"(\"; write a value that contains it in quotes" },
        { HEAD "service \"orders\" {\n postgres { listen = * } }", 3,
          "unexpected \"*\"; write a value that contains it in quotes" },
        { "node \"db1\" {\n data_dir = \"/var/${NAME}\" }", 2,
          "environment variables (\"${\") are not supported; write the value itself, or \"\\${\" for these characters" },
        { HEAD "service \"orders\" {\n members = { } }", 3,
          "the list is empty; write a value into it, or leave the option out" },
        { "node \"db1\" {\n user = \"a\x01\" }", 2, "the byte 0x01 is not text; write the file in UTF-8" },
        { "node \"db1\" {\n user = \"a\\x01\" }", 2, "user: the value contains the control character 0x01" },

        { HEAD "service \"orders\" {\n ttl = 1,5s }", 3,
          "a number cannot have a \",\"; write 1.5 for one and a half, and 1000000 for a million" },
        { HEAD "service \"orders\" {\n TTL = 3s }", 3,
          "unknown option \"TTL\" in service \"orders\"; did you mean \"ttl\"?" },
        { HEAD "service \"orders\" {\n ttl =\n # some\n max_loss = 1MB }", 3, "ttl: a value is missing after \"=\"" },
        { HEAD "service \"orders\" { vip {\n address = 10.0.0.9 eth0 } }", 3,
          "unknown option \"eth0\" in vip; accepted are address, interface, label, routes, rules; if it is a part of the value before it, put the whole value in quotes" },
        { "node \"db1\" {\n user = \"root” }", 2, "the string is not closed; write \"" },

        /* What is given twice */
        { HEAD "service \"orders\" {\n ttl = 3s\n\n ttl = 4s }", 5, "ttl is already given in FILE:3; write it once" },
        { HEAD "service \"a\" {\n}\nservice \"a\" {\n}", 4, "service \"a\" is already given in FILE:2; names must be unique" },
        { NODE "\ncluster \"prod\" {\n member \"a\" { }\n member \"a\" { } }", 4,
          "member \"a\" is already given in FILE:3; names must be unique" },
        { "node \"a\" { }\nnode \"b\" { }", 2, "node \"b\" is already given in FILE:1; only one node block is allowed" },
        { "cluster \"a\" { }\ncluster \"b\" { }", 2, "cluster \"b\" is already given in FILE:1; only one cluster block is allowed" },
        { HEAD "service \"a\" {\n postgres { }\n postgres { } }", 4,
          "postgres is already given in FILE:3; a service has one database; write a second service" },
        { HEAD "service \"a\" {\n agent { }\n postgres { } }", 4,
          "postgres: the service has agent already, in FILE:3; a service has one database; write a second service" },
        { HEAD "service \"a\" {\n agent { user = x\n command = guard } }", 4,
          "command: \"guard\" is not a command; write at most 32 words, the first an absolute path of up to 255 bytes, for example \"/usr/bin/sudo -n ...\"" },
        { HEAD "service \"a\" {\n agent { user = x\n command = \" \" } }", 4,
          "command: it is empty; write at most 32 words, the first an absolute path of up to 255 bytes, for example \"/usr/bin/sudo -n ...\"" },
        { HEAD "service \"a\" {\n agent { user = x } }", 3,
          "command is missing in this agent block; write at most 32 words, the first an absolute path of up to 255 bytes, for example \"/usr/bin/sudo -n ...\"" },
        { HEAD "service \"a\" {\n agent { command = /bin/true user = x\n data_dir = \"//\" } }", 4,
          "data_dir: \"/\" is not allowed, because a failure of the agent kills every process in this working directory; write a directory that only the server uses, or leave the option out" },
        { HEAD "service \"a\" {\n agent { command = /bin/true user = x\n data_dir = \"/./\" } }", 4,
          "data_dir: \"/\" is not allowed, because a failure of the agent kills every process in this working directory; write a directory that only the server uses, or leave the option out" },
        { HEAD "service \"a\" {\n members = { db1 }\n members = { db2 } }", 4, "members is already given in FILE:3; write it once" },

        /* Values */
        { HEAD "service \"orders\" {\n ttl = \"3 parsecs\"\n}", 3,
          "ttl: \"3 parsecs\" is not a duration; write a number with us, ms, s, min, h or d, for example 3s" },
        { HEAD "service \"orders\" {\n ttl = 3\n}", 3,
          "ttl: \"3\" is not a duration; write a number with us, ms, s, min, h or d, for example 3s" },
        { HEAD "service \"orders\" {\n ttl = 100ms\n}", 3, "ttl: \"100ms\" is out of range; write from 250ms to 1h" },
        { HEAD "service \"orders\" {\n ttl = 499ms\n gate = off }", 3, "ttl: 499ms needs the gate; set gate = on, or set ttl to at least 500ms" },
        { HEAD "service \"orders\" {\n max_loss = 16MBit\n}", 3,
          "max_loss: \"16MBit\" is not a size; write a number of bytes, or with kB, MB, GB, KiB, MiB or GiB, for example 16MiB" },
        { HEAD "service \"orders\" {\n mode = automatc\n}", 3, "mode: \"automatc\" is not a mode; write automatic or manual" },
        { HEAD "service \"orders\" {\n priority = -1\n}", 3, "priority: \"-1\" is not a number; write a whole number" },
        { HEAD "service \"orders\" {\n priority = 9999999\n}", 3,
          "priority: \"9999999\" is out of range; write from 0 to 1000000" },
        { HEAD "service \"orders\" { postgres {\n port = 65536 } }", 3, "port: \"65536\" is not a port; write a number from 1 to 65535" },
        { HEAD "service \"orders\" { postgres {\n version = 11 } }", 3,
          "version: \"11\" is not a version; write a major version of PostgreSQL from 13 on, or 0 to read it from PG_VERSION" },
        { HEAD "service \"orders\" { postgres {\n data_dir = pg } }", 3,
          "data_dir: \"pg\" is not a path; write an absolute path of up to 255 bytes, for example \"/var/lib/failoverd\"" },
        { HEAD "service \"orders\" { postgres {\n start_command = \"sudo -n x\" } }", 3,
          "start_command: \"sudo -n x\" is not a command; write at most 32 words, the first an absolute path of up to 255 bytes, for example \"/usr/bin/sudo -n ...\"" },
        { HEAD "service \"orders\" { postgres {\n keep_diverged = maybe } }", 3,
          "keep_diverged: \"maybe\" is not a boolean; write true or false" },
        { HEAD "service \"orders\" { postgres {\n rejoin = \"clone,rewind\" } }", 3,
          "rejoin: \"clone,rewind\" is not a rejoin method; write manual, rewind, clone or \"rewind,clone\"" },
        { HEAD "service \"orders\" { vip {\n address = 10.0.0.100/33 } }", 3,
          "address: \"10.0.0.100/33\" is not an address with a prefix; write for example \"10.0.0.100/24\", or \"10.0.0.100\" for the address alone" },
        { HEAD "service \"orders\" { vip {\n interface = \"a long name of 16\" } }", 3,
          "interface: \"a long name of 16\" is not an interface; write the name of a network interface, for example \"eth0\"" },
        { NODE "\ncluster \"prod\" {\n member \"a\" { address = 10.0.0.256 } }", 3,
          "address: \"10.0.0.256\" is not an address or host name; write for example \"10.0.0.1\", \"fd00::1\" or \"db1.example.com\"" },
        { NODE "\ncluster \"prod\" {\n member \"db1\" { address = a.test  host_name = b.test } }", 3,
          "host_name: member \"db1\" has another name in address; remove host_name, or write an IP address there" },
        { NODE "\ncluster \"prod\" { member \"db1\" { address = a.test }\n member \"db2\" { address = A.test } }", 3,
          "address: member \"db1\" and member \"db2\" have the same address A.test and port 4001; write another address, or another port" },
        { HEAD "service \"my orders\" { }", 2,
          "service: \"my orders\" is not a name; write 1 to 63 letters, digits, \".\", \"_\" and \"-\", with a letter or digit first" },

        /* What is missing */
        { CLUSTER, 0, "there is no node block; write node \"NAME\" { } with the name of this machine" },
        { NODE, 0, "there is no cluster block; write cluster \"NAME\" { } with a member \"NAME\" { address = ... } for each machine" },
        { "", 0, "there is no node block; write node \"NAME\" { } with the name of this machine" },
        { NODE "\ncluster \"prod\" { }", 2,
          "cluster \"prod\" has no member that may hold a service; write a member \"NAME\" { address = ... } for each machine" },
        { "node \"bd1\" { }\n" CLUSTER, 1,
          "node \"bd1\" is not a member of cluster \"prod\"; add member \"bd1\" there, or name this node as one of its members: \"db1\", \"db2\", \"db3\"" },
        { NODE "cluster \"prod\" {\n member \"db1\" { } }", 2,
          "address is missing in this member block; write for example \"10.0.0.1\", \"fd00::1\" or \"db1.example.com\"" },
        { HEAD "service \"orders\" {\n postgres { } }", 3,
          "data_dir is missing in this postgres block; write an absolute path of up to 255 bytes, for example \"/var/lib/failoverd\"" },
        { HEAD "service \"orders\" {\n vip { interface = eth0 } }", 3,
          "address is missing in this vip block; write for example \"10.0.0.100/24\", or \"10.0.0.100\" for the address alone" },

        /* Addresses that no machine has */
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 0.0.0.0 }\n member \"db2\" { address = 10.0.0.2 } }", 2,
          "address: 0.0.0.0 is the wildcard address, not that of a machine; write the address at which the others reach \"db1\"" },
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 239.1.2.3 }\n member \"db2\" { address = 10.0.0.2 } }", 2,
          "address: 239.1.2.3 is a multicast address; write the address at which the others reach \"db1\"" },
        { NODE "cluster \"prod\" {\n member \"db1\" { address = fe80::1 } }", 2,
          "address: fe80::1 is a link-local address; write an address that does not begin with fe80" },
        { HEAD "service \"a\" { vip {\n address = 10.0.0.0/24 } }", 3,
          "address: 10.0.0.0/24 is the address of the network itself; write an unused host address" },
        { HEAD "service \"a\" { vip {\n address = 10.0.3.255/22 } }", 3,
          "address: 10.0.3.255/22 is the broadcast address of its network; write an unused host address" },
        { HEAD "service \"a\" { vip {\n address = fd00::/64 } }", 3,
          "address: fd00::/64 is the address of the network itself; write an unused host address" },
        { HEAD "service \"a\" { vip {\n address = 255.255.255.255 } }", 3,
          "address: 255.255.255.255/32 is a broadcast address; write an unused host address" },
        { HEAD "gossip {\n advertise = \"::\" }", 3,
          "advertise: :: is the wildcard address, not that of a machine; write the address at which the pool reaches this machine" },

        /* Members */
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 10.0.0.1 }\n member \"db2\" { address = 10.0.0.1 } }", 3,
          "address: member \"db1\" and member \"db2\" have the same address 10.0.0.1 and port 4001; write another address, or another port" },
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 10.0.0.1 raft_port = 4001 } }", 2,
          "raft_port: member \"db1\" already uses port 4001 for the API; write two different ports" },
        { NODE "\ncluster \"prod\" { member \"db1\" { address = 10.0.0.1 role = witness } }", 2,
          "cluster \"prod\" has no member that may hold a service; write a member \"NAME\" { address = ... } for each machine" },
        { HEAD "service \"orders\" {\n members = { db1, db4 } }", 3,
          "members: \"db4\" is not a member of cluster \"prod\"; choose from \"db1\", \"db2\", \"db3\"" },
        { HEAD "service \"orders\" {\n members = { a, b, c, d, e, f, g, h,\n i, j } }", 4, "members: the list has more than 9 values" },
        { HEAD "service \"orders\" {\n members = { db1, db1 } }", 3, "members: \"db1\" is given twice; write each name once" },
        { NODE "cluster \"prod\" { " MEMBERS " member \"w\" { address = 10.0.0.4 role = witness } }\nservice \"orders\" {\n members = { db1,\n w } }", 4,
          "members: \"w\" is a witness, which cannot hold a service; choose from \"db1\", \"db2\", \"db3\"" },
        { NODE PAIR "\nservice \"orders\" { " POSTGRES "}", 2,
          "service \"orders\": two members cannot decide a failover, because the quorum is lost when either "
          "fails; add a third member with role = witness, use an external etcd, or write mode = manual" },

        /* Times */
        { NODE "cluster \"prod\" { " MEMBERS "\n heartbeat = 60ms }", 2,
          "heartbeat: 60ms is more than a third of election_timeout = 150ms; write at most 50ms, or raise election_timeout to at least 180ms" },
        { HEAD "service \"orders\" {\n renew = 700ms }", 3,
          "renew: 700ms is not between a tenth and a fifth of ttl = 3s; write 300ms to 600ms" },
        { HEAD "service \"orders\" {\n ttl = 3s\n demote_soft = 2200ms }", 3,
          "ttl: 3s is too short for service \"orders\": its release must end 2984ms after a renewal (safety margin 10ms); with demote_soft = 2200ms and demote_hard = 200ms it begins after 584ms, which leaves no time for an answer (100ms) and two attempts at renew = 300ms; lower demote_soft and demote_hard to at most 2284ms together, or set ttl to at least 3160ms" },
        { HEAD "service \"orders\" {\n ttl = 500ms\n demote_soft = 1h }", 4, "demote_soft: \"1h\" is out of range; write from 1ms to 10min" },

        /* Addresses and databases */
        { HEAD "service \"orders\" { vip {\n address = 10.0.0.2/24 interface = eth0 } }", 3,
          "address: 10.0.0.2 is the address of member \"db2\"; write an unused address" },
        { HEAD "service \"a\" { vip { address = 10.0.0.9 interface = eth0 } }\nservice \"b\" {\n vip {\n address = 10.0.0.9/24 interface = eth0 } }", 2,
          "address: 10.0.0.9 is already an address of service \"b\"; write it once (the other one is in FILE:5)" },
        { HEAD "service \"orders\" { vip { address = fd00::9 interface = eth0\n label = \"eth0:db\" } }", 3,
          "label: the IPv6 address fd00::9 cannot have a label; leave it out" },
        { HEAD "service \"orders\" { vip {\n address = fe80::9 } }", 2,
          "interface: fe80::9 is link-local, so it needs an interface; write its name, for example \"eth0\"" },
        { HEAD "service \"a\" { " POSTGRES "}\nservice \"b\" {\n " POSTGRES "}", 2,
          "data_dir: \"/pg\" is already the database of service \"b\"; write another directory (the other one is in FILE:4)" },
        { HEAD "service \"a\" { " POSTGRES "}\nservice \"b\" {\n postgres { data_dir = /pg2 } }", 2,
          "port: 5432 is already the port of service \"b\"; write another port (the other one is in FILE:4)" },

        /* Gossip */
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 10.0.0.1 gossip_port = 4001 } }", 2,
          "gossip_port: member \"db1\" already uses port 4001 for the API; write another port" },
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 10.0.0.1 gossip_port = 7001 } }", 2,
          "gossip_port: member \"db1\" already uses port 7001 for the other members; write another port" },
        { NODE "cluster \"prod\" {\n member \"db1\" { address = 10.0.0.1 }\n"
          " member \"db2\" { address = 10.0.0.1 api_port = 1 raft_port = 2 } }", 3,
          "address: member \"db1\" and member \"db2\" have the same address 10.0.0.1 and port 7946; write another address, or another port" },
        { HEAD "gossip { }\ngossip { }", 3, "gossip is already given in FILE:2; only one gossip block is allowed" },
        { HEAD "gossip {\n join = { 10.0.0.1, \"db 1\" } }", 3,
          "join: \"db 1\" is not an address or host name; write for example \"10.0.0.1\", \"10.0.0.1:7946\", \"[fd00::1]:7946\" or \"db4.example.com\"" },
        { HEAD "gossip {\n tags = { \"role=db\", \"=x\" } }", 3, "tags: \"=x\" is not a tag; write KEY=VALUE, for example \"role=db\"" },
        { HEAD "gossip {\n tags = { \"role=db\", \"role=\" } }", 3, "tags: \"role\" is given twice; write each key once" },
        { HEAD "gossip {\n tags = \"a=" TEXT_100 TEXT_100 TEXT_100 TEXT_100 TEXT_100 "123456\" }", 3,
          "tags: the tags take 513 bytes when encoded; write at most 512" },
        { HEAD "gossip {\n key = \"AAAAAAAAAAAAAAAAAAAA\" }", 3,
          "key: \"AAAAAAAAAAAAAAAAAAAA\" is not a key; write 16, 24 or 32 bytes in base64, as \"openssl rand -base64 32\" prints" },
        { HEAD "gossip {\n label = \"" TEXT_100 TEXT_100 "1234567890123456789012345678901234567890123456789012345\" rpc_listen = 127.0.0.1 }", 3,
          "rpc_listen: \"127.0.0.1\" is not an address with a port; write for example \"127.0.0.1:7373\" or \"[::1]:7373\"" },
        { HEAD "gossip { handler \"a\" {\n events = { user, member-gone } } }", 3,
          "events: \"member-gone\" is not an event; write member-join, member-leave, member-failed, member-update, member-reap, user, user:NAME, query, "
          "query:NAME, \"*\", master-changed, promoted, demoted, standby, fenced, certificate-expiring, failover-impossible, failover-possible, quorum-lost, quorum-back or split-suspected" },
        { HEAD "gossip {\n handler \"page-me\" { command = true } }", 3,
          "this handler block has no events; write events = { … } with one or more of member-join, member-leave, member-failed, member-update, member-reap, user, user:NAME, query, query:NAME, \"*\", master-changed, promoted, demoted, standby, fenced, certificate-expiring, failover-impossible, failover-possible, quorum-lost, quorum-back or split-suspected" },
        { HEAD "gossip { handler \"user\" {\n command = \"\" } }", 3, "command: the command is empty; write what /bin/sh should run" },
        { HEAD "gossip {\n handler \"user\" { } }", 3, "command is missing in this handler block; write a string in quotes" },
        { HEAD "gossip { handler \"a\" { }\n handler \"a\" { } }", 3, "handler \"a\" is already given in FILE:2; names must be unique" },
        { HEAD "gossip { handler \"user:deploy\" { } }", 2,
          "handler: \"user:deploy\" is not a name; write 1 to 63 letters, digits, \".\", \"_\" and \"-\", with a letter or digit first" },
};
/* clang-format on */

/* Directories of tests have random names; the file alone says enough. */
static void cut_directory(const struct tempdir *s, char *text)
{
        char *found;

        while ((found = strstr(text, s->dir))) {
                char *rest = found + strlen(s->dir) + 1;

                memmove(found, rest, strlen(rest) + 1);
        }
}

static int load(const char *file, struct conf_complaint *ret)
{
        struct conf *conf = NULL;
        char path[TEMPDIR_PATH_SIZE];
        struct tempdir s;
        int r;

        tempdir_make(&s);
        tempdir_write_text(&s, "FILE", file);
        r = conf_load(tempdir_path(&s, "FILE", path), &conf, ret);
        tempdir_remove(&s);
        conf_free(conf);
        cut_directory(&s, ret->file);
        cut_directory(&s, ret->text);
        return r;
}

static void each_bad_file_gets_its_complaint(void **state)
{
        unsigned failed = 0;

        (void)state;
        for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
                struct conf_complaint found = { 0 };
                int r = load(bad[i].file, &found);

                if (r == -EINVAL && found.line == bad[i].line &&
                    strcmp(found.text, bad[i].text) == 0 && strcmp(found.file, "FILE") == 0)
                        continue;
                failed++;
                print_error("of\n%s\nexpected FILE:%u: %s\nfound %d %s:%u: %s\n\n", bad[i].file,
                            bad[i].line, bad[i].text, r, found.file, found.line, found.text);
        }
        assert_int_equal(failed, 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_bad_file_gets_its_complaint),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
