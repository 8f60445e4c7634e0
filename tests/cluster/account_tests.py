"""Accounts over several servers: imports and limits."""

import contextlib
import itertools
import json

from message_tests import add_leafnode_ports, end, is_known, settle, take
from patient import nats
from rig import Cluster
from run import test
from server import Server, free_port, until
from wire import Wire

ACCOUNTS = """
accounts {
  A { users: [{user: a, password: p}], jetstream: enabled
      exports: [{stream: "news.>"}, {stream: end}, {stream: "known.*"}, {stream: "deliver.>"}
                {service: help, latency: metrics}, {service: "s.>"}
                {service: "$JS.API.>", response_type: stream}, {service: "$JS.ACK.>"}
                {service: "$JS.FC.>"}] }
  B { users: [{user: b, password: p}], jetstream: enabled
      imports: [{stream: {account: A, subject: "news.>"}, prefix: a}
                {stream: {account: A, subject: end}}, {stream: {account: A, subject: "known.*"}}
                {stream: {account: A, subject: "deliver.>"}}
                {service: {account: A, subject: help}, to: "a.help"}
                {service: {account: A, subject: "s.>"}}
                {service: {account: A, subject: "$JS.API.>"}, to: "JSA.>"}
                {service: {account: A, subject: "$JS.ACK.>"}}
                {service: {account: A, subject: "$JS.FC.>"}}] }
}
"""
NUMBERS = itertools.count(1_000_000)


def login(server, user):
    return Wire(server.port, {"user": user, "pass": "p"})


def until_heard(senders, listeners):
    """The servers of the senders, in A, know what the listeners want by now."""
    for listener in listeners:
        subject = f"known.{next(NUMBERS)}"
        listener.sub(subject)
        for sender in senders:
            until(lambda sender=sender, subject=subject: is_known(sender, subject), subject)


def check_stream(senders, listeners):
    for wire in listeners:
        wire.sub("a.news.*"), wire.sub("a.>"), wire.sub("a.news.x", "group"), wire.sub("end")
    until_heard(senders, listeners)
    for sender in senders:
        for _ in range(20):
            sender.pub("news.x")
        came = end(sender, *listeners)
        assert {op.subject for ops in came for op in ops} == {"a.news.x"}
        assert [sum(op.sid != "3" for op in ops) for ops in came] == [40] * len(listeners)
        assert sum(op.sid == "3" for ops in came for op in ops) == 20


def check_service(responder, requesters):
    for number, wire in enumerate(requesters * 2):  # a copy would come in the place of the next
        inbox = wire.new_inbox()
        wire.pub("a.help", str(number), inbox)
        (request,) = take(responder)
        assert request.data == b"%d" % number and '"acc":"B"' in request.headers
        responder.pub(request.reply, "answer")
        assert [(op.subject, op.data) for op in take(wire)] == [(inbox, b"answer")]


def leafnode(context, name, url):
    conf = f'server_name: {name}\nleafnodes {{ remotes: [{{ url: "nats://{url}" }}] }}\n'
    return Server(context.binary, conf, jetstream=False)


@test()
def imports_reach_each_server_and_leafnode_once(context):
    cluster = Cluster(context.binary, conf=ACCOUNTS)
    urls = add_leafnode_ports(cluster)
    with (
        cluster,
        leafnode(context, "of-a", f"a:p@{urls[0]}") as leaf_a,
        leafnode(context, "of-b", f"b:p@{urls[1]}") as leaf_b,
    ):
        cluster.until_whole()
        exporters = [login(member, "a") for member in cluster] + [Wire(leaf_a.port)]
        importers = [login(member, "b") for member in cluster] + [Wire(leaf_b.port)]
        check_stream(exporters, importers)
        for wire in importers:
            wire.send("UNSUB 2\r\n"), wire.flush()
        for responder in exporters[2:]:
            sid = responder.sub("help")
            settle(*exporters)
            check_service(responder, importers)
            responder.send(f"UNSUB {sid}\r\n")
        until(lambda: not is_known(importers[0], "a.help"), "no responders")


@test()
def a_hub_gets_once_what_a_cluster_of_its_leafnodes_imports(context):
    port = free_port()
    remote = f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}", account: B }}] }}\n'
    with (
        Server(
            context.binary, f'leafnodes {{ listen: "127.0.0.1:{port}" }}', jetstream=False
        ) as hub,
        Cluster(context.binary, conf=ACCOUNTS + remote) as cluster,
    ):
        cluster.until_whole()
        exporters, above = [login(member, "a") for member in cluster], Wire(hub.port)
        check_stream(exporters, [above])
        above.send("UNSUB 2\r\n")
        exporters[0].sub("help", "group")
        settle(*exporters)
        check_service(exporters[0], [above])


@test()
def latency_names_a_responder_at_another_server(context):
    with Cluster(context.binary, 2, conf=ACCOUNTS) as cluster:
        cluster.until_whole()
        ear, responder = (login(member, "a") for member in cluster)
        ear.sub("metrics"), responder.sub("help")
        settle(ear, responder)
        check_service(responder, [login(cluster["n1"], "b")])
        metric = json.loads(take(ear, 2)[1].data)
        assert (metric["status"], metric["requestor"]["acc"]) == (200, "B")
        assert metric["responder"]["server"] == "n2" and metric["total"] > 0


@test(only_ours=True)
async def a_replicated_stream_is_used_from_another_account(context):
    cluster = Cluster(context.binary, conf=ACCOUNTS, jetstream=True)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    with cluster:
        cluster.until_healthy()
        async with contextlib.AsyncExitStack() as stack:
            for member in cluster:
                client = await nats.connect(member.url, user="b", password="p")
                js = (await stack.enter_async_context(client)).jetstream(prefix="JSA")
                await js.add_stream(name="S", subjects=["s.>"], num_replicas=3)
                await js.publish("s.x", member.name.encode())
                (message,) = await (await js.pull_subscribe("s.>", "C", "S")).fetch(1)
                assert (message.subject, message.data) == ("s.x", member.name.encode())
                await message.ack_sync()
        wire = login(cluster["n2"], "b")
        origin = {"name": "S", "external": {"api": "JSA", "deliver": "deliver.b"}}
        assert "error" not in wire.api("STREAM.CREATE.M", {"name": "M", "mirror": origin})
        until(lambda: wire.api("STREAM.INFO.M")["state"]["messages"] == 3, "the mirror")
