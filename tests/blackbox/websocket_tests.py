"""WebSockets: the same protocol in frames, with and without compression, and who may come in."""
import contextlib, os, re, socket, subprocess, zlib
from run import test
from lib.server import HANG_S, Server, until
from lib.web_wire import WebWire, web_port
from lib.wire import Closed, Wire

CONF = 'websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true, headers: {X-Extra: "yes"} }\n'


@test(workers=(1, 4))
def websockets_carry_the_protocol(context, conf):
    with Server(context.binary, conf=conf + CONF, monitor=True) as server:
        assert re.search(r"Listening for websocket clients on ws://127\.0\.0\.1:%d" % web_port(server), server.log_text())
        for how in ({}, {"masks": False}, {"deflates": True}, {"step": 3}):
            with WebWire(web_port(server), **how) as web, Wire(server.port) as plain:
                assert b"X-Extra: yes" in web.handshake
                assert web.info["port"] == web_port(server)
                sid = web.sub("a.*")
                web.flush()
                body = b"".join(b"%d " % i for i in range(40000 if how != {"step": 3} else 2000))
                plain.pub("a.x", body)
                assert web.take(lambda op: getattr(op, "sid", None) == sid).data == body
                plain.sub("b"), plain.flush()
                web.pub("b", body, headers={"H": "v"})
                assert plain.take(lambda op: getattr(op, "subject", "") == "b").data == body
                assert web.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]}).get("error") is None
                assert web.request("s", "x").data
                web.frame(b"hi", opcode=9)
                web.flush()
                assert web.pongs == [b"hi"] and bool(web.inflated) == bool(how.get("deflates")), (how, web.pongs, web.inflated)
                kinds = sorted(c["type"] for c in server.get("/connz")["connections"])
                assert kinds == ["nats", "websocket"], kinds
        assert server.get("/varz")["websocket"] == {"host": "127.0.0.1", "port": web_port(server), "no_tls": True, "compression": True}


@test()
def a_websocket_that_breaks_the_rules_is_told_and_closed(context):
    with Server(context.binary, conf=CONF) as server:
        for opcode, rsv, payload, code in ((3, 0, b"x", 1002), (2, 2, b"x", 1002), (0, 0, b"x", 1002), (8, 0, (1000).to_bytes(2, "big"), 1000), (2, 0, b"NONSENSE\r\n", 1002)):
            with WebWire(web_port(server)) as web:
                web.flush()
                web.frame(payload, opcode=opcode, rsv=rsv)
                try:
                    while web.next():
                        pass
                except Closed:
                    pass
                assert web.close_code == code, (opcode, web.close_code)
        with Wire(server.port) as wire:
            wire.flush()


@test()
def a_little_does_not_become_too_much(context):
    """A compressed message may become a payload and some more; 64 KiB before its sender has connected."""
    conf = "max_payload: 200000\n" + CONF
    with Server(context.binary, conf=conf) as server:
        for connect, pings, is_taken in ((None, 10_000, True), (None, 14_000, False), (None, 10_000_000, False), ({}, 40_000, True), ({}, 60_000, False)):
            with WebWire(web_port(server), connect=connect, deflates=True) as web:
                if connect is not None:
                    web.flush()
                web.sendall(b"+OK\r\n" * pings + b"PING\r\n")
                try:
                    while web.next() != "PONG":
                        pass
                    was_taken = True
                except Closed:
                    was_taken = False
                assert was_taken == is_taken, (connect, pings)
        with WebWire(web_port(server), deflates=True) as web:
            web.sub("a"), web.pub("small", b"x" * 1000), web.pub("a", b"x" * 200_000)
            assert len(web.take(lambda op: getattr(op, "subject", "") == "a").data) == 200_000


@test()
def handshakes_are_checked(context):
    conf = 'websocket { listen: "127.0.0.1:-1", no_tls: true, allowed_origins: ["https://good.example"], handshake_timeout: "%s" }\n'
    with Server(context.binary, conf=conf % "1h") as server:
        with WebWire(web_port(server), headers="Origin: https://good.example\r\n") as web:
            web.flush()
        with WebWire(web_port(server)) as web:
            web.flush()
        try:
            WebWire(web_port(server), headers="Origin: https://bad.example\r\n")
            raise AssertionError("let in")
        except Closed as why:
            assert " 403 " in str(why), why
        with socket.create_connection(("127.0.0.1", web_port(server)), HANG_S) as other:
            other.sendall(b"POST / HTTP/1.1\r\nHost: x\r\n\r\n")
            assert b" 405 " in other.recv(4096)
    with Server(context.binary, conf=conf % "200ms") as server, socket.create_connection(("127.0.0.1", web_port(server)), HANG_S) as idle:
        assert idle.recv(1) == b""
        until(lambda: "no request within the handshake timeout" in server.log_text())


@test()
def same_origin_lets_in_only_pages_of_the_same_host_and_port(context):
    with Server(context.binary, conf='websocket { listen: "127.0.0.1:-1", no_tls: true, same_origin: true }') as server:
        port = web_port(server)
        for origin, is_let_in in ((f"http://127.0.0.1:{port}", True), ("http://127.0.0.1:1", False), (f"http://other.example:{port}", False)):
            try:
                WebWire(port, headers=f"Origin: {origin}\r\n").close()
                assert is_let_in, origin
            except Closed as why:
                assert not is_let_in and " 403 " in str(why), (origin, why)


@test()
def the_log_names_the_address_that_a_proxy_has_forwarded(context):
    with Server(context.binary, conf=CONF + "debug: true\n") as server:
        for said, shown in (("192.0.2.7", "192.0.2.7/"), ("2001:db8::7, 192.0.2.8", "[2001:db8::7]/"), ("192.0.2.7 - forged", ""), ("1" * 99, "")):
            with WebWire(web_port(server), headers=f"X-Forwarded-For: {said}\r\n") as web:
                line = f"[DBG] {shown}127.0.0.1:{web.real.getsockname()[1]} - wid:"
                until(lambda line=line: line in server.log_text(), server.log_text)


@test()
def the_log_names_the_forwarded_address_of_a_leafnode(context):
    with Server(context.binary, conf=CONF + 'leafnodes { listen: "127.0.0.1:-1" }\n') as server:
        for lang, said in (("", "Leafnode connection created"), ("go", "attempted to connect to leaf node port")):
            with WebWire(web_port(server), {"lang": lang}, "X-Forwarded-For: 192.0.2.7\r\n", path="/leafnode") as web:
                line = f"192.0.2.7/127.0.0.1:{web.real.getsockname()[1]} - lid:{web.info['client_id']} - {said}"
                until(lambda line=line: line in server.log_text(), server.log_text)


@test()
def the_path_of_a_leafnode_may_have_a_query(context):
    with Server(context.binary, conf=CONF + 'leafnodes { listen: "127.0.0.1:-1" }\n') as server:
        with WebWire(web_port(server), {"lang": ""}, path="/leafnode?site=7"):
            until(lambda: "Leafnode connection created" in server.log_text(), server.log_text)


@test()
def a_handshake_timeout_may_be_a_number_of_seconds(context):
    with Server(context.binary, conf='websocket { listen: "127.0.0.1:-1", no_tls: true, handshake_timeout: 7 }', monitor=True) as server:
        assert server.get("/varz")["websocket"]["handshake_timeout"] == 7 * 10**9


@test()
def users_may_be_held_to_a_way_in(context):
    conf = CONF + """authorization { users: [
        {user: web, password: p, allowed_connection_types: ["WEBSOCKET"]}, {user: plain, password: p, allowed_connection_types: ["STANDARD"]}, {user: any, password: p} ] }\n"""
    with Server(context.binary, conf=conf) as server:
        for make, port, own in ((WebWire, web_port(server), "web"), (Wire, server.port, "plain")):
            for user in ("web", "plain", "any"):
                with make(port, {"user": user, "pass": "p"}) as wire:
                    try:
                        wire.flush()
                        let_in = True
                    except (Closed, AssertionError):
                        let_in = False
                    assert let_in == (user in (own, "any")), (make, user)


@test()
def without_tls_it_must_be_asked_for(context):
    for conf, text in (("websocket { port: 8080 }", "websocket requires TLS configuration"), ("websocket { port: 8080, tls { cert_file: a, key_file: b } }", "open a: no such file or directory"), ("websocket: 3", "Expected websocket to be a map, got a whole number")):
        with open("/dev/null") as null, Server(context.binary) as running:
            path = f"{running.dir}/refused.conf"
            with open(path, "w") as file:
                file.write(conf + "\n")
            ran = subprocess.run([context.binary, "-c", path], stdin=null, capture_output=True, text=True)
            assert ran.returncode == 1 and text in ran.stderr, ran


@test()
def pongs_that_nobody_reads_do_not_pile_up(context):
    pings = (b"\x89\xfd\0\0\0\0" + b"x" * 125) * 8000
    with Server(context.binary, conf=f'write_deadline: "{HANG_S:g}s"\n' + CONF, jetstream=False) as server, WebWire(web_port(server)) as web:
        web.flush()
        with contextlib.suppress(ConnectionError):
            for _ in range(100):  # of a megabyte: more than the sockets hold
                web.real.sendall(pings)
            raise AssertionError("the server keeps all pongs")
        until(lambda: "Slow Consumer" in server.log_text())
