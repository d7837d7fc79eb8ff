/* Each rule of the list of problems, as a change to the status of a healthy cluster. */
#include <stdlib.h>

#include "tests/unit/daemon/problems-examples.h"

/* clang-format off */
#define NO_STANDBY "'can_failover': {'possible': false, 'candidates': 0}"
#define RESTART "'conditions': ['restart']"
#define SWITCHED "'conditions': ['switchover']"
#define SWITCHING SWITCHED ", 'state': 'switching'"

#define FULL(kind) "'proofs': {'" kind "': {'state': 'failed', 'server_full': true}}"
#define DELAYED_AND_C(keys) \
        "'nodes': [{'node': 'b', 'known': true, 'database': 'running', 'healthy': true, 'streaming': true, 'priority': 1, 'lag_ms': 0," \
        "           'proofs': {'settings': " PASSED ", 'credentials': " PASSED ", 'promotion': " PASSED ", 'receiver': " PASSED ", 'replay': {'state': 'delayed'}}}," \
        "          {'node': 'c', 'known': true, 'database': 'running', 'healthy': true, 'lag_ms': 0, " ALL_PASSED ", " keys "}]"
#define WAITS(cause) PROOF("commit", "failed", 0) ", 'writable': false, 'commits_wait_for': '" cause "'"

#define DEVICE(result) "'fence': {'state': 'passed', 'tests': [{'by': 'b', 'result': '" result "'}]}"
#define MEMBER(name, keys) "'members': [{'name': '" name "', 'connected': true, " keys "}]"
#define AWAY(name, why) "'members': [{'name': '" name "', '" why "': true}]"
#define CUT(one, other) "'links': [{'between': ['a', 'b'], 'state': 'up'}, {'between': ['a', 'w'], 'state': 'up'}," \
                        " {'between': ['" one "', '" other "'], 'state': 'down'}]"
#define ETCD(keys) "'etcd': {'state': 'ready', 'quota': 100, " keys "}"
#define FENCING(keys) "'can_failover': {'successor': 'b'}, 'fencing': {'policy': 'unverified', " keys "}"
#define CRASHES(first) "'recent': {'crashes': [{'time_ms': " #first "}, {'time_ms': 0}, {'time_ms': 0, 'node': 'a'}]}"

static const struct example examples[] = {
        { "",                        .status = "" },
        { "no_quorum@a!",            .status = "'raft': {'leader': null}", .service = "'can_failover': {'possible': null}" },
        { "removed@a!",              .status = "'raft': {'leader': null, 'removed': true, 'deposed_by': 'b'}" },
        { "gossip_port@w",           .witness = "'gossip_gap': {'state': 'failed', 'port': 7946}" },
        { "gossip_port@w?",          .witness = "'gossip_gap': {'state': 'unknown', 'port': 7946}" },
        { "former_member@a?",        .status = "'raft': {'leader': 'a', 'current': true, 'former_members': ['10.0.0.9']}" },
        { "not_closed?",             .status = "'closing': {'due': true, 'awaited': ['b'], 'anonymous': ['10.0.0.9 (/metrics)']}" },
        { "not_closed",              .status = "'closing': {'due': true, 'awaited': [], 'anonymous': ['10.0.0.9 (/metrics)']}" },
        { "",                        .status = "'closing': {'due': false, 'anonymous': ['10.0.0.9 (/metrics)']}" },
        { "repeated_crashes?",       .service = CRASHES(-3594999) },
        { "",                        .service = CRASHES(-3595000) },
        { "procedure_running@b?",    .service = "'procedures': [{'state': 'running', 'node': 'b'}]" },
        { "procedure_unfinished",    .service = "'procedures': [{'state': 'unfinished', 'node': 'b', 'anywhere': true}]" },
        { "",                        .service = "'procedures': [{'state': 'ended', 'node': 'a'}, {'state': 'silent', 'node': 'b'}]" },
        { "deposed!",                .service = "'deposed': true" },
        { "removed@a!",              .status = "'raft': {'leader': null, 'removed': true}", .witness = "'connected': false", .standby = "'known': false" },
        { "",                        .status = ETCD("'size': 1, 'compacted': false") },
        { "no_quorum@a!",            .status = "'raft': {'leader': null}, 'etcd': {'state': 'unreachable', 'error': 'x', 'advice': 'y'}", .service = "'can_failover': {'possible': null}" },
        { "etcd@a!",                 .status = ETCD("'writable': false, 'error': 'x', 'advice': 'y'") },
        { "etcd@a",                  .status = ETCD("'size': 10, 'compacted': false") },
        { "etcd@a",                  .status = ETCD("'size': 80, 'compacted': true") },
        { "etcd@a!",                 .status = ETCD("'size': 95, 'compacted': true") },
        { "etcd@a",                  .status = ETCD("'store_too_large': true") },
        { "etcd@a!",                 .status = ETCD("'slow': true") },
        { "etcd@a",                  .status = ETCD("'unusable': [{'error': 'x', 'advice': 'y'}]") },
        { "etcd@a! no_master@a! database_down@a!", .status = ETCD("'writable': false, 'error': 'x', 'advice': 'y'"), .master = "'state': 'releasing', 'database': 'crashed'" },
        { "no_master@a! node_silent@a!", .service = "'lease_stuck': true", .master = "'known': false" },
        { "etcd@a",                  .status = ETCD("'certificate': 'it expires'") },
        { "etcd@w!",                 .witness = "'etcd_writable': false" },
        { "etcd@w!",                 .witness = "'up': false, 'other_store': true" },
        { "not_current@a",           .service = "'holder': null, 'master_unknown': true, 'reported_master': 'b'", .standby = "'state': 'master', 'streaming': false" },
        { "not_current@a",           .service = "'holder': null, 'master_unknown': true, 'better_informed': 'b'" },
        { "not_current@a",           .status = "'raft': {'current': false}", .service = "'holder': null" },
        { "not_current@a fenced@b!", .status = "'raft': {'current': false}", .standby = "'state': 'fenced'" },
        { "",                        .status = MEMBER("a", DEVICE("on")), .service = FENCING("'on_failure': 'wait'") },
        { "fence_device@w",          .witness = DEVICE("wrong") },
        { "fence_device@w",          .witness = DEVICE("missing") },
        { "",                        .witness = "'watchdog': {'usable': true, 'unguarded': null}" },
        { "",                        .status = MEMBER("a", "'watchdog': {'timeout_ms': 5000}}, {'name': 'w', 'connected': true, 'watchdog': {'timeout_ms': 5000}") },
        { "watchdog@w",              .status = MEMBER("a", "'watchdog': {'timeout_ms': 5000}}, {'name': 'w', 'connected': true, 'watchdog': {'timeout_ms': 1000}") },
        { "watchdog@w",              .witness = "'watchdog': {'usable': false, 'reason': 'x'}" },
        { "watchdog@w",              .witness = "'watchdog': {'usable': true, 'unguarded': 'orders'}" },
        { "",                        .standby = "'conditions': ['barred', 'no_watchdog'], 'reason': 'x'" },
        { "master_not_serving@a!",   .service = "'database': false", .master = "'state': 'promoting', 'reason': 'powers off b'" },
        { "evidence_pending@w?",     .witness = DEVICE("pending") },
        { "fence_device@a",          .status = MEMBER("a", DEVICE("failed")), .service = FENCING("'on_failure': 'promote'") },
        { "fence_device@a cannot_fail_over!", .status = MEMBER("a", DEVICE("failed")), .service = FENCING("'on_failure': 'wait'") },
        { "fence_device@a cannot_fail_over!", .status = MEMBER("a", "'fence': {'tests': [{'by': 'b', 'result': 'on'}, {'by': 'c', 'result': 'wrong'}]}"), .service = FENCING("'on_failure': 'wait'") },
        { "evidence_unproved@b?",    .status = MEMBER("a", "'fence': {'tests': []}"), .service = FENCING("'failures': 0") },
        { "fence_failed@b!",         .service = FENCING("'powering_off': 'b', 'failures': 1") },
        { "",                        .status = MEMBER("b", DEVICE("off")), .standby = "'state': 'fenced'" },
        { "not_voting@a",            .service = "'can_failover': {'possible': null}", .standby = "'known': false" },
        { "member_unreachable@w",    .witness = "'connected': false, 'up': false" },
        { "member_silent@w cannot_fail_over!", .witness = "'up': false", .service = "'can_failover': {'possible': false}" },
        { "link@w",                  .status = "'links': [{'between': ['a', 'w'], 'state': 'drops_large_packets'}]" },
        { "link@w",                  .status = "'links': [{'between': ['a', 'b'], 'state': 'up'}, {'between': ['a', 'w'], 'state': 'up'},"
                                               "          {'between': ['b', 'w'], 'state': 'down'}]" },
        { "",                        .status = "'links': [{'between': ['a', 'b'], 'state': 'up'}, {'between': ['a', 'w'], 'state': 'down'},"
                                               "          {'between': ['b', 'w'], 'state': 'down'}]" },
        { "packet_loss@w",           .status = "'links': [{'between': ['a', 'w'], 'state': 'up', 'loss_percent': 2}]" },
        { "member_silent@a",         .status = "'gossip_lost': true" },
        { "member_duplicated@w!",    .witness = "'duplicated': true" },
        { "config_invalid@a",        .status = "'files': {'error': 'x'}" },
        { "members_differ@a",        .status = "'files': {'error': null, 'differences': [{'text': 'x', 'command': 'y'}]}" },
        { "address_conflict@w",      .witness = "'address_conflict': 'x'" },
        { "config_invalid@a",        .status = "'files': {'refused': true}" },
        { "config_invalid@w",        .witness = "'config_invalid': true" },
        { "config_behind@w",         .witness = "'config_behind': 'x'" },
        { "host_name@a",             .status = "'wrong_names': [{'name': 'x', 'member': 'w', 'resolved': '10.0.0.9'}]" },
        { "host_name@a",             .status = "'wrong_names': [{'name': 'x', 'error': 'y'}]" },
        { "members_differ@w",        .witness = "'members_differ': true" },
        { "certificate@a",           .status = "'tls': {'problems': ['x']}" },
        { "certificate@a!",          .status = "'tls': {'problems': ['x'], 'expires': 4}" },
        { "log_disk@a!",             .status = "'disk': {'state': 'refuses'}" },
        { "",                        .status = "'disk': {'size': 1000, 'free': 100}" },
        { "disk_low@a",              .status = "'disk': {'size': 1000, 'free': 99}" },
        { "",                        .status = "'disk': {'size': 99000000000, 'free': 1073741824}" },
        { "disk_low@a!",             .status = "'disk': {'size': 99000000000, 'free': 1073741823}" },
        { "disk_low@a!",             .service = "'disk_here': {'size': 99000000000, 'free': 1073741824}" },
        { "disk_low@a!",             .service = "'disk_here': {'size': 1000, 'free': 49}" },
        { "disk_low@w",              .witness = "'disk_space': {'size': 1000, 'free': 99}" },
        { "",                        .witness = "'disk_space': {'size': 99000000000, 'free': 1073741824}" },
        { "",                        .standby = "'disk_used_permille': 900" },
        { "disk_low@b",              .standby = "'disk_used_permille': 901" },
        { "disk_low@a!",             .service = "'disk_here': {'size': 1000, 'free': 0}", .master = "'disk_used_permille': 1000" },
        { "config_invalid@w",        .witness = "'reload_refused': true" },
        { "",                        .witness = "'clock_offset_ms': 1000" },
        { "clock_offset@w",          .witness = "'clock_offset_ms': -1001" },

        { "two_masters@b!",          .service = "'writable_without_lease': ['b']" },
        { "no_master!",              .service = "'holder': null, 'addresses_here': false, " NO_STANDBY, .master = "'streaming': true" },
        { "no_master!",              .service = "'lease': 'unused', 'holder': null, 'addresses_here': false", .master = "'database': 'absent'" },
        { "master_not_serving@a!",   .master = "'state': 'promoting', 'writable': false" },
        { "master_not_serving@a!",   .service = "'database': false", .master = "'state': 'demoting'" },
        { "paused",                  .service = "'paused': true, " NO_STANDBY },
        { "paused",                  .service = "'master_kept': true" },
        { "cannot_fail_over!",       .service = NO_STANDBY ", 'nodes': [{'node': 'a', 'known': true, 'state': 'master', 'database': 'running', 'healthy': true, 'writable': true, " ALL_PASSED "}]" },
        { "cannot_fail_over!",       .service = NO_STANDBY },
        { "",                        .service = "'mode': 'manual', " NO_STANDBY },
        { "",                        .status = MEMBER("a", "'up': true"), .service = "'nodes': [], " NO_STANDBY },
        { "node_silent@b",           .standby = "'known': false" },
        { "node_silent@a!",          .master = "'age_ms': 3001, 'healthy': false" },
        { "node_silent@a?",          .status = MEMBER("a", "'restarting': true"), .service = "'respite': true", .master = "'age_ms': 3001", .standby = "'upstream': 'a'" },
        { "node_silent@a!",          .status = MEMBER("a", "'restarting': true"), .service = "'respite': true", .master = "'age_ms': 3001" },
        { "",                        .master = "'age_ms': 3000" },

        { "database_absent@b",       .standby = "'database': 'absent'" },
        { "database_down@b",         .standby = "'database': 'crashed', 'healthy': false, 'streaming': false" },
        { "database_down@a!",        .master = "'database': 'hung'" },
        { "database_unhealthy@a!",   .master = "'healthy': false" },
        { "evidence_unproved@a? database_unhealthy@b", .service = "'database': false, 'observed': true", .master = NO_PROOFS, .standby = "'reason': 'x'" },
        { "database_warning@a",      .master = "'reason': 'x'" },
        { "database_warning@a",      .master = "'reason': 'xx', 'findings': [{'code': 'c', 'text': 'xx'}]" },
        { "database_warning@a database_warning@a database_note@a?", .master = "'reason': 'xx', 'findings': ["
          "{'code': 'c', 'text': 'xx'}, {'code': 'd', 'text': 'yy'}, {'code': 'e', 'text': 'zz', 'note': true}]" },
        { "database_note@a?",        .master = "'reason': 'note: x'" },
        { "database_note@a? evidence_missing@a", .master = PROOF("commit", "denied", 0) ", 'reason': 'note: x'" },
        { "database_outdated@a",     .master = "'outdated': true" },
        { "database_disk@a!",        .service = "'disk_here': {'state': 'hangs'}" },
        { "not_writable@a!",         .master = "'writable': false" },
        { "not_writable@a!",         .service = "'database': false, 'observed': true", .master = "'role': 'standby'" },
        { "rejoining@b?",            .service = NO_STANDBY, .standby = "'conditions': ['rejoining'], 'database': 'down'" },
        { "not_streaming@b",         .standby = "'streaming': false" },
        { "not_streaming@b rejoin_fails@b", .standby = "'streaming': false, 'conditions': ['rejoin_fails']" },
        { "database_note@b?",        .standby = "'streaming': false, 'awaits_delay': true, 'lag_ms': 10001" },
        { "not_streaming@b",         .standby = "'streaming': false, 'awaits_delay': true, 'reason': 'x'" },
        { "standby_closed@b",        .standby = "'reach': {'state': 'failed', 'text': 'x'}" },
        { "standby_closed@b",        .master = PROOF("standbys", "failed", 0), .standby = "'reach': {'state': 'failed', 'text': 'x'}" },
        { "master_unreachable@a!",   .master = "'reach': {'state': 'failed', 'text': 'x'}" },
        { "master_unreachable@a",    .master = "'reach': {'state': 'disputed', 'text': 'x'}" },
        { "",                        .master = "'reach': {'state': 'pending'}" },
        { "evidence_unproved@a?",    .master = "'reach': {'state': 'unproved', 'text': 'x'}" },
        { "standby_closed@b",        .standby = PROOF("standbys", "failed", 0) },
        { "",                        .service = "'database': false", .master = "'group_id': 7", .standby = "'group_id': 7" },
        { "",                        .service = "'database': false", .standby = "'group_id': 8" },
        { "diverged@b!",             .service = "'database': false", .master = "'group_id': 7", .standby = "'group_id': 8" },
        { "standby_lags@b",          .standby = "'lag_ms': 10001" },
        { "",                        .standby = "'lag_ms': 10000" },
        { "diverged@b",              .standby = "'divergence': 'x', 'reason': 'x'" },

        { "commits_blocked!",        .service = "'replication': {'waits': true}" },
        { "unprotected",             .service = "'replication': {'copies': 0}" },
        { "unprotected",             .service = "'replication': {'copies': 0, 'since': null}" },
        { "too_few_standbys",        .service = "'replication': {'wanted': 2}" },
        { "one_site",                .service = "'replication': {'one_site': true}" },
        { "sync_bypassed@a",         .service = "'replication': {'escapes': [{'node': 'a', 'text': 'x'}]}" },
        { "replication_differs",     .service = "'replication': {'differs': true}" },

        { "gate@a",                  .master = "'gate': 'failing'" },
        { "gate@b",                  .service = "'ttl_ms': 499", .master = "'gate': 'on'", .standby = "'gate': 'unavailable'" },
        { "",                        .service = "'ttl_ms': 500", .standby = "'gate': 'unavailable'" },

        { "address@b",               .standby = "'conditions': ['address'], 'reason': 'x'" },
        { "address@a!",              .service = "'addresses_here': false", .master = "'conditions': ['address'], 'reason': 'x'" },
        { "address@a!",              .service = "'addresses_here': false" },
        { "address_stray@b!",        .status = "'node': 'b'" },
        { "address_stray@w!",        .status = "'node': 'w'" },
        { "",                        .status = "'node': 'w'", .service = "'addresses_here': false" },
        { "address_stray@w!",        .witness = "'stray_vips': ['other', 's']" },
        { "",                        .witness = "'stray_vips': ['other']" },
        { "",                        .witness = "'name': 'a', 'stray_vips': ['s']" },
        { "no_master! master_not_serving@a!", .service = "'holder': null", .master = "'state': 'suspended', 'writable': false" },
        { "master_not_serving@a!",   .master = "'state': 'suspended', 'healthy': false, 'writable': false" },
        { "master_not_serving@a!",   .master = "'state': 'suspended'", .standby = PROOF("credentials", "failed", 0) },
        { "no_quorum@a! no_master@a! database_down@a!", .status = "'raft': {'leader': null}", .service = "'can_failover': {'possible': null}", .master = "'state': 'releasing', 'database': 'crashed'" },
        { "config_behind",           .service = "'ttl_ms': 3000, 'lease_ttl_ms': 13001" },
        { "",                        .service = "'ttl_ms': 3000, 'lease_ttl_ms': 13000" },
        { "options_differ@b",        .standby = "'options_differ': ['ttl', 'renew']" },
        { "options_differ@w",        .service = "'other_voters': [{'name': 'w', 'options_differ': ['ttl']}]" },
        { "addresses_differ@b",      .standby = "'vips_differ_from': 'a'" },
        { "gate@a",                  .master = "'gate': 'failing'" },
        { "",                        .master = "'gate': 'off'", .standby = "'gate': 'unavailable'" },
        { "elastic_ip@a!",           .master = "'elastic_ip': {'state': 'not held'}" },
        { "elastic_ip@a!",           .master = "'elastic_ip': {'state': 'unknown'}" },
        { "elastic_ip@a",            .master = "'elastic_ip': {'state': 'unknown', 'in_place': true}" },
        { "elastic_ip@a",            .master = "'elastic_ip': {'state': 'held', 'obstacle': 'x'}" },
        { "elastic_ip@b",            .standby = "'elastic_ip': {'state': 'not held', 'obstacle': 'x'}" },
        { "elastic_ip@b",            .standby = "'elastic_ip': {'state': 'unknown'}" },
        { "elastic_ip@b",            .standby = "'elastic_ip': {'state': 'not held', 'stuck': true}" },
        { "",                        .master = "'elastic_ip': {'state': 'held', 'proved': true}", .standby = "'elastic_ip': {'state': 'not held', 'proved': true}" },
        { "evidence_unproved@b?",    .standby = "'elastic_ip': {'state': 'not held'}" },
        { "check_failing@a!",        .master = "'checks': {'state': 'red', 'problem': 'x'}" },
        { "check_warning@a",         .master = "'checks': {'state': 'green', 'problem': 'x'}, 'conditions': ['check_warns']" },
        { "check_ignored@a",         .master = "'checks': {'state': 'green', 'problem': 'x'}" },
        { "local_slots@a?",          .master = "'local_slots': 'debezium'" },
        { "stranded_slots@b?",       .standby = "'local_slots': 'debezium'" },
        { "hook_failed@a",           .master = "'checks': {'problem': 'x'}, 'conditions': ['hook_failed']" },
        { "hook_unusable@b",         .standby = "'checks': {'problem': 'x'}, 'conditions': ['hook_failed', 'hook_unusable']" },
        { "hook_failed@b",           .standby = "'conditions': ['barred'], 'reason': 'x'" },

        { "commits_blocked@a!",      .master = WAITS("lock") },
        { "commits_blocked@a!",      .master = WAITS("of a later version") },
        { "commits_blocked!",        .master = WAITS("standby"), .service = "'replication': {'waits': true}" },
        { "commits_blocked@a! database_unhealthy@a!", .master = WAITS("disk") ", 'healthy': false" },
        { "commit_fails@a!",         .master = PROOF("commit", "failed", 0) },
        { "settings_invalid@a",      .master = PROOF("settings", "failed", 0) },
        { "settings_invalid@b",      .standby = PROOF("settings", "failed", 15001) },
        { "",                        .standby = "'settings': {'state': 'ok'}" },
        { "settings_not_applied@a",  .master = "'settings': {'state': 'failed', 'error': 'x'}" },
        { "settings_not_applied@b",  .standby = "'settings': {'state': 'unknown'}" },
        { "node_silent@b",           .standby = "'settings': {'state': 'pending'}, 'age_ms': 3001" },
        { "credentials_fail@b",      .standby = PROOF("credentials", "failed", 0) },
        { "cannot_promote@b",        .standby = PROOF("promotion", "failed", 0) },
        { "evidence_unproved@b?",    .standby = "'lag_ms': null" },
        { "replay_stalled@b",        .standby = PROOF("replay", "failed", 0) ", 'reason': 'x'" },
        { "replay_stalled@b database_warning@b", .standby = PROOF("replay", "failed", 0) ", 'reason': 'y'" },
        { "standby_stalled@b",       .standby = "'lag_ms': 8001, 'still_ms': 8001" },
        { "standby_stalled@b",       .standby = PROOF("receiver", "failed", 0) },
        { "standby_stalled@b",       .standby = PROOF("receiver", "failed", 0) ", 'lag_ms': 8001, 'still_ms': 8001" },
        { "standby_closed@a",        .master = PROOF("standbys", "failed", 0) },
        { "node_silent@b",           .master = PROOF("standbys", "failed", 0), .standby = "'age_ms': 3001" },
        { "replay_delayed@b",        .standby = PROOF("replay", "delayed", 0) },
        { "",                        .service = DELAYED_AND_C("'streaming': true, 'priority': 1") },
        { "",                        .standby = PROOF("replay", "delayed", 0) ", 'conditions': ['never_promoted']" },
        { "replay_delayed@b",        .service = DELAYED_AND_C("'streaming': true, 'priority': 2, 'conditions': ['never_promoted']") },
        { "replay_delayed@b not_streaming@c", .service = DELAYED_AND_C("'priority': 2") },
        { "connections_full@b",      .standby = FULL("credentials") },
        { "connections_full@a!",     .master = FULL("commit") },
        { "",                        .standby = "'lag_ms': 10000, 'still_ms': 8000" },
        { "",                        .standby = "'lag_ms': 0, 'still_ms': 600000" },
        { "",                        .master = PROOF("commit", "passed", 15000) },
        { "evidence_missing@a",      .master = PROOF("commit", "passed", 15001) },
        { "evidence_missing@a",      .master = PROOF("commit", "denied", 0) },
        { "evidence_pending@a?",     .master = PROOF("commit", "pending", 15000) },
        { "evidence_missing@b",      .standby = PROOF("credentials", "pending", 15001) },
        { "evidence_pending@b?",     .standby = "'checks': {'state': 'undecided'}" },
        { "not_streaming@b",         .standby = PROOF("credentials", "pending", 15001) ", 'streaming': false" },
        { "",                        .master = PROOF("replay", "failed", 0), .standby = PROOF("commit", "pending", 15001) },
        { "evidence_unproved@a?",    .master = PROOF("commit", "unproved", 0) },
        { "evidence_missing@a",      .master = PROOF("commit", "unproved", 15001) },
        { "evidence_unproved@b?",    .standby = PROOF("receiver", "unproved", 0) },
        { "evidence_unproved@a?",    .master = PROOF("standbys", "unproved", 0) },
        { "not_streaming@b",         .master = PROOF("standbys", "unproved", 0), .standby = "'streaming': false" },
        { "evidence_unproved@a? evidence_unproved@b?", .master = NO_PROOFS, .standby = NO_PROOFS },
        { "",                        .service = "'database': false", .master = NO_PROOFS, .standby = NO_PROOFS },

        /* Planned work excuses only what it causes. */
        { "handover_pending@a?",     .master = SWITCHING ", 'may_write': true" },
        { "handover_pending@a",      .master = "'state': 'switching', 'may_write': true" },
        { "master_not_serving@a!",   .master = "'state': 'switching', 'may_write': false" },
        { "database_down@a?",        .master = SWITCHING ", 'database': 'stopping'" },
        { "database_down@a!",        .master = SWITCHING ", 'database': 'hung'" },
        { "no_master?",              .service = "'holder': null, 'addresses_here': false", .master = SWITCHING ", 'streaming': true" },
        { "master_not_serving@a? cannot_fail_over?", .service = NO_STANDBY, .master = "'state': 'promoting'", .standby = SWITCHED },
        { "master_not_serving@a!",   .master = "'state': 'demoting'", .standby = SWITCHED },
        { "database_down@a!",        .master = "'database': 'down'", .standby = SWITCHED },
        { "node_silent@b cannot_fail_over!", .service = NO_STANDBY, .standby = SWITCHED ", 'age_ms': 3001" },
        { "database_down@a?",        .master = RESTART ", 'state': 'restarting', 'database': 'down'" },
        { "database_down@a!",        .master = RESTART ", 'database': 'down'" },
        { "database_unhealthy@a?",   .master = RESTART ", 'healthy': false" },
        { "database_unhealthy@a!",   .master = RESTART ", 'healthy': false, 'reason': 'x'" },
        { "cannot_fail_over? commits_blocked?", .service = NO_STANDBY ", 'replication': {'waits': true}", .standby = RESTART },
        { "cannot_fail_over! commits_blocked!", .service = NO_STANDBY ", 'replication': {'waits': true}", .master = RESTART },
        { "rejoining@b? commits_blocked?", .service = "'replication': {'waits': true}", .master = RESTART, .standby = "'conditions': ['rejoining'], 'streaming': false" },
        { "cannot_fail_over!",       .service = "'can_failover': {'possible': false}", .standby = RESTART },
        { "commits_blocked@a!",      .master = WAITS("lock"), .standby = RESTART },
        { "no_master!",              .service = "'holder': null, 'addresses_here': false", .master = "'streaming': true", .standby = RESTART },

        /* So does the maintenance of a member. */
        { "member_unreachable@b? node_silent@b? cannot_fail_over? unprotected? maintenance@b", .status = AWAY("b", "maintenance"), .service = NO_STANDBY ", 'replication': {'copies': 0}", .standby = "'known': false" },
        { "member_unreachable@b? cannot_fail_over?", .status = AWAY("b", "restarting"), .service = NO_STANDBY },
        { "member_unreachable@b? paused unprotected", .status = AWAY("b", "restarting"), .service = "'paused': true, 'master_kept': true, 'replication': {'copies': 0}" },
        { "member_unreachable@b? commits_blocked! maintenance@b", .status = AWAY("b", "maintenance"), .service = "'replication': {'waits': true}" },
        { "member_unreachable@a? node_silent@a! maintenance@a", .status = AWAY("a", "maintenance"), .master = "'known': false" },
        { "member_unreachable@w? cannot_fail_over? maintenance@w", .status = AWAY("w", "maintenance"), .service = "'can_failover': {'possible': false}" },
        { "member_unreachable@w? node_silent@b cannot_fail_over! maintenance@w", .status = AWAY("w", "maintenance"), .service = NO_STANDBY, .standby = "'known': false" },
        { "member_unreachable@b? link@w cannot_fail_over? maintenance@b", .status = AWAY("b", "maintenance") ", " CUT("b", "w"), .service = NO_STANDBY },
        { "member_unreachable@b? link@b cannot_fail_over? maintenance@b", .status = AWAY("b", "maintenance") ", " CUT("w", "b"), .service = NO_STANDBY },
        { "member_unreachable@b? link@w cannot_fail_over?", .status = AWAY("b", "restarting") ", " CUT("b", "w"), .service = NO_STANDBY },
        { "member_unreachable@x? link@w cannot_fail_over! maintenance@x", .status = AWAY("x", "maintenance") ", " CUT("b", "w"), .service = "'can_failover': {'possible': false}" },
        { "no_quorum@a? maintenance@w", .status = "'raft': {'leader': null, 'leaderless_since_ms': 4000}", .witness = "'maintenance': true" },
        { "no_quorum@a! maintenance@w", .status = "'raft': {'leader': null, 'leaderless_since_ms': 3000}", .witness = "'maintenance': true" },

        /* The wording decides nothing. */
        { "database_warning@b",      .standby = "'reason': 'address already in use'" },
};
/* clang-format on */

enum { N_EXAMPLES = sizeof(examples) / sizeof(examples[0]) };

static void each_fault_gives_its_problems_and_no_others(void **state)
{
        (void)state;
        EXPECT_PROBLEMS(examples);
}

static void each_code_has_an_example(void **state)
{
        json_t *all = json_array();

        (void)state;
        for (size_t i = 0; i < N_EXAMPLES; i++) {
                json_t *problems = problems_in(&examples[i]);

                assert_int_equal(json_array_extend(all, problems), 0);
                json_decref(problems);
        }
        for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
                size_t i = 0;

                while (i < json_array_size(all) && !problem_is(json_array_get(all, i), code))
                        i++;
                if (i == json_array_size(all))
                        fail_msg("no example has %s", problem_code_name(code));
        }
        json_decref(all);
}

/* @wanted is "KIND@NODE STATE". */
static void expect_evidence(const struct example *e, const char *wanted)
{
        json_t *status = status_in(e), *problems = problems_find(status);
        json_t *evidence = problems_evidence(status, problems), *piece;
        unsigned n_found = 0;
        size_t i;

        json_array_foreach(evidence, i, piece) {
                const char *kind, *node, *state;
                char text[TEXT_SIZE];

                assert_int_equal(json_unpack(piece, "{s:s, s:s, s:s}", "kind", &kind, "node", &node,
                                             "state", &state),
                                 0);
                (void)snprintf(text, sizeof(text), "%s@%s %s", kind, node, state);
                n_found += strcmp(text, wanted) == 0;
        }
        if (n_found != 1)
                fail_msg("%u times: %s", n_found, wanted);
        json_decref(evidence);
        json_decref(problems);
        json_decref(status);
}

static void evidence_tells_what_is_shown_and_what_is_not(void **state)
{
        (void)state;
        expect_evidence(&(struct example){ .master = NO_PROOFS }, "commit@a unproved");
        expect_evidence(&(struct example){ .standby = "'lag_ms': null" }, "position@b unproved");
        expect_evidence(&(struct example){ 0 }, "member@w passed");
        expect_evidence(&(struct example){ .witness = "'up': false" }, "member@w failed");
        expect_evidence(&(struct example){ .master = PROOF("commit", "passed", 15000) },
                        "commit@a passed");
        expect_evidence(&(struct example){ .master = PROOF("commit", "passed", 15001) },
                        "commit@a missing");
        expect_evidence(&(struct example){ .master = PROOF("commit", "denied", 0) },
                        "commit@a missing");
        expect_evidence(&(struct example){ .standby = "'lag_ms': 30001" }, "position@b failed");
        expect_evidence(&(struct example){ .standby = "'age_ms': 3001" }, "report@b missing");
        expect_evidence(&(struct example){ .service = "'addresses_here': false" },
                        "addresses@a failed");
        expect_evidence(&(struct example){ .service = "'database': false" }, "checks@a unproved");
        expect_evidence(&(struct example){ .service = "'database': false, 'observed': true",
                                           .master = NO_PROOFS },
                        "commit@a unproved");
}

static bool first_problem_says(const struct example *e, const char *key, const char *words)
{
        json_t *problems = problems_in(e);
        const char *text = json_string_value(json_object_get(json_array_get(problems, 0), key));
        bool says = text && strstr(text, words);

        json_decref(problems);
        return says;
}

static void the_network_is_not_blamed_for_hung_disks(void **state)
{
        struct example e = { .status = "'raft': {'leader': null}", .witness = "'disk': 'hangs'" };

        (void)state;
        assert_true(first_problem_says(&e, "advice", "storage"));
        e.witness = "'disk': 'hangs', 'connected': false";
        assert_true(first_problem_says(&e, "advice", "network"));
        e.witness = NULL;
        assert_true(first_problem_says(&e, "advice", "network"));
}

static void a_replaced_master_that_is_silent_may_still_write(void **state)
{
        struct example e = { .standby = "'age_ms': 3001, 'state': 'master', 'may_write': true" };

        (void)state;
        assert_true(first_problem_says(&e, "text", "may still accept writes"));
        e.status = MEMBER("b", DEVICE("off"));
        assert_true(first_problem_says(&e, "text", "b is powered off"));
        e = (struct example){ .standby = "'age_ms': 3001" };
        assert_false(first_problem_says(&e, "text", "may still accept writes"));
}

static void a_kept_master_that_is_off_must_be_brought_back(void **state)
{
        const struct example e = { .status = MEMBER("a", DEVICE("off")),
                                   .service = "'master_kept': true",
                                   .master = "'age_ms': 3001" };
        json_auto_t *problems = problems_in(&e);
        const json_t *silence = json_array_get(problems, 1); /* after the pause */

        (void)state;
        assert_non_null(strstr(json_string_value(json_object_get(silence, "text")), "powered off"));
        assert_non_null(
                strstr(json_string_value(json_object_get(silence, "advice")), "would lose"));
}

static void an_empty_status_is_not_well(void **state)
{
        json_t *problems = problems_find(NULL);

        (void)state;
        assert_true(problem_is(json_array_get(problems, 0), PROBLEM_NO_QUORUM));
        json_decref(problems);
}

static char *read_all(const char *path)
{
        FILE *file = fopen(path, "re");
        char *text = NULL;
        size_t size = 0;

        assert_non_null(file);
        assert_true(getdelim(&text, &size, '\0', file) > 0);
        (void)fclose(file);
        return text;
}

static bool is_code(const char *word, size_t n)
{
        for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
                if (strlen(problem_code_name(code)) == n &&
                    strncmp(problem_code_name(code), word, n) == 0)
                        return true;
        return false;
}

static void alerts_name_only_codes_that_exist(void **state)
{
        char *rules = read_all("packaging/monitoring/prometheus-alerts.yml");
        unsigned n_found = 0;

        (void)state;
        for (const char *s = rules; (s = strstr(s, "code")); s++) {
                if (s[4] != '=' && s[4] != '!')
                        continue;
                s += strcspn(s, "\"");
                do {
                        size_t n = strcspn(++s, "|\"");

                        if (!is_code(s, n))
                                fail_msg("there is no problem %.*s", (int)n, s);
                        s += n;
                        n_found++;
                } while (*s == '|');
        }
        assert_true(n_found > 0);
        free(rules);
}

/* The others tell of the past, or of a member that cannot be asked. */
static void alerts_about_the_present_select_from_the_list(void **state)
{
        static const char others[] =
                " Down FailedOver Crashed CommitsLost LossUnknown Stalls ConnectionsRefused RequestsRefused ";
        char *rules = read_all("packaging/monitoring/prometheus-alerts.yml");
        unsigned n_found = 0;

        (void)state;
        for (const char *s = rules; (s = strstr(s, "alert: Failoverd")); n_found++) {
                const char *selection = strstr(s, "failoverd_problem{");
                char name[64];

                s += strlen("alert: Failoverd");
                (void)snprintf(name, sizeof(name), " %.*s ", (int)strcspn(s, "\n"), s);
                if (!strstr(others, name) && (!selection || selection > strstr(s, "labels:")))
                        fail_msg("the alert%shas a rule of its own", name);
        }
        assert_true(n_found > 0);
        free(rules);
}

/* The list has the last word, whatever the service's own "can_failover" says. */
static void can_failover_follows_the_list(void **state)
{
        static const char *const cases[][2] = {
                { "", "'possible': true" },
                { "{'code': 'rejoining', 'service': 's'}", "'possible': true" },
                { "{'code': 'cannot_fail_over', 'service': 'other'}", "'possible': true" },
                { "{'code': 'cannot_fail_over', 'service': 's', 'text': 'x'}",
                  "'possible': false, 'successor': null, 'code': 'cannot_fail_over', 'reason': 'x'" },
                { "{'code': 'paused', 'service': 's'}, {'code': 'removed', 'text': 'x'}",
                  "'possible': null, 'successor': null, 'code': 'removed', 'reason': 'x'" },
        };

        (void)state;
        for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
                json_auto_t *service = parse("{'name': 's', 'can_failover': {",
                                             "'possible': true, 'candidates': 1", "}}");
                json_auto_t *list = parse("[", cases[i][0], "]");
                json_auto_t *wanted = parse("{'candidates': 1, ", cases[i][1], "}");
                json_auto_t *answer = problems_can_failover(list, service);

                if (!json_equal(answer, wanted))
                        fail_msg("wrong answer for [%s]", cases[i][0]);
        }
}

static void a_yes_names_what_is_wrong_with_the_successor(void **state)
{
        const struct example e = {
                .service =
                        "'can_failover': {'possible': true, 'successor': 'b', 'reason': 'b would'}",
                .standby = PROOF("settings", "failed", 0)
        };
        json_auto_t *status = status_in(&e), *problems = problems_find(status);
        json_t *service = json_array_get(json_object_get(status, "services"), 0);
        json_auto_t *answer = problems_can_failover(problems, service), *again = NULL;

        (void)state;
        assert_true(json_is_true(json_object_get(answer, "possible")));
        assert_true(problem_is(answer, PROBLEM_SETTINGS_INVALID));
        assert_non_null(strstr(json_string_value(json_object_get(answer, "reason")),
                               "b would, but the database on b has unusable settings"));
        assert_int_equal(json_object_set(service, "can_failover", answer), 0);
        again = problems_can_failover(problems, service);
        assert_true(json_equal(again, answer));
}

static void a_rejoining_standby_is_named_as_the_obstacle(void **state)
{
        const struct example e = { .service = NO_STANDBY,
                                   .standby = "'conditions': ['rejoining']" };
        json_auto_t *status = status_in(&e), *problems = problems_find(status);
        json_auto_t *answer = problems_can_failover(
                problems, json_array_get(json_object_get(status, "services"), 0));

        (void)state;
        assert_true(json_is_false(json_object_get(answer, "possible")));
        assert_true(problem_is(answer, PROBLEM_REJOINING));
        assert_non_null(strstr(json_string_value(json_object_get(answer, "reason")),
                               "b is still rejoining"));
}

static void a_notice_does_not_explain_why_no_standby_is_ready(void **state)
{
        json_auto_t *problems = problems_in(&(struct example){
                .service = "'can_failover': {'possible': false, 'candidates': 0, 'reason': 'why'}",
                .standby = NO_PROOFS });

        (void)state;
        assert_string_equal(json_string_value(json_object_get(json_array_get(problems, 1), "text")),
                            "service s cannot fail over: why");
}

static void only_a_divergence_that_stays_calls_for_a_clone(void **state)
{
        json_auto_t *stays = problems_in(&(struct example){ .standby = "'divergence': 'x'" });
        json_auto_t *passes = problems_in(
                &(struct example){ .standby = "'divergence': 'x', 'other_timeline': true" });

        (void)state;
        assert_non_null(strstr(
                json_string_value(json_object_get(json_array_get(stays, 0), "advice")), "clone"));
        assert_null(strstr(json_string_value(json_object_get(json_array_get(passes, 0), "advice")),
                           "clone"));
}

static void texts_name_their_service_once_if_there_are_several(void **state)
{
        json_auto_t *one = parse("{", "'services': [{}]", "}");
        json_auto_t *two = parse("{", "'services': [{}, {}]", "}");
        json_auto_t *list = parse("[",
                                  "{'service': 's', 'text': 'service s2 is down'},"
                                  "{'service': 's', 'text': 'x of service s'}, {'text': 'y'}",
                                  "]");
        json_auto_t *wanted = json_deep_copy(list);

        (void)state;
        problems_name_services(list, one);
        assert_true(json_equal(list, wanted));
        problems_name_services(list, two);
        replace(json_array_get(wanted, 0), "'text': 'service s: service s2 is down'");
        assert_true(json_equal(list, wanted));
}

/* clang-format off */
#define QUIET "'recent': {}"
#define FAILED_OVER "'recent': {'change': {'kind': 'failover', 'node': 'a', 'from': 'b', 'time_ms': -10000, 'outage_ms': 3400, 'loss': {'answer': 'none', 'text': 'None.'}}}"
#define DOUBT(keys) "'recent': {'doubts': [{'time_ms': 0, 'text': 'Not known.', " keys "}]}"
#define LOST(keys) "'recent': {'losses': [{'time_ms': 0, " keys "}]}, 'replication': {'wanted': 0}"
#define CRASH(moved_at, keys) "'recent': {'change': {'kind': 'switchover', 'node': 'a', 'from': 'b', 'time_ms': " #moved_at "}," \
                              " 'crashes': [{'time_ms': 0, 'node': 'a'" keys "}]}"
#define IN_PLACE ", 'followed_by': 'restart', 'outage_ms': 2100"
#define THREE "'transactions': 3, 'exact': true"
#define NO_QUORUM "'raft': {'leader': null}"

/* Each is STATE|TITLE|LOSS|TEXT|VERDICT, or the beginning of that. */
static const struct example headlines[] = {
        { "served|s is served by a.|||All is well.", .service = QUIET },
        { "served|s is served by a.||It failed over 15 s ago, after 3.4 s without a commit. None.|All is well.", .service = FAILED_OVER },
        { "served|s is served by a.||It failed over 15 s ago, after 3.4 s without a commit. None. "
          "There is no standby now.|1 critical problem, 1 warning.", .service = FAILED_OVER ", " NO_STANDBY, .standby = "'age_ms': 9000, 'streaming': false" },
        { "served|s is served by a.||The database on a crashed 5 s ago, and recovered in place after 2.1 s without a commit.|All", .service = CRASH(-9000, IN_PLACE) },
        { "served|s is served by a.||It switched over 4 s ago.|All is well.", .service = CRASH(1000, IN_PLACE) },
        { "served|s is served by a.|||All is well.", .service = CRASH(-9000, IN_PLACE), .status = "'time_ms': 86400000" },
        { "not_served|s is NOT served: the database on a does not answer.||The database on a crashed 5 s ago.|", .service = CRASH(-9000, ""), .master = "'database': 'starting'" },
        { "not_served|s is NOT served: the database on a does not answer.|||", .service = CRASH(-9000, IN_PLACE), .master = "'database': 'hung'" },
        { "served|s is served by a.||It failed over 5 s ago, after a crash on b and 300 ms without a commit.",
          .service = "'recent': {'change': {'kind': 'failover', 'node': 'a', 'from': 'b', 'time_ms': 0, 'outage_ms': 300, 'crashed': true}}" },
        { "served|s is served by a.|Not known. See \"failoverctl lost s\".||No other fault is known.", .service = DOUBT("'lasting': true"), .status = "'time_ms': 86400000" },
        { "served|s is served by a.|||All is well.", .service = DOUBT("'lasting': false"), .status = "'time_ms': 86400000" },
        { "served|s is served by a.|||All is well.", .service = DOUBT("'acknowledged': true") },
        { "served|s is served by a.|||All is well.", .service = FAILED_OVER, .status = "'time_ms': 86400000" },
        { "served|s is served by a.|3 transactions were LOST (found 23 h ago). See \"failoverctl lost s\".||No other fault is known.", .service = LOST(THREE), .status = "'time_ms': 86399999" },
        { "served|s is served by a.|||All is well.", .service = LOST(THREE), .status = "'time_ms': 86400000" },
        { "served|s is served by a.|||All is well.", .service = LOST(THREE ", 'acknowledged': true") },
        { "served|s is served by a.|Transactions may have been LOST", .service = LOST("'exact': false") },
        { "served|s is served by a.|b accepts writes for s that will be LOST.", .service = "'writable_without_lease': ['b']" },
        { "served|s is served by a.", .status = NO_QUORUM },
        { "served|s is served by a.", .status = "'raft': {'leader': null, 'current': false}", .service = "'master_independent': true" },
        { "unknown|s may be down: its master a does not answer.||Unless it renews its lease, b takes over in 2 s.", .status = "'node': 'b', " MEMBER("a", "'up': false"),
          .service = "'lease_left_ms': 1500, 'can_failover': {'successor': 'b'}" },
        { "served|s is served by a.", .master = SWITCHING },
        { "served|s is served read-only by a.", .service = "'standby_cluster': true", .master = "'writable': false" },
        { "not_served|s is NOT served: it has no master.", .service = "'holder': null" },
        { "not_served|s is NOT served: a is still taking over.", .master = "'state': 'promoting'" },
        { "not_served|s is NOT served: a is giving it up.", .master = SWITCHING ", 'writable': false" },
        { "not_served|s is NOT served: a is suspended", .master = "'state': 'suspended'" },
        { "not_served|s is NOT served: the database on a does not answer.", .master = "'database': 'hung'" },
        { "not_served|s is NOT served: the database on a is not writable.", .master = "'writable': false" },
        { "not_served|s is NOT served: commits on a are blocked.", .service = "'replication': {'waits': true}" },
        { "unknown|s may be down: a virtual IP does not work on a.", .service = "'addresses_here': false" },
        { "unknown|s may be down: its master a does not answer.", .master = "'age_ms': 3001" },
        { "not_served|s is NOT served: a has not committed anything yet.", .master = "'awaits_commit': true, 'writable': false" },
        { "unknown|s may be down: its master a does not answer.", .status = "'node': 'b', " MEMBER("a", "'up': false") },
        { "unknown|a cannot tell whether s is served.||It has no quorum", .status = NO_QUORUM, .master = "'state': 'suspended'" },
        { "unknown|a cannot tell whether s is served.|3 transactions", .status = "'raft': {'current': false}", .service = LOST(THREE) },
        { "not_served|2 of 2 services are NOT served: x and y.|Transactions were or may have been LOST in y.", .status = "'services': [{'name': 'x'}, {'name': 'y', " LOST(THREE) "}]" },
};

#define GONE(name) "'members': [{'name': '" name "', 'connected': false}]"
#define UNPROTECTED "'replication': {'copies': 0}"
#define SILENT "'age_ms': 9000"

/* Each is the verdict, and then the problems that people see, with the number of their effects. */
static const struct example absences[] = {
        { "1 critical problem. member_unreachable@b!+3", .status = GONE("b"), .service = NO_STANDBY ", " UNPROTECTED, .standby = SILENT },
        { "1 critical problem. member_unreachable@b!+3", .status = GONE("b"), .service = NO_STANDBY ", 'replication': {'waits': true}", .standby = SILENT },
        { "1 critical problem. member_silent@w!+1", .witness = "'up': false", .service = "'can_failover': {'possible': false}" },
        { "1 critical problem. member_unreachable@a!+2", .status = "'node': 'b', " GONE("a"), .service = "'addresses_here': false", .master = SILENT, .standby = "'streaming': false" },
        /* The witness is not to blame for the standby, nor a standby for the master. */
        { "1 critical problem, 2 warnings. member_unreachable@w+0 not_streaming@b+0 cannot_fail_over!+0", .status = GONE("w"), .service = NO_STANDBY, .standby = "'streaming': false" },
        { "1 critical problem, 1 warning. member_unreachable@b+1 not_writable@a!+0", .status = GONE("b"), .master = "'writable': false", .standby = SILENT },
};

#define STEP(name, node, at, took) "{'name': '" name "', 'node': '" node "', 'at_ms': " #at ", 'took_ms': " #took "}"
#define HANDED_OVER "'steps': [" STEP("checkpoint", "a", 0, 5000) "," STEP("demote", "a", 5000, 200) "," STEP("release_lease", "a", 5200, 5) "," STEP("promote", "b", 5210, 300) "]"

static const struct {
        json_int_t msec;
        const char *change;
} outages[] = {
        { 3414,  "'cause': 'expired', 'steps': [" STEP("lease_expiry", "b", 0, 3100) "]" },
        { 520,   "'at': '1970-01-01T00:00:05.520Z', " HANDED_OVER },
        { 514,   "'at': '1970-01-01T00:00:01.000Z', " HANDED_OVER }, /* the new master's clock is behind */
        { 314,   "'cause': 'restart', 'steps': [" STEP("restart", "b", 0, 300) "]" },
        { 9000,  "'cause': 'expired', 'outage_ms': 9000, 'steps': [" STEP("lease_expiry", "b", 0, 3100) "]" },
        { -1,    "'steps': [" STEP("demote", "a", 5000, 200) "," STEP("release_lease", "a", 5200, 5) "]" }, /* no commit yet */
        { -1,    "'cause': 'restart', 'steps': [" STEP("first_commit", "b", 0, 300) "]" }, /* nor ever */
        { -1,    "'cause': 'expired'" },
};
/* clang-format on */

static void the_headline_says_whether_clients_are_served(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(headlines) / sizeof(headlines[0]); i++) {
                json_auto_t *status = status_in(&headlines[i]);
                json_auto_t *problems = problems_find(status);
                char found[TEXT_SIZE];
                const json_t *h;

                problems_add_headlines(status, problems);
                h = value_at(status, "headline");
                (void)snprintf(found, sizeof(found), "%s|%s|%s|%s|%s", text_at(h, "state"),
                               text_at(h, "title"), text_at(h, "loss"), text_at(h, "text"),
                               text_at(h, "verdict"));
                if (strncmp(found, headlines[i].wanted, strlen(headlines[i].wanted)) != 0)
                        fail_msg("\"%s\", not \"%s\"", found, headlines[i].wanted);
                assert_int_equal(is_at(h, "level", "ok"),
                                 is_at(h, "state", "served") && !has_text(h, "loss") &&
                                         !find_by(problems, "severity", "critical"));
                assert_int_equal(is_at(h, "severity", "critical"),
                                 is_at(h, "state", "not_served") ||
                                         find_by(problems, "severity", "critical"));
        }
}

static void an_absent_member_is_one_problem_for_people(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(absences) / sizeof(absences[0]); i++) {
                json_auto_t *status = status_in(&absences[i]), *problems = problems_find(status);
                json_auto_t *before = json_deep_copy(problems);
                json_auto_t *groups = problems_by_cause(problems, NULL);
                char found[TEXT_SIZE], one[TEXT_SIZE];
                json_t *group;
                size_t k, n;

                problems_add_headlines(status, problems);
                n = (size_t)snprintf(found, sizeof(found), "%s",
                                     text_at(status, "headline.verdict"));
                json_array_foreach(groups, k, group) {
                        json_auto_t *list = json_pack("[O]", group);

                        summarize(list, one);
                        n += (size_t)snprintf(found + n, sizeof(found) - n, " %s+%zu", one,
                                              json_array_size(value_at(group, "effects")));
                }
                assert_string_equal(found, absences[i].wanted);
                assert_true(json_equal(problems, before)); /* scripts get them as they were */
        }
}

static void an_outage_begins_when_the_old_master_stops(void **state)
{
        (void)state;
        for (size_t i = 0; i < sizeof(outages) / sizeof(outages[0]); i++) {
                json_auto_t *change = parse("{'node': 'b', 'took_ms': 314, ", outages[i].change,
                                            "}");

                assert_int_equal(problems_outage_msec(change), outages[i].msec);
        }
}

static void an_acknowledgement_covers_only_the_losses_that_it_names(void **state)
{
        json_auto_t *history = parse("{'events': [",
                                     "{'kind': 'lost', 'at': '1970-01-01T00:00:01.000Z'},"
                                     "{'kind': 'lost', 'at': '1970-01-01T00:00:02.050Z'},"
                                     "{'kind': 'acknowledged', 'details': {'losses': [2050]}}",
                                     "]}");
        json_auto_t *recent = problems_recent(history);

        (void)state;
        assert_true(is_false_at(recent, "losses.0.acknowledged"));
        assert_true(bool_at(recent, "losses.1.acknowledged"));
}

static bool advice_mentions(const char *word, const char *status)
{
        json_auto_t *problems = problems_in(&(struct example){ .status = status,
                                                               .witness = "'connected': false",
                                                               .master = "'state': 'suspended'" });

        return strstr(text_at(problems, "0.advice"), word) ||
               strstr(text_at(problems, "1.advice"), word);
}

static void advice_names_tls_and_etcd_only_where_they_are_used(void **state)
{
        (void)state;
        assert_false(advice_mentions("tls", "'tls': {'peers': 'off'}"));
        assert_true(advice_mentions("tls", "'tls': {'peers': 'required'}"));
        assert_false(advice_mentions("etcd", ""));
        assert_true(advice_mentions("etcd", ETCD("'size': 1")));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_fault_gives_its_problems_and_no_others),
                cmocka_unit_test(each_code_has_an_example),
                cmocka_unit_test(the_headline_says_whether_clients_are_served),
                cmocka_unit_test(an_absent_member_is_one_problem_for_people),
                cmocka_unit_test(an_outage_begins_when_the_old_master_stops),
                cmocka_unit_test(an_acknowledgement_covers_only_the_losses_that_it_names),
                cmocka_unit_test(advice_names_tls_and_etcd_only_where_they_are_used),
                cmocka_unit_test(texts_name_their_service_once_if_there_are_several),
                cmocka_unit_test(evidence_tells_what_is_shown_and_what_is_not),
                cmocka_unit_test(the_network_is_not_blamed_for_hung_disks),
                cmocka_unit_test(a_replaced_master_that_is_silent_may_still_write),
                cmocka_unit_test(a_kept_master_that_is_off_must_be_brought_back),
                cmocka_unit_test(an_empty_status_is_not_well),
                cmocka_unit_test(alerts_name_only_codes_that_exist),
                cmocka_unit_test(alerts_about_the_present_select_from_the_list),
                cmocka_unit_test(can_failover_follows_the_list),
                cmocka_unit_test(a_yes_names_what_is_wrong_with_the_successor),
                cmocka_unit_test(a_rejoining_standby_is_named_as_the_obstacle),
                cmocka_unit_test(a_notice_does_not_explain_why_no_standby_is_ready),
                cmocka_unit_test(only_a_divergence_that_stays_calls_for_a_clone),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
