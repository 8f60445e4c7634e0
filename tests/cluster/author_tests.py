"""Audited streams store who wrote each message, and the log says who changed a stream."""

import base64
import re
from pathlib import Path

from lib.cluster.backups import back_up, cluster_with_bucket, logged
from lib.cluster.failover import IN_WEST, fail_over, until_copied
from lib.cluster.links import OlderLine, put_behind
from lib.cluster.messages import login
from lib.cluster.regions import SuperCluster
from lib.cluster.replicated import create, lead
from lib.cluster.rig import Cluster, ask, healthy_cluster, hold_port, store
from lib.cluster.stored_keys import key, until_level
from lib.cluster.stream_restores import restore
from lib.identity import Key, creds, enter
from lib.mqtt_wire import device, mqtt_block
from lib.server import Server, until
from lib.wire import Wire
from run import test

AUDIT = {"holdwater.audit": "true"}
FORGED = {"HW-Author": "boss"}
ACCOUNTS = """workers: 3
accounts {
  A { jetstream: enabled
      users: [{user: ann, password: p}, {user: bob, password: p}, {user: "(server)\\n", password: p}]
      exports: [{service: S.service}]
      imports: [{stream: {account: B, subject: S.stream}}] }
  B { users: [{user: other, password: p}]
      exports: [{stream: S.stream}]
      imports: [{service: {account: A, subject: S.service}}] }
}
no_auth_user: ann
"""


def add_stream(wire, name, **config):
    usual = {"name": name, "subjects": [f"{name}.>"], "metadata": AUDIT}
    return ask(wire, f"STREAM.CREATE.{name}", usual | config)["config"]


def headers_of(wire, subject, stream=None):
    body = {"last_by_subj": subject}
    message = ask(wire, f"STREAM.MSG.GET.{stream or subject.split('.')[0]}", body)["message"]
    return base64.b64decode(message.get("hdrs", "")).decode()


def author_of(wire, subject, stream=None):
    headers = headers_of(wire, subject, stream)
    (author,) = re.findall(r"(?i)[\r\n]\s*hw-author\s*: ([^\r]*)", headers)
    return author


def put(wire, subject, headers=FORGED):
    store(wire, subject, subject, headers)


def transact(wire, *subjects):
    ops = [{"stream": one[0], "subject": one, "headers": FORGED} for one in subjects]
    ask(wire, "HW.TXN", {"ops": ops})


def until_arrives(sender, reader, subject):
    """For a publish that gets no acknowledgement."""

    def has_arrived():
        sender.pub(subject, "x", headers=FORGED)
        answer = reader.api("STREAM.MSG.GET.S", {"last_by_subj": subject}, timeout=5)
        return isinstance(answer, dict) and "message" in answer

    until(has_arrived, subject)


@test(only_ours=True)
def every_kind_of_write_has_its_author_through_any_server(context):
    with Cluster(context.binary, jetstream=True, conf=ACCOUNTS + mqtt_block()) as cluster:
        cluster.until_healthy()
        features = {"allow_atomic": True, "allow_batched": True, "allow_msg_schedules": True}
        create(cluster, "S", metadata=AUDIT, allow_rollup_hdrs=True, **features)
        create(cluster, "C", metadata=AUDIT, allow_msg_counter=True)
        create(cluster, "T", metadata=AUDIT)
        create(cluster, "P")
        lead(cluster["n2"], "T")
        for member in cluster:
            n = member.name
            with login(member, "ann") as ann, login(member, "bob") as bob:
                put(ann, f"S.first.{n}")
                put(bob, f"S.put.{n}")
                transact(bob, f"S.txn.{n}", f"T.txn.{n}", f"P.txn.{n}")
                batch = FORGED | {"Nats-Batch-Id": n}
                ann.request(f"S.open.{n}", "x", batch | {"Nats-Batch-Sequence": 1})
                batch |= {"Nats-Batch-Sequence": 2, "Nats-Batch-Commit": 1}
                bob.request(f"S.batch.{n}", "x", batch)
                bob.pub(f"S.fast.{n}", "x", f"_INBOX.{n}.10.ok.1.2.$FI", FORGED)
                bob.request(f"C.sum.{n}", "", FORGED | {"Nats-Incr": "+1"})
                schedule = {"Nats-Schedule": "@at 2020-01-01T00:00:00Z"}
                schedule |= {"Nats-Schedule-Source": f"S.first.{n}"}
                put(bob, f"S.plan.{n}", schedule | {"Nats-Schedule-Target": f"S.fired.{n}"})
                will = (f"S/will/{n}", b"x", 0, False)
                sensor = device(member, n, user="bob", password="p", will=will)
                sensor.publish(f"S/mqtt/{n}", b"x", qos=2)
                sensor.drop()

                assert author_of(ann, f"S.first.{n}") == author_of(ann, f"S.open.{n}") == "ann"
                for way in "put", "txn", "batch", "fast", "fired", "mqtt", "will":
                    assert author_of(ann, f"S.{way}.{n}") == "bob", way
                assert author_of(ann, f"T.txn.{n}") == author_of(ann, f"C.sum.{n}") == "bob"
                bob.request(f"P.put.{n}", "x")
                assert headers_of(ann, f"P.put.{n}") == ""
                assert headers_of(ann, f"P.txn.{n}") == "NATS/1.0\r\nHW-Author: boss\r\n\r\n"

        cluster["n1"].kill()
        with login(cluster["n3"], "bob") as bob:
            put(bob, "S.later")
            assert (author_of(bob, "S.first.n1"), author_of(bob, "S.later")) == ("ann", "bob")


@test(only_ours=True)
def imports_leafnodes_and_copies_name_themselves(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, domain="hub")
    with hold_port() as held:
        port = held.getsockname()[1]
        cluster["n2"].more += f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n'
        remote = f'{{url: "nats://bob:p@127.0.0.1:{port}"}}'
        edge = f"server_name: edge\nleafnodes {{ remotes: [{remote}] }}"
        with cluster, Server(context.binary, edge, jetstream=False) as leaf:
            cluster.until_healthy()
            ann, other = login(cluster["n3"], "ann"), login(cluster["n3"], "other")
            add_stream(ann, "P", metadata={}, republish={"src": "P.>", "dest": "S.again.>"})
            create(cluster, "S", metadata=AUDIT, sources=[{"name": "P"}])
            add_stream(ann, "KV_b", subjects=["$KV.b.>"])
            put(other, "S.service")
            until_arrives(other, ann, "S.stream")
            assert author_of(ann, "S.service") == author_of(ann, "S.stream") == "(account B)"
            put(Wire(leaf.port), "S.leaf")
            assert author_of(ann, "S.leaf") == "(leafnode edge)"
            put(ann, "$JS.hub.API.$KV.b.k")
            assert author_of(ann, "$KV.b.k", "KV_b") == "ann"
            ann.request("P.y", "x", FORGED)
            assert author_of(ann, "P.y", "S") == author_of(ann, "S.again.y") == "(stream P)"

            add_stream(ann, "M", subjects=[], mirror={"name": "KV_b"})
            assert author_of(ann, "$KV.b.k", "M") == "ann"
            config = {"name": "N", "mirror": {"name": "P"}, "metadata": AUDIT}
            ask(ann, "STREAM.CREATE.N", config, lambda answer: "origin first" in str(answer))


@test(only_ours=True)
def a_single_server_keeps_the_setting_and_never_stores_a_token(context):
    with Server(context.binary, 'authorization { token: "hush" }') as server:
        with Wire(server.port, {"auth_token": "hush"}) as wire:
            add_stream(wire, "S")
            plain = {"name": "S", "subjects": ["S.>"]}
            for verb in "CREATE", "UPDATE":
                assert AUDIT.items() <= ask(wire, f"STREAM.{verb}.S", plain)["config"]["metadata"].items()
            assert "stream updated" not in server.log_text()
        server.kill()
        server.start()
        with Wire(server.port, {"auth_token": "hush"}) as wire:
            put(wire, "S.put")
            transact(wire, "S.txn")
            assert author_of(wire, "S.put") == author_of(wire, "S.txn") == "(token)"
            wire.pub("S.ask", "x", "S.answer")
            assert author_of(wire, "S.answer") == "(server)"
            refused = wire.api("STREAM.UPDATE.S", plain | {"metadata": {"holdwater.audit": "on"}})
            assert "true or false" in refused["error"]["description"]
            ask(wire, "STREAM.UPDATE.S", plain | {"metadata": {"holdwater.audit": "false"}})
            wire.request("S.put", "x")
            assert headers_of(wire, "S.put") == ""
        until(lambda: "changed=holdwater.audit" in server.log_text(), server.log_text)
        assert "hush" not in server.log_text()


@test(only_ours=True)
def a_bearer_token_and_a_nameless_leafnode_go_by_public_keys(context):
    operator, account, system, user = (Key(kind) for kind in "OAAU")
    token = account.user(user, bearer_token=True)
    conf = f"""operator: "{operator.operator()}", system_account: {system.public}, resolver: MEMORY
        resolver_preload {{ {system.public}: "{operator.account(system)}"
            {account.public}: "{operator.account(account, limits={"disk_storage": -1})}" }}
        leafnodes {{ listen: "127.0.0.1:-1" }}"""
    with Server(context.binary, conf, monitor=True) as hub, enter(hub.port, token=token) as wire:
        add_stream(wire, "S")
        put(wire, "S.bearer")
        assert author_of(wire, "S.bearer") == user.public
        path, port = Path(hub.dir, "user.creds"), hub.get("/varz")["leaf"]["port"]
        path.write_text(creds(token, user))
        edge = f'leafnodes {{ remotes: [{{url: "nats://127.0.0.1:{port}", credentials: "{path}"}}] }}'
        with Server(context.binary, edge, jetstream=False) as leaf, Wire(leaf.port) as there:
            put(there, "S.leaf")
            assert author_of(wire, "S.leaf") == f"(leafnode {there.info['server_id']})"


@test(only_ours=True)
def a_cluster_below_level_11_refuses_the_setting(context):
    with healthy_cluster(context.binary, room="max_cluster_level: 10") as cluster:
        config, why = {"name": "S", "metadata": AUDIT}, "holdwater.audit needs cluster level 11"
        ask(cluster["n2"].wire(), "STREAM.CREATE.S", config, lambda answer: why in str(answer))


@test(only_ours=True)
def the_author_behind_an_older_server_is_unknown(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS)
    with OlderLine(["authors"]) as line, hold_port() as closed:
        put_behind(line, older := cluster["n3"], closed)
        with cluster, login(older, "bob") as bob:
            cluster.until_healthy()
            create(cluster, "S", metadata=AUDIT)
            put(bob, "S.x")
            assert author_of(bob, "S.x") == "(unknown)"


@test(only_ours=True)
def authors_pass_gateways_and_outlast_a_failover(context):
    with SuperCluster(context, {"east": 2, "west": 2}, jetstream=True) as regions:
        west = regions["west"][0]
        with regions["east"][0].wire() as east, west.wire() as wire:
            add_stream(east, "S", num_replicas=2, metadata=AUDIT | IN_WEST)
            put(wire, "S.far")
            transact(wire, "S.txn")
            until_copied(east, "S", "west")
            fail_over(west, "east", "west")
            put(wire, "S.near")
            assert {author_of(wire, f"S.{way}") for way in ("far", "txn", "near")} == {"a"}


@test(only_ours=True)
def a_logged_update_is_undone_from_a_backup_with_its_authors(context):
    with cluster_with_bucket(context) as (cluster, wire, words):
        config = ask(wire, "STREAM.INFO.KV_b")["config"]
        ask(wire, "STREAM.UPDATE.KV_b", config | {"metadata": AUDIT})
        put(wire, "$KV.b.lost")
        put(wire, "$KV.b.kept")
        back_up(context, cluster["n1"])
        ask(wire, "STREAM.UPDATE.KV_b", config | {"max_msgs": 1})
        line = until(lambda: logged(cluster, "changed=max_msgs"))[0]
        for member in cluster:
            back_up(context, member)
        at = re.search(r"restore_at=(\S+)", line)[1]
        restore(context, cluster["n1"], *words, "--at", at, "--as", "old")
        put(wire, "$KV.old.new")
        assert {author_of(wire, f"$KV.old.{one}", "KV_old") for one in ("lost", "new")} == {"a"}


@test(only_ours=True)
def changes_are_logged_with_login_and_address_through_any_server(context):
    with Cluster(context.binary, jetstream=True, conf=ACCOUNTS) as cluster:
        cluster.until_healthy()
        for member in cluster:
            name = member.name
            with login(member, "(server)\n") as odd, login(member, "bob") as bob:
                config = add_stream(bob, name, metadata={})
                for wire, token in (bob, "a"), (odd, "b"):
                    put(wire, f"{name}.{token}")
                    ask(wire, f"STREAM.PURGE.{name}", {"filter": f"{name}.{token}"})
                ask(odd, f"STREAM.UPDATE.{name}", config | {"max_bytes": 999})
                ask(odd, f"STREAM.UPDATE.{name}", config | {"num_replicas": 3})
                ask(odd, f"STREAM.DELETE.{name}")
            who = re.escape('user="%28server)%0A" host="127.0.0.1" client="test"')
            for event, rest in (
                ("purged", f' filter="{name}.b" messages=1'),
                ("updated", " changed=max_bytes"),
                ("updated", " changed=max_bytes,num_replicas"),
                ("deleted", ""),
            ):
                line = rf"stream {event} account=A stream={name} restore_at=\S+ {who}{rest}$"
                until(lambda line=line: any(re.search(line, one) for one in logged(cluster, "")), line)


@test(only_ours=True)
def removals_that_leave_no_author_are_logged_in_audited_streams(context):
    with Cluster(context.binary, jetstream=True, conf=ACCOUNTS) as cluster:
        cluster.until_healthy()
        wanted = []
        for member, more in zip(cluster, ({"num_replicas": 3}, {"storage": "memory"}, {"metadata": {}}), strict=True):
            name = member.name
            with login(member, "bob") as bob:
                add_stream(bob, name, **more)
                add_stream(bob, f"OBJ_{name}", subjects=[f"$O.{name}.>"], **more)
                put(bob, f"{name}.a")
                assert "error" in bob.api(f"STREAM.MSG.DELETE.{name}", {"seq": 9})
                ask(bob, f"STREAM.MSG.DELETE.{name}", {"seq": 1})
                for consumer, config in (("watcher", {"inactive_threshold": 3600 * 10**9}), ("worker", {"durable_name": "worker"})):
                    ask(bob, f"CONSUMER.CREATE.{name}.{consumer}", {"stream_name": name, "config": config})
                    ask(bob, f"CONSUMER.DELETE.{name}.{consumer}")
                for subject in (f"$O.{name}.C.n", f"$O.{name}.M.aw=="):
                    store(bob, subject, subject)
                    ask(bob, f"STREAM.PURGE.OBJ_{name}", {"filter": subject})
            if "metadata" not in more:
                wanted += [("message deleted", name, "seq=1"), ("consumer deleted", name, 'consumer="worker"'),
                           ("stream purged", f"OBJ_{name}", f'filter="$O.{name}.M.aw==" messages=1')]
        line = r'(\w+ (?:deleted|purged)) account=A stream=(\w+) restore_at=20\S+ user="bob" host="127.0.0.1" client="test" (.*)'
        assert sorted(found for member in cluster for found in re.findall(line, member.log_text())) == sorted(wanted)


@test(only_ours=True)
def each_change_of_a_key_is_logged_with_login_and_address(context):
    changes = {
        "created": "create {} --kv b:r",
        "updated": "update {} --kv b:rw",
        "rotated": "rotate {} --keep 1h",
        "revoked": "revoke {}",
    }
    with healthy_cluster(context.binary) as cluster:
        for member in cluster:
            until_level(member, 11)
            for event, words in changes.items():
                key(member, words.format(member.name))
                line = rf'key {event} name={member.name} .*restore_at=\S+ user="sys" host="127.0.0.1"'
                until(lambda line=line: any(re.search(line, one) for one in logged(cluster, "")), line)
