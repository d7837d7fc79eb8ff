"""Firewalls as operators set them up, on the database nodes of a lab. FIREWALL=NAME gives one to each lab of lab.py."""

from expect import run

DATABASE = "tcp dport { 3306, 5432 }"


def addresses(nodes):
    return "{ %s }" % ", ".join(n.address for n in nodes)


def admit_only(lab, *rules):
    """A stateful filter. Its table is not that of pairlab.firewall(), so a test's own rules come on top."""
    members = addresses(lab.nodes.values())
    lines = ['iifname "lo" accept', "ct state established,related accept", "ct state invalid drop",
             "meta l4proto { icmp, ipv6-icmp } accept", "tcp dport 4001 accept",
             "ip saddr %s tcp dport { 7001, 7946 } accept" % members, "ip saddr %s udp dport 7946 accept" % members,
             "ip saddr %s tcp dport 4444 accept" % addresses(lab.databases()), *[r + " accept" for r in rules]]
    for node in lab.databases():
        run(*node.inside("nft", "-f", "-"), input="table inet site {\n chain input {\n"
            "type filter hook input priority 10; policy drop;\n%s\n }\n}\n" % "\n".join(lines))


def manual(lab):
    """The table of ports in docs/start/install.md, which keeps the witness away from the databases."""
    admit_only(lab, "ip saddr %s %s" % (addresses(lab.databases()), DATABASE),
               "ip saddr != %s %s" % (addresses(lab.nodes.values()), DATABASE))


def applications(lab):
    """The members reach the databases only at the nodes' own addresses."""
    admit_only(lab, "ip daddr %s %s" % (addresses(lab.databases()), DATABASE),
               "ip saddr != %s %s" % (addresses(lab.nodes.values()), DATABASE))


def limit(lab, exempt=None):
    """The rules of "ufw limit": a host is rejected from its sixth connection in 30 s, until it slows down. The hosts
    in @exempt are allowed before that, by default the database nodes and the lab's client, which reconnects without
    a pause."""
    new = "-p tcp -m multiport --dports 3306,5432 -m conntrack --ctstate NEW -m recent "
    exempt = [n.address for n in lab.databases()] + ["10.77.0.50"] if exempt is None else exempt
    for node in lab.databases():
        for rule in ("-i lo -j ACCEPT", *["-s %s -j ACCEPT" % a for a in exempt], new + "--set",
                     new + "--update --seconds 30 --hitcount 6 -j REJECT"):
            run(*node.inside("iptables", "-A", "INPUT", *rule.split()))


def n_rejected(node):
    """By limit()."""
    return int(run(*node.inside("iptables", "-nvxL", "INPUT")).strip().split("\n")[-1].split()[0])


BY_NAME = {"manual": manual, "applications": applications, "limit": limit}
