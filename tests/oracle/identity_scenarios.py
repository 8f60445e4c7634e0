"""Who may come in with a key."""
import functools
import hashlib
import json
import time
from operator import xor

from lib.identity import Key, answer, body, enter, seal, unseal
from lib.wire import Closed
from oracle import scenario

KEYS = {}


def key(name, kind="U"):
    """Made when it is first asked for."""
    return KEYS.get(name) or KEYS.setdefault(name, Key(kind))


def shown(text):
    """Keys are others in each run."""
    for name, one in KEYS.items():
        text = text.replace(one.public, f"<{name}>")
    return text


def keys():
    return """
accounts {
  A { users: [ {nkey: %s, permissions: {publish: "a.>", subscribe: "_INBOX.>"}}, {user: joe, password: p} ] }
  SYS { users: [ {user: sys, password: p} ] }
}
system_account: SYS
""" % key("ann").public


def come_and_note(trial, what, *args, **options):
    wire = enter(trial.server.port, *args, **options)
    trial.wires.append(wire)
    try:
        trial.note(what, [trial.show(op) for op in wire.flush()])
    except Exception as error:
        trial.note(what, type(error).__name__)
    return wire


def listener(trial, *subjects):
    ear = trial.wire({"user": "sys", "pass": "p"})
    for subject in subjects:
        ear.sub(subject)
    ear.flush()
    return ear


@scenario(conf=keys, jetstream=False, fresh=True)
def a_key_opens_for_who_signs(trial):
    ann = come_and_note(trial, "its owner", key("ann"))
    ann.pub("b", b""), trial.quiet(ann)
    come_and_note(trial, "no signature", key("ann"), sig="")
    come_and_note(trial, "another's", key("bob"), nkey=key("ann").public)
    come_and_note(trial, "no user", key("eve"))
    come_and_note(trial, "a seed", key("ann"), nkey=key("ann").seed)
    come_and_note(trial, "nothing")
    come_and_note(trial, "a password", **{"user": "joe", "pass": "p"})
    come_and_note(trial, "a key and a password", key("eve"), **{"user": "joe", "pass": "p"})


@scenario(conf=keys, jetstream=False, fresh=True)
def others_hear_who_was_refused(trial):
    ear = listener(trial, "$SYS.SERVER.*.CLIENT.AUTH.ERR", "$SYS.ACCOUNT.A.CONNECT")
    for name, options in (("eve", {}), ("ann", {"sig": "AAAA"}), ("ann", {})):
        come_and_note(trial, name, key(name), **options)
        event = json.loads(ear.take(lambda op: not isinstance(op, str)).data)
        client = {k: v for k, v in event["client"].items() if k in ("acc", "user", "name", "kind", "name_tag")}
        trial.note(event["type"], shown(json.dumps(client)), event.get("reason"))


@scenario(conf=lambda: "authorization { users: [ {nkey: %s} ] }\nno_auth_user: %s\n" % (key("ann").public, key("ann").public), jetstream=False)
def a_user_with_a_key_stands_in_for_who_gives_nothing(trial):
    come_and_note(trial, "nothing")
    come_and_note(trial, "the key alone", nkey=key("ann").public)
    come_and_note(trial, "another key", key("eve"))


# ---- operators ----

def operator():
    return key("op", "O")


def app():
    return key("app", "A")


def app_claims():
    scope = {"kind": "user_scope", "key": key("scoped", "A").public, "role": "r", "template": {
        "pub": {"allow": ["{{name()}}.>", "{{tag(region)}}.{{account-name()}}", "{{tag(none)}}.x", "$SYS.REQ.USER.INFO"]},
        "sub": {"allow": ["_INBOX.>", "{{subject()}}"], "deny": ["{{account-subject()}}.x"]}, "subs": 5, "data": -1, "payload": 100}}
    return {"signing_keys": [key("signer", "A").public, scope], "default_permissions": {"pub": {"deny": ["never"]}, "sub": {}}, "tags": ["tier:gold"],
            "limits": {"conn": -1, "payload": 5000, "subs": 10, "mem_storage": -1, "disk_storage": 1 << 20, "streams": 3, "consumer": -1}}


@functools.cache
def operated(resolver="MEMORY"):
    """Both servers have the same keys and tokens."""
    system = key("system", "A")
    return f"""
operator: {operator().operator()}
system_account: {system.public}
resolver: {resolver}
resolver_preload: {{
  {system.public}: {operator().account(system, "SYS")}
  {app().public}: {operator().account(app(), "APP", **app_claims())}
}}
"""


def system_user(trial, *subjects):
    ear = enter(trial.server.port, key("root"), key("system").user(key("root"), "root"))
    trial.wires.append(ear)
    for subject in subjects:
        ear.sub(subject)
    ear.flush()
    return ear


def user_info(wire):
    """Subjects in order: the genuine server has them in any."""
    said = wire.request("$SYS.REQ.USER.INFO", timeout=3)
    if said is None:
        return None
    info = json.loads(shown(said.data.decode()))["data"]
    for rules in info.get("permissions", {}).values():
        for subjects in rules.values():
            if isinstance(subjects, list):
                subjects.sort()
    return json.dumps(info)


@scenario(conf=operated, jetstream=False)
def a_token_says_what_its_user_may_do(trial):
    ann = key("ann")
    for what, claims in (("defaults", {}), ("own", {"pub": {"allow": ["a.>", "$SYS.>"]}, "sub": {"allow": ["_INBOX.>"]}, "resp": {"max": 1, "ttl": 5}}), ("limits", {"payload": 10, "subs": 1})):
        wire = come_and_note(trial, what, ann, app().user(ann, "Ann", **claims))
        trial.note(user_info(wire))
        for subject in ("a.b", "never", "other"):
            wire.pub(subject, b"x")
        wire.sub("x"), wire.sub("y"), trial.quiet(wire)
        info = next((op for op in wire.seen if op.startswith("INFO")), None) if hasattr(wire, "seen") else None
        trial.note(info), wire.close()
    wire = come_and_note(trial, "payload", ann, app().user(ann, "Ann", payload=10))
    wire.pub("a", b"12345678901"), trial.closed(wire)


@scenario(conf=operated, jetstream=False)
def a_scope_gives_the_rights_of_its_template(trial):
    ann, scoped = key("ann"), key("scoped")
    plain = {"subs": 0, "data": 0, "payload": 0, "issuer_account": app().public}
    for what, name, claims in (("plain", "ann", {}), ("tags", "ann", {"tags": ["region:eu", "region:us"]}), ("own rights", "ann", {"pub": {"allow": ["a"]}}), ("own limits", "ann", {"subs": -1})):
        wire = come_and_note(trial, what, ann, scoped.user(ann, name, **{**plain, **claims}))
        if wire.options and not claims.get("pub") and "subs" not in claims:
            trial.note(user_info(wire))
            for subject in ("ann.x", "eu.APP", "us.APP", "x", "tier.x"):
                wire.pub(subject, b"x")
            wire.sub(ann.public), wire.sub("y"), wire.sub(app().public + ".x")
            for op in wire.flush():
                trial.note(shown(trial.show(op)))


def tokens():
    now, ann = int(time.time()), key("ann")
    yield "expired", app().user(ann, top={"exp": now - 5}), {}
    yield "too early", app().user(ann, top={"nbf": now + 500}), {}
    yield "no signature", app().user(ann), {"sig": ""}
    yield "bearer", app().user(ann, bearer_token=True), {"sig": ""}
    yield "of a signing key", key("signer").user(ann, issuer_account=app().public), {}
    yield "of a signing key alone", key("signer").user(ann), {}
    yield "of another", key("other", "A").user(ann, issuer_account=app().public), {}
    yield "of an unknown account", key("other").user(ann), {}
    yield "websockets only", app().user(ann, allowed_connection_types=["WEBSOCKET"]), {}
    yield "a way nobody knows", app().user(ann, allowed_connection_types=["PIGEON"]), {}
    yield "standard", app().user(ann, allowed_connection_types=["standard", "MQTT"]), {}
    yield "from elsewhere", app().user(ann, src=["10.0.0.0/8"]), {}
    yield "from here", app().user(ann, src=["10.0.0.0/8", "127.0.0.0/8"]), {}
    yield "no network", app().user(ann, src=["here"]), {}
    yield "never", app().user(ann, times=[{"start": "00:00:00", "end": "00:00:00"}], times_location="UTC"), {}
    yield "all day", app().user(ann, times=[{"start": "00:00:00", "end": "23:59:59"}], times_location="UTC"), {}
    yield "nowhere", app().user(ann, times=[{"start": "00:00:00", "end": "23:59:59"}], times_location="No/Where"), {}
    yield "an account's", operator().account(app()), {}
    yield "junk", "a.b.c", {}
    yield "none", None, {}


@scenario(conf=operated, jetstream=False)
def a_token_opens_when_all_of_it_holds(trial):
    for what, token, options in tokens():
        come_and_note(trial, what, key("ann"), token, **options).close()


@scenario(conf=operated, jetstream=False)
def an_expired_token_ends_its_connection(trial):
    wire = come_and_note(trial, "soon", key("ann"), app().user(key("ann"), top={"exp": int(time.time()) + 2}))
    trial.closed(wire)


def noted(message):
    """The answer of a service, without the server."""
    if message is None or not message.data:
        return message and "empty"
    try:
        return {k: v for k, v in json.loads(message.data).items() if k != "server"}
    except ValueError:
        return "a token" if message.data.startswith(b"eyJ") else shown(message.data.decode())


@scenario(conf=lambda: operated(), jetstream=False, fresh=True)
def tokens_in_memory_change_by_request(trial):
    root, two = system_user(trial), key("two", "A")
    come_and_note(trial, "before", key("ann"), app().user(key("ann")))  # the genuine server knows who has been there
    for what, account, token in (("unknown", two, operator().account(two, "two")), ("known", app(), operator().account(app(), "NEW")), ("another's", app(), operator().account(two, "two"))):
        trial.note(what, shown(json.dumps(noted(root.request(f"$SYS.REQ.ACCOUNT.{account.public}.CLAIMS.UPDATE", token)))))
    wire = come_and_note(trial, "after", key("ann"), app().user(key("ann")))
    trial.note(user_info(wire))


@scenario(conf=lambda: operated('{ type: full, dir: $HW_TEST_DIR, allow_delete: true }'), jetstream=False, fresh=True)
def accounts_come_change_and_go(trial):
    root, two, ann = system_user(trial), key("two", "A"), key("ann")

    def ask(subject, body=""):
        trial.note(shown(subject), shown(json.dumps(noted(root.request(subject, body)))))
    token = operator().account(two, "two")
    come_and_note(trial, "before", ann, two.user(ann))
    ask("$SYS.REQ.CLAIMS.UPDATE", token), ask("$SYS.REQ.CLAIMS.UPDATE", token)
    for wrong in ("junk", "", operator().operator(), token[:-6] + "AAAAAA"):
        ask("$SYS.REQ.CLAIMS.UPDATE", wrong)
    ask(f"$SYS.REQ.ACCOUNT.{app().public}.CLAIMS.UPDATE", token)
    ask(f"$SYS.REQ.ACCOUNT.{two.public}.CLAIMS.LOOKUP"), ask(f"$SYS.REQ.ACCOUNT.{key('none', 'A').public}.CLAIMS.LOOKUP")
    trial.note(sorted(shown(name) for name in json.loads(root.request("$SYS.REQ.CLAIMS.LIST").data)["data"]))
    old = come_and_note(trial, "old", ann, two.user(ann, top={"iat": int(time.time()) - 10}))
    new = come_and_note(trial, "new", ann, two.user(ann, top={"iat": int(time.time()) + 10}))
    ask("$SYS.REQ.CLAIMS.UPDATE", operator().account(two, "two", revocations={ann.public: int(time.time())}))
    trial.closed(old), trial.quiet(new)
    for signer, accounts in ((key("stranger", "O"), [two]), (operator(), [key("system")]), (operator(), [two])):
        ask("$SYS.REQ.CLAIMS.DELETE", signer.token(signer, "generic", "", {"accounts": [one.public for one in accounts]}))
    trial.closed(new)
    come_and_note(trial, "after", ann, two.user(ann))


@scenario(conf=lambda: operated('{ type: full, dir: $HW_TEST_DIR }'), jetstream=False, fresh=True)
def a_pack_has_what_the_asker_lacks(trial):
    root, texts = system_user(trial), {}
    inbox = root.new_inbox()
    root.pub("$SYS.REQ.CLAIMS.PACK", b"", inbox)
    while data := root.take(lambda op: not isinstance(op, str)).data:
        account, text = data.decode().strip().split("|")
        texts[account] = text
    trial.note(sorted(shown(account) for account in texts))
    sums = [int.from_bytes(hashlib.sha256(text.encode()).digest()) for text in texts.values()]
    root.pub("$SYS.REQ.CLAIMS.PACK", functools.reduce(xor, sums).to_bytes(32), root.new_inbox())
    trial.note(root.take(lambda op: not isinstance(op, str)).data)


# ---- callouts ----

def called_out(more=""):
    return lambda: """
accounts {
  AUTH { users: [ {user: auth, password: p} ] }, APP { users: [ {user: known, password: k} ] }
  SYS { users: [ {user: sys, password: p} ] }
}
system_account: SYS
authorization { timeout: 1, auth_callout { issuer: %s, account: AUTH, auth_users: [ auth, sys ], %s } }
""" % (key("issuer", "A").public, more() if more else "")


class Desk:
    """The program that decides."""

    def __init__(self, trial, wire=None, xkey=None):
        self.trial, self.xkey = trial, xkey
        self.wire = wire or trial.wire({"user": "auth", "pass": "p"})
        self.wire.sub("$SYS.REQ.USER.AUTH"), self.wire.flush()

    def decide(self, what, make, **options):
        """Somebody comes; make(request) answers, unless it is None."""
        trial = self.trial
        comer = enter(trial.server.port, options.pop("key", None), options.pop("token", None), **{"user": "joe", "pass": "x", **options})
        trial.wires.append(comer)
        asked = self.wire.take(lambda op: not isinstance(op, str), timeout=3)
        if asked is None:
            trial.note(what, "nobody was asked")
        else:
            data, sender = asked.data, None
            if self.xkey:
                sender = asked.headers.split("Nats-Server-Xkey: ")[1].split()[0]
                data = unseal(data, sender, self.xkey)
            request = body(data.decode())
            if make:
                said = make(request)
                self.wire.pub(asked.reply, seal(said.encode(), self.xkey, sender) if sender else said)
        try:
            trial.note(what, [trial.show(op) for op in comer.flush()])
        except (OSError, Closed):
            trial.note(what, "closed")
        return comer, asked and request


def in_app(**user):
    return lambda request: answer(request, key("issuer"), {"top": {"aud": "APP"}, **user})


@scenario(conf=called_out(), jetstream=False, fresh=True)
def another_program_decides_who_comes_in(trial):
    desk = Desk(trial)
    comer, request = desk.decide("let in", in_app(pub={"deny": ["no"]}, payload=100))
    request["nats"]["client_info"]["id"] = "<id>"
    trial.note(shown(json.dumps({k: v for k, v in request.items() if k not in ("exp", "iat", "jti")})).replace(request["nats"]["user_nkey"], "<user>"))
    trial.note(request["exp"] - request["iat"], user_info(comer).replace(request["nats"]["user_nkey"], "<user>"))
    comer.pub("no", b""), trial.quiet(comer)
    now = int(time.time())
    for what, make in {
        "an error": lambda q: answer(q, key("issuer"), error="no"), "nothing": None, "junk": lambda q: "junk",
        "another issuer": lambda q: answer(q, key("eve", "A"), {"top": {"aud": "APP"}}),
        "a user of another": lambda q: answer(q, key("issuer"), token=key("eve", "A").user(q["nats"]["user_nkey"], top={"aud": "APP"})),
        "another user": lambda q: answer(q, key("issuer"), token=key("issuer").user(key("ann"), top={"aud": "APP"})),
        "no account": lambda q: answer(q, key("issuer"), {"top": {"aud": "NONE"}}),
        "expired": lambda q: answer(q, key("issuer"), {"top": {"aud": "APP", "exp": now - 5}}),
        "another server": lambda q: key("issuer").token(q["nats"]["user_nkey"], "authorization_response", "", {"jwt": "x"}, aud=key("ann").public),
    }.items():
        desk.decide(what, make)
    desk.decide("a password that would do", in_app(), **{"user": "known", "pass": "k"})
    desk.decide("a password that would do, refused", lambda q: answer(q, key("issuer"), error="no"), **{"user": "known", "pass": "k"})
    come_and_note(trial, "its own user", **{"user": "auth", "pass": "p"})
    come_and_note(trial, "its own user, wrong", **{"user": "auth", "pass": "x"})


@scenario(conf=called_out(lambda: "xkey: " + key("box", "X").public), jetstream=False, fresh=True)
def what_is_said_about_a_user_may_be_sealed(trial):
    desk = Desk(trial, xkey=key("box", "X"))
    comer, _ = desk.decide("sealed", in_app())
    trial.note(json.loads(comer.request("$SYS.REQ.USER.INFO").data)["data"]["account"])
    desk.decide("junk", lambda q: "junk")


@functools.cache
def delegated():
    """An account whose users another program vouches for; they may be in APP too."""
    desk = key("desk", "A")
    claims = {"authorization": {"auth_users": [key("clerk").public], "allowed_accounts": [app().public]}}
    return operated().replace("resolver_preload: {", f"resolver_preload: {{\n  {desk.public}: {operator().account(desk, 'DESK', **claims)}")


@scenario(conf=delegated, jetstream=False, fresh=True)
def an_account_lets_another_program_decide(trial):
    account, clerk, ann = key("desk"), key("clerk"), key("ann")
    wire = enter(trial.server.port, clerk, account.user(clerk))
    trial.wires.append(wire)
    desk, token = Desk(trial, wire), account.user(ann, "sentinel", bearer_token=True)
    for what, issuer in (("its own account", account), ("an allowed one", app()), ("another", key("system"))):
        comer, request = desk.decide(what, lambda q, issuer=issuer: answer(q, account, token=issuer.user(q["nats"]["user_nkey"], "made")), token=token)
        if what != "another":
            trial.note([json.loads(user_info(comer)).get(field) for field in ("user", "account", "account_name")])
    desk.decide("an error", lambda q: answer(q, account, error="no"), token=token)
    desk.decide("signed by another", lambda q: answer(q, app(), token=account.user(q["nats"]["user_nkey"])), token=token)
