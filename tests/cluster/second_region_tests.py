"""Two regions with default read replicas, and clients at their defaults."""

import contextlib
import itertools
import signal
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

from lib.cluster.read_replicas import BUCKET, KEY, get, until_current, until_cut_off
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure
from lib.cluster.rig import ask, store
from lib.cluster.streams import PROGRAMS
from lib.server import HANG_S, until
from run import test

NAMES = ["go", "js", "py"]


def with_default(context, sizes, **options):
    regions = SuperCluster(context, sizes, jetstream=True, **options)
    for server in regions:
        server.store = lambda plain=server.store: plain().replace("store_dir", 'read_replicas: "east,west", min_replicas: 3, store_dir')
    return regions


@contextlib.contextmanager
def repeating(server, step):
    """Calls step(wire, number) in a thread. Yields the results so far."""
    stop, results = threading.Event(), []

    def run():
        with server.wire() as wire:
            for number in itertools.takewhile(lambda _: not stop.wait(0.004), itertools.count()):
                results.append(step(wire, number))

    with ThreadPoolExecutor(1) as pool:
        job = pool.submit(run)
        try:
            yield results
        finally:
            stop.set()
            job.result()


@test(only_ours=True)
def the_first_bucket_of_new_servers_gets_the_default_read_replicas(context):
    with with_default(context, {"east": 2, "west": 1}, is_awaited=False) as regions, regions["east"][0].wire() as wire:
        assert ask(wire, "STREAM.CREATE.KV_B", {"name": "KV_B"})["config"]["metadata"].get(KEY) == "east,west"
        assert until_current(wire, "KV_B") == "west-1"
        assert not ask(wire, "STREAM.CREATE.S", {"name": "S"})["config"]["allow_direct"]


@test(only_ours=True)
def applications_start_in_a_cut_off_region_also_after_its_restart(context):
    with tempfile.TemporaryDirectory() as folder, with_default(context, {"east": 2, "west": 2}, rtt_s=0.02) as regions:
        subprocess.run(["go", "build", "-o", f"{folder}/app", "./app"], cwd=PROGRAMS, check=True)

        def start_applications(server, *names):
            for words in [f"{folder}/app"], ["node", PROGRAMS / "app/app.mjs"], [sys.executable, PROGRAMS / "app/app.py"]:
                end = subprocess.run([*words, f"nats://{server.client_url}", *names], capture_output=True, text=True, timeout=HANG_S)
                assert (end.returncode, end.stdout) == (0, "v k v\n" * len(names)), end

        start_applications(regions["east"][0])
        with regions["east"][0].wire() as east:
            for name in NAMES:
                store(east, f"$KV.{name}.k", "v")
                until_current(east, f"KV_{name}")
        with repeating(regions["east"][0], lambda wire, number: store(wire, f"$KV.{NAMES[number % 3]}.k", "v", {"Nats-Msg-Id": str(number)})) as puts:
            until(lambda: len(puts) > 60, "puts")
            regions.cut("west")
        until_cut_off(regions, 3)
        start_applications(regions["west"][0], *NAMES)
        with regions["west"][0].wire() as west:
            assert "use direct gets" in west.api("STREAM.MSG.GET.KV_py", {"last_by_subj": "$KV.py.k"})["error"]["description"]
            assert west.api("STREAM.UPDATE.KV_py", {"name": "KV_py", "max_msgs": 7})["error"]["err_code"] == 10008

        regions["west"][0].stop()
        regions["west"][1].kill()
        for server in regions["west"]:
            server.start()
        for server in regions["west"]:
            with server.wire() as west:
                ask(west, "INFO")
        start_applications(regions["west"][1], *NAMES)


@test(only_ours=True)
def a_read_replica_that_stops_during_writes_serves_without_the_voters(context):
    with SuperCluster(context, {"east": 2, "west": 2}, jetstream=True) as regions:
        with regions["east"][0].wire() as east:
            config = configure(east, "CREATE", "KV_B", 2, **BUCKET)["config"]
            reader = regions.server(until_current(east, "KV_B"))
            leader = regions.server(ask(east, "STREAM.INFO.KV_B")["cluster"]["leader"])
        with reader.wire() as west, leader.wire() as east:
            store(west, "$KV.B.k", "committed")
            until_current(east, "KV_B")
            before = reader.get("/diskz")["store"]["syncs"]
            next(server for server in regions["east"] if server is not leader).signal(signal.SIGSTOP)
            east.pub("$KV.B.k", "never committed")
            until(lambda: reader.get("/diskz")["store"]["syncs"] > before, "the entry")
        reader.stop()
        for server in regions["east"]:
            server.kill()
        reader.start()
        with reader.wire() as west:
            ask(west, "STREAM.CREATE.KV_B", config)
            assert get(west, "KV_B", "$KV.B.k").data == b"committed"


@test(only_ours=True)
def a_region_that_starts_without_the_other_says_why_it_waits(context):
    with SuperCluster(context, {"east": 2, "west": 1}, jetstream=True) as regions:
        first = regions["east"][0]
        with first.wire() as east:
            configure(east, "CREATE", "KV_B", 2, **BUCKET)
            store(east, "$KV.B.k", "perhaps outdated")
            until_current(east, "KV_B")
        for server in regions:
            server.kill()
        for server in regions["east"]:
            server.start()
        with first.wire() as east:
            ask(east, "STREAM.INFO.KV_B", wanted=lambda info: "have not failed over" in info.get("error", {}).get("description", ""))
            code, page = first.health("?js-server-only=true")
            assert code == 503 and "have not failed over" in str(page)
            assert not east.request("$KV.B.k", "refused").data
            for server in regions["east"]:
                with server.wire() as wire:
                    assert not wire.request("$JS.API.DIRECT.GET.KV_B.$KV.B.k", "").data
            regions["west"][0].start()
            assert store(east, "$KV.B.k", "v")["seq"] == 2
            until(lambda: first.health("?js-server-only=true")[0] == 200, "readiness")


@test(only_ours=True)
def a_standby_with_a_stream_of_its_own_is_ready_after_a_start_in_a_cut(context):
    with with_default(context, {"east": 1, "west": 1}) as regions:
        east, west = regions["east"][0], regions["west"][0]
        for server, name in (east, "B"), (west, "OWN"):
            with server.wire() as wire:
                configure(wire, "CREATE", f"KV_{name}", 1, subjects=[f"$KV.{name}.>"])
                store(wire, f"$KV.{name}.k", "v")
                until_current(wire, f"KV_{name}")
        west.stop()
        east.kill()
        west.start()
        with west.wire() as wire:
            ask(wire, "STREAM.INFO.KV_B")
            assert get(wire, "KV_B", "$KV.B.k").data == b"v"
            assert west.health("?js-server-only=true")[0] == 200
            assert "have not failed over" in str(west.health())
            assert not wire.request("$KV.OWN.k", "refused").data
        assert "`holdwater failover --from east --to west`" in west.get("/clusterz")["cluster"]["summary"]
