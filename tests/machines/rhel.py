"""Debian machines that are laid out like those of the RHEL family: Debian's programs, with the paths and the unit
settings of PGDG's and Red Hat's packages. They have neither that family's kernel nor SELinux."""

import os
import struct
from typing import NamedTuple

from machines.debian import Machine
from machines.pair import ADDRESS, CONFIGURATION, POSTGRESQL, SERVICE, Pair


class Layout(NamedTuple):
    prefix: str  # of bin/ and lib/
    unit: str
    data_dir: str


PGDG = Layout("/usr/pgsql-" + POSTGRESQL, "postgresql-" + POSTGRESQL, "/var/lib/pgsql/%s/data" % POSTGRESQL)
RED_HAT = Layout("/usr", "postgresql", "/var/lib/pgsql/data")
RED_HAT_INSTANCE = Layout("/usr", "postgresql@2nd", "/var/lib/pgsql/2nd")

UNITS = "/usr/lib/systemd/system/"
CLUSTER = """node "%s" { }
cluster "prod" {
        member "db1"     { address = "10.0.0.1" }
        member "db2"     { address = "10.0.0.2" }
        member "witness" { address = "10.0.0.3"  role = witness }
}
service "%s" {
        ttl = %ds
        %s
        vip { address = "%s/24" }
}
"""

POSTGRES_UNIT = """[Service]
Type=notify
User=postgres
Group=postgres
Environment=PGDATA=%s
ExecStart=%s/bin/postgres -D ${PGDATA}
ExecReload=/bin/kill -HUP $MAINPID
KillMode=mixed
KillSignal=SIGINT
TimeoutSec=infinity
Restart=%s
[Install]
WantedBy=multi-user.target
"""

POSTGRES_FILES = """
systemctl disable --now postgresql
rm /lib/systemd/system/postgresql.service /lib/systemd/system/postgresql@.service /usr/bin/pg_*cluster*
rm /lib/systemd/system-generators/postgresql-generator
dpkg-deb --fsys-tarfile /srv/postgresql-*.deb | tar -xC / --exclude=bitcode ./usr/lib/postgresql ./usr/share/postgresql
mkdir -p {prefix}
cp -a --remove-destination /usr/lib/postgresql/{version}/* {prefix}/
rm -rf /usr/lib/postgresql /etc/postgresql
[ {prefix} != /usr ] || ln -s postgresql/{version} /usr/share/pgsql
install -d -m 700 -o postgres -g postgres /var/lib/pgsql $(dirname {data_dir}) {data_dir}
echo '*:*:*:failoverd:a-long-one' | install -m 600 -o postgres /dev/stdin /etc/failoverd/pgpass
"""

# With these settings, it is adopted without a restart, and stays in its unit.
POSTGRES_DATABASE = """
runuser -u postgres -- {prefix}/bin/initdb --no-sync --auth-local=peer --auth-host=scram-sha-256 -D {data_dir}
printf '%s\\n' "listen_addresses = '*'" wal_log_hints=on logging_collector=on >>{data_dir}/postgresql.conf
echo 'host all all 10.0.0.0/24 scram-sha-256' >>{data_dir}/pg_hba.conf
systemctl enable --now {unit}
[ {prefix} = /usr ] || ln -sf {prefix}/bin/psql /usr/bin/
"""

MARIADB_UNIT = """[Service]
Type=notify
User=mysql
Group=mysql
ExecStart=/usr/libexec/mariadbd --basedir=/usr
Restart=on-abort
PrivateTmp=true
[Install]
WantedBy=multi-user.target
"""

SYS_NICE = struct.pack("<5I", 0x02000001, 1 << 23, 0, 0, 0)  # cap_sys_nice=ep, which Red Hat gives to MySQL's server

MARIADB_FILES = """
rm -rf /etc/mysql /etc/init.d/mariadb /var/lib/mysql /run/mysqld /usr/lib/tmpfiles.d/mariadb.conf
rm -rf /lib/systemd/system/mariadb*.s* /lib/systemd/system/mysql*.service
mkdir /etc/my.cnf.d
printf '%s\\n' [client-server] socket=/var/lib/mysql/mysql.sock '!includedir /etc/my.cnf.d' >/etc/my.cnf
printf '%s\\n' [mysqld] datadir=/var/lib/mysql pid-file=/run/mariadb/mariadb.pid >/etc/my.cnf.d/mariadb-server.cnf
echo 'd /run/mariadb 755 mysql mysql' >/etc/tmpfiles.d/mariadb.conf
systemd-tmpfiles --create mariadb.conf
install -d -o mysql -g mysql /var/lib/mysql
[ "$(hostname)" != db1 ] || mariadb-install-db --user=mysql --skip-test-db
mv /usr/sbin/mariadbd /usr/libexec/
rm -f /usr/sbin/mysqld
echo a-long-one | install -m 600 -o mysql /dev/stdin /etc/failoverd/replication
"""


class RhelPair(Pair):
    layout = PGDG

    def prepare(self) -> None:
        self.boot()
        for machine in self.machines.values():
            package = machine.copy(self.package, "/root")
            machine.run("rm", "/etc/os-release")
            machine.write("/etc/os-release", 'ID="rocky"\nID_LIKE="rhel centos fedora"\n')
        self.on_each(self.machines.values(), "dpkg", "-i", package)

    def start_failoverd(self, database: str) -> None:
        for name, machine in self.machines.items():
            machine.write(CONFIGURATION, CLUSTER % (name, SERVICE, self.ttl, database, ADDRESS))
        self.on_each(self.machines.values(), "systemctl", "daemon-reload")
        self.on_each(self.machines.values(), "systemctl", "start", "failoverd")
        self.certify()

    def install_postgres(self, layout: Layout) -> None:
        """Only db1 gets a database, which its unit runs."""
        self.layout = layout
        words = {"version": POSTGRESQL, **layout._asdict()}
        self.on_each(self.databases(), "sh", "-ec", POSTGRES_FILES.format(**words))
        for machine in self.databases():
            if layout is PGDG:
                machine.write(UNITS + layout.unit + ".service",
                              POSTGRES_UNIT % (layout.data_dir + "/", layout.prefix, "on-failure"))
            else:
                for name in ("postgresql.service", "postgresql@.service"):
                    machine.write(UNITS + name, POSTGRES_UNIT % (RED_HAT.data_dir, layout.prefix, "no"))
                machine.write("/etc/systemd/system/%s.service.d/data.conf" % RED_HAT_INSTANCE.unit,
                              "[Service]\nEnvironment=PGDATA=%s\n" % RED_HAT_INSTANCE.data_dir)
        self.db1.run("sh", "-ec", POSTGRES_DATABASE.format(**words))
        self.start_failoverd('postgres { data_dir = "%s"  passfile = "/etc/failoverd/pgpass" }' % layout.data_dir)

    def install_mariadb(self) -> None:
        self.on_each(self.machines.values(), "systemctl", "disable", "--now", "mariadb.socket", "mariadb.service")
        self.on_each(self.databases(), "sh", "-ec", MARIADB_FILES)
        for machine in self.databases():
            machine.write(UNITS + "mariadb.service", MARIADB_UNIT)
            os.setxattr(machine.root + "/usr/libexec/mariadbd", "security.capability", SYS_NICE)
        self.start_failoverd('mysql { passfile = "/etc/failoverd/replication" }')

    def start_at_boot(self, machine: Machine) -> None:
        machine.run("systemctl", "enable", self.layout.unit)

    def postmaster(self, machine: Machine) -> str:
        return machine.read(self.layout.data_dir + "/postmaster.pid").split()[0]
