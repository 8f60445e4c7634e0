"""The S3 port as an operator sees it: configuration, TLS, limits, reload, stops and monitoring."""

import contextlib
import fcntl
import http.client
import json
import re
import signal
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.paths import ROOT
from lib.resp.valkey import valkey_program
from lib.run_script import try_run
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER, Skip, running
from lib.s3.port import reload, text_of
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import test

SYSTEM = {"user": "sys", "pass": "sys"}
PUBLIC = f"no_auth_user: {USER}"


def connect(member):
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", member.s3_port, timeout=HANG_S))


def ask(connection, method="GET", target="/", body=None, headers=None):
    connection.request(method, target, body, headers or {})
    response = connection.getresponse()
    response.body = response.read()
    return response


def begin_put(connection, target):
    """Returns when the server waits for the body, which is b"data"."""
    connection.putrequest("PUT", target)
    connection.putheader("Content-Length", "4")
    connection.putheader("Expect", "100-continue")
    connection.endheaders()
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += connection.sock.recv(1) or b"closed\r\n\r\n"
    assert head.startswith(b"HTTP/1.1 100"), head


def finish_put(connection):
    connection.send(b"data")
    return connection.getresponse()


def is_closed(connection):
    try:
        return connection.sock.recv(1) == b""
    except ConnectionResetError:
        return True


def s3_rows(member, query=""):
    return [row for row in member.get(f"/connz?auth=1{query}")["connections"] if row["type"] == "s3"]


@test(servers=(1,))
def the_flag_opens_the_port_on_the_address_of_clients(context):
    with Server(context.binary, args=["--s3_port", "-1"], monitor=True) as server:
        s3 = server.get("/varz")["s3"]
        assert s3["host"] == "127.0.0.1"
        assert server.ports["s3"] == [f"http://127.0.0.1:{s3['port']}"]
        assert "<ListAllMyBucketsResult" in text_of(server.ports["s3"][0])
        second = [context.binary, "-a", "127.0.0.1", "-p", "-1", "--s3_port", str(s3["port"])]
        for more, cause in ([], "needs JetStream"), (["-js", "-sd", f"{server.dir}/other"], "already in use"):
            done = subprocess.run(second + more, check=False, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 1 and cause in done.stderr, done.stderr
    with Server(context.binary, monitor=True) as server:
        assert "s3" not in server.get("/varz") and "s3" not in server.ports
        assert "holdwater_s3" not in text_of(server.monitor + "/metrics")


@test(servers=(1,))
def a_reload_applies_to_the_next_request_and_spares_the_one_in_flight(context):
    first = f"keys: [{{id: OLD, secret: hidden-1, user: {USER}}}], {PUBLIC}"
    second = f'keys: [{{id: NEW, secret: hidden-2, user: {USER}}}], domain: "s3.test"'
    with context.start(s3=first) as servers, connect(servers[0]) as slow:
        member = servers[0]
        assert servers.request("PUT", "/files", key="OLD", secret="hidden-1").status == 200
        begin_put(slow, "/files/slow")
        reload(member, first, second)
        response = finish_put(slow)
        assert (response.status, response.read()) == (200, b"")
        assert ask(slow, "GET", "/files/slow").status == 403
        assert servers.request("GET", "/", key="OLD", secret="hidden-1").code == "InvalidAccessKeyId"

        def read_by_domain():
            host = {"Host": f"files.s3.test:{member.s3_port}"}
            return servers.request("GET", "/slow", headers=host, key="NEW", secret="hidden-2").body

        assert read_by_domain() == b"data"
        reload(member, f":{member.s3_port}", f":{free_port()}")
        assert "Waits for a restart: config reload not supported for S3.Port" in member.log_text()
        reload(member, f"hidden-2, user: {USER}", "hidden-3, user: nobody")
        assert re.search(r'Failed to reload.*server.conf:\d+:\d+: .*unknown user "nobody"', member.log_text())
        assert read_by_domain() == b"data"
        assert "hidden" not in member.log_text() + text_of(member.monitor + "/varz")


@test(servers=(1,))
def removing_the_block_does_not_leave_the_port_open_without_its_keys(context):
    with context.start(conf="", s3="keys: [{id: KEY, secret: hidden}]") as servers:
        servers[0].reload(more="")
        assert "Failed to reload" in servers[0].log_text()
        assert servers.request("GET", "/", key=None).status == 403
        assert servers.request("GET", "/", key="KEY", secret="hidden").status == 200


@test(servers=(1,))
def tls_certificates_and_pins_follow_a_reload(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("first").make("second").make("client")
        trust = ssl.create_default_context(cafile=certs["ca.pem"])
        trust.set_alpn_protocols(["h2", "http/1.1"])

        def secure(member):
            link = http.client.HTTPSConnection("127.0.0.1", member.s3_port, timeout=HANG_S, context=trust)
            return contextlib.closing(link)

        def name_of(link):
            assert ask(link).status == 200
            assert link.sock.selected_alpn_protocol() != "h2"
            return link.sock.getpeercert()["subject"][-1][0][1]

        with context.start(s3=f"{PUBLIC}, tls {{ {certs.block('first')} }}") as servers:
            member = servers[0]
            assert member.ports["s3"] == [f"https://127.0.0.1:{member.s3_port}"]
            with connect(member) as plain, contextlib.suppress(OSError, http.client.HTTPException):
                assert ask(plain).status == 400
            with secure(member) as old, secure(member) as new:
                assert name_of(old) == "first"
                reload(member, certs.block("first"), certs.block("second"))
                assert (name_of(old), name_of(new)) == ("first", "second")
                assert [row["tls_version"] for row in s3_rows(member) if row["in_msgs"]] == ["1.3"] * 2
            assert "second.pem" in text_of(member.monitor + "/metrics")

            reload(member, certs.block("second"), certs.block("second", "verify: true"))
            with secure(member) as stranger, contextlib.suppress(OSError):
                raise AssertionError(f"no certificate, and status {ask(stranger).status}")
            trust.load_cert_chain(certs["client.pem"], certs["client.key"])
            with secure(member) as known:
                assert name_of(known) == "second"
                reload(member, "verify: true", f'verify: true, pinned_certs: ["{"a" * 64}"]')
                assert ask(known).status == 403


@test(servers=(1,))
def connections_count_for_the_server_and_for_their_account(context):
    with context.start(conf=ACCOUNTS + "max_connections: 2\n", s3=PUBLIC) as servers:
        member = servers[0]

        def is_refused():
            with connect(member) as link:
                response = ask(link)
                assert response.status in (200, 503)
                return b"<Code>ServiceUnavailable" in response.body and response.will_close

        def until_open(count):
            until(lambda: member.get("/varz")["s3"]["connections"] == count, f"{count} connections")

        with connect(member) as first:
            with servers.wire():
                assert ask(first).status == 200
                assert is_refused()
            until(lambda: not is_refused(), "room for one more")
            until_open(1)
            reload(member, "max_connections: 2", "max_connections: 9")
            reload(member, "jetstream: enabled,", "jetstream: enabled, limits { max_connections: 1 },")
            assert not is_refused()  # an idle connection does not count for the account
            assert ask(first, "PUT", "/files").status == 200
            begin_put(first, "/files/slow")
            assert is_refused()
            with Wire(member.client_port, None) as late:
                late.send(b'CONNECT {"user":"%s","pass":"%s"}\r\n' % (USER.encode(), PASSWORD.encode()))
                assert "maximum account active connections exceeded" in str(late.until_closed())
            assert finish_put(first).status == 200
        until(lambda: not is_refused(), "room in the account")
        until_open(0)
        with connect(member) as idle:
            assert ask(idle).status == 200
            reload(member, "max_connections: 9", "max_connections: 0")
            assert is_closed(idle)


@test(servers=(1,))
def monitoring_shows_requests_and_connections(context):
    with context.start(s3=PUBLIC) as servers, connect(servers[0]) as busy, connect(servers[0]) as quiet:
        member = servers[0]
        assert ask(quiet, "PUT", "/files").status == 200
        assert ask(busy, "PUT", "/files/a", bytes(50_000)).status == 200
        assert [ask(busy, "GET", f"/files/{key}").status for key in "aab"] == [200, 200, 404]
        s3 = until(lambda: (now := member.get("/varz")["s3"])["requests"] == 5 and now)
        assert (s3["connections"], s3["client_errors"], s3["server_errors"]) == (2, 1, 0)
        assert 50_000 < s3["in_bytes"] < 55_000 and 100_000 < s3["out_bytes"] < 105_000
        assert member.get("/varz")["connections"] == 2

        rows = s3_rows(member, "&sort=bytes_to")
        assert [(r["authorized_user"], r["account"], r["in_msgs"]) for r in rows] == [(USER, "A", 4), (USER, "A", 1)]
        assert sum(row["out_bytes"] for row in rows) == s3["out_bytes"]
        assert rows[0]["port"] == busy.sock.getsockname()[1]
        for query, count in ("acc=A", 2), ("acc=SYS", 0), ("user=sys", 0), (f"cid={rows[0]['cid']}", 1):
            assert len(s3_rows(member, f"&subs=1&{query}")) == count, query

        page = text_of(member.monitor + "/metrics")
        series = dict(re.findall(r"^(holdwater_s3_\S+) (\S+)$", re.sub(r'server_id="\w+",?', "", page), re.M))
        expected = {
            'holdwater_s3_requests_total{operation="GetObject",status="2xx"}': "2",
            'holdwater_s3_requests_total{operation="GetObject",status="4xx"}': "1",
            'holdwater_s3_requests_total{operation="PutObject",status="5xx"}': "0",
            'holdwater_s3_request_seconds_bucket{operation="GetObject",le="+Inf"}': "3",
            'holdwater_s3_request_seconds_count{operation="PutObject"}': "1",
            "holdwater_s3_connections{}": "2",
            "holdwater_s3_sent_bytes_total{}": str(s3["out_bytes"]),
        }
        assert expected.items() <= series.items(), series
        asked = set(re.findall(r"holdwater_s3_\w+", (ROOT / "packaging/grafana/holdwater.json").read_text()))
        assert asked and asked <= {name.partition("{")[0] for name in series}

        with Wire(member.client_port, SYSTEM) as system:
            subject = f"$SYS.REQ.SERVER.{member.get('/varz')['server_id']}.KICK"
            assert b'"error"' not in system.request(subject, json.dumps({"cid": rows[0]["cid"]})).data
        assert is_closed(busy)
        (closed,) = until(lambda: s3_rows(member, "&state=closed"))
        assert (closed["reason"], closed["account"], closed["in_msgs"]) == ("Kicked", "A", 4)
        assert member.get("/varz")["s3"]["out_bytes"] == s3["out_bytes"]


@test()
def lame_duck_mode_lets_a_request_finish_and_a_shutdown_does_not_wait(context):
    with context.start(s3=PUBLIC) as servers:
        servers.client().create_bucket(Bucket="files")
        at = servers.leader("files") + 1
        member = servers[at]
        with connect(member) as idle, connect(member) as slow:
            assert ask(idle).status == 200
            begin_put(slow, "/files/finished")
            member.signal(signal.SIGUSR2)
            assert is_closed(idle)
            with socket.socket() as late:
                assert late.connect_ex(("127.0.0.1", member.s3_port)) != 0
            response = finish_put(slow)
            assert (response.status, response.headers["Connection"]) == (200, "close")
        assert member.process.wait(HANG_S) == 0
        member.start()
        servers.until_ready()
        with connect(member) as cut:
            begin_put(cut, "/files/cut")
            cut.send(b"da")
            assert member.stop() == 0
        assert "did not close in time" not in member.log_text()
        member.start()
        servers.until_ready()
        assert servers.request("GET", "/files/finished", at=at).body == b"data"
        assert servers.request("GET", "/files/cut", at=at).status == 404


@test(servers=(1,))
def an_upload_that_begins_during_the_lame_duck_delay_is_stored(context):
    with context.start(conf=ACCOUNTS + 'lame_duck_delay: "1h"\n', s3=PUBLIC) as servers:
        servers.client().create_bucket(Bucket="files")
        member = servers[0]
        member.signal(signal.SIGUSR2)
        until(lambda: member.health("?js-server-only=true")[0] == 500)
        with connect(member) as late:
            begin_put(late, "/files/late")
            assert finish_put(late).status == 200
        member.signal(signal.SIGINT)
        assert member.process.wait(HANG_S) == 0


@test(servers=(1,))
def a_user_signs_with_the_previous_password_too(context):
    conf = ACCOUNTS.replace("password:", "prev_password: earlier, password:")
    with context.start(conf=conf) as servers:
        assert [servers.request("GET", "/", secret=secret).status for secret in (PASSWORD, "earlier", "other")] == [200, 200, 403]


@test(servers=(1,))
def a_request_gets_503_while_the_store_is_read_for_long(context):
    servers = context.prepare(s3=PUBLIC)
    with running(servers):
        member = servers[0]
        assert servers.request("PUT", "/files").status == 200
        assert member.stop() == 0

        def answer():
            with contextlib.suppress(ConnectionRefusedError):
                return servers.request("PUT", "/files/early", b"data")

        # Opening a file waits for as long as somebody else has a lease on it.
        with open(next(Path(member.dir).rglob("1.log")), "rb") as held:
            fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)  # which is ignored, unlike SIGIO
            try:
                fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            except OSError as error:
                raise Skip(f"no leases: {error}") from None
            command = [context.binary, "-c", f"{member.dir}/server.conf"]
            member.launch(command)
            refusal = until(answer)
            assert (refusal.status, refusal.code) == (503, "ServiceUnavailable")
        assert until(lambda: (now := servers.request("GET", "/files/early")).status != 503 and now).status == 404


# Runs in a network namespace, where no port is anybody else's. $1: the arguments of ./run, $2: a
# pattern for the printed commands to run.
TRY_RUN = r"""
ip link set lo up
build-dev/src/server/holdwater -a 127.0.0.1 -p 9000 2>taken.log &
until grep -q 'Server is ready' taken.log; do sleep 0.05; done
./run $1 -sd "$PWD/data" 2>run.log &
until grep -q 'Server is ready\|Ctrl-C stops' run.log; do kill -0 $!; sleep 0.05; done
grep '^S3:' run.log
grep -E "^    ($2)" run.log >printed
. ./printed
"""

# The printed commands are pasted at once, up to the loss of the east.
TRY_REGIONS = r"""
ip link set lo up
./run --regions -sd "$PWD/data" 2>run.log &
until grep -q 'Ctrl-C stops' run.log; do kill -0 $!; sleep 0.05; done
sed -n '/^    east=/,/kill -STOP/p' run.log >printed
. ./printed
until fail_over --from east --to west --dry-run | grep -A1 'cannot be reached'; do sleep 0.2; done
./run failover --help
"""

TRY_DEFAULT_REPLICAS = r"""
ip link set lo up
./run --cluster -sd "$PWD/data" 2>run.log &
until grep -q 'Ctrl-C stops' run.log; do kill -0 $!; sleep 0.05; done
nats -s nats://127.0.0.1:4222 --timeout 1m kv add fresh >&2
nats -s nats://127.0.0.1:4222 --timeout 1m stream info KV_fresh --json
"""

# The README's commands: $1 starts the servers, $2 follows in another terminal, and $3 is its program, which never
# ends. curl and redis-cli repeat a request that fails, because an election can take long on a busy machine.
TRY_README = r"""
ip link set lo up
$1 2>run.log &
until grep -q 'Ctrl-C stops' run.log; do kill -0 $!; sleep 0.05; done
first=$(sed -n 's/^Process ids: n1 \([0-9]*\),.*/\1/p' run.log)
curl() { command curl --silent --fail --retry 20 "$@"; }
real_redis_cli=$5
redis-cli() {
    for _ in {1..20}; do "$real_redis_cli" -e "$@" >reply && cat reply && return; sleep 0.5; done
    return 1
}
eval "${2/PID/$first}"
echo
until ! curl --retry 0 http://127.0.0.1:8222/varz >/dev/null; do sleep 0.05; done
ln -s "$4" node_modules
echo "$3" >flags.mjs
head -n 1 <(node flags.mjs)
"""


@test()
def run_opens_a_free_port_and_prints_commands_that_work(context):
    is_alone = context.servers == 1
    arguments = ["", "curl|export AWS|aws|echo"] if is_alone else ["--cluster", "curl"]
    printed, told = try_run(context, TRY_RUN, *arguments)
    assert re.findall(r"127.0.0.1:(\d+)", printed.partition("\n")[0]) == ["9001", "9002", "9003"][: context.servers], told
    assert "Hello, world" in printed and "<Error>" not in printed, told
    assert not is_alone or "6 hello.txt" in printed, told


@test(servers=(3,))
def the_readme_leads_to_a_write_that_survives_a_killed_server(context):
    readme = (ROOT / "README.md").read_text()
    prose, program = re.search(r"(.*)```js\n(.*?)```", readme, re.S).groups()
    start, steps = re.findall(r"(?m)(?:^    .*\n)+", prose)
    modules = ROOT / "examples/javascript/node_modules"
    printed, told = try_run(context, TRY_README, start, steps, program, modules, valkey_program("redis-cli"))
    key, file, watched = re.findall(r"prints: (.*)", readme)
    assert printed.splitlines() == ["OK", key, file, watched], told


@test(servers=(3,))
def the_cluster_of_run_replicates_a_bucket_that_asks_for_nothing(context):
    printed, told = try_run(context, TRY_DEFAULT_REPLICAS)
    assert json.loads(printed)["config"]["num_replicas"] == 3, told


@test(servers=(3,))
def run_with_regions_has_its_read_replica_before_the_east_is_lost(context):
    printed, told = try_run(context, TRY_REGIONS)
    assert "KV_flags: continues from west-" in printed and "usage: holdwater failover" in printed, told
