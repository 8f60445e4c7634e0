"""Holdwater and a real Valkey get the same seeded random commands, and must reply with the same bytes.

ORACLE_SEEDS=100-400 tries those seeds instead of the usual ones."""

import contextlib
import os
import random

from lib.resp.random_commands import FAR_MS, Commands
from lib.resp.valkey import Valkey
from lib.resp.wire import encode
from lib.wire import Closed
from run import test

BATCHES = {1: 150, 3: 60}  # for each seed, by the number of servers
ATTEMPTS_MAX = 5
HOUR_MS = 3_600_000
MS_PER_UNIT = {"TTL": 1000, "PTTL": 1, "EXPIRETIME": 1000, "PEXPIRETIME": 1}


def end_of(data, at):
    """Where the reply ends that begins there."""
    end = data.index(b"\r\n", at) + 2
    kind = data[at : at + 1]
    size = int(data[at + 1 : end]) if kind in b"$*" else -1
    if kind == b"$" and size >= 0:
        return end + size + 2
    for _ in range(size):
        end = end_of(data, end)
    return end


def elements(array):
    at, found = array.index(b"\r\n") + 2, []
    while at < len(array):
        found.append(array[at : (at := end_of(array, at))])
    return found


def name_of(command):
    return command[0].upper()


def agree(command, ours, theirs, queued=()):
    """The order of keys and the clock may differ, and so may the size that MEMORY USAGE gives."""
    name = name_of(command)
    if ours == theirs or ours[:1] != theirs[:1] or theirs.startswith((b"-", b":-", b"*-", b"$")):
        return ours == theirs
    if name == "EXEC":
        pairs = zip(queued, elements(ours), elements(theirs), strict=False)
        return len(elements(ours)) == len(queued) and all(agree(*pair) for pair in pairs)
    if name == "SCAN":
        (our_cursor, ours), (their_cursor, theirs) = elements(ours), elements(theirs)
        return our_cursor == their_cursor and agree(["KEYS"], ours, theirs)
    if name == "KEYS":
        return sorted(elements(ours)) == sorted(elements(theirs))
    if name in MS_PER_UNIT:
        our_ms, their_ms = (int(reply[1:]) * MS_PER_UNIT[name] for reply in (ours, theirs))
        is_absolute = name.endswith("TIME") and their_ms >= FAR_MS
        return not is_absolute and our_ms > 0 and abs(our_ms - their_ms) < HOUR_MS
    return name == "MEMORY" and int(ours[1:]) >= 0


class Pair:
    """It has a connection to each of both servers."""

    def __init__(self, name, ours, theirs, history):
        self.name, self.ours, self.theirs = name, ours, theirs
        self.history, self.queued = history, []

    def compare(self, commands):
        for client in self.ours, self.theirs:
            client.send_bytes(b"".join(encode(*command) for command in commands))
        for command in commands:
            ours, theirs = self.ours.read_raw(), self.theirs.read_raw()
            self.history.append(f"{self.name} {command!r:.200} -> {theirs!r:.100}")
            assert agree(command, ours, theirs, self.queued), (command, ours, theirs)
            if theirs == b"+QUEUED\r\n":
                self.queued.append(command)
            elif name_of(command) in ("EXEC", "DISCARD"):
                self.queued = []


def compare_seed(servers, at, valkey, seed):
    rng, history = random.Random(seed), []
    commands = Commands(rng)
    with contextlib.ExitStack() as stack:
        pairs = [
            Pair(
                f"RESP{protocol}",
                stack.enter_context(servers.client(at, protocol=protocol)),
                stack.enter_context(valkey.resp(protocol=protocol)),
                history,
            )
            for protocol in (2, 3)
        ]
        try:
            pairs[0].compare([["FLUSHDB"]])
            for _ in range(BATCHES[len(servers)]):
                batch = commands.batch()
                rng.choice(pairs).compare(batch)
                # FLUSHDB leaves no markers, so a WATCH misses a key that was created and flushed since.
                if batch[0] != ["MULTI"] and "FLUSHDB" in map(name_of, batch):
                    for pair in pairs:
                        pair.compare([["UNWATCH"]])
            for pair in pairs:
                pair.compare(
                    [
                        ["KEYS", "*"],
                        *([name, key] for key in commands.keys for name in ("GET", "PEXPIRETIME")),
                    ]
                )
        except AssertionError as error:
            error.add_note("\n".join([f"seed {seed}, after:", *history[-40:]]))
            raise


@test(servers=(1,))
def patterns_with_very_many_stars_match_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey:
        with servers.client() as ours, valkey.resp() as theirs:
            patterns = ["*?" * 1000, "**?" * 1000 + "*", "*?" * 1001, "*" * 5000 + "a"]
            commands = [["SET", "a" * 1500, 1], *(["KEYS", pattern] for pattern in patterns)]
            Pair("RESP2", ours, theirs, []).compare(commands)


@test()
def random_commands_get_the_replies_of_Valkey(context):
    first, last = map(int, os.environ.get("ORACLE_SEEDS", "1-6").split("-"))
    with context.start() as servers, Valkey() as valkey:
        for seed in range(first, last + 1):
            for attempt in range(1, ATTEMPTS_MAX + 1):
                try:
                    with servers.client() as client:
                        client.ok("SET", "creates the bucket", "")
                    compare_seed(servers, servers.leader() + 1, valkey, seed)
                    break
                except Closed:
                    # On a busy machine a cluster can be without a leader for long, which closes connections.
                    if len(servers) == 1 or attempt == ATTEMPTS_MAX:
                        raise
                    print(f"seed {seed} runs again, as a connection was closed")
