"""Exports, imports and limits in the tokens of accounts."""

import json
import time

from account_scenarios import arrived, listen
from identity_scenarios import key, operated, operator, shown, system_user
from lib.identity import enter
from oracle import scenario

OPERATED = {
    "conf": lambda: operated("{ type: full, dir: $HW_TEST_DIR }"),
    "fresh": True,
    "monitor": True,
}
KINDS = ("stream", "service")


def account(name):
    return key(name, "A")


def push(trial, name, **claims):
    """True: the server has taken the account."""
    root = trial.names.get("root") or trial.names.setdefault("root", system_user(trial))
    token = operator().account(account(name), name, **claims)
    return "error" not in json.loads(root.request("$SYS.REQ.CLAIMS.UPDATE", token).data)


def user_of(trial, name):
    wire = enter(trial.server.port, key("ann"), account(name).user(key("ann"), "Ann", tags=["t"]))
    trial.wires.append(wire)
    wire.flush(), wire.flush()  # INFO follows the first PONG
    return wire


def exports(**more):
    return [{"subject": f"{kind}.*", "type": kind, **more} for kind in KINDS]


def imports(token=lambda kind: "", **more):
    rows = exports(account=account("seller").public, **more)
    return [
        {**row, "local_subject": f"my.{row['type']}.$1", "token": token(row["type"])}
        for row in rows
    ]


def activation(issuer="seller", to="buyer", claims=None, **top):
    return lambda kind: account(issuer).token(
        account(to),
        "activation",
        "",
        {"subject": f"{kind}.*", "kind": kind, **(claims or {})},
        **top,
    )


def trade(trial):
    """A function that tells whether the stream and the service get through."""
    seller, buyer = user_of(trial, "seller"), user_of(trial, "buyer")
    listen(seller, "service.x"), listen(buyer, "my.stream.x")

    def what_passes():
        seller.pub("stream.x"), buyer.pub("my.service.x")
        return [len(arrived(seller, buyer)), len(arrived(buyer, seller))]

    return what_passes


@scenario(**OPERATED)
def imports_follow_the_tokens_of_both_accounts(trial):
    push(trial, "seller"), push(trial, "buyer", imports=imports())
    what_passes = trade(trial)
    trial.note("no export", what_passes())
    for name, claims in (
        ("seller", {"exports": exports()}),
        ("buyer", {}),
        ("buyer", {"imports": imports()}),
        ("seller", {"exports": exports(token_req=True)}),
        ("buyer", {}),
        ("buyer", {"imports": imports(activation())}),
        ("seller", {"exports": exports(token_req=True, revocations={"*": 1})}),
        (
            "seller",
            {"exports": exports(token_req=True, revocations={account("buyer").public: 2**32})},
        ),
    ):
        trial.note(name, push(trial, name, **claims), what_passes())


@scenario(**OPERATED)
def an_activation_holds_while_its_signing_key_does(trial):
    signed = activation("signer", claims={"issuer_account": account("seller").public})
    push(trial, "seller", exports=exports(token_req=True), signing_keys=[account("signer").public])
    push(trial, "buyer", imports=imports(signed))
    what_passes = trade(trial)
    trial.note(what_passes())
    push(trial, "seller", exports=exports(token_req=True))
    trial.note(what_passes())


@scenario(**OPERATED, timed=True)
def an_activation_expires(trial):
    push(trial, "seller", exports=exports(token_req=True)), push(trial, "buyer")
    what_passes = trade(trial)
    expires = int(time.time()) + 2
    push(trial, "buyer", imports=imports(activation(exp=expires))[:1])
    trial.note(what_passes() == [1, 0] or time.time() >= expires)
    trial.until(lambda: what_passes() == [0, 0])


@scenario(**OPERATED)
def wrong_exports_and_imports_keep_an_account_out(trial):
    for what, claims in {
        "within limits": {"exports": exports(), "limits": {"exports": 2, "imports": 0}},
        "too many exports": {"exports": exports(), "limits": {"exports": 1}},
        "too many imports": {"imports": imports(), "limits": {"imports": 1}},
        "wildcards": {"exports": exports(), "limits": {"exports": 2, "wildcards": False}},
        "position": {"exports": exports(account_token_position=1)},
        "response of a stream": {"exports": exports(response_type="Stream")},
        "shared stream": {"imports": imports(share=True)},
        "two names": {"imports": imports(to="x")},
        "no token": {"imports": imports(lambda kind: "a.b.c")},
        "of another issuer": {"imports": imports(activation("buyer"))},
        "for another account": {"imports": imports(activation(to="signer"))},
        "of another kind": {"imports": imports(activation(claims={"kind": "stream"}))},
        "of another subject": {"imports": imports(activation(claims={"subject": "other"}))},
    }.items():
        trial.note(what, push(trial, "buyer", **claims))


@scenario(**OPERATED)
def older_tokens_rename_with_to_and_a_shared_request_names_its_user(trial):
    seller_key = account("seller").public
    push(trial, "seller", exports=exports())
    push(
        trial,
        "buyer",
        imports=[
            {"account": seller_key, "type": "stream", "subject": "stream.*", "to": "my"},
            {
                "account": seller_key,
                "type": "service",
                "subject": "my.service.x",
                "to": "service.x",
                "share": True,
            },
        ],
    )
    trial.note(trade(trial)())
    seller, buyer = trial.wires[-2:]
    buyer.pub("my.service.x")
    info = json.loads(seller.take().headers.split("Nats-Request-Info: ")[1])
    trial.note(info.pop("jwt") == buyer.options["jwt"], sorted(info))
    trial.note(
        shown(
            json.dumps([info[name] for name in ("acc", "user", "issuer_key", "name_tag", "tags")])
        )
    )
    detail = trial.server.get(f"/accountz?acc={account('buyer').public}")["account_detail"]
    trial.note(
        detail["name_tag"],
        shown(detail["issuer_key"]),
        len(detail["decoded_jwt"]["nats"]["imports"]),
    )


@scenario(**OPERATED)
def an_account_monitors_itself_through_the_exports_of_the_system(trial):
    """The exports are those that nsc gives a system account."""
    push(
        trial,
        "system",
        exports=[
            {
                "subject": "$SYS.REQ.ACCOUNT.*.*",
                "type": "service",
                "response_type": "Stream",
                "account_token_position": 4,
            },
            {"subject": "$SYS.ACCOUNT.*.>", "type": "stream", "account_token_position": 3},
        ],
    )
    system, own, other = (account(name).public for name in ("system", "buyer", "app"))
    push(
        trial,
        "buyer",
        imports=[
            {
                "account": system,
                "type": "service",
                "subject": f"$SYS.REQ.ACCOUNT.{own}.*",
                "local_subject": "me.*",
            },
            {
                "account": system,
                "type": "service",
                "subject": f"$SYS.REQ.ACCOUNT.{other}.*",
                "local_subject": "it.*",
            },
            {
                "account": system,
                "type": "stream",
                "subject": f"$SYS.ACCOUNT.{own}.>",
                "local_subject": "events.>",
            },
        ],
    )
    buyer = user_of(trial, "buyer")
    stranger, _ = user_of(trial, "app"), user_of(trial, "app")
    listen(stranger, "private"), stranger.api("STREAM.CREATE.private", {"name": "private"})
    prying = {"acc": other, "account": other, "subscriptions": True, "streams": True}
    for name in ("SUBSZ", "JSZ", "STATZ", "LEAFZ", "CONNS"):
        said = buyer.request(
            f"me.{name}", json.dumps(prying if name != "CONNS" else {})
        ).data.decode()
        trial.note(name, other in said, "private" in said)
    for body in ({}, {"acc": other, "account": other}):
        trial.note(
            json.loads(buyer.request("me.CONNZ", json.dumps(body)).data)["data"]["num_connections"]
        )
        trial.note(json.loads(buyer.request("me.INFO", json.dumps(body)).data)["data"]["name_tag"])
    trial.note(buyer.request("it.CONNZ"))
    listen(buyer, "events.DISCONNECT")
    user_of(trial, "buyer").close()
    trial.note(json.loads(buyer.take().data)["type"])


@scenario(**OPERATED)
def lowered_limits_close_the_connections_beyond_them(trial):
    push(trial, "buyer", limits={"data": 10})
    oldest, busy, newer, newest = (user_of(trial, "buyer") for _ in range(4))
    listen(busy, "a", "b", "c")
    oldest.pub("a", "more data than that"), trial.expect(busy)
    push(trial, "buyer", limits={"conn": 2})
    trial.closed(newest), trial.closed(newer)
    push(trial, "buyer", limits={"subs": 2})
    trial.closed(busy), trial.quiet(oldest)


def tier(**limits):
    return {"mem_storage": 0, "disk_storage": 1000, "streams": 2, "consumer": 1, **limits}


@scenario(**OPERATED)
def a_tier_limits_the_streams_with_its_replicas(trial):
    def create(name, **config):
        trial.api(f"STREAM.CREATE.{name}", {"name": name, **config}, wire, keep=())

    push(trial, "buyer", limits={"tiered_limits": {"R3": tier()}})
    wire = user_of(trial, "buyer")
    create("S")
    push(trial, "buyer", limits={"tiered_limits": {"R1": tier(), "R3": tier(streams=5)}})
    create("M", storage="memory"), create("S", max_bytes=600), create("T", max_bytes=600)
    create("T"), create("U")
    for name in "CD":
        body = {"stream_name": "S", "config": {"durable_name": name}}
        trial.api(f"CONSUMER.CREATE.S.{name}", body, wire, keep=())
        trial.note(wire.request("T", bytes(600)))
    trial.api("INFO", None, wire, keep=("storage", "streams", "consumers", "limits", "tiers"))
