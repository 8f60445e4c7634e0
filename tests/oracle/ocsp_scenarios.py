"""ocsp_peer: who is refused, what the system account hears, and what the cache keeps."""
import json
import os
import socket
import ssl

from lib.certs import Certs
from lib.responder import Responder
from lib.server import HANG_S, Server, until
from lib.wire import Closed, Msg, Wire
from oracle import scenario, table

USERS = "accounts { SYS { users: [ {user: sys, password: p} ] } }\nsystem_account: SYS\n"


def connect(server, certs, name):
    tls = ssl.create_default_context(cafile=certs["ca.pem"])
    tls.load_cert_chain(certs[name + ".pem"], certs[name + ".key"])
    wire = Wire(server.port, {"user": "sys", "pass": "p"}, tls=tls)
    wire.sub("$SYS.SERVER.*.OCSP.>"), wire.flush()
    return wire


def try_names(trial, server, certs, *names):
    with connect(server, certs, "server") as ear:
        for name in names:
            try:
                connect(server, certs, name).close()
                trial.note(name, "in")
            except (OSError, Closed):
                for _ in range(2):
                    message = ear.take(lambda op: isinstance(op, Msg))
                    event = json.loads(message.data)
                    trial.note(name, message.subject, sorted(event), event["type"], event.get("kind"), event["reason"], sorted(event["peer"]), event["peer"]["issuer"])
    varz = server.get("/varz")
    trial.note(varz["tls_ocsp_peer_verify"], varz.get("ocsp_peer_cache"))


def judge_peers(trial, _, peer, cache):
    certs = Certs(trial.server.dir + "/certs")
    with Responder(certs) as responder:
        certs.make("unknown", more=responder.extension).write("ca.index", "")
        for name in ("good", "revoked", "delegated", "forged", "late"):
            certs.make(name, more=responder.extension)
        certs.make("server").make("deputy", more="extendedKeyUsage = OCSPSigning")
        responder.revoke("revoked")
        block = certs.block(more=f"verify: true, timeout: 30, ocsp_peer {{ verify: true, ca_timeout: 20, {peer} }}")
        conf = USERS + f'tls {{ {block} }}\nocsp_cache {{ local_store: "{certs["cache"]}", {cache} }}'
        with Server(trial.server.binary, conf, jetstream=False, monitor=True) as server:
            try_names(trial, server, certs, "good", "good", "revoked", "unknown")
            responder.methods = ("GET",)
            for responder.signer, name in (("deputy", "delegated"), ("forged", "forged")):
                try_names(trial, server, certs, name)
            responder.methods = ()
            server.stop(), server.start()
            try_names(trial, server, certs, "good", "revoked", "late")


table("ocsp peers", [("defaults", "", ""), ("no cache", "unknown_is_good: true", "type: none"), ("warn only", "warn_only: true", ""),
                     ("an outage is forgiven", "allow_when_ca_unreachable: true", "preserve_revoked: true")], judge_peers, jetstream=False, fresh=True)


def checking(trial, certs, cache="type: none", **options):
    block = certs.block(more="verify: true, timeout: 30, ocsp_peer { verify: true, ca_timeout: 20 }")
    return Server(trial.server.binary, USERS + f"tls {{ {block} }}\nocsp_cache {{ {cache} }}", jetstream=False, monitor=True, **options)


@scenario(jetstream=False, fresh=True)
def a_revoked_peer_hears_that_its_certificate_is_bad(trial):
    certs = Certs(trial.server.dir + "/certs").make("server")
    with Responder(certs) as responder, checking(trial, certs, f'local_store: "{certs["cache"]}", save_interval: 1') as server:
        certs.make("revoked", more=responder.extension)
        responder.revoke("revoked")
        tls = ssl.create_default_context(cafile=certs["ca.pem"])
        tls.load_cert_chain(certs["revoked.pem"], certs["revoked.key"])
        with socket.create_connection(("127.0.0.1", server.port), HANG_S) as plain:
            plain.makefile("rb").readline()
            try:
                with tls.wrap_socket(plain, server_hostname="localhost") as secure:
                    trial.note(secure.recv(100))
            except ssl.SSLError as error:
                trial.note(error.reason)
        until(lambda: os.path.exists(certs["cache/cache.json"]))


@scenario(jetstream=False, fresh=True)
def a_revocation_without_a_time_counts(trial):
    certs = Certs(trial.server.dir + "/certs").make("server").make("deputy", more="extendedKeyUsage = OCSPSigning")
    with Responder(certs) as responder, checking(trial, certs) as server:
        certs.make("revoked", more=responder.extension)
        responder.revoke("revoked")
        for responder.signer in ("ca", "deputy"):
            responder.timeless_key = responder.signer
            try_names(trial, server, certs, "revoked")


def ask_by_https(trial, _, names, trusted):
    certs = Certs(trial.server.dir + "/certs").make("server").make("web", names=names)
    env = {"SSL_CERT_FILE": certs[trusted + ".pem"], "SSL_CERT_DIR": certs["none"]}
    with Responder(certs, https="web") as responder, checking(trial, certs, env=env) as server:
        for name in ("good", "revoked"):
            certs.make(name, more=responder.extension)
        responder.revoke("revoked")
        try_names(trial, server, certs, "good", "revoked")


table("ocsp responder with https", [("trusted", "IP:127.0.0.1", "ca"), ("of another name", "DNS:other.example", "ca"), ("not trusted", "IP:127.0.0.1", "server")],
      ask_by_https, jetstream=False, fresh=True)
