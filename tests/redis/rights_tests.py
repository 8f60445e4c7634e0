"""The databases of a login, and its rights on them."""

import contextlib
import json

from lib.cluster.levels import pin
from lib.cluster.rig import ask
from lib.cluster.stored_keys import key, log_in, run_key, until_level
from lib.resp.wire import Error, encode
from lib.s3.deployments import PASSWORD, USER
from lib.server import until
from lib.wire import Msg
from run import test

DATABASES = "databases: [cache, jobs]"
GET, WATCH = "$JS.API.DIRECT.GET.KV_cache.>", "$JS.API.CONSUMER.CREATE.KV_cache.>"
PUT, CREATE, PURGE = (
    "$KV.cache.>",
    "$JS.API.STREAM.CREATE.KV_cache",
    "$JS.API.STREAM.PURGE.KV_cache",
)
# Each user has its permissions, and the rights on the bucket cache that they stand for.
USERS = {
    "free": ({}, "rwo"),
    "owner": ({"publish": [GET, WATCH, PUT, PURGE], "subscribe": "_INBOX.>"}, "rwo"),
    "writer": ({"publish": [GET, WATCH, PUT]}, "rw"),
    "creator": ({"publish": [GET, WATCH, PUT, CREATE]}, "rw"),
    "reader": ({"publish": [GET, WATCH]}, "r"),
    "purger": ({"publish": [GET, WATCH, PURGE]}, "r"),
    "blind": ({"publish": [PUT, PURGE]}, ""),
    "getter": ({"publish": [GET]}, ""),
    "writes-a-prefix": (
        {"publish": [GET, WATCH, "$KV.cache.k", "$KV.cache.*", "$KV.cache.k.>"]},
        "r",
    ),
    "reads-a-prefix": ({"publish": ["$JS.API.DIRECT.GET.KV_cache.$KV.cache.k", WATCH, PUT]}, ""),
    "denied-a-put": ({"publish": {"deny": "$KV.*.secret"}}, "r"),
    "denied-a-get": ({"publish": {"deny": "$JS.API.DIRECT.GET.KV_cache.$KV.cache.secret"}}, ""),
    "denied-a-watch": ({"publish": {"deny": "$JS.API.CONSUMER.CREATE.*.*.$KV.cache.secret"}}, ""),
    "denied-a-delivery": ({"subscribe": {"deny": "$KV.cache.secret"}}, ""),
    "denied-a-purge": ({"publish": {"deny": "$JS.API.STREAM.PURGE.*"}}, "rw"),
    "denied-elsewhere": (
        {"publish": {"deny": "$KV.jobs.>"}, "subscribe": {"deny": "$KV.jobs.>"}},
        "rwo",
    ),
    "send-only": ({"subscribe": {"allow": "_INBOX.>", "deny": "_INBOX.>"}}, ""),
}


def accounts(permissions=None, more=""):
    """Account A has USER and the users with these permissions. B has the user other. more belongs to A."""
    users = [{"user": USER, "password": PASSWORD}]
    users += [
        {"user": name, "password": PASSWORD} | ({"permissions": own} if own else {})
        for name, own in (permissions or {}).items()
    ]
    return f"""accounts {{
      A {{ jetstream: enabled, users: {json.dumps(users)}, {more} }}
      B {{ jetstream: enabled, users: [{{user: other, password: {PASSWORD}}}], exports: [{{service: "$KV.>"}}] }}
      SYS {{ users: [{{user: sys, password: sys}}] }}
    }}
    system_account: SYS
    """


def is_permitted(reply):
    assert not isinstance(reply, Error) or reply.code == "NOPERM", reply
    return not isinstance(reply, Error)


def rights_of(client):
    commands = {"r": ("GET", "k"), "w": ("SET", "k", "v"), "o": ("FLUSHDB",)}
    return "".join(
        letter for letter, words in commands.items() if is_permitted(client.call(*words))
    )


def create_key(servers, words, account="A"):
    until_level(servers[0], 13)
    return key(servers[0], f"create {words} --account {account}")


def client_of(servers, created, at=0):
    log_in(servers[at], created).close()  # It waits until the server can check keys.
    return servers.client(at, user=created["access_key"], password=created["secret_key"])


def buckets_of(wire):
    return sorted(name.removeprefix("KV_") for name in ask(wire, "STREAM.NAMES")["streams"] or [])


@test(servers=(1,))
def a_user_has_the_rights_that_it_has_on_the_whole_bucket_through_NATS(context):
    with context.start(
        conf=accounts({name: own for name, (own, _) in USERS.items()}), redis=DATABASES
    ) as servers:
        with (
            servers.client(user="writer") as writer,
            servers.client(user="creator") as creator,
            servers.wire() as wire,
        ):
            assert writer.call("GET", "k") is None and not is_permitted(
                writer.call("SET", "k", "v")
            )
            assert buckets_of(wire) == []
            creator.ok("SET", "k", "v")
        for name, (_, rights) in USERS.items():
            with servers.client(user=name) as client:
                assert rights_of(client) == rights, name
        with servers.client(user="owner", db=1) as client:
            assert rights_of(client) == ""


@test(servers=(1,))
def a_MULTI_gives_no_more_rights(context):
    with context.start(redis=DATABASES) as servers, servers.client() as owner:
        owner.ok("SET", "k", "old")
        with client_of(servers, create_key(servers, "reader --kv cache:r")) as reader:
            _, queued, refusal, result = reader.pipeline(
                [["MULTI"], ["GET", "k"], ["SET", "k", "new"], ["EXEC"]]
            )
            assert (queued, refusal.code, result.code) == ("QUEUED", "NOPERM", "EXECABORT")
        assert owner.call("GET", "k") == b"old"


@test(servers=(1,))
def a_reload_changes_the_rights_of_an_open_connection(context):
    before, after = (accounts({"web": USERS[name][0]}) for name in ("free", "reader"))
    with (
        context.start(conf=before, redis=DATABASES) as servers,
        servers.client(user="web") as client,
    ):
        assert rights_of(client) == "rwo"
        for old, new, rights in (before, after, "r"), (after, before, "rwo"):
            servers[0].reload(more=servers[0].more.replace(old, new))
            until(lambda rights=rights: rights_of(client) == rights, rights)


@test(servers=(1,))
def a_key_without_databases_has_its_grants_on_the_configured_ones(context):
    grants = {
        "--kv cache:rw": "rw",
        "--kv cache:rwo": "rwo",
        "--kv cache:r": "r",
        "--kv cache:w": "",
    }
    grants |= {
        "--kv cache2:rwo --kv jobs:rwo --bucket cache:rwo --stream cache:rwo --pub cache.> --sub cache.>": ""
    }
    with context.start(redis=DATABASES) as servers:
        for number, (words, rights) in enumerate(grants.items()):
            with client_of(servers, create_key(servers, f"key{number} {words}")) as client:
                assert rights_of(client) == rights, words


@test()
def each_key_has_its_own_databases(context):
    with context.start(redis="databases: [cache, jobs, third]") as servers, servers.wire() as wire:
        shop, blog = (
            create_key(servers, "shop --redis shop-cache --redis a-queue"),
            create_key(servers, "blog --redis blog"),
        )
        assert shop["redis"] == ["shop-cache", "a-queue"] and not any(
            "exist" in line for line in shop["warnings"]
        )
        assert " --redis shop-cache --redis a-queue\n" in run_key(servers[0], "list").stdout
        with (
            client_of(servers, shop, 1) as of_shop,
            client_of(servers, blog, 2) as of_blog,
            servers.client() as of_user,
        ):
            clients = {b"shop": of_shop, b"blog": of_blog, b"user": of_user}
            for name, client in clients.items():
                assert client.pipeline([["GET", "k"], ["SET", "k", name]]) == [None, "OK"]
            assert [client.call("GET", "k") for client in clients.values()] == list(clients)
            assert buckets_of(wire) == ["blog", "cache", "shop-cache"]
            assert (
                of_blog.call("SELECT", 1)
                == of_shop.call("SELECT", 2)
                == Error("ERR DB index is out of range")
            )
            of_shop.ok("SELECT", 1)
            assert rights_of(of_shop) == "rwo" and "a-queue" in buckets_of(wire)
            of_shop.ok("FLUSHALL")
            of_shop.ok("SELECT", 0)
            assert [client.call("GET", "k") for client in clients.values()] == [
                None,
                b"blog",
                b"user",
            ]


@test(servers=(1,))
def a_key_has_its_databases_and_channels_through_NATS_too(context):
    with context.start() as servers:
        shop = create_key(servers, "shop --redis first --redis second")
        with client_of(servers, shop) as client, log_in(servers[0], shop) as wire:
            client.ok("SET", "k", "old")
            assert json.loads(wire.request("$KV.first.k", "new").data)["stream"] == "KV_first"
            assert client.call("GET", "k") == b"new"
            assert wire.api("STREAM.DELETE.KV_first")["success"]
            assert "lacks --kv redis0" in wire.api("STREAM.INFO.KV_redis0")["error"]["description"]
            wire.flush()
            for subject, is_own in (
                ("redis.first.news", True),
                ("redis.second.news", False),
                ("redis.redis0.news", False),
            ):
                wire.sub(subject)
                wire.pub(subject, "hello")
                seen = wire.flush()
                if is_own:
                    assert [op.data for op in seen if isinstance(op, Msg)] == [b"hello"]
                else:
                    assert len(seen) == 2 and all("Permissions Violation" in op for op in seen), (
                        seen
                    )


@test(servers=(1,))
def accounts_share_no_database_even_with_mappings_and_imports(context):
    more = 'mappings: {"$KV.cache.>": "$KV.jobs.>"}, imports: [{service: {account: B, subject: "$KV.shop.>"}}]'
    with (
        context.start(conf=accounts(more=more), redis=DATABASES) as servers,
        contextlib.ExitStack() as stack,
    ):
        clients = [servers.client(user="other"), servers.client(), servers.client(db=1)]
        clients += [
            client_of(servers, create_key(servers, f"shop{account} --redis shop", account))
            for account in "BA"
        ]
        for number, client in enumerate(clients):
            assert stack.enter_context(client).pipeline([["GET", "k"], ["SET", "k", number]]) == [
                None,
                "OK",
            ]
        clients[-1].ok("FLUSHALL")
        assert [client.call("GET", "k") for client in clients] == [b"0", b"1", b"2", b"3", None]


@test()
def an_update_and_a_revocation_reach_open_connections(context):
    with context.start(redis=DATABASES) as servers:
        shop = create_key(servers, "shop --redis first --redis second")

        def change(words):
            until(lambda: run_key(servers[0], words).returncode == 0, words)

        with client_of(servers, shop, 1) as zero, client_of(servers, shop, 2) as one:
            one.ok("SELECT", 1)
            zero.ok("SET", "name", "first")
            one.ok("SET", "name", "second")
            change("update shop --redis second --redis first")
            assert (zero.call("GET", "name"), one.call("GET", "name")) == (b"second", b"first")
            change("update shop --redis second")
            assert zero.call("GET", "name") == b"second" and isinstance(
                one.call("GET", "name"), Error
            )
            change("update shop --kv cache:r --kv second:rwo")
            assert (zero.call("GET", "name"), rights_of(zero), rights_of(one)) == (None, "r", "")
            change("revoke shop")
            zero.until_closed()
            one.until_closed()


@test(servers=(1,))
def a_MULTI_does_not_outlast_the_rights_with_which_it_was_queued(context):
    with context.start(redis=DATABASES) as servers, servers.client() as owner:
        owner.ok("SET", "k", "old")
        with client_of(servers, create_key(servers, "shop --kv cache:rw")) as client:
            assert client.pipeline([["MULTI"], ["SET", "k", "new"]]) == ["OK", "QUEUED"]
            key(servers[0], "update shop --kv cache:r")
            assert isinstance(client.call("EXEC"), Error)
        assert owner.call("GET", "k") == b"old"


@test(servers=(1,))
def a_bad_database_of_a_key_is_refused(context):
    refusals = {
        "--redis a --redis a": "is named twice",
        "--kv a:r --redis a": "both --kv and --redis",
    }
    refusals |= {
        f"--redis {name}": "is not a bucket name" for name in ("a:rw", "a.b", "*", ">", "a" * 253)
    }
    with context.start() as servers:
        for words, why in refusals.items():
            done = run_key(servers[0], f"create shop {words}")
            assert done.returncode == 2 and why in done.stderr, done
        assert key(servers[0], "list")["keys"] == []


@test()
def databases_of_a_key_need_level_13(context):
    servers = context.prepare(redis=None)
    for member in servers:
        member.args = member.args[: member.args.index("--addr")]
        pin(member, 12)
    with servers.cluster:
        until(lambda: all(member.health()[0] == 200 for member in servers), "healthy servers")
        until_level(servers[0], 12)
        key(servers[0], "create old --kv flags:r")
        for words in "create new --redis cache", "update old --redis cache":
            done = run_key(servers[0], words)
            assert done.returncode == 2 and "--redis needs cluster level 13" in done.stderr, done
        assert [(each["name"], each["kv"]) for each in key(servers[0], "list")["keys"]] == [
            ("old", ["flags:r"])
        ]


@test(servers=(1,))
def the_rest_of_a_pipeline_does_not_outlast_its_rights(context):
    conf = accounts() + 'max_pending: 8MB\nwrite_deadline: "10m"'
    with context.start(conf=conf, redis=DATABASES) as servers, servers.client() as owner:
        owner.ok("MSET", "k", "old", "large", b"v" * 500_000)
        with client_of(servers, create_key(servers, "shop --kv cache:rw")) as client:
            client.send_bytes(
                encode("GET", "large") * 200 + encode("SET", "k", "new") + encode("QUIT")
            )
            assert len(client.read()) == 500_000
            key(servers[0], "update shop --kv cache:r")
            client.until_closed()
        assert owner.call("GET", "k") == b"old"
