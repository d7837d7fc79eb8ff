"""The HTTP interface of one daemon: keys, watches and the protocol itself."""

import contextlib
import http.client
import json
import random
import socket
import threading

import pytest

from expect import LIMIT, check, equal, now, wait_for
from harness.labs import shared_lab
from singlelab import HOST, MEMBER, PORT, Watch, ask, key, raw, running, wait_for_master
from storelab import FORM, check_ttl

LAST = b"GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


@shared_lab
def d(build):
    with running(build, MEMBER) as daemon:
        wait_for_master()
        yield daemon


# Keys.

@pytest.mark.quick
def test_values_are_set_read_and_deleted(d):
    status, headers, body = key("PUT", "/a", {"value": "1"})
    equal(status, 201)
    equal(body["action"], "set")
    equal(headers["X-Etcd-Index"], str(body["node"]["modifiedIndex"]))
    check("prevNode" not in body, "nothing was there")
    for name in ("X-Etcd-Cluster-Id", "X-Raft-Index", "X-Raft-Term"):
        check(name in headers, name)
    status, _, body = key("PUT", "/a", {"value": "2"})
    equal((status, body["prevNode"]["value"], body["node"]["value"]), (200, "1", "2"))
    equal(key("GET", "/a")[2]["node"]["value"], "2")
    equal(key("GET", "/a", query="?quorum=true")[2]["node"]["value"], "2")
    status, headers, body = key("DELETE", "/a")
    equal((status, body["action"]), (200, "delete"))
    check("value" not in body["node"] and body["prevNode"]["value"] == "2", "the deleted node")
    status, headers, body = key("GET", "/a/b")
    equal((status, body["errorCode"], body["cause"]), (404, 100, "/a"))
    equal(headers["X-Etcd-Index"], str(body["index"]))
    check("X-Raft-Index" not in headers, "no Raft index on an error")


@pytest.mark.quick
def test_comparisons_decide_who_writes(d):
    index = key("PUT", "/c", {"value": "1"})[2]["node"]["modifiedIndex"]
    equal(key("PUT", "/c", {"value": "2", "prevExist": "false"})[2]["errorCode"], 105)
    equal(key("PUT", "/none", {"value": "2", "prevExist": "true"})[2]["errorCode"], 100)
    status, _, body = key("PUT", "/c", {"value": "2", "prevValue": "x"})
    equal((status, body["errorCode"], body["cause"]), (412, 101, "[x != 1]"))
    equal(key("PUT", "/c", {"value": "2", "prevIndex": index + 1})[0], 412)
    status, _, body = key("PUT", "/c", {"value": "2", "prevValue": "1", "prevIndex": index})
    equal((status, body["action"]), (200, "compareAndSwap"))
    equal(key("DELETE", "/c", query="?prevValue=1")[0], 412)
    equal(key("DELETE", "/c", query="?prevValue=2")[2]["action"], "compareAndDelete")


def test_refused_writes_of_many_clients_keep_their_own_causes(d):
    for i in range(16):
        key("PUT", "/many/%d" % i, {"value": "v%d" % i})
    wrong = []

    def client(i):
        for _ in range(30):
            body = key("PUT", "/many/%d" % i, {"value": "x", "prevValue": "w%d" % i})[2]
            if body.get("cause") != "[w%d != v%d]" % (i, i):
                wrong.append(body)

    threads = [threading.Thread(target=client, args=(i,)) for i in range(16)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    equal(wrong[:3], [], "causes")


def test_directories_list_sort_and_hide(d):
    for name in ("/dir/b", "/dir/a", "/dir/sub/x", "/dir/_hidden"):
        key("PUT", name, {"value": name})
    body = key("GET", "/dir", query="?sorted=true")[2]
    equal([n["key"] for n in body["node"]["nodes"]], ["/dir/a", "/dir/b", "/dir/sub"])
    check("nodes" not in body["node"]["nodes"][2], "one level")
    body = key("GET", "/dir/", query="?sorted=true&recursive=true")[2]
    equal(body["node"]["nodes"][2]["nodes"][0]["key"], "/dir/sub/x")
    equal(key("DELETE", "/dir")[2]["errorCode"], 102)
    equal(key("DELETE", "/dir", query="?dir=true")[2]["errorCode"], 108)
    equal(key("DELETE", "/dir", query="?recursive=true")[2]["node"]["dir"], True)
    root = key("GET", "")[2]["node"]
    check(root["dir"] and "key" not in root and "modifiedIndex" not in root, "the root")
    equal(key("PUT", "/d2", {"dir": "true"})[0], 201)
    equal(key("PUT", "/d2", {"dir": "true"})[2]["errorCode"], 102)


def test_in_order_keys_have_the_index_as_their_name(d):
    first = key("POST", "/queue", {"value": "1"})
    second = key("POST", "/queue", {"value": "2"})
    equal((first[0], first[2]["action"]), (201, "create"))
    equal(second[2]["node"]["key"], "/queue/%020d" % second[2]["node"]["createdIndex"])
    names = [n["key"] for n in key("GET", "/queue", query="?sorted=true")[2]["node"]["nodes"]]
    equal(names, [first[2]["node"]["key"], second[2]["node"]["key"]])


def test_a_ttl_ends_a_key_and_refresh_prolongs_it(d):
    begun = now()
    body = key("PUT", "/t", {"value": "1", "ttl": "15"})[2]
    check_ttl(body["node"]["ttl"], 15, begun)
    check(body["node"]["expiration"].endswith("Z"), "expiration")
    watch = Watch("/t?wait=true")
    begun = now()
    body = key("PUT", "/t", {"ttl": "16", "refresh": "true", "prevExist": "true"})[2]
    check_ttl(body["node"]["ttl"], 16, begun)
    equal(body["node"]["value"], "1")
    event = watch.read()
    equal(event["action"], "expire", "a refresh wakes nobody")
    check(now() - begun > 15.8, "it expired before its new TTL")
    watch.close()
    equal(key("GET", "/t")[0], 404)
    body = key("PUT", "/t", {"value": "1", "ttl": "18446744073709551615"})[2]
    check(body["node"]["ttl"] > 10 ** 9, "a huge TTL is a long one")
    body = key("PUT", "/t", {"value": "1", "prevExist": "true"})[2]
    check("ttl" not in body["node"] and "ttl" in body["prevNode"], "an update takes it away")


@pytest.mark.quick
def test_a_wait_hears_the_next_change_and_the_connection_lives_on(d):
    key("PUT", "/w/k", {"value": "0"})
    watch = Watch("/w/k?wait=true")
    equal(watch.status, 200)
    check("chunked" in watch.headers["transfer-encoding"], "chunked")
    check("x-etcd-index" in watch.headers, "an index")
    key("PUT", "/w/other", {"value": "x"})
    index = key("PUT", "/w/k", {"value": "1"})[2]["node"]["modifiedIndex"]
    event = watch.read()
    equal((event["node"]["modifiedIndex"], event["prevNode"]["value"]), (index, "0"))
    watch.socket.sendall(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
    check(b"200" in watch.file.readline(), "the connection serves the next request")
    watch.close()


def test_a_wait_of_http_1_0_ends_with_its_connection(d):
    with socket.create_connection((HOST, PORT), timeout=LIMIT) as s:
        s.sendall(b"GET /v2/keys/old-client?wait=true HTTP/1.0\r\n\r\n")
        check(b"chunked" not in s.recv(10000), "the head at once, without chunks")
        key("PUT", "/old-client", {"value": "1"})
        body = b"".join(iter(lambda: s.recv(10000), b""))
    equal(json.loads(body)["node"]["value"], "1")


def test_a_wait_with_an_index_reads_the_history(d):
    first = key("PUT", "/h/a", {"value": "1"})[2]["node"]["modifiedIndex"]
    key("PUT", "/h/b", {"value": "2"})
    body = key("GET", "/h", query="?wait=true&recursive=true&waitIndex=%d" % first)[2]
    equal(body["node"]["key"], "/h/a")
    body = key("GET", "/h", query="?wait=true&recursive=true&waitIndex=%d" % (first + 1))[2]
    equal(body["node"]["key"], "/h/b")
    watch = Watch("/h?wait=true&recursive=true&waitIndex=%d" % (first + 4))
    for i in range(4):
        key("PUT", "/h/c", {"value": str(i)})
    equal(watch.read()["node"]["modifiedIndex"], first + 4)
    watch.close()


def test_an_index_older_than_the_history_is_401(d):
    first = key("PUT", "/old", {"value": "1"})[2]["node"]["modifiedIndex"]
    connection = http.client.HTTPConnection(HOST, PORT, timeout=LIMIT)
    for _ in range(1001):
        connection.request("PUT", "/v2/keys/old2", "value=1", FORM)
        connection.getresponse().read()
    connection.close()
    status, headers, body = key("GET", "/old", query="?wait=true&waitIndex=%d" % first)
    equal((status, body["errorCode"]), (400, 401))
    equal(body["cause"], "the requested history has been cleared [%d/%d]" % (first + 2, first))


def test_clients_that_hang_up_leave_nothing_behind(d):
    for _ in range(3):
        watches = [Watch("/nobody?wait=true") for _ in range(100)]
        check(d.descriptors() > 100, "they are there")
        for w in watches:
            w.close()
        wait_for("the end of their connections", lambda: d.descriptors() < 60)
    equal(key("PUT", "/nobody", {"value": "1"})[0], 201)


def test_parameters_are_checked_in_order_before_the_key(d):
    for query, form, code, cause in (
            ("?prevIndex=x", {"ttl": "y"}, 203, 'invalid value for "prevIndex"'),
            ("?recursive=maybe", {}, 209, 'invalid value for "recursive"'),
            ("?wait=true", {}, 209, '"wait" can only be used with GET requests'),
            ("?prevValue=", {}, 201, '"prevValue" cannot be empty'),
            ("", {"ttl": "-1"}, 202, 'invalid value for "ttl"'),
            ("?prevExist=", {}, 209, "invalid value for prevExist"),
            ("", {"refresh": "true", "value": "x", "ttl": "1"}, 211, "A value was provided on a refresh"),
            ("", {"refresh": "true"}, 212, "No TTL value set")):
        status, headers, body = key("PUT", "/p/q", form, query)
        equal((status, body["errorCode"], body["cause"], body["index"]), (400, code, cause, 0), query)
        equal(headers["X-Etcd-Index"], "0")
    equal(key("GET", "/p", query="?x=%zz")[2]["errorCode"], 210)
    equal(key("GET", "/p/q")[0], 404, "nothing was written")


def test_every_byte_of_a_value_comes_back(d):
    value = "".join(chr(c) for c in range(1, 128)) + "äöü€𝄞" + "\0end"
    equal(key("PUT", "/bytes", {"value": value})[0], 201)
    equal(key("GET", "/bytes")[2]["node"]["value"], value)
    ask("PUT", "/v2/keys/bytes", "value=%ff%fe+x", FORM)
    equal(key("GET", "/bytes")[2]["node"]["value"], "\ufffd\ufffd x")
    ask("PUT", "/v2/keys/sp%20ace/%C3%A4+b", "value=1", FORM)
    equal(key("GET", "/sp%20ace")[2]["node"]["nodes"][0]["key"], "/sp ace/ä+b")


def test_large_values_pass_and_larger_ones_are_refused(d):
    equal(key("PUT", "/large", {"value": "x" * 1_000_000})[0], 201)
    equal(len(key("GET", "/large")[2]["node"]["value"]), 1_000_000)
    equal(key("PUT", "/large", {"value": "x" * 1_000_001})[2]["errorCode"], 210)
    check(raw(b"PUT /v2/keys/large HTTP/1.1\r\nHost: x\r\nContent-Length: 5000000\r\n"
              b"Content-Type: application/x-www-form-urlencoded\r\n\r\nvalue=x").split()[1] == b"413",
          "too long a body is 413")
    key("DELETE", "/large")


def test_our_own_records_cannot_be_written(d):
    equal(key("PUT", "/_failoverd/paused/x", {"value": "1"})[2]["errorCode"], 110)
    equal(key("DELETE", "/_failoverd", query="?recursive=true")[2]["errorCode"], 110)
    check(all(n["key"] != "/_failoverd" for n in key("GET", "/")[2]["node"].get("nodes", [])), "hidden")


# HTTP.

def test_methods_that_are_not_known_are_405(d):
    status, headers, _ = ask("PATCH", "/v2/keys/a")
    equal((status, headers["Allow"]), (405, "HEAD,GET,PUT,POST,DELETE"))
    equal(ask("OPTIONS", "/v2/keys/a")[0], 200)
    status, headers, _ = ask("POST", "/version", "")
    equal((status, headers["Allow"]), (405, "GET"))
    equal(ask("GET", "/v2/keysx")[0], 404)
    equal(ask("GET", "/nothing")[0], 404)
    equal(ask("DELETE", "/primary")[0], 405)


def test_head_has_the_length_of_get_and_no_body(d):
    key("PUT", "/head", {"value": "1"})
    length = len(raw(b"GET /v2/keys/head HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
                 .partition(b"\r\n\r\n")[2])
    head, _, body = raw(b"HEAD /v2/keys/head HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
                        ).partition(b"\r\n\r\n")
    check(b"content-length: %d" % length in head.lower(), "the length of the GET")
    equal(body, b"")


def test_bodies_come_in_chunks_and_after_a_hundred(d):
    answer = raw(b"PUT /v2/keys/chunks HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n"
                 b"Content-Type: application/x-www-form-urlencoded; charset=utf-8\r\n\r\n"
                 b"6\r\nvalue=\r\n3\r\nabc\r\n0\r\n\r\n")
    check(b'"value":"abc"' in answer, "chunks")
    with socket.create_connection((HOST, PORT), timeout=LIMIT) as s:
        s.sendall(b"PUT /v2/keys/chunks HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
                  b"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 7\r\n\r\n")
        check(b" 100 " in s.recv(1000), "100 Continue")
        s.sendall(b"value=z")
        check(b'"value":"z"' in s.recv(10000), "then the body")


def test_requests_in_a_row_are_answered_in_order(d):
    answer = raw(b"".join(b"GET /v2/keys/row%d?quorum=true HTTP/1.1\r\nHost: x\r\n\r\n" % i
                          for i in range(20)) + LAST)
    causes = [int(part.split(b'"', 1)[0]) for part in answer.split(b'"cause":"/row')[1:]]
    equal(causes, list(range(20)))


def test_the_body_of_a_get_is_not_the_next_request(d):
    inner = b"DELETE /v2/keys/smuggled HTTP/1.1\r\nHost: x\r\n\r\n"
    key("PUT", "/smuggled", {"value": "1"})
    raw(b"GET /version HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(inner), inner) + LAST)
    equal(key("GET", "/smuggled")[0], 200)


def test_half_closed_clients_get_their_answer(d):
    check(b"200 OK" in raw(b"GET /v2/keys/?quorum=true HTTP/1.1\r\nHost: x\r\n\r\n", half_close=True),
          "an answer")


def test_garbage_ends_connections_and_not_the_engine(d):
    engine = d.engine()
    chance = random.Random(7)
    pieces = [b"GET ", b"PUT ", b"/v2/keys/a", b"/v1/status", b" HTTP/1.1", b"\r\n", b"\r\n\r\n", b"%zz", b"\0",
              b"Content-Length: 99999999999999999999", b"Content-Length: -1", b"Transfer-Encoding: chunked",
              b"ffffffffffffffff\r\n", b"Host: x", b"?wait=true", b"a=b;c", b"x" * 20000, b"\xff\xfe", b": ",
              b"Expect: 100-continue", b"Content-Type: ;", b"Content-Type: application/x-www-form-urlencoded"]
    for _ in range(400):
        data = b"".join(chance.choice(pieces) for _ in range(chance.randrange(1, 12)))
        with socket.create_connection((HOST, PORT), timeout=LIMIT) as s:
            s.settimeout(0.02)
            with contextlib.suppress(OSError):
                s.sendall(data)
                s.recv(1000)
    equal(ask("GET", "/version")[0], 200)
    equal(d.engine(), engine, "the engine")


def test_a_header_that_never_ends_is_refused(d):
    answer = raw(b"GET /version HTTP/1.1\r\nX: " + b"a" * 40000 + b"\r\n\r\n")
    check(b"200 OK" not in answer, "no answer to too long a header")


# With few descriptors.

@shared_lab
def cramped(build):
    with running(build, MEMBER, descriptors_max=300) as daemon:
        wait_for_master()
        yield daemon


def test_too_many_connections_make_room_and_the_rest_goes_on(cramped):
    kept = http.client.HTTPConnection(HOST, PORT, timeout=LIMIT)
    crowd = []
    try:
        for _ in range(600):
            crowd.append(socket.create_connection((HOST, PORT), timeout=LIMIT))
        wait_for("the limit", lambda: cramped.descriptors() >= 300 - 128)
        for i in range(50):
            kept.request("PUT", "/v2/keys/crowd", "value=%d" % i, FORM)
            equal(kept.getresponse().read() != b"", True)
        check(cramped.descriptors() < 300 - 64, "descriptors are left")
    finally:
        for s in crowd:
            s.close()
        kept.close()
    wait_for("the end of the crowd", lambda: cramped.descriptors() < 60)
    equal(key("PUT", "/crowd", {"value": "1"})[0], 200)
    equal(cramped.ctl("status")[0], 0)
