"""Logins at the Redis port, its TLS, and what a reload does to them."""

import json
import os
import ssl
import subprocess
import tempfile

from lib.certs import Certs
from lib.cluster.stored_keys import key
from lib.identity import Key, answer, body
from lib.resp.deployments import ACCOUNTS
from lib.resp.wire import Error, encode
from lib.server import HANG_S, until
from lib.wire import Wire
from run import test

NOAUTH = Error("NOAUTH Authentication required.")
WRONGPASS = Error("WRONGPASS invalid username-password pair or user is disabled.")
HASH_OF_SECRET = "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"
TENANTS = f"""accounts {{
  A {{ jetstream: enabled, users: [
    {{user: app, password: app-secret}}
    {{user: hashed, password: "{HASH_OF_SECRET}"}}
    {{user: only_redis, password: p, allowed_connection_types: [REDIS]}}
    {{user: only_nats, password: p, allowed_connection_types: [STANDARD]}}
  ] }}
  B {{ jetstream: enabled, users: [{{user: bob, password: "b:c"}}], limits {{ max_connections: 2 }} }}
  PLAIN {{ users: [{{user: plain, password: p}}] }}
  SYS {{ users: [{{user: sys, password: sys}}] }}
}}
system_account: SYS
"""


def stranger(servers, **options):
    return servers.client(password=None, **options)


def users_in_list(client):
    return sorted(field[5:] for field in client.call("CLIENT", "LIST").decode().split() if field.startswith("user="))


@test(servers=(1,))
def a_failed_login_leaves_the_connection_open(context):
    with context.start(conf=TENANTS) as servers, stranger(servers) as client:
        assert client.pipeline([("PING",), ("GET", "k"), ("MULTI",), ("SENTINEL", "MASTERS")]) == [NOAUTH] * 4
        assert client.call("HELLO", 3).code == "NOAUTH"
        wrong = [("AUTH", "app", "x"), ("AUTH", "hashed", "x"), ("AUTH", "app-secret"), ("HELLO", 3, "AUTH", "app", "x")]
        assert client.pipeline([*wrong, ("AUTH", "only_nats", "p"), ("GET", "k")]) == [WRONGPASS] * 5 + [NOAUTH]
        client.send_bytes(encode("AUTH", "hashed", "secret") + encode("GET", "k"))
        assert (client.read(), client.read_raw()) == ("OK", b"$-1\r\n")


@test(servers=(1,))
def the_tenth_wrong_password_closes_the_connection(context):
    with context.start() as servers, stranger(servers) as client:
        client.send_bytes((encode("AUTH", "app", "x") + encode("AUTH", "app", "app-secret") + encode("RESET")) * 20)
        assert client.until_closed().count(b"-WRONGPASS") == 10


@test(servers=(1,))
def a_password_may_carry_its_user(context):
    with context.start(conf=TENANTS) as servers:
        for login, user in [
            (("AUTH", "app:app-secret"), "app"),
            (("AUTH", "default", "bob:b:c"), "bob"),
            (("AUTH", "only_redis", "p"), "only_redis"),
            (("HELLO", 3, "AUTH", "default", "hashed:secret"), "hashed"),
        ]:
            with stranger(servers) as client:
                assert not isinstance(client.call(*login), Error), login
                assert users_in_list(client) == [user]


@test(servers=(1,))
def a_configured_user_named_default_gets_in_by_each_form(context):
    own = 'authorization { user: default, password: "s:t" }'
    among = TENANTS.replace("{user: plain, password: p}", '{user: default, password: "s:t"}')
    for conf, redis in ("", own), (own, ""), (among, ""):
        with context.start(conf=conf, redis=redis) as servers:
            for login in ("AUTH",), ("AUTH", "default"), ("HELLO", 3, "AUTH", "default"):
                for password in "s:t", "default:s:t":
                    with stranger(servers) as client:
                        wrong = [(*login, "wrong"), (*login, ""), (*login, "t"), ("PING",)]
                        assert client.pipeline(wrong) == [WRONGPASS] * 3 + [NOAUTH]
                        assert not isinstance(client.call(*login, password), Error), login
                        assert b" user=default " in client.call("CLIENT", "INFO")
            if conf == among:
                with stranger(servers) as client:
                    client.ok("AUTH", "default", "app:app-secret")
                    assert users_in_list(client) == ["app"]


@test(servers=(1,))
def a_port_without_logins_takes_no_password_but_that_of_a_stored_key(context):
    system = "accounts { SYS { users: [{user: sys, password: sys}] } }\nsystem_account: SYS\n"
    with context.start(conf="") as servers, stranger(servers) as client:
        for password in "secret", "nobody:secret":
            assert "without any password configured" in client.call("AUTH", password).text
        named = [("AUTH", "nobody", "secret"), ("HELLO", 3, "AUTH", "nobody", "secret")]
        assert client.pipeline([*named, ("AUTH", "default", "any"), ("PING",)]) == [WRONGPASS, WRONGPASS, "OK", "PONG"]
    with context.start(conf=system) as servers, stranger(servers) as client:
        created = key(servers[0], "create shop --redis carts")
        assert client.call("AUTH", created["access_key"], "wrong") == WRONGPASS
        client.ok("AUTH", "{access_key}:{secret_key}".format(**created))
        assert users_in_list(client) == ["shop"]


@test(servers=(1,))
def a_database_of_a_key_with_the_name_of_a_declared_object_bucket_is_reported(context):
    declared = "buckets: [{name: pages, max_bytes: 8MB, evict: true}, {name: both, kind: objects}]\n"
    with context.start(conf=ACCOUNTS + declared) as servers:
        server = servers[0]
        server.until_logged("stream=OBJ_both")
        created = key(server, "create shop --redis pages --redis both --account A")
        assert any("pages holds objects" in line for line in created["warnings"])
        warning = until(lambda: server.health()[1].get("warning"), "the warning")
        assert "OBJ_pages" in warning and "add kind: kv" in warning and "OBJ_both" not in warning
        server.reload(more=server.more.replace("name: pages,", "name: pages, kind: kv,"))
        until(lambda: "warning" not in server.health()[1], "the end of the warning")


@test(servers=(1,))
def a_token_may_have_a_colon(context):
    with context.start(conf="", redis='authorization { token: "a:b" }') as servers, stranger(servers) as client:
        assert client.pipeline([("AUTH", "b"), ("PING",), ("AUTH", "a:b"), ("PING",)]) == [WRONGPASS, NOAUTH, "OK", "PONG"]
        assert b"a:b" not in client.call("CLIENT", "INFO")


@test(servers=(1,))
def another_login_switches_the_account_and_a_failed_one_changes_nothing(context):
    with context.start(conf=TENANTS) as servers, servers.client() as client:
        commands = [("SET", "k", "of A"), ("AUTH", "app", "app-secret"), ("AUTH", "hashed", "x"), ("GET", "k"), ("WATCH", "k")]
        assert client.pipeline(commands) == ["OK", "OK", WRONGPASS, b"of A", "OK"]
        replies = client.pipeline([("AUTH", "bob", "b:c"), ("GET", "k"), ("MULTI",), ("SET", "k", 1), ("EXEC",), ("SET", "k", "of B")])
        assert replies[:2] == ["OK", None] and replies[4].code == "EXECABORT"
        assert client.pipeline([("RESET",), ("GET", "k"), ("AUTH", "hashed:secret"), ("GET", "k")]) == ["RESET", NOAUTH, "OK", b"of A"]
        assert client.pipeline([("AUTH", "plain", "p"), ("GET", "k")]) == ["OK", Error("ERR JetStream is not enabled for this account")]


@test(servers=(1,))
def a_client_without_credentials_is_the_no_auth_user(context):
    with context.start(conf=TENANTS, redis="no_auth_user: bob") as servers:
        with stranger(servers) as client:
            client.ok("SET", "k", b"v" * 100_000)
            assert client.pipeline([("AUTH", "app:app-secret"), ("STRLEN", "k"), ("RESET",), ("STRLEN", "k")]) == ["OK", 0, "RESET", 100_000]
            assert client.call("RESET") == "RESET" and client.call("HELLO", 3)[b"proto"] == 3


@test(servers=(1,))
def only_a_connection_that_cannot_log_in_is_closed_for_its_silence(context):
    quick = "authorization { timeout: 0.05 }"
    with context.start(redis=quick) as servers, stranger(servers) as client:
        assert client.until_closed() == b""
    with context.start(conf=TENANTS, redis=quick + "\nno_auth_user: app") as servers, stranger(servers) as client:

        def users():
            return [row.get("authorized_user") for row in servers[0].get("/connz?auth=1")["connections"] if row["type"] == "redis"]

        until(lambda: users() == ["app"], "its login")
        assert client.raw("PING") == b"+PONG\r\n"


@test(servers=(1,))
def the_limit_on_an_accounts_connections_counts_Redis_clients(context):
    bob = {"user": "bob", "password": "b:c"}
    with context.start(conf=TENANTS) as servers, servers.client(**bob), servers.client(**bob), stranger(servers) as third:
        third.send("AUTH", "bob", "b:c")
        assert third.until_closed() == b"-ERR max number of clients reached\r\n"


@test(servers=(1,))
def CLIENT_LIST_has_only_the_connections_of_the_same_login(context):
    with context.start(conf="workers: 3\n" + TENANTS) as servers, stranger(servers) as silent:
        logins = [("app", "app-secret")] * 4 + [("hashed", "secret"), ("bob", "b:c")]
        clients = [servers.client(user=user, password=password) for user, password in logins]
        assert silent.call("PING") == NOAUTH
        assert [users_in_list(client) for client in clients[3:]] == [["app"] * 4, ["hashed"], ["bob"]]
        assert clients[0].call("CLIENT", "LIST", "ID", clients[5].call("CLIENT", "ID")) == b""
        for client in clients:
            client.close()


@test(servers=(1,))
def a_stored_key_has_its_own_databases_until_it_is_revoked(context):
    with context.start() as servers, stranger(servers) as client, servers.client() as app:

        def run_key(*words):
            command = [context.binary, "key", *words, "--server", f"nats://sys:sys@127.0.0.1:{servers[0].client_port}"]
            done = subprocess.run(command, env=os.environ | {"HOME": servers[0].dir}, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 0, done
            return done.stdout

        created = json.loads(run_key("create", "shop", "--redis", "carts", "--account", "A", "--json"))
        replies = client.pipeline([("AUTH", created["access_key"], "x"), ("AUTH", "{access_key}:{secret_key}".format(**created))])
        assert replies == [WRONGPASS, "OK"]
        assert client.pipeline([("SET", "k", 1), ("SELECT", 1)]) == ["OK", Error("ERR DB index is out of range")]
        assert app.call("GET", "k") is None and users_in_list(client) == ["shop"]
        assert client.pipeline([("MULTI",), ("FLUSHALL",), ("DBSIZE",), ("EXEC",)])[-1] == ["OK", 0]
        run_key("revoke", "shop")
        assert client.until_closed() == b""


@test(servers=(1,))
def a_reload_applies_to_open_connections(context):
    with context.start(conf=TENANTS) as servers, servers.client() as client, servers.client(user="bob", password="b:c") as bob:
        assert client.pipeline([("SET", "k", 1), ("MULTI",), ("SET", "k", 2)]) == ["OK", "OK", "QUEUED"]
        reader = 'password: app-secret, permissions { publish { deny: "$KV.>" } }'
        server = servers[0]
        changed = server.more.replace("password: app-secret", reader).replace('"b:c"', "other")
        server.reload(more=changed.replace("redis {", "redis { name: shop"))
        assert bob.until_closed() == b""
        with servers.client() as other:
            until(lambda: other.call("SENTINEL", "MASTERS")[0][1] == b"shop", "the new name")
            assert other.call("SET", "k", 3).code == "NOPERM"
        assert client.call("EXEC").text.startswith("EXECABORT Transaction discarded because of: NOPERM")
        assert client.pipeline([("GET", "k"), ("PING",)]) == [b"1", "PONG"]


@test(servers=(1,))
def an_auth_callout_decides_about_Redis_clients(context):
    issuer = Key("A")
    conf = f"authorization {{ timeout: {HANG_S}, users: [{{user: auth, password: p}}], auth_callout {{ issuer: {issuer.public}, auth_users: [auth] }} }}"
    with context.start(conf=conf) as servers, Wire(servers[0].client_port, {"user": "auth", "pass": "p"}) as service, stranger(servers) as client:
        service.sub("$SYS.REQ.USER.AUTH")
        service.flush()
        for verdict, replies in ({"user": {"top": {"aud": "$G"}}}, ["OK", 1]), ({"error": "no"}, [WRONGPASS, 2]):
            client.send_bytes(encode("AUTH", "ann", "secret") + encode("INCR", "n"))
            message = service.take(lambda op: not isinstance(op, str))
            request = body(message.data.decode())
            assert request["nats"]["client_info"]["type"] == "redis" and request["nats"]["connect_opts"]["pass"] == "secret"
            service.pub(message.reply, answer(request, issuer, **verdict).encode())
            assert [client.read(), client.read()] == replies


@test(servers=(1,))
def with_TLS_a_certificate_may_be_the_login(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server")
        block = "tls { %s }" % certs.block(more=f"verify_and_map: true, timeout: {HANG_S}")
        with context.start(conf='authorization { users: [{user: "CN=ann"}] }', redis=block) as servers:
            for name, reply in ("eve", NOAUTH), ("ann", "OK"):
                certs.make(name, f"/CN={name}")
                tls = ssl.create_default_context(cafile=certs["ca.pem"])
                tls.load_cert_chain(certs[f"{name}.pem"], certs[f"{name}.key"])
                with stranger(servers, tls=tls) as client:
                    assert client.call("SET", "k", "v") == reply
            with stranger(servers, tls=tls) as client:
                value = b"v" * 700_000
                assert client.pipeline([("SET", "k", value), ("GET", "k")] * 3) == ["OK", value] * 3


@test(servers=(1,))
def INFO_tells_nothing_of_other_accounts(context):
    names = "connected_clients", "blocked_clients", "total_connections_received", "db0"

    def figures(client):
        text = client.call("INFO").decode()
        fields = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
        return [fields.get(name) for name in names], int(fields["total_commands_processed"])

    with (
        context.start(conf=TENANTS) as servers,
        servers.client() as one,
        servers.client() as blocked,
        servers.client(user="bob", password="b:c") as bob,
    ):
        seen, commands = figures(bob)
        assert seen == ["1", "0", "1", None]
        one.ok("SET", "k", "v")
        blocked.send("BLPOP", "queue", 0)
        wanted = ["2", "1", "2", "keys=1,expires=0,avg_ttl=0"]
        until(lambda: figures(one)[0] == wanted, "the blocked client")
        assert figures(bob) == (seen, commands + 1)

        one.ok("AUTH", "bob", "b:c")
        assert figures(bob)[0] == ["2", "0", "2", None]
        assert one.call("RESET") == "RESET"
        assert figures(bob)[0] == ["1", "0", "2", None]
        one.ok("AUTH", "bob", "b:c")
        one.send("INFO")
        one.close()
        until(lambda: figures(bob)[0][0] == "1", "the close")
