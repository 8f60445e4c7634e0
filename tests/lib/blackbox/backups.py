"""Fills a store, backs it up into a folder, and compares what a restore brings back."""

import glob
import json
import os
import subprocess
import sys
import time

from lib import archive
from lib.paths import ROOT
from lib.runner import Skip
from lib.server import HANG_S, Server


def find(*names):
    for top in (ROOT, os.environ.get("HOLDWATER_DEPS", ""), os.path.dirname(os.path.dirname(sys.executable))):
        for name in names:
            if top and os.path.isfile(path := os.path.join(top, name)) and os.access(path, os.X_OK):
                return path
    raise Skip(f"no {names[0]}")


def genuine():
    return find(".deps/venv/bin/nats-server", "venv/bin/nats-server", "bin/nats-server")


def cli():
    return find(".deps/nats", "nats", "../nats", "../../.deps/nats")


def until(ask, seconds=HANG_S):
    end = time.monotonic() + seconds
    while not ask():
        assert time.monotonic() < end, "not in time"
        time.sleep(0.01)


def pull(wire, consumer, batch):
    inbox = wire.new_inbox()
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{consumer}", json.dumps({"batch": batch}), reply=inbox)
    return [wire.take(lambda op: getattr(op, "subject", "").startswith("s.")) for _ in range(batch)]


def fill(wire, **config):
    """Gaps at both ends and inside, headers, empty and large payloads, consumers with all that they can have."""
    created = wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "allow_msg_ttl": True, **config})
    assert "error" not in created, created
    for i in range(2000):
        wire.pub(f"s.{i % 7}", f"hello {i} " * (i % 30), headers={"A": f"b{i}"} if i % 3 == 0 else None)
    wire.flush()
    wire.request("s.big", os.urandom(300_000))
    wire.request("s.gone", "")
    for seq in (1, 2, 5, 100, 1999, 2002):
        wire.api("STREAM.MSG.DELETE.S", {"seq": seq})
    wire.api("CONSUMER.CREATE.S.D", {"stream_name": "S", "config": {"durable_name": "D", "ack_policy": "explicit", "ack_wait": 3600 * 10**9}})
    wire.api("CONSUMER.CREATE.S.E", {"stream_name": "S", "config": {"name": "E", "ack_policy": "none", "inactive_threshold": 3600 * 10**9}})
    wire.api("CONSUMER.CREATE.S.A", {"stream_name": "S", "config": {"durable_name": "A", "ack_policy": "all", "filter_subject": "s.3"}})
    for consumer in "DEA":
        for n, msg in enumerate(pull(wire, consumer, 20)):
            if consumer != "E" and n in (0, 1, 3, 7):
                wire.request(msg.reply, "+ACK")
            elif consumer == "D" and n == 5:
                wire.pub(msg.reply, "-NAK")
    pull(wire, "D", 1)


def view(wire):
    info = wire.api("STREAM.INFO.S", {"deleted_details": True})
    seen = {"config": info.get("config"), "state": info.get("state")}
    for consumer in "DEA":
        info = wire.api(f"CONSUMER.INFO.S.{consumer}")
        seen[consumer] = {key: info.get(key) for key in ("delivered", "ack_floor", "num_ack_pending", "num_redelivered", "num_pending", "config")}
        for key in ("delivered", "ack_floor"):
            (seen[consumer][key] or {}).pop("last_active", None)
    for seq in (3, 4, 5, 6, 7, 31, 150, 2001, 2002):
        seen[seq] = wire.api("STREAM.MSG.GET.S", {"seq": seq})
    return seen


def same(before, after, has_last_time=True):
    if not has_last_time:  # the original takes it from the last message that is there
        before["state"].pop("last_ts"), after["state"].pop("last_ts")
    for key in before:
        assert before[key] == after[key], (key, before[key], after[key])


def raise_first_seq(wire):
    """Three messages lie below the config's first_seq."""
    wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
    for _ in range(3):
        wire.request("s.a", "x")
    assert wire.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "first_seq": 100})["config"]["first_seq"] == 100


def span(wire, stream="S"):
    state = wire.api(f"STREAM.INFO.{stream}")["state"]
    return state["messages"], state["first_seq"], state["last_seq"]


def give_up(wire):
    """D has given up the first of two messages of an interest stream, and E has yet to get both."""
    wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "retention": "interest"})
    for name in "DE":
        wire.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * 10**9, "max_deliver": 2}})
    wire.request("s.a", "1"), wire.request("s.a", "2")
    for answer in ("-NAK", "-NAK", "+ACK"):
        wire.request(pull(wire, "D", 1)[0].reply, answer)
    until(lambda: wire.api("CONSUMER.INFO.S.D")["num_ack_pending"] == 0)


def is_given_up_kept(wire):
    for msg in pull(wire, "E", 2):
        wire.request(msg.reply, "+ACK")
    until(lambda: "error" in wire.api("STREAM.MSG.GET.S", {"seq": 2}))
    return span(wire) == (1, 1, 2)


def command(context, *words, code=0):
    done = subprocess.run([context.binary, *words, "--json"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=HANG_S)
    assert done.returncode == code, (words, done)
    return json.loads(done.stdout)


def store_of(server):
    return glob.glob(os.path.join(server.dir, "**", "SUPER.a"), recursive=True)[0].rsplit("/", 1)[0]


def serve(context, folder):
    """A server of a restored store: the directory is <store_dir>/jetstream."""
    return Server(context.binary, conf=f"jetstream {{ store_dir: \"{folder}\" }}\n", jetstream=False)


def back_up_and_delete(wire, stream="S"):
    """Returns what restores it through a wire."""
    response, whole, _ = archive.snapshot(wire, stream)
    wire.api(f"STREAM.DELETE.{stream}")

    def restore(to):
        answer = archive.restore(to, stream, whole, response["config"], response["state"])
        assert "error" not in answer, answer

    return restore
