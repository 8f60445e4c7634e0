"""What tests of changing replicas share: streams with known messages, and waiting for their peers."""

import base64
import contextlib
import shutil
import subprocess
import threading

from lib.cluster.rig import SYSTEM, ask, store
from lib.server import HANG_S, until


def configure(wire, verb, name, replicas, tags=(), **more):
    """verb: CREATE or UPDATE. The stream's subject is its name."""
    config = {"name": name, "num_replicas": replicas, **more}
    if tags:
        config["placement"] = {"tags": list(tags)}
    return ask(wire, f"STREAM.{verb}.{name}", config)


def create_filled(wire, name, replicas, tags=(), **more):
    """Returns its messages."""
    configure(wire, "CREATE", name, replicas, tags, **more)
    messages = [f"first {i}" for i in range(10)]
    for data in messages:
        store(wire, name, data)
    return messages


def peers_of(info):
    """Sorted; None while the replicas change, or one is behind."""
    cluster = info.get("cluster", {})
    others = cluster.get("replicas", [])
    if "desired" in cluster or "leader" not in cluster or not all(p["current"] for p in others):
        return None
    return sorted([cluster["leader"]] + [peer["name"] for peer in others])


def until_on(wire, name, wanted):
    """wanted: the names of the stream's servers in one string, or their number. Returns the names."""

    def is_there(info):
        peers = peers_of(info) or []
        return wanted in (len(peers), " ".join(peers))

    return peers_of(ask(wire, f"STREAM.INFO.{name}", wanted=is_there))


def messages_of(wire, name):
    last = ask(wire, f"STREAM.INFO.{name}")["state"]["last_seq"]
    answers = (ask(wire, f"STREAM.MSG.GET.{name}", {"seq": seq}) for seq in range(1, last + 1))
    return [base64.b64decode(answer["message"]["data"]).decode() for answer in answers]


def lead_from(wire, name, server):
    def leads():
        wire.api(f"STREAM.LEADER.STEPDOWN.{name}", {"placement": {"preferred": server}}, timeout=2)
        return ask(wire, f"STREAM.INFO.{name}")["cluster"].get("leader") == server

    until(leads, f"{server} leads {name}")


def lead_catalog_from(member):
    def leads():
        with member.wire(**SYSTEM) as wire:
            wire.api("META.LEADER.STEPDOWN", {"placement": {"preferred": member.name}}, timeout=2)
        return member.get("/jsz")["meta_cluster"].get("leader") == member.name

    until(leads, f"{member.name} leads the catalog")


def error_of(wire, subject, body=None):
    return wire.api(subject, body)["error"]["err_code"]


def administer(member, subject, body=None):
    with member.wire(**SYSTEM) as wire:
        return ask(wire, subject, body)


def as_operator(server, command, *words, code=0, user="sys"):
    """Runs a command of holdwater against the server, and returns all that it prints."""
    url = f"nats://{user}:{user}@127.0.0.1:{server.port}"
    end = subprocess.run([server.binary, command, "--server", url, *words], capture_output=True, text=True, timeout=HANG_S)
    assert end.returncode == code, end
    return end.stdout + end.stderr


def until_meta(member, size, quorum):
    def meta():
        return member.get("/jsz").get("meta_cluster", {})

    def is_so():
        now = meta()
        return "leader" in now and (now["cluster_size"], now["quorum_needed"]) == (size, quorum)

    until(is_so, meta)


def wipe(member):
    member.kill()
    shutil.rmtree(f"{member.dir}/store")


@contextlib.contextmanager
def writing(member, name, messages):
    """Publishes meanwhile, and appends to messages what was acknowledged."""
    stop, failures = threading.Event(), []

    def write():
        try:
            with member.wire() as wire:
                while not stop.wait(0.02):
                    data = f"more {len(messages)}"
                    assert store(wire, name, data)["seq"] == len(messages) + 1
                    messages.append(data)
        except Exception as failure:
            failures.append(failure)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    assert not failures, failures
