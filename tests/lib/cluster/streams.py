"""Replicated streams, their copies, consumers and watchers."""

import base64
import contextlib
import subprocess
import tempfile
import threading

from lib.cluster.replicated import call
from lib.cluster.rig import ask, store
from lib.paths import ROOT
from lib.processes import Process
from lib.server import until

PROGRAMS = ROOT / "tests/cluster/watchers"


def delete(wire, name):
    ask(wire, f"STREAM.DELETE.{name}", wanted=lambda answer: answer.get("error", {}).get("code", 404) == 404)


def until_current(member, messages):
    until(lambda: member.get("/jsz")["messages"] == messages, f"{member.name} to catch up")


def add_consumer(wire, name):
    config = {"durable_name": "C", "ack_policy": "explicit"}
    ask(wire, f"CONSUMER.CREATE.{name}.C", {"stream_name": name, "config": config})


def make(wire, name, replicas=3, **config):
    ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas, **config})


def fill(wire, subject, first, end):
    for at in range(first, end):
        store(wire, subject, str(at))


def until_copied(wire, stream, count):
    """It has each of the messages once, in order."""
    info = ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info: info.get("state", {}).get("messages", 0) >= count)
    messages = [ask(wire, f"STREAM.MSG.GET.{stream}", {"seq": seq + 1}) for seq in range(info["state"]["last_seq"])]
    seen = [int(base64.b64decode(each["message"]["data"])) for each in messages]
    assert seen == list(range(count)), (stream, seen)


@contextlib.contextmanager
def running(words):
    """Yields the lines that the program has printed so far."""
    lines = []
    with tempfile.NamedTemporaryFile() as log, Process(words, log.name, stdout=subprocess.PIPE, text=True) as process:
        whole = (line.strip() for line in process.stdout if line.endswith("\n"))  # the kill may cut the last
        reader = threading.Thread(target=lines.extend, args=(whole,))
        reader.start()
        try:
            yield lines
        finally:
            process.kill()
            reader.join()


def hosts_of(wire, stream):
    consumers = call(wire, f"CONSUMER.LIST.{stream}")["consumers"]
    return {info["name"]: info["cluster"].get("leader") for info in consumers}
