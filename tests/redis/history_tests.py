"""Real servers are killed, frozen and cut off while clients work, and Porcupine judges what the clients saw.

HISTORY_SEEDS="3 4 5" chooses other seeds, HISTORY_ROUNDS=5 repeats the faults, and HISTORY_KILLS=10 times more failovers."""

import collections
import contextlib
import functools
import itertools
import os
import random
import signal
import statistics
import threading
import time

from lib.cluster.rig import ask
from lib.resp.histories import BUCKET, Recorder, Workers, log_in, talk
from lib.resp.history_commands import READS, KeyPair
from lib.resp.waiter_line import WaiterLine
from lib.s3.deployments import LEADER_WAIT_S
from lib.s3.failover import with_stalls
from lib.server import until
from lib.wire import Closed
from run import test

SEEDS = os.environ.get("HISTORY_SEEDS", "1").split()
ROUNDS, KILLS = int(os.environ.get("HISTORY_ROUNDS", 1)), int(os.environ.get("HISTORY_KILLS", 2))
WRITES = 60  # So many are answered before a fault, and while it lasts.


def create_bucket(servers):
    """Its markers outlast the test, so only a write can fail a WATCH."""
    config = {
        "name": f"KV_{BUCKET}",
        "subjects": [f"$KV.{BUCKET}.>"],
        "num_replicas": len(servers),
        "max_msgs_per_subject": 1,
    }
    config |= {
        "discard": "new",
        "allow_direct": True,
        "allow_rollup_hdrs": True,
        "allow_msg_ttl": True,
    }
    with servers.wire() as wire:
        ask(
            wire,
            f"STREAM.CREATE.KV_{BUCKET}",
            config | {"subject_delete_marker_ttl": 86400 * 10**9},
        )


def connect(servers, at):
    def attempt():
        with contextlib.suppress(Closed, ConnectionError):
            return log_in(servers, at)

    return until(attempt, "a login")


def kill_all(servers):
    for member in servers:
        member.signal(signal.SIGKILL)
    for member in servers:
        member.kill()


class Faults:
    """Each fault gets the index of its victim, and is over when it returns."""

    def __init__(self, servers, stalled, recorder, workers, chance):
        self.servers, self.stalled, self.recorder, self.workers, self.chance = (
            servers,
            stalled,
            recorder,
            workers,
            chance,
        )

    def until_written(self, through):
        counts = self.recorder.answered_writes
        wanted = {at: counts[at] + WRITES // len(through) for at in through}
        self.workers.until(
            lambda: all(counts[at] >= wanted[at] for at in through),
            f"writes through the servers {through}",
        )

    def probe(self, victim, connection):
        """The victim's own clients wait for older commands. This asks it for keys that others have written since."""
        is_sent = threading.Event()

        def read():
            with contextlib.suppress(Closed, ConnectionError), connection:
                self.recorder.read_pair(
                    self.recorder.current_pair(), victim, connection, is_sent.set
                )
            is_sent.set()

        thread = self.workers.spawn(read)
        self.workers.until(is_sent.is_set, "a probe")
        return thread

    def kill(self, victim):
        self.servers[victim].kill()
        self.until_written(others(victim))
        self.servers[victim].start()

    def freeze(self, victim):
        connection = connect(self.servers, victim)
        self.servers[victim].signal(signal.SIGSTOP)
        try:
            self.until_written(others(victim))
            self.probe(victim, connection)
        finally:
            self.servers[victim].signal(signal.SIGCONT)

    def cut_off(self, victim):
        """It lasts until the victim gives up on a command, so writes with an unknown outcome arrive late."""
        connection = connect(self.servers, victim)
        with self.stalled(
            [pair for other in others(victim) for pair in ((victim, other), (other, victim))]
        ):
            self.until_written(others(victim))
            probe = self.probe(victim, connection)
            self.workers.until(lambda: not probe.is_alive(), "the end of a read without a majority")

    def cut_one_way(self, victim):
        connection, way = connect(self.servers, victim), self.chance.choice((1, -1))
        with self.stalled([(victim, other)[::way] for other in others(victim)]):
            self.until_written(others(victim))
            self.probe(victim, connection)

    def cut_one_link(self, victim):
        """It lasts until both of its ends serve again, or have given up on a command."""
        other, third = self.chance.sample(others(victim), 2)
        connections = {at: connect(self.servers, at) for at in (victim, other)}
        with self.stalled([(victim, other), (other, victim)]):
            self.until_written([third])
            probes = [self.probe(at, connection) for at, connection in connections.items()]
            self.workers.until(
                lambda: not any(probe.is_alive() for probe in probes),
                "the end of the reads beside a cut link",
            )

    def step_down(self, victim):
        with self.servers.wire(victim) as wire:
            ask(wire, f"STREAM.LEADER.STEPDOWN.KV_{BUCKET}")

    def kill_all(self, _victim):
        kill_all(self.servers)
        for member in self.servers:
            member.start()

    def strike_all(self):
        of_any = [self.kill, self.freeze, self.cut_off, self.cut_one_way, self.cut_one_link]
        plan = [
            *itertools.product(of_any, ("leader", "follower")),
            (self.step_down, "leader"),
            (self.kill_all, "leader"),
        ]
        orders = []
        self.until_written([0, 1, 2])
        for fault, role in self.chance.sample(plan, len(plan)):
            leader = self.servers.leader()
            victim = leader if role == "leader" else self.chance.choice(others(leader))
            print(f"{time.monotonic_ns()}: {fault.__name__}, server {victim}, a {role}", flush=True)
            with WaiterLine(self.servers, self.chance) as line:
                fault(victim)
                self.until_written([0, 1, 2])
                orders.append(line.is_served_in_order())
        # A waiter loses its place while its server is silent, and a busy machine has more elections.
        assert orders.count(True) > 2 * orders.count(False), orders


def others(at):
    return [other for other in range(3) if other != at]


@test(servers=(3,), heavy=True)
def histories_are_linearizable_under_kills_freezes_and_cuts(context):
    for seed in SEEDS:
        with with_stalls(context) as (servers, stalled):
            create_bucket(servers)
            recorder = Recorder(servers, seed)
            with Workers() as workers:
                recorder.start(workers)
                faults = Faults(servers, stalled, recorder, workers, random.Random(seed))
                for _ in range(ROUNDS):
                    faults.strike_all()
            recorder.read_all()
            recorder.assert_linearizable()


def is_for_string(words):
    return words[0] in ("GET", "INCR", "APPEND")


class FaultyRelay:
    """It stands between the clients and their servers, and counts the replies that it has falsified, for strings and for collections."""

    def __init__(self):
        self.planted, self.first_replies = collections.Counter(), {}

    def repeat_writes(self, connection, commands):
        reply = talk(connection, commands)
        if commands[0][0] not in ("INCR", "APPEND", "RPUSH"):
            return reply
        self.planted[is_for_string(commands[0])] += 1
        return talk(connection, commands)

    def serve_stale_reads(self, connection, commands):
        reply = talk(connection, commands)
        if commands[0][0] not in READS - {"WATCH"}:
            return reply
        stale = self.first_replies.setdefault(commands[0][1], reply)
        self.planted[is_for_string(commands[0])] += stale != reply
        return stale


@test(servers=(3,))
def the_checker_catches_repeated_writes_and_stale_reads(context):
    for fault in FaultyRelay.repeat_writes, FaultyRelay.serve_stale_reads:
        with context.start() as servers:
            create_bucket(servers)
            recorder, relay = Recorder(servers, "1"), FaultyRelay()
            with Workers() as workers:
                recorder.start(workers, functools.partial(fault, relay))
                # A single one can hide behind a concurrent SET.
                workers.until(
                    lambda relay=relay: relay.planted[True] >= 100 and relay.planted[False] >= 20,
                    "planted faults",
                )
            caught = {
                KeyPair(pair).type
                for pair, verdict in enumerate(recorder.verdicts())
                if verdict == "Illegal"
            }
            assert "string" in caught and len(caught) > 1, (fault.__name__, caught)


def count_through_a_kill(servers, key):
    """Clients of the followers send INCRs, alone and in pipelines. It returns the seconds from the kill to the first reply
    to a later command, or None if the machine was so busy that a server has rightly given up."""
    leader = servers.leader()
    counts, resumed, given_up = collections.defaultdict(list), {}, []
    killed_at = dead_at = float("inf")

    def count(client, connection, depth):
        with connection:
            while not workers.is_over:
                sent_at = time.monotonic()
                try:
                    counts[client] += connection.pipeline([("INCR", key)] * depth)
                except Closed, ConnectionError:
                    assert time.monotonic() - sent_at >= LEADER_WAIT_S, (
                        "a client of a follower was closed at once"
                    )
                    given_up.append(client)
                    return
                if sent_at > dead_at:
                    resumed.setdefault(client, time.monotonic() - killed_at)

    clients = list(itertools.product(others(leader), (1, 1, 7)))
    with Workers() as workers:
        for client, (at, depth) in enumerate(clients):
            workers.spawn(functools.partial(count, client, connect(servers, at), depth))
        workers.until(
            lambda: given_up or all(len(counts[client]) >= 20 for client in range(len(clients))),
            "replies",
        )
        killed_at = time.monotonic()
        servers[leader].kill()
        dead_at = time.monotonic()
        workers.until(lambda: given_up or len(resumed) == len(clients), "replies after the kill")
    servers[leader].start()
    servers.until_ready()
    replies = list(itertools.chain(*counts.values()))
    assert all(isinstance(reply, int) for reply in replies), [
        reply for reply in replies if not isinstance(reply, int)
    ]
    assert all(own == sorted(own) for own in counts.values()) and len(set(replies)) == len(replies)
    if given_up:
        return None
    assert sorted(replies) == list(range(1, len(replies) + 1))
    assert read_patiently(servers, leader, [key]) == [b"%d" % len(replies)]
    return max(resumed.values())


def read_patiently(servers, at, keys):
    def attempt():
        with contextlib.suppress(Closed, ConnectionError), log_in(servers, at) as client:
            return client.call("MGET", *keys)

    return until(attempt, "the values")


@test(servers=(3,))
def a_client_of_another_server_sees_a_dead_leader_only_as_a_pause(context):
    with context.start() as servers:
        create_bucket(servers)
        attempts = (
            count_through_a_kill(servers, f"count{attempt}") for attempt in range(KILLS + 20)
        )
        pauses = list(itertools.islice(filter(None, attempts), KILLS))
        assert len(pauses) == KILLS, "the clients were closed at nearly every kill"
        print(
            f"writes paused for {statistics.median(pauses):.3f} s in the median of {KILLS} kills, and {max(pauses):.3f} s at worst"
        )


@test()
def acknowledged_writes_outlast_a_kill_of_all_servers(context):
    """The first write creates the bucket here."""
    numbers, acknowledged = itertools.count(), []

    def write(connection):
        keys = [f"key{next(numbers)}" for _ in range(3)]
        assert talk(connection, [["SET", keys[0], keys[0]]]) == "+OK\r\n"
        acknowledged.append(keys[0])
        assert (
            talk(connection, [["MULTI"], *(["SET", key, key] for key in keys[1:]), ["EXEC"]])
            == "*2\r\n+OK\r\n+OK\r\n"
        )
        acknowledged.extend(keys[1:])

    with context.start() as servers:
        for _ in range(2):
            wanted = len(acknowledged) + 500
            with Workers() as workers:
                for at in range(6):
                    workers.repeat(functools.partial(log_in, servers, at), write)
                workers.until(
                    lambda wanted=wanted: len(acknowledged) >= wanted, "acknowledged writes"
                )
                kill_all(servers)
            for member in servers:
                member.start()
            for at in range(len(servers)):
                assert read_patiently(servers, at, acknowledged) == [
                    key.encode() for key in acknowledged
                ]
