"""SUBSCRIBE, PUBLISH and PUBSUB: their replies, their subjects in NATS, and when a message goes out."""

import contextlib
import json
import signal
import socket
import struct

from lib.cluster.rig import ask
from lib.resp.valkey import Valkey
from lib.resp.wire import Error, Push, encode
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, USER
from lib.server import until
from lib.wire import Closed, Msg
from run import test

NO_CHANNEL = Error("NOPERM No permissions to access a channel")

# Each line is sent on a new connection in both protocols, and QUIT after it.
AS_IN_VALKEY = [
    "SUBSCRIBE a b a; PING; PING x; PING a b; GET a; NOSUCH; GET; PSUBSCRIBE a*; UNSUBSCRIBE b z; UNSUBSCRIBE; PING",
    "UNSUBSCRIBE; PUNSUBSCRIBE; UNSUBSCRIBE a; PSUBSCRIBE a; UNSUBSCRIBE a; UNSUBSCRIBE; PUNSUBSCRIBE; PING; GET a",
    "SUBSCRIBE a; PSUBSCRIBE [a-c]; PUBLISH a 1; PUBLISH b 2; PUBLISH d 3; RESET; PING; PUBLISH a 4; PUBSUB NUMPAT",
    "SUBSCRIBE a; MULTI; SET k 1; PUBLISH a 1; PUBLISH b 2; EXEC; PUBSUB NUMSUB a b a; PUBSUB CHANNELS; PUBSUB CHANNELS b*",
    "PSUBSCRIBE a:* b:*; PUBSUB NUMPAT; PUBSUB CHANNELS; PUBSUB NUMSUB a:*; MULTI; PUBSUB NUMPAT; EXEC",
    "SUBSCRIBE; PUBLISH a; PUBSUB; PUBSUB x; PUBSUB NUMSUB; PUBSUB NUMPAT x; PUBSUB CHANNELS a b",
]
NAMES = [
    b"",
    b":",
    b"a",
    b"a:",
    b"a:b",
    b"a.b",
    b"a:b:c",
    b"ab",
    b"*",
    b">",
    b"a b\r\n",
    b"\xff\x00",
    b"=",
    b"$channels",
]
PATTERNS = [
    b"*",
    b"",
    b"a*",
    b"a:*",
    b"a:b",
    b":*",
    b"?",
    b"a:?:c",
    b"\\*",
    b"[^a]*",
    b"*:b",
    b"a.*",
    b"$*",
]


def subscribe(client, command, *names):
    client.send(command, *names)
    assert [client.read()[:2] for _ in names] == [
        [command.lower().encode(), name] for name in names
    ]


def until_end(subscriber):
    """The messages before the one on the channel "end"."""
    messages = []
    while (message := subscriber.read())[-2] != b"end":
        messages.append(message)
    return messages


def accounts(permissions):
    users = [
        {"user": USER, "password": PASSWORD},
        {"user": "web", "password": PASSWORD, "permissions": permissions},
    ]
    return f"""accounts {{
      A {{ jetstream: enabled, users: {json.dumps(users)} }}
      B {{ jetstream: enabled, users: [{{user: other, password: {PASSWORD}}}] }}
    }}"""


@test()
def the_commands_for_channels_reply_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey:
        for protocol in 2, 3:
            for line in AS_IN_VALKEY:
                requests = b"".join(encode(*words.split()) for words in [*line.split(";"), "QUIT"])
                seen = []
                for client in servers.client(protocol=protocol), valkey.resp(protocol=protocol):
                    with client:
                        # RESET logs out, and our server needs a login.
                        login = encode("AUTH", USER, PASSWORD) if not seen else encode("SELECT", 0)
                        client.send_bytes(
                            requests.replace(encode("RESET"), encode("RESET") + login)
                        )
                        seen.append(client.until_closed())
                assert seen[0] == seen[1], (protocol, line, seen)


@test()
def names_and_patterns_match_and_count_as_in_Valkey(context):
    def messages(by_name, by_pattern, publisher):
        with by_name, by_pattern, publisher:
            subscribe(by_name, "SUBSCRIBE", *NAMES[1:], b"end")
            subscribe(by_pattern, "PSUBSCRIBE", *PATTERNS)
            counts = publisher.pipeline(
                [["PUBLISH", name, name * 3000] for name in [*NAMES, b"end"]]
            )
            listed = (
                sorted(publisher.call("PUBSUB", "CHANNELS", "a*")),
                publisher.call("PUBSUB", "NUMPAT"),
            )
            return counts, listed, until_end(by_name), sorted(until_end(by_pattern))

    with context.start() as servers, Valkey() as valkey:
        ours = messages(*(servers.client(at % len(servers)) for at in range(3)))
        assert ours == messages(valkey.resp(), valkey.resp(), valkey.resp())


@test()
def a_confirmed_subscription_is_known_on_every_server(context):
    with context.start() as servers, contextlib.ExitStack() as stack:
        publishers = [stack.enter_context(servers.client(at)) for at in range(len(servers))]
        for number in range(30):
            name, publisher = b"c%d" % number, publishers[number % len(servers)]
            with servers.client(len(servers) - 1) as first, servers.client() as second:
                subscribe(first, "SUBSCRIBE", name)
                assert publisher.call("PUBLISH", name, "x") == 1 and first.read() == [
                    b"message",
                    name,
                    b"x",
                ]
                subscribe(second, "SUBSCRIBE", name)
                assert publisher.call("PUBSUB", "NUMSUB", name) == [name, 2]
                assert first.call("UNSUBSCRIBE") == [b"unsubscribe", name, 0]
                assert publisher.call("PUBSUB", "NUMSUB", name) == [name, 1]
        until(
            lambda: publishers[0].call("PUBSUB", "CHANNELS") == [],
            "closed connections are not counted",
        )


@test(servers=(3,))
def a_frozen_server_stops_no_subscription_and_its_subscribers_still_count(context):
    with (
        context.start() as servers,
        servers.client(2) as far,
        servers.client() as near,
        servers.client() as other,
    ):
        subscribe(far, "SUBSCRIBE", b"a")
        servers[2].signal(signal.SIGSTOP)
        try:
            near.send("SUBSCRIBE", "a")
            until(lambda: b" sub=1 " in other.call("CLIENT", "LIST"), "it has subscribed")
            assert other.call("PUBLISH", "a", "early") >= 1
            # The message has waited behind the confirmation.
            assert [near.read(), near.read()] == [
                [b"subscribe", b"a", 1],
                [b"message", b"a", b"early"],
            ]
            count = other.call("PUBSUB", "NUMSUB", "a")
            assert count == [b"a", 2] or len(servers[0].remotes()) < 2, count
        finally:
            servers[2].signal(signal.SIGCONT)


@test()
def NATS_clients_share_the_channels_and_other_accounts_do_not(context):
    with (
        context.start(conf=accounts({})) as servers,
        servers.wire() as wire,
        servers.client(protocol=3, db=1) as client,
        servers.client(user="other") as foreign,
    ):
        subscribe(foreign, "PSUBSCRIBE", b"*")
        wire.sub("redis.redis0.to.>")
        wire.flush()
        assert client.call("PUBLISH", "to:a.b", "hello") == 1
        message = wire.take(lambda op: isinstance(op, Msg))
        assert (message.subject, message.data) == ("redis.redis0.to.a=2Eb", b"hello")
        subscribe(client, "PSUBSCRIBE", b"from:*")
        wire.pub("redis.redis0.from.no$name", "dropped")
        wire.pub("redis.redis0.from.a=20b", "back", headers={"A": "b"})
        assert (push := client.read()) == [
            b"pmessage",
            b"from:*",
            b"from:a b",
            b"back",
        ] and isinstance(push, Push)
        assert client.call("PUBSUB", "NUMPAT") == 1 and b" sub=0 psub=1 " in client.call(
            "CLIENT", "INFO"
        )
        assert foreign.call("PING") == [b"pong", b""]


@test()
def a_unit_publishes_once_if_it_is_kept_and_after_its_writes(context):
    publishes = "redis.call('PUBLISH', 'c', ARGV[1]) "
    with (
        context.start() as servers,
        servers.client(len(servers) - 1) as subscriber,
        servers.client() as client,
    ):
        subscribe(subscriber, "SUBSCRIBE", b"c", b"end")
        # The bucket is missing, so this runs twice.
        unit = [["MULTI"], ["PUBLISH", "c", "first"], ["SET", "k", 0], ["EXEC"]]
        assert client.pipeline(unit)[-1] == [1, "OK"]
        assert client.pipeline([["WATCH", "k"], ["SET", "k", 1], *unit])[-1] is None
        assert client.pipeline([*unit[:-1], ["DISCARD"]])[-1] == "OK"
        assert (
            client.pipeline([*unit[:-1], ["SET", "large", b"x" * 2 * MIB], ["EXEC"]])[-1].code
            == "ERR"
        )
        assert (
            client.call(
                "EVAL", publishes + "redis.call('SET', 'k', ARGV[2])", 0, "no", b"x" * 2 * MIB
            ).code
            == "ERR"
        )
        assert (
            client.call("EVAL", publishes + "error('later')", 0, "despite an error").code == "ERR"
        )
        assert client.call("EVAL", "return " + publishes, 0, "script") == 1
        client.call("PUBLISH", "end", "")
        assert [message[2] for message in until_end(subscriber)] == [
            b"first",
            b"despite an error",
            b"script",
        ]

        with servers.client(len(servers) - 1) as reader:
            for number in range(40):
                write = [["SETEX", "k", 100, number], ["PUBLISH", "c", number]]
                commands = [["MULTI"], *write, ["EXEC"]] if number % 2 else write
                client.send_bytes(b"".join(encode(*words) for words in commands))
                assert subscriber.read()[2] == reader.call("GET", "k") == b"%d" % number
                assert not any(isinstance(client.read(), Error) for _ in commands)


@test()
def a_unit_publishes_although_its_client_has_left(context):
    script = "for i = 1, 2e7 do end redis.call('SET', 'k', 1) redis.call('PUBLISH', 'c', 'late')"
    with context.start() as servers, servers.client() as subscriber, servers.client() as other:
        other.ok("SET", "the bucket", "exists")
        subscribe(subscriber, "SUBSCRIBE", b"c")
        with servers.client() as client:
            client.send("EVAL", script, 0)
            until(lambda: b" cmd=eval " in other.call("CLIENT", "LIST"), "it is sent")
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        assert subscriber.read() == [b"message", b"c", b"late"] and other.call("GET", "k") == b"1"


@test(servers=(3,), heavy=True)
def a_unit_publishes_once_when_its_leader_is_killed(context):
    unit = encode("EVAL", "redis.call('PUBLISH', 'c', redis.call('INCR', 'n'))", 0)
    with context.start() as servers, servers.client() as subscriber, servers.wire() as wire:
        subscribe(subscriber, "SUBSCRIBE", b"c", b"end")
        with servers.client() as client:
            client.ok("SET", "n", 0)
        closes = 0
        for _ in range(2):
            until(
                lambda: servers.leader() != 0 or not wire.api("STREAM.LEADER.STEPDOWN.KV_redis0"),
                "a step-down",
            )
            leader = servers[servers.leader() or 1]
            with servers.client() as client:
                try:
                    for number in range(40):
                        client.send_bytes(unit)
                        if number == 20:
                            leader.kill()
                        assert client.read() is None
                except (
                    Closed
                ):  # An election has taken too long, so the last message may be missing.
                    closes += 1
            leader.kill()
            leader.start()
            servers.cluster.until_healthy()
        ask(wire, "STREAM.INFO.KV_redis0")
        with servers.client() as client:
            count, _ = client.pipeline([["GET", "n"], ["PUBLISH", "end", ""]])
        numbers = [int(message[2]) for message in until_end(subscriber)]
        assert numbers == sorted(set(numbers)) and int(count) - closes <= len(numbers) <= int(count)


@test(servers=(1,))
def channels_follow_the_permissions_of_NATS(context):
    rules = {"deny": "redis.redis0.secret"}
    before, after = (
        accounts({"publish": rules, "subscribe": own}) for own in (rules, {"deny": "redis.>"})
    )
    with (
        context.start(conf=before) as servers,
        servers.client(user="web", protocol=3) as web,
        servers.client() as hidden,
        servers.client() as other,
    ):
        subscribe(hidden, "SUBSCRIBE", b"secret")
        for words in (
            ["SUBSCRIBE", "open", "secret"],
            ["PUBLISH", "secret", 1],
            ["PUBSUB", "NUMSUB", "secret"],
        ):
            assert web.call(*words) == NO_CHANNEL
        assert web.call("PUBSUB", "CHANNELS") == []
        replies = web.pipeline([["MULTI"], ["PUBLISH", "secret", 1], ["EXEC"]])
        assert replies[1] == NO_CHANNEL and replies[2].code == "EXECABORT"
        assert web.pipeline([["MULTI"], ["PUBLISH", "open", 1], ["EXEC"]])[-1] == [0]
        assert web.call("EVAL", "return redis.call('PUBLISH', 'secret', 1)", 0).code == "NOPERM"
        assert hidden.call("PING") == [b"pong", b""]

        subscribe(web, "PSUBSCRIBE", b"*")
        other.pipeline([["PUBLISH", "secret", 1], ["PUBLISH", "end", ""]])
        assert until_end(web) == []
        servers[0].reload(more=servers[0].more.replace(before, after))
        assert web.until_closed() == b""
        until(lambda: other.call("PUBSUB", "NUMPAT") == 0, "its pattern has gone")


@test(servers=(1,))
def subscriptions_outlast_a_login_within_their_account(context):
    with (
        context.start(conf=accounts({})) as servers,
        servers.client(protocol=3) as client,
        servers.client() as other,
    ):
        subscribe(client, "SUBSCRIBE", b"c")
        for user, password in (USER, PASSWORD), (USER, "wrong"), ("web", PASSWORD):
            assert (client.call("AUTH", user, password) == "OK") == (password == PASSWORD)
            assert other.call("PUBLISH", "c", user) == 1 and client.read() == [
                b"message",
                b"c",
                user.encode(),
            ]
        client.send("AUTH", "other", PASSWORD)
        assert client.until_closed() == b"+OK\r\n"
        until(lambda: other.call("PUBLISH", "c", "") == 0, "its channel has gone")


@test(servers=(1,))
def subscriptions_names_and_patterns_have_limits(context):
    with (
        context.start(conf=f"{ACCOUNTS}\nmax_subscriptions: 1000") as servers,
        servers.client(protocol=3) as client,
        servers.client() as other,
    ):
        for words in (
            ["SUBSCRIBE", "x" * 1025],
            ["PSUBSCRIBE", "x" * 1025],
            ["PUBLISH", "x" * 1025, 1],
        ):
            assert client.call(*words) == Error(
                "ERR a channel or pattern may have at most 1024 bytes"
            )
        assert "max_payload" in client.call("PUBLISH", "c", b"x" * 2 * MIB).text
        assert client.pipeline([["MULTI"], ["SUBSCRIBE", "c"], ["EXEC"]])[-1].code == "EXECABORT"
        subscribe(client, "SUBSCRIBE", *(b"%d" % number for number in range(999)))
        subscribe(client, "PSUBSCRIBE", b"*" + b"a" * 500 + b"b")
        assert client.call("SUBSCRIBE", "more") == Error("ERR maximum subscriptions exceeded")
        subscribe(client, "SUBSCRIBE", b"1")
        assert len(other.call("PUBSUB", "CHANNELS")) == 999
        assert other.call("PUBLISH", "a" * 1024, "") == 0
        assert client.until_closed() == b""
        until(lambda: other.call("PUBSUB", "CHANNELS") == [], "its channels have gone")


@test(servers=(1,))
def a_subscriber_that_never_reads_is_closed_as_a_slow_consumer(context):
    with (
        context.start(conf=f"{ACCOUNTS}\nmax_pending: 2MB") as servers,
        servers.client() as slow,
        servers.client() as publisher,
    ):
        subscribe(slow, "SUBSCRIBE", b"c")
        until(
            lambda: publisher.pipeline([["PUBLISH", "c", b"x" * (MIB // 2)]] * 4)[-1] == 0,
            "it is closed",
        )
        (closed,) = [
            row
            for row in servers[0].get("/connz?state=closed")["connections"]
            if row["type"] == "redis"
        ]
        assert "Slow Consumer" in closed["reason"]
