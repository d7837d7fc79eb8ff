"""What preflight says about failoverd's own unit and the firewall's files, in a mount namespace with its own."""

import pytest

from expect import equal, run

WITNESS = """node "w" { }
cluster "c" {
  member "a" { address = "127.0.0.1" }
  member "b" { address = "127.0.0.2" }
  member "w" { address = "127.0.0.3"  role = witness }
}
service "x" { vip { address = "127.0.0.100"  interface = "lo" } }
"""
INSTALL = """mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /etc/systemd
mkdir /etc/systemd/system
printf '[Install]\\nWantedBy=multi-user.target\\n' >/etc/systemd/system/failoverd.service"""
ENABLE = "systemctl --root=/ enable failoverd"
BOOT = "mkdir -p /run/systemd/system"


def preflight(build, tmp_path, *steps):
    conf = tmp_path / "failoverd.conf"
    conf.write_text(WITNESS)
    return run("unshare", "--mount", "--net", "sh", "-ec", "\n".join([*steps, 'exec "$@"']), "sh",
               build + "/failoverctl", "-c", str(conf), "preflight", "x")


@pytest.mark.needs("systemd")
@pytest.mark.parametrize("steps, warns", [([BOOT], True), ([ENABLE, BOOT], False), ([], False)],
                         ids=["disabled", "enabled", "no_systemd"])
def test_it_warns_of_a_disabled_unit(build, tmp_path, steps, warns):
    said = preflight(build, tmp_path, INSTALL, *steps)
    equal("systemctl enable failoverd" in said, warns, said)


@pytest.mark.needs("nftables")
@pytest.mark.parametrize("name, warns", [("failoverd-0123abcd-0123abcd-x", True), ("filter", False)])
def test_it_warns_of_a_saved_gate(build, tmp_path, name, warns):
    saved = tmp_path / "ruleset"
    said = preflight(build, tmp_path, "nft add table inet " + name, "nft list ruleset >%s" % saved,
                     "mount --bind %s /etc/nftables.conf" % saved)
    equal("/etc/nftables.conf has a saved gate" in said, warns, said)
