"""Odd JWTs and odd configurations of operator mode: what is refused, what works, and what the log says."""

import contextlib
import json
import time

from lib.blackbox.accounts import Operated, Web, comes_in
from lib.blackbox.starts import checked
from lib.blackbox.tls import authority
from lib.identity import Key, answer, b64, body, creds, enter
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Msg
from run import test


def with_folder(context, kind="full", more="", **options):
    world = Operated(context, f'{{ type: {kind}, dir: $HW_ACCOUNTS, timeout: "{HANG_S}s" }}', more, **{"jetstream": False, **options})
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    return world


def push(world, token):
    return world.ask("$SYS.REQ.CLAIMS.UPDATE", token).data.decode()


def is_refused(server, cause, *login, **options):
    before = len(server.log_text())
    assert not comes_in(server, *login, **options), cause
    return until(lambda: cause in server.log_text()[before:].partition("authentication error")[2], server.log_text)


def next_message(wire):
    return wire.take(lambda op: isinstance(op, Msg))


def stream(subject, **more):
    return {"subject": subject, "type": "stream", **more}


@test()
def an_invalid_account_is_refused_at_a_push_and_at_a_start_only_if_it_lets_others_in(context):
    other, user = Key("A").public, Key("U").public
    cases = [
        (False, "which is private", {"exports": [stream("x.>"), stream("x.y", token_req=True)]}),
        (False, "which is private", {"exports": [stream("x.*", account_token_position=2), stream(">")]}),
        (False, "no auth_users", {"authorization": {"allowed_accounts": [other]}}),
        (True, "already exports", {"exports": [stream("x.y"), stream("x.*")]}),
        (True, "xkey", {"authorization": {"auth_users": [user], "xkey": other}}),
        (True, "auth_users", {"authorization": {"auth_users": [other]}}),
        (True, "allowed_accounts", {"authorization": {"auth_users": [user], "allowed_accounts": ["*", other]}}),
        (True, "cluster_traffic", {"cluster_traffic": "all"}),
        (True, "info_url", {"info_url": "example.com"}),
        (True, "info_url", {"exports": [stream("x", info_url="http://")]}),
        (True, "local_subject", {"imports": [stream("x.*.*", account=other, local_subject="y.$1")]}),
        (True, "local_subject", {"imports": [stream("x.>", account=other, local_subject="y")]}),
    ]
    world, keys = with_folder(context), [Key("A").public for _ in cases]
    tokens = {key: world.operator.account(key, **case[2]) for key, case in zip(keys, cases, strict=True)}
    world.server.conf = world.conf.replace("preload: {", "preload: {" + "".join(f" {key}: {token}," for key, token in tokens.items()))
    with world.server as server:
        code, said = checked(context, server.conf.replace("$HW_ACCOUNTS", f'"{server.dir}"'))
        assert code == 0, said
        logs, loaded = (said, server.log_text()), json.loads(world.ask("$SYS.REQ.CLAIMS.LIST").data)["data"]
        for key, (stays, cause, _) in zip(keys, cases, strict=True):
            assert (key in loaded) == stays, cause
            assert all(any(key in line and cause in line for line in log.splitlines()) for log in logs), (cause, logs)
            assert cause in json.loads(push(world, tokens[key]))["error"]["description"]
        exports = [stream("x.>"), {"subject": "x.y", "type": "service", "token_req": True}]
        imports = [stream("x.*.*.>", account=other, local_subject="$KV.$2.$1.>")]
        assert "jwt updated" in push(world, world.token(exports=exports, imports=imports, info_url="https://a.example/b", cluster_traffic="owner"))


def of_version(version, token, issuer):
    claims = body(token)
    claims["nats"]["version"] = version
    text = token.split(".")[0] + "." + b64(json.dumps(claims).encode())
    return text + "." + issuer.sign(text)


@test()
def a_jwt_of_an_unknown_version_or_too_large_is_refused_with_the_cause(context):
    world = with_folder(context, more="max_payload: 4MB")
    with world.server as server:
        for version in (0, 3):
            assert "JWT version" in push(world, of_version(version, world.token(), world.operator))
            assert is_refused(server, "JWT version", world.user, of_version(version, world.app.user(world.user), world.app))
        assert "too large" in push(world, world.token(tags=["x" * 2**20]))
        until(lambda: "too large" in server.log_text(), server.log_text)


@test()
def an_entry_that_cannot_work_fails_alone(context):
    world, scoped = with_folder(context), Key("A")
    scope = {"kind": "user_scope", "key": scoped.public, "template": {"times": [{"start": "08:00", "end": "07:59"}]}}
    with world.server as server:
        assert "jwt updated" in push(world, world.token(signing_keys=[scope], exports=[stream("x.>.y")]))
        assert is_refused(server, "has times", world.user, scoped.token(world.user, "user", "", {"issuer_account": world.app.public}))
        with enter(server.port, world.user, world.app.user(world.user, pub={"allow": ["x.>.y"]}, sub={"deny": [">.y", "b"]})) as wire:
            wire.sub("a"), wire.sub("b"), wire.pub("x.a.y")
            assert [op.split('"')[1] for op in wire.flush() if op.startswith("-ERR")] == ["b", "x.a.y"]
        until(lambda: server.log_text().count("JWT has no effect") == 2, server.log_text)


@test()
def the_log_names_the_cause_of_each_refused_login(context):
    world, revoked, stranger = with_folder(context), Key("U"), Key("A")
    user, app = world.user, world.app
    with world.server as server:
        assert "jwt updated" in push(world, world.token(revocations={revoked.public: 2**40}))
        assert is_refused(server, "no credentials")
        assert is_refused(server, "no user JWT", auth_token="secret")
        assert is_refused(server, f'revoked (user "usr" {revoked.public}, account {app.public})', revoked, app.user(revoked))
        assert is_refused(server, "Account is not known", user, stranger.user(user))
        assert is_refused(server, 'src "10.1"', user, app.user(user, src=["127.0.0.0/8", "10.1"]))
        assert is_refused(server, 'times_location "Mars"', user, app.user(user, times_location="Mars"))
    with Server(context.binary, "authorization { users: [{ user: ann, password: p }] }", jetstream=False) as server:
        assert is_refused(server, '"ann": wrong password', user="ann")
        assert is_refused(server, '"bob": no such user', user="bob")


@test()
def times_without_a_location_go_by_tz(context):
    world = Operated(context, jetstream=False, env={"TZ": "Asia/Tokyo"})

    def around(hours):
        start, end = (time.strftime("%H:%M:%S", time.gmtime(time.time() + (hours + more) * 3600)) for more in (-1, 1))
        return world.app.user(world.user, times=[{"start": start, "end": end}])

    with world.server as server:
        assert comes_in(server, world.user, around(9)) and not comes_in(server, world.user, around(0))


@test()
def a_closed_connection_shows_its_jwt_unless_that_is_a_bearer_token(context):
    world = Operated(context, jetstream=False, monitor=True)
    tokens = [world.app.user(world.user, bearer_token=is_bearer) for is_bearer in (False, True)]
    with world.server as server:
        assert all(comes_in(server, world.user, token) for token in tokens)
        until(lambda: server.get("/connz?state=closed")["total"] == 2)
        assert [one.get("jwt") for one in server.get("/connz?state=closed&auth=1")["connections"]] == [tokens[0], None]


@test()
def a_single_server_names_the_limit_of_the_tier_before_that_of_a_stream(context):
    world = with_folder(context, jetstream=True)
    tiers = {"R1": {"disk_storage": 1024, "disk_max_stream_bytes": 512}}
    with world.server:
        assert "jwt updated" in push(world, world.operator.account(world.app, limits={"tiered_limits": tiers}))
        with world.enter() as wire:
            for size, code in ((2048, 10047), (800, 10122)):
                assert wire.api("STREAM.CREATE.S", {"name": "S", "max_bytes": size})["error"]["err_code"] == code


@test(workers=(1, 3))
def a_lone_cache_asks_the_clients_of_the_system_account(context, conf):
    world, account = with_folder(context, "cache", conf), Key("A")
    with world.server, world.enter(world.system), world.enter(world.system) as service:
        service.sub("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP")
        service.flush()
        with world.enter(account) as wire:
            service.pub(next_message(service).reply, world.operator.account(account))
            wire.flush()


@test()
def a_callout_places_users_in_accounts_that_are_not_loaded_yet(context):
    world, guest, port = Operated(context), Key("U"), free_port()
    for_client, for_leaf, missing, forbidden = (Key("A") for _ in range(4))
    world.server.close()
    web, sentinel = Web(world), world.app.user(guest)
    web.pages.update({key.public: world.operator.account(key) for key in (for_client, for_leaf, forbidden)})
    allowed = [for_client.public, for_leaf.public, missing.public]
    web.pages[world.app.public] = world.token(authorization={"auth_users": [world.user.public], "allowed_accounts": allowed})
    conf = web.conf + f'authorization {{ timeout: {HANG_S} }}\nleafnodes {{ listen: "127.0.0.1:{port}" }}'
    world.server = Server(context.binary, conf, jetstream=False, monitor=True)

    def place(account, **top):
        message = next_message(service)
        request = body(message.data.decode())
        said = body(answer(request, world.app, token=account.user(request["nats"]["user_nkey"])))
        service.pub(message.reply, world.app.token(said["sub"], "authorization_response", "", said["nats"], aud=said["aud"], **top))

    with contextlib.closing(web), world.server as server, world.enter() as service:
        service.sub("$SYS.REQ.USER.AUTH")
        service.flush()
        with enter(server.port, guest, sentinel) as wire:
            place(for_client)
            assert json.loads(wire.request("$SYS.REQ.USER.INFO").data)["data"]["account"] == for_client.public
        for account, top in ((missing, {}), (forbidden, {}), (for_client, {"nbf": 2**32})):
            with enter(server.port, guest, sentinel) as wire:
                place(account, **top)
                assert wire.until_closed() == ["-ERR 'Authorization Violation'"]
        assert (web.asked.count(missing.public), web.asked.count(forbidden.public)) == (1, 0)
        with open(f"{server.dir}/leaf.creds", "w") as file:
            file.write(creds(sentinel, guest))
        with Server(context.binary, f'leafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{port}", credentials: "{file.name}" }}] }}', jetstream=False):
            place(for_leaf)
            assert until(lambda: server.get("/leafz")["leafs"], server.log_text)[0]["account"] == for_leaf.public


@test()
def a_configuration_that_cannot_work_as_meant_starts_with_a_warning(context):
    trust = f"operator: {Key('O').operator()}\n"
    with authority() as certs:
        certs.make("server")
        for conf, warning in (
            (trust + f'resolver: MEMORY\nleafnodes {{ remotes: [{{ url: "nats://127.0.0.1:{free_port()}" }}] }}', "account nkeys in remotes"),
            (trust + 'resolver: MEMORY\nleafnodes { listen: "127.0.0.1:-1", authorization { account: A } }', "account nkeys in the authorization"),
            (trust + f'resolver {{ type: full, dir: "{certs["jwt"]}" }}', "needs a system account"),
            (f'ocsp {{ mode: always }}\ntls {{ cert_file: "{certs["server.pem"]}", key_file: "{certs["server.key"]}" }}', "add its issuer"),
            (f"ocsp {{ mode: always }}\ntls {{ {certs.block()} }}", "names no responder"),
        ):
            code, said = checked(context, conf)
            assert code == 0 and warning in said, said
            with Server(context.binary, conf, jetstream=False) as server:
                assert warning in server.log_text()


@test()
def leafnode_users_beside_an_operator_and_unknown_allowed_accounts_are_refused(context):
    key = Key("A").public
    users = f"users: [{{ user: u, password: p, account: {key} }}]"
    conf = f'operator: {Key("O").operator()}\nresolver: MEMORY\nleafnodes {{ listen: "127.0.0.1:-1", authorization {{ {users} }} }}'
    with contextlib.closing(Server(context.binary, conf, jetstream=False)) as server:
        with contextlib.suppress(RuntimeError):
            server.start()
        assert server.process.poll() == 1 and "without a JWT" in server.log_text()
    code, said = checked(context, f"authorization {{ auth_callout {{ issuer: {key}, auth_users: [a], allowed_accounts: [X] }} }}")
    assert code == 1 and 'allowed account "X" not found' in said, said
