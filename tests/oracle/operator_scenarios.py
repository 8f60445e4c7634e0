"""What an operator's token and its resolver decide, and what a callout's answer leaves unsaid."""

import functools
import json
import time
import urllib.error
import urllib.request

from identity_scenarios import (
    Desk,
    app,
    app_claims,
    called_out,
    come_and_note,
    enter,
    in_app,
    key,
    noted,
    operated,
    operator,
    shown,
    system_user,
    user_info,
)
from lib.identity import answer, body
from lib.server import until
from lib.wire import Wire
from oracle import scenario

FULL = "{ type: full, dir: $HW_TEST_DIR }"
ALONE = {"jetstream": False, "fresh": True}


def push(trial, root, token):
    trial.note(shown(json.dumps(noted(root.request("$SYS.REQ.CLAIMS.UPDATE", token)))))


@functools.cache
def without_accounts():
    system = key("system", "A").public
    return f"operator: {operator().operator()}\nsystem_account: {system}\nresolver: {FULL}\n"


@scenario(conf=without_accounts, **ALONE)
def the_system_account_pushes_its_own_token(trial):
    root, ann, signer = system_user(trial), key("ann"), key("signer", "A")
    signed = signer.user(ann, issuer_account=key("system").public)
    trial.note(json.loads(root.request("$SYS.REQ.CLAIMS.LIST").data)["data"])
    come_and_note(trial, "a signing key that nobody knows yet", ann, signed)
    push(trial, root, operator().account(key("system"), "SYS", signing_keys=[signer.public]))
    come_and_note(trial, "the signing key", ann, signed)
    push(trial, root, operator().account(app()))
    come_and_note(trial, "another account", ann, app().user(ann))


@functools.cache
def strict():
    clerk, signer = key("op signer", "O"), key("signer", "A")
    token = operator().operator(signing_keys=[clerk.public], strict_signing_key_usage=True)
    good = clerk.account(app(), signing_keys=[signer.public])
    bad = operator().account(key("two", "A"), signing_keys=[signer.public])
    return f"""operator: {token}, resolver: MEMORY
        resolver_preload {{ {app().public}: {good}, {key("two").public}: {bad} }}"""


@scenario(conf=strict, **ALONE)
def a_strict_operator_wants_signing_keys_for_accounts_and_users(trial):
    ann = key("ann")
    for name, account in (("signed account", app()), ("unsigned account", key("two"))):
        come_and_note(trial, f"{name}, own key", ann, account.user(ann))
        signed = key("signer").user(ann, issuer_account=account.public)
        come_and_note(trial, f"{name}, signing key", ann, signed)


def pinned():
    return operated() + f"resolver_pinned_accounts: {key('two', 'A').public}"


@scenario(conf=pinned, monitor=True, **ALONE)
def a_preloaded_account_that_is_not_pinned_stays_out(trial):
    system_user(trial)
    come_and_note(trial, "not pinned", key("ann"), app().user(key("ann")))
    trial.note(trial.server.get("/varz")["pinned_account_fails"])


@scenario(conf=lambda: operated(FULL), **ALONE)
def an_account_that_forbids_bearers_closes_them(trial):
    root, ann = system_user(trial), key("ann")
    bearer = come_and_note(trial, "bearer", None, app().user(ann, bearer_token=True))
    signer = come_and_note(trial, "signer", ann, app().user(ann))
    push(trial, root, operator().account(app(), limits={"disallow_bearer": True, "payload": 5000}))
    trial.closed(bearer), trial.quiet(signer)


@scenario(conf=lambda: operated(FULL), **ALONE)
def users_of_a_scope_that_changes_log_in_anew(trial):
    root, ann, claims = system_user(trial), key("ann"), app_claims()
    bare = key("scoped").token(ann, "user", "ann", {"issuer_account": app().public})
    scoped = come_and_note(trial, "scoped", ann, bare)
    plain = come_and_note(trial, "plain", ann, app().user(ann))
    push(trial, root, operator().account(app(), "same scope", **app_claims()))
    trial.quiet(scoped)
    claims["signing_keys"][1]["template"]["allowed_connection_types"] = ["WEBSOCKET"]
    push(trial, root, operator().account(app(), **claims))
    trial.closed(scoped), trial.quiet(plain)


@scenario(conf=lambda: operated("{ type: cache, dir: $HW_TEST_DIR }"), **ALONE)
def a_cache_deletes_accounts_and_an_empty_list_deletes_none(trial):
    root = system_user(trial)
    for accounts in ([], [app().public]):
        token = operator().token(operator(), "generic", "", {"accounts": accounts})
        trial.note(noted(root.request("$SYS.REQ.CLAIMS.DELETE", token)))
    trial.note(app().public in root.request("$SYS.REQ.CLAIMS.LIST").data.decode())


@scenario(conf=called_out(), **ALONE)
def an_answer_without_a_name_or_limits_leaves_them_as_they_were(trial):
    desk = Desk(trial)
    bare = in_app(name="", subs=0, data=0, payload=0)
    trial.note(user_info(desk.decide("a user", bare)[0]))
    trial.note(user_info(desk.decide("a token", bare, user="", auth_token="secret")[0]))


@scenario(conf=called_out(), **ALONE)
def nobody_in_the_account_of_a_callout_can_ask_it(trial):
    desk = Desk(trial)
    comer, _ = desk.decide("beside it", in_app(top={"aud": "AUTH"}))
    for wire in (desk.wire, comer):
        trial.note(user_info(wire))
        wire.pub("$SYS.REQ.USER.AUTH", b""), trial.quiet(wire)


def with_a_proxied_user():
    return called_out()().replace("password: k", "password: k, proxy_required: true")


@scenario(conf=with_a_proxied_user, **ALONE)
def a_callout_hears_why_its_answer_did_not_let_in(trial):
    desk, ear = Desk(trial), trial.wire({"user": "auth", "pass": "p"})
    ear.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR"), ear.flush()
    for user, top, words in (
        ("known", {}, "Proxy connection required"),
        ("joe", {"exp": int(time.time()) - 5}, "claim is expired"),
    ):
        desk.decide(user, in_app(top={"aud": "APP", **top}), user=user)
        event = json.loads(ear.take(lambda op: not isinstance(op, str)).data)
        trial.note(words in event["reason"])


@scenario(conf=lambda: called_out()() + "no_auth_user: known", **ALONE)
def a_callout_decides_about_a_client_without_connect(trial):
    desk = Desk(trial)
    for make in (in_app(), lambda request: answer(request, key("issuer"), error="no")):
        comer = Wire(trial.server.port, None)
        trial.wires.append(comer)
        comer.send("PING\r\n")
        asked = desk.wire.take(lambda op: not isinstance(op, str))
        request = body(asked.data.decode())
        desk.wire.pub(asked.reply, make(request))
        first = comer.take(lambda op: op == "PONG" or op.startswith("-ERR"))
        trial.note(request["nats"]["connect_opts"]["user"], first)


def health(trial, query):
    try:
        with urllib.request.urlopen(f"{trial.server.monitor}/healthz{query}") as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


@scenario(conf=lambda: operated(FULL), fresh=True, monitor=True)
def the_page_of_jetstream_names_an_account_as_its_token_does(trial):
    with enter(trial.server.port, key("ann"), app().user(key("ann"))) as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})
    (details,) = trial.server.get(f"/jsz?acc={app().public}")["account_details"]
    trial.note(details["name"], details["id"])


@scenario(conf=lambda: operated(FULL), fresh=True, monitor=True)
def health_names_an_expired_account_only_when_asked_for_it(trial):
    root, asked = system_user(trial), f"?account={app().public}"
    with enter(trial.server.port, key("ann"), app().user(key("ann"))) as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})
    trial.note(health(trial, asked))

    def is_pushed():
        token = operator().account(app(), "APP", {"exp": int(time.time()) + 2}, **app_claims())
        return "error" not in json.loads(root.request("$SYS.REQ.CLAIMS.UPDATE", token).data)

    until(is_pushed, "a token is taken before it expires")
    until(lambda: health(trial, asked)[0] != 200, "the account expires")
    trial.note(health(trial, ""), health(trial, asked))
    status, page = health(trial, f"{asked}&stream=S&details=true")
    trial.note(status, [error["type"] for error in page["errors"]])


@scenario(conf=operated, **ALONE)
def a_user_expires_whole_seconds_after_its_login(trial):
    ann = key("ann")

    def stays_for(seconds):
        """False: the machine was too slow to log in within one second of the clock."""
        until(lambda: time.time() % 1 >= 0.5, "the second half of a second")
        began = time.time()
        token = app().user(ann, top={"exp": int(began) + seconds})
        with enter(trial.server.port, ann, token) as wire:
            wire.send("PING\r\n")
            first = wire.take(lambda op: op == "PONG" or op.startswith("-ERR"))
            if int(time.time()) != int(began):
                return False
            errors = [op for op in (first, *wire.until_closed()) if op.startswith("-ERR")]
        trial.note(seconds, errors, time.time() >= began + seconds)
        return True

    for seconds in (1, 0, -1):
        until(functools.partial(stays_for, seconds), "a login within one second")
