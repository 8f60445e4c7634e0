"""Super-clusters: messages, queue groups, gossip and monitoring across gateways."""

import contextlib
import itertools
import json
import os
import signal

from lib.cluster.gateways import counts_of, settle, subscriber
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import SYSTEM, ask, store
from lib.line import Line
from lib.server import Server, until
from lib.wire import Msg, Wire
from run import test


@test()
def messages_and_requests_cross_gateways_once_and_only_when_wanted(context):
    with SuperCluster(context, {"east": 2, "west": 2, "solo": 1}) as regions:
        source = regions["east"][0]
        wires = [subscriber(server, "news.>") for server in regions]
        publisher = source.wire()
        settle(publisher, *wires)
        for at in range(100):
            publisher.pub("news.a", str(at), headers={"At": at})
        for seen in settle(publisher, *wires):
            assert [op.data for op in seen] == [b"%d" % at for at in range(100)]
            assert "At: 99" in seen[-1].headers

        service = subscriber(regions["solo"][0], "time")
        settle(publisher, service)
        publisher.pub("time", reply=publisher.new_inbox())
        service.pub(service.take(lambda op: isinstance(op, Msg) and op.subject == "time").reply, "noon")
        assert publisher.take(lambda op: isinstance(op, Msg)).data == b"noon"
        assert "503" in publisher.request("nobody").headers

        def bytes_to_west():
            return source.get("/gatewayz")["outbound_gateways"]["west"]["connection"]["out_bytes"]

        before = bytes_to_west()
        publisher.pub("unwanted", b"x" * 500_000)
        publisher.flush()
        assert bytes_to_west() - before < 100_000


@test()
def queue_groups_prefer_their_cluster_then_its_leafnodes_then_another_cluster(context):
    with SuperCluster(context, {"east": 2, "west": 2}, conf='leafnodes { listen: "127.0.0.1:-1" }\n') as regions:
        hub = regions["east"][1]
        remote = f'leafnodes {{ remotes: [{{ url: "nats://a:a@127.0.0.1:{hub.get("/varz")["leaf"]["port"]}" }}] }}\n'
        with Server(context.binary, remote, jetstream=False) as leafnode:
            leafnode.wire = lambda: type(publisher)(leafnode.port)
            publisher = regions["east"][0].wire()
            places = (hub, leafnode, *regions["west"])
            near, leaf, *far = wires = [subscriber(server, "work", "q") for server in places]
            assert counts_of(publisher, "work", wires, 100) == [100, 0, 0, 0]
            near.send("UNSUB 1\r\n")
            assert counts_of(publisher, "work", wires, 100) == [0, 100, 0, 0]
            leaf.send("UNSUB 1\r\n")
            counts = counts_of(publisher, "work", wires, 100)
            assert counts[:2] == [0, 0] and sum(counts) == 100 and min(counts[2:]) > 0, counts
            assert sum(counts_of(leaf, "work", far, 100)) == 100


@test()
def only_the_nearest_other_cluster_gets_a_message_for_a_queue_group(context):
    rtt_s = {("here", "far"): 0.3}
    with SuperCluster(context, {"here": 1, "far": 1, "near": 1}, rtt_s=rtt_s) as regions:
        here = regions["here"][0]
        publisher = here.wire()
        wires = [subscriber(regions[name][0], "work", "q") for name in ("far", "near")]
        until(lambda: counts_of(publisher, "work", wires, 20) == [0, 20], "the round trips to be measured")
        wires[1].send("UNSUB 1\r\n")
        assert counts_of(publisher, "work", wires, 20) == [20, 0]


@test()
def gossip_completes_the_super_cluster_and_brings_back_a_server(context):
    knows = {"west": ["east"], "south": ["west"]}
    with SuperCluster(context, {"east": 2, "west": 2, "south": 1}, knows=knows) as regions:
        regions["west"][1].kill()
        regions["west"][1].start()
        regions.until_whole()
        wires = [subscriber(server, "all") for server in regions]
        for server in regions:
            assert counts_of(server.wire(), "all", wires, 1) == [1] * 5


@test(only_ours=True)
def a_cluster_is_found_again_at_a_gossiped_address(context):
    with SuperCluster(context, {"east": 1, "west": 2}, knows={"east": ["west"]}, conf="debug: true\n") as regions:
        east = regions["east"][0]
        for server in regions["west"]:
            server.kill()
        attempt = f"Trying to connect to route on 127.0.0.1:{regions['west'][1].gateway_port}"
        until(lambda: east.log_text().count(attempt) > 2, east.log_text)
        regions["west"][1].start()
        until(lambda: east.far_servers() == {"west-2"}, east.log_text)


@test(only_ours=True)
def connect_backoff_lengthens_the_wait_for_gateways_and_not_for_routes(context):
    regions = SuperCluster(context, {"east": 2, "west": 1}, conf="debug: true\n", gateway="connect_backoff: true", is_awaited=False)
    east, near, far = regions
    try:
        east.start()
        route, gateway = (f"Trying to connect to route on 127.0.0.1:{port}\n" for port in (near.cluster_port, far.gateway_port))
        until(lambda: east.log_text().count(route) > 5, east.log_text)
        assert 0 < route.join(east.log_text().split(route)[:6]).count(gateway) < 5
    finally:
        regions.close()


@test(only_ours=True)
def all_servers_behind_a_load_balancer_get_a_link(context):
    regions = SuperCluster(context, {"east": 1, "west": 3}, knows={})
    turns = itertools.cycle([server.gateway_port for server in regions["west"]])
    with Line() as line:
        address = f"127.0.0.1:{line.to_any(lambda: next(turns))}"
        regions["east"][0].remotes_by_name = {"west": [f"nats://{address}"]}
        regions["east"][0].gateway = f'advertise: "127.0.0.1:{regions["east"][0].cluster_port}"'  # closed
        for server in regions["west"]:
            server.gateway = f'advertise: "{address}"'
        with regions:
            wires = [subscriber(server, "all") for server in regions["west"]]
            assert counts_of(regions["east"][0].wire(), "all", wires, 5) == [5] * 3


@test()
def monitoring_keeps_routes_and_gateways_apart(context):
    with SuperCluster(context, {"east": 2, "west": 1}, knows={"east": ["west"]}, gateway="connect_retries: 3") as regions:
        east, west = regions["east"][0], regions["west"][0]
        wires = [subscriber(west, "a.b"), subscriber(west, "a.q", "workers")]
        assert counts_of(east.wire(), "a.b", wires, 10) == [10, 0]

        varz = until(lambda: (page := east.get("/varz")) and len(page.get("connect_urls", [])) == 2 and page)
        assert set(varz["connect_urls"]) == {server.client_url for server in regions["east"]}
        assert varz["remotes"] == 1 and east.knows() == {"east-2"} and west.knows() == set()
        assert varz["gateway"] == {
            "name": "east", "host": "127.0.0.1", "port": east.gateway_port, "auth_timeout": 2, "tls_timeout": 2,
            "connect_retries": 3, "gateways": [{"name": "west", "urls": [f"127.0.0.1:{west.gateway_port}"]}],
        }
        assert west.get("/varz")["cluster"]["name"] == "west" and "connect_urls" not in west.wire().info

        page = east.get("/gatewayz?acc_name=A&subs=1")
        assert (page["name"], page["host"], page["port"]) == ("east", "127.0.0.1", east.gateway_port)
        outbound = page["outbound_gateways"]["west"]
        assert outbound["configured"] and outbound["connection"]["name"] == west.get("/varz")["server_id"]
        assert outbound["connection"]["out_msgs"] >= 10
        (account,) = outbound["accounts"]
        assert (account["name"], account["interest_mode"], account["num_queue_subs"]) == ("A", "Interest-Only", 1)
        assert {"a.b", "a.q"} <= set(account["subscriptions_list"])
        page = west.get("/gatewayz")
        assert not page["outbound_gateways"]["east"]["configured"]
        assert len(page["inbound_gateways"]["east"]) == 2
        assert sum(entry["connection"]["in_msgs"] for entry in page["inbound_gateways"]["east"]) >= 10
        assert not east.get("/gatewayz?gw_name=north")["outbound_gateways"]
        (stats,) = east.get("/accstatz?unused=1&acc=A")["account_statz"] if context.is_ours else [None]
        assert stats is None or stats["sent"]["gateways"]["msgs"] >= 10 > stats["sent"]["routes"]["msgs"]


@test()
def subscriptions_of_other_clusters_are_listed_in_gatewayz_alone(context):
    regions = SuperCluster(context, {"east": 1, "west": 1})
    east, west = regions
    east.more = west.more = "no_system_account: true\n"
    west.gateway = 'advertise: "localhost"'

    def far_subjects():
        accounts = east.get("/gatewayz?accs=1&subs=1")["outbound_gateways"]["west"].get("accounts", [])
        return sorted(subject for account in accounts for subject in account.get("subscriptions_list", []))

    def counts():
        page = east.get("/subsz?subs=1")
        return east.get("/varz")["subscriptions"], page["num_subscriptions"], len(page.get("subscriptions_list", []))

    with regions:
        wires = [subscriber(east, "near"), subscriber(west, "a"), subscriber(west, "b", "q")]
        until(lambda: far_subjects() == ["a", "b"], far_subjects)
        assert counts() == (1, 1, 1)
        for wire in wires[1:]:
            wire.send("UNSUB 1\r\n")
        until(lambda: far_subjects() == [], far_subjects)
        assert counts() == (1, 1, 1)
        assert f'Address for gateway "east" is 127.0.0.1:{east.gateway_port}' in east.log_text()
        assert f'Advertise address for gateway "west" is set to localhost:{west.gateway_port}' in west.log_text()


@test(only_ours=True)
def a_gateway_that_takes_nothing_is_closed_at_its_write_deadline(context):
    limits = 'write_deadline: "1h", max_pending: 1GB\n'
    with SuperCluster(context, {"east": 1, "west": 1}, conf=limits, gateway='write_deadline: "200ms", write_timeout: close') as regions:
        east, west = regions
        publisher, wire = east.wire(), subscriber(west, "big")
        settle(publisher, wire)
        west.signal(signal.SIGSTOP)
        try:
            for _ in range(20):
                publisher.pub("big", os.urandom(1_000_000))
            until(lambda: east.get("/varz")["slow_consumer_stats"]["gateways"] > 0, east.log_text)
        finally:
            west.signal(signal.SIGCONT)
        assert counts_of(publisher, "small", [subscriber(west, "small")], 3) == [3]


@test()
def the_system_account_sees_all_clusters(context):
    with SuperCluster(context, {"east": 2, "west": 1}) as regions:
        system, west = regions["east"][0].wire(**SYSTEM), regions["west"][0]

        def ping(endpoint, body=""):
            """Interest may still be on its way, so all three may not answer at first."""
            inbox = system.new_inbox()
            system.pub("$SYS.REQ.SERVER.PING" + endpoint, body, inbox)
            answers = [system.take(lambda op: getattr(op, "subject", "") == inbox, timeout=2) for _ in regions]
            return all(answers) and {(page := json.loads(op.data))["server"]["name"]: page for op in answers}

        pages = until(lambda: ping(""), "three answers")
        assert {name: page["server"]["cluster"] for name, page in pages.items()} == {s.name: s.region for s in regions}
        assert [(one["name"], one["inbound_connections"]) for one in pages["west-1"]["statsz"]["gateways"]] == [("east", 2)]
        pages = until(lambda: ping(".GATEWAYZ", '{"name":"west","account_name":"A"}'), "three answers")
        assert [one["name"] for one in pages["east-2"]["data"]["outbound_gateways"]["west"]["accounts"]] == ["A"]
        assert not pages["west-1"]["data"]["outbound_gateways"]

        system.sub("$SYS.ACCOUNT.A.CONNECT")
        settle(west.wire(**SYSTEM), system)
        west.wire(name="newcomer").flush()
        event = json.loads(system.take(lambda op: getattr(op, "subject", "").endswith(".CONNECT")).data)
        assert (event["server"]["cluster"], event["client"]["name"]) == ("west", "newcomer")


@test()
def imports_and_traces_cross_gateways(context):
    regions = SuperCluster(context, {"east": 1, "west": 1})
    for server in regions:
        server.more = """accounts {
          A { users: [{user: a, password: a}], exports: [{service: time}, {stream: news}] }
          B { users: [{user: b, password: b}]
              imports: [{service: {account: A, subject: time}}, {stream: {account: A, subject: news}, prefix: a}] }
        }
        no_auth_user: a\n"""
    with regions:
        east, west = regions
        service, importer, tracer = subscriber(west, "time"), east.wire(user="b", **{"pass": "b"}), east.wire()
        importer.sub("a.news")
        importer.flush()
        settle(tracer, service)
        importer.pub("time", reply=importer.new_inbox())
        service.pub(service.take(lambda op: isinstance(op, Msg) and op.subject == "time").reply, "noon")
        assert importer.take(lambda op: isinstance(op, Msg)).data == b"noon"
        tracer.sub("trace")
        settle(service, tracer)
        service.pub("news", "fresh")
        assert importer.take(lambda op: isinstance(op, Msg))[::4] == ("a.news", b"fresh")

        tracer.pub("time", headers={"Nats-Trace-Dest": "trace"})
        traces = [json.loads(tracer.take(lambda op: getattr(op, "subject", "") == "trace").data) for _ in regions]
        events = {trace["server"]["name"]: {event["type"]: event for event in trace["events"]} for trace in traces}
        assert [events["east-1"]["eg"][key] for key in ("kind", "name", "hop")] == [2, "west-1", "1"]
        assert [events["west-1"]["in"][key] for key in ("kind", "name")] == [2, "east-1"]


@test()
def leafnodes_of_two_clusters_get_each_message_once(context):
    with SuperCluster(context, {"east": 2, "west": 2}, conf='leafnodes { listen: "127.0.0.1:-1" }\n') as regions:

        def leafnode_of(hub):
            url = f"nats://a:a@127.0.0.1:{hub.get('/varz')['leaf']['port']}"
            return Server(context.binary, f'leafnodes {{ remotes: [{{ url: "{url}" }}] }}\n', jetstream=False)

        with leafnode_of(regions["east"][1]) as near, leafnode_of(regions["west"][1]) as far:
            near.wire, far.wire = lambda: Wire(near.port), lambda: Wire(far.port)
            publisher = near.wire()
            assert counts_of(publisher, "a", [subscriber(server, "a") for server in (near, far, *regions)], 20) == [20] * 6
            workers = [subscriber(server, "work", "q") for server in (regions["west"][0], far)]
            assert sum(counts_of(publisher, "work", workers, 20)) == 20
            workers[0].send("UNSUB 1\r\n")
            assert counts_of(publisher, "work", workers, 20) == [0, 20]


@test()
def permissions_of_the_cluster_do_not_apply_to_gateways(context):
    block = 'permissions { import: { deny: "secret" }, export: { deny: "secret" } }'
    with SuperCluster(context, {"east": 2, "west": 2}, block=block) as regions:
        wires = [subscriber(regions["east"][1], "secret"), subscriber(regions["west"][0], "secret")]
        if not context.is_ours:  # its gateway may lead to the other server, and that one's route refuses
            wires.append(subscriber(regions["west"][1], "secret"))
        counts = counts_of(regions["east"][0].wire(), "secret", wires, 5)
        assert counts[0] == 0 and 5 in counts[1:], counts


@test(only_ours=True)
def messages_flow_again_after_a_cluster_was_cut_off(context):
    with SuperCluster(context, {"east": 2, "west": 2}, rtt_s=0, block='ping_interval: "500ms"') as regions:
        publisher = regions["east"][0].wire()
        near, far = subscriber(regions["east"][1], "a"), subscriber(regions["west"][1], "a")
        regions.cut("west")
        until(lambda: not any(server.far_clusters() for server in regions), "the gateways to go stale")
        assert counts_of(publisher, "a", [near], 5) == [5]
        regions.heal()
        regions.until_whole()
        assert counts_of(publisher, "a", [near, far], 5) == [5, 5]
        assert sum(server.get("/varz")["stale_connection_stats"]["gateways"] for server in regions) > 0


@test(only_ours=True)
def a_cluster_without_jetstream_uses_that_of_another(context):
    regions = SuperCluster(context, {"east": 3, "edge": 1}, jetstream=True)
    edge = regions["edge"][0]
    edge.store = lambda: ""
    with regions, edge.wire() as wire:
        info = ask(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "num_replicas": 3})
        assert info["cluster"]["name"] == "east"
        assert store(wire, "s", "once")["seq"] == 1
        wire.sub("push", "q")
        config = {"durable_name": "C", "deliver_subject": "push", "deliver_group": "q", "ack_policy": "explicit"}
        ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
        message = wire.take(lambda op: isinstance(op, Msg) and op.subject == "s")
        assert message.data == b"once" and wire.request(message.reply, "+ACK").headers is None
        assert ask(wire, "CONSUMER.INFO.S.C")["ack_floor"]["stream_seq"] == 1


@test(only_ours=True)
def clusters_with_different_jetstreams_exchange_no_messages(context):
    regions = SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, knows={}, is_awaited=False)
    with regions, contextlib.ExitStack() as stack:
        east, west = regions
        wires = [stack.enter_context(server.wire()) for server in regions]
        for wire in wires:
            ask(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        east.reload(remotes_by_name={"west": [west.gateway_url()]})
        for server in regions:
            server.until_logged("Copy the other's streams to it with `holdwater move`")
        store(wires[0], "s", "once")
        assert [ask(wire, "STREAM.INFO.S")["state"]["messages"] for wire in wires] == [1, 0]
        assert east.far_clusters() == west.far_clusters() == set()
