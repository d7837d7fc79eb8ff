"""What preflight says about failoverd's own unit, in a mount namespace that seems to have booted with systemd."""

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


@pytest.mark.needs("systemd")
@pytest.mark.parametrize("steps, warns", [([BOOT], True), ([ENABLE, BOOT], False), ([], False)],
                         ids=["disabled", "enabled", "no_systemd"])
def test_it_warns_of_a_disabled_unit(build, tmp_path, steps, warns):
    conf = tmp_path / "failoverd.conf"
    conf.write_text(WITNESS)
    said = run("unshare", "--mount", "--net", "sh", "-ec", "\n".join([INSTALL, *steps, 'exec "$@"']), "sh",
               build + "/failoverctl", "-c", str(conf), "preflight", "x")
    equal("systemctl enable failoverd" in said, warns, said)
