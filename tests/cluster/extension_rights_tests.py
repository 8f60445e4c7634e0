"""An extension grants no more than the standard API, by whichever way its request comes."""

import contextlib
import json

from lib.cluster.levels import mixed_cluster
from lib.cluster.rig import ask, hold_port
from lib.server import Server, until
from lib.wire import Wire
from run import Skip, test

PEEK = {"Nats-Expected-Last-Subject-Sequence": "999", "HW-Want-Current": "value"}
ALL = {"keys", "object", "as_of", "current", "reset", "touch", "txn"}
WRITES = {"touch", "txn"}


def users(api):
    """Their publish permissions, and the extensions that those leave them."""
    keys = "$KV.s.>" if api == "$JS.API" else f"{api}.$KV.s.>"
    consumers = [f"{api}.CONSUMER.CREATE.>", f"{api}.CONSUMER.DURABLE.>"]
    by_sequence = [f"{api}.STREAM.*.*.KV_s", f"{api}.STREAM.*.*.OBJ_f", *consumers]
    reads = [*by_sequence, f"{api}.DIRECT.>"]
    return {
        "free": ({"deny": ["other"]}, ALL),
        "closed": ({"deny": [keys, *reads]}, set()),
        "writer": ({"deny": reads}, WRITES),
        "reader": ({"deny": [keys]}, ALL - WRITES - {"current"}),
        "named": ({"allow": [f"{api}.HW.>"], "deny": reads}, {"keys", "object"}),
        "direct": ({"deny": by_sequence}, WRITES | {"keys", "as_of"}),  # OBJ_f has no direct gets
        "latest": ({"deny": [*by_sequence, f"{api}.DIRECT.GET.*"]}, WRITES | {"keys"}),
        "one_key": (
            {"allow": [f"{api}.DIRECT.GET.KV_s.$KV.s.k", f"{api}.CONSUMER.RESET.>"]},
            set(),
        ),
    }


def logins(api):
    rows = [
        {"user": name, "password": "p", "permissions": {"publish": rules}}
        for name, (rules, _) in users(api).items()
    ]
    return ", ".join(map(json.dumps, rows))


def fill(wire, replicas=1):
    bucket = {"subjects": ["$KV.s.>"], "allow_direct": True, "allow_msg_ttl": True}
    for name, config in (("KV_s", bucket), ("OBJ_f", {"subjects": ["$O.f.>"]})):
        ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas} | config)
    for subject, data in (
        ("$KV.s.k", "secret"),
        ("$O.f.C.N", "secret"),
        ("$O.f.M.eA==", '{"nuid":"N","size":6,"chunks":1}'),
    ):
        assert b"error" not in wire.request(subject, data).data
    config = {"durable_name": "C", "deliver_policy": "new", "ack_policy": "explicit"}
    ask(wire, "CONSUMER.CREATE.KV_s.C", {"stream_name": "KV_s", "config": config})


def answer_to(wire, *request):
    """A request that meets a change of leader may get none, and is sent again."""

    def attempt():
        wire.pub(*request)
        return wire.take(lambda op: not isinstance(op, str) or op.startswith("-ERR"), timeout=10)

    return until(attempt, request)


def granted(port, user, api):
    """The extensions that work for the user. Each of the others has to be refused."""
    key = "$KV.s.k" if api == "$JS.API" else f"{api}.$KV.s.k"
    tries = {
        "keys": (f"{api}.HW.KEYS.KV_s", {"values": True}, None, b'"keys"'),
        "object": (f"{api}.HW.OBJECT.GET.f", {"name": "x"}, None, b"secret"),
        "as_of": (f"{api}.DIRECT.GET.KV_s.$KV.s.k", {}, {"HW-As-Of-Seq": "1"}, b"secret"),
        "current": (key, {}, PEEK, b'"current"'),
        "reset": (
            f"{api}.CONSUMER.RESET.KV_s.C",
            {"seq": 1, "hw_force": True},
            None,
            b'"reset_seq":1',
        ),
        "touch": (f"{api}.HW.TOUCH.KV_s", {"subject": "$KV.s.k", "ttl": "1h"}, None, b'"success"'),
        "txn": (
            f"{api}.HW.TXN",
            {"ops": [{"bucket": "s", "key": "t", "text": "x"}]},
            None,
            b'"results"',
        ),
    }
    found = set()
    for name, (subject, body, headers, proof) in tries.items():
        with Wire(port, {"user": user, "pass": "p"}) as wire:
            answer = answer_to(wire, subject, json.dumps(body), wire.new_inbox() + name + user, headers)
            if proof in getattr(answer, "data", b""):
                found.add(name)
            else:
                assert any(
                    sign in str(answer) for sign in ("Violation", "403", "10071", "10036")
                ), (user, name, answer)
    return found


def check_users(port, api, available=ALL):
    got = {user: granted(port, user, api) for user in users(api)}
    assert got == {user: wanted & available for user, (_, wanted) in users(api).items()}, got


def owned(rest="", more=""):
    return f"accounts {{ A {{ jetstream: enabled, users: [{{user: a, password: p}}, {rest}]\n{more} }}\n"


def owner(server):
    return Wire(server.port, {"user": "a", "pass": "p"})


@test(only_ours=True)
def extensions_follow_the_standard_permissions(context):
    for api in ("$JS.API", "$JS.d.API"):
        with (
            Server(context.binary, owned(logins(api)) + "}", jetstream="domain: d\n") as server,
            owner(server) as wire,
        ):
            fill(wire)
            check_users(server.port, api)


@test(only_ours=True)
def a_publisher_neither_removes_messages_nor_probes_subscriptions(context):
    rules = '{publish: {deny: ["$JS.API.STREAM.>", hidden]}, subscribe: "_INBOX.>"}'
    with (
        Server(
            context.binary, owned(f"{{user: u, password: p, permissions: {rules}}}") + "}"
        ) as server,
        owner(server) as wire,
        Wire(server.port, {"user": "u", "pass": "p"}) as user,
    ):
        fill(wire)
        ask(wire, "STREAM.CREATE.LOG", {"name": "LOG", "allow_msg_ttl": True})
        user.request("LOG", "kept")
        assert (
            user.api("HW.TOUCH.LOG", {"subject": "LOG", "ttl": "1s"})["error"]["err_code"] == 19120
        )
        assert (
            b"no permission"
            in user.request("$KV.s.l", "", {"HW-Lease": "1h", "HW-Lease-Bind": "hidden"}).data
        )
        user.sub("_INBOX.mine")
        assert (
            b"error"
            not in user.request(
                "$KV.s.l", "", {"HW-Lease": "1h", "HW-Lease-Bind": "_INBOX.mine"}
            ).data
        )
        assert (
            user.api("HW.TOUCH.KV_s", {"subject": "$KV.s.l", "bind": "hidden"})["error"]["err_code"]
            == 19120
        )
        head = "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 999\r\n"
        for end in (
            "HW-Want-Current: value",
            "HW-Want-Current: \r\nHW-Want-Current: value\r\n\r\n",
        ):
            assert b'"current"' not in user.request("$KV.s.k", "", head + end).data


@test(only_ours=True)
def extensions_follow_the_permissions_through_an_import(context):
    def importer(name, users, *pairs):
        imports = [
            {"service": {"account": "A", "subject": subject}, "to": to} for subject, to in pairs
        ]
        return f"{name} {{ users: [{users}], imports: {json.dumps(imports)} }}\n"

    conf = owned(more='exports: [{service: "$JS.API.>"}, {service: "$KV.>"}]')
    verbs = [
        (f"$JS.API.{verb}.>", f"X.{verb}.>") for verb in ("STREAM", "CONSUMER", "DIRECT", "HW")
    ]
    conf += importer("B", logins("X"), *verbs, ("$KV.>", "X.$KV.>"))
    conf += importer(
        "C",
        "{user: c, password: p}",
        ("$JS.API.HW.KEYS.KV_s", "keys"),
        ("$JS.API.*.*.*.f", "X.*.*.*.f"),
    )
    with Server(context.binary, conf + "}") as server, owner(server) as wire:
        fill(wire)
        check_users(server.port, "X")
        with Wire(server.port, {"user": "c", "pass": "p"}) as user:
            assert b'"keys"' in user.request("keys", "{}").data
            assert "403" in user.request("X.HW.OBJECT.GET.f", '{"name":"x"}').headers


@test(only_ours=True)
def extensions_follow_the_permissions_on_each_member(context):
    with mixed_cluster(context.binary, 3, 1) as cluster:
        for member in cluster:
            member.reload(more=member.more.replace("{user: a,", logins("$JS.API") + ", {user: a,"))
        with cluster["j1"].wire() as wire:
            fill(wire, 3)
        for member in cluster:
            check_users(member.port, "$JS.API")


@contextlib.contextmanager
def linked(context, binary, *, keeper_dials, option="", link=""):
    """Yields the port of a server without JetStream, whose leafnode link leads to the buckets."""
    with hold_port() as held:
        address = f"127.0.0.1:{held.getsockname()[1]}"
        listens = 'leafnodes { listen: "' + address + '"\n%s }\n'
        dials = 'leafnodes { remotes: [{url: "nats://link:p@' + address + '", account: A\n%s }] }\n'
        user = f"{{user: link, password: p\n{link} }}"
        near = owned(f"{user}, {logins('$JS.d.API')}").replace("jetstream: enabled,", "") + "}\n"
        keeper = Server(
            context.binary,
            owned(user) + "}\n" + (dials if keeper_dials else listens) % option,
            jetstream="domain: d\n",
        )
        other = Server(binary, near + (listens if keeper_dials else dials) % "", jetstream=False)
        first, second = (other, keeper) if keeper_dials else (keeper, other)
        with first, second, owner(keeper) as wire, owner(other) as probe:
            fill(wire)
            until(lambda: (answer := probe.request("$JS.d.API.INFO", timeout=1)) and answer.data)
            yield other.port


@test(only_ours=True)
def extensions_follow_the_permissions_across_a_leafnode_link(context):
    for keeper_dials in (False, True):
        with linked(context, context.binary, keeper_dials=keeper_dials) as port:
            check_users(port, "$JS.d.API")


@test(only_ours=True)
def clients_of_a_linked_nats_server_get_extensions_only_by_configuration(context):
    if "genuine" not in context.binaries:
        raise Skip("needs --genuine")
    named = 'permissions: {publish: [">", "$JS.d.API.HW.KEYS.*", "$JS.d.API.HW.TXN"]}'
    for wanted, options in (
        (set(), {"keeper_dials": False}),
        (set(), {"keeper_dials": True}),
        (ALL, {"keeper_dials": False, "option": "allow_extensions: true"}),
        (ALL, {"keeper_dials": True, "option": "allow_extensions: true"}),
        ({"keys", "txn"}, {"keeper_dials": False, "link": named}),
    ):
        with linked(context, context.binaries["genuine"], **options) as port:
            assert granted(port, "free", "$JS.d.API") == wanted, options
