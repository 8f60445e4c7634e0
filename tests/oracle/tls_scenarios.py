"""TLS: what is said before and after the handshake, and which user a certificate is."""

import atexit
import functools
import shutil
import ssl
import tempfile

from identity_scenarios import called_out, in_app
from lib.certs import Certs
from lib.identity import body
from lib.wire import Closed, Wire
from oracle import scenario, table

# Who shows what: subject, alternative names.
PEOPLE = {
    "mail": ("/O=Here/CN=x", "email:ann@here.example,DNS:other.example"),
    "second name": ("/O=Here/CN=x", "DNS:nobody.example,DNS:box.example"),
    "uri": ("/O=Here/CN=x", "URI:spiffe://here.example/svc"),
    "name before subject": ("/O=Here/OU=Ops/CN=bob", "DNS:box.example"),
    "subject": ("/O=Here/OU=Ops/CN=bob", ""),
    "subject in another order": ("/CN=carl/OU=Ops/O=Here", ""),
    "several units": ("/O=Here/OU=A/OU=B/CN=dora", ""),
    "units in one": ("/O=Here/OU=A+OU=B/CN=eve", ""),
    "domain": ("/DC=com/DC=example/O=Here/CN=fred", ""),
    "place, other domain": ("/C=US/ST=CA/L=Town/O=Here/OU=Ops/CN=jan/DC=x", ""),
    "comma": ("/O=Here, There/CN=gina", ""),
    "unknown part": ("/O=Here/CN=hugo/emailAddress=hugo@here.example", ""),
    "with a password": ("/CN=ivy", ""),
    "nobody": ("/CN=nobody", ""),
    "other case": ("/CN=BOB/OU=Ops/O=Here", ""),
}
USERS = [
    "ann@here.example", "box.example", "spiffe://here.example/svc", "CN=bob,OU=Ops,O=Here", "CN=carl, OU=Ops, O=Here",
    "CN=dora,OU=B,OU=A,O=Here", "CN=eve,OU=A+OU=B,O=Here", "CN=fred,O=Here,DC=example,DC=com", "CN=gina,O=Here\\, There", "CN=hugo,O=Here",
    "CN=jan,OU=Ops,O=Here,L=Town,ST=CA,C=US",
]  # fmt: skip


@functools.cache
def certs():
    folder = tempfile.mkdtemp(prefix="hw-certs-")
    atexit.register(shutil.rmtree, folder, True)
    made = Certs(folder).make("server")
    for at, (subject, names) in enumerate(PEOPLE.values()):
        made.make(f"c{at}", subject, names=names)
    return made


def client(name=None):
    context = ssl.create_default_context(cafile=certs()["ca.pem"])
    if name:
        context.load_cert_chain(certs()[f"{name}.pem"], certs()[f"{name}.key"])
    return context


def come(trial, what, connect=None, **how):
    try:
        wire = Wire(trial.server.port, {} if connect is None else connect, **how)
        trial.wires.append(wire)
        trial.note(what, {key: value for key, value in wire.info.items() if key.startswith("tls") or key == "auth_required"})
        trial.note([trial.show(op) for op in wire.flush()])
    except (OSError, Closed):
        trial.note(what, "is refused")


def door(more, outside=""):
    return lambda: f"{outside}\ntls {{ {certs().block(more=more)} }}\n"


def doors(trial):
    come(trial, "without")
    come(trial, "after INFO", tls=client())
    come(trial, "with a certificate", tls=client("c0"))
    row = {key: value for key, value in trial.server.get("/varz").items() if key.startswith("tls") or key == "auth_timeout"}
    trial.note(row)
    for row in trial.server.get("/connz?auth=1")["connections"]:
        trial.note({key: value for key, value in row.items() if key.startswith("tls")})


for name, conf in {
    "plain": door("timeout: 10.5"),
    "verify": door("verify: true, timeout: 10.5"),
    "offered": door("timeout: 10.5", "allow_non_tls: true"),
    "offered, first or after a while": door("timeout: 10.5, handshake_first: auto", "allow_non_tls: true"),
    "first or after a while": door('timeout: 10.5, handshake_first: "100ms"'),
}.items():
    scenario(f"tls door: {name}", conf=conf, jetstream=False, monitor=True, fresh=True)(doors)


@scenario(conf=door("handshake_first: true, timeout: 3"), jetstream=False, monitor=True, fresh=True)
def a_handshake_that_must_be_first(trial):
    come(trial, "first", tls=client(), tls_first=True)
    trial.note([row["tls_first"] for row in trial.server.get("/connz")["connections"]])
    come(trial, "without")


def what_is_agreed(trial):
    old, new = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    for version, cipher, curve in (
        (old, "AES128-GCM-SHA256", "prime256v1"),
        (old, "AES256-GCM-SHA384", "prime256v1"),
        (new, None, "prime256v1"),
        (new, None, "secp384r1"),
    ):
        context = client()
        context.minimum_version = context.maximum_version = version
        context.set_ecdh_curve(curve)
        if cipher:
            context.set_ciphers(f"ECDHE-ECDSA-{cipher}")
        come(trial, f"{version.name} {cipher} {curve}", tls=context)


for name, more in {
    "defaults": "timeout: 60",
    "a lowest version": 'timeout: 60, min_version: "1.3"',
    "ciphers": 'timeout: 60, cipher_suites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]',
    "curves": 'timeout: 60, curve_preferences: ["CurveP384"]',
}.items():
    scenario(f"tls agreement: {name}", conf=door(more), jetstream=False, fresh=True)(what_is_agreed)


def people():
    users = ", ".join('{user: "%s"}' % user.replace("\\", "\\\\") for user in USERS)
    return door("verify_and_map: true")() + f'authorization {{ users: [{users}, {{user: "CN=ivy", password: p}}] }}\n'


def who_is_it(trial, name):
    shown = client(f"c{list(PEOPLE).index(name)}")
    come(trial, name, tls=shown)
    come(trial, "with a password", {"pass": "p"}, tls=shown)
    come(trial, "as somebody else", {"user": "ann@here.example"}, tls=shown)
    for row in trial.server.get("/connz?auth=1")["connections"]:
        trial.note(row["authorized_user"], [one["subject"] for one in row["tls_peer_certs"]])


@scenario(conf=lambda: people() + 'no_auth_user: "box.example"', jetstream=False, monitor=True, fresh=True)
def a_certificate_names_the_user_of_a_client_without_connect(trial):
    for name in ("nobody", "mail"):
        trial.wires.append(Wire(trial.server.port, None, tls=client(f"c{list(PEOPLE).index(name)}")))
        trial.wires[-1].send("PING\r\n")
        trial.note(name, trial.wires[-1].next())
    trial.until(lambda: trial.server.get("/connz")["total"] == 1)
    trial.note([row["authorized_user"] for row in trial.server.get("/connz?auth=1")["connections"]])


def mapped_or_called_out():
    conf = called_out()().replace("user: auth, password: p", 'user: "box.example"').replace("[ auth, sys ]", '[ "box.example" ]')
    return conf + door("verify_and_map: true")()


@scenario(conf=mapped_or_called_out, jetstream=False, fresh=True)
def a_callout_decides_about_a_certificate_that_names_no_user(trial):
    def connect(name, **options):
        trial.wires.append(Wire(trial.server.port, options, tls=client(f"c{list(PEOPLE).index(name)}")))
        return trial.wires[-1]

    desk = connect("second name")
    desk.sub("$SYS.REQ.USER.AUTH"), desk.flush()
    for make in (in_app(), lambda _: ""):
        comer = connect("nobody", **{"user": "known", "pass": "k"})
        comer.send("PING\r\n")
        asked = desk.take(lambda op: not isinstance(op, str))
        desk.pub(asked.reply, make(body(asked.data.decode())))
        trial.note(comer.next())


table("certificate", [(name,) for name in PEOPLE], who_is_it, conf=people, jetstream=False, monitor=True, fresh=True)
