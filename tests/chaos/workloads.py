"""Clients that work at a light pace through whatever happens, and keep what they were told.

Each workload has a stream, step(wire, client) for one operation, and check(messages), which gets
{sequence: (subject, payload)} of the stream when all is over."""

import base64
import itertools
import json
import random
import subprocess
import threading
import time
import traceback
from pathlib import Path

from lib.wire import Closed

ANSWER_S = 0.7  # then a client gives up, and the outcome is unknown
WRONG_SEQUENCE, NOT_FOUND = 10071, 10037
numbers = itertools.count(1)


def call(wire, subject, data="", headers=None):
    """The answer's JSON; {} when there is none."""
    answer = wire.request(subject, data, headers, timeout=ANSWER_S)
    return json.loads(answer.data) if answer and answer.data else {}


def error_of(answer):
    return answer.get("error", {}).get("err_code")


def header(message, name):
    return message.headers.split(f"\r\n{name}: ")[1].split("\r\n")[0]


class Ledger:
    """Publishes, repeated under their id until acknowledged, and deletes of single messages."""

    config = {"name": "LEDGER", "subjects": ["ledger"], "duplicate_window": 10**14}

    def __init__(self):
        self.acknowledged, self.times, self.unsent = [], [], {}
        self.doomed, self.deleted = set(), set()

    def step(self, wire, client):
        if self.acknowledged and random.random() < 0.1:
            seq = random.choice(self.acknowledged)[0]
            self.doomed.add(seq)
            if call(wire, "$JS.API.STREAM.MSG.DELETE.LEDGER", json.dumps({"seq": seq, "no_erase": True})).get("success"):
                self.deleted.add(seq)
            return
        name, payload = self.unsent.setdefault(client, (n := next(numbers), f"{n} " * random.choice((1, 9, 900))))
        if seq := call(wire, "ledger", payload, {"Nats-Msg-Id": name}).get("seq"):
            del self.unsent[client]
            self.acknowledged.append((seq, payload))
            self.times.append(time.monotonic())

    def check(self, messages):
        assert len(dict(self.acknowledged)) == len(self.acknowledged), "two contents at one sequence"
        assert len(set(messages.values())) == len(messages), "a message is stored twice"
        assert not (back := self.deleted & set(messages)), f"deleted, and there again: {back}"
        for seq, payload in self.acknowledged:
            if seq in messages or seq not in self.doomed:
                assert messages.get(seq) == ("ledger", payload), f"acknowledged message {seq} is lost or changed"


class Queue:
    """Jobs in a work queue: each is delivered or still there, and none returns once it is done."""

    config = {"name": "QUEUE", "subjects": ["queue"], "retention": "workqueue"}
    consumer = {"durable_name": "worker", "ack_policy": "explicit", "ack_wait": 10**9}

    def __init__(self):
        self.acknowledged, self.delivered, self.done = [], set(), set()

    def step(self, wire, client):
        if random.random() < 0.45:
            if call(wire, "queue", job := str(next(numbers))).get("seq"):
                self.acknowledged.append(job)
            return
        sid = wire.sub(inbox := f"pull.{next(numbers)}")
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.QUEUE.worker", '{"batch":1,"no_wait":true}', inbox)
        message = wire.take(lambda op: getattr(op, "sid", None) == sid, ANSWER_S)
        wire.send(f"UNSUB {sid}\r\n")
        if not message or not message.data:
            return
        self.delivered.add(job := message.data.decode())
        confirmation = wire.request(message.reply, "+ACK", timeout=ANSWER_S)
        if confirmation and not confirmation.headers:
            self.done.add(job)

    def check(self, messages):
        left = {payload for _, payload in messages.values()}
        assert not (lost := set(self.acknowledged) - self.delivered - left), f"jobs are lost: {lost}"
        assert not (back := left & self.done), f"jobs that were done are there again: {back}"


class Bucket:
    """Puts, compare-and-swaps and linearizable gets of one key after the other."""

    config = {"name": "KV_B", "subjects": ["$KV.B.>"]}
    OPERATIONS_PER_KEY = 100

    def __init__(self):
        self.acknowledged, self.history, self.known = [], [], {}

    def step(self, wire, client):
        key = f"$KV.B.{len(self.history) // self.OPERATIONS_PER_KEY}"
        op = {"kind": random.choice(("get", "get", "put", "swap")), "key": key, "call": time.monotonic_ns()}
        self.history.append(op)
        if op["kind"] == "get":
            seen = random.choice((self.get, self.get_directly))(wire, key)
        else:
            seen = self.write(wire, op, *self.known.get((client, key), (0, "")))
        if seen:
            self.known[client, key] = seen
            op.update({"value": seen[1], "return": time.monotonic_ns()})

    @staticmethod
    def get(wire, key):
        answer = call(wire, "$JS.API.STREAM.MSG.GET.KV_B", json.dumps({"last_by_subj": key}))
        if "message" in answer:
            return answer["message"]["seq"], base64.b64decode(answer["message"]["data"]).decode()
        return (0, "") if error_of(answer) == NOT_FOUND else None

    @staticmethod
    def get_directly(wire, key):
        answer = wire.request(f"$JS.API.DIRECT.GET.KV_B.{key}", "", {"HW-Linearizable": 1}, timeout=ANSWER_S)
        if answer and answer.data:
            return int(header(answer, "Nats-Sequence")), answer.data.decode()
        return (0, "") if answer and answer.headers.startswith("NATS/1.0 404") else None

    def write(self, wire, op, revision, expected):
        op.update(value=str(next(numbers)), expected=expected)
        headers = {"Nats-Expected-Last-Subject-Sequence": revision} if op["kind"] == "swap" else None
        answer = call(wire, op["key"], op["value"], headers)
        if error_of(answer) == WRONG_SEQUENCE:
            op.update({"kind": "refused", "return": time.monotonic_ns()})
        if not answer.get("seq"):
            return None
        self.acknowledged.append((answer["seq"], (op["key"], op["value"])))
        return answer["seq"], op["value"]

    def check(self, messages):
        """The bucket keeps all revisions, so they tell which writes without an answer were done."""
        for seq, message in self.acknowledged:
            assert messages.get(seq) == message, f"acknowledged revision {seq} is lost or changed"
        stored = {value for _, value in messages.values()}
        assert not [op for op in self.history if op["kind"] == "refused" and op["value"] in stored]
        history = [{"return": 1 << 62, **op} for op in self.history if "return" in op or op.get("value") in stored]
        stale = [  # the checker must find this one
            {"kind": "put", "key": "stale", "value": "1", "call": 1, "return": 2},
            {"kind": "get", "key": "stale", "value": "", "call": 3, "return": 4},
        ]
        checker = subprocess.run(
            ["go", "run", "."],
            cwd=Path(__file__).with_name("linearizable"),
            input=json.dumps(history + stale),
            capture_output=True,
            text=True,
        )
        keys = set(checker.stdout.split())
        assert "stale" in keys, checker.stderr
        assert len(keys) == 1, "not linearizable:\n" + "\n".join(str(op) for op in history if op["key"] == min(keys))


class Clients:
    """One for each workload and server. It stays there, also when that is on the wrong side."""

    def __init__(self, nodes, workloads, pause_s):
        self.is_over, self.errors, self.pause_s = threading.Event(), [], pause_s
        pairs = itertools.product(nodes, workloads)
        self.threads = [threading.Thread(target=self.work, args=pair, daemon=True) for pair in pairs]
        for thread in self.threads:
            thread.start()

    def work(self, node, workload):
        while not self.is_over.wait(0.1):
            try:
                with node.wire() as wire:
                    while not self.is_over.wait(random.uniform(0, 2 * self.pause_s)):
                        workload.step(wire, node.name)
                        wire.pending.clear()
            except (OSError, Closed):  # its server is down
                pass
            except Exception:
                self.errors.append(traceback.format_exc())
                return

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        assert not self.errors, self.errors[0]
