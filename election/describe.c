/* Sentences for notes. */
#include "election/describe.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

struct text {
        char *bytes;
        size_t size;
};

__attribute__((format(printf, 2, 3))) static void say(struct text *t, const char *format, ...)
{
        va_list ap;
        int n;

        va_start(ap, format);
        n = vsnprintf(t->bytes, t->size, format, ap);
        va_end(ap);
        if (n < 0)
                return;
        if ((size_t)n >= t->size)
                n = t->size > 0 ? (int)t->size - 1 : 0;
        t->bytes += n;
        t->size -= (size_t)n;
}

static void say_member(struct text *t, const struct describe_names *names, node_id id)
{
        if (id == NODE_NOBODY)
                say(t, "nobody");
        else if (id <= MEMBERS_MAX && names->members[id])
                say(t, "%s", names->members[id]);
        else
                say(t, "node %u", id);
}

static const char *service_name(const struct describe_names *names, size_t service)
{
        return service < names->n_services ? names->services[service] : "?";
}

static void say_service(struct text *t, const struct node_note *note,
                        const struct describe_names *names)
{
        if (!names->omits_service)
                say(t, "service %s: ", service_name(names, note->service));
}

static void say_raft(struct text *t, const struct node_note *note,
                     const struct describe_names *names)
{
        switch (note->raft) {
        case RAFT_NOTE_PRE_VOTE_STARTED:
                say(t, "no leader: asking for pre-votes for term %" PRIu64,
                    note->term + 1);
                return;
        case RAFT_NOTE_ELECTION_STARTED:
                say(t, "candidate in term %" PRIu64, note->term);
                return;
        case RAFT_NOTE_VOTED:
                say(t, "votes in term %" PRIu64 " for ", note->term);
                break;
        case RAFT_NOTE_QUORUM_LOST:
                say(t, "lost the quorum: stepping down as leader of term %" PRIu64, note->term);
                return;
        case RAFT_NOTE_TRUNCATED:
                say(t, "replacing entries from %" PRIu64 " on, which were never committed",
                    note->index);
                return;
        case RAFT_NOTE_TRANSFER_STARTED:
                say(t, "handing over leadership of term %" PRIu64 " to ", note->term);
                break;
        case RAFT_NOTE_TRANSFER_FAILED:
                say(t, "the leadership was not taken over in time by ");
                break;
        case RAFT_NOTE_PEER_PROBED:
                say(t, "searching for the last entry in common with ");
                break;
        case RAFT_NOTE_PEER_LOST_LOG:
                say(t, "acknowledged entries are missing from the log of ");
                break;
        }
        say_member(t, names, note->member);
}

static void say_role(struct text *t, const struct node_note *note,
                     const struct describe_names *names)
{
        if (note->role == RAFT_LEADER) {
                say(t, "leader in term %" PRIu64, note->term);
                return;
        }
        say(t, "%s in term %" PRIu64 ", leader: ", raft_role_name(note->role), note->term);
        say_member(t, names, note->member);
}

static void say_lease(struct text *t, const struct node_note *note,
                      const struct describe_names *names, const char *what)
{
        say_service(t, note, names);
        say(t, "lease %" PRIu64 " %s ", note->epoch, what);
        say_member(t, names, note->member);
}

static void say_step(struct text *t, const struct node_note *note,
                     const struct describe_names *names)
{
        say_service(t, note, names);
        say(t, "%s ", failover_step_name(note->step));
        if (note->type == NODE_NOTE_STEP_STARTED)
                say(t, "begins");
        else
                say(t, "%s after %" PRIu64 ".%" PRIu64 " ms", note->ok ? "done" : "failed",
                    note->took / 1000, note->took % 1000 / 100);
        if (note->text[0])
                say(t, ": %s", note->text);
}

void describe_note(const struct node_note *note, const struct describe_names *names, char *ret,
                   size_t size)
{
        struct text t = { ret, size };

        switch (note->type) {
        case NODE_NOTE_RAFT:
                say_raft(&t, note, names);
                break;
        case NODE_NOTE_ROLE:
                say_role(&t, note, names);
                break;
        case NODE_NOTE_CURRENT:
                say(&t, "has caught up with the cluster at entry %" PRIu64, note->index);
                break;
        case NODE_NOTE_LEASE_GRANTED:
                say_lease(&t, note, names, "granted to");
                break;
        case NODE_NOTE_LEASE_EXPIRED:
                say_lease(&t, note, names,
                          names->has_etcd ? "expired; last holder:"
                                          : "expired by the clocks of a quorum; last holder:");
                break;
        case NODE_NOTE_LEASE_RELEASED:
                say_lease(&t, note, names, "released by");
                break;
        case NODE_NOTE_LEASE_REFUSED:
                say_lease(&t, note, names, "may no longer be renewed by");
                break;
        case NODE_NOTE_LEASE_RAN_OUT:
                say_lease(&t, note, names, "was not renewed in time by");
                break;
        case NODE_NOTE_EXPIRY_EARLY:
                say_lease(&t, note, names, "expired too early by the clock of this machine; last holder:");
                break;
        case NODE_NOTE_EXPIRY_REFUSED:
                say(&t, "rejected a lease expiry proposed by ");
                say_member(&t, names, note->member);
                break;
        case NODE_NOTE_STEP_STARTED:
        case NODE_NOTE_STEP_ENDED:
                say_step(&t, note, names);
                break;
        case NODE_NOTE_MOVED:
                say_service(&t, note, names);
                say(&t, "%s -> %s, %s", failover_state_name(note->state_from),
                    failover_state_name(note->state_to), note->text);
                break;
        case NODE_NOTE_FAILOVER:
                say_service(&t, note, names);
                say(&t, "%s", note->text);
                break;
        case NODE_NOTE_RESTARTED:
                say_service(&t, note, names);
                say(&t, "the restart of this node's database %s: %s",
                    note->ok ? "is done" : "failed", note->text);
                break;
        case NODE_NOTE_SERVED:
                say_service(&t, note, names);
                say(&t, note->ok ? "clients are served" : "no test commit has completed on this master");
                if (note->took > 0)
                        say(&t, " after an outage of %" PRIu64 " ms", note->took / USEC_PER_MSEC);
                break;
        case NODE_NOTE_INTRUDER:
                say_service(&t, note, names);
                say_member(&t, names, note->member);
                if (note->is_unrelated)
                        say(&t, note->ok ? " has stopped its unrelated database"
                                         : " runs a database that never had the service's data: clone the master there");
                else
                        say(&t, note->ok ? " no longer accepts writes without the lease"
                                         : " accepts writes without the lease: a second writable database");
                break;
        case NODE_NOTE_TWIN:
                say(&t, note->ok ? "a second machine is no longer seen as " : "two machines run as ");
                say_member(&t, names, note->member);
                if (!note->ok)
                        say(&t, note->is_kept_out ? ": this one is the second, and takes no part while the first runs"
                                                  : ": power off the copy");
                break;
        case NODE_NOTE_BAD_MESSAGE:
                say(&t, "malformed message from ");
                say_member(&t, names, note->member);
                break;
        case NODE_NOTE_MEMBERS:
                say(&t, "using the member list of entry %" PRIu64, note->index);
                break;
        case NODE_NOTE_SNAPSHOT_TAKEN:
                say(&t, "a snapshot replaces the log up to entry %" PRIu64 "", note->index);
                break;
        case NODE_NOTE_SNAPSHOT_SENT:
                say(&t, "sending a snapshot to ");
                say_member(&t, names, note->member);
                say(&t, ", which needs entries that the log no longer has");
                break;
        case NODE_NOTE_SNAPSHOT_INSTALLED:
                say(&t, "received and installed a snapshot up to entry %" PRIu64 "",
                    note->index);
                break;
        case NODE_NOTE_DEPOSED:
                say_member(&t, names, note->member);
                say(&t, " has gone on without this member, which no longer votes or serves");
                break;
        case NODE_NOTE_ETCD:
                say(&t, note->ok ? "in step with etcd" : "no longer in step with etcd");
                break;
        case NODE_NOTE_ETCD_REPAIRED:
                say(&t, "etcd lacked a part of the log, or all of it: wrote this member's copy up to entry %" PRIu64,
                    note->index);
                break;
        }
}
