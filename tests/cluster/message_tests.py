"""Messages: what is published at one server reaches who wants it at the others."""

import collections
import contextlib
import itertools
import json
import os
import signal

from lib.cluster.messages import add_leafnode_ports, end, is_known, settle, take
from lib.cluster.rig import Cluster
from lib.server import Server, free_port, until
from lib.wire import Closed, Wire
from run import test

ACCOUNTS = """
accounts {
  $SYS { users: [{ user: sys, password: pw }] }
  A { users: [{ user: a, password: pw }] }
  B { users: [{ user: b, password: pw }] }
}
no_auth_user: a
"""
SYSTEM = {"user": "sys", "pass": "pw"}


@contextlib.contextmanager
def joined(context, **options):
    """A cluster, and a client at each of its servers."""
    with Cluster(context.binary, **options) as cluster:
        cluster.until_whole()
        yield cluster, [member.wire() for member in cluster]


@test()
def each_subscription_gets_a_message_once(context):
    with joined(context) as (_, wires):
        for wire in wires:
            for subject in ("a.b", "a.*", "a.>", "end"):
                wire.sub(subject)
        settle(*wires)
        for sender in wires:
            sender.pub("a.b", "1")
            sender.pub("a.b.c", "2")
            sender.pub("a", "3")
            for came in end(sender, *wires):
                subjects = collections.Counter(op.subject for op in came)
                assert subjects == {"a.b": 3, "a.b.c": 1}, subjects


@test()
def members_of_a_group_have_equal_shares(context):
    """1, 2 and 3 members at three servers; whoever publishes."""
    rounds = 12000
    with joined(context) as (_, wires):
        for members, wire in enumerate(wires, 1):
            wire.sub("end")
            for _ in range(members):
                wire.sub("work", "group")
        settle(*wires)
        for sender in wires:
            for _ in range(rounds):
                sender.pub("work")
            shares = [len(came) for came in end(sender, *wires)]
            assert sum(shares) == rounds, shares
            for members, share in enumerate(shares, 1):
                assert abs(share - rounds * members / 6) < rounds * 0.05, shares


@test()
def a_member_that_leaves_a_group_costs_it_no_message(context):
    """n1 hears too late that the member at n3 has left."""
    with joined(context) as (_, (sender, stays, leaves)):
        stays.sub("work", "q")
        sid = leaves.sub("work", "q")
        leaves.send(f"UNSUB {sid} 5\r\n")
        settle(sender, stays, leaves)
        sender.send("".join(f"PUB work 3\r\n{i:03}\r\n" for i in range(200)))
        got = take(leaves, 5) + [take(stays)[0] for _ in range(195)]
        assert sorted(int(op.data) for op in got) == list(range(200))


@test()
def members_that_are_denied_on_two_servers_leave_all_to_the_third(context):
    users = """authorization { users: [ { user: all, password: p }
      { user: some, password: p, permissions: { subscribe: { deny: "work.secret" } } } ] }\n"""
    with Cluster(context.binary, conf=users) as cluster:
        cluster.until_whole()
        names = ("all", "some", "some")
        wires = [m.wire(user=name, **{"pass": "p"}) for m, name in zip(cluster, names)]
        for wire in wires:
            wire.sub("work.*", "q")
        settle(*wires)
        wires[0].send("".join(f"PUB work.secret 3\r\n{i:03}\r\n" for i in range(500)))
        assert sorted(int(take(wires[0])[0].data) for _ in range(500)) == list(range(500))


@test(only_ours=True)
def members_that_are_denied_on_four_servers_leave_all_to_the_fifth(context):
    users = """authorization { users: [ { user: all, password: p }
      { user: some, password: p, permissions: { subscribe: { deny: "work.secret" } } } ] }\n"""
    with Cluster(context.binary, 5, conf=users) as cluster:
        cluster.until_whole()
        names = ("all", "some", "some", "some", "some")
        wires = [m.wire(user=name, **{"pass": "p"}) for m, name in zip(cluster, names)]
        for wire in wires:
            wire.sub("work.*", "q")
        settle(*wires)
        for sender in wires[:2]:
            sender.send("".join(f"PUB work.secret 3\r\n{i:03}\r\n" for i in range(200)))
            assert sorted(int(take(wires[0])[0].data) for _ in range(200)) == list(range(200))


@test()
def a_request_is_answered_from_wherever(context):
    with joined(context) as (_, wires):
        for at, wire in enumerate(wires):
            wire.sub(f"serve.{at}")
        settle(*wires)
        for client, (at, server) in itertools.product(wires, enumerate(wires)):
            inbox = client.new_inbox()
            client.pub(f"serve.{at}", "ping", reply=inbox)
            (request,) = take(server)
            assert (request.reply, request.data) == (inbox, b"ping")
            server.pub(request.reply, "pong")
            (answer,) = take(client)
            assert (answer.subject, answer.data) == (inbox, b"pong")
        for wire in wires:
            assert "503" in wire.request("nobody.there").headers


@test()
def a_subscriber_comes_and_goes(context):
    with joined(context) as (_, wires):
        sender, listener = wires[0], wires[2]
        for _ in range(20):
            sid = listener.sub("news")
            settle(listener, sender)
            sender.pub("news", "1")
            assert take(listener)[0].data == b"1"
            listener.send(f"UNSUB {sid}\r\n")
            settle(listener, sender)
            assert not is_known(sender, "news")
        listener.sub("news")
        settle(listener, sender)
        listener.close()
        until(lambda: not is_known(sender, "news"), "it has left")


@test()
def a_hundred_thousand_messages_keep_their_order(context):
    count = 100_000
    with joined(context) as (_, wires):
        sender, listener = wires[1], wires[2]
        listener.sub("count")
        settle(listener, sender)
        for first in range(0, count, 1000):
            numbers = [str(number) for number in range(first, first + 1000)]
            sender.send("".join(f"PUB count {len(n)}\r\n{n}\r\n" for n in numbers))
            for number, op in zip(numbers, take(listener, 1000), strict=True):
                assert op.data.decode() == number


@test()
def a_server_that_was_killed_takes_part_again(context):
    with joined(context) as (cluster, wires):
        sender, listener = wires[0], wires[1]
        listener.sub("news")
        settle(sender, listener)
        cluster["n2"].kill()
        until(lambda: not is_known(sender, "news"), "it has left")
        cluster["n2"].start()
        cluster.until_whole()
        with cluster["n2"].wire() as back:
            back.sub("news")
            sender.sub("answers")
            settle(sender, back, wires[2])
            sender.pub("news", "again")
            assert take(back)[0].data == b"again"
            back.pub("answers", "here")
            assert take(sender)[0].data == b"here"


@test()
def large_payloads_and_headers_arrive_whole(context):
    with joined(context) as (_, wires):
        wires[2].sub("big")
        settle(*wires)
        for size in (0, 1, 4095, 4096, 70_000, 1 << 20):
            data = (b"0123456789abcdef" * (size // 16 + 1))[:size]
            wires[0].pub("big", data, reply="back")
            (op,) = take(wires[2])
            assert (op.subject, op.reply, op.headers) == ("big", "back", None) and op.data == data
            data = data[: size - min(size, 100)]
            wires[1].pub("big", data, headers={"Kind": "large", "Size": size})
            (op,) = take(wires[2])
            assert op.headers == f"NATS/1.0\r\nKind: large\r\nSize: {size}\r\n\r\n"
            assert op.data == data


@test()
def accounts_are_apart(context):
    with joined(context, conf=ACCOUNTS) as (cluster, wires):
        others = [member.wire(user="b", **{"pass": "pw"}) for member in cluster]
        for wire in wires + others:
            wire.sub("x")
            wire.sub("end")
        settle(*wires)
        settle(*others)
        wires[0].pub("x", "A")
        others[0].pub("x", "B")
        for came in end(wires[0], *wires):
            assert [op.data for op in came] == [b"A"]
        for came in end(others[0], *others):
            assert [op.data for op in came] == [b"B"]


@test()
def mappings_apply_where_a_message_comes_in(context):
    conf = "accounts { A { users: [{ user: a, password: pw }], mappings: { m: [{ destination: z, weight: 100 }] } } }"
    with joined(context, conf=conf + "\nno_auth_user: a\n") as (_, wires):
        for subject in ("m", "z", "end"):
            wires[1].sub(subject)
        settle(*wires)
        for sender in wires:
            sender.pub("m", "x")
            assert [op.subject for op in end(sender, wires[1])[0]] == ["z"]


@test(only_ours=True)
def an_account_that_a_server_lacks_is_told_of_and_can_come_later(context):
    with Cluster(context.binary, 2, conf=ACCOUNTS) as cluster:
        cluster.until_whole()
        more = ACCOUNTS.replace("  B {", "  C { users: [{ user: c, password: pw }] }\n  B {")
        cluster["n2"].reload(more=more)
        cluster["n1"].until_logged("account=C server=n2")
        cluster["n1"].reload(more=more)
        user = {"user": "c", "pass": "pw"}
        for member in cluster:
            until(lambda member=member: can_connect(member, user), "the account is there")
        wires = [member.wire(**user) for member in cluster]
        for wire in wires:
            wire.sub("x")
        settle(*wires)
        for wire in wires:
            wire.pub("x")
        for wire in wires:
            take(wire, 2)


def can_connect(member, user):
    try:
        member.wire(**user).flush()
    except Closed:
        return False
    return True


@test()
def all_servers_answer_the_system_account(context):
    with joined(context, conf=ACCOUNTS) as (cluster, wires):
        names = {member.name for member in cluster}
        with cluster["n1"].wire(**SYSTEM) as system, cluster["n3"].wire(**SYSTEM) as other:
            settle(system, other)

            def answers(client, subject, count=3):
                inbox = client.new_inbox()
                client.pub(subject, reply=inbox)
                return [json.loads(op.data) for op in take(client, count)]

            for subject in (
                "SERVER.PING",
                "SERVER.PING.VARZ",
                "SERVER.PING.CONNZ",
                "ACCOUNT.A.CONNZ",
                "ACCOUNT.PING.STATZ",
            ):
                came = answers(system, f"$SYS.REQ.{subject}")
                assert {answer["server"]["name"] for answer in came} == names, subject
            came = answers(system, "$SYS.REQ.SERVER.PING")
            assert {answer["statsz"]["active_servers"] for answer in came} == {3}
            assert len(answers(wires[0], "$SYS.REQ.ACCOUNT.PING.CONNZ")) == 3
            (user,) = answers(wires[0], "$SYS.REQ.USER.INFO", 1)
            assert user["server"]["name"] == "n1"

            other.sub("$SYS.ACCOUNT.A.CONNECT")
            settle(system, other)
            cluster["n1"].wire().flush()
            event = json.loads(take(other)[0].data)
            assert event["server"]["name"] == "n1" and event["client"]["acc"] == "A"


@test()
def a_trace_tells_of_each_server(context):
    with joined(context) as (_, wires):
        wires[0].sub("trace")
        wires[1].sub("a.*")
        wires[1].sub("a.b", "group")
        settle(*wires)
        wires[0].pub("a.b", "x", headers={"Nats-Trace-Dest": "trace"})
        traces = {}
        for op in take(wires[0], 2):
            event = json.loads(op.data)
            traces[event["server"]["name"]] = event
        first, second = traces["n1"], traces["n2"]
        assert first["hops"] == 1 and "hops" not in second
        hop = first["events"][1]
        assert (hop["type"], hop["kind"], hop["name"], hop["hop"]) == ("eg", 1, "n2", "1")
        assert second["request"]["header"]["Nats-Trace-Hop"] == ["1"]
        entry = second["events"][0]
        assert (entry["type"], entry["kind"], entry["name"]) == ("in", 1, "n1")
        assert {event["sub"] for event in second["events"][1:]} == {"a.*", "a.b"}


@test()
def permissions_of_routes_hold_both_ways(context):
    rules = 'permissions { import: { allow: ["in.>", "known.*"] }, export: { deny: "secret.*" } }'
    with joined(context, size=2, block=rules) as (cluster, (one, two)):
        shown = cluster["n1"].get("/routez")
        assert shown["import"] == {"allow": ["in.>", "known.*"]}
        assert shown["export"] == {"deny": ["secret.*"]}
        for subject in ("in.a", "in.>", "other", ">", "secret.*"):
            two.sub(subject)
        settle(one, two)
        one.pub("other")
        one.pub("secret.a")
        one.pub("secret.a", headers={"Nats-Trace-Dest": "trace"})
        one.pub("in.a")
        assert [op.subject for op in take(two, 2)] == ["in.a", "in.a"]


@test(only_ours=True)
def what_is_denied_for_import_does_not_come_by_a_wider_subscription(context):
    rules = 'permissions { import: { deny: "secret.*" } }'
    with joined(context, size=2, block=rules) as (_, (one, two)):
        two.sub(">")
        settle(one, two)
        one.pub("secret.a")
        one.pub("open")
        assert take(two)[0].subject == "open"


def leafnode(context, name, urls, leaf_cluster):
    """A server of a cluster of leafnodes; its own cluster port has no routes here."""
    remotes = " ".join(f'{{ url: "nats://{url}" }}' for url in urls)
    conf = f"server_name: {name}\nleafnodes {{ remotes: [{remotes}] }}\n"
    if leaf_cluster:
        conf += f'cluster {{ name: {leaf_cluster}, listen: "127.0.0.1:{free_port()}" }}\n'
    return Server(context.binary, conf, jetstream=False, monitor=True)


@test()
def large_messages_in_a_row_cross_a_leafnode_and_a_route_whole(context):
    payloads = [os.urandom(size) for size in (900_000, 7, 70_000, 1_000_000, 300_000, 65_536) * 4]
    cluster = Cluster(context.binary)
    conf = f'leafnodes {{ remotes: [{{ url: "nats://{add_leafnode_ports(cluster)[0]}" }}] }}\n'
    with cluster, Server(context.binary, conf, jetstream=False) as leaf:
        cluster.until_whole()
        wires = Wire(leaf.port), cluster["n3"].wire()
        for subject, (sender, listener) in zip("ab", (wires, wires[::-1])):
            listener.sub(subject)
            settle(*wires)
            for data in payloads:
                sender.pub(subject, data)
            assert [op.data for op in take(listener, len(payloads))] == payloads


@test()
def leafnodes_at_two_servers_get_a_message_once(context):
    cluster = Cluster(context.binary)
    urls = add_leafnode_ports(cluster)
    with cluster, contextlib.ExitStack() as leafs:
        cluster.until_whole()
        at = [
            leafs.enter_context(leafnode(context, f"leaf{i}", urls[i : i + 1], "L"))
            for i in range(2)
        ]
        for leaf in at:
            until(lambda leaf=leaf: leaf.get("/leafz")["leafnodes"], "connected")
        wires = [member.wire() for member in cluster] + [Wire(leaf.port) for leaf in at]
        for wire in wires:
            wire.sub("end")
            wire.sub("news")
        settle(*wires[:3])
        for member, leaf in itertools.product(wires[:3], wires[3:]):
            settle(member, leaf)
        for sender in wires[:3]:
            sender.pub("news")
            assert [len(came) for came in end(sender, *wires)] == [1] * 5
        for sender, others in ((wires[3], wires[:4]), (wires[4], wires[:3] + wires[4:])):
            sender.pub("news")
            assert [len(came) for came in end(sender, *others)] == [1] * 4


@test()
def a_loop_of_leafnodes_through_the_cluster_is_found(context):
    cluster = Cluster(context.binary)
    urls = add_leafnode_ports(cluster)
    port = free_port()
    middle = f'leafnodes {{ listen: "127.0.0.1:{port}", remotes: [{{ url: "nats://{urls[0]}" }}] }}'
    far = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}" }}, {{ url: "nats://{urls[1]}" }}] }}'
    with cluster:
        cluster.until_whole()
        with (
            Server(context.binary, f"server_name: middle\n{middle}\n", jetstream=False) as one,
            Server(context.binary, f"server_name: far\n{far}\n", jetstream=False) as two,
        ):
            servers = [one, two, *cluster]
            until(lambda: any("Loop detected" in s.log_text() for s in servers), "the loop")


@test()
def servers_with_one_hub_pass_a_message_on_once(context):
    port = free_port()
    conf = f'server_name: hub\nleafnodes {{ listen: "127.0.0.1:{port}" }}\n'
    remote = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}" }}] }}\n'
    with (
        Server(context.binary, conf, jetstream=False, monitor=True) as hub,
        Cluster(context.binary, conf=remote) as cluster,
    ):
        cluster.until_whole()
        until(lambda: hub.get("/leafz")["leafnodes"] == 3, "connected")
        above, wires = Wire(hub.port), [member.wire() for member in cluster]
        for wire in [above, *wires]:
            for subject in ("news", "end"):
                wire.sub(subject)
            wire.sub("work", "group")
        settle(*wires)
        for wire in wires:
            settle(above, wire)
        for sender in [above, *wires]:
            sender.pub("news")
            assert [len(came) for came in end(sender, above, *wires)] == [1] * 4
            for _ in range(50):
                sender.pub("work")
            assert sum(len(came) for came in end(sender, above, *wires)) == 50


@test()
def a_server_that_stands_still_stops_nobody_else(context):
    with joined(context) as (cluster, wires):
        for wire in wires[1:]:
            wire.sub("load")
        settle(*wires)
        cluster["n3"].signal(signal.SIGSTOP)
        try:
            payload = b"x" * 65536
            for _ in range(40):
                for _ in range(50):
                    wires[0].pub("load", payload)
                take(wires[1], 50)
        finally:
            cluster["n3"].signal(signal.SIGCONT)
        cluster.until_whole()
        with cluster["n3"].wire() as back:
            back.sub("after")
            settle(wires[0], wires[1], back)
            wires[0].pub("after", "1")
            assert take(back)[0].data == b"1"


@test(only_ours=True)
def servers_that_stop_together_end_cleanly(context):
    """Workers still remove the subscriptions of the others when they end: a sanitizer finds lost mail."""
    with Cluster(context.binary, conf="workers: 3\n") as cluster, contextlib.ExitStack() as stack:
        cluster.until_whole()
        for member in cluster:
            wire = stack.enter_context(member.wire())
            wire.send("".join(f"SUB a.{n} s{n}\r\n" for n in range(30_000)))
            wire.request("nobody.there")
        for member in cluster:
            member.signal(signal.SIGTERM)
        assert [member.process.wait() for member in cluster] == [0, 0, 0]
