"""The doors under bad input before a login, and when a reload takes trust away."""
import hashlib
import json
import socket
import ssl

from lib.blackbox.reloads import reload
from lib.blackbox.tls import made, trusting
from lib.identity import Key
from lib.server import HANG_S, Server
from lib.web_wire import WebWire, web_port
from lib.wire import Wire
from run import test

WEB = 'websocket { listen: "127.0.0.1:-1", no_tls: true, %s }\n'


def response_to(port, request):
    with socket.create_connection(("127.0.0.1", port), HANG_S) as link:
        link.sendall(request)
        return link.makefile("rb").read()


@test()
def requests_that_proxies_could_read_otherwise_are_refused(context):
    start = b"GET /varz HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n"
    with Server(context.binary, WEB % "", jetstream=False, monitor=True) as server:
        for port in (web_port(server), int(server.monitor.rsplit(":", 1)[1])):
            for headers in (b"Content-Length: 5\r\nTransfer-Encoding: chunked", b"Content-Length: 0\r\nContent-Length: 5", b"Content-Length : 5", b"A: b\rC: d"):
                response = response_to(port, start + headers + b"\r\n\r\n0\r\n\r\nGET /varz HTTP/1.1\r\nHost: a\r\n\r\n")
                assert response.startswith(b"HTTP/1.1 400") and response.count(b"HTTP/1.1 ") == 1, (headers, response)


@test()
def deep_json_before_a_login_ends_only_its_connection(context):
    deep = b'{"x":' + b"[" * 30_000 + b"]" * 30_000 + b"}\r\n"
    with Server(context.binary, 'max_control_line: 64KB\nauthorization { token: t }\nleafnodes { listen: "127.0.0.1:-1" }', jetstream=False) as server:
        leaf_port = int(server.ports["leafnodes"][0].rsplit(":", 1)[1])
        for port, verb in ((server.port, b"CONNECT "), (leaf_port, b"CONNECT "), (leaf_port, b"INFO ")):
            assert b"PONG" not in response_to(port, verb + deep + b"PING\r\n")
        with Wire(server.port, {"auth_token": "t"}) as wire:
            wire.flush()


@test()
def a_proxy_header_counts_only_where_it_is_configured_and_comes_first(context):
    header = b"PROXY TCP4 192.0.2.7 192.0.2.1 1 2\r\n"
    with Server(context.binary, jetstream=False, monitor=True) as server:
        assert b"Unknown Protocol Operation" in response_to(server.port, header)
        reload(server, "proxy_protocol: true")
        assert b"Unknown Protocol Operation" in response_to(server.port, header * 2)
        assert b"PONG" in response_to(server.port, header + b"PING\r\n" + header)


@test()
def a_reload_closes_who_came_by_a_proxy_or_secret_that_is_gone(context):
    kept, gone = Key("U"), Key("U")

    def conf(token, *proxies):
        return WEB % f"authorization {{ token: {token} }}" + "proxies { trusted: [ %s ] }" % ", ".join(f"{{key: {one.public}}}" for one in proxies)

    with Server(context.binary, "# changes\n" + conf("old", kept, gone), jetstream=False, monitor=True) as server:
        wires = [Wire(server.port, None) for _ in range(2)]
        for wire, proxy in zip(wires, (kept, gone), strict=True):
            wire.send(f"CONNECT {json.dumps({'proxy_sig': proxy.sign(wire.info['nonce'])})}\r\n"), wire.flush()
        web = WebWire(web_port(server), {"auth_token": "old"})
        web.flush()
        reload(server, conf("old", kept))
        assert wires[1].until_closed()[-1] == "-ERR 'Authorization Violation'"
        web.flush()
        reload(server, conf("new", kept))
        assert web.until_closed()[-1] == "-ERR 'Authorization Violation'"
        wires[0].flush()


@test()
def a_reload_closes_who_is_no_longer_pinned(context):
    with made("ann", "eve") as certs:
        pem = certs.run("x509", "-pubkey", "-noout", "-in", certs["ann.pem"]).replace("PUBLIC KEY", "CERTIFICATE")
        pin = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()
        conf = "tls { %s }" % certs.block(more="verify: true, pinned_certs: [%s]")
        with Server(context.binary, "# changes\n" + conf % "", jetstream=False, monitor=True) as server:
            ann, eve = (Wire(server.port, tls=trusting(certs, name)) for name in ("ann", "eve"))
            ann.flush(), eve.flush()
            reload(server, conf % f'"{pin}"')
            eve.until_closed(), ann.flush()


@test()
def security_options_that_have_no_effect_are_named(context):
    with Server(context.binary, f"authorization {{ auth_callout {{ issuer: {Key('A').public}, auth_users: [ nobody ] }} }}", jetstream=False) as server:
        assert 'Authorization callout user "nobody" not valid' in server.log_text()
