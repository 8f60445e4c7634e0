"""No number of requests ends a server that has little memory.

S3_FULL_LOAD=1 runs 5,000 uploads and 2,000 downloads against 512 MiB, and prints the figures."""

import contextlib
import http.client
import os
import random
import re
import resource
import select
import shlex
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path

from lib.certs import Certs
from lib.s3.access import PUBLIC, fill
from lib.s3.deployments import ACCOUNTS, MIB, USER, Response, Skip, running
from lib.s3.port import PATIENT, Raw, head, text_of
from lib.server import HANG_S, until
from run import test

IS_FULL = bool(os.environ.get("S3_FULL_LOAD"))
LIMIT_MIB, UPLOADS, DOWNLOADS, DOWNLOAD_MIB = (512, 5000, 2000, 32) if IS_FULL else (256, 300, 120, 2)
NOISE = random.Random(0).randbytes(1_000_000)


@contextlib.contextmanager
def capped(context, ulimit="-d", s3="", only_first=False):
    """Yields the servers, and a function that sends bytes on a new connection with small buffers."""
    if re.search(rb"__[at]san_init", Path(context.binary).read_bytes()):
        raise Skip("a sanitizer has memory of its own")
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    servers = context.prepare(conf=ACCOUNTS + "workers: 2\n", s3=PATIENT + s3)
    for member in servers.members[: 1 if only_first else None]:
        script = Path(member.dir, "capped")
        script.write_text(f'#!/bin/sh\nulimit {ulimit} {LIMIT_MIB * 1024}\nexec {shlex.quote(context.binary)} "$@"\n')
        script.chmod(0o700)
        member.binary = str(script)
    with running(servers), contextlib.ExitStack() as stack:

        def send(data, at=0):
            link = stack.enter_context(socket.socket())
            link.settimeout(HANG_S)
            if data.startswith(b"GET"):
                link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
                link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            link.connect(("127.0.0.1", servers[at].s3_port))
            link.sendall(data)
            return link

        yield servers, send
        if IS_FULL:
            for member in servers:
                status = Path(f"/proc/{member.process.pid}/status").read_text()
                print(member.name, ulimit, re.findall(r"(VmHWM|VmData|VmPeak):\s*(\d+ kB)", status))


def signed_head(client, method, operation, length=None, **parameters):
    url = client.generate_presigned_url(operation, {"Bucket": "b12", **parameters})
    _, _, host, target = url.split("/", 3)
    return head(method, "/" + target, length=length, host=host)


def response_of(link):
    with link, http.client.HTTPResponse(link) as response:
        response.begin()
        return Response(response.status, response.headers, response.read())


def until_answered(link):
    poll = select.poll()
    poll.register(link, select.POLLIN)
    assert poll.poll(HANG_S * 1000)


def metric(member, name, label=""):
    return int(re.search(rf"^holdwater_s3_{name}{{.*{label}.*}} (\d+)$", text_of(member.monitor + "/metrics"), re.M)[1])


def refused(member, kind):
    return metric(member, "refused_total", f'kind="{kind}"')


def body_of(number):
    return (NOISE[number:] + NOISE[:number])[: None if IS_FULL else 600_000]


def check_slow_transfers(context, ulimit):
    with capped(context, ulimit) as (servers, send), servers.wire() as wire:
        clients = [servers.client(at) for at in range(len(servers))]
        large = random.randbytes(DOWNLOAD_MIB * MIB)
        clients[0].create_bucket(Bucket="b12")
        clients[0].put_object(Bucket="b12", Key="large", Body=large)
        config = {"name": "KV_k", "subjects": ["$KV.k.>"], "max_msgs_per_subject": 1}
        assert "error" not in wire.api("STREAM.CREATE.KV_k", config)
        waits, uploads, downloads, outcomes = [], [], [], Counter()

        def use_kv():
            began = time.monotonic()
            assert b"error" not in wire.request("$KV.k.a", b"value").data
            assert wire.api("STREAM.MSG.GET.KV_k", {"last_by_subj": "$KV.k.a"})["message"]["seq"] == len(waits) + 1
            waits.append(time.monotonic() - began)

        for number in range(UPLOADS):
            body, client = body_of(number), clients[number % len(clients)]
            request = signed_head(client, "PUT", "put_object", len(body), Key=str(number))
            uploads.append(send(request + body[:250_000], number))
            if number % 50 == 0:
                use_kv()
        for number in range(DOWNLOADS):
            downloads.append(send(signed_head(clients[number % len(clients)], "GET", "get_object", Key="large"), number))
        for link in downloads:
            until_answered(link)
        use_kv()
        assert servers.request("PUT", "/b12/small", b"goes on").status == 200
        assert servers.request("GET", "/b12/small").body == b"goes on"

        stored = []
        for number, link in enumerate(uploads):
            link.sendall(body_of(number)[250_000:])
            response = response_of(link)
            outcomes["PUT", response.code or response.status] += 1
            if response.status == 200:
                stored.append(number)
        for link in downloads:
            response = response_of(link)
            outcomes["GET", 200 if response.body == large else response.code] += 1
        use_kv()
        if IS_FULL:
            print(dict(outcomes), f"{len(waits)} KV writes and reads, the slowest pair {max(waits):.2f} s")
        assert set(outcomes) == {(method, end) for method in ("PUT", "GET") for end in (200, "SlowDown")}, outcomes
        for number in stored:
            assert servers.request("GET", f"/b12/{number}").body == body_of(number)
        assert clients[0].list_objects_v2(Bucket="b12")["KeyCount"] == len(stored) + 2
        counted = sum(refused(member, "request") + refused(member, "peer_request") for member in servers)
        assert counted >= outcomes["PUT", "SlowDown"] + outcomes["GET", "SlowDown"]
        assert 0 < servers[0].log_text().count("get SlowDown") < refused(servers[0], "request")
        until(lambda: all(metric(member, "reserved_bytes") == 0 for member in servers), "free memory")


@test()
def slow_transfers_finish_or_get_slow_down(context):
    check_slow_transfers(context, "-d")


@test(servers=(1,))
def a_limit_on_the_address_space_bounds_transfers_too(context):
    check_slow_transfers(context, "-v")


@test(servers=(1,))
def requests_without_a_login_leave_room_for_those_with_one(context):
    field = b'--x\r\nContent-Disposition: form-data; name="a"\r\n\r\n%s\r\n'
    form = head("POST", "/b12", "Content-Type: multipart/form-data; boundary=x", length=MIB)
    floods = (
        (300, form + field % bytes(10_000) + field % b"" * 190),
        (150, head("PUT", "/b12/slow", length=MIB) + bytes(1000)),
        (150, head("PUT", "/b12/k?tagging", length=MIB) + bytes(300_000)),
        (150, head("GET", "/b12/k") * 200),
        (800, b"HEAD / HTTP/1.1\r\nA: " + b"a" * 32_000),
    )
    with capped(context, s3=f"no_auth_user: {USER}") as (servers, send):
        client = servers.client()
        client.create_bucket(Bucket="b12")
        listing = signed_head(client, "GET", "list_objects")
        with Raw(servers[0]) as idle:
            assert idle.ask(listing).status == 200
            for count, data in floods:
                for _ in range(count * (5 if IS_FULL else 1)):
                    with contextlib.suppress(ConnectionError):
                        send(data)
                assert servers.request("PUT", "/b12/k", NOISE).status == 200
                assert servers.request("GET", "/b12/k").body == NOISE
            until(lambda: refused(servers[0], "connection"), "closed connections")
            assert idle.ask(listing).status == 200
        assert refused(servers[0], "unsigned_request") > 0 and refused(servers[0], "request") == 0


@test(servers=(1,))
def a_form_cannot_put_off_its_login_for_ever(context):
    form = head("POST", "/b12", "Content-Type: multipart/form-data; boundary=x", length=MIB)
    with context.start(s3='stall_timeout: "500ms"') as servers, Raw(servers[0], form) as slow:

        def is_ended():
            with contextlib.suppress(ConnectionError):
                slow.send(b"a")
            return servers[0].get("/varz")["s3"]["requests"]

        until(is_ended, "the end of the request")
        assert slow.response().code == "RequestTimeout"


@test(servers=(1,))
def unfinished_handshakes_give_way_to_a_new_client(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        with capped(context, s3=f"no_auth_user: {USER}, tls {{ {certs.block()} }}") as (servers, send):
            for _ in range(UPLOADS):
                send(b"\x16\x03\x01\x00\x04" + b"\x01\x02\x00\x00")  # begins a ClientHello of 128 KiB
            with Raw(servers[0], tls=ssl.create_default_context(cafile=certs["ca.pem"])) as client:
                assert client.ask(head("GET", "/")).status == 200
            assert refused(servers[0], "connection") > 0


@test(servers=(1,))
def listings_that_nobody_reads_are_whole_or_refused(context):
    with capped(context) as (servers, send):
        client = servers.client()
        client.create_bucket(Bucket="b12")
        for number in range(100):
            assert servers.request("PUT", f"/b12/{number}{'%22' * 1000}").status == 200
        headers = [f"{name}: {value}" for name, value in servers.signed_headers("GET", "/b12").items()]
        links = []
        for _ in range(LIMIT_MIB // 2):
            links.append(send(head("GET", "/b12", *headers, host=f"127.0.0.1:{servers[0].s3_port}")))
            until_answered(links[-1])
        assert {r.code or r.body.count(b"<Key>") for r in map(response_of, links)} == {100, "SlowDown"}


@test(servers=(3,))
def a_small_leader_refuses_what_larger_servers_pass_on(context):
    with capped(context, only_first=True) as (servers, send), servers.wire() as wire:
        client, data = servers.client(1), NOISE[:100_000]
        client.create_bucket(Bucket="b12")
        client.put_object(Bucket="b12", Key="k", Body=data)
        request = signed_head(client, "GET", "get_object", Key="k")

        def is_overrun():
            if servers.leader("b12") != 0:
                wire.api("STREAM.LEADER.STEPDOWN.OBJ_b12", {"placement": {"preferred": "n1"}}, timeout=6)
                return False
            links = [send(b"", 1) for _ in range(2 * LIMIT_MIB)]
            servers[0].signal(signal.SIGSTOP)  # so that the calls reach it together
            try:
                for link in links:
                    link.sendall(request)
                servers[1].get("/varz")
            finally:
                servers[0].signal(signal.SIGCONT)
            assert all(r.body == data or r.code == "SlowDown" for r in map(response_of, links))
            return refused(servers[0], "peer_request")

        until(is_overrun, "a refusal by the leader")
        assert until(lambda: servers.request("GET", "/b12/k", at=1).body == data)


@test(servers=(1,))
def memory_streams_leave_less_room_for_transfers(context):
    with capped(context) as (servers, _), servers.wire() as wire:
        assert "error" not in wire.api("STREAM.CREATE.M", {"name": "M", "storage": "memory"})
        before = metric(servers[0], "reservable_bytes")
        for _ in range(30):
            assert b"error" not in wire.request("M", NOISE).data
        assert servers.request("PUT", "/b12").status == 200
        assert metric(servers[0], "reservable_bytes") <= before - 10 * len(NOISE)


def statuses_of_a_crowd(servers, send, target, at):
    """The server finds all requests at once."""
    servers[at].signal(signal.SIGSTOP)
    links = [send(head("GET", target), at) for _ in range(250)]
    servers[at].signal(signal.SIGCONT)
    return Counter(response_of(link).status for link in links)


def bytes_received(member):
    sockets = subprocess.run(["ss", "-tinpOH"], capture_output=True, text=True, check=True).stdout
    return sum(map(int, re.findall(rf"pid={member.process.pid},.* bytes_received:(\d+)", sockets)))


@test()
def a_crowd_of_visitors_costs_little(context):
    with capped(context) as (servers, send):
        s3 = fill(servers, "b12")
        rule = {"Status": "Enabled", "Expiration": {"Days": 9}}
        rules = [rule | {"ID": random.randbytes(16).hex(), "Filter": {"Prefix": f"{n}/"}} for n in range(1000)]
        s3.put_bucket_lifecycle_configuration(Bucket="b12", LifecycleConfiguration={"Rules": rules})
        at = servers.leader("b12") + 1
        before = bytes_received(servers[at])
        assert statuses_of_a_crowd(servers, send, "/b12/pub/a", at) == {403: 250}
        for _ in range(50):
            assert servers.request("GET", "/b12/pub/a", at=at, key=None).status == 403
        assert bytes_received(servers[at]) - before < MIB

        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        assert statuses_of_a_crowd(servers, send, "/b12/pub/a", at) == {200: 250}
        s3.put_object(Bucket="b12", Key="pub/large", Body=NOISE)
        assert servers.request("GET", "/b12/pub/large", at=at, key=None).body == NOISE
