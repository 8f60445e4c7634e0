"""Clients that record what they ask and are told, and Porcupine's verdict on that.

All clients work on one pair of keys at a time. Each pair has a history of its own, which stays short enough to check."""

import contextlib
import itertools
import json
import random
import subprocess
import threading
import time

from lib.paths import ROOT
from lib.resp.history_commands import READS, KeyPair, padded, unpadded
from lib.resp.wire import encode
from lib.server import HANG_S, until
from lib.wire import Closed

BUCKET = "redis0"
OPERATIONS_PER_PAIR = 150
UNKNOWN_PER_PAIR = 3  # Each unknown outcome can double the checker's work.
PUT_WAIT_S = 5
THINK_S, RECONNECT_S = 0.004, 0.05  # They only save CPU.
OK = "+OK\r\n"


class Workers:
    """Each thread calls its step again and again, until the block ends. An exception in one fails the test."""

    def __init__(self):
        self.threads, self.errors, self.is_over = [], [], False

    def spawn(self, work):
        def guarded():
            try:
                work()
            except Exception as error:
                self.errors.append(error)

        self.threads.append(thread := threading.Thread(target=guarded, daemon=True))
        thread.start()
        return thread

    def repeat(self, connect, step):
        """step gets a connection, which is replaced once it has closed."""

        def work():
            while not self.is_over:
                with contextlib.suppress(Closed, ConnectionError), connect() as connection:
                    while not self.is_over:
                        step(connection)
                time.sleep(RECONNECT_S)

        self.spawn(work)

    def until(self, condition, what):
        until(lambda: self.errors or condition(), what)
        if self.errors:
            raise self.errors[0]

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.is_over = True
        if not kind:
            self.until(
                lambda: not any(thread.is_alive() for thread in self.threads), "the last replies"
            )


def log_in(servers, at):
    """On a busy machine, a server can end a login for being late."""
    try:
        return servers.client(at)
    except AssertionError as error:
        raise Closed from error


def talk(connection, commands, after_send=lambda: None):
    """This sends all commands in one write, and returns the text of the last reply. The others belong to a MULTI."""
    connection.send_bytes(b"".join(encode(*words) for words in commands))
    after_send()
    *queued, reply = (connection.read_raw().decode() for _ in commands)
    assert queued == [OK, *["+QUEUED\r\n"] * len(commands)][: len(queued)], queued
    return reply


def put(wire, commands):
    """After anything but an acknowledgement, the put may or may not be stored."""
    [(_, key, value)] = commands
    answer = wire.request(f"$KV.{BUCKET}.{key}", value, timeout=PUT_WAIT_S)
    if not (answer and answer.data and "error" not in json.loads(answer.data)):
        raise Closed
    return OK


class Recorder:
    def __init__(self, servers, seed):
        self.servers, self.seed = servers, seed
        self.histories, self.lock = [[]], threading.Lock()
        self.unknown = 0  # of the last history
        self.answered_writes = [0] * len(servers)
        self.clients = itertools.count(1)

    def current_pair(self):
        with self.lock:
            if len(self.histories[-1]) >= OPERATIONS_PER_PAIR or self.unknown >= UNKNOWN_PER_PAIR:
                self.histories.append([])
                self.unknown = 0
            return len(self.histories) - 1

    def record(self, pair, op, send):
        """op has at least its client, server and commands. It keeps no reply if the connection closes."""
        commands = op["commands"]
        writes = any(words[0] not in READS for words in commands)
        op["call"] = time.monotonic_ns()
        try:
            op["reply"] = unpadded(
                send(padded([["MULTI"], *commands, ["EXEC"]] if op.get("multi") else commands))
            )
            op["return"] = time.monotonic_ns()
        finally:
            with self.lock:
                if "reply" in op or writes:
                    self.histories[pair].append(op)
                self.unknown += writes and "reply" not in op and pair == len(self.histories) - 1
                self.answered_writes[op["server"]] += (
                    writes and "reply" in op and commands[0][0] != "PUT"
                )

    def start_client(self, workers, at, connect, exchange, operate):
        client = next(self.clients)
        chance = random.Random(f"{self.seed} {client}")

        def step(connection):
            time.sleep(chance.expovariate(1 / THINK_S))
            pair = self.current_pair()
            for op in operate(KeyPair(pair), chance):
                self.record(
                    pair,
                    op | {"client": client, "server": at},
                    lambda commands: exchange(connection, commands),
                )

        workers.repeat(connect, step)

    def start(self, workers, relay=talk):
        """Each server gets two clients of Redis, and one of NATS. relay stands between the former and their server."""
        for at in range(len(self.servers)):
            for _ in range(2):
                self.start_client(
                    workers,
                    at,
                    lambda at=at: log_in(self.servers, at),
                    relay,
                    KeyPair.redis_operations,
                )
            self.start_client(
                workers, at, lambda at=at: self.servers.wire(at), put, KeyPair.nats_operations
            )

    def read_pair(self, pair, at, connection, after_send=lambda: None):
        op = {
            "client": 0,
            "server": at,
            "commands": [KeyPair(pair).read(key) for key in KeyPair(pair).keys],
            "multi": True,
        }
        self.record(pair, op, lambda commands: talk(connection, commands, after_send))

    def read_all(self):
        """The last writes of each history must be seen too, so this reads each pair through some server."""
        left = list(range(len(self.histories)))

        def read_rest():
            at = len(left) % len(self.servers)
            with (
                contextlib.suppress(Closed, ConnectionError),
                log_in(self.servers, at) as connection,
            ):
                while left:
                    self.read_pair(left[-1], at, connection)
                    left.pop()
            return not left

        until(read_rest, "the last values")

    def verdicts(self):
        """Each history gets Ok, Illegal, or Unknown if the checker has run out of time."""
        words = ["go", "run", ".", "-timeout", f"{HANG_S}s"]
        done = subprocess.run(
            words,
            cwd=ROOT / "tests/redis/linearizable",
            input=json.dumps(self.histories),
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def assert_linearizable(self):
        for verdict, history in zip(self.verdicts(), self.histories, strict=True):
            lines = (json.dumps(op) for op in sorted(history, key=lambda op: op["call"]))
            assert verdict == "Ok", (
                f"seed {self.seed} has a history that is {verdict}:\n" + "\n".join(lines)
            )
        ops = list(itertools.chain(*self.histories))
        print(
            f"seed {self.seed}: {len(ops)} operations, {sum('reply' not in op for op in ops)} with an unknown outcome"
        )
