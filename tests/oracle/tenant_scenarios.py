"""Permissions and limits hold on each way in, and under each name of a subject."""

import functools
import json

from identity_scenarios import (
    Desk,
    app,
    called_out,
    come_and_note,
    in_app,
    key,
    operator,
)
from lib.identity import enter
from lib.wire import Closed, Wire
from oracle import scenario, table

ALONE = {"jetstream": False, "fresh": True, "monitor": True}
LEAF_PORT = 'leafnodes { listen: "127.0.0.1:-1" }\n'


def login(trial, user):
    wire = trial.wire({"user": user, "pass": "p"})
    wire.flush()
    return wire


def leafnode(trial, signer=None, token=None, **options):
    port = trial.server.get("/varz")["leaf"]["port"]
    wire = enter(port, signer, token, lang="", version="2.15.1", server_id="X", **options)
    trial.wires.append(wire)
    return wire


def outcome(wire, then=""):
    """The errors until a PONG or the end."""
    errors = []
    try:
        wire.send(then + "PING\r\n")
        while (op := wire.next()) != "PONG":
            errors += [op] if str(op).startswith("-ERR") else []
    except (Closed, OSError):
        errors.append("closed")
    return errors


TWO = """
accounts { A { users: [ {user: a, password: p} ] }, B { users: [ {user: b, password: p} ] } }
"""


@scenario(conf=TWO, **ALONE)
def a_user_gets_no_connection_of_another_account_by_its_number(trial):
    asker, there, gone = (login(trial, user) for user in "baa")
    gone.close()
    trial.until(lambda: trial.server.get("/connz?state=closed")["connections"])
    for wire in (asker, there, gone):
        options = {"cid": wire.info["client_id"], "state": int(wire is gone), "auth": True}
        for subject in ("$SYS.REQ.ACCOUNT.PING.CONNZ", "$SYS.REQ.SERVER.PING.CONNZ"):
            page = json.loads(asker.request(subject, json.dumps(options)).data)["data"]
            trial.note([one["authorized_user"] for one in page["connections"]])


# ---- tokens ----


@functools.cache
def with_account(claims):
    token = operator().token(app(), "account", "APP", json.loads(claims))
    return f"""operator: {operator().operator()}, resolver: MEMORY
        resolver_preload {{ {app().public}: {token} }}\n{LEAF_PORT}"""


def limits(**changes):
    """None leaves a limit out."""
    whole = {"subs": -1, "data": -1, "payload": -1, "conn": -1, "leaf": -1, **changes}
    return {name: value for name, value in whole.items() if value is not None}


def come_both_ways(trial, _):
    ann = key("ann")
    client = enter(trial.server.port, ann, app().user(ann))
    trial.wires.append(client)
    trial.note("client", outcome(client)[:1])
    trial.note("leafnode", outcome(leafnode(trial, ann, app().user(ann)))[:1])


for name, claims in (
    ("conn 0", {"limits": limits(conn=0)}),
    ("no conn", {"limits": limits(conn=None)}),
    ("leaf 0", {"limits": limits(leaf=0)}),
    ("no leaf", {"limits": limits(leaf=None)}),
    ("no limits", {}),
):
    conf = functools.partial(with_account, json.dumps(claims))
    table("account token", [(name,)], come_both_ways, conf=conf, **ALONE)


@scenario(conf=lambda: with_account(json.dumps({"limits": limits()})), **ALONE)
def networks_and_hours_of_a_user_are_read_alike(trial):
    days = [{"start": "0:00:00", "end": "23:00:00"}, {"start": "9:00:00", "end": "8:00:00"}]
    for claims in ({"src": ["::/0"]}, {"src": ["::/0", "0.0.0.0/0"]}, {"times": days}):
        come_and_note(trial, claims, key("ann"), app().user(key("ann"), **claims))


def with_scope(template):
    scope = {"kind": "user_scope", "key": key("scoped", "A").public, "template": template}
    return with_account(json.dumps({"limits": limits(), "signing_keys": [scope]}))


def scoped_user(trial):
    claims = {"issuer_account": app().public, "tags": ["kv:one", "kv:two"]}
    token = key("scoped").token(key("ann"), "user", "ann", claims)
    return come_and_note(trial, "scoped", key("ann"), token)


@scenario(conf=lambda: with_scope({"pub": {"deny": ["no"]}}), **ALONE)
def a_scope_without_limits_sets_none(trial):
    wire = scoped_user(trial)
    wire.sub("a"), wire.pub("a", b"payload"), trial.quiet(wire)


WITHIN_TOKENS = {
    "pub": {
        "allow": ["KV_{{tag(kv)}}.>", "{{name()}}-{{ account-name() }}.*"],
        "deny": ["KV_{{tag(kv)}}.{{tag(kv)}}_x", "KV_one.not_{{name()}}"],
    },
    "sub": {"allow": ["_INBOX_{{name()}}.>", "a_{{tag(none)}}"]},
}


@scenario(conf=lambda: with_scope({**WITHIN_TOKENS, **limits()}), **ALONE)
def functions_of_a_scope_are_filled_in_within_tokens(trial):
    wire = scoped_user(trial)
    for subject in ("KV_two.a", "ann-APP.a", "KV_one.not_ann", "KV_one.one_x", "KV_one.two_x"):
        wire.pub(subject), trial.note(subject, outcome(wire))
    for subject in ("_INBOX_ann.a", "_INBOX_bob.a", "a_"):
        wire.sub(subject), trial.note(subject, outcome(wire))


# ---- callouts ----


def with_defaults():
    return called_out()().replace("APP {", "APP { default_permissions { publish { deny: never } },")


@scenario(conf=with_defaults, **ALONE)
def default_permissions_of_a_file_are_not_for_the_users_of_a_callout(trial):
    desk = Desk(trial)
    for make in (in_app(), in_app(pub={"deny": ["own"]})):
        wire, _ = desk.decide("joe", make)
        wire.pub("never"), wire.pub("own"), trial.quiet(wire)


# ---- without CONNECT ----

ANONYMOUS = """
accounts { A { users: [ {user: a, password: p} ], limits { max_connections: 1, max_payload: 4 } } }
no_auth_user: a
"""


def without_connect(trial):
    trial.wires.append(Wire(trial.server.port, None))
    return trial.wires[-1]


@scenario(conf=ANONYMOUS, **ALONE)
def a_client_without_connect_counts_as_a_connection(trial):
    trial.note(outcome(without_connect(trial)))
    trial.note(outcome(without_connect(trial))[:1])


@scenario(conf=ANONYMOUS, **ALONE)
def the_first_payload_of_a_client_without_connect_is_limited(trial):
    trial.note(outcome(without_connect(trial), "PUB a 5\r\n12345\r\n"))


# ---- domains ----

DOMAIN = """
accounts { A { jetstream: enabled, users: [
  {user: all, password: p}
  {user: denied, password: p, permissions { publish { deny: ["$JS.API.STREAM.DELETE.*", "$KV.B.>"] } }}
  {user: allowed, password: p, permissions { publish: ["$JS.API.STREAM.INFO.*"] }}
] } }
"""


@scenario(conf=DOMAIN, jetstream="domain: hub\n", fresh=True)
def permissions_hold_under_the_name_of_the_domain(trial):
    owner, denied, allowed = (login(trial, user) for user in ("all", "denied", "allowed"))
    owner.api("STREAM.CREATE.KV_B", {"name": "KV_B", "subjects": ["$KV.B.>"]})
    for subject in ("$KV.B.k", "STREAM.DELETE.KV_B"):
        denied.pub("$JS.hub.API." + subject, reply="r"), trial.note(outcome(denied))
    allowed.pub("$JS.hub.API.STREAM.DELETE.KV_B", reply="r"), trial.note(outcome(allowed))
    info = allowed.request("$JS.hub.API.STREAM.INFO.KV_B", timeout=3)
    trial.note(info and json.loads(info.data).get("state", {}).get("messages"))


# ---- leafnodes ----


@scenario(
    conf='accounts { A {} }\nleafnodes { listen: "127.0.0.1:-1", authorization { account: A } }',
    **ALONE,
)
def a_leafnode_without_a_login_gets_the_account_of_its_door(trial):
    trial.note(outcome(leafnode(trial)))
    trial.note([leaf["account"] for leaf in trial.server.get("/leafz")["leafs"]])


@scenario(
    conf="""leafnodes { listen: "127.0.0.1:-1"
        authorization { proxy_required: true, users: [ {user: a, password: p} ] } }""",
    **ALONE,
)
def proxy_required_holds_for_all_users_of_the_leafnode_door(trial):
    trial.note(outcome(leafnode(trial, **{"user": "a", "pass": "p"})))
