"""Holdwater and a real Valkey get the same seeded random commands, and must reply with the same bytes.

ORACLE_SEEDS=100-400 tries those seeds instead of the usual ones, and ORACLE_SCORE_ROUNDS=100 more scores."""

import contextlib
import os
import random
import struct

from lib.resp.random_collections import LEX_KEY, CollectionCommands
from lib.resp.random_commands import FAR_MS, Commands
from lib.resp.valkey import Valkey
from lib.resp.wire import encode
from lib.wire import Closed
from run import test

# A seed has so many batches, by the number of servers.
BATCHES, COLLECTION_BATCHES = {1: 150, 3: 60}, {1: 150, 3: 40}
ATTEMPTS_MAX = 5
HOUR_MS = 3_600_000
MS_PER_UNIT = {"TTL": 1000, "PTTL": 1, "EXPIRETIME": 1000, "PEXPIRETIME": 1}
SIZES = [
    6,
    60,
    900,
]  # of the collections: in their keys, around the limit for that, and in trees of several levels
UNORDERED = {"KEYS", "HKEYS", "HVALS", "SMEMBERS", "SUNION", "SINTER", "SDIFF", "SPOP"}
PICKS = {"HRANDFIELD", "SRANDMEMBER", "ZRANDMEMBER"}
READ_WHOLE = {
    "string": ["GET"],
    "hash": ["HGETALL"],
    "list": ["LRANGE", 0, -1],
    "set": ["SMEMBERS"],
    "zset": ["ZRANGE", 0, -1, "WITHSCORES"],
    "stream": ["XRANGE", "-", "+"],
}


def end_of(data, at):
    """Where the reply ends that begins there."""
    end = data.index(b"\r\n", at) + 2
    kind = data[at : at + 1]
    size = int(data[at + 1 : end]) if kind in b"$*~%" else -1
    if kind == b"$" and size >= 0:
        return end + size + 2
    for _ in range(size * 2 if kind == b"%" else size):
        end = end_of(data, end)
    return end


def elements(array):
    at, found = array.index(b"\r\n") + 2, []
    while at < len(array):
        found.append(array[at : (at := end_of(array, at))])
    return found


def name_of(command):
    return command[0].upper()


def shape_of(reply):
    """It has the kinds and lengths of all parts, but not their text."""
    return [reply[:1], *map(shape_of, elements(reply))] if reply[:1] in b"*~%" else reply[:1]


def pairs_of(items):
    return sorted(zip(items[::2], items[1::2], strict=True))


def with_one_zero(reply):
    """Valkey keeps a score of -0 only in a large sorted set."""
    return reply.replace(b"$2\r\n-0\r\n", b"$1\r\n0\r\n").replace(b",-0\r\n", b",0\r\n")


def scanned(command, items):
    """ZSCAN of Valkey prints the scores of a large sorted set with more digits."""
    if command[0] == "SSCAN" or {"NOVALUES", "NOSCORES"} & set(command[3:]):
        return sorted(items)
    if command[0] == "HSCAN":
        return pairs_of(items)
    return [(member, float(score.split()[1])) for member, score in pairs_of(items)]


def agree(command, ours, theirs, queued=()):
    """What Redis leaves unordered or random may differ, and so may the clock and the size that MEMORY USAGE gives."""
    name = name_of(command)
    if name in PICKS and not theirs.startswith((b"-", b"$-")):
        return not ours.startswith(b"$-") and shape_of(ours) == shape_of(theirs)
    if name.startswith(("Z", "BZ")) and name != "ZSCAN":
        return with_one_zero(ours) == with_one_zero(theirs)
    if ours == theirs or ours[:1] != theirs[:1] or theirs.startswith((b"-", b":-", b"*-", b"$")):
        return ours == theirs
    if name == "EXEC":
        for triple in zip(queued, elements(ours), elements(theirs), strict=True):
            assert_agreement(*triple)
        return True
    if name == "SCAN":
        (our_cursor, ours), (their_cursor, theirs) = elements(ours), elements(theirs)
        return our_cursor == their_cursor and agree(["KEYS"], ours, theirs)
    if name in ("HSCAN", "SSCAN", "ZSCAN"):
        (our_cursor, ours), (their_cursor, theirs) = elements(ours), elements(theirs)
        return our_cursor == their_cursor and scanned(command, elements(ours)) == scanned(
            command, elements(theirs)
        )
    if name == "HGETALL":
        return pairs_of(elements(ours)) == pairs_of(elements(theirs))
    if name in UNORDERED:
        return sorted(elements(ours)) == sorted(elements(theirs))
    if name in MS_PER_UNIT:
        our_ms, their_ms = (int(reply[1:]) * MS_PER_UNIT[name] for reply in (ours, theirs))
        is_absolute = name.endswith("TIME") and their_ms >= FAR_MS
        return not is_absolute and our_ms > 0 and abs(our_ms - their_ms) < HOUR_MS
    return name == "MEMORY" and int(ours[1:]) >= 0


def assert_agreement(command, ours, theirs, queued=()):
    assert agree(command, ours, theirs, queued), (
        f"{command!r:.500}\nours:   {ours!r:.1000}\ntheirs: {theirs!r:.1000}"
    )


class Pair:
    """It has a connection to each of both servers."""

    def __init__(self, name, ours, theirs, history):
        self.name, self.ours, self.theirs = name, ours, theirs
        self.history, self.queued = history, []

    def compare(self, commands):
        data = b"".join(encode(*command) for command in commands)
        for client in self.ours, self.theirs:
            client.send_bytes(data)
        for command in commands:
            ours, theirs = self.ours.read_raw(), self.theirs.read_raw()
            self.history.append(f"{self.name} {command!r:.200} -> {theirs!r:.100}")
            assert_agreement(command, ours, theirs, self.queued)
            if theirs == b"+QUEUED\r\n":
                self.queued.append(command)
            elif name_of(command) in ("EXEC", "DISCARD"):
                self.queued = []

    def compare_key(self, key, rng):
        kind = self.theirs.call("TYPE", key)
        name, *rest = READ_WHOLE.get(kind, ["EXISTS"])
        self.compare([["TYPE", key], [name, key, *rest], ["PEXPIRETIME", key]])
        if kind in ("hash", "set", "zset"):
            self.check_walk(kind, key, rng.choice((1, 10, 50)))
            self.check_picks(kind, key, rng.choice((1, 2, 30, 400)))

    def check_walk(self, kind, key, count):
        """A scan in steps gives what one step gives, and each element once."""
        name, cursor, found = f"{kind[0]}SCAN", 0, []
        while cursor != b"0":
            cursor, page = self.ours.call(name, key, cursor, "COUNT", count)
            found += page
        assert [b"0", found] == self.ours.call(name, key, 0, "COUNT", 100_000)
        self.compare([[name.upper(), key, 0, "COUNT", 100_000]])

    def check_picks(self, kind, key, count):
        name, lookup = {
            "hash": ("HRANDFIELD", "HMGET"),
            "set": ("SRANDMEMBER", "SMISMEMBER"),
            "zset": ("ZRANDMEMBER", "ZMSCORE"),
        }[kind]
        distinct, repeated = self.ours.call(name, key, count), self.ours.call(name, key, -count)
        assert (
            len(set(distinct)) == len(distinct) == len(self.theirs.call(name, key, count))
            and len(repeated) == count
        )
        found = self.theirs.call(lookup, key, *distinct, *repeated, self.ours.call(name, key))
        assert (0 if kind == "set" else None) not in found
        if kind == "set":
            popped = self.ours.call("SPOP", key, count)
            assert self.theirs.call("SREM", key, *popped) == len(popped) == len(distinct)
            if (member := self.ours.call("SPOP", key)) is not None:
                assert self.theirs.call("SREM", key, member) == 1
            self.compare([["SMEMBERS", key]])


def compare_seed(servers, at, valkey, seed, make_commands, batches):
    rng, history = random.Random(seed), []
    commands = make_commands(rng, seed)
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
            for _ in range(batches):
                batch = commands.batch()
                rng.choice(pairs).compare(batch)
                # FLUSHDB leaves no markers, so a WATCH cannot tell which keys were created before it.
                if batch[0] != ["MULTI"] and "FLUSHDB" in map(name_of, batch):
                    for pair in pairs:
                        pair.compare([["UNWATCH"]])
            for pair in pairs:
                pair.compare([["KEYS", "*"]])
                for key in [*commands.keys, LEX_KEY]:
                    pair.compare_key(key, rng)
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


def compare_seeds(context, usual_seeds, make_commands, batches):
    first, last = map(int, os.environ.get("ORACLE_SEEDS", usual_seeds).split("-"))
    with context.start() as servers, Valkey() as valkey:
        for seed in range(first, last + 1):
            for attempt in range(1, ATTEMPTS_MAX + 1):
                try:
                    with servers.client() as client:
                        client.ok("SET", "creates the bucket", "")
                    compare_seed(
                        servers,
                        servers.leader() + 1,
                        valkey,
                        seed,
                        make_commands,
                        batches[len(servers)],
                    )
                    break
                except Closed:
                    # On a busy machine a cluster can be without a leader for long, which closes connections.
                    if len(servers) == 1 or attempt == ATTEMPTS_MAX:
                        raise
                    print(f"seed {seed} runs again, as a connection was closed")


@test()
def random_commands_get_the_replies_of_Valkey(context):
    compare_seeds(context, "1-6", lambda rng, _seed: Commands(rng), BATCHES)


@test()
def random_commands_for_collections_get_the_replies_of_Valkey(context):
    compare_seeds(
        context,
        "1-3",
        lambda rng, seed: CollectionCommands(rng, SIZES[seed % len(SIZES)]),
        COLLECTION_BATCHES,
    )


@test(servers=(1,))
def scores_are_printed_as_by_Valkey(context):
    rng = random.Random(1)
    rounds = int(os.environ.get("ORACLE_SCORE_ROUNDS", 1))
    with (
        context.start() as servers,
        Valkey() as valkey,
        servers.client() as ours,
        valkey.resp() as theirs,
    ):
        for _ in range(rounds):
            scores = [struct.unpack("d", rng.randbytes(8))[0] for _ in range(3000)]
            scores += [
                round(rng.uniform(-1, 1), rng.randint(1, 17)) * 10.0 ** rng.randint(-9, 25)
                for _ in range(3000)
            ]
            scores += [2.0**power for power in range(-1074, 1024)] + [
                f"1e{power}" for power in range(-323, 309)
            ]
            pairs = [
                word
                for number, score in enumerate(scores)
                if str(score) != "nan"
                for word in (score, number)
            ]
            for client in ours, theirs:
                client.pipeline([["DEL", "scores"], ["ZADD", "scores", *pairs]])
            replies = [
                client.call("ZRANGE", "scores", 0, -1, "WITHSCORES") for client in (ours, theirs)
            ]
            assert [
                pair
                for pair in zip(*replies, strict=True)
                if pair[0] != pair[1] and pair != (b"0", b"-0")
            ] == []


@test(servers=(1,))
def a_small_hash_keeps_its_order_and_commands_name_their_keys_as_in_Valkey(context):
    movable = [["ZUNIONSTORE", "d", 2, "a", "b", "WEIGHTS", 1, 2], ["ZINTER", 1, "a"], ["BLMPOP", 0, 2, "a", "b", "LEFT"],
               ["XREAD", "COUNT", 1, "STREAMS", "a", "b", 0, 0], ["BLPOP", "a", "b", 0], ["ZRANGESTORE", "d", "a", 0, 1],
               ["EVAL", "return 1", 2, "a", "b", "c"], ["EVALSHA_RO", "0" * 40, 1, "a"]]  # fmt: skip
    commands = [
        ["HSET", "h", "z", 1, "a", 2, "m", 3],
        ["HDEL", "h", "a"],
        ["HSET", "h", "a", 4, "z", 5],
        ["HGETALL", "h"],
    ]
    commands += [["COMMAND", "GETKEYS", *words] for words in movable]
    with (
        context.start() as servers,
        Valkey() as valkey,
        servers.client() as ours,
        valkey.resp() as theirs,
    ):
        assert ours.pipeline(commands) == theirs.pipeline(commands)
