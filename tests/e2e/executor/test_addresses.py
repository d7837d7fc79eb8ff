"""The executor sets and announces service addresses, and defends them against others."""
import contextlib
import os
import socket
import struct

import pytest

from agents import clock
from executor.host import LONG_TTL, add_address, catch_up, heard, hold, let_run_out, pass_instant, paused, run
from executor.machine import VIP, addresses, entries, has_address, ip
from expect import check, now, wait_for


def add_marked(address, seconds=2**32 - 1):
    """An address with our mark (protocol 0xfa), which this ip command cannot give."""
    def attribute(kind, value):
        return struct.pack("HH", 4 + len(value), kind) + value
    ip_bytes = socket.inet_aton(address)
    body = struct.pack("BBBBI", socket.AF_INET, 32, 0, 0, socket.if_nametoindex("v0"))
    body += attribute(1, ip_bytes) + attribute(2, ip_bytes)  # IFA_ADDRESS, IFA_LOCAL
    body += attribute(6, struct.pack("IIII", seconds, seconds, 0, 0))  # IFA_CACHEINFO
    body += attribute(11, struct.pack("Bxxx", 0xfa)[:1]) + b"\0\0\0"  # IFA_PROTO
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 0) as netlink:
        # RTM_NEWADDR; NLM_F_REQUEST, ACK, CREATE, EXCL
        netlink.send(struct.pack("IHHII", 16 + len(body), 20, 0x605, 1, 0) + body)
        error = struct.unpack("i", netlink.recv(4096)[16:20])[0]
    check(error == 0, f"cannot add {address}: {os.strerror(-error)}")


class Neighbour:
    """Hears the announcements on the other end of the cable."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0806))
        self.socket.bind(("v1", 0))

    def announcements(self):
        """How many gratuitous ARPs for the address have come since the last call."""
        count = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                frame = self.socket.recv(2048, socket.MSG_DONTWAIT)
                count += frame[28:32] == socket.inet_aton(VIP) == frame[38:42]
        return count

    def hears_a_new_series(self):
        """A series begins with six announcements in 2 s. Its next six take longer than wait_for() waits."""
        counts = []

        def has_begun():
            counts.append(self.announcements())
            return sum(counts) >= 6
        wait_for("the neighbours to be told", has_begun)


def test_an_address_is_set_with_a_lifetime_and_announced(host):
    neighbour = Neighbour()
    engine = host.start().accept("engine")
    _, close_by = hold(engine)
    engine.hear("ack")
    add_address(engine)
    lifetime = addresses()[VIP]
    check((close_by - clock()) / 1e6 - 2 < lifetime < LONG_TTL, f"lifetime of {lifetime}")
    neighbour.hears_a_new_series()
    check(engine.hear("addresses", present=True), "the engine is told")
    run(engine, "address_remove", number=2)
    check(engine.hear("done", id=2)["ok"], "removed")
    check(not has_address(), "it is gone")
    engine.hear("addresses", present=False)


def test_renewals_keep_the_address_without_a_gap(host):
    host.configure(ttl=7)
    engine = host.start().accept("engine")
    _, first_close_by = hold(engine)
    add_address(engine)

    def has_outlasted_its_first_lifetime():
        hold(engine)
        engine.hear("ack")
        check(has_address(), "it vanished between two renewals")
        return clock() > first_close_by + 1_000_000
    wait_for("the end of the first hold", has_outlasted_its_first_lifetime, poll=0.05)
    check(not host.logged(": restored"), "it had to be put back")


def test_an_address_that_somebody_removes_is_back_at_once(host):
    """Without a renewal, and without a pause of which the engine would be told."""
    neighbour = Neighbour()
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    neighbour.hears_a_new_series()
    for _ in range(3):
        neighbour.announcements()
        ip("addr", "del", f"{VIP}/32", "dev", "v0")
        wait_for("the address is back", has_address)
        neighbour.hears_a_new_series()
    check(not any(told["problem"] for told in heard(engine, "addresses")), "it has paused")
    host.wait_logged(": restored")


@pytest.mark.alerts("address_removed")
def test_an_address_that_somebody_removes_for_ever_is_put_back_later_each_time(host):
    engine = host.start().accept("engine")

    def is_back():
        hold(engine)
        return has_address()

    def pause():
        """Removes it once. Returns the seconds until it was back, if the engine was told of a problem."""
        begun = now()
        ip("addr", "del", f"{VIP}/32", "dev", "v0")
        catch_up(engine)
        wait_for("the address is back", is_back, poll=0.05)
        return any(told["problem"] for told in heard(engine, "addresses")) and now() - begun
    hold(engine)
    add_address(engine)
    waits = [wait_for("a pause", pause) for _ in range(2)]
    host.wait_logged("keeps removing it")
    check(waits[0] > 0.99 and waits[1] > 1.99, waits)


def test_an_overdue_announcement_is_not_sent_after_the_lease(host):
    """It would take the clients away from the new master."""
    neighbour = Neighbour()
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    heard(engine, "ack")
    for seconds in 3, 12, 48:  # a slow machine gets a longer hold
        demote_at, _ = hold(engine, demote_in=seconds)
        if heard(engine, "ack"):
            break
    with paused(host):
        pass_instant(demote_at)
        neighbour.announcements()
    engine.hear("closed")
    check(neighbour.announcements() == 0, "the address was announced")


def test_link_up_again_and_a_new_mac_are_announced(host):
    neighbour = Neighbour()
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    neighbour.hears_a_new_series()
    ip("link", "set", "v1", "down")
    wait_for("the kernel to report it", lambda: "state UP" not in ip("link", "show", "v0"), poll=0.05)
    catch_up(engine)
    neighbour = Neighbour()
    ip("link", "set", "v1", "up")
    neighbour.hears_a_new_series()
    neighbour.announcements()
    ip("link", "set", "v0", "address", "02:00:00:00:00:77")
    neighbour.hears_a_new_series()
    ip("link", "set", "v0", "down")
    ip("addr", "del", f"{VIP}/32", "dev", "v0")  # once: a flush would race with who puts it back
    ip("link", "set", "v0", "up")
    wait_for("the address is back", has_address)


def test_a_missing_interface_is_an_answer(host):
    text = host.conf.read_text().replace("/24", '/24"  interface = "nosuch0')
    host.conf.write_text(text)
    engine = host.start().accept("engine")
    hold(engine)
    run(engine, "address_add")
    done = engine.hear("done", id=1)
    check(not done["ok"] and "nosuch0" in done["error"], done)


def test_an_interface_is_found_when_its_network_is_there(host):
    host.conf.write_text(host.conf.read_text().replace(VIP, "10.98.0.100"))
    engine = host.start().accept("engine")
    hold(engine)
    run(engine, "address_add")
    done = engine.hear("done", id=1)
    check(not done["ok"] and "no interface" in done["error"], done)
    ip("addr", "add", "10.98.0.1/24", "dev", "v0")
    try:
        run(engine, "address_add", number=2)
        check(engine.hear("done", id=2)["ok"], "the network is there now")
        check("10.98.0.100" in addresses(), addresses())
    finally:
        ip("addr", "del", "10.98.0.1/24", "dev", "v0")
    run(engine, "address_remove", number=3)
    check(engine.hear("done", id=3)["ok"], "removed without its network")
    check("10.98.0.100" not in addresses(), addresses())


def test_addresses_of_an_earlier_life_are_removed_at_the_start(host):
    add_marked("10.99.0.177")
    add_marked(VIP)
    check(has_address() and "10.99.0.177" in addresses(), "they are there at first")
    engine = host.start().accept("engine")
    engine.hear("hello")
    check(not has_address() and "10.99.0.177" not in addresses(), addresses())


@pytest.mark.quick
def test_an_address_of_somebody_else_is_left_alone(host):
    ip("addr", "add", f"{VIP}/32", "dev", "v0")
    engine = host.start().accept("engine")
    engine.hear("hello")
    hold(engine)
    run(engine, "address_add")
    done = engine.hear("done", id=1)
    check(not done["ok"] and "outside failoverd" in done["error"], done)
    check(has_address(), "it is still there")


def harm_address(way):
    """What others do to an address that is served here: adopt it for ever, or add it again beside ours."""
    ip("addr", *way.split(), "dev", "v0")


def test_an_address_that_somebody_adopts_stays_with_the_lease(host):
    engine = host.start().accept("engine")
    for epoch, way in enumerate((f"change {VIP}/32 valid_lft forever preferred_lft forever", f"add {VIP}/24",
                                 f"add {VIP} peer 10.99.0.9/32"), 5):
        hold(engine, epoch=epoch)
        engine.hear("ack", epoch=epoch)
        run(engine, "address_add", number=epoch, epoch=epoch)
        check(engine.hear("done", id=epoch)["ok"], "it is served")
        harm_address(way)
        wait_for("ours alone, with a lifetime: " + way,
                 lambda: [i["valid_life_time"] < LONG_TTL for i in entries(VIP)] == [True], poll=0.05)
        run(engine, "address_remove", number=100 + epoch, epoch=epoch)
        done = engine.hear("done", id=100 + epoch)
        check(done["ok"] and not entries(VIP), f"{way}: {done}, {entries(VIP)}")
        check("10.99.0.1" in addresses(), "the machine has its own address")


@pytest.mark.alerts("address_removed")
def test_an_address_that_somebody_adopts_again_and_again_goes_all_the_same(host):
    """Also when failoverd has given up taking it back, and when it was not there to see it."""
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    for _ in range(15):
        harm_address(f"replace {VIP}/32 valid_lft forever preferred_lft forever")
        harm_address(f"replace {VIP}/24")
        catch_up(engine)
    check(len(entries(VIP)) == 2, "it is left as somebody wants it")
    let_run_out(engine)
    check(engine.hear("closed")["ok"], "let go")
    check(not entries(VIP), entries(VIP))
    hold(engine, epoch=6)
    engine.hear("ack", epoch=6)
    run(engine, "address_add", number=6, epoch=6)
    check(engine.hear("done", id=6)["ok"], "it is served again")
    host.process.kill()
    host.process.wait()
    harm_address(f"change {VIP}/32 valid_lft forever preferred_lft forever")
    harm_address(f"add {VIP}/24")
    engine = host.start().accept("engine")
    check(engine.hear("hello")["holds"], "the hold is adopted")
    engine.say(type="release", service="orders", epoch=6)
    check(engine.hear("closed")["ok"], "let go after a restart")
    check(not entries(VIP), entries(VIP))


def test_an_address_that_outlived_the_lease_goes_at_the_start(host):
    """Somebody has adopted it while all of failoverd was dead, and the kernel does not remove it any more."""
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    host.process.kill()
    host.process.wait()
    harm_address(f"change {VIP}/32 valid_lft forever preferred_lft forever")
    host.end_hold_in_file()
    check(entries(VIP), "it is still here")
    engine = host.start().accept("engine")
    engine.hear("hello")
    check(not entries(VIP), entries(VIP))


def test_lifetime_allows_for_a_late_timer_if_no_gate_would_block_the_address(host):
    host.configure()
    host.conf.write_text(host.conf.read_text().replace('service "orders" {', 'service "orders" { gate = off'))
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    assert LONG_TTL / 2 < addresses()[VIP] * 9 / 8 <= LONG_TTL
