"""The console's files and guards, and what the server offers for it. console/tests has the browser."""

import gzip
import http.client
import json
import random
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
from datetime import datetime

from lib.certs import Certs
from lib.server import HANG_S, Server
from lib.web_wire import WebWire
from lib.wire import Wire
from run import test

FILES = ["/"] + [f"/console/{name}" for name in ("main.js", "main.css", "icon.svg", "licences.txt")]
UPGRADE = {
    "Upgrade": "websocket",
    "Connection": "Upgrade",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "MDEyMzQ1Njc4OWFiY2RlZg==",
}


def serve(context, conf="console: on", **more):
    return Server(context.binary, conf + "\n", **{"monitor": True, "jetstream": False, **more})


def origin_of(server):
    return server.ports["monitoring"][0]


def port_of(server):
    return int(origin_of(server).rsplit(":", 1)[1])


def get(server, path, headers={}, tls=None):
    link = http.client.HTTPConnection("127.0.0.1", port_of(server), timeout=HANG_S)
    if tls:
        link = http.client.HTTPSConnection(link.host, link.port, timeout=HANG_S, context=tls)
    link.request("GET", path, headers={name: text for name, text in headers.items() if text})
    response = link.getresponse()
    response.body = response.read()
    link.close()
    return response


def knock(server, tls=None, **headers):
    return get(server, "/console/socket", {**UPGRADE, "Origin": origin_of(server), **headers}, tls)


@test()
def the_console_is_small_and_has_a_strict_policy(context):
    with serve(context) as server:
        files = {path: get(server, path) for path in FILES}
        assert sum(len(file.body) for file in files.values()) < 300_000
        for path, file in files.items():
            assert file.status == 200
            assert (
                gzip.decompress(get(server, path, {"Accept-Encoding": "br, gzip"}).body)
                == file.body
            )
            rules = {rule.strip() for rule in file.headers["Content-Security-Policy"].split(";")}
            assert rules >= {f"{what}-src 'self'" for what in ("script", "style", "connect")}
            assert rules >= {"default-src 'none'", "frame-ancestors 'none'"}
            assert file.headers["X-Content-Type-Options"] == "nosniff"
            assert "Access-Control-Allow-Origin" not in file.headers
        assert b"@nats-io/nats-core" in files["/console/licences.txt"].body
        assert get(server, "/console/none").status == 404


@test()
def the_monitoring_port_takes_clients_only_with_console_on(context):
    for conf, args, status in [
        ("", [], 403),
        ("", ["--console"], 101),
        ("console: on", [], 101),
        ("console: off", [], 404),
        ("console: on", ["--console=false"], 404),
    ]:
        with serve(context, conf, args=args) as server:
            assert knock(server).status == status, (conf, args)
            assert get(server, "/console/main.js").status == (404 if status == 404 else 200)
            root = get(server, "/")
            assert root.status == 200 and b"./varz" in root.body
            assert (b"<script" in root.body) == (status != 404)


@test()
def the_console_refuses_foreign_origins_and_unknown_hosts(context):
    with serve(context, 'console: on, console_hosts: ["state.example"]') as server:
        own = origin_of(server)
        for origin in (
            None,
            "null",
            "http://other.example",
            "http://127.0.0.1",
            own + "0",
            own + ".example",
        ):
            assert knock(server, Origin=origin).status == 403, origin
        for host in ("localhost:1", "[::1]:8222", "State.Example", "state.example:8222"):
            assert knock(server, Host=host, Origin=f"http://{host}").status == 101, host
        assert knock(server, Host="state.example", Origin="https://state.example").status == 101
        for host in (
            "other.example",
            "localhost.example",
            "127.0.0.1.example",
            "[",
            "localhost:1; x",
            "a" * 5000,
        ):
            assert knock(server, Host=host, Origin=f"http://{host}").status == 403, host
            root = get(server, "/", {"Host": host})
            assert (
                root.status == 200 and b"console_hosts" in root.body and b"<script" not in root.body
            )
            assert get(server, "/varz", {"Host": host}).status == 200
        for name in ("Upgrade", "Sec-WebSocket-Key", "Sec-WebSocket-Version"):
            assert knock(server, **{name: None}).status == 400


@test()
def the_console_is_no_way_around_tls(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        trust = ssl.create_default_context(cafile=certs["ca.pem"])
        tls, mutual = (f"tls {{ {certs.block(more=more)} }}" for more in ("", "verify: true"))
        websocket = '\nwebsocket { listen: "127.0.0.1:-1", %s }'
        for scheme, conf, status in [
            ("http", tls, 403),
            ("http", websocket % tls, 403),
            ("http", tls + "\nallow_non_tls: true", 101),
            ("https", tls, 101),
            ("https", mutual, 403),
            ("https", tls + websocket % mutual, 403),
        ]:
            with serve(
                context, f'console: on\n{scheme}: "127.0.0.1:-1"\n{conf}', monitor=False
            ) as server:
                assert knock(server, trust if scheme == "https" else None).status == status, (
                    scheme,
                    conf,
                )


@test()
def the_console_writes_nothing_without_a_login(context):
    conf = """console: on
        authorization { timeout: 600, users: [ {user: a, password: p},
            {user: tcp, password: p, allowed_connection_types: [STANDARD]} ] }"""
    admin = {"user": "a", "pass": "p"}
    with serve(context, conf, jetstream=True) as server:
        page = {"path": "/console/socket", "headers": f"Origin: {origin_of(server)}\r\n"}
        with WebWire(port_of(server), admin, **page) as allowed:
            allowed.api("STREAM.CREATE.S", {"name": "S"})
            for login in (None, {}, {"user": "a", "pass": "wrong"}, {"user": "tcp", "pass": "p"}):
                with WebWire(port_of(server), None, **page) as stranger:
                    connect = "" if login is None else f"CONNECT {json.dumps(login)}\r\n"
                    stranger.send(connect + "PUB S 1\r\nx\r\n")
                    assert "Authorization Violation" in stranger.line()
            assert json.loads(allowed.request("S", "x").data)["seq"] == 1


@test()
def the_console_answers_pipelined_requests_and_refuses_early_frames(context):
    with serve(context) as server:
        with socket.create_connection(("127.0.0.1", port_of(server)), HANG_S) as link:
            head = "HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n"
            upgrade = "".join(f"{name}: {text}\r\n" for name, text in UPGRADE.items())
            files = f"GET /console/main.js {head}\r\n" * 40
            link.sendall(f"{files}GET /console/socket {head}{upgrade}\r\nearly".encode())
            answers = link.makefile("rb").read()
        assert answers.count(b"HTTP/1.1 200 OK") == 40 and answers.endswith(b"Bad Request")


@test()
def a_lame_duck_takes_no_console_and_lets_open_pages_keep_their_login(context):
    conf = 'console: on, lame_duck_grace_period: "1h", lame_duck_duration: "2h"'
    with serve(context, conf) as server, Wire(server.port) as wire:
        wire.flush()
        server.signal(signal.SIGUSR2)
        assert wire.take(lambda line: '"ldm":true' in line)
        assert knock(server).status == 503
        assert server.get("/console/access") == {"socket": "console/socket"}
        server.signal(signal.SIGINT)
        assert server.process.wait() == 0


@test()
def mistakes_in_console_options_are_named(context):
    for conf, words in [
        ("console: maybe", "console"),
        ('console_hosts: "a.example:8222"', "no host name"),
    ]:
        with tempfile.NamedTemporaryFile("w") as file:
            print(conf, file=file, flush=True)
            done = subprocess.run(
                [context.binary, "-t", "-c", file.name], capture_output=True, text=True
            )
        assert done.returncode and words in done.stderr and ":1:" in done.stderr, done.stderr


@test()
def diskz_tells_of_space_and_syncs(context):
    with serve(context, jetstream=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S"})
        before = server.get("/diskz")["store"]
        wire.request("S", b"x" * 10_000)
        now = server.get("/diskz")["store"]
        assert now["syncs"] > before["syncs"] and now["sync_ns"] > before["sync_ns"]
        assert now["used_bytes"] >= now["live_bytes"] >= 10_000
        assert 0 < now["free_bytes"] < now["total_bytes"] == shutil.disk_usage(server.dir).total
    with serve(context) as server:
        assert "store" not in server.get("/diskz")


@test()
def keys_are_listed_by_folder_and_by_part_of_their_name(context):
    chance = random.Random(1)
    tokens = ["a", "a-", "ab", "b", "é"]
    keys = sorted(
        {"k." + ".".join(chance.choices(tokens, k=chance.randint(1, 4))) for _ in range(150)}
    )
    deleted = set(chance.sample(keys, 40))
    with serve(context, jetstream=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["k.>"], "storage": "memory"})
        for key in keys:
            wire.request(key, headers={"KV-Operation": "DEL"} if key in deleted else None)
        for prefix in ("", "k.", "k.a", "k.a.", "k.b.é.", "k.none."):
            for contains, folders, limit in [
                ("", True, 1),
                ("", True, 99),
                ("b.a", True, 2),
                ("a-", False, 7),
            ]:
                rests = [
                    key[len(prefix) :] for key in set(keys) - deleted if key.startswith(prefix)
                ]
                names = {
                    prefix + ("".join(rest.partition(".")[:2]) if folders else rest)
                    for rest in rests
                    if contains in rest
                }
                query = {"prefix": prefix, "contains": contains, "folders": folders, "limit": limit}
                listed, page = [], {"more": True, "last": ""}
                while page["more"] and len(listed) <= len(names):
                    page = wire.api("HW.KEYS.S", {**query, "after": page["last"]})
                    listed += page["keys"]
                assert listed == sorted(names, key=lambda name: name.split(".")), query
                assert wire.api("HW.KEYS.S", {**query, "count_only": True})["count"] == len(names)


@test()
def keys_are_listed_with_their_expiry(context):
    def lifetime_s(row):
        span = datetime.fromisoformat(row["expires"]) - datetime.fromisoformat(row["time"])
        return span.total_seconds()

    config = {"name": "S", "subjects": ["k.*"], "max_age": 7200 * 10**9, "allow_msg_ttl": True}
    with serve(context, jetstream=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", config)
        for n, ttl in enumerate([None, "1h", "9h", "never", "1h"]):
            wire.request(f"k.{n}", headers=ttl and {"Nats-TTL": ttl})
        touch = wire.api("HW.TOUCH.S", {"subject": "k.4", "ttl": "90m"})
        *rows, forever, touched = wire.api("HW.KEYS.S", {"expiry": True})["keys"]
        assert [lifetime_s(row) for row in rows] == [7200, 3600, 7200]
        assert "expires" not in forever
        assert touched["expires"] == touch["expires"] and "value" not in touched
        assert "expires" not in wire.api("HW.KEYS.S", {"revisions": True})["keys"][0]
