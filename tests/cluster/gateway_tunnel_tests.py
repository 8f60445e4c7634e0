"""Super-clusters in which not every server can dial every other."""

import contextlib
import os
import re
import signal
import tempfile

from lib.certs import Certs
from lib.cluster.gateways import GATEWAY_LOGIN, HASH_OF_RIGHT, ROUTE_LOGIN, counts_of, greet, pin_of, settle, subscriber
from lib.cluster.monitoring import metrics
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import SYSTEM, ask, hold_port, store
from lib.line import Line
from lib.server import until
from run import test


@contextlib.contextmanager
def behind_balancers(regions, credentials=""):
    """Each region has one address, which leads to the first of its servers that runs."""
    with Line() as line:
        for region in {server.region for server in regions}:
            servers = regions[region]
            port = line.to_any(lambda servers=servers: next((s for s in servers if s in regions.running()), servers[0]).gateway_port)
            for server in regions:
                server.remotes_by_name[region] = [f"nats://{credentials}127.0.0.1:{port}"]
            for server in servers:
                server.gateway += f'\nadvertise: "127.0.0.1:{port}"'
        with regions:
            yield


def carrier(server, other):
    """The name of the server that carries the link between these two; None if it is direct."""
    connections = (entry["connection"] for entry in server.get("/gatewayz")["inbound_gateways"][other.region])
    return next(one for one in connections if one["hw_server_name"] == other.name).get("hw_via")


def assert_all_reach_all(servers):
    wires = [subscriber(server, "all") for server in servers]
    for server in servers:
        assert counts_of(server.wire(), "all", wires, 3) == [3] * len(servers)


def warning_of(server):
    return server.health()[1].get("warning", "")


@test(only_ours=True)
def balancers_that_keep_to_one_server_link_all_and_may_fail_over(context):
    regions = SuperCluster(context, {"east": 3, "west": 3}, jetstream=True)
    with behind_balancers(regions):
        east, west = regions["east"][2], regions["west"][2]
        assert carrier(east, west) in ("east-1", "west-1")
        assert_all_reach_all(regions.servers)
        ask(west.wire(), "STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "num_replicas": 3})
        store(east.wire(), "s", "before")

        regions["east"][0].kill()
        regions["west"][0].stop()
        regions.until_whole()
        assert_all_reach_all(regions.running())
        store(east.wire(), "s", "after")
        assert ask(east.wire(), "STREAM.INFO.S")["state"]["messages"] == 2


@test(only_ours=True)
def a_tunnel_keeps_order_under_backpressure_with_tls_passwords_and_compression(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        gateway = f'tls {{ {Certs(folder).make("server").block()} }}\n'
        gateway += f'authorization {{ user: gw, password: "{HASH_OF_RIGHT}" }}'
        regions = SuperCluster(context, {"east": 2, "west": 2}, gateway=gateway, block="ping_max: 100, compression: s2_fast", conf='write_deadline: "1h"\n')
        with behind_balancers(regions, "gw:right@"):
            ends = regions["east"][1], regions["west"][1]
            assert carrier(*ends)
            payloads = [os.urandom(500_000) for _ in range(24)]
            for source, sink in (ends, ends[::-1]):
                publisher, wire = source.wire(), subscriber(sink, sink.name)
                settle(publisher, wire)
                sink.signal(signal.SIGSTOP)
                try:
                    for payload in payloads:
                        publisher.pub(sink.name, payload)
                    publisher.flush()
                finally:
                    sink.signal(signal.SIGCONT)
                assert [op.data for op in settle(publisher, wire)[0]] == payloads


@test(only_ours=True)
def servers_whose_own_addresses_are_closed_link_through_their_neighbours(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder, hold_port() as closed:
        certs = Certs(folder).make("open", names="IP:127.0.0.1").make("hidden", names="DNS:localhost")
        regions = SuperCluster(context, {"east": 2, "west": 2}, knows={"east": ["west"]}, gateway=f"tls {{ {certs.block('open')} }}")
        hidden = regions["east"][1], regions["west"][1]
        for server in hidden:
            server.gateway = f'tls {{ {certs.block("hidden")} }}, advertise: "localhost:{closed.getsockname()[1]}"'
        with regions:
            assert carrier(*hidden)
            assert_all_reach_all(regions.servers)


@test(only_ours=True)
def the_end_of_a_tunnel_checks_certificates_itself_and_a_missing_link_is_reported(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs = Certs(folder).make("server").make("other")
        regions = SuperCluster(context, {"east": 2, "west": 2}, gateway=f"tls {{ {certs.block()} }}", is_awaited=False)
        east, west = regions["east"][1], regions["west"][1]
        east.gateway = f"tls {{ {certs.block('other')} }}"
        west.gateway = f'tls {{ {certs.block()} pinned_certs: ["{pin_of(certs, "server")}"] }}'
        with behind_balancers(regions):
            east.until_logged('No link to server "west-2" of cluster "west"')
            until(lambda: "certificate not pinned" in warning_of(west), west.health)
            assert 'no link to server "east-2" of cluster "east"' in warning_of(west) and 'through "east-1"' in warning_of(west)
            assert re.search(r"^holdwater_missing_links\S* 1$", metrics(west), re.MULTILINE)
            assert "missing_link" in [each["kind"] for each in west.get("/clusterz")["findings"]]
            assert west.far_servers() == {"east-1"}

            west.reload(gateway=west.gateway.replace("pinned_certs: [", f'pinned_certs: ["{pin_of(certs, "other")}", '))
            regions.until_whole()
            until(lambda: not any(map(warning_of, regions)), "the warnings to end")
            assert "connection closed: TLS Handshake Failure" not in west.log_text()  # east-1 is still pinned


@test(only_ours=True)
def a_tunnel_needs_the_gateway_login_and_leads_only_into_the_own_cluster(context):
    with SuperCluster(context, {"east": 2, "west": 1}, gateway=GATEWAY_LOGIN, block=ROUTE_LOGIN) as regions:
        east = regions["east"][0]
        own, near, far = (server.get("/varz")["server_id"] for server in regions)

        def answer(to, password="gw-secret"):
            return greet(east.gateway_port, "gw", password, cluster="north", gateway="north", tunnel_to=to)

        assert '"agreed":true' in answer(near)
        assert "Authorization Violation" in answer(near, "wrong")
        for to in (own, far, f"127.0.0.1:{east.port}"):
            assert "no other server of this cluster" in answer(to)
        assert "Protocol Violation" in greet(east.cluster_port, "route", "route-secret", cluster="east", tunnel_to=near)
        assert "guest" not in east.log_text()


@test()
def regions_of_one_server_may_have_a_route_to_themselves(context):
    regions = SuperCluster(context, {"east": 1, "middle": 1, "west": 1}, jetstream=True)
    for server in regions:
        server.has_routes = True
    with regions:
        ask(regions["east"][0].wire(), "STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        assert store(regions["west"][0].wire(), "s", "once")["seq"] == 1


@test(only_ours=True)
def regions_that_admit_only_a_hub_start_and_leave_the_meta_leader_there(context):
    knows = {"hub": ["east", "west"], "east": ["hub"], "west": ["hub"]}
    sizes = dict.fromkeys(knows, 1)
    with SuperCluster(context, sizes, knows=knows, gateway="reject_unknown_cluster: true", jetstream=True, is_awaited=False) as regions:
        hub, east, west = regions
        ask(east.wire(), "STREAM.CREATE.E", {"name": "E"})
        ask(hub.wire(**SYSTEM), "META.LEADER.STEPDOWN", {"placement": {"cluster": "east"}})
        until(lambda: 'keeps "east" and "west" apart' in warning_of(east), east.health)
        assert ask(west.wire(), "STREAM.CREATE.W", {"name": "W"})["cluster"]["name"] == "west"
