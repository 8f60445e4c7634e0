"""What an operator sees of the port: init, access keys, status, the monitoring pages and HW.ELEMENTS."""

import base64
import json
import os
import re
import subprocess
import urllib.request
from pathlib import Path
from urllib.parse import unquote, urlsplit

from lib.cluster.rig import ask
from lib.paths import ROOT
from lib.resp.deployments import ACCOUNTS
from lib.resp.production import CACHE, production
from lib.resp.samples import LARGE, TYPES, contents, fill
from lib.resp.sentinel import until_agreed
from lib.resp.wire import Resp
from lib.server import HANG_S, until
from lib.wire import Wire
from run import test


def client_of(url, **options):
    parts = urlsplit(url)
    login = {"user": unquote(parts.username), "password": unquote(parts.password)}
    return Resp(parts.port, parts.hostname, **login, **options)


@test(servers=(3,))
def the_url_of_a_key_reaches_the_port_that_init_has_set_up(context):
    with production(context.binary) as cluster:
        lines = cluster.command("key", "create", "blog", "--redis", "blog").splitlines()
        first = dict(line.split("=", 1) for line in lines)["REDIS_URL"]
        rotated = json.loads(cluster.command("key", "rotate", "blog", "--keep", "1h", "--json"))
        assert first.startswith("rediss://") and rotated["redis_url"] != first
        assert "REDIS_URL" not in cluster.command("key", "create", "web", "--kv", "blog:r")
        with (
            client_of(first, tls=cluster.tls) as one,
            client_of(rotated["redis_url"], tls=cluster.tls) as other,
        ):
            one.ok("SET", "k", "v")
            assert other.call("GET", "k") == b"v"
            assert "not supported" in other.call("PFADD", "k").text

            ports = [
                server["redis"]
                for server in json.loads(cluster.command("status", "--wait", "--json"))["servers"]
            ]
            sums = [
                sum(port[name] for port in ports)
                for name in ("connections", "commands", "refused_commands")
            ]
            assert sums == [2, 5, 1] and all(port["tls_required"] for port in ports), ports
            assert (
                "Redis port of n1, n2, n3: 2 connections, 5 commands, 1 refused"
                in cluster.command("status", "--wait")
            )

        with cluster.client("n1") as n1, cluster.client("n2") as n2, cluster.client("n3") as n3:
            until_agreed([n1, n2, n3], {(member.host, cluster.redis_port): member for member in cluster})

        with (
            cluster.client() as client,
            Wire(
                cluster["n1"].port,
                {"user": cluster.user, "pass": cluster.password},
                cluster["n1"].host,
                tls=cluster.tls,
            ) as wire,
        ):
            assert client.call("RPUSH", "jobs", "a") == 1
            assert (
                ask(wire, f"HW.ELEMENTS.KV_{CACHE}", {"subject": f"$KV.{CACHE}.jobs"})["length"]
                == 1
            )


@test(servers=(1,))
def the_monitoring_pages_and_the_dashboard_know_the_port(context):
    with context.start() as servers, servers.client() as client:
        server = servers[0]
        client.ok("CLIENT", "SETNAME", "worker")
        assert "not supported" in client.call("PFADD", "k").text
        assert "unknown subcommand" in client.call("CLIENT", "MAINT_NOTIFICATIONS", "ON").text
        (row,) = (row for row in server.get("/connz")["connections"] if row["type"] == "redis")
        assert row["name"] == "worker" and row["in_bytes"] > 0, row
        port = server.get("/varz")["redis"]
        wanted = {"port": server.redis_port, "connections": 1, "commands": 4, "refused_commands": 1}
        assert wanted.items() <= port.items(), port
        with urllib.request.urlopen(f"{server.monitor}/metrics", timeout=HANG_S) as page:
            told = set(re.findall(r"^holdwater_redis_\w+", page.read().decode(), re.M))
        asked = set(
            re.findall(
                r"holdwater_redis_\w+", (ROOT / "packaging/grafana/holdwater.json").read_text()
            )
        )
        assert len(asked) == 4 and asked <= told, (asked, told)


def pages_of(wire, key, **more):
    request = {"subject": f"$KV.redis0.{key}", **more}
    while True:
        page = wire.api("HW.ELEMENTS.KV_redis0", request)
        assert "error" not in page, page
        yield page
        if "next" not in page:
            return
        request["cursor"] = page["next"]


def texts_of(element):
    return [base64.b64decode(text) for text in element["texts"]]


@test()
def the_elements_of_each_collection_come_page_by_page(context):
    forms = {
        "list": lambda rows: [texts_of(row)[0] for row in rows],
        "set": lambda rows: {texts_of(row)[0] for row in rows},
        "hash": lambda rows: dict(map(texts_of, rows)),
        "zset": lambda rows: [text for row in rows for text in texts_of(row)],
        "stream": lambda rows: [[row["id"].encode(), texts_of(row)] for row in rows],
    }
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        fill(client)
        wanted = contents(client)
        for size, length in ("small", 3), ("large", LARGE):
            for kind in TYPES:
                pages = list(pages_of(wire, f"{size}.{kind}", limit=60))
                rows = [row for page in pages for row in page["elements"]]
                assert {(page["kind"], page["length"]) for page in pages} == {(kind, length)}
                assert len(rows) == length and forms[kind](rows) == wanted[f"{size}:{kind}"][2]
                assert max(len(page["elements"]) for page in pages) < 120

        assert client.call("RPUSH", "a b", b"\xff\r\n", "", "x" * 5000) == 3
        (page,) = pages_of(wire, "a=20b")
        assert list(map(texts_of, page["elements"])) == [[b"\xff\r\n"], [b""], [b"x" * 4096]]
        assert [row.get("cut") for row in page["elements"]] == [None, None, True]

        def code_of(subject, stream="KV_redis0", **more):
            return wire.api(f"HW.ELEMENTS.{stream}", {"subject": subject, **more})["error"][
                "err_code"
            ]

        assert code_of("$KV.redis0.absent") == 10037 and code_of("$KV.none.k", "KV_none") == 10059
        assert code_of("$KV.redis0.small.set", unknown=1) == 10025
        for subject in (
            "$KV.redis0.plain",
            "$KV.redis0.*",
            "$KV.redis0.",
            "$HW.C.1",
            "$KV.redis1.small.list",
            "",
        ):
            assert code_of(subject) == 19140, subject
        for kind in TYPES:
            assert code_of(f"$KV.redis0.large.{kind}", cursor="x") == 19140, kind
        assert next(pages_of(wire, "large.list", cursor="99999"))["elements"] == []


@test(servers=(1,))
def the_elements_need_the_right_to_read_their_key(context):
    allowed = ["$JS.API.>"]
    denied = [
        "$JS.API.STREAM.MSG.GET.*",
        "$JS.API.DIRECT.GET.KV_redis0",
        "$JS.API.DIRECT.GET.KV_redis0.$KV.redis0.large.>",
    ]
    reader = f"{{user: reader, password: reader, permissions: {{publish: {{allow: {json.dumps(allowed)}, deny: {json.dumps(denied)}}}}}}}, "
    with (
        context.start(conf=ACCOUNTS.replace("users: [", f"users: [{reader}", 1)) as servers,
        servers.client() as client,
    ):
        fill(client)
        with servers[0].wire(**{"user": "reader", "pass": "reader"}) as wire:
            assert next(pages_of(wire, "small.list"))["length"] == 3
            answer = wire.api("HW.ELEMENTS.KV_redis0", {"subject": "$KV.redis0.large.list"})
            assert answer["error"]["err_code"] == 19120, answer


def run_command(member, *words, **variables):
    env = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("NATS_", "HOLDWATER_"))
    }
    env |= {"NATS_URL": member.url} | variables
    return subprocess.run(
        [member.binary, *words], env=env, capture_output=True, text=True, timeout=HANG_S
    )


@test(servers=(1,))
def the_status_of_a_server_without_logins_has_its_Redis_port(context):
    with context.start(conf="") as servers, servers.client(password=None) as client:
        client.ok("SET", "k", "v")
        assert "not supported" in client.call("PFADD", "k").text
        done = run_command(servers[0], "status")
        assert "Redis port of n1: 1 connection, 2 commands, 1 refused" in done.stdout, done


@test(servers=(1,))
def the_key_command_never_overwrites_a_secret(context):
    def key(*words, code=0):
        done = run_command(servers[0], "key", *words, NATS_USER="sys", NATS_PASSWORD="sys")
        assert done.returncode == code and "$JS" not in done.stderr, done
        return done.stdout + done.stderr

    with context.start() as servers:
        first, second = Path(servers[0].dir, "web.env"), Path(servers[0].dir, "new.env")
        said = key("create", "web", "--redis", "web", "--out", first)
        saved = first.read_text()
        login = dict(line.split("=", 1) for line in saved.split())
        assert login["NATS_PASSWORD"] not in said and first.stat().st_mode & 0o077 == 0

        for words in ["create", "other", "--kv", "b:r"], ["rotate", "web", "--keep", "0"]:
            assert "web.env exists" in key(*words, "--out", first, code=2)
            assert "cannot create" in key(*words, "--out", first.parent / "no/new.env", code=2)
        said = key("create", "web", "--kv", "b:r", "--out", second, code=2)
        assert "key update web" in said and "key rotate web" in said and not second.exists(), said
        assert "letters, digits" in key("create", "a/b", "--kv", "b:r", code=2)
        assert first.read_text() == saved and "other" not in key("list")
        with client_of(login["REDIS_URL"]) as client:
            client.ok("SET", "k", "v")

        key("rotate", "web", "--keep", "0", "--json", "--out", second)
        with client_of(json.loads(second.read_text())["redis_url"]) as client:
            assert client.call("GET", "k") == b"v"


@test()
def the_key_command_tells_of_open_Redis_ports(context):
    system = {"NATS_USER": "sys", "NATS_PASSWORD": "sys"}
    conf = "accounts { $SYS { users: [{user: sys, password: sys}] } }\n"

    def open_ports(*words):
        done = run_command(servers[0], "key", *words, **system)
        found = re.search("The Redis port is open on (.*?):", done.stderr)
        assert "S3 port" not in done.stderr, done
        return done.returncode == 0 and sorted(found[1].split(", ") if found else [])

    with context.start(conf=conf) as servers:
        names = ["this server"] if context.servers == 1 else ["n1", "n2", "n3"]
        until(lambda: open_ports("list") == names, "the warning")
        if context.servers == 1:
            assert open_ports("create", "web", "--redis", "web") == names
        for member in servers.cluster:
            own = "redis {\n no_auth_user: app\n"
            users = "authorization { users: [{user: app, password: p}] }\n"
            member.reload(more=users + member.more.replace("redis {\n", own))
        until(lambda: open_ports("list") == [], "the end of the warning")
