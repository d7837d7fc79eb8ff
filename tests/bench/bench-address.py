"""How long clients miss an address alone when its machine falls silent: failoverd with a TTL of 250 ms, beside
keepalived with an advertisement every 100 ms. Figures for people: nothing here passes or fails. Needs root.

    bench-address.py [--build DIR] [--rounds N]"""

from addresses.holders import ADDRESS, HolderLab, holder_of
from expect import run
from routers import ADDRESS_OF_OTHER, Router, describe, outage_of
from script import parser_of, sandbox
from storelab import Machine


def outage_of_death(lab: HolderLab, machine: Machine, address: str) -> float:
    def die() -> None:
        machine.isolate()
        machine.kill()
        run("ip", "-n", machine.name, "addr", "del", address + "/32", "dev", "eth0", check=False)

    outage: float = outage_of(lab, address, die)
    machine.heal()
    return outage


def outages_of_failoverd(lab: HolderLab, rounds: int) -> list[float]:
    outages = []
    for _ in range(rounds):
        master = lab.wait_whole()
        outages.append(outage_of_death(lab, master, ADDRESS))
        master.start()
        lab.wait_ready()
    return outages


def outages_of_keepalived(lab: HolderLab, rounds: int) -> list[float]:
    routers = {machine: Router(machine, 100, 0.1) for machine in lab.stores[:2]}
    outages = []
    for machine in lab.stores:
        machine.kill()
    for router in routers.values():
        router.start()
    for _ in range(rounds):
        master = holder_of(lab, ADDRESS_OF_OTHER)
        outages.append(outage_of_death(lab, master, ADDRESS_OF_OTHER))
        routers[master].start()
    return outages


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=10)
    options = parser.parse_args()
    with sandbox(), HolderLab(options.build, ttl="250ms", profile="fastest") as lab:
        lab.start()
        describe("failoverd, TTL 250 ms:", outages_of_failoverd(lab, options.rounds))
        describe("keepalived, advertisements every 100 ms:", outages_of_keepalived(lab, options.rounds))


main()
