"""Leafnodes, from the wire."""
import contextlib
import fcntl
import json
import select
import socket
import ssl
import struct
import termios

from lib.blackbox.backups import genuine
from lib.blackbox.leafnodes import is_message, listen, port_of
from lib.blackbox.tls import made
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Msg, Wire
from run import test


class Leaf:
    """Another server's side of a connection, as far as it needs none."""

    def __init__(self, server):
        port = int(server.ports["leafnodes"][0].rsplit(":", 1)[1])
        self.socket, self.bytes = socket.create_connection(("127.0.0.1", port), HANG_S), b""
        while b"\r\n" not in self.bytes:
            self.read()
        self.socket.sendall(b'CONNECT {"verbose":false,"version":"2.15.1","server_id":"X","name":"x","headers":true,"protocol":1}\r\n')

    def read(self):
        more = self.socket.recv(1 << 16)
        assert more, self.bytes
        self.bytes += more

    def pings(self):
        return self.bytes.count(b"PING\r\n")


@test()
def a_leafnode_that_answers_pings_gets_as_many_as_others(context):
    conf = 'ping_interval: "10ms"\nping_max: 100000\nleafnodes { listen: "127.0.0.1:-1" }\n'
    with Server(context.binary, conf=conf, jetstream=False) as server:
        silent, answering = Leaf(server), Leaf(server)
        answered = 0
        while silent.pings() < 20:
            for leaf in (silent, answering):
                if select.select([leaf.socket], [], [], 0.001)[0]:
                    leaf.read()
            if answering.pings() > answered:
                answered = answering.pings()
                answering.socket.sendall(b"PONG\r\n")
        assert answering.pings() >= 15, answering.pings()
        silent.socket.close()
        answering.socket.close()


@test()
def a_hub_that_asks_before_its_info_gets_no_tls_and_ends_nobody(context):
    with socket.create_server(("127.0.0.1", 0)) as hub:
        conf = f'leafnodes {{ reconnect: "10ms", remotes: [{{ url: "leaf://127.0.0.1:{hub.getsockname()[1]}" }}] }}\n'
        with Server(context.binary, conf=conf, jetstream=False):
            for _ in range(2):  # it comes again: it is there
                hub.settimeout(HANG_S)
                leaf, _ = hub.accept()
                with leaf:
                    leaf.sendall(b'PING\r\nINFO {"client_id":1,"info_on_connect":true,"tls_required":true}\r\n')
                    while leaf.recv(1 << 16):
                        pass


@test()
def what_a_hub_says_before_tls_is_not_believed(context):
    with socket.create_server(("127.0.0.1", 0)) as hub:
        hub.settimeout(HANG_S)
        conf = f'leafnodes {{ remotes: [{{ url: "tls://127.0.0.1:{hub.getsockname()[1]}" }}] }}\n'
        with Server(context.binary, conf=conf, jetstream=False) as server, hub.accept()[0] as leaf:
            leaf.sendall(b'INFO {"client_id":1,"info_on_connect":true,"connect_info":true}\r\n' * 3 + b"LMSG a 0\r\n\r\n")
            while leaf.recv(1 << 16):
                pass
            assert "Leafnode connection created" not in server.log_text()


@test(heavy=True, workers=(4,))
def a_leafnode_that_outruns_a_stream_is_slowed_and_loses_nothing(context, conf):
    count = 600_000
    with Server(context.binary, conf=conf + 'leafnodes { listen: "127.0.0.1:-1" }\n') as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        leaf = Leaf(server)
        with leaf.socket:
            leaf.socket.sendall(b"LS+ done\r\n" + b"LMSG s 1\r\nx\r\n" * (count - 1) + b"LMSG s done 0\r\n\r\n")
            while not leaf.bytes.partition(b"MSG done")[2].count(b"}"):
                leaf.read()
        assert wire.api("STREAM.INFO.S")["state"]["messages"] == count


@test()
def a_remote_tries_each_address_of_its_hub_at_once(context):
    """Where localhost has an address for each family, the hub listens on one of them."""
    with Server(context.binary, conf='leafnodes { listen: "127.0.0.1:-1" }', jetstream=False) as hub:
        port = hub.ports["leafnodes"][0].rsplit(":", 1)[1]
        names = [f"A{i}" for i in range(8)]
        remotes = ", ".join(f'{{ url: "nats://localhost:{port}", account: {name} }}' for name in names)
        conf = f"""accounts {{ {", ".join(name + " {}" for name in names)} }}
            leafnodes {{ reconnect: "1h", remotes: [{remotes}] }}"""
        with Server(context.binary, conf=conf, jetstream=False) as leaf:
            until(lambda: leaf.log_text().count("Leafnode connection created") == len(names))


@test(heavy=True, workers=(4,))
def a_leafnode_that_is_reset_while_it_is_paused_loses_nothing_that_had_arrived(context, conf):
    count = 600_000
    with Server(context.binary, conf=conf + 'leafnodes { listen: "127.0.0.1:-1" }\n') as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        with Leaf(server).socket as leaf:
            until(lambda: "Leafnode connection created" in server.log_text())
            leaf.sendall(b"LMSG s 1\r\nx\r\n" * count)
            until(lambda: fcntl.ioctl(leaf, termios.TIOCOUTQ, b"1234") == bytes(4), "all has arrived")
            leaf.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        until(lambda: "Leafnode connection closed" in server.log_text())
        assert (stored := wire.request("s").data).endswith(b":%d}" % (count + 1)), stored


@test()
def a_remote_tries_the_address_of_a_hub_whose_certificate_lacks_the_name_of_another(context):
    with made() as certs:
        certs.make("hub", names="IP:127.0.0.1")
        for more in ("", "handshake_first: true"):
            hub_conf = f'leafnodes {{ listen: "127.0.0.1:-1", tls {{ {certs.block("hub", more)} }} }}\n'
            with Server(context.binary, hub_conf, jetstream=False) as hub:
                urls = f'"tls://localhost:{free_port()}", "{hub.ports["leafnodes"][0]}"'
                conf = f'leafnodes {{ reconnect: "10ms", remotes: [{{ urls: [{urls}], tls {{ {certs.block(more=more)} }} }}] }}\n'
                with Server(context.binary, conf, jetstream=False) as leaf:
                    until(lambda leaf=leaf: "Leafnode connection created" in leaf.log_text())


@test()
def a_remote_learns_no_urls_before_tls(context):
    """Whoever is on the way could name a server of its own there, and would be sent the password."""
    with made() as certs, listen() as hub, listen() as stranger:
        secure = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        secure.load_cert_chain(certs["server.pem"], certs["server.key"])
        remote = f'url: "tls://127.0.0.1:{port_of(hub)}", first_info_timeout: "1h", tls {{ {certs.block(more="timeout: 3600")} }}'
        with Server(context.binary, f'leafnodes {{ reconnect: "10ms", remotes: [{{ {remote} }}] }}\n', jetstream=False):
            for _ in range(4):
                assert select.select([hub, stranger], [], [], HANG_S)[0] == [hub]
                leaf = hub.accept()[0]
                leaf.sendall(b'INFO {"client_id":1,"tls_required":true,"leafnode_urls":["127.0.0.1:%d"]}\r\n' % port_of(stranger))
                with secure.wrap_socket(leaf, server_side=True) as secured:
                    assert secured.recv(1 << 16).startswith(b"CONNECT ")


@test()
def a_handshake_that_comes_first_has_the_timeout_of_tls(context):
    """The remote without TLS is the clock."""
    with made() as certs, listen() as slow, listen() as clock:
        hurry = 'first_info_timeout: "1ms"'
        remotes = f"""{{ url: "wss://127.0.0.1:{port_of(slow)}", {hurry}, tls {{ {certs.block(more="timeout: 3600")} }} }}
            {{ url: "ws://127.0.0.1:{port_of(clock)}", {hurry} }}"""
        conf = f'leafnodes {{ reconnect: "10ms", dial_timeout: "1ms", remotes: [{remotes}] }}\n'
        with Server(context.binary, conf, jetstream=False) as server, slow.accept()[0], contextlib.ExitStack() as held:
            for _ in range(10):
                held.enter_context(clock.accept()[0])
            assert f':{port_of(clock)}": Stale Connection' in server.log_text()
            assert f':{port_of(slow)}": Stale Connection' not in server.log_text()


@test()
def a_remote_that_has_broken_permissions_comes_again_for_the_new_ones(context):
    """nats-server changes them by a reload without a word. The other remote is the clock."""
    with listen() as hub, listen() as clock:
        remotes = ", ".join(f'{{ url: "leaf://127.0.0.1:{port_of(one)}", first_info_timeout: "1h" }}' for one in (hub, clock))
        with Server(context.binary, f'leafnodes {{ reconnect: "10ms", remotes: [{remotes}] }}\n', jetstream=False) as server:
            with hub.accept()[0] as leaf:
                leaf.sendall(b"""INFO {"client_id":1,"leafnode_urls":["-"]}\r\n-ERR 'Permissions Violation for Publish to "a"'\r\n""")
                until(lambda: "Leafnode Error" in server.log_text())
            until(lambda: "Leafnode connection closed" in server.log_text())
            for _ in range(500):
                clock.accept()[0].close()
                if select.select([hub], [], [], 0)[0]:
                    return
            raise AssertionError("it stays away")


@test()
def a_leafnode_answers_requests_that_came_by_a_gateway(context):
    """A gateway of nats-server writes the way back in front of the reply subject, while its subscription is new."""
    ports = {name: free_port() for name in ("A", "B", "hub")}
    gateways = ", ".join(f'{{ name: {name}, url: "nats://127.0.0.1:{ports[name]}" }}' for name in "AB")
    users = """no_auth_user: any
        accounts { SYS {}, APP { users: [{ user: any, password: p }, { user: edge, password: p, permissions { publish: "_INBOX.>", subscribe: help } }] } }
        system_account: SYS
    """

    def cluster(name, more=""):
        return Server(genuine(), f'{users}{more}gateway {{ name: {name}, listen: "127.0.0.1:{ports[name]}", gateways: [{gateways}] }}\n', jetstream=False)

    def is_answered():
        asker.sub(inbox := f"_INBOX.{asker.sids}")
        asker.pub("help", reply=inbox)
        for request in filter(is_message, responder.flush()):
            assert request.reply.startswith("_INBOX."), request
            responder.pub(request.reply, "here")
        return any(answer.data == b"here" for answer in filter(is_message, asker.flush()))

    with cluster("A", f'leafnodes {{ listen: "127.0.0.1:{ports["hub"]}" }}\n'), cluster("B") as far, Wire(far.port) as asker:
        conf = f'leafnodes {{ remotes: [{{ url: "nats://edge:p@127.0.0.1:{ports["hub"]}" }}] }}\n'
        with Server(context.binary, conf, jetstream=False) as edge, Wire(edge.port) as responder:
            responder.sub("help")
            until(is_answered, edge.log_text)


WAY = "_GR_.aaaaaa.bbbbbb."


def heard(leaf):
    """What the server has sent to it until now."""
    leaf.socket.sendall(b"PING\r\n")
    while b"PONG\r\n" not in leaf.bytes:
        leaf.read()
    text, _, leaf.bytes = leaf.bytes.partition(b"PONG\r\n")
    return text.decode()


@test(workers=(1, 4))
def a_reply_takes_the_way_of_the_gateway_ahead_of_its_interest(context, conf):
    ack = "$JS.ACK.S.C.1.1.1.1.0"
    with Server(context.binary, conf + 'leafnodes { listen: "127.0.0.1:-1" }\n', jetstream=False) as server, Wire(server.port) as wire:
        wire.sub("help"), wire.flush()
        leaf = Leaf(server)

        def takes_the_way(reply, behind, shown):
            """A machine that stands still may let the way expire."""
            leaf.socket.sendall(f"LMSG help {WAY}{reply}{behind} 0\r\n\r\n".encode())
            request = wire.take(is_message)
            assert (request.subject, request.reply) == (shown, reply), request
            wire.pub(reply), wire.flush()
            return f"LMSG {WAY}{reply} 0\r\n" in heard(leaf)

        with leaf.socket:
            until(lambda: takes_the_way("inbox", "", "help"))
            until(lambda: takes_the_way(ack, "@stored", "stored"))


@test()
def the_ways_of_gateways_expire_and_leave_the_interest_that_was_told(context):
    conf = """authorization { users: [{ user: u, password: p, permissions { subscribe: { deny: secret } } }] }
        no_auth_user: u
        max_subscriptions: 2
        leafnodes { listen: "127.0.0.1:-1" }
    """
    with Server(context.binary, conf, jetstream=False, monitor=True) as server, Wire(server.port) as wire:
        leaf = Leaf(server)

        def wanted():
            return sorted(server.get("/leafz?subs=1")["leafs"][0]["subscriptions_list"])

        with leaf.socket:
            replies = [f"r.{i}" for i in range(5000)] + ["late", "secret", "a.*"]
            requests = "".join(f"LMSG help {WAY}{reply} 0\r\n\r\n" for reply in ["early", *replies])
            leaf.socket.sendall(f"LS+ early\r\n{requests}LS+ late\r\n".encode())
            assert "-ERR" not in heard(leaf)
            assert len(now := wanted()) <= 4096 + 1 and not {"secret", "a.*"} & set(now)
            until(lambda: wanted() == ["early", "late"], wanted)
            wire.pub("early"), wire.flush()
            assert "LMSG early 0" in heard(leaf)
            leaf.socket.sendall(f"LMSG help {WAY}left 0\r\n\r\n".encode())  # is there when the connection ends
            heard(leaf)


@test()
def subjects_in_permission_errors_of_a_leafnode_are_escaped(context):
    conf = """leafnodes { listen: "127.0.0.1:-1" }
              authorization { users: [{user: a, password: a, permissions: {publish: ok, subscribe: ok}}] }
              no_auth_user: a
              """
    with Server(context.binary, conf=conf, jetstream=False) as server:
        for line, verb in ((b'LS+ a"\xff\r\n', b"Subscription"), (b'LMSG a"\xff 0\r\n\r\n', b"Publish")):
            leaf = Leaf(server)
            with leaf.socket:
                leaf.socket.sendall(line)
                while b"'\r\n" not in leaf.bytes:
                    leaf.read()
            assert b"Violation for " + verb + rb' to "a\"\xff"' in leaf.bytes, leaf.bytes


@test()
def a_mirror_skips_nothing_when_its_origin_only_updates_an_earlier_consumer(context):
    """A client stands in for nats-server 2.10, which keeps the name that it is asked for."""
    with Server(context.binary) as server, Wire(server.port) as wire, Wire(server.port) as origin:
        origin.sub("old.api.>"), origin.flush()
        wire.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "O", "external": {"api": "old.api"}}})
        asked = origin.take(lambda op: isinstance(op, Msg))
        config = json.loads(asked.data)["config"]
        origin.pub(asked.reply, json.dumps({"name": config["name"], "config": {"ack_policy": "none"}, "delivered": {"consumer_seq": 3}}))
        origin.pub(config["deliver_subject"], headers="NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: 3\r\n\r\n")
        assert origin.take(lambda op: isinstance(op, Msg)).subject == f"old.api.CONSUMER.DELETE.O.{config['name']}"
        assert json.loads(origin.take(lambda op: isinstance(op, Msg)).data)["config"]["deliver_policy"] == "all"
