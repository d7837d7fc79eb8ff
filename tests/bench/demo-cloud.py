"""An Elastic IP follows PostgreSQL's primary through a failover and a switchover. AWS is moto.

It needs root and an empty network namespace: "make demo-cloud" runs it in one."""

import argparse
import shutil
import tempfile

from cloud import seal
from cloud.rig import kind_of
from expect import equal, now, run, wait_for
from lab import SERVICE, Lab

API = "10.77.0.1"


class AwsLab(Lab):
    def _build_network(self):
        super()._build_network()
        run("ip", "link", "add", "api", "type", "veth", "peer", "name", "papi", "netns", self.switch)
        run("ip", "-n", self.switch, "link", "set", "papi", "master", "br0", "up")
        run("ip", "addr", "add", API + "/24", "dev", "api")
        run("ip", "link", "set", "api", "up")
        self.cloud = kind_of("aws")(self.dir, API)
        self.told = 0

    def database(self, node):
        shutil.copy(self.build + "/failoverd-cloud", node.libexec)
        return super().database(node) + self.cloud.block(list(self.nodes).index(node.name), "interval = 2s")

    def wait_for_address(self, node, since):
        names = list(self.nodes)
        wait_for("the Elastic IP at " + node.name, lambda: self.cloud.is_at(names.index(node.name)), 120)
        took = now() - since
        for request, _, _ in self.cloud.moves[self.told:]:
            print("  %s -> EC2: %s" % (names[request.node], request.body.decode().replace("&", " ")[len("Action="):]))
        self.told = len(self.cloud.moves)
        print("  After %.2f s EC2 has %s at %s, the interface of %s." %
              (took, self.cloud.address, self.cloud.allocation.eni.id, node.name))
        equal(node.is_primary(), True, "whether the address leads to the primary")

    def show(self, node, *words, once=""):
        def answer():
            text = node.ctl(*words, check=False)
            return once in text and text
        print("\n%s# failoverctl %s\n%s" % (node.name, " ".join(words), wait_for(once, answer, 120, 0.3)), flush=True)


def demonstrate(options):
    run("ip", "link", "set", "lo", "up")
    with AwsLab(options.build, extra="  ttl = %s\n" % options.ttl) as lab, lab.cloud:
        print("Two databases and a witness. moto plays EC2, and checks signatures and permissions.", flush=True)
        lab.start()
        lab.make_pair()
        lab.show(lab.db2, "status", once="All is well")
        lab.show(lab.db2, "preflight", SERVICE, once="AssociateAddress succeeded")
        lab.told = len(lab.cloud.moves)

        print("The machine db1 dies.")
        since = now()
        lab.db1.die()
        lab.wait_for_address(lab.db2, since)
        print("\ndb1 comes back as a standby, and leaves the address where it is.", flush=True)
        lab.db1.boot()
        lab.wait_whole()
        lab.show(lab.db1, "status", once="All is well")
        equal(len(lab.cloud.moves), lab.told, "moves")

        print("A switchover brings it back.")
        since = now()
        lab.db2.ctl("switchover", SERVICE, "--to", "db1")
        lab.wait_for_address(lab.db1, since)
    print("\n1 passed, 0 failed")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--ttl", default="3s")
    options = parser.parse_args()
    with seal.importing_from(seal.fetch_packages()), tempfile.TemporaryDirectory() as home, seal.sealed(home):
        demonstrate(options)


if __name__ == "__main__":
    main()
