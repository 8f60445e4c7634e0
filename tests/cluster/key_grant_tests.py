"""What the grants of a stored key permit on the client port, through each of three servers."""

import base64
import contextlib
import json
from dataclasses import dataclass

from lib.cluster.read_replicas import IN_WEST, until_current, until_cut_off
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster, store
from lib.cluster.stored_keys import credentials, key, log_in, until_level
from lib.server import Server, until
from lib.wire import Msg, Wire
from run import test

# Each key has the rights of those before it.
KEYS = {
    "stranger": "--kv flags2:rwo --bucket flags:rwo --stream ORDER:rwo --pub misc.> --sub misc.>",
    "reader": "--kv flags:r --kv new:r --bucket photos:ra --stream ORDERS:r --stream JOBS:r --pub orders.a --pub orders.a2 --pub drop",
    "writer": "--kv flags:rw --kv new:rw --bucket photos:rw --stream ORDERS:rw --stream JOBS:rw --pub orders.a --pub orders.a2 --pub orders.b --pub drop",
    "owner": "--kv flags:rwo --kv new:rwo --bucket photos:rwo --stream ORDERS:rwo --stream JOBS:rwo --stream NEW:rwo --pub orders.* --pub drop",
}
READER, WRITER, OWNER, NOBODY = 1, 2, 3, 4
API, MARK = "$JS.API.", "marked"
NO_GRANT, NO_KEY = "no grant allows", "which no key can have"


def config(name, subject, **more):
    return {"name": name, "subjects": [subject], "num_replicas": 3, "allow_direct": True} | more


BUCKET = {"allow_rollup_hdrs": True, "allow_msg_ttl": True, "max_msgs_per_subject": 9}
FLAGS, NEW = config("KV_flags", "$KV.flags.>", **BUCKET), config("KV_new", "$KV.new.>")
STREAMS = [FLAGS, config("KV_vault", "$KV.vault.>", **BUCKET), config("OBJ_photos", "$O.photos.>", **BUCKET),
           config("ORDERS", "orders.>", allow_msg_schedules=True, allow_atomic=True, **BUCKET), config("JOBS", "jobs", retention="workqueue"),
           config("DROP", "drop", allow_msg_schedules=True, **BUCKET)]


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
        return reply


def consumer(stream, name, **more):
    return f"{API}CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * 10**9} | more}


def txn(*ops):
    return API + "HW.TXN", {"ops": ops}


def table(ack):
    get, put = f"{API}DIRECT.GET.KV_flags.$KV.flags.{MARK}", {"bucket": "flags", "key": "t", "text": "x"}
    orders, later = {"Nats-Expected-Stream": "ORDERS"}, {"Nats-Schedule": "@at 2100-01-01T00:00:00Z"}
    claims = [{}, {"Nats-Expected-Stream": "HW-Only owner 2 ORDERS DROP"}]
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
        *(Row(NOBODY, "--kv vault:r", API + "CONSUMER.MSG.NEXT.KV_vault.theirs", headers={"HW-Only-Owner": name}) for name in ("", "owner")),
        *(Row(WRITER, "holdwater.key=reader", *consumer("ORDERS", "theirs", description=name or "none"), headers={"HW-Only-Owner": name, "hw-only-owner": name})
          for name in ("", "writer")),
        Row(WRITER, "--stream JOBS:rw", *consumer("JOBS", "worker")),
        Row(WRITER, "--stream ORDERS:rw", ack),
        Row(WRITER, "--stream ORDERS:rw, or only this consumer: give it the metadata holdwater.key=reader", API + "CONSUMER.MSG.NEXT.ORDERS.theirs"),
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
        # The stream that takes a message checks what its headers need, whatever the key claims.
        *(Row(WRITER, "--stream ORDERS:rw", "orders.a", headers=claim | later | {"Nats-Schedule-Target": "orders.a2"}) for claim in claims),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers={"Nats-Scheduler": "orders.none", "Nats-Schedule-Next": "purge"}),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers={"Nats-Marker-Reason": "MaxAge"}),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers={"Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1, "Nats-Rollup": "sub"}),
        Row(NOBODY, "--stream DROP:r", "drop", headers={"Nats-Expected-Last-Subject-Sequence": 0, "HW-Want-Current": "value"}),
        *(Row(NOBODY, "--stream DROP:rw", "drop", headers=claim | {"Nats-Rollup": "sub"}) for claim in claims),
        Row(NOBODY, "--stream DROP:rw", "drop", headers="NATS/1.0\r\nNats-Expected-Stream:\r\nNats-Expected-Stream: ORDERS\r\nNats-Rollup: sub\r\n\r\n"),
        Row(NOBODY, "--stream DROP:rw", "drop", headers=later | {"Nats-Schedule-Target": "orders.a", "Nats-Schedule-Source": "drop"}),
        Row(READER, "--pub orders.a", "orders.a", headers={"Nats-Stream-Source": "KV_vault 99", "hw-revision": 2}),
        Row(NOBODY, NO_GRANT, *txn(put | {"headers": {"HW-Lease-Ended": "expired"}})),
        # Inboxes of others, and its own as a way to them.
        *(Row(NOBODY, NO_KEY, subject) for subject in ("_INBOX.other", "_INBOX.~other~x", "_INBOX.>", "_R_.x")),
        Row(NOBODY, "--sub jobs", "$KV.flags.lease", headers={"HW-Lease": "1h", "HW-Lease-Bind": "jobs"}),
        # Removals.
        *(Row(NOBODY, NO_GRANT, subject, headers=headers) for subject in ("$KV.flags.>", "$JS.hub.API.$KV.flags.*", "$O.photos.M.*")
          for headers in ({"Nats-Rollup": "sub"}, None)),
        Row(NOBODY, NO_GRANT, "orders.*", headers=orders | later | {"Nats-Schedule-Target": "orders.b"}),
        Row(NOBODY, NO_GRANT, "orders.a", reply="orders.*"),
        Row(NOBODY, NO_GRANT, "$KV.flags.k", headers="NATS/1.0\r\nNats-Rollup: all"),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers=orders | {"Nats-Rollup": "sub"}),
        Row(WRITER, "--stream ORDERS:rw", "orders.a", headers={"Nats-Rollup": "sub"}),
        Row(WRITER, "--stream ORDERS:rw", API + "STREAM.MSG.DELETE.ORDERS", {"seq": 2, "no_erase": True}),
        Row(WRITER, "--kv flags:rw", API + "STREAM.PURGE.KV_flags", {"filter": "$KV.flags.t"}),
        Row(WRITER, "--bucket photos:rw", API + "STREAM.PURGE.OBJ_photos", {"filter": "$O.photos.C.x"}),
        Row(OWNER, "--kv flags:rwo", "$KV.flags.k", headers={"Nats-Rollup": "all"}),
        Row(OWNER, "--kv flags:rwo", *txn(put | {"headers": {"Nats-Rollup": "all"}})),
        Row(OWNER, "--kv flags:rwo", API + "STREAM.PURGE.KV_flags", {"filter": "$KV.flags.*"}),
        Row(OWNER, "--stream ORDERS:rwo", "orders.a", headers={"Nats-Rollup": "all"}),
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
        Row(OWNER, "--kv flags:rwo", API + "STREAM.UPDATE.KV_flags", FLAGS | {"metadata": {"holdwater.keep_edits": "true"}}),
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
        for subject in (f"$KV.flags.{MARK}", f"$KV.vault.{MARK}", "$O.photos.C.n", "orders.c.d", "jobs", "drop"):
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


def is_error(answer):
    return b'"err_code":19120' in answer.data if answer.data else answer.headers.startswith(("NATS/1.0 403 ", "NATS/1.0 503\r"))


def refusals(cluster, name):
    return [[line for line in member.log_text().splitlines() if "Violation" in line and f"key {name}" in line] for member in cluster]


def assert_refused(cluster, name, wires, row, lack):
    before = refusals(cluster, name)

    def logged():
        return [line for old, new in zip(before, refusals(cluster, name), strict=True) for line in new[len(old):]]

    replies = [row.send(wire) for wire in wires]
    seen = []
    if not row.reply:
        seen = [wire.take(lambda op, reply=reply: is_message(op) and op.subject == reply) for wire, reply in zip(wires, replies, strict=True)]
        assert all(is_error(answer) and lack.encode() in answer.data.replace(b"\\u003e", b">") + (answer.headers or "").encode() for answer in seen), (name, row, seen)
    seen += [op for wire in wires for op in wire.flush()]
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
def a_refusal_names_the_grant_that_is_enough_and_keeps_the_usual_protocol_error(context):
    """Clients ask for a bucket's info before they create it."""
    with Server(context.binary, ACCOUNTS) as server, Wire(server.port, credentials(key(server, "create shop --pub a"))) as wire:
        for verb, lack in ("CREATE", "new:rw"), ("UPDATE", "new:rw"), ("INFO", "new:r, or :rw to create it"), ("DELETE", "new:rwo"):
            assert wire.api(f"STREAM.{verb}.KV_new", NEW)["error"]["description"] == f"key shop lacks --kv {lack}"
            assert [*wire.pending] == [f"-ERR 'Permissions Violation for Publish to \"{API}STREAM.{verb}.KV_new\"'"]
            wire.pending.clear()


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
            n2.until_logged('consumer "push" of stream "ORDERS" delivers to "_INBOX.old", an inbox of another login')
            wire.sub(create_consumer(wire, consumer("ORDERS", "push", deliver_subject="_INBOX.push"))["config"]["deliver_subject"])
            assert wire.take(has_mark) and n2.log_text().count("an inbox of another login") == 1


def until_heard(sender, subject, receiver, **more):
    """The first message that arrives: interest takes a moment to reach other servers."""

    def attempt():
        sender.pub(subject, "hello", **more)
        return receiver.take(lambda op: is_message(op) and op.data == b"hello", 1)

    return until(attempt, f"a message on {subject}")


@test(only_ours=True)
def a_key_delays_a_job_and_passes_on_what_it_has_read(context):
    with filled_cluster(context) as (cluster, admin):
        n1, n2, n3 = cluster
        ask(admin, "STREAM.CREATE.MAIL", config("MAIL", "mail.>", retention="workqueue", allow_msg_schedules=True, metadata={"holdwater.audit": "true"}))
        ask(admin, "STREAM.CREATE.ALL", {"name": "ALL", "sources": [{"name": "DROP"}]})
        created = key(n1, "create worker --stream MAIL:rw --stream ALL:r --pub mail.> --pub news --sub news")

        def stored_headers(stream, subject):
            found = ask(admin, f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject})["message"]
            return base64.b64decode(found["hdrs"]).decode()

        for member in cluster:
            with log_in(member, created) as wire:
                for when, name in (("2100", "never"), ("2000", member.name)):
                    store(wire, f"mail.later.{name}", when + member.name, {"Nats-Schedule": f"@at {when}-01-01T00:00:00Z", "Nats-Schedule-Target": f"mail.run.{name}"})
                assert "HW-Author: worker" in stored_headers("MAIL", f"mail.run.{member.name}")
                assert "Nats-Expected" not in stored_headers("MAIL", "mail.later.never")
        with log_in(n2, created) as wire, log_in(n3, created) as listener:
            kept = {"hw-revision": "2", "HW-Revision": "3", "nats-rollup": "all", "Nats-Custom": "x", "Nats-Num-Pending": "1", "Nats-Trace-Dest": "trace disabled"}
            removed = dict(line.split(": ", 1) for line in stored_headers("ALL", "drop").splitlines() if line.startswith("Nats-Stream-Source"))
            removed |= {"Nats-Request-Info": "{}", "nats-request-info": "{}", "HW-Lease-Ended": "expired", "Nats-Counter-Sources": "{}"}
            assert len(removed) == 5
            store(wire, "mail.failed", "job", kept | removed)
            listener.sub("news")
            for got in (stored_headers("MAIL", "mail.failed"), until_heard(wire, "news", listener, headers=kept | removed).headers):
                assert all(f"{name}: {value}" in got for name, value in kept.items()) and not any(name in got for name in removed), got
            # No stream takes this subject, so the header acts on nothing. A subscriber may pass it on in turn.
            listener.pending.clear()
            wire.pub("news", "fired", headers={"Nats-Scheduler": "mail.later.never", "Nats-Schedule-Next": "purge"})
            heard = listener.take(lambda op: is_message(op) and op.data == b"fired")
            assert "seq" in json.loads(listener.request("mail.failed", "", heard.headers).data)


@test(only_ours=True)
def a_refusal_has_the_form_that_its_caller_takes_for_an_error(context):
    with filled_cluster(context) as (cluster, admin):
        ask(admin, "STREAM.CREATE.MADE", config("MADE", "shop.*.made"))
        ask(admin, "STREAM.CREATE.SILENT", config("SILENT", "silent", no_ack=True))
        created = key(cluster["n1"], "create shop --stream ORDERS:rw --pub help --sub mine")
        for member in cluster:
            with log_in(member, created) as wire:
                for subject in ("orders.new", "shop.a.made"):
                    assert json.loads(wire.request(subject).data)["error"]["description"] == f"key shop lacks --pub {subject}"
                for subject in ("shop.ask", "silent", "other"):
                    answer = wire.request(subject)
                    assert (answer.headers, answer.data) == (f"NATS/1.0 503\r\nHW-Error: key shop lacks --pub {subject}\r\n\r\n", b"")
                assert wire.request(API + "CONSUMER.MSG.NEXT.JOBS.worker").headers.startswith("NATS/1.0 403 Forbidden: key shop lacks --stream JOBS:r\r")
                wire.sub("mine")
                wire.pub("help", "", "mine")
                assert is_error(wire.take(lambda op: is_message(op) and op.subject == "mine"))
        with cluster["n1"].wire(**credentials(created), headers=False, no_responders=False) as old:
            old.pub("other", "", old.new_inbox())
            assert b"19120" in old.request("orders.new").data and not any(map(is_message, old.pending))


@test(only_ours=True)
def the_answers_of_a_service_end_with_the_grant_that_brought_the_request(context):
    with healthy_cluster(context.binary) as cluster:
        n1 = cluster["n1"]
        until_level(n1, 11)
        with log_in(n1, key(n1, "create service --sub kept --sub taken")) as service, n1.wire() as caller:
            service.sub("kept"), service.sub("taken"), service.flush()
            replies = {}
            for subject in "taken", "kept":
                caller.pub(subject, "request", caller.new_inbox())
                replies[subject] = service.take(is_message).reply
            key(n1, "update service --sub kept")
            service.take(lambda op: isinstance(op, str) and 'Subscription to "taken"' in op)
            for subject, reply in replies.items():
                service.pub(reply, subject)
            assert caller.take(is_message).data == b"kept"
            assert "Permissions Violation for Publish" in service.take(lambda op: isinstance(op, str) and op.startswith("-ERR"))


@test(only_ours=True)
def a_service_answers_in_parts_and_a_key_reaches_its_own_inbox(context):
    with filled_cluster(context) as (cluster, admin):
        n1, n2, n3 = cluster
        of_service, of_shop = key(n1, "create service --sub help --pub help --sub drop --pub drop"), key(n1, "create shop --pub help")
        with log_in(n2, of_service) as service, log_in(n3, of_shop) as shop, log_in(n1, of_shop) as second:
            service.sub("help")
            for caller in (shop, admin):
                until_heard(caller, "help", service)
                caller.pub("help", "parts", inbox := caller.new_inbox())
                reply = service.take(lambda op: is_message(op) and op.data == b"parts").reply
                for part in range(100):
                    service.pub(reply, str(part))
                assert [int(caller.take(lambda op, inbox=inbox: is_message(op) and op.subject == inbox).data) for _ in range(100)] == list(range(100))
                service.flush()
                service.pending.clear()

            for wire in (shop, service, admin):
                wire.sub("_INBOX.check")
                assert wire.flush() == []
            shop.pub("_INBOX.check", "own")
            assert shop.take(is_message).subject == "_INBOX.check"
            assert until_heard(second, "_INBOX.check", shop).subject == "_INBOX.check"
            assert not any(map(is_message, service.flush() + admin.flush()))

            # A request to itself does not keep a subject for a key.
            until_heard(service, "help", service, reply="drop")
            key(n1, "update service --sub help")
            assert b"key service lacks --pub drop" in service.request("drop").data


@test(only_ours=True)
def a_new_sub_closes_the_connections_that_lack_a_subscription(context):
    with filled_cluster(context) as (cluster, admin):
        n1, n2, n3 = cluster
        created = key(n1, "create shop --sub events.> --sub news")
        with log_in(n1, created) as lost, log_in(n2, created) as refused, log_in(n3, created) as whole:
            lost.sub("events.>")
            whole.sub("news")
            assert lost.flush() == whole.flush() == []
            key(n1, "update shop --sub news")
            assert "Permissions Violation" in lost.take()
            refused.sub("events.a")
            assert "Permissions Violation" in refused.take()
            key(n1, "update shop --sub news --pub news")
            assert lost.flush() == refused.flush() == []
            key(n1, "update shop --sub news --sub events.>")
            assert not any("-ERR" in op for wire in (lost, refused) for op in wire.until_closed())
            until_heard(admin, "news", whole)
        key(n1, "update shop --sub events.*")
        with log_in(n1, created) as refused:
            refused.sub("events.>")
            assert "Permissions Violation" in refused.take()
            key(n1, "update shop --sub events.>")
            refused.until_closed()


@test(only_ours=True)
def a_refused_ack_is_not_taken_for_a_confirmed_one(context):
    """A client without headers would see an empty message, and the Rust client takes any answer."""
    with filled_cluster(context) as (cluster, admin):
        create_consumer(admin, consumer("ORDERS", "theirs"))
        admin.pub(API + "CONSUMER.MSG.NEXT.ORDERS.theirs", "", admin.new_inbox())
        ack = admin.take(has_mark).reply
        for name, grants in (("reader", "--stream ORDERS:r"), ("stranger", "--kv flags:r")):
            created = key(cluster["n1"], f"create {name} {grants}")
            for member, options in zip(cluster, ({"headers": False, "no_responders": False}, {"no_responders": False}, {"lang": "rust"}), strict=True):
                with log_in(member, created) as witness, member.wire(**credentials(created), **options) as wire:
                    assert is_error(witness.request(ack))
                    for each in (witness, wire):
                        each.sub("_INBOX.ack")
                        each.flush()
                    wire.pub(ack, "", "_INBOX.ack")
                    assert not any(map(is_message, wire.flush())), (name, options)
                    assert is_error(witness.request(ack))  # it follows the same way
                    witness.pub("_INBOX.ack", "end")
                    assert wire.take(is_message).data == b"end", (name, options)
        with cluster["n1"].wire(**credentials(created), lang="rust") as wire:
            assert is_error(wire.request("other"))
        assert ask(admin, "CONSUMER.INFO.ORDERS.theirs")["num_ack_pending"] == 1


@test(only_ours=True)
def a_republished_message_of_a_key_removes_no_other_subject(context):
    with filled_cluster(context) as (cluster, admin):
        features = {"allow_rollup_hdrs": True, "allow_msg_schedules": True}
        ask(admin, "STREAM.CREATE.COPY", config("COPY", "copy.>", **features))
        for name, subject in (("OWN", "own"), ("KV_own", "$KV.own")):
            ask(admin, f"STREAM.CREATE.{name}", config(name, subject + ".>", republish={"src": subject + ".>", "dest": "copy.>"}, **features))
        store(admin, "copy.theirs", MARK, {"Nats-Schedule": "@at 2100-01-01T00:00:00Z", "Nats-Schedule-Target": "copy.run"})
        with log_in(cluster["n2"], key(cluster["n1"], "create shop --stream OWN:rwo --kv own:rwo --pub own.>")) as wire:
            for subject in ("own", "$KV.own"):
                for number, headers in enumerate(({"Nats-Scheduler": "copy.theirs", "Nats-Schedule-Next": "purge"}, {"Nats-Rollup": "all"})):
                    store(wire, subject + ".a", f"{subject}{number}", headers)
                    end = f"{subject}{number}end"
                    store(wire, subject + ".end", end, {"Nats-Rollup": "sub"})
                    ask(admin, "STREAM.MSG.GET.COPY", {"last_by_subj": "copy.end"}, lambda got, end=end: base64.b64decode(got.get("message", {}).get("data", "")).decode() == end)
                    assert "copy.theirs" in ask(admin, "STREAM.INFO.COPY", {"subjects_filter": ">"})["state"]["subjects"], (subject, headers)
