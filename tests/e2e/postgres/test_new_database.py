"""What "bootstrap --initdb" makes of the configuration."""

from expect import wait_for
from lab import SERVICE, Lab


class OptionsLab(Lab):
    options = ""

    def database(self, node):
        return super().database(node).replace("trust_members = true", self.options)

    def configure_all(self, options):
        self.options = options
        for node in self.nodes.values():
            with open(node.conf, "w", encoding="ascii") as file:
                file.write(self.configuration(node))
            node.ctl("reload")


def test_missing_password_is_a_warning_until_it_is_accepted_or_ruled_out(build, sandbox):
    def safety():
        return lab.witness.ctl("safety", SERVICE, check=False)

    with OptionsLab(build=build, profile="cloud") as lab:
        lab.start()
        lab.configure_all("trust_members = off")
        assert "needs a password" in lab.db1.ctl("bootstrap", SERVICE, "--initdb", check=False)
        lab.configure_all("")
        assert "has no password" in lab.db1.ctl("bootstrap", SERVICE, "--initdb")
        wait_for("the warning", lambda: "has no password" in safety(), poll=0.2)
        lab.configure_all("trust_members = yes")
        wait_for("its end", lambda: "what if" in (said := safety()) and "password" not in said, poll=0.2)


def test_options_reach_initdb(build, sandbox):
    with OptionsLab(build=build, profile="cloud") as lab:
        lab.start()
        for options, reason in ("--locale=xx_XX", "xx_XX"), ("--locale='C", "open quote"):
            lab.configure_all('initdb_options = "%s"' % options)
            assert reason in lab.db1.ctl("bootstrap", SERVICE, "--initdb", check=False)
        lab.configure_all('initdb_options = "--locale \'C.UTF-8\' --wal-segsize=4"')
        lab.db1.ctl("bootstrap", SERVICE, "--initdb")
        assert lab.db1.sql("SELECT DISTINCT datctype, current_setting('wal_segment_size') FROM pg_database") \
            == "C.UTF-8|4MB"
