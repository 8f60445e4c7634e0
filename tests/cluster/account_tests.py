"""Accounts over several servers: imports and limits."""

import contextlib
import http.server
import itertools
import json
import threading

from lib.cluster.messages import add_leafnode_ports, end, is_known, leafnode, login, settle, take
from lib.cluster.replicas import create_filled, lead_from, messages_of, until_on, wipe
from lib.cluster.rig import Cluster, ask, healthy_cluster, store
from lib.identity import Key, enter
from lib.patient import nats
from lib.server import Server, free_port, until
from lib.wire import Closed, Wire
from run import test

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


def leafnode_of_both(context, urls, accounts):
    remotes = ", ".join(
        f'{{ url: "nats://{user}:p@{url}", account: {user.upper()} }}'
        for user, url in zip("ab", urls, strict=True)
    )
    conf = f"server_name: edge\nleafnodes {{ remotes: [{remotes}] }}\n{accounts}"
    return Server(context.binary, conf, jetstream=False)


def edge_accounts(of_a="", of_b=""):
    return f"""accounts {{ A {{ users: [{{user: a, password: p}}]\n{of_a} }}
                           B {{ users: [{{user: b, password: p}}]\n{of_b} }} }}"""


@test()
def imports_of_a_hub_join_two_accounts_of_one_leafnode(context):
    cluster = Cluster(context.binary, 2, conf=ACCOUNTS)
    urls = add_leafnode_ports(cluster)
    with cluster:
        cluster.until_whole()
        for hubs in (urls[:1] * 2, urls):
            with leafnode_of_both(context, hubs, edge_accounts()) as leaf:
                exporter, importer = login(leaf, "a"), login(leaf, "b")
                check_stream([exporter], [importer])
                importer.send("UNSUB 2\r\n")
                exporter.sub("help", "group")
                settle(exporter, *(login(member, "a") for member in cluster))
                check_service(exporter, [importer])


@test(only_ours=True)
def imports_of_a_hub_and_its_leafnode_do_not_loop(context):
    """The hub passes a request from B to A, and the leafnode from A to B."""
    accounts = edge_accounts(
        'imports: [{service: {account: B, subject: "s.>"}}]', 'exports: [{service: "s.>"}]'
    )
    for name in ("C1", ""):
        cluster = Cluster(context.binary, 2, conf=ACCOUNTS, name=name)
        urls = add_leafnode_ports(cluster)
        with cluster, leafnode_of_both(context, urls, accounts) as leaf:
            cluster.until_whole()
            wire, in_a = login(leaf, "b"), login(leaf, "a")
            wire.sub("s.*"), wire.flush()
            settle(in_a, *(login(member, "a") for member in cluster))
            settle(wire, *(login(member, "b") for member in cluster))
            for subject in ("s.one", "s.two", "s.three"):  # a copy would come in the next one's place
                wire.pub(subject)
                assert [op.subject for op in take(wire, 2)] == [subject] * 2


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


def limited(limits):
    return f"accounts {{ A {{ users: [{{user: a, password: p}}], limits {{ {limits} }} }} }}\n"


def is_open(wire):
    try:
        wire.flush()
    except (Closed, ConnectionError):
        return False
    return True


@test(only_ours=True)
def a_limit_on_connections_holds_for_the_cluster(context):
    with Cluster(context.binary, 2, conf=limited("max_connections: 3")) as cluster:
        cluster.until_whole()
        wires = [login(member, "a") for member in cluster for _ in range(2)]
        until(lambda: sum(map(is_open, wires)) == 3, "one too many is closed")
        assert not is_open(login(cluster["n2"], "a"))
        for member in cluster:
            member.reload(more=limited("max_connections: 1"))
        until(lambda: sum(map(is_open, wires)) == 1, "the lower limit")
        cluster["n1"].kill()
        until(lambda: is_open(login(cluster["n2"], "a")), "the place of a lost server's client")


@test(only_ours=True)
def a_limit_on_leafnodes_holds_for_the_cluster(context):
    cluster = Cluster(context.binary, 2, conf=limited("max_leafnodes: 2, max_payload: 10"))
    urls = add_leafnode_ports(cluster)

    def counts():
        return [member.get("/leafz")["leafnodes"] for member in cluster]

    with (
        cluster,
        leafnode(context, "one", f"a:p@{urls[0]}") as one,
        leafnode(context, "two", f"a:p@{urls[1]}") as two,
    ):
        until(lambda: counts() == [1, 1], counts)
        for member in cluster:
            member.reload(more=member.more.replace("max_leafnodes: 2", "max_leafnodes: 1"))
        until(lambda: counts() == [1, 0], counts)
        one.stop()
        until(lambda: counts() == [0, 1], counts)
        above, below = login(cluster["n2"], "a"), Wire(two.port)
        above.sub("x"), settle(above, below), below.pub("x", bytes(11))
        until(lambda: "Maximum Payload Violation" in two.log_text(), two.log_text)


@contextlib.contextmanager
def url_resolver(tokens):
    """The URL under which it serves tokens, by account key. A list has one answer for each request."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            page = tokens.get(self.path[1:], "")
            page = ((page.pop(0) if len(page) > 1 else page[0]) if isinstance(page, list) else page).encode()
            self.send_response(200 if page else 503)
            self.send_header("Content-Length", str(len(page)))
            self.end_headers()
            self.wfile.write(page)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as web:
        threading.Thread(target=web.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{web.server_address[1]}/"
        finally:
            web.shutdown()


@test(only_ours=True)
def servers_fetch_an_account_whose_users_come_to_another_one(context):
    operator, system, account, user = Key("O"), Key("A"), Key("A"), Key("U")
    token = operator.account(account, limits={"disk_storage": -1})
    tokens = {system.public: operator.account(system), account.public: [token, "", token]}
    with url_resolver(tokens) as url:
        conf = f'operator: {operator.operator()}\nsystem_account: {system.public}\nresolver: URL("{url}")\n'
        cluster = Cluster(context.binary, conf=conf, jetstream=True)
        for member in cluster:
            member.routes = [other.route for other in cluster]
        with cluster:
            cluster.until_healthy()
            with enter(cluster["n1"].port, user, account.user(user)) as wire:
                until(lambda: all(account.public in member.get("/accountz")["accounts"] for member in cluster))
                messages = create_filled(wire, "S", 3)
                wipe(cluster["n3"])
                cluster["n3"].start().until_logged("snapshot transfer finished account=")
                until_on(wire, "S", 3)
                lead_from(wire, "S", "n3")
                assert messages_of(wire, "S") == messages


@test()
def each_tier_has_its_own_limits(context):
    operator, system, account, user = Key("O"), Key("A"), Key("A"), Key("U")
    tiers = {
        "R1": {"disk_storage": 1000, "streams": 1, "consumer": 2},
        "R3": {"disk_storage": 3000, "streams": 1, "consumer": 1},
    }
    conf = f"""operator: {operator.operator()}
      system_account: {system.public}
      resolver: MEMORY
      resolver_preload {{
        {system.public}: {operator.account(system)}
        {account.public}: {operator.account(account, limits={"tiered_limits": tiers})}
      }}\n"""
    cluster = Cluster(context.binary, conf=conf, jetstream=True)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    with cluster:
        cluster.until_healthy()
        wire = enter(cluster["n1"].port, user, account.user(user))
        for name, replicas in (("R1", 1), ("R3", 3)):
            ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas})
        for replicas, code in ((1, 10027), (2, 10120), (3, 10027)):
            answer = wire.api("STREAM.CREATE.X", {"name": "X", "num_replicas": replicas})
            assert answer["error"]["err_code"] == code, answer
        assert b"error" not in until(lambda: wire.request("R3", bytes(2000)).data)
        info = ask(wire, "INFO", wanted=lambda info: info.get("storage", 0) > 6000)
        assert (info["tiers"]["R3"]["storage"], info["tiers"]["R1"]["storage"]) == (3 * 2032, 0)
        assert b"error" not in until(lambda: wire.request("R1", bytes(900)).data)
        assert b"10002" in wire.request("R3", bytes(2900)).data
        for i, (replicas, code) in enumerate([(1, 0), (3, 0), (1, 0), (1, 10026), (3, 10026)]):
            config = {"durable_name": f"c{i}", "ack_policy": "explicit", "num_replicas": replicas}
            answer = wire.api(f"CONSUMER.CREATE.R3.c{i}", {"stream_name": "R3", "config": config})
            assert answer.get("error", {}).get("err_code", 0) == code, answer
        info = ask(wire, "INFO", wanted=lambda info: info.get("consumers") == 3)
        assert [info["tiers"][name]["consumers"] for name in tiers] == [2, 1]


@test(only_ours=True)
def a_stream_whose_tier_is_removed_gets_no_new_consumer(context):
    operator, system, account, user = Key("O"), Key("A"), Key("A"), Key("U")

    def with_tier(name):
        tiers = {name: {"disk_storage": 1000, "consumer": 1}}
        return f"""operator: {operator.operator()}
          system_account: {system.public}
          resolver: MEMORY
          resolver_preload {{
            {system.public}: {operator.account(system)}
            {account.public}: {operator.account(account, limits={"tiered_limits": tiers})}
          }}\n"""

    cluster = Cluster(context.binary, conf=with_tier("R1"), jetstream=True)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    with cluster:
        cluster.until_healthy()
        wire = enter(cluster["n1"].port, user, account.user(user))
        ask(wire, "STREAM.CREATE.S", {"name": "S"})
        for member in cluster:
            member.reload(more=with_tier("R3"))
        answer = wire.api("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c"}})
        assert answer.get("error", {}).get("err_code") == 10120, answer


@test()
def a_pull_passes_imports_on_both_sides_of_a_leafnode(context):
    def accounts(api, more=""):
        subject = f"{api}.CONSUMER.MSG.NEXT.>"
        return f"""accounts {{
          A {{ users: [{{user: a, password: p}}]\n {more}
               exports: [{{service: "{subject}", response: stream}}] }}
          B {{ users: [{{user: b, password: p}}]
               imports: [{{service: {{account: A, subject: "{subject}"}}}}] }}
        }}\n"""

    address = f"127.0.0.1:{free_port()}"
    above = accounts("$JS.API", "jetstream: enabled") + f'leafnodes {{ listen: "{address}" }}'
    below = (
        accounts("$JS.hub.API")
        + f'leafnodes {{ remotes: [{{url: "nats://b:p@{address}", account: A}}] }}'
    )
    with (
        Server(context.binary, above, jetstream="domain: hub\n") as hub,
        Server(context.binary, below, jetstream=False) as leaf,
    ):
        owner, reader = login(hub, "a"), login(leaf, "b")
        owner.api("STREAM.CREATE.S", {"name": "S"})
        owner.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
        until(lambda: is_known(reader, "$JS.hub.API.CONSUMER.MSG.NEXT.S.C"), "the leafnode")
        owner.request("S", "kept")
        assert [(op.subject, op.data) for op in take(reader)] == [("S", b"kept")]


@test(only_ours=True)
def a_server_that_starts_without_an_account_serves_its_streams_when_it_comes(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        messages = {"S": create_filled(wire, "S", 3), "ONE": create_filled(wire, "ONE", 1, ["on:n3"])}
        whole = late.more
        late.stop()
        late.more = whole.replace("jetstream: enabled", "jetstream: disabled")
        late.start()
        store(wire, "S", "missed")
        messages["S"].append("missed")
        late.reload(more=whole)
        until_on(wire, "S", 3)
        lead_from(wire, "S", "n3")
        for name, before in messages.items():
            store(wire, name, "later")
            assert messages_of(wire, name) == [*before, "later"]


@test(only_ours=True)
def a_stream_that_has_elected_a_leader_without_its_account_is_served_when_it_comes(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3)
            config = {"durable_name": "C", "deliver_subject": "pushed", "deliver_policy": "new"}
            ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
        whole = {member.name: member.more for member in cluster}

        def elections():
            return sum(member.log_text().count("new stream leader") for member in cluster)

        for member in cluster:
            member.kill()
            member.more = member.more.replace("jetstream: enabled", "jetstream: disabled")
        before = elections()
        for member in cluster:
            member.start()
        until(lambda: elections() > before, "a leader")
        for member in cluster:
            member.reload(more=whole[member.name])
        with cluster["n1"].wire() as wire:
            wire.sub("pushed")
            store(wire, "S", "later")
            assert wire.take(lambda op: getattr(op, "subject", "") == "S").data == b"later"
            assert messages_of(wire, "S") == [*messages, "later"]
        assert not any("waits for a restart" in member.log_text() for member in cluster)
