"""Who gets into a super-cluster: passwords, certificates, names, and the right port."""

import json
import re
import socket
import tempfile

from lib.certs import Certs
from lib.cluster.gateways import GATEWAY_LOGIN, HASH_OF_RIGHT, ROUTE_LOGIN, counts_of, greet, proof_of, subscriber
from lib.cluster.regions import SuperCluster
from lib.responder import Responder
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import Skip, test


def stranger(regions, name, url, gateway="", server_name=None):
    """A cluster of one server that dials east."""
    server = regions.add(server_name or f"{name}-9", name, key=name, gateway=gateway, has_routes=False)
    server.remotes_by_name = {"east": [url]}
    return server.start()


@test()
def a_gateway_needs_the_password_of_the_other_cluster(context):
    regions = SuperCluster(context, {"east": 2, "west": 1}, gateway=GATEWAY_LOGIN)
    west = regions["west"][0]
    west.gateway = f'authorization {{ user: w, password: "{HASH_OF_RIGHT}" }}'
    if context.is_ours:  # so that east has to dial; nats-server needs both directions
        west.remotes_by_name = {}
    else:
        west.remotes_by_name["east"] = [server.gateway_url("gw:gw-secret@") for server in regions["east"]]
    for server in regions["east"]:
        server.remotes_by_name["west"] = [west.gateway_url("w:right@")]
    with regions:
        east = regions["east"][0]
        assert counts_of(west.wire(), "a", [subscriber(east, "a")], 3) == [3]
        for name, credentials in (("none", ""), ("wrong", "gw:guess@"), ("other", "w:right@")):
            server = stranger(regions, name, east.gateway_url(credentials))
            server.until_logged("Authorization Violation")
            server.stop()
        assert east.far_clusters() == {"west"}
        assert "secret" not in east.log_text() + west.log_text() + json.dumps(east.get("/varz"))


@test(only_ours=True)
def each_port_takes_only_its_own_credentials_and_its_own_kind_of_server(context):
    with SuperCluster(context, {"east": 2, "west": 1}, gateway=GATEWAY_LOGIN, block=ROUTE_LOGIN) as regions:
        east = regions["east"][0]
        near, far = (
            {"server_id": server.get("/varz")["server_id"], "server_name": server.name}
            for server in (regions["east"][1], regions["west"][0])
        )
        routes, gateways = (east.cluster_port, "route", "route-secret"), (east.gateway_port, "gw", "gw-secret")
        as_route, as_gateway, lane = {"cluster": "east"}, {"cluster": "west", "gateway": "west"}, {"is_lane": True}
        for way, hello, answer in (
            ((east.gateway_port, "route", "route-secret"), as_gateway, "Authorization Violation"),
            ((east.cluster_port, "gw", "gw-secret"), as_route, "Authorization Violation"),
            ((east.gateway_port, "gw", ""), {**as_gateway, **far, **lane}, "Authorization Violation"),
            (gateways, as_route, "attempted to connect to gateway port"),
            (routes, as_gateway, "attempted to connect to route port"),
            (gateways, {**as_route, "gateway": "east"}, "that is the name of this cluster"),
            (gateways, {**as_gateway, **near}, "another server has that id"),
            (gateways, {**as_gateway, **near, **lane}, "another server has that id"),
            (gateways, {**far, "cluster": "north", "gateway": "north", **lane}, "another server has that id"),
            (routes, {**as_route, **far, **lane}, "another server has that id"),
            (gateways, {**as_gateway, "server_name": "east-2"}, "duplicate name"),
            (gateways, as_gateway, '"agreed":true'),
        ):
            assert answer in (said := greet(*way, **hello)), (hello, said)
        assert "Router connection closed" not in east.log_text()
        with Wire(east.gateway_port) as client:
            assert client.until_closed() == ["-ERR 'attempted to connect to gateway port'"]


@test(only_ours=True)
def gossip_lets_nobody_past_the_password_of_a_gateway(context):
    regions = SuperCluster(context, {"east": 1, "open": 1}, knows={})
    east, lax = regions
    east.gateway = GATEWAY_LOGIN
    lax.remotes_by_name = {"east": [east.gateway_url("gw:gw-secret@")]}
    with regions:
        guest = regions.add("guest-1", "guest", has_routes=False)
        guest.remotes_by_name = {"open": [lax.gateway_url()]}
        guest.start().until_logged("Authorization Violation")
        east.until_logged("it asks for no password")
        assert east.far_clusters() == {"open"}


def answer_with_salt(context, salt):
    regions = SuperCluster(context, {"east": 1}, gateway=GATEWAY_LOGIN, is_awaited=False)
    (east,) = regions
    with socket.create_server(("127.0.0.1", 0)) as mock:
        mock.settimeout(HANG_S)
        east.remotes_by_name = {"west": [f"nats://127.0.0.1:{mock.getsockname()[1]}"]}
        with regions, mock.accept()[0] as connection, connection.makefile("rw", newline="") as lines:
            connection.settimeout(HANG_S)
            info = {"link": 1, "server_id": "GUEST", "server_name": "guest", "cluster": "west", "gateway": "west"}
            info |= {"nonce": "n", "auth_required": True, "salt": salt}
            print("INFO", json.dumps(info), end="\r\n", file=lines, flush=True)
            if connect := lines.readline():
                proof = proof_of("", json.loads(connect.removeprefix("CONNECT "))["nonce"], "GUEST")
                print("INFO", json.dumps({"link": 1, "agreed": True, "proof": proof}), end="\r\n", file=lines, flush=True)
            until(lambda: "registered" in east.log_text() or "cannot be hashed" in east.log_text(), east.log_text)
            assert "registered" not in east.log_text()


@test(only_ours=True)
def a_dialled_server_with_a_bad_salt_does_not_join_without_the_password(context):
    for salt in ("*", "$2a$04$" + "*" * 22, "$2a$31$" + "." * 22):
        answer_with_salt(context, salt)


@test()
def a_cluster_without_a_password_joins_one_that_has_one(context):
    regions = SuperCluster(context, {"hub": 2, "spoke": 2})
    for server in regions["hub"]:
        server.gateway = GATEWAY_LOGIN
    for server in regions["spoke"]:
        server.remotes_by_name["hub"] = [regions["hub"][0].gateway_url("gw:gw-secret@")]
    with regions:
        wires = [subscriber(server, "a") for server in regions]
        for server in regions:
            assert counts_of(server.wire(), "a", wires, 1) == [1] * 4


@test()
def reject_unknown_cluster_keeps_out_clusters_that_gateways_does_not_name(context):
    regions = SuperCluster(context, {"east": 1, "west": 1})
    east, west = regions
    east.gateway = "reject_unknown_cluster: true"
    with regions:
        north = stranger(regions, "north", east.gateway_url())
        east.until_logged('Rejecting connection from gateway "north"')
        assert east.far_clusters() == {"west"}
        if not context.is_ours:  # it reloads only the certificates of a gateway
            return
        east.reload(remotes_by_name={"north": [north.gateway_url()]})
        until(lambda: east.far_clusters() == {"north"}, east.log_text)
        west.until_logged("reject_unknown_cluster is set")


@test()
def gateways_are_encrypted_and_both_sides_show_who_they_are(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs, others = Certs(folder).make("server"), Certs(folder + "/others").make("server")
        sizes, knows = {"east": 2, "west": 1}, {"west": ["east"]}
        regions = SuperCluster(context, sizes, knows=knows, gateway=f"tls {{ {certs.block()} }}", block=f"tls {{ {others.block()} }}")
        with regions:
            east, west = regions["east"][0], regions["west"][0]
            assert counts_of(west.wire(), "a", [subscriber(regions["east"][1], "a")], 3) == [3]
            assert east.get("/varz")["gateway"]["tls_verify"]
            assert west.get("/gatewayz")["outbound_gateways"]["east"]["connection"]["tls_version"] == "1.3"

            with_route_certificate = f"tls {{ {others.block()} insecure: true }}"
            stranger(regions, "north", east.gateway_url(), with_route_certificate)
            east.until_logged("TLS gateway handshake error")
            assert east.far_clusters() == {"west"}

            certs.make("server")
            east.reload()
            assert "Reloaded server configuration" in east.log_text()
            west.stop()
            regions.until_whole([*regions["east"], west.start()])


@test()
def each_cluster_may_have_its_own_authority_and_check_known_urls(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        regions = SuperCluster(context, {"east": 1, "west": 1})
        certs = {server.region: Certs(f"{folder}/{server.region}").make("server") for server in regions}
        for server, other in zip(regions, reversed(regions.servers), strict=True):
            server.gateway = f"tls {{ {certs[server.region].block()} verify_cert_and_check_known_urls: true }}"
            server.remotes_by_name = {other.region: [f"nats://localhost:{other.gateway_port}"]}
            server.remote_block = f"tls {{ {certs[other.region].block()} }}"
        with regions:
            east, west = regions
            assert counts_of(west.wire(), "a", [subscriber(east, "a")], 3) == [3]
            certs["east"].make("other", names="DNS:other.example,IP:127.0.0.1")
            north = stranger(regions, "north", east.gateway_url(), f"tls {{ {certs['east'].block('other')} }}")
            north.until_logged("Authorization Violation")
            assert east.far_clusters() == {"west"}


@test()
def a_reload_closes_gateways_whose_key_is_not_pinned(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        block = Certs(folder).make("server").block()
        with SuperCluster(context, {"east": 1, "west": 1}, gateway=f"tls {{ {block} }}") as regions:
            east, west = regions
            east.reload(gateway=f'tls {{ {block} pinned_certs: ["{"a" * 64}"] }}')
            until(lambda: not east.far_clusters() and not west.far_clusters(), east.log_text)
            if context.is_ours:
                until(lambda: "Error connecting" in east.log_text().rpartition("Reloaded server")[2], east.log_text)
            east.reload(gateway=f"tls {{ {block} }}")
            regions.until_whole()


@test(only_ours=True)
def a_revoked_gateway_joins_in_neither_direction(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder, Responder(certs := Certs(folder)) as responder:
        certs.make("server", more=responder.extension).make("revoked", more=responder.extension)
        responder.revoke("revoked")
        regions = SuperCluster(context, {"east": 1, "west": 1, "north": 1}, is_awaited=False)
        east, west, north = regions
        east.gateway = east.remote_block = west.gateway = f"tls {{ {certs.block()} }}"
        east.more += f'ocsp {{ mode: always }}\nstore_dir: "{east.dir}/store"\n'
        north.gateway = f"tls {{ {certs.block('revoked')} }}"
        with regions:
            refusals = (f'"north" at 127.0.0.1:{north.gateway_port} .*: TLS gateway handshake', r"gid:\d+ - TLS gateway handshake")

            def is_refused():
                if "north" in east.far_clusters():  # a responder that takes over 1 s refuses nobody
                    north.stop()
                    north.start()
                return all(re.search(text, east.log_text()) for text in refusals) and east.far_clusters() == {"west"}

            until(is_refused, east.log_text)


@test(only_ours=True)
def a_certificate_that_is_not_mapped_joins_in_neither_direction(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs = Certs(folder).make("server").make("other", names="DNS:other.example,IP:127.0.0.1")
        regions = SuperCluster(context, {"east": 1, "west": 1, "north": 1}, is_awaited=False)
        east, west, north = regions
        east.gateway = f"tls {{ {certs.block()} verify_and_map: true }}, authorization {{ user: localhost }}"
        west.gateway, north.gateway = f"tls {{ {certs.block()} }}", f"tls {{ {certs.block('other')} }}"
        with regions:
            east.until_logged("authentication error - the certificate names neither")
            east.until_logged("its certificate names neither a gateway nor the user")
            until(lambda: east.far_clusters() == {"west"}, east.log_text)


@test(only_ours=True)
def a_server_of_another_cluster_does_not_keep_its_namesake_out_of_this_one(context):
    with SuperCluster(context, {"east": 2}) as regions:
        first, second = regions["east"]
        second.stop()
        namesake = stranger(regions, "west", first.gateway_url(), server_name="east-2")
        until(lambda: first.far_clusters() == {"west"}, first.log_text)
        second.start()
        regions.until_whole([first, second])
        namesake.until_logged('Remote server has a duplicate name: "east-2"')


@test(only_ours=True)
def a_wrong_url_gets_an_error_that_says_what_is_there(context):
    with SuperCluster(context, {"east": 2, "west": 1}) as regions:
        east, west = regions["east"][0], regions["west"][0]
        north = regions.add("north-1", "north", has_routes=False)
        north.remotes_by_name = {"a": [east.route], "b": [east.url], "c": [west.gateway_url()]}
        north.start()
        for text in (
            f'"a" at 127.0.0.1:{east.cluster_port} (attempt 1): wrong port',
            f'"b" at 127.0.0.1:{east.port} (attempt 1): wrong port',
            'remote gateway name is "west"',
        ):
            north.until_logged(text)
        assert north.far_clusters() == set()


@test(only_ours=True)
def a_gateway_of_nats_server_is_told_why_it_cannot_join(context):
    if "genuine" not in context.binaries:
        raise Skip("needs nats-server")
    with SuperCluster(context, {"east": 1}) as regions:
        east = regions["east"][0]
        conf = f'gateway {{ name: old, listen: "127.0.0.1:-1", gateways: [{{ name: east, url: "{east.gateway_url()}" }}] }}'
        with Server(context.binaries["genuine"], conf, jetstream=False, monitor=True) as genuine:
            until(lambda: "connect nats-server by leafnodes" in genuine.log_text(), genuine.log_text)
            east.until_logged("connect nats-server by leafnodes")
            east.reload(remotes_by_name={"old": [f"nats://127.0.0.1:{genuine.get('/gatewayz')['port']}"]})
            east.until_logged("nats-server is there, whose gateways are another protocol")


@test(only_ours=True)
def a_reload_changes_the_password_but_does_not_strip_an_open_port_of_it(context):
    with SuperCluster(context, {"east": 1}, gateway=GATEWAY_LOGIN) as regions:
        east = regions["east"][0]
        as_west = {"cluster": "west", "gateway": "west"}
        east.reload(gateway="authorization { user: gw, password: new }")
        assert "Authorization Violation" in greet(east.gateway_port, "gw", "gw-secret", **as_west)
        assert '"agreed":true' in greet(east.gateway_port, "gw", "new", **as_west)
        without_block = east.text().split("\ngateway {")[0]
        east.text = lambda: without_block
        east.reload()
        east.until_logged("would stay open at its old address without its TLS or login")
        assert "Authorization Violation" in greet(east.gateway_port, "", "", **as_west)
