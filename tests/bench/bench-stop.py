"""What clients miss when failoverd is stopped, of a database and of an address alone, the latter beside keepalived.
Fails if a target is missed. Needs root.

    [ROUNDS=N] bench-stop.py [--build DIR]"""

import os

from addresses.holders import ADDRESS, HolderLab, holder_of, start_node, stop_node, without_service_manager
from expect import check, equal, now, wait_for
from lab import SERVICE, Lab
from routers import ADDRESS_OF_OTHER, Router, describe, outage_of
from script import parser_of, sandbox

ROUNDS = int(os.environ.get("ROUNDS", 3))

ADDRESS_LIMIT = 0.050  # seconds: the promise for an address alone
DATABASE_LIMIT = 1.0  # a third of the lease, which a master that does not hand over costs


def outages_of_keepalived(lab, priority, rounds):
    routers = {machine: Router(machine, priority) for machine in lab.stores[:2]}
    for router in routers.values():
        router.start()
    try:
        outages = []
        for _ in range(rounds):
            router = routers[holder_of(lab, ADDRESS_OF_OTHER)]
            outages.append(outage_of(lab, ADDRESS_OF_OTHER, router.stop))
            router.start()
        return outages
    finally:
        for router in routers.values():
            router.stop()


def address_is_handed_over(lab):
    outages = []
    for _ in range(ROUNDS):
        master = lab.wait_whole()
        outages.append(outage_of(lab, ADDRESS, master.stop))
        master.start()
        lab.wait_ready()
    ours = describe("failoverd is stopped:", outages)
    for what, priority, rounds in (("its best", 254, ROUNDS), ("its default", 100, 1)):
        other = describe("keepalived, with %s priority, %d:" % (what, priority),
                         outages_of_keepalived(lab, priority, rounds))
        print("    which is %.1f times as long" % (other / ours))
    check(ours < ADDRESS_LIMIT, "clients miss the address for %.0f ms" % (ours * 1000))


def address_stays_at_a_restart(lab):
    master = lab.wait_whole()

    def restart():
        master.end()
        master.start()
        wait_for("%s to answer" % master.name, master.answers)

    outage = outage_of(lab, ADDRESS, restart)
    print("    the longest time without an answer: %.0f ms" % (outage * 1000))
    check(outage < ADDRESS_LIMIT, "clients miss the address for %.0f ms" % (outage * 1000))
    equal(holder_of(lab), master)


def address_is_given_back_without_a_majority(lab):
    """Nobody can take it, nor the lease: that costs a stop no time."""
    master = lab.wait_whole()
    for other in lab.stores:
        if other is not master:
            other.kill()
    begun = now()
    master.stop()
    print("    the stop took %.2f s" % (now() - begun))
    check(now() - begun < 2, "the stop took %.1f s" % (now() - begun))
    lab.restore()
    holder_of(lab)


def outage_of_database(lab, number, change):
    primary, standby = lab.wait_whole()
    client = lab.write_by_address(number * 10 ** 7)
    wait_for("the client's first writes", lambda: len(client.acks()) > 50, poll=0.1)
    since = now()
    change(primary)
    wait_for("%s to be master" % standby.name, lambda: lab.master() == standby.name, poll=0.1)
    moved = now()
    wait_for("the client to write again", lambda: client.last_ack() > moved + 0.1, poll=0.1)
    client.stop()
    lab.followers.remove(client)
    if not primary.supervisor:
        start_node(primary)
    lab.wait_whole()
    equal(lab.missing(client.acks()), [], "acknowledged writes are missing")
    return client.outage(since)


def database_is_handed_over(lab):
    medians = []
    for kind, (what, change) in enumerate((("a switchover:", lambda node: node.ctl("switchover", SERVICE)),
                                           ("failoverd is stopped:", stop_node))):
        medians.append(describe(what, [outage_of_database(lab, kind * 100 + n + 1, change)
                                       for n in range(ROUNDS)]))
    check(medians[1] < DATABASE_LIMIT, "clients miss the database for %.0f ms" % (medians[1] * 1000))


def main(build):
    with sandbox(), without_service_manager(), HolderLab(build) as lab:
        lab.start()
        address_is_handed_over(lab)
        address_stays_at_a_restart(lab)
        address_is_given_back_without_a_majority(lab)
    with sandbox(), without_service_manager(), Lab(build=build) as lab:
        database_is_handed_over(lab.start_pair())


if __name__ == "__main__":
    main(parser_of(__doc__).parse_args().build)
