"""What the grants of a stored key permit on the client port, through each of three servers."""

import base64
import contextlib
import json
from dataclasses import dataclass

from read_replica_tests import IN_WEST, until_current, until_cut_off
from regions import SuperCluster
from rig import ask, healthy_cluster, store
from run import test
from server import until
from stored_keys import key, log_in, until_level
from wire import Msg

# Each key has the rights of those before it.
KEYS = {
    "stranger": "--kv flags2:rwo --bucket flags:rwo --stream ORDER:rwo --pub misc.> --sub misc.>",
    "reader": "--kv flags:r --kv new:r --bucket photos:ra --stream ORDERS:r --stream JOBS:r --pub orders.a",
    "writer": "--kv flags:rw --kv new:rw --bucket photos:rw --stream ORDERS:rw --stream JOBS:rw --pub orders.a --pub orders.b",
    "owner": "--kv flags:rwo --kv new:rwo --bucket photos:rwo --stream ORDERS:rwo --stream JOBS:rwo --stream NEW:rwo --pub orders.*",
}
READER, WRITER, OWNER, NOBODY = 1, 2, 3, 4
API, MARK = "$JS.API.", "marked"
NO_GRANT, NO_KEY = "no grant allows", "which no key can have"


def config(name, subject, **more):
    return {"name": name, "subjects": [subject], "num_replicas": 3, "allow_direct": True} | more


BUCKET = {"allow_rollup_hdrs": True, "allow_msg_ttl": True, "max_msgs_per_subject": 9}
FLAGS, NEW = config("KV_flags", "$KV.flags.>", **BUCKET), config("KV_new", "$KV.new.>")
STREAMS = [FLAGS, config("KV_vault", "$KV.vault.>", **BUCKET), config("OBJ_photos", "$O.photos.>", **BUCKET),
           config("ORDERS", "orders.>", allow_msg_schedules=True, **BUCKET), config("JOBS", "jobs", retention="workqueue")]


@dataclass
class Row:
    first: int  # of the keys that may do it
    lack: str  # what the log says of the key before that one
    subject: str
    body: object = ""
    headers: object = None
    reply: str = ""
    reads: bool = False  # its answer has MARK. Any other row changes the data

    def send(self, wire):
        reply = self.reply or wire.new_inbox()
        wire.pub(self.subject, self.body if isinstance(self.body, str) else json.dumps(self.body), reply, self.headers)


def consumer(stream, name, **more):
    return f"{API}CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * 10**9} | more}


def txn(*ops):
    return API + "HW.TXN", {"ops": ops}


def table(ack):
    get, put = f"{API}DIRECT.GET.KV_flags.$KV.flags.{MARK}", {"bucket": "flags", "key": "t", "text": "x"}
    orders, later = {"Nats-Expected-Stream": "ORDERS"}, {"Nats-Schedule": "@at 2100-01-01T00:00:00Z"}
    copies = ({"sources": [{"name": "KV_vault"}]}, {"mirror": {"name": "KV_vault"}, "subjects": []},
              {"republish": {"src": ">", "dest": "$KV.vault.>"}}, {"subject_transform": {"src": ">", "dest": "$KV.vault.>"}})
    return [
        Row(READER, "--kv flags:r", get, reads=True),
        Row(READER, "--kv flags:r", get.replace("$JS.", "$JS.hub."), reads=True),
        Row(READER, "--kv flags:r", get, headers={"HW-As-Of-Seq": 1}, reads=True),
        Row(READER, "--kv flags:r", API + "HW.KEYS.KV_flags", reads=True),
        Row(READER, "--kv flags:r", API + "STREAM.INFO.KV_flags", {"subjects_filter": ">"}, reads=True),
        Row(READER, "--stream ORDERS:r", API + "STREAM.MSG.GET.ORDERS", {"seq": 1}, reads=True),
        Row(READER, "--bucket photos:r", API + "HW.OBJECT.GET.photos", {"name": "cat"}, reads=True),
        Row(NOBODY, "--kv vault:r", API + "DIRECT.GET.KV_vault", {"seq": 1}),
        Row(NOBODY, "--kv vault:r", API + "HW.KEYS.KV_vault"),
        Row(NOBODY, NO_KEY, get.replace("$JS.", "$JS.other.")),
        # Where answers go.
        *(Row(NOBODY, NO_GRANT, get, reply=reply) for reply in ("$KV.vault.k", "jobs", "orders.a", ack, API + "STREAM.PURGE.JOBS")),
        *(Row(NOBODY, lack, "orders.a", reply=reply) for reply, lack in (("$KV.vault.k", NO_KEY), ("jobs", "--pub jobs"), ("orders.b", "--sub orders.b"))),
        Row(NOBODY, "--pub _INBOX_other", get, reply="_INBOX_other.x"),
        Row(NOBODY, NO_GRANT, *consumer("KV_flags", "push", deliver_subject="$KV.vault.k")),
        Row(NOBODY, NO_GRANT, *consumer("KV_flags", "push", deliver_subject="_INBOX.x", DELIVER_SUBJECT="jobs")),
        Row(NOBODY, NO_GRANT, get, headers={"Nats-Trace-Dest": "orders.a"}),
        Row(NOBODY, NO_KEY, API + "STREAM.SNAPSHOT.KV_flags", {"deliver_subject": "jobs"}),
        # Consumers.
        Row(READER, "--stream ORDERS:r", *consumer("ORDERS", "own", description="large" * 500, metadata={"a": "b" * 3000})),
        Row(READER, "--stream ORDERS:r", API + "CONSUMER.MSG.NEXT.ORDERS.own", reads=True),
        Row(READER, "--stream ORDERS:r", ack.replace("theirs", "own")),
        Row(READER, "--stream ORDERS:r", API + "CONSUMER.DELETE.ORDERS.own"),
        Row(NOBODY, NO_GRANT, *consumer("JOBS", "copy", sourcing=True)),
        Row(NOBODY, NO_GRANT, ack, headers={"HW-Only-Owner": ""}),
        Row(WRITER, "--stream JOBS:rw", *consumer("JOBS", "worker")),
        Row(WRITER, "--stream ORDERS:rw", ack),
        Row(WRITER, "--stream ORDERS:rw", API + "CONSUMER.MSG.NEXT.ORDERS.theirs"),
        Row(WRITER, "--stream ORDERS:rw", *consumer("ORDERS", "theirs", description="changed")),
        Row(WRITER, "--stream ORDERS:rw", API + "CONSUMER.RESET.ORDERS.theirs", {"seq": 1, "hw_force": True}),
        Row(WRITER, "--stream ORDERS:rw", API + "CONSUMER.PAUSE.ORDERS.theirs", {"pause_until": "2100-01-01T00:00:00Z"}),
        Row(WRITER, "--stream ORDERS:rw", API + "CONSUMER.DELETE.ORDERS.theirs"),
        *(Row(NOBODY, NO_KEY, API + verb) for verb in ("CONSUMER.LEADER.STEPDOWN.JOBS.worker", "STREAM.LEADER.STEPDOWN.JOBS", "HW.S3KEY.LIST")),
        *(row for name in ("n1", "n2", "n3") for row in (
            Row(OWNER, "--kv flags:rwo", *watcher(name, description="changed")), Row(OWNER, "--kv flags:rwo", f"{API}CONSUMER.DELETE.KV_flags.{name}"))),
        # Writes.
        Row(READER, "--pub orders.a", "orders.a"),
        Row(WRITER, "--kv flags:rw", "$KV.flags.k"),
        Row(NOBODY, "--kv flags3:rw", "$KV.flags3.k"),
        Row(WRITER, "--kv flags:rw", "$JS.hub.API.$KV.flags.k"),
        Row(WRITER, "--bucket photos:rw", "$O.photos.C.x"),
        Row(WRITER, "--kv flags:rw", API + "HW.TOUCH.KV_flags", {"subject": "$KV.flags.k", "ttl": "1h"}),
        Row(WRITER, "--kv flags:rw", f"$KV.flags.{MARK}", headers={"Nats-Expected-Last-Subject-Sequence": 0, "HW-Want-Current": "value"}, reads=True),
        Row(WRITER, "--kv flags:rw", *txn(put)),
        Row(NOBODY, "--kv vault:rw", *txn(put, put | {"bucket": "vault"})),
        Row(NOBODY, "--kv vault:r", *txn(put, {"stream": "KV_vault", "subject": "orders.a", "op": "check", "expected_seq": 0})),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers=orders | later | {"Nats-Schedule-Target": "orders.b"}),
        Row(NOBODY, "--pub orders.c.d", "orders.a", headers=orders | later | {"Nats-Schedule-Target": "orders.c.d"}),
        Row(NOBODY, NO_GRANT, "orders.a", headers={"Nats-Stream-Source": "KV_vault 99"}),
        Row(NOBODY, "--sub jobs", "$KV.flags.lease", headers={"HW-Lease": "1h", "HW-Lease-Bind": "jobs"}),
        # Removals.
        *(Row(NOBODY, NO_GRANT, subject, headers=headers) for subject in ("$KV.flags.>", "$JS.hub.API.$KV.flags.*", "$O.photos.M.*")
          for headers in ({"Nats-Rollup": "sub"}, None)),
        Row(NOBODY, NO_GRANT, "orders.*", headers=orders | later | {"Nats-Schedule-Target": "orders.b"}),
        Row(NOBODY, NO_GRANT, "orders.a", reply="orders.*"),
        Row(NOBODY, NO_GRANT, "orders.a", headers={"Nats-Rollup": "all"}),
        Row(NOBODY, NO_GRANT, "$KV.flags.k", headers="NATS/1.0\r\nNats-Rollup: all"),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers=orders | {"Nats-Rollup": "sub"}),
        Row(WRITER, "--stream ORDERS:rw", API + "STREAM.MSG.DELETE.ORDERS", {"seq": 2, "no_erase": True}),
        Row(WRITER, "--kv flags:rw", API + "STREAM.PURGE.KV_flags", {"filter": "$KV.flags.t"}),
        Row(WRITER, "--bucket photos:rw", API + "STREAM.PURGE.OBJ_photos", {"filter": "$O.photos.C.x"}),
        Row(OWNER, "--kv flags:rwo", "$KV.flags.k", headers={"Nats-Rollup": "all"}),
        Row(OWNER, "--kv flags:rwo", *txn(put | {"headers": {"Nats-Rollup": "all"}})),
        Row(OWNER, "--kv flags:rwo", API + "STREAM.PURGE.KV_flags", {"filter": "$KV.flags.*"}),
        Row(OWNER, "--stream ORDERS:rwo", API + "STREAM.PURGE.ORDERS"),
        # Configs.
        *(Row(NOBODY, NO_GRANT, API + "STREAM.CREATE.KV_new", NEW | more) for more in copies),
        *(Row(NOBODY, NO_GRANT, API + "STREAM.UPDATE.KV_flags", FLAGS | more) for more in copies),
        *(Row(NOBODY, f"--sub {subject}", API + "STREAM.CREATE.NEW", config("NEW", subject)) for subject in ("_INBOX.>", "$KV.next.>", "events.>")),
        Row(NOBODY, NO_KEY, API + "STREAM.RESTORE.KV_new", {"config": NEW, "state": {}}),
        Row(OWNER, "--kv new:rwo", API + "STREAM.CREATE.KV_new", NEW | {"metadata": {"_holdwater.dedup": "off"}}),
        Row(OWNER, "--kv new:rwo", API + "STREAM.DELETE.KV_new"),
        Row(WRITER, "--kv new:rw", API + "STREAM.CREATE.KV_new", NEW),
        Row(OWNER, "--kv flags:rwo", API + "STREAM.UPDATE.KV_flags", FLAGS | {"metadata": {"holdwater.audit": "false"}}),
        Row(OWNER, "--kv flags:rwo", API + "STREAM.UPDATE.KV_flags", FLAGS | {"max_msgs": 1}),
    ]


def watcher(name, **more):
    """A follower hosts such a consumer."""
    settings = {"ack_policy": "none", "mem_storage": True, "num_replicas": 1, "inactive_threshold": 3600 * 10**9}
    return f"{API}CONSUMER.CREATE.KV_flags.{name}", {"stream_name": "KV_flags", "config": settings | more}


def create_consumer(wire, request):
    return ask(wire, request[0].removeprefix(API), request[1])


@contextlib.contextmanager
def filled_cluster(context):
    with healthy_cluster(context.binary, domain="hub", room="max_file: 1GB, keys_without_quorum: true") as cluster, cluster["n1"].wire() as admin:
        until_level(cluster["n1"], 11)
        for stream in STREAMS:
            ask(admin, "STREAM.CREATE." + stream["name"], stream)
        for subject in (f"$KV.flags.{MARK}", f"$KV.vault.{MARK}", "$O.photos.C.n", "orders.c.d", "jobs"):
            store(admin, subject, MARK)
        store(admin, "orders.c.d", "second")
        store(admin, "$O.photos.M.Y2F0", json.dumps({"name": "cat", "bucket": "photos", "nuid": "n", "size": len(MARK), "chunks": 1}))
        yield cluster, admin


def all_data(admin):
    data = []
    for name in ask(admin, "STREAM.NAMES")["streams"]:
        info = ask(admin, f"STREAM.INFO.{name}", {"hw_chunks": True})
        data.append((info["config"], info["state"], info.get("hw_touched")))
        for each in ask(admin, f"CONSUMER.NAMES.{name}")["consumers"]:
            info = ask(admin, f"CONSUMER.INFO.{name}.{each}")
            data.append((info["config"], info["created"], info["delivered"]["stream_seq"], info["num_ack_pending"]))
    return data


def is_message(op):
    return isinstance(op, Msg)


def has_mark(op):
    return is_message(op) and b"19120" not in op.data and (MARK.encode() in op.data or base64.b64encode(MARK.encode()) in op.data)


def refusals(cluster, name):
    return [[line for line in member.log_text().splitlines() if "Violation" in line and f"key {name}" in line] for member in cluster]


def assert_refused(cluster, name, wires, row, lack):
    before = refusals(cluster, name)

    def logged():
        return [line for old, new in zip(before, refusals(cluster, name), strict=True) for line in new[len(old):]]

    for wire in wires:
        row.send(wire)
    seen = [op for wire in wires for op in wire.flush()]
    until(lambda: len(logged()) == len(wires), lambda: (name, row, logged(), seen))
    assert all(lack in line for line in logged()), (name, row, logged())
    assert not any(map(has_mark, seen + [op for wire in wires for op in wire.flush()])), (name, row)


@test(only_ours=True)
def grants_against_operations(context):
    with filled_cluster(context) as (cluster, admin), contextlib.ExitStack() as stack:
        keys = [key(cluster["n2"], f"create {name} {grants}") for name, grants in KEYS.items()]
        wires = [[stack.enter_context(log_in(member, created)) for member in cluster] for created in keys]
        for member in cluster:
            create_consumer(stack.enter_context(member.wire()), watcher(member.name))
        create_consumer(admin, consumer("ORDERS", "theirs"))
        admin.pub(API + "CONSUMER.MSG.NEXT.ORDERS.theirs", "", admin.new_inbox())
        for number, row in enumerate(table(admin.take(has_mark).reply)):
            before = all_data(admin)
            for at in range(row.first):
                assert_refused(cluster, keys[at]["name"], wires[at], row, row.lack if at == row.first - 1 else "")
            assert all_data(admin) == before, row
            if row.first == NOBODY:
                continue
            with log_in(list(cluster)[number % 3], keys[row.first]) as wire:
                row.send(wire)
                answer = wire.take(is_message)
                assert has_mark(answer) if row.reads else all_data(admin) != before, (row, answer)


@test(only_ours=True)
def a_key_has_inboxes_of_its_own(context):
    with filled_cluster(context) as (cluster, admin):
        n1, n2, n3 = cluster
        of_service, of_shop = key(n1, "create service --kv flags:r --sub help"), key(n1, "create my.shop --kv vault:rw --pub help --pub none")
        with log_in(n2, of_service) as service, log_in(n3, of_shop) as shop:
            for subject in (">", "*.*.*", "_INBOX.>", "_INBOX.*.*", "$KV.flags.>", "$JS.API.>", "$JS.EVENT.>", "orders.a"):
                service.sub(subject)
                assert service.flush() == [f"-ERR 'Permissions Violation for Subscription to \"{subject}\"'"]
            n2.until_logged("key service lacks --sub orders.a")
            assert "503" in shop.request("none").headers
            service.sub("help")
            for client in (admin, shop):
                def requested(client=client):
                    client.pub("help", "", client.new_inbox())
                    return service.take(lambda op: is_message(op) and client.inbox.removeprefix("_INBOX.") in op.reply, 1)

                reply = until(requested, "the request").reply
                service.sub(reply.rpartition(".")[0] + ".*")
                service.sub(client.inbox + ".*")
                service.pub(reply, "helped")
                assert client.take(lambda op: is_message(op) and op.data == b"helped").subject.startswith(client.inbox)
                service.pub(reply + "x", "forged")
                service.pub(API + "STREAM.INFO.KV_flags", "", reply + "x")
                service.take(lambda op: is_message(op) and b"stream_info" in op.data)
                assert has_mark(client.request(API + "STREAM.MSG.GET.KV_vault", '{"seq": 1}'))
                assert not any(map(has_mark, [*service.pending, *service.flush()]))
                assert not any(is_message(op) and op.subject.endswith("x") for op in [*client.pending, *client.flush()])
                service.pending.clear()

            first, second = shop.sub("_INBOX.first"), shop.sub("_INBOX.second")
            seq = store(shop, "$KV.vault.lease", "held", {"HW-Lease": "1h", "HW-Lease-Bind": "_INBOX.first"})["seq"]
            ask(shop, "HW.TOUCH.KV_vault", {"subject": "$KV.vault.lease", "seq": seq, "bind": "_INBOX.second"})
            shop.send(f"UNSUB {first}\r\nUNSUB {second}\r\n")
            marker = ask(admin, "STREAM.MSG.GET.KV_vault", {"seq": seq + 1})["message"]
            assert b"gone _INBOX.~my+shop~second" in base64.b64decode(marker["hdrs"])


@test(only_ours=True)
def a_key_lists_its_streams_and_follows_an_update(context):
    with filled_cluster(context) as (cluster, admin):
        n1, n2, n3 = cluster
        created = key(n1, "create shop --stream ORDERS:r --kv flags:r --kv absent:r --sub events.>")
        for member in cluster:
            with log_in(member, created) as wire:
                assert [each["config"]["name"] for each in ask(wire, "STREAM.LIST")["streams"]] == ["KV_flags", "ORDERS"]
                for body, names in (({"offset": 1}, ["ORDERS"]), ({"subject": "orders.a"}, ["ORDERS"]), ({"subject": "jobs"}, None)):
                    assert ask(wire, "STREAM.NAMES", body)["streams"] == names
                assert all(ask(wire, f"STREAM.{verb}.KV_flags", FLAGS)["state"]["messages"] == 1 for verb in ("CREATE", "UPDATE"))
        with log_in(n2, created) as wire:
            wire.sub("events.>")
            wire.sub("_INBOX.watch")
            create_consumer(wire, consumer("KV_flags", "watch", deliver_subject="_INBOX.watch", idle_heartbeat=10**8))
            assert wire.take(has_mark)
            n2.reload()
            assert key(n3, "update shop --kv vault:w")["before"]["kv"] == ["flags:r", "absent:r"]
            store(admin, "$KV.flags.later", MARK + " later")
            admin.pub("events.a", MARK)
            assert wire.take(lambda op: is_message(op) and "Nats-Last-Consumer: 2" in op.headers)
            store(wire, "$KV.vault.k", "written")
            assert wire.api("STREAM.INFO.KV_vault", {"subjects_filter": ">"})["error"]["description"] == "key shop lacks --kv vault:r"
            assert b"19120" in wire.request(f"$KV.vault.{MARK}", "", {"Nats-Expected-Last-Subject-Sequence": 0, "HW-Want-Current": "value"}).data
            assert not any(map(has_mark, wire.pending)) and any("events.>" in op for op in wire.pending)
            key(n3, "update shop --pub a")
            assert ask(wire, "STREAM.NAMES")["total"] == 0


@test(only_ours=True)
def a_reader_of_a_work_queue_keeps_the_filter_that_it_was_given(context):
    with filled_cluster(context) as (cluster, admin):
        ask(admin, "STREAM.CREATE.TASKS", config("TASKS", "tasks.*", retention="workqueue"))
        create_consumer(admin, consumer("TASKS", "mail", filter_subject="tasks.mail", metadata={"holdwater.key": "mailer"}))
        with log_in(cluster["n2"], key(cluster["n1"], "create mailer --stream TASKS:r")) as wire:
            create_consumer(wire, consumer("TASKS", "mail", filter_subject="tasks.mail", max_deliver=5))
            before = all_data(admin)
            for filters in ({}, {"filter_subject": "tasks.bill"}, {"filter_subjects": ["tasks.mail", "tasks.bill"]}):
                assert_refused(cluster, "mailer", [wire], Row(WRITER, "", *consumer("TASKS", "mail", **filters)), "--stream TASKS:rw")
            assert all_data(admin) == before


@test(only_ours=True)
def a_reader_that_was_cut_off_replaces_only_its_own_watchers(context):
    room = "max_file: 1GB, keys_without_quorum: true"
    with SuperCluster(context, {"east": 2, "west": 1}, jetstream=True, rtt_s=0.002, room=room) as regions, contextlib.ExitStack() as stack:
        east, west = regions.server("east-1"), regions.server("west-1")
        until_level(west, 11)
        admin = stack.enter_context(east.wire())
        ask(admin, "STREAM.CREATE.KV_flags", FLAGS | IN_WEST | {"num_replicas": 1})
        until_current(admin, "KV_flags")
        reader, other = (key(east, f"create {name} --kv flags:r") for name in ("reader", "other"))
        first = {"user": admin, "other": stack.enter_context(log_in(east, other)), "own": stack.enter_context(log_in(east, reader))}
        far = stack.enter_context(log_in(west, reader))
        regions.cut("west")
        until_cut_off(regions, 1)
        for name, wire in first.items():
            create_consumer(wire, watcher(name, description="east"))
            create_consumer(far, watcher(name, description="west"))
        regions.heal()

        def survivors():
            return {each["name"]: each["config"]["description"] for each in ask(admin, "CONSUMER.LIST.KV_flags")["consumers"]}

        until(lambda: survivors() == {"user": "east", "other": "east", "own": "west"}, survivors)


@test(only_ours=True)
def the_log_says_how_a_key_takes_over_a_push_consumer(context):
    with filled_cluster(context) as (cluster, admin):
        n2 = cluster["n2"]
        create_consumer(admin, consumer("ORDERS", "push", deliver_subject="_INBOX.old"))
        with log_in(n2, key(n2, "create shop --stream ORDERS:rw")) as wire:
            wire.sub(ask(wire, "CONSUMER.INFO.ORDERS.push")["config"]["deliver_subject"])
            n2.until_logged('"_INBOX.old", an inbox of another login')
            wire.sub(create_consumer(wire, consumer("ORDERS", "push", deliver_subject="_INBOX.push"))["config"]["deliver_subject"])
            assert wire.take(has_mark) and n2.log_text().count("an inbox of another login") == 1
