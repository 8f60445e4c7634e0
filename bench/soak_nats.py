"""The NATS clients of the soak: overwrites of a large bucket, the recipes, and watched flags."""

import json
import random
import sys
import time
from collections.abc import Iterator
from threading import Lock

from harness import ROOT, Wire, ask
from lib.wire import Closed, Msg  # type: ignore[import-not-found]
from little_memory import HOSTS, RECIPES
from soak_cluster import Cluster
from soak_record import TIMEOUT_S, Record, Refused

OVERWRITES, OVERWRITE_PAUSE_S = 100, 0.1
# The bucket keeps each put for at least 500 s, so a watcher may skip none.
FLAGS, FLAG_HISTORY, FLAG_PAUSE_S = 2000, 5, 0.05
HEARTBEAT_S = 2
ERRORS = (OSError, Closed, Refused)


def overwrite(cluster: Cluster, record: Record) -> str:
    rand = random.Random(1)

    def batches() -> Iterator[list[int]]:
        while not record.stop.wait(OVERWRITE_PAUSE_S):
            began, repeats = time.monotonic(), cluster.repeats
            yield rand.sample(range(cluster.options.keys), OVERWRITES)
            for _ in range(cluster.repeats - repeats):
                record.error("overwrite", began, "a batch was not acknowledged")
            record.took("overwrite", began)

    cluster.repeats, cluster.longest_s = 0, 0.0
    return cluster.put_all(batches())


def run_recipes(cluster: Cluster, record: Record, all_up: Lock) -> str:
    """The recipes must pass through restarts. They pause for faults, which hold all_up."""
    urls = ",".join(f"tls://{host}:{cluster.ports['']}" for host in HOSTS)
    words = [f"NATS_URL={urls}", "NATS_USER=app", f"NATS_PASSWORD={cluster.password}"]
    count = 0
    while not record.stop.wait(1):
        recipe = ROOT / f"examples/python/{RECIPES[count % len(RECIPES)]}.py"
        with all_up:
            done = cluster.as_operator(*words, sys.executable, recipe)
        if done.returncode:
            record.complain(f"{recipe.name}:\n{done.stdout}{done.stderr}")
        count += 1
    return f"{count} runs of recipes"


def request(wire: Wire, subject: str, body: str) -> dict[str, int]:
    reply = wire.request(subject, body, timeout=TIMEOUT_S)
    answer: dict[str, int] = json.loads(reply.data) if reply and reply.data else {}
    if not answer or "error" in answer:
        raise Refused(reply)
    return answer


class Watcher:
    """An ordered consumer that stays with one server, and resumes where it was."""

    def __init__(self, cluster: Cluster, record: Record, host: str):
        self.cluster, self.record, self.host = cluster, record, host
        self.values: dict[int, int] = {}
        self.revision, self.heard = 0, 0.0
        self.is_wanted = True

    def subscribe(self) -> Wire:
        wire = self.cluster.connect(self.host)
        inbox = f"watch.{time.monotonic_ns()}"
        config = {
            "deliver_subject": inbox,
            "deliver_policy": "by_start_sequence",
            "opt_start_seq": self.revision + 1,
            "ack_policy": "none",
            "max_deliver": 1,
            "mem_storage": True,
            "num_replicas": 1,
            "idle_heartbeat": HEARTBEAT_S * 10**9,
        }
        try:
            wire.sub(inbox)
            body = json.dumps({"stream_name": "KV_flags", "config": config})
            request(wire, "$JS.API.CONSUMER.CREATE.KV_flags", body)
        except ERRORS:
            wire.close()
            raise
        return wire

    def follow(self, wire: Wire) -> None:
        delivered = 0
        while self.is_wanted:
            self.heard = time.monotonic()
            message = wire.take(lambda op: isinstance(op, Msg), TIMEOUT_S)
            if not message or message.headers and not message.headers.startswith("NATS/1.0 100"):
                raise Refused(message or "no heartbeat")
            if message.headers:
                continue
            revision, delivery = map(int, message.reply.split(".")[-4:-2])
            if delivery <= delivered:  # A watcher that moves after a crash may get repeats.
                continue
            if delivery != delivered + 1:
                raise Refused(f"delivery {delivery} follows {delivered}")
            if revision != self.revision + 1:
                self.record.complain(f"{self.host}: revision {revision} follows {self.revision}")
            self.values[revision] = int(message.data)
            delivered, self.revision = delivery, revision

    def run(self) -> str:
        while self.is_wanted:
            with self.record.insist("watch", self.subscribe, ERRORS) as wire:
                try:
                    self.follow(wire)
                except ERRORS as error:
                    self.record.error("watch", self.heard, error)
        return f"{self.revision} revisions watched on {self.host}"


class Flags:
    """One client puts numbers, and each server's watcher must see all that are acknowledged."""

    def __init__(self, cluster: Cluster, record: Record):
        self.cluster, self.record = cluster, record
        self.watchers = [Watcher(cluster, record, host) for host in HOSTS]
        self.acknowledged: list[tuple[int, int]] = []
        self.wire: Wire | None = None
        self.connections = 0
        config = {"name": "KV_flags", "subjects": ["$KV.flags.>"], "num_replicas": 3}
        with cluster.wire() as wire:
            ask(wire, "STREAM.CREATE.KV_flags", config | {"max_msgs_per_subject": FLAG_HISTORY})

    def put(self) -> int:
        if not self.wire:
            self.connections += 1
            self.wire = self.cluster.connect(HOSTS[self.connections % len(HOSTS)])
        number = len(self.acknowledged)
        try:
            return request(self.wire, f"$KV.flags.{number % FLAGS}", str(number))["seq"]
        except ERRORS:
            self.wire.close()
            self.wire = None
            raise

    def run(self) -> str:
        while not self.record.stop.wait(FLAG_PAUSE_S):
            revision = self.record.insist("put", self.put, ERRORS)
            self.acknowledged.append((revision, len(self.acknowledged)))
        self.audit()
        for watcher in self.watchers:
            watcher.is_wanted = False
        return f"{len(self.acknowledged)} puts of flags"

    def audit(self) -> None:
        puts = self.acknowledged[:]
        last = max(revision for revision, _ in puts)
        self.record.recovers(lambda: all(watcher.revision >= last for watcher in self.watchers))
        for watcher in self.watchers:
            if missed := [at for at, number in puts if watcher.values.get(at) != number]:
                self.record.complain(f"{watcher.host}: the watcher lacks revisions {missed[:10]}")
