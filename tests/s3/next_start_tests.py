"""Applications in four languages create and update all that they use at each start, whatever an operator has done."""

import contextlib
import select
import subprocess
import sys
import tempfile
import types

from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import as_operator
from lib.cluster.rig import ask
from lib.cluster.stored_keys import key, until_level
from lib.paths import ROOT
from lib.s3.manual import JAVA, SOURCES
from lib.server import HANG_S, until
from run import test

PROGRAMS = ROOT / "tests/cluster/watchers"
DECLARED = """buckets: [{ name: sessions, kind: kv, history: 5, ttl: "1m" }, { name: site, ttl: "14d" },
                        { name: cache, kind: kv, max_bytes: 1MB, evict: true }]
"""
LANGUAGES = "go", "js", "py", "java"
OWN = [name for each in LANGUAGES for name in (f"KV_{each}", f"OBJ_{each}", each.upper())]
ALL = [*OWN, "KV_sessions", "KV_cache", "OBJ_site"]


def grants(access):
    flags = {"KV": "--kv", "OBJ": "--bucket", "": "--stream"}
    return " ".join(f"{flags[kind]} {name}:{access}" for kind, _, name in (stream.rpartition("_") for stream in ALL)) + (
        "".join(f" --sub {each.upper()}" for each in LANGUAGES))


@contextlib.contextmanager
def applications():
    """Yields start(server, user, password), which starts all four."""
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        subprocess.run(["go", "build", "-o", f"{folder}/start", "./start"], cwd=PROGRAMS, check=True)
        commands = [f"{folder}/start"], ["node", PROGRAMS / "start/start.mjs"], [sys.executable, PROGRAMS / "start/start.py"], [*JAVA, SOURCES / "Start.java"]
        programs = [stack.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)) for words in commands]
        for program in programs:
            stack.callback(program.kill)

        def start(server, user, password):
            for program in programs:
                print(server.url, user, password, file=program.stdin, flush=True)
            for program in programs:
                assert select.select([program.stdout], [], [], HANG_S)[0] and program.stdout.readline() == "ok\n", program.args

        yield start


def configs(server):
    with server.wire() as wire:
        return [ask(wire, f"STREAM.INFO.{name}")["config"] for name in ALL] + [
            ask(wire, f"CONSUMER.INFO.{each.upper()}.shop")["config"] for each in LANGUAGES]


@test(servers=(3,))
def applications_start_and_change_nothing_after_each_action_of_an_operator(context):
    def start_again():
        for server in regions:
            until(lambda server=server: server.health("?js-settled=true")[0] == 200, server.health)
        before = configs(east)
        start(east, shop["access_key"], shop["secret_key"])
        start(west, "a", "a")
        assert configs(east) == before

    def set_on_all(*words):
        for name in ALL:
            as_operator(east, "bucket", "set", name, "--stream", *words, user="a")

    def grant(access):
        key(east, f"update shop {grants(access)}")

    regions = SuperCluster(types.SimpleNamespace(binary=context.binary, is_ours=True), {"east": 2, "west": 2}, jetstream=True)
    east, west = regions["east"][0], regions["west"][0]
    east.more += DECLARED
    with regions, applications() as start:
        until_level(east, 11)
        until(lambda: east.health()[0] == 200, east.health)
        shop = key(east, f"create shop {grants('rw')}")
        start(east, shop["access_key"], shop["secret_key"])

        grant("r")
        start_again()
        with east.wire() as wire:
            for each in LANGUAGES:
                ask(wire, f"CONSUMER.DELETE.{each.upper()}.shop")
        start(east, shop["access_key"], shop["secret_key"])
        assert {config["metadata"]["holdwater.key"] for config in configs(east)[len(ALL):]} == {"shop"}
        start(east, shop["access_key"], shop["secret_key"])
        grant("rw")
        start(east, shop["access_key"], shop["secret_key"])
        with east.wire() as wire:  # the Java client compares the metadata that it sees, and only the key sees no owner
            for each in LANGUAGES:
                config = ask(wire, f"CONSUMER.INFO.{each.upper()}.shop")["config"]
                config["metadata"]["holdwater.key"] = ""
                ask(wire, f"CONSUMER.CREATE.{each.upper()}.shop", {"stream_name": each.upper(), "config": config})

        as_operator(east, "replicate", "--replicas", "2")
        start_again()
        set_on_all("--keep-edits", "on")
        with east.wire() as wire:  # as nats stream edit does
            for name in OWN:
                ask(wire, f"STREAM.UPDATE.{name}", ask(wire, f"STREAM.INFO.{name}")["config"] | {"max_bytes": 1 << 20, "placement": {"cluster": "east"}})
        start_again()
        for server in regions:
            server.reload(more=server.more.replace("jetstream: enabled", 'jetstream { read_replicas: "east,west" }'))
        start_again()
        set_on_all("--authors", "on", "--evict", "on", "--sequence-jump", "off", "--read-replicas", "east,west")
        with east.wire() as wire:
            for name in ALL:
                ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: any(one["current"] for one in info.get("cluster", {}).get("read_replicas", [])))
        start_again()
        as_operator(east, "failover", "--from", "east", "--to", "west", "--force")
        start_again()
        set_on_all("--authors", "off", "--evict", "off", "--sequence-jump", "default", "--read-replicas", "none")
        start_again()
