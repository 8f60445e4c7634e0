"""Findings: each kind is brought about, shown alike by status, /clusterz and /metrics, and mended.
With --console, Chromium reads each in the console too."""

import contextlib
import json
import os
import re
import signal
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from lib.certs import Certs
from lib.cluster.clocks import give_clock, set_clock
from lib.cluster.commands import counted, follow, listed, until_found, until_reported, until_shown
from lib.cluster.disks import set_failing
from lib.cluster.replicas import as_operator, configure, create_filled, lead_from, wipe
from lib.cluster.repositories import filled_cluster, tool
from lib.cluster.rig import ACCOUNTS, Cluster, ask, store
from lib.memory_limit import BUCKET, SMALL_SEGMENTS, publish_all, puts, set_limit
from lib.paths import ROOT
from lib.runner import Skip
from lib.server import Server, until
from lib.volume import MIB, occupy, volume
from lib.wire import Wire
from run import test

ROOM = f"max_mem: 100MB, max_file: 1GB, {SMALL_SEGMENTS}"
LIMITED = ACCOUNTS.replace("  SYS {", "  B { jetstream: { max_file: 300000 }, users: [{user: b, password: b}] }\n  SYS {")
ON_N3 = ["on:n3"]


class Site:
    """Three servers without a finding. n3 is the one that gets the faults, and n1 is asked."""

    def __init__(self, context, stack):
        self.context = context
        self.folder = stack.enter_context(tempfile.TemporaryDirectory())
        self.certs = Certs(self.folder).make("server")
        self.backup = f'backup {{ to: "{self.folder}/backups", every: "1y" }}\n'
        self.cluster = Cluster(context.binary, jetstream=True, conf=LIMITED + self.backup, room=ROOM)
        self.n1, self.n2, self.n3 = self.cluster
        for member in self.cluster:
            member.routes = [other.route for other in self.cluster]
            member.more += f'server_tags: ["on:{member.name}"]\n'
        self.n1.more += "console: on\n" if context.has_console else ""
        self.n3.more += f"websocket {{ host: 127.0.0.1, port: -1, tls {{ {self.certs.block()} }} }}\n"
        self.store = f"{self.n3.dir}/store"
        stack.enter_context(volume(self.store, 400 * MIB))
        give_clock(self.n3, context.layer)
        set_limit(self.n3, 64 * MIB)
        stack.enter_context(self.cluster).until_healthy()
        self.wire = stack.enter_context(self.n1.wire())
        for name in "unused", "shop":
            said = as_operator(self.n1, "key", "create", name, "--account", "A", "--kv", "b:rw")
            self.key = dict(re.findall(r"(NATS_\w+)=(\S+)", said))
        self.key_made = time.monotonic()

    def follow(self, finding, start, *more, **values):
        follow(self.n1, self.folder, finding, start, *more, **values)

    @contextlib.contextmanager
    def configured(self, old, new):
        """n3 has that change in its configuration."""
        text = self.n3.text
        assert old in text()
        self.n3.text = lambda: text().replace(old, new)
        self.n3.reload()
        yield
        self.n3.text = text
        self.n3.reload()

    def fill(self, name, count, size, wire=None):
        for _ in range(count):
            data = os.urandom(size // 2).hex()
            store(wire or self.wire, name, data, {"Nats-Msg-Id": data[:8]})


# A row yields a kind and a part of its text, and gets that finding. When it ends, none may be left.
ROWS = []
row = ROWS.append


@row
def a_memory_bucket_fills(site):
    configure(site.wire, "CREATE", "S", 3, storage="memory", discard="new", max_msgs=10)
    site.fill("S", 9, 10)
    yield "stream_filling", "stream A > S holds over 90% of its max_msgs of 10"
    site.fill("S", 1, 10)
    site.follow((yield "stream_full", "stream A > S has reached"), "nats stream edit", "--force", N=100)


@row
def an_account_fills(site):
    with site.n1.wire(**{"user": "b", "pass": "b"}) as wire:
        configure(wire, "CREATE", "S", 3)
        site.fill("S", 85, 1000, wire)
        yield "account_filling", "account B has used over 90% of its 293.0 KiB of file storage"
        until(lambda: b"error" in wire.request("S", "x" * 200).data, "a refusal")
        yield "account_full", "account B has used up"
        ask(wire, "STREAM.DELETE.S")


@row
def the_memory_store_fills(site):
    configure(site.wire, "CREATE", "S", 3, storage="memory")
    lead_from(site.wire, "S", "n1")
    with site.configured("max_mem: 100MB", "max_mem: 100000"):
        site.fill("S", 9, 10_200)
        yield "storage_filling", "memory storage hold 92% of max_memory_store"
        site.fill("S", 1, 10_200)
        finding = yield "storage_full", "more than max_memory_store"
        site.follow(finding, "nats stream purge", "--force", STREAM="S", N=1)


@row
def the_volume_fills(site):
    configure(site.wire, "CREATE", "S", 3)
    use = site.n3.get("/clusterz")["use"]
    with open(f"{site.store}/foreign", "ab") as file:
        os.posix_fallocate(file.fileno(), 0, use["disk_size_bytes"] - use["disk_used_bytes"] - 16 * MIB)
    yield "disk_filling", "the store's volume is 9"
    occupy(site.store)
    until(lambda: site.fill("S", 4, 500_000) or "disk_full" in listed(site.n3), "a full store")
    yield "disk_full", "out of space"
    os.remove(f"{site.store}/foreign")


@row
def a_disk_fails(site):
    configure(site.wire, "CREATE", "S", 3)
    lead_from(site.wire, "S", "n1")
    set_failing(site.n3, True)
    site.fill("S", 1, 10)
    yield "disk_failed", "writes are refused"
    yield "server_unfit", "n3 has a full, failed, slow or hanging disk"
    set_failing(site.n3, False)


@row
def a_certificate_ends(site):
    site.certs.make("server", days=3), site.n3.reload()
    assert not (yield "certificate_expiring", "server.pem ends in 2 days")["blocks_restart"]
    site.certs.make("server", ends="20210101000000Z"), site.n3.reload()
    yield "certificate_expired", "server.pem has ended"
    site.certs.make("server"), site.n3.reload()


@row
def backups_stop(site):
    obstacle = Path(site.folder, "obstacle")
    obstacle.touch()
    with site.configured(site.backup, ""):
        yield "no_backups", "no backup is scheduled"
    with site.configured(site.backup, f'backup {{ to: "{obstacle}", every: "1s" }}\n'):
        yield "backup_failed", str(obstacle)
        set_clock(site.n3, 60)
        yield "backup_overdue", "overdue"
        yield "clock_skew", "by +"
        set_clock(site.n3, 0)
    as_operator(site.n1, "backup", "--cluster")


@row
def logins_differ(site):
    with site.configured("password: b", "password: other"):
        assert not (yield "logins_differ", "users, passwords or permissions")["blocks_restart"]
    with site.configured("cluster { ", "cluster { authorization { user: route, password: other }, "):
        assert (yield "route_passwords_differ", "password for routes")["servers"] == ["n3"]
        assert not until_reported(site.context, site.n1.url, "warning")["may_take_server_away"]


@row
def a_mirror_loses_its_origin(site):
    create_filled(site.wire, "ORIGIN", 3)
    configure(site.wire, "CREATE", "S", 3, mirror={"name": "ORIGIN"})
    ask(site.wire, "STREAM.INFO.S", wanted=lambda info: info.get("state", {}).get("messages") == 10)
    ask(site.wire, "STREAM.DELETE.ORIGIN")
    create_filled(site.wire, "ORIGIN", 3)
    lead_from(site.wire, "S", "n2"), lead_from(site.wire, "S", "n3")  # sooner than a missed heartbeat
    site.follow((yield "mirror_stopped", "mirror A > S has stopped"), "nats stream edit", "--force")
    ask(site.wire, "STREAM.DELETE.ORIGIN")


@row
def a_consumer_has_no_worker(site):
    create_filled(site.wire, "S", 3)
    lead_from(site.wire, "S", "n3")
    config = {"durable_name": "W", "ack_policy": "explicit", "metadata": {"holdwater.stuck_after": "1ms"}}
    ask(site.wire, "CONSUMER.CREATE.S.W", {"stream_name": "S", "config": config})
    site.follow((yield "consumer_overdue", "no worker asks for its 10 messages"), "nats consumer rm", "--force")


@row
def a_declared_bucket_differs(site):
    configure(site.wire, "CREATE", "KV_S", 3, subjects=["$KV.S.>"], **BUCKET)
    with site.configured("server_tags", "buckets: [{ name: S, kind: kv, history: 5, account: A }]\nserver_tags"):
        yield "declared_bucket", "'A > KV_S' differs"
    ask(site.wire, "STREAM.DELETE.KV_S")


@row
def a_server_is_evacuated(site):
    configure(site.wire, "CREATE", "S", 3)
    as_operator(site.n1, "evacuate", "n3", "--force", code=1)
    yield "cannot_move", "on n3 that no other server can take: A > S"
    yield "not_settled", "stream 'A > S'"
    site.follow((yield "server_evacuated", "still has 1 replica"), "holdwater evacuate")


@row
def a_stream_has_one_copy(site):
    configure(site.wire, "CREATE", "S", 1, ON_N3)
    with site.configured('"on:n3"', '"other"'):
        yield "wrong_tags", "A > S"
    configure(site.wire, "UPDATE", "S", 1)
    site.follow((yield "single_copy", "1 stream with one copy: A > S"), "nats stream edit", "--force", NAME="S")


@row
def a_key_ends(site):
    """Its last quarter is to outlast the look at it, so it was made before the other rows."""
    left_s = (time.monotonic() - site.key_made) / 3.5
    with site.n3.wire(**{"user": site.key["NATS_USER"], "pass": site.key["NATS_PASSWORD"]}) as application:
        application.flush()
        as_operator(site.n1, "key", "update", "shop", "--expires", f"{int(left_s)}s")
        as_operator(site.n1, "key", "update", "unused", "--expires", f"{int(left_s)}s")
        finding = yield "key_expiring", "key shop is in use"
        assert not finding["blocks_restart"] and listed(site.n1) == {"key_expiring": 1}
        as_operator(site.n1, "key", "update", "shop", "--expires", "1s")
        site.follow((yield "key_expired", "key shop was in use, and expired"), "holdwater key update")


@row
def the_memory_fills(site):
    configure(site.wire, "CREATE", "KV_b", 1, ON_N3, subjects=["$KV.b.>"], storage="memory", **BUCKET)
    steps = (puts(range(at, at + 1000)) for at in range(0, 10**6, 1000))
    seen = threading.Event()

    def stay_above_the_level():
        """A checkpoint or freed buffers can take a server that has just reached it below it again."""
        while not seen.is_set():
            if "memory_filling" in listed(site.n3):
                seen.wait(0.2)
            else:
                assert not publish_all(site.n3.port, next(steps))[1]

    filler = threading.Thread(target=stay_above_the_level, daemon=True)
    filler.start()
    yield "memory_filling", "of its memory of 64.0 MiB"
    seen.set(), filler.join()
    while not publish_all(site.n3.port, next(steps))[1]:
        pass
    assert "with memory storage hold" in (yield "memory_full", "refuses new data")["next"]
    ask(site.wire, "STREAM.DELETE.KV_b")


@row
def servers_stop(site):
    configure(site.wire, "CREATE", "S", 3)
    configure(site.wire, "CREATE", "ONE", 1, ON_N3)
    with site.n3.wire():
        site.n3.signal(signal.SIGUSR2)
        yield "not_ready", "lame duck"
        site.n3.kill()
    assert "Start or reconnect n3." in (yield "server_offline", "n3 is offline")["next"]
    yield "stream_under_replicated", "n3 is offline (A > S)"
    yield "stream_offline", "n3 is offline (A > ONE)"
    site.n2.kill()
    yield "no_meta_leader", "no majority: n2 and n3 are offline"
    yield "stream_no_quorum", "n2 and n3 are offline (A > S)"
    site.n2.start(), site.n3.start()
    ask(site.wire, "STREAM.DELETE.ONE")


@contextlib.contextmanager
def console_of(server):
    """Gives a function that returns the texts of the findings on the console's first page."""
    words = ["node", ROOT / "console/tests/read-findings.js", server.monitor]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as browser:

        def read():
            print(file=browser.stdin, flush=True)
            return json.loads(browser.stdout.readline())

        yield read
    assert browser.returncode == 0


def until_in_console(read, finding, text):
    """Figures in a finding change, so this compares the words that its step begins with."""
    step = re.match(r"[^`\d]*", finding["next"])[0]
    until(lambda: any(each.startswith(finding["severity"]) and text in each and step in each for each in read()), read)


def until_none(context, server):
    until(lambda: not listed(server) and not counted(server), lambda: server.get("/clusterz")["findings"])
    report = until_reported(context, server.url, "ok")
    assert report["findings"] == report["warnings"] == [], report


@test(only_ours=True)
def each_finding_is_shown_everywhere_and_goes_after_its_next_step(context):
    if not context.layer:
        raise Skip("needs --layer")
    with contextlib.ExitStack() as stack:
        site = Site(context, stack)
        read_console = context.has_console and stack.enter_context(console_of(site.n1))
        until_none(context, site.n1)
        for each in ROWS:
            steps, finding = each(site), None
            with contextlib.suppress(StopIteration):
                while True:
                    kind, text = steps.send(finding)
                    finding = until_found(context, site.n1, kind, text)
                    if read_console:
                        until_in_console(read_console, finding, text)
            until_none(context, site.n1)
            if read_console:
                until(lambda: not read_console(), read_console)
            ask(site.wire, "STREAM.DELETE.S", wanted=lambda answer: answer.get("error", {}).get("err_code") in (None, 10059))


@test(only_ours=True)
def a_single_server_has_findings_and_tells_its_use(context):
    with Server(context.binary, ACCOUNTS + "server_name: one\n", jetstream="max_mem: 1000\n", monitor=True) as server, Wire(server.port) as wire:
        configure(wire, "CREATE", "S", 1, storage="memory")
        store(wire, "S", "x" * 1000, {"Nats-Msg-Id": "1"})
        assert until_found(context, server, "storage_full", "max_memory_store")["servers"] == ["one"]
        screen = as_operator(server, "status", code=1)
        assert re.search(r"DISK +MEMORY.*\none .* \d+% of [\d.]+ .iB +\d+% of [\d.]+ .iB", screen), screen
        ask(wire, "STREAM.PURGE.S")
        assert listed(server) == {"no_backups": 1} and until_reported(context, server.url, "ok")


@test(only_ours=True)
def a_cluster_that_is_being_restored_says_so(context):
    with filled_cluster(context) as (cluster, _):
        n1, *others = cluster
        as_operator(n1, "backup", "--cluster")
        for member in cluster:
            wipe(member)
        for member in cluster:
            tool(member, "restore")
        n1.start()
        until_found(context, n1, "restoring", "n2 and n3 are offline")
        assert "corrupt" not in until_shown(context, n1.url, "restoring", "away? No")
        for member in others:
            member.start()
        until_shown(context, n1.url, "ok")


@test(only_ours=True)
def each_kind_of_finding_is_documented_and_tested(_):
    """Kinds that need regions or a damaged store are with the tests that have those."""
    tests = "".join(path.read_text() for path in (ROOT / "tests").glob("*/*.py"))
    table = re.findall(r"(?m)^\| (`.*`) \| (critical|warning|info) \| (yes|no) \|", (ROOT / "docs/reference/monitoring.md").read_text())
    documented = {kind: (severity, blocks) for kinds, severity, blocks in table for kind in re.findall(r"\w+", kinds)}
    rows = re.findall(r'KIND\(\w+, "(\w+)", (\w+), (\w+)\)', (ROOT / "src/catalog/health/findings.def").read_text())
    assert rows and documented == {kind: (severity.lower(), "no" if effect == "NONE" else "yes") for kind, severity, effect in rows}
    assert documented.keys() <= set(re.findall(r'(?:yield |until_found\([^,]+, [^,]+, |assert )"(\w+)"', tests))
