"""Commands that wait for an element: their replies, their order, and that no element or wake-up is lost."""

import collections
import concurrent.futures
import contextlib
import json
import resource
import select
import signal
import socket
import struct

from lib.cluster.clocks import give_clock, set_clock
from lib.cluster.rig import ask
from lib.resp.valkey import Valkey
from lib.resp.wire import Error, encode
from lib.s3.deployments import MIB, PASSWORD, running
from lib.memory_limit import set_limit
from lib.server import until
from lib.wire import Closed
from run import test

# Each command blocks, and the commands beside it then wake it. T stands for its timeout.
WOKEN_BY = {
    "BLPOP a k T": ["RPUSH k 1 2"],
    "BLPOP k k T": ["SET k text", "DEL k", "ZADD k 1 m", "DEL k", "RPUSH k 1"],
    "BRPOP k a T": ["RPUSH from 1 2", "RENAME from k"],
    "BRPOPLPUSH k to T": ["RPUSH to 0", "MULTI", "RPUSH k gone", "LPOP k", "EXEC", "RPUSH k 1 2"],
    "BLMOVE k to LEFT RIGHT T": ["SET to text", "RPUSH k 1"],
    "BLMPOP T 2 a k RIGHT COUNT 2": ["RPUSH k 1 2 3"],
    "BZPOPMIN a k T": ["RPUSH k 1", "DEL k", "ZADD k 1.5 m 2 n"],
    "BZPOPMAX k T": ["ZADD from 1 m 2 n", "ZUNIONSTORE k 1 from"],
    "BZMPOP T 1 k MAX COUNT 5": ["ZADD k 1 m 2 n"],
    "XREAD BLOCK T STREAMS a old $ $": ["XADD old 6-0 f new"],
    "XREAD COUNT 1 BLOCK T STREAMS k 7": ["XADD k 6-0 f early", "XADD k 7-1 f late"],
}


def blocked(client):
    return int(client.call("INFO", "clients").partition(b"blocked_clients:")[2].split()[0])


def block(client, observer, *words):
    """The observer is a client of the same server and user."""
    number = client.call("CLIENT", "ID")
    client.send(*words)
    until(lambda: b" flags=b " in observer.call("CLIENT", "LIST", "ID", number), f"{words} blocks")


def readable(clients):
    return [client for client in clients if select.select([client.socket], [], [], 0)[0]]


def insist(servers, at, *words):
    """The command may be repeated: a server closes its connection while there is no leader."""

    def attempt():
        with contextlib.suppress(Closed), servers.client(at) as client:
            return [client.call(*words)]

    return until(attempt, words)[0]


def outcome(waiter, other, command, wakers):
    other.ok("FLUSHDB")
    other.call("XADD", "old", "5-0", "f", "old")
    short, long = ("2", "0") if command.startswith("XREAD") else ("0.002", "0")
    forever = [long if word == "T" else word for word in command.split()]
    seen = [waiter.raw(*(short if word == "T" else word for word in command.split()))]
    seen += [waiter.raw(*words) for words in (["MULTI"], forever, ["EXEC"])]
    block(waiter, other, *forever)
    waiter.send("PING")
    for waker in wakers:
        assert not isinstance(other.call(*waker.split()), Error)
    return [
        *seen,
        waiter.read_raw(),
        waiter.read_raw(),
        other.raw("TYPE", "k"),
        other.raw("TYPE", "to"),
    ]


@test()
def blocking_commands_reply_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey:
        at = len(servers) - 1
        for protocol in 2, 3:
            with (
                servers.client(at, protocol=protocol) as ours,
                servers.client(at) as our_other,
                valkey.resp(protocol=protocol) as theirs,
                valkey.resp() as their_other,
            ):
                for case in WOKEN_BY.items():
                    assert outcome(ours, our_other, *case) == outcome(theirs, their_other, *case), (
                        case
                    )


@test()
def waiters_are_served_in_the_order_of_their_arrival(context):
    with context.start() as servers, contextlib.ExitStack() as stack:
        observers = [stack.enter_context(servers.client(at)) for at in range(len(servers))]
        observers[0].ok("SET", "the bucket", "exists")
        waiters = [
            stack.enter_context(servers.client(number % len(servers))) for number in range(9)
        ]

        def order():
            for number, waiter in enumerate(waiters):
                observer = observers[number % len(servers)]
                block(waiter, observer, "BLPOP", "k", 0)
                assert (
                    observer.call("EXISTS", "k") == 0
                )  # This read reaches the leader after the wait.
            assert sum(map(blocked, observers)) == len(waiters)
            for number in range(len(waiters)):
                observers[0].call("RPUSH", "k", number)
                until(lambda number=number: len(readable(waiters)) > number, "one more is served")
            return [int(waiter.read()[1]) for waiter in waiters]

        # A server that gets no CPU for a second loses its place, or its lead.
        assert any(order() == list(range(len(waiters))) for _ in range(3))
        assert [blocked(observer) for observer in observers] == [0] * len(servers)


# The commands block one after the other, and one MULTI then has something for each.
SERVED_TOGETHER = [
    (["BLPOP k 0"] * 9, ["RPUSH k 1 2 3 4 5 6 7 8 9"]),
    (["BRPOP k 0", "BLMOVE k to LEFT LEFT 0", "BRPOPLPUSH k to 0"] * 2, ["RPUSH k 1 2 3 4 5 6"]),
    (["BZPOPMIN k 0", "BZPOPMAX k 0"] * 3, ["ZADD k 1 a 2 b 3 c 4 d 5 e 6 f"]),
    (["BLPOP urgent later 0"] * 6, ["RPUSH later 4 5 6", "RPUSH urgent 1 2 3"]),
    (["BLPOP a b 0", "BLPOP b 0", "BLPOP c b 0", "BLPOP a 0"], ["RPUSH a 1 2", "RPUSH b 3 4"]),
    (["BLMPOP 0 1 k LEFT COUNT 2"] * 3 + ["BLMPOP 0 1 k LEFT COUNT 9"], ["RPUSH k 1 2 3 4 5 6 7 8"]),
    (["BZMPOP 0 1 k MAX COUNT 2", "BZMPOP 0 1 k MAX COUNT 9"], ["ZADD k 1 a 2 b 3 c"]),
    (["BLMOVE a b LEFT RIGHT 0"] * 3 + ["BLPOP b 0"] * 3, ["RPUSH a 1 2 3"]),
]


def line_up(waiters, observers, commands):
    """Waiter and observer n are clients of the same server."""
    for waiter, observer, command in zip(waiters, observers, commands, strict=False):
        block(waiter, observer, *command.split())
        observer.call("EXISTS", "k")  # This read reaches the leader after the wait.


def serve_together(waiters, observers, commands, pushes):
    line_up(waiters, observers, commands)
    observers[0].pipeline([["MULTI"], *map(str.split, pushes), ["EXEC"]])
    return [waiter.read() for waiter in waiters[: len(commands)]]


@test()
def waiters_that_are_woken_together_take_in_their_order_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey, contextlib.ExitStack() as stack:
        ours = [[stack.enter_context(servers.client(-n % len(servers))) for n in range(9)] for _ in range(2)]
        theirs = [[stack.enter_context(valkey.resp()) for _ in range(9)] for _ in range(2)]
        ours[1][0].ok("SET", "the bucket", "exists")
        for case in SERVED_TOGETHER:
            wanted = serve_together(*theirs, *case)
            # A server that gets no CPU for a second loses its place, or its lead.
            assert any(serve_together(*ours, *case) == wanted for _ in range(2)), case


@test(servers=(3,))
def the_order_outlasts_the_leader_and_ignores_the_clocks_of_other_servers(context):
    servers = context.prepare()
    for member in servers:
        give_clock(member, context.layer)
    with running(servers), contextlib.ExitStack() as stack:
        insist(servers, 0, "SET", "the bucket", "exists")
        set_clock(servers[(servers.leader() + 1) % 3], -1)
        waiters, observers = ([stack.enter_context(servers.client(n % 3)) for n in range(12)] for _ in range(2))

        def order():
            line_up(waiters, observers, ["BLPOP k 0"] * len(waiters))
            leader = servers.leader()
            with servers.wire() as wire:
                ask(wire, "STREAM.LEADER.STEPDOWN.KV_redis0")
            # Waiters that the old leader has woken are under way, and race.
            until(lambda: servers.leader() != leader, "the next leader")
            observers[0].call("RPUSH", "k", *range(len(waiters)))
            return [int(waiter.read()[1]) for waiter in waiters]

        assert any(order() == list(range(len(waiters))) for _ in range(3))


@test(servers=(3,))
def a_client_that_leaves_behind_a_frozen_waiter_takes_nothing(context):
    with context.start() as servers, contextlib.ExitStack() as stack:
        insist(servers, 0, "SET", "the bucket", "exists")
        leader = servers.leader()
        places = [(leader + 1) % 3, leader, leader]
        waiters, observers = ([stack.enter_context(servers.client(at)) for at in places] for _ in range(2))
        line_up(waiters, observers, ["BLPOP k 0"] * 3)
        servers[places[0]].signal(signal.SIGSTOP)
        try:
            assert observers[1].call("RPUSH", "k", "a", "b") == 2
            observers[1].ok("SET", "the second waiter", "is woken")
            waiters[1].close()
            assert waiters[2].read() == [b"k", b"a"]
        finally:
            servers[places[0]].signal(signal.SIGCONT)
        assert waiters[0].read() == [b"k", b"b"]


def cpu_ticks(servers):
    total = 0
    for member in servers:
        with open(f"/proc/{member.process.pid}/stat") as file:
            total += sum(map(int, file.read().rpartition(")")[2].split()[11:13]))
    return total


@test(servers=(3,), heavy=True)
def a_step_down_costs_less_than_the_waiters_did_when_they_came(context):
    """Many keys stand for more clients, whose connections would cost the test more."""
    count, keys = 1500, [f"q{number}" for number in range(150)]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with context.start() as servers, servers.wire() as wire, contextlib.ExitStack() as stack:
        insist(servers, 0, "SET", "the bucket", "exists")
        observers = [stack.enter_context(servers.client(at)) for at in range(3)]
        leader = servers.leader()
        waiters = [stack.enter_context(servers.client(number % 3)) for number in range(count)]
        ticks = [cpu_ticks(servers)]

        def until_waiting(wanted):
            until(lambda: sum(map(blocked, observers)) == wanted, f"{wanted} wait")
            assert [observer.call("EXISTS", "q1") for observer in observers] == [0] * 3
            ticks.append(cpu_ticks(servers))

        for waiter in waiters:
            waiter.send("BRPOP", *keys, 0)
        until_waiting(count)
        ask(wire, "STREAM.LEADER.STEPDOWN.KV_redis0")
        ask(wire, "STREAM.INFO.KV_redis0", wanted=lambda info: info.get("cluster", {}).get("leader") not in (None, servers[leader].name))
        observers[0].call("RPUSH", "q0", 0)
        until_waiting(count - 1)
        assert ticks[2] - ticks[1] < ticks[1] - ticks[0], ticks
        observers[0].call("RPUSH", "q0", *range(1, count))
        assert sorted(int(waiter.read()[1]) for waiter in waiters) == list(range(count))


@test(servers=(1,), heavy=True)
def waiters_do_not_count_as_open_requests_of_the_API(context):
    count = 10_100
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with context.start() as servers, contextlib.ExitStack() as stack:
        spares = [stack.enter_context(servers.wire()) for _ in range(16)]  # A wire needs a low descriptor.
        observer = stack.enter_context(servers.client())
        observer.ok("SET", "the bucket", "exists")
        for _ in range(count):
            stack.enter_context(servers.client()).send("BLPOP", "k", 0)
        until(lambda: blocked(observer) == count, "all block")
        assert observer.call("EXISTS", "k") == 0
        for spare in spares:  # Nobody has answered their pings meanwhile.
            spare.socket.close()
        wires = [stack.enter_context(servers.wire()) for _ in range(16)]  # Some share the bucket's worker.
        for wire in wires:
            assert wire.api("STREAM.INFO.KV_redis0")["state"]["messages"] == 1


@test()
def a_new_command_takes_only_what_the_waiters_leave(context):
    with (
        context.start() as servers,
        servers.client() as other,
        servers.client() as first,
        servers.client() as second,
    ):
        other.ok("SET", "the bucket", "exists")

        def served(*elements):
            block(first, other, "BLPOP", "k", 0)
            assert other.call("EXISTS", "k") == 0
            second.send_bytes(encode("RPUSH", "k", *elements) + encode("BLPOP", "k", 0))
            assert second.read() == len(elements)
            if len(elements) == 1:
                until(lambda: readable([first, second]) or second.received, "one is served")
                other.call("RPUSH", "k", "later")
            return [first.read()[1], second.read()[1]]

        # A server that gets no CPU for a second loses its place, or its lead.
        assert any(served("only") == [b"only", b"later"] for _ in range(3))
        assert any(served("a", "b") == [b"a", b"b"] for _ in range(3))


@test()
def a_client_that_has_left_takes_nothing(context):
    with context.start() as servers, servers.client() as other, servers.client() as last:
        other.ok("SET", "the bucket", "exists")
        for resets in False, True:
            with servers.client() as gone:
                block(gone, other, "BLPOP", "k", 0)
                gone.send("SET", "behind", 1)
                if resets:
                    gone.socket.setsockopt(
                        socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
                    )
            until(lambda: blocked(other) == 0, "the close is noticed")
        block(last, other, "BLPOP", "k", 0)
        other.call("RPUSH", "k", "a", "b")
        assert last.read() == [b"k", b"a"]
        assert other.pipeline([["LRANGE", "k", 0, -1], ["GET", "behind"]]) == [[b"b"], None]


@test()
def the_next_waiter_is_woken_if_one_takes_nothing(context):
    with (
        context.start() as servers,
        servers.client() as other,
        servers.client() as first,
        servers.client() as second,
    ):
        other.ok("SET", "text", "x")
        block(first, other, "BLMOVE", "k", "text", "LEFT", "LEFT", 0)
        block(second, other, "BLMOVE", "k", "next", "LEFT", "LEFT", 0)
        other.call("RPUSH", "k", "a")
        assert second.read() == b"a"
        other.call("RPUSH", "k", "in case the second was first")
        assert first.read().code == "WRONGTYPE"


@test()
def a_pipeline_goes_on_behind_a_command_that_blocks(context):
    with context.start() as servers, servers.client() as client, servers.client() as other:
        lines = [
            "PING",
            "SET a 1",
            "BLPOP k 0",
            "PING",
            "INCR a",
            "BLPOP none 0.01",
            "BLPOP k 0",
            "GET a",
        ]
        client.send_bytes(b"".join(encode(*line.split()) for line in lines))
        assert [client.read(), client.read()] == ["PONG", "OK"]
        until(lambda: blocked(other) == 1, "it blocks")
        assert other.call("GET", "a") == b"1"
        other.call("RPUSH", "k", "x", "y")
        assert [client.read() for _ in lines[2:]] == [
            [b"k", b"x"],
            "PONG",
            2,
            None,
            [b"k", b"y"],
            b"2",
        ]


@test()
def XREAD_wakes_all_with_the_entries_since_it_began(context):
    with context.start() as servers, servers.client() as other, contextlib.ExitStack() as stack:
        other.call("XADD", "s", "1-0", "f", "old")
        readers = [stack.enter_context(servers.client()) for _ in range(4)]
        for reader in readers:
            block(reader, other, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        other.pipeline(
            [["MULTI"], ["XADD", "s", "2-0", "f", "a"], ["XADD", "s", "3-0", "f", "b"], ["EXEC"]]
        )
        for reader in readers:
            assert reader.read() == [[b"s", [[b"2-0", [b"f", b"a"]], [b"3-0", [b"f", b"b"]]]]]


@test()
def a_put_or_a_script_wakes_and_the_bucket_may_come_and_go(context):
    with (
        context.start() as servers,
        servers.client() as client,
        servers.client() as other,
        servers.wire() as wire,
    ):
        assert client.call("BLPOP", "q:1", 0.01) is None
        block(client, other, "BLPOP", "q:1", 0)
        assert "error" in ask(wire, "STREAM.INFO.KV_redis0", wanted=lambda _: True)
        other.call("RPUSH", "q:1", "first")
        assert client.read() == [b"q:1", b"first"]

        block(client, other, "BLPOP", "q:1", 0)
        assert other.call("EXISTS", "q:1") == 0
        assert "seq" in json.loads(
            wire.request("$KV.redis0.q.1", '["put"]', {"HW-Type": "list"}).data
        )
        assert client.read() == [b"q:1", b"put"]

        block(client, other, "BLPOP", "q:1", 0)
        assert other.call("EVAL", "return redis.call('BLPOP', 'q:1', 0)", 0) is None
        ask(wire, "STREAM.DELETE.KV_redis0")
        assert other.call("EVAL", "return redis.call('RPUSH', 'q:1', 'again')", 0) == 1
        assert client.read() == [b"q:1", b"again"]


@test(servers=(1,))
def a_waiter_that_loses_its_rights_is_closed(context):
    def conf(permissions):
        users = [
            {"user": "app", "password": PASSWORD},
            {"user": "web", "password": PASSWORD, "permissions": permissions},
        ]
        return f"accounts {{ A {{ jetstream: enabled, users: {json.dumps(users)} }} }}"

    before, after = conf({"publish": ">"}), conf({"publish": {"deny": "$KV.>"}})
    with (
        context.start(conf=before) as servers,
        servers.client(user="web") as web,
        servers.client() as other,
    ):
        web.send("BLPOP", "k", 0)
        until(lambda: blocked(other) == 1, "it blocks")
        servers[0].reload(more=servers[0].more.replace(before, after))
        assert web.until_closed() == b""
        assert (
            other.pipeline([["RPUSH", "k", "a"], ["LLEN", "k"]]) == [1, 1] and blocked(other) == 0
        )


@test(servers=(1,))
def waiters_are_bounded(context):
    small = context.prepare()
    set_limit(small[0], 256 * MIB)
    with running(small) as servers, contextlib.ExitStack() as stack:
        other = stack.enter_context(servers.client())
        assert other.call("BLPOP", *range(10001), 0) == Error(
            "ERR a command may wait for at most 10000 keys"
        )
        keys = [b"%d" % number + b"x" * 1000 for number in range(4000)]
        # Together they need far more than an eighth of the memory.
        clients = [stack.enter_context(servers.client()) for _ in range(4)]
        for client in clients:
            client.send("BLPOP", *keys, 0)
        until(
            lambda: blocked(other) == len(clients) - len(readable(clients)) < len(clients),
            "some are refused",
        )
        for client in readable(clients):
            assert client.read().code == "OOM" and client.call("PING") == "PONG"


@test(servers=(3,))
def waiters_outlast_a_frozen_leader_and_its_waiters_hold_up_nobody(context):
    with context.start() as servers, contextlib.ExitStack() as stack:
        insist(servers, 0, "SET", "the bucket", "exists")
        for freezes_leader in False, True:
            leader = servers.leader()
            frozen, living = (
                (leader, (leader + 1) % 3) if freezes_leader else ((leader + 1) % 3, leader)
            )
            key = f"k{freezes_leader}"
            with servers.client(frozen) as observer:
                for _ in range(20):
                    block(stack.enter_context(servers.client(frozen)), observer, "BLPOP", key, 0)
                assert observer.call("EXISTS", key) == 0
            with servers.client(living) as waiter:
                with servers.client(living) as observer:
                    block(waiter, observer, "BLPOP", key, 0)
                servers[frozen].signal(signal.SIGSTOP)
                try:
                    insist(servers, living, "RPUSH", key, "a")
                    assert waiter.read() == [key.encode(), b"a"]
                finally:
                    servers[frozen].signal(signal.SIGCONT)
            servers.cluster.until_healthy()


@test(servers=(3,), heavy=True)
def a_command_waits_while_there_is_no_leader_for_long(context):
    with context.start() as servers:
        insist(servers, 0, "SET", "the bucket", "exists")
        at = (servers.leader() + 1) % 3
        others = [member for number, member in enumerate(servers) if number != at]
        with (
            servers.client(at) as early,
            servers.client(at) as brief,
            servers.client(at) as late,
            servers.client(at) as observer,
        ):
            block(early, observer, "BLPOP", "a", 0)
            for member in others:
                member.kill()
            with servers.client(
                at
            ) as reader:  # It is closed when its server has given up on a leader.
                reader.send("GET", "a")
                assert reader.until_closed() == b""
            brief.send("BLPOP", "c", 0.01)
            late.send("BLPOP", "b", 0)
            assert brief.read() is None
            until(lambda: blocked(observer) == 2, "both wait")
            for member in others:
                member.start()
            for waiter, key in (early, b"a"), (late, b"b"):
                insist(servers, at, "RPUSH", key, "x")
                assert waiter.read() == [key, b"x"]


@test(heavy=True)
def every_pushed_element_is_popped_once_while_leaders_fail(context):
    """Each element moves to the list "taken", so the server's own record counts, whatever replies are lost."""
    workers, batch = 6, 60

    def work(servers, at):
        taken = []
        while True:
            with contextlib.suppress(Closed), servers.client(at) as client:
                while (
                    element := client.call("BLMOVE", "jobs", "taken", "LEFT", "RIGHT", 0)
                ) != b"stop":
                    taken.append(element)
                return taken
            taken.append(None)

    def push(servers, at, numbers):
        once = "if redis.call('SADD', 'pushed', ARGV[1]) == 1 then redis.call('RPUSH', 'jobs', ARGV[1]) end"
        for number in numbers:
            assert insist(servers, at, "EVAL", once, 0, number) is None

    def lead_elsewhere(servers, wire):
        until(
            lambda: (
                servers.leader() != 0 or (wire.api("STREAM.LEADER.STEPDOWN.KV_redis0") and False)
            ),
            "a step-down",
        )
        return servers[servers.leader()]

    # The servers stop first, which ends the workers if the test fails.
    with (
        concurrent.futures.ThreadPoolExecutor(workers) as pool,
        context.start() as servers,
        servers.wire() as wire,
    ):
        results = [pool.submit(work, servers, 0) for _ in range(workers)]
        push(servers, 0, range(batch))
        faults = (signal.SIGKILL, signal.SIGSTOP) if len(servers) > 1 else ()
        for turn, fault in enumerate(faults, 1):
            leader = lead_elsewhere(servers, wire)
            push(servers, 0, range(turn * batch, turn * batch + batch // 2))
            leader.kill() if fault == signal.SIGKILL else leader.signal(fault)
            push(servers, 0, range(turn * batch + batch // 2, (turn + 1) * batch))
            leader.start() if fault == signal.SIGKILL else leader.signal(signal.SIGCONT)
            servers.cluster.until_healthy()
        pushed = [b"%d" % number for number in range((len(faults) + 1) * batch)]
        until(lambda: insist(servers, 0, "LLEN", "taken") >= len(pushed), "all are taken")
        assert insist(servers, 0, "LRANGE", "taken", 0, -1) == pushed
        until(
            lambda: insist(servers, 0, "RPUSH", "jobs", "stop") and all(r.done() for r in results),
            "they stop",
        )
        replies = collections.Counter(element for result in results for element in result.result())
        closes = replies.pop(None, 0)
        assert set(replies.values()) == {1} and set(replies) <= set(pushed)
        assert len(replies) >= len(pushed) - closes
