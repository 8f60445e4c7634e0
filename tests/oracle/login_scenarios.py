"""Logins that depend on the way in: WebSockets, load balancers, trusted proxies; what a callout is told."""
import json
import socket
import ssl
import struct

from identity_scenarios import Desk, app, called_out, delegated, in_app, key, listener, operated, shown
from lib.identity import answer, body, enter
from lib.web_wire import WebWire, web_port
from lib.wire import Closed, Msg, Wire
from oracle import scenario, table
from tls_scenarios import certs


def outcome(trial, wire):
    """Who the connection is, or the error that ends it."""
    trial.wires.append(wire)
    try:
        wire.send("PING\r\n")
        if (first := wire.next()) != "PONG":
            return first
    except (OSError, Closed):
        return "closed"
    row = trial.server.get(f"/connz?auth=1&cid={wire.info['client_id']}")["connections"][0]
    return shown(json.dumps([row.get(field) for field in ("authorized_user", "account", "ip", "tls_version", "proxy")]))


def web(more):
    return 'websocket { listen: "127.0.0.1:-1", no_tls: true, user_cookie: u, pass_cookie: p, token_cookie: t, %s }\n' % more


def try_logins(trial, _):
    for connect in ({}, {"user": "top", "pass": "1"}, {"user": "web", "pass": "2"}, {"user": "web", "pass": "1"}, {"auth_token": "1"}, {"auth_token": "2"}):
        for wire in (Wire(trial.server.port, connect), WebWire(web_port(trial.server), connect)):
            trial.note(type(wire).__name__, connect, outcome(trial, wire).startswith("["))
    for connect, cookie in (({}, "u=web; p=2"), ({}, 'x=y;p="2"\r\nCookie: u=web'), ({}, "U=web; P=2"), ({"pass": "1"}, "u=web; p=2"), ({"user": "top"}, "u=web; p=1"), ({}, "t=2")):
        trial.note(connect, cookie, outcome(trial, WebWire(web_port(trial.server), connect, f"Cookie: {cookie}\r\n")).startswith("["))
    trial.note(WebWire(web_port(trial.server), None).info.get("auth_required"), trial.wire(None).info.get("auth_required"))
    trial.note(trial.server.get("/varz")["websocket"])


USERS = 'authorization { users: [ {user: top, password: "1"}, {user: web, password: "2"} ] }'
for name, conf in {
    "a user of its own": web('authorization { user: web, password: "2", timeout: 9 }'),
    "a user beside a token": web('authorization { user: web, password: "2" }') + 'authorization { token: "1" }',
    "a token beside a user": web('authorization { token: "2" }') + 'authorization { user: top, password: "1" }',
    "the users of all": web("") + USERS,
    "no_auth_user": web("no_auth_user: web") + USERS,
}.items():
    table("websocket logins", [(name,)], try_logins, conf=conf, jetstream=False, monitor=True)


@scenario(conf=lambda: operated() + web("jwt_cookie: j"), jetstream=False, monitor=True, fresh=True)
def a_cookie_may_hold_a_bearer_token(trial):
    for name, bearer in (("j", True), ("j", False), ("other", True)):
        cookie = f"Cookie: {name}={app().user(key('ann'), bearer_token=bearer)}\r\n"
        trial.note(name, bearer, outcome(trial, WebWire(web_port(trial.server), {}, cookie)))


@scenario(conf=web("") + USERS, jetstream=False)
def a_websocket_is_told_why_it_is_closed(trial):
    for password, then in (("wrong", ""), ("1", "PUB a 99999999\r\n")):
        with WebWire(web_port(trial.server), {"user": "top", "pass": password}) as wire:
            if then:
                wire.send(then)
            trial.note(wire.until_closed(), wire.close_code)


def v2(command, family, data):
    return b"\r\n\r\n\0\r\nQUIT\n" + struct.pack(">BBH", command, family, len(data)) + data


HEADERS = [
    b"", b"PROXY TCP4 192.0.2.7 192.0.2.1 1234 4222\r\n", b"PROXY TCP6 2001:db8::7 ::1 1234 4222\r\n", b"PROXY UNKNOWN\r\n",
    v2(0x21, 0x11, socket.inet_aton("192.0.2.8") * 2 + b"\1\2\3\4" + b"\4\0\2xx"), v2(0x20, 0, b"xyz"),
    v2(0x21, 0x21, socket.inet_pton(socket.AF_INET6, "2001:db8::8") * 2 + b"\1\2\3\4"),
    b"PROXY TCP4 ::1 ::1 1 2\r\n", b"PROXY " + b"x" * 200, v2(0x21, 0x11, b"short"), v2(0x31, 0x11, b""),
]  # fmt: skip


def try_headers(trial, _, with_tls, tls_first):
    tls = ssl.create_default_context(cafile=certs()["ca.pem"]) if with_tls else None
    for header in HEADERS:
        try:
            wire = Wire(trial.server.port, tls=tls, tls_first=tls_first, ahead=header)
            trial.note(header, outcome(trial, wire), wire.info.get("client_ip"))
        except (OSError, Closed):
            trial.note(header, "closed", None)


table("proxy protocol", [("plain", False, False)], try_headers, conf="proxy_protocol: true", jetstream=False, monitor=True)
for row, inside, beside in ((("tls", True, False), "", ""), (("tls first", True, True), "handshake_first: true", ""),
                            (("tls offered and taken", True, False), "", "allow_non_tls: true"), (("tls offered", False, False), "", "allow_non_tls: true")):
    table("proxy protocol", [row], try_headers, jetstream=False, monitor=True, fresh=True,
          conf=lambda inside=inside, beside=beside: "proxy_protocol: true\ntls { timeout: 30, %s }\n%s" % (certs().block(more=inside), beside))


def behind_proxies():
    return """proxies { trusted: [ {key: %s}, {key: %s} ] }
accounts { A { users: [ {user: far, password: p, proxy_required: true}, {user: near, password: p} ] }, SYS { users: [ {user: sys, password: p} ] } }
system_account: SYS""" % (key("bob").public, key("proxy", "A").public)


def next_message(wire):
    return wire.take(lambda op: isinstance(op, Msg))


@scenario(conf=behind_proxies, jetstream=False, monitor=True, fresh=True)
def trusted_proxies_sign_the_nonce(trial):
    ear = listener(trial, "$SYS.SERVER.*.CLIENT.AUTH.ERR")
    for user in ("far", "near"):
        for proxy in (None, "proxy", "ann"):
            wire = Wire(trial.server.port, None)
            connect = {"verbose": False, "user": user, "pass": "p", "proxy_sig": key(proxy).sign(wire.info["nonce"]) if proxy else ""}
            wire.send(f"CONNECT {json.dumps(connect)}\r\n")
            trial.note(user, proxy, seen := outcome(trial, wire))
            if not seen.startswith("["):
                trial.note(json.loads(next_message(ear).data)["reason"])
    trial.note(shown(json.dumps(trial.server.get("/varz")["proxies"])))


@scenario(conf=lambda: called_out(lambda: "allowed_accounts: [ AUTH ]")(), jetstream=False, monitor=True, fresh=True)
def a_callout_is_not_asked_about_users_of_other_accounts(trial):
    desk = Desk(trial)
    trial.note(outcome(trial, Wire(trial.server.port, {"user": "known", "pass": "k"})))
    desk.decide("a wrong password", in_app(), user="known")
    desk.decide("a stranger", in_app())


def with_an_empty_callout_user():
    return """websocket { listen: "127.0.0.1:-1", no_tls: true, authorization { token: t } }
authorization { user: auth, password: p, auth_callout { issuer: %s, auth_users: [ auth, "" ] } }
""" % key("issuer", "A").public


@scenario(conf=with_an_empty_callout_user, jetstream=False, monitor=True, fresh=True)
def an_empty_name_spares_no_token_the_callout(trial):
    desk = Desk(trial)
    comer = WebWire(web_port(trial.server), {"auth_token": "t"})
    trial.wires.append(comer)
    trial.note("asked", next_message(desk.wire) is not None)


@scenario(conf=called_out(), jetstream=False, fresh=True)
def the_account_of_a_callout_hears_why_it_refused(trial):
    desk, ear = Desk(trial), trial.wire({"user": "auth", "pass": "p"})
    ear.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR"), ear.flush()
    for make in (lambda q: answer(q, key("issuer"), error='"no"\n'), lambda q: ""):
        desk.decide("refused", make)
        event = json.loads(next_message(ear).data)
        trial.note(event["reason"], event["client"]["acc"], event["client"]["user"])


@scenario(conf=lambda: called_out()() + "server_tags: [a, b]\ntls { %s }" % certs().block(more="verify: true"), jetstream=False, fresh=True)
def a_callout_is_told_certificates_and_tags(trial):
    tls = ssl.create_default_context(cafile=certs()["ca.pem"])
    tls.load_cert_chain(certs()["c0.pem"], certs()["c0.key"])
    desk = Desk(trial, Wire(trial.server.port, {"user": "auth", "pass": "p"}, tls=tls))
    trial.wires += [desk.wire, Wire(trial.server.port, {"auth_token": "t"}, tls=tls)]
    asked = body(next_message(desk.wire).data.decode())["nats"]
    trial.note(asked["client_tls"], asked["server_id"]["tags"], asked["connect_opts"], {**asked["client_info"], "id": 0})


@scenario(conf=delegated, jetstream=False, fresh=True)
def a_callout_is_told_the_name_and_tags_of_a_token(trial):
    desk = Desk(trial, enter(trial.server.port, key("clerk"), key("desk").user(key("clerk"))))
    comer = enter(trial.server.port, key("ann"), key("desk").user(key("ann"), "sentinel", tags=["x"]))
    trial.wires += [desk.wire, comer]
    asked = body(next_message(desk.wire).data.decode())["nats"]
    trial.note(sorted(asked), shown(json.dumps({**asked["client_info"], "id": 0})).replace(comer.info["nonce"], "<nonce>"))
