"""TLS: who comes in, in which order things are said, what a certificate means, new certificates without an interruption."""
import asyncio
import contextlib
import datetime
import json
import os
import socket
import ssl
import subprocess
import tempfile
import urllib.request

from lib.blackbox.accounts import message
from lib.blackbox.reloads import reload
from lib.blackbox.tls import is_refused, made, trusting
from lib.responder import Responder
from lib.server import HANG_S, Server, until
from lib.web_wire import WebWire, web_port
from lib.wire import Closed, Msg, Wire
from run import test


@test(workers=(1, 4))
def messages_of_any_size_go_through_tls(context, conf):
    with made() as certs, Server(context.binary, conf + f"tls {{ {certs.block()} }}\nmax_payload: 8MB\n", monitor=True) as server:
        assert server.ports["nats"][0].startswith("tls://")
        for version, suite in ((ssl.TLSVersion.TLSv1_2, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"), (ssl.TLSVersion.TLSv1_3, "TLS_AES_128_GCM_SHA256")):
            with Wire(server.port, tls=trusting(certs, last_version=version)) as wire:
                assert wire.info["tls_required"] and "tls_verify" not in wire.info and "tls_available" not in wire.info
                wire.sub("a")
                for size in (0, 1, 16383, 16384, 100_000, 5_000_000):
                    data = os.urandom(size)
                    wire.pub("a", data)
                    assert message(wire).data == data
                row = server.get("/connz")["connections"][0]
                assert row["tls_version"] == version.name[-3:].replace("_", "."), row
                assert row["tls_cipher_suite"] == suite or version == ssl.TLSVersion.TLSv1_2, row
            closed = until(lambda: [one for one in server.get("/connz?state=closed")["connections"] if one["cid"] == row["cid"]])
            assert closed[0]["tls_version"] == row["tls_version"]
        varz = server.get("/varz")
        assert varz["tls_required"] and varz["tls_timeout"] == 2 and varz["auth_timeout"] == 3 and varz["tls_cert_not_after"]


@test(workers=(1, 4))
def large_messages_wait_whole_for_subscribers_after_their_publisher_has_left(context, conf):
    payloads = [os.urandom(size) for size in (900_000, 7, 70_000, 1_000_000, 300_000, 65_536) * 4]
    with made() as certs, Server(context.binary, conf + f"tls {{ {certs.block()} }}\nallow_non_tls: true\n") as server:
        ways = None, trusting(certs)
        subscribers = [Wire(server.port, tls=way) for way in ways]
        for wire in subscribers:
            wire.sub("a")
            wire.flush()
        for way in ways:
            with Wire(server.port, tls=way) as publisher:
                for at, data in enumerate(payloads):
                    publisher.pub("a", data, headers={"At": at})
                publisher.flush()
            for wire in subscribers:
                for at, data in enumerate(payloads):
                    got = message(wire)
                    assert got.headers == f"NATS/1.0\r\nAt: {at}\r\n\r\n" and got.data == data, at


@test()
def real_clients_speak_tls(context):
    with made("guest") as certs, Server(context.binary, f"tls {{ {certs.block(more='verify: true')} }}\n") as server:
        nats = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../.deps/nats")
        more = [f"--tlsca={certs['ca.pem']}", f"--tlscert={certs['guest.pem']}", f"--tlskey={certs['guest.key']}"]
        for words in (["kv", "add", "B"], ["kv", "put", "B", "k", "from go"], ["kv", "get", "B", "k", "--raw"]):
            done = subprocess.run([nats, f"--server=tls://127.0.0.1:{server.port}", *more, *words], check=False, capture_output=True, text=True)
            assert done.returncode == 0, done.stderr
        assert "from go" in done.stdout

        async def ask():
            import nats
            client = await nats.connect(f"tls://127.0.0.1:{server.port}", tls=trusting(certs, "guest"), connect_timeout=HANG_S)
            bucket = await client.jetstream().key_value("B")
            entry = await bucket.get("k")
            await client.close()
            return entry.value

        assert asyncio.run(ask()) == b"from go"


@test()
def who_speaks_without_tls_is_sent_away(context):
    with made() as certs, Server(context.binary, f'tls {{ {certs.block(more="timeout: 0.3")} }}\n', monitor=True) as server:
        with Wire(server.port) as plain:  # says CONNECT
            assert is_gone(plain)
        with Wire(server.port, connect=None) as silent:
            assert is_gone(silent)
        rows = until(lambda: (rows := server.get("/connz?state=closed")["connections"]) and len(rows) == 2 and rows)
        assert {row["reason"] for row in rows} == {"TLS Handshake Failure"}, rows
        reload(server, f'tls {{ {certs.block(more="timeout: 600")} }}\n')
        with Wire(server.port, tls=trusting(certs)) as wire:
            wire.flush()


def is_gone(wire):
    """All that comes until the end; errors are said in text that may be read."""
    try:
        while True:
            wire.line()
    except (Closed, ConnectionError):
        return True


@test()
def a_handshake_may_come_first(context):
    with made() as certs:
        with Server(context.binary, f"tls {{ {certs.block(more='handshake_first: true')} }}\n", monitor=True) as server:
            with Wire(server.port, tls=trusting(certs), tls_first=True) as wire:
                assert wire.info["tls_required"]
                wire.flush()
                assert server.get("/connz")["connections"][0]["tls_first"]
        for delay, is_first in (("10m", True), ("auto", False), ("1ms", False)):
            block = certs.block(more=f'handshake_first: "{delay}"')
            with Server(context.binary, f"tls {{ {block} }}\n", monitor=True) as server:
                with Wire(server.port, tls=trusting(certs), tls_first=is_first) as wire:
                    wire.flush()
                    assert server.get("/connz")["connections"][0].get("tls_first", False) == is_first


@test()
def tls_may_be_offered_only(context):
    with made() as certs, Server(context.binary, f"allow_non_tls: true\ntls {{ {certs.block()} }}\n", monitor=True) as server:
        with Wire(server.port) as plain, Wire(server.port, tls=trusting(certs)) as secure:
            for wire in (plain, secure):
                assert wire.info["tls_available"] and "tls_required" not in wire.info
                wire.sub("a")
                wire.flush()
            data = os.urandom(300_000)
            plain.pub("a", data)
            assert message(plain).data == message(secure).data == data
            assert ["tls_version" in row for row in server.get("/connz")["connections"]] == [False, True]


@test()
def a_certificate_is_who_its_owner_is(context):
    with made() as certs:
        certs.make("mail", names="email:ann@here.example,DNS:other")
        certs.make("host", names="DNS:box.here.example")
        certs.make("link", names="URI:spiffe://here.example/svc")
        certs.make("subject", "/O=Here/OU=Ops/CN=bob", names="")
        certs.make("nobody", "/CN=nobody", names="")
        certs.make("both", "/CN=both", names="")
        users = ['"ann@here.example"', '"box.here.example"', '"spiffe://here.example/svc"', '"CN=bob,OU=Ops,O=Here"']
        conf = f'tls {{ {certs.block(more="verify_and_map: true")} }}\nauthorization {{ users: [{", ".join(f"{{user: {user}}}" for user in users)}, {{user: "CN=both", password: secret}}] }}\n'
        with Server(context.binary, conf, monitor=True) as server:
            for name, user in zip(("mail", "host", "link", "subject"), users, strict=True):
                with Wire(server.port, tls=trusting(certs, name)) as wire:
                    wire.flush()
                    row = server.get("/connz?auth=1")["connections"][0]
                    assert row["authorized_user"] == user.strip('"'), row
                    assert len(row["tls_peer_certs"][0]["spki_sha256"]) == 64
            assert is_refused(server, tls=trusting(certs, "nobody"))
            assert is_refused(server, tls=trusting(certs))
            assert is_refused(server, tls=trusting(certs, "both"))
            with Wire(server.port, {"pass": "secret"}, tls=trusting(certs, "both")) as wire:
                wire.flush()


@test()
def who_has_no_password_needs_a_certificate_whatever_else_is_said(context):
    """At each door: one that knows users by certificates, one that does not, and both kinds for leafnodes."""
    words = ({}, {"jwt": "x"}, {"nkey": "x"}, {"nkey": "x", "jwt": "x", "sig": "x"})
    with made("joe") as certs:
        certs.make("ann", names="email:ann@here.example")
        mapped, plain = certs.block(more="verify_and_map: true"), certs.block()
        users = 'authorization { users: [{user: "ann@here.example"}, {user: bob, password: p}] }\n'
        for leaf_tls, is_leaf_mapped in ((mapped, True), (plain, False)):
            conf = f'{users}tls {{ {mapped} }}\nwebsocket {{ listen: "127.0.0.1:-1", tls {{ {plain} }} }}\nleafnodes {{ listen: "127.0.0.1:-1", tls {{ {leaf_tls} }} }}\n'
            with Server(context.binary, conf, jetstream=False) as server:
                leaf_port = int(server.ports["leafnodes"][0].rsplit(":", 1)[1])
                for more in words:
                    claim = {"user": "ann@here.example", **more}
                    assert is_refused(server, connect=claim, tls=trusting(certs, "joe")), claim
                    assert is_refused(server, leaf_port, connect={**claim, "lang": ""}, tls=trusting(certs, "joe")), claim
                    try:
                        with WebWire(web_port(server), claim, tls=trusting(certs)) as wire:
                            wire.flush()
                        raise AssertionError(claim)
                    except (Closed, ConnectionError):
                        pass
                    assert not is_refused(server, connect=more, tls=trusting(certs, "ann")), more
                    assert is_refused(server, leaf_port, connect={**more, "lang": ""}, tls=trusting(certs, "ann")) != is_leaf_mapped, more
                assert is_leaf_mapped or not is_refused(server, leaf_port, connect={"user": "bob", "pass": "p", "lang": ""}, tls=trusting(certs))


@test()
def only_pinned_certificates_come_in(context):
    with made("first", "second") as certs:
        key = certs.run("pkey", "-in", certs["first.key"], "-pubout", "-outform", "DER", "-out", certs["first.der"])
        assert key == ""
        pinned = certs.run("dgst", "-sha256", "-r", certs["first.der"]).split()[0].upper()
        with Server(context.binary, f'tls {{ {certs.block(more=f"verify: true, pinned_certs: [{pinned}]")} }}\n') as server:
            with Wire(server.port, tls=trusting(certs, "first")) as wire:
                wire.flush()
            assert is_refused(server, tls=trusting(certs, "second"))
            assert "certificate not pinned" in server.log_text()


@test()
def a_reload_takes_new_certificates_and_drops_nobody(context):
    with made() as certs, Server(context.binary, f"tls {{ {certs.block()} }}\n", monitor=True) as server:
        with Wire(server.port, tls=trusting(certs)) as old:
            before = old.socket.getpeercert(binary_form=True)
            certs.make("server")
            server.signal(1)
            until(lambda: "Reloaded server configuration" in server.log_text())

            def has_changed():
                with Wire(server.port, tls=trusting(certs)) as wire:
                    return wire.socket.getpeercert(binary_form=True) != before

            until(has_changed)
            old.flush()
            certs.write("server.pem", "")  # one that is wrong changes nothing
            server.signal(1)
            until(lambda: "server.pem: the file is empty" in server.log_text())
            old.flush()
            assert has_changed()


def complaint(context, conf):
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(conf)
        file.flush()
        done = subprocess.run([context.binary, "-t", "-c", file.name], check=False, capture_output=True, text=True)
        return done.stdout + done.stderr if done.returncode else ""


@test()
def files_are_taken_as_people_have_them(context):
    with made("other") as certs:
        pem, key = certs.read("server.pem"), certs.read("server.key")
        good = {"crlf": (pem.replace("\n", "\r\n"), key.replace("\n", "\r\n")), "mark": ("\ufeff" + pem, "\ufeff" + key),
                "wide": (pem.encode("utf-16"), key.encode("utf-16")), "chain": (f"A server\n{pem}{certs.read('ca.pem')}", key), "one": (pem + key, pem + key)}
        good["cr"] = (pem.replace("\n", "\r"), key.replace("\n", "\r"))
        good["big"] = (("\ufeff" + pem).encode("utf-16-be"), ("\ufeff" + key).encode("utf-16-be"))
        for name, (cert, secret) in good.items():
            certs.write(f"{name}.pem", cert.encode() if isinstance(cert, str) else cert)
            certs.write(f"{name}.key", secret.encode() if isinstance(secret, str) else secret)
            assert complaint(context, f"tls {{ {certs.block(name)} }}") == "", name
        certs.run("pkey", "-in", certs["server.key"], "-aes256", "-passout", "pass:x", "-out", certs["locked.key"])
        certs.write("broken.pem", pem[:300] + "\n-----END CERTIFICATE-----\n")
        bad = {"missing.pem": "missing.pem: no such file or directory", "other.key": "other.key: no certificate in it", "broken.pem": "broken.pem: a certificate in it is damaged"}
        bad["other.key"] = "other.key: there is no certificate in it"
        for name, why in bad.items():
            said = complaint(context, f'tls {{ cert_file: "{certs[name]}", key_file: "{certs["server.key"]}" }}')
            assert why in said and ".conf:1:1: " in said, said
        for name, why in {"other.key": "private key does not match", "server.pem": "there is no private key in it", "locked.key": "the key is encrypted"}.items():
            said = complaint(context, f'tls {{ cert_file: "{certs["server.pem"]}", key_file: "{certs[name]}" }}')
            assert why in said and certs[name] in said, said


@test()
def browsers_and_monitoring_come_by_tls(context):
    with made("guest") as certs:
        block = certs.block(more="verify_and_map: true")
        conf = f'tls {{ {block} }}\nhttps: "127.0.0.1:-1"\nwebsocket {{ listen: "127.0.0.1:-1", tls {{ {certs.block()} }} }}\n'
        with Server(context.binary, conf) as server:
            assert server.ports["monitoring"][0].startswith("https://") and server.ports["websocket"][0].startswith("wss://")
            with urllib.request.urlopen(server.ports["monitoring"][0] + "/varz", context=trusting(certs), timeout=HANG_S) as page:
                varz = json.loads(page.read())
                assert varz["https_port"] and not varz["http_port"] and varz["tls_verify"]
            with socket.create_connection(("127.0.0.1", web_port(server)), HANG_S) as plain:
                plain.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                              b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
                assert plain.makefile("rb").read().startswith(b"HTTP/1.1 400 ")
            with WebWire(web_port(server), tls=trusting(certs)) as wire:
                assert wire.info["tls_required"] and wire.info["tls_available"]
                wire.sub("a")
                data = os.urandom(400_000)
                wire.pub("a", data)
                assert message(wire).data == data


@test()
def several_certificates_are_told_apart_by_name(context):
    with made() as certs:
        certs.make("one", names="DNS:one.example")
        certs.make("two", names="DNS:two.example", kind="rsa")
        pairs = ", ".join(f'{{cert_file: "{certs[name + ".pem"]}", key_file: "{certs[name + ".key"]}"}}' for name in ("one", "two"))
        with Server(context.binary, f"tls {{ certs: [{pairs}], handshake_first: true }}\n") as server:
            for name in ("one", "two"):
                with socket.create_connection(("127.0.0.1", server.port), HANG_S) as raw, trusting(certs).wrap_socket(raw, server_hostname=f"{name}.example") as secure:
                    assert secure.recv(5) == b"INFO "


@test()
def many_who_come_at_once_all_get_in(context):
    """While they do, who is there is served."""
    with made() as certs:
        certs.make("slow", kind="rsa")
        with Server(context.binary, f"workers: 1\ntls {{ {certs.block('slow', 'timeout: 60')} }}\n") as server, contextlib.ExitStack() as all_of_them:
            tls = trusting(certs)
            old = all_of_them.enter_context(Wire(server.port, tls=tls))
            crowd = [all_of_them.enter_context(Wire(server.port, connect=None)) for _ in range(200)]
            waiting = []
            for wire in crowd:
                incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
                secure = tls.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
                with contextlib.suppress(ssl.SSLWantReadError):
                    secure.do_handshake()
                wire.socket.sendall(outgoing.read())
                waiting.append((wire, secure, incoming))
            old.flush()
            for wire, secure, incoming in waiting:
                while secure.version() is None or not secure.cipher():
                    incoming.write(wire.socket.recv(1 << 16))
                    with contextlib.suppress(ssl.SSLWantReadError):
                        secure.do_handshake()


@test()
def leafnodes_connect_by_tls(context):
    with made("edge") as certs:
        hub_conf = f'server_name: hub\nleafnodes {{ listen: "127.0.0.1:-1", tls {{ {certs.block(more="verify_and_map: true")} }}, authorization {{ users: [{{user: "CN=edge,O=Test"}}] }} }}\n'
        for more in ("", "handshake_first: true"):
            with Server(context.binary, hub_conf.replace("verify_and_map: true", f"verify_and_map: true, {more}"), jetstream=False) as hub:
                url = hub.ports["leafnodes"][0]
                assert url.startswith("tls://")
                remote = f'server_name: leaf\nleafnodes {{ remotes: [{{ url: "{url}", tls {{ {certs.block("edge", more)} }} }}] }}\n'
                with Server(context.binary, remote, jetstream=False) as leaf, Wire(hub.port) as above, Wire(leaf.port) as below:
                    above.sub("up")
                    above.flush()

                    def arrives(above=above, below=below):
                        below.pub("up", b"x" * 100_000)
                        below.flush()
                        return [op for op in above.flush() if isinstance(op, Msg)]

                    assert len(until(arrives)[0].data) == 100_000


@test()
def flags_switch_tls_on_and_off(context):
    with made("guest") as certs:
        flags = ["--tls", "--tlscert", certs["server.pem"], "--tlskey", certs["server.key"]]
        with Server(context.binary, args=flags) as server, Wire(server.port, tls=trusting(certs)) as wire:
            wire.flush()
        with Server(context.binary, args=[*flags, "--tlsverify", "--tlscacert", certs["ca.pem"]]) as server:
            with Wire(server.port, tls=trusting(certs, "guest")) as wire:
                assert wire.info["tls_verify"]
                wire.flush()
            assert is_refused(server, tls=trusting(certs))
        with Server(context.binary, f"tls {{ {certs.block()} }}\n", args=["--tls=false"]) as server, Wire(server.port) as wire:
            assert "tls_required" not in wire.info
            wire.flush()


@test()
def flags_open_the_monitoring_port_with_tls(context):
    with made() as certs:
        for flag in ("-ms", "--https_port"):
            with Server(context.binary, f"tls {{ {certs.block()} }}\n", args=[flag, "-1"]) as server:
                url = server.ports["monitoring"][0]
                with urllib.request.urlopen(f"{url}/healthz", timeout=HANG_S, context=trusting(certs)) as page:
                    assert url.startswith("https://") and json.load(page) == {"status": "ok"}


@test()
def certificates_that_end_are_told_of_in_time(context):
    with made() as certs:
        day = datetime.timedelta(days=1)
        now = datetime.datetime.now(datetime.timezone.utc)
        for name, left, said in (("fresh", 200 * day, None), ("old", 20.5 * day, "ends in 20 days"), ("late", 0.5 * day, "ends today"), ("gone", -day, "has ended")):
            certs.make(name, ends=(now + left).strftime("%Y%m%d%H%M%SZ"))
            with Server(context.binary, f"tls {{ {certs.block(name)} }}\n", monitor=True) as server:
                assert server.get("/healthz") == {"status": "ok"}
                warning = server.get("/healthz?details=true").get("warning", "")
                assert (said in warning and certs[f"{name}.pem"] in warning) if said else not warning, warning
                until(lambda server=server: "Server is ready" in server.log_text())
                assert (said in server.log_text()) if said else "TLS: certificate" not in server.log_text()
                with urllib.request.urlopen(server.monitor + "/metrics", timeout=HANG_S) as page:
                    line = next(line for line in page.read().decode().splitlines() if line.startswith("holdwater_certificate_not_after_seconds{"))
                assert certs[f"{name}.pem"] in line and abs(float(line.split()[-1]) - (now + left).timestamp()) < 2


def staple(server, certs, name="localhost"):
    """What a client that asks for it is shown."""
    return subprocess.run(["openssl", "s_client", "-status", "-servername", name, "-CAfile", certs["ca.pem"], "-connect", f"127.0.0.1:{server.port}"], check=False, stdin=subprocess.DEVNULL, capture_output=True, text=True).stdout


@test()
def a_certificate_comes_with_the_word_of_its_authority(context):
    with made() as certs, Responder(certs) as responder:
        url = responder.url
        certs.make("must", more=f"tlsfeature = status_request\nauthorityInfoAccess = OCSP;URI:{url}")
        certs.make("plain")
        for name, ocsp in (("must", ""), ("plain", f'ocsp {{ mode: always, url: "{url}" }}')):
            with Server(context.binary, f"{ocsp}\ntls {{ {certs.block(name, 'handshake_first: true')} }}\n") as server:
                assert "Cert Status: good" in staple(server, certs)
        with Server(context.binary, f"ocsp: false\ntls {{ {certs.block('must', 'handshake_first: true')} }}\n") as server:
            assert "OCSP response: no response sent" in staple(server, certs)
            until(lambda: "has MustStaple but OCSP is disabled" in server.log_text())
        responder.revoke("plain")
        with contextlib.closing(Server(context.binary, f'ocsp {{ mode: always, url: "{url}" }}\ntls {{ {certs.block("plain")} }}\n')) as server:
            with contextlib.suppress(RuntimeError):
                server.start()
            assert server.process.poll() == 1 and "plain.pem': revoked" in server.log_text()
        with Server(context.binary, f"tls {{ {certs.block('must', 'handshake_first: true')} }}\n") as server:
            server.stop()
            responder.methods = ()  # the stored staple bridges an outage
            assert "Cert Status: good" in staple(server.start(), certs)


@test()
def a_staple_that_has_run_out_is_not_sent(context):
    with made() as certs, Responder(certs) as responder:
        certs.make("must", more=f"tlsfeature = status_request\n{responder.extension}")
        responder.term_s = 2
        with Server(context.binary, f"tls {{ {certs.block('must', 'handshake_first: true')} }}\n") as server:
            until(lambda: "must.pem': good" in server.log_text(), server.log_text)
            responder.methods = ()
            until(lambda: "OCSP response: no response sent" in staple(server, certs), "the end of the staple")


@test()
def a_revocation_without_a_time_is_believed_only_with_its_signature(context):
    with made() as certs, Responder(certs) as responder:
        certs.make("must", more=f"tlsfeature = status_request\n{responder.extension}")
        responder.revoke("must")
        for responder.timeless_key, verdict in (("ca", "must.pem': revoked"), ("must", "not signed by the certificate's authority")):
            with Server(context.binary, f"tls {{ {certs.block('must')} }}\n") as server:
                until(lambda server=server, verdict=verdict: verdict in server.log_text(), server.log_text)


@test()
def a_certificate_that_a_reload_brings_has_its_staple(context):
    with made() as certs, Responder(certs) as responder:
        for name in ("old", "new"):
            certs.make(name, more=f"tlsfeature = status_request\n{responder.extension}")
        with Server(context.binary, f"# changes\ntls {{ {certs.block('old', 'handshake_first: true')} }}\n", monitor=True) as server:
            responder.delay_s = 0.3
            reload(server, f"tls {{ {certs.block('new', 'handshake_first: true')} }}")
            if "Cert Status: good" not in staple(server, certs):  # on a busy machine the responder can be late
                assert "The reload continues without an OCSP staple" in server.log_text()


@test()
def the_word_of_an_authority_comes_with_the_certificate_that_it_is_about(context):
    with made() as certs, Responder(certs) as responder:
        url = responder.url
        for name in ("one", "two"):
            certs.make(name, names=f"DNS:{name}.example")
        pairs = ", ".join(f'{{cert_file: "{certs[name + ".pem"]}", key_file: "{certs[name + ".key"]}"}}' for name in ("one", "two"))
        conf = f'ocsp {{ mode: always, url: "{url}" }}\ntls {{ certs: [{pairs}], ca_file: "{certs["ca.pem"]}", handshake_first: true }}\n'
        with Server(context.binary, conf) as server:
            for name in ("one", "two"):
                serial = certs.run("x509", "-noout", "-serial", "-in", certs[name + ".pem"]).split("=")[1]
                assert f"Serial Number: {serial}    Cert Status: good" in staple(server, certs, name + ".example")


@test()
def a_certificate_without_an_end_is_not_said_to_have_ended(context):
    with made() as certs, Server(context.binary, f"tls {{ {certs.make('server', ends='99991231235959Z').block()} }}", monitor=True) as server:
        assert server.get("/varz")["tls_cert_not_after"] > "2200" and "has ended" not in server.log_text()


@test()
def revoked_peers_are_refused_at_websockets_and_by_remotes(context):
    with made() as certs, Responder(certs) as responder:
        for name in ("good", "bad"):
            certs.make(name, more=responder.extension)
        responder.revoke("bad")
        doors = (f'ocsp_cache: false\nwebsocket {{ listen: "127.0.0.1:-1", handshake_timeout: "60s", tls {{ {certs.block(more="verify: true, ocsp_peer { verify: true, ca_timeout: 30 }")} }} }}\n'
                 f'leafnodes {{ listen: "127.0.0.1:-1", tls {{ {certs.block("bad")} }} }}')
        with Server(context.binary, doors, jetstream=False) as hub:
            with WebWire(web_port(hub), tls=trusting(certs, "good")) as wire:
                wire.flush()
            with contextlib.suppress(ValueError, OSError):
                WebWire(web_port(hub), tls=trusting(certs, "bad"))
                raise AssertionError("a revoked certificate came in")
            remote = f'url: "{hub.ports["leafnodes"][0]}", tls {{ ca_file: "{certs["ca.pem"]}", ocsp_peer: true }}'
            with Server(context.binary, f"ocsp_cache: false\nleafnodes {{ remotes: [ {{ {remote} }} ] }}", jetstream=False) as leaf:
                until(lambda: "server not OCSP valid" in leaf.log_text(), leaf.log_text)


@test()
def leafnodes_connect_by_websockets(context):
    """Where only HTTP gets through."""
    with made() as certs:
        for scheme, block in (("ws", "no_tls: true"), ("wss", f"tls {{ {certs.block()} }}")):
            hub_conf = f'server_name: hub\nleafnodes {{ listen: "127.0.0.1:-1", authorization {{ user: edge, password: p }} }}\nwebsocket {{ listen: "127.0.0.1:-1", {block} }}\n'
            with Server(context.binary, hub_conf, jetstream=False) as hub:
                url = hub.ports["websocket"][0].replace("://", "://edge:p@")
                assert url.startswith(scheme + "://")
                trust = f', tls {{ ca_file: "{certs["ca.pem"]}" }}' if scheme == "wss" else ""
                with Server(context.binary, f'server_name: leaf\nleafnodes {{ remotes: [{{ url: "{url}"{trust} }}] }}\n', jetstream=False) as leaf, Wire(hub.port) as above, Wire(leaf.port) as below:
                    above.sub("up")
                    above.flush()

                    def arrives(above=above, below=below):
                        below.pub("up", b"x" * 300_000)
                        below.flush()
                        return [op for op in above.flush() if isinstance(op, Msg)]

                    assert len(until(arrives, lambda leaf=leaf: leaf.log_text()[-2000:])[0].data) == 300_000
