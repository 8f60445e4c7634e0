"""Certificates that are made for nats-server work: their names, key usages and chains."""

import json
import socket
import ssl

from lib.blackbox.tls import admits, authority, client_tls
from lib.identity import Key, answer, body
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Msg, Wire
from run import test


@test()
def the_server_name_chooses_a_wildcard_certificate(context):
    with authority() as certs:
        certs.make("first").make("chart", names="DNS:*.nats-headless,DNS:*.my_net.local")
        pairs = ", ".join(f'{{ cert_file: "{certs[name]}.pem", key_file: "{certs[name]}.key" }}' for name in ("first", "chart"))
        with Server(context.binary, f"tls {{ certs: [{pairs}], handshake_first: true, timeout: {HANG_S} }}", jetstream=False) as server:
            for host, name in (("nats-0.nats-headless", "chart"), ("a.my_net.local", "chart"), ("a.b.nats-headless", "first")):
                with client_tls(certs).wrap_socket(socket.create_connection(("127.0.0.1", server.port)), server_hostname=host) as link:
                    assert (("commonName", name),) in link.getpeercert()["subject"], host


@test()
def routes_go_by_the_extended_key_usage_alone(context):
    with authority() as certs:
        certs.make("any", more="extendedKeyUsage = anyExtendedKeyUsage")
        certs.make("rsa", kind="rsa", more="keyUsage = keyEncipherment")
        certs.make("client", more="extendedKeyUsage = clientAuth")
        for name in ("any", "rsa", "client"):
            address = f"127.0.0.1:{free_port()}"
            block = f"cluster {{ name: C, tls {{ {certs.block(name)} }}, %s }}"
            with (
                Server(context.binary, block % f'listen: "{address}"', jetstream=False),
                Server(context.binary, block % f'listen: "127.0.0.1:-1", routes: ["nats://{address}"]', jetstream=False, monitor=True) as second,
            ):
                until(lambda second=second: second.get("/varz")["remotes"] or "certificate purpose" in second.log_text(), second.log_text)
                assert second.get("/varz")["remotes"] == (name != "client"), second.log_text()


@test()
def a_certificate_for_another_purpose_or_by_no_authority_is_refused(context):
    with authority() as certs:
        certs.make("server", more="extendedKeyUsage = serverAuth").make("plain")
        certs.make("for-mail", is_authority=True, more="extendedKeyUsage = emailProtection")
        certs.make("no-signer", is_authority=True, more="keyUsage = digitalSignature")
        with Server(context.binary, f"tls {{ {certs.block()} verify: true, timeout: {HANG_S} }}", jetstream=False) as server:
            assert admits(server, certs, "plain") and not admits(server, certs, "server")
            for issuer in ("plain", "for-mail", "no-signer"):
                certs.make("guest", by=issuer).write("guest.pem", certs.read("guest.pem") + certs.read(issuer + ".pem"))
                assert not admits(server, certs, "guest"), issuer


@test()
def a_callout_gets_the_whole_chain_of_a_resumed_session(context):
    issuer = Key("A")
    with authority() as certs:
        certs.make("server").make("middle", is_authority=True).make("guest", by="middle")
        chain = [certs.read(name + ".pem") for name in ("guest", "middle", "ca")]
        certs.write("guest.pem", "".join(chain[:2]))
        conf = f"""tls {{ {certs.block()} verify: true, handshake_first: true, timeout: {HANG_S} }}
            authorization {{ timeout: {HANG_S}, users: [{{ user: auth, password: p }}]
                             auth_callout {{ issuer: {issuer.public}, auth_users: [auth] }} }}"""
        with (
            Server(context.binary, conf, jetstream=False) as server,
            Wire(server.port, {"user": "auth", "pass": "p"}, tls=client_tls(certs, "guest"), tls_first=True) as service,
        ):
            service.sub("$SYS.REQ.USER.AUTH")
            service.flush()
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                tls, session = client_tls(certs, "guest"), None
                tls.maximum_version = version
                for visit in range(3):
                    with tls.wrap_socket(socket.create_connection(("127.0.0.1", server.port)), session=session) as link:
                        assert link.recv(4096).startswith(b"INFO") and link.session_reused == (visit > 0)
                        link.sendall(f"CONNECT {json.dumps({'user': 'guest'})}\r\n".encode())
                        message = service.take(lambda op: isinstance(op, Msg))
                        request = body(message.data.decode())
                        assert request["nats"]["client_tls"]["verified_chains"] == [chain]
                        service.pub(message.reply, answer(request, issuer, user={"top": {"aud": "$G"}}))
                        session = link.session
