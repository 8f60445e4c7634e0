#!/usr/bin/env python3
"""Stores of earlier states of the formats, opened by the binary of today: everything answers as it did then.

  upgrade.py --binary PATH [NAME ...]     opens copies of fixtures/NAME.tar.xz (all of them), compares with the answers in them: at once, after
                                          a kill, after a stop in order, and after more has been written
  upgrade.py --binary PATH --make NAME    makes fixtures/NAME.tar.xz by that binary: NAME is a date and one of the kinds, "2026-11-plain-killed"

A fixture is made once, by the version that wrote that format, and never again. Kinds: plain-killed (a log behind the last checkpoint),
plain-stopped (all in the checkpoint), key-killed (encrypted), clock-stopped (the clock was ahead for a while), repeat-stopped (a schedule recurs),
unflagged-killed, flagged-killed (rollups and a change of retention, before and since their entries have flags),
logged-killed (a consumer came into the log when its stream got interest retention), restored-killed (a touch and a lease came from an archive),
sourced-killed (more than 1,024 positions of sources, in the checkpoint and in the log behind it),
transferred-killed (behind the checkpoint, the streams went from another account to $G),
stacked-killed (a bucket has several index files, and the checkpoint has removals and edits of the older ones),
mirrored-stacked-killed (the same with positions files, so that it opens without its index files too; a mirror keeps a lease),
key-indexed-killed, chacha-indexed-killed, indexed-killed (index files of many pages, by the release in the name),
parity-indexed-killed, key-parity-indexed-killed (the same with parity files, so that it opens with bad sectors too),
erasing-stopped (only the checkpoint tells of a pending erasure),
reset-keeps-killed, reset-removes-killed (a reset skipped messages of an interest stream, before and since its entry removes them),
cluster-killed (three servers, checkpoints and logs behind them), cluster-filling (one of them was being filled),
cluster-changed (a server joined later, a stream was scaled), cluster-copied (as killed, with WITNESS files: unpacked, all stores are copies),
cluster-clock (as killed; all clocks were ahead, before the checkpoints and behind them),
cluster-roster (as killed; consumers of an empty memory stream, in the checkpoint and in the log behind it),
cluster-erased (as killed; the checkpoint names a replicated stream that has erased),
cluster-operations (as killed, at level 7: a republish position, a source whose origin went back, the tombstone of a deleted stream),
cluster-shared (as killed, at level 8: replicas have turned equal payloads into blobs, before the checkpoints and behind them),
cluster-regions (as killed; a super-cluster, which a third cluster joined behind the checkpoints),
cluster-readers (as killed, at level 10: read replicas were added before the checkpoints and behind them),
cluster-transactions (as killed; a checkpoint has a held stream, and the log behind it the outcome and further transactions),
cluster-s3 (as killed, at level 9: objects and unfinished uploads of the S3 port, before the checkpoints and behind them),
level10-cluster-s3 (the same with receipts of writes, a lifted TTL, and a bucket that is marked for deletion),
level10-cluster-placeholders (a region of nats-server is yet to be taken over),
level10-cluster-failover (a forced failover before the checkpoints and one behind them; the lost clusters return),
level10-cluster-keys (stored S3 keys, in the checkpoints and behind them),
level10-cluster-policy (a bucket policy; an object and an upload that asked for encryption),
grants-killed, key-grants-killed (stored keys with grants and old secrets, in the checkpoint and behind it),
rotated-grants-killed, key-rotated-grants-killed (the same with several old secrets),
deletes-killed, key-deletes-killed (deletes in the log that passed max_bytes),
leases-killed, key-leases-killed (streams that keep their leases beyond max_msgs, by the checkpoint and by the log),
ids-killed, key-ids-killed (an expiry that forgets message ids, in the log),
touches-killed, key-touches-killed (steps back of the clock have moved touches, before the checkpoint and behind it),
markers-killed, key-markers-killed (derived markers, and bounded expiries in the log),
trim-killed, key-trim-killed (the checkpoint has a part of an update that lowers the history),
hole-killed, key-hole-killed, v030-hole-killed (the check zeroes a part of the log, with and without notes of outcomes),
cluster-evacuated, key-cluster-evacuated (evacuated servers, in the checkpoint and behind it),
cluster-jumped, key-cluster-jumped (restored at level 11: jumps in checkpoints, index files and the log),
cluster-level12, key-cluster-level12 (level 12 in one checkpoint, and in the logs of the other servers),
cluster-removed, key-cluster-removed (level 13: the checkpoints have a server that was removed while it was silent),
cluster-master, key-cluster-master (level 14 and Sentinel's master, in one checkpoint and in the logs of the other servers),
cluster-missed, key-cluster-missed (WITNESS of version 3 with a missed peer; the mark of a restored stream in the logs),
cluster-rounds, key-cluster-rounds (the Redis port: rounds, receipts with replies, expiries, small collections and trees),
cluster-slots, key-cluster-slots (the same at level 14: the receipts of slots, some with stand-ins),
versions-killed (an S3 bucket with versions and lifecycle rules, in the checkpoint and behind it),
plain-target, key-target (the target of two runs of `backup`: it is checked and restored, also to the time of the first run).
named-target is a plain target whose BACKUP names its server and streams. repository-target has chunks and manifests.
left-out-repository-target, left-out-key-repository-target leave out a stream whose backups are off.
Of single servers, only objects-killed and chacha-objects-killed (encrypted with ChaCha20) have payloads that are stored as blobs: shared ones and
compressed ones, in the checkpoint and in the log behind it."""
import argparse, base64, datetime, glob, io, itertools, json, os, shutil, subprocess, sys, tarfile, tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from lib.layer import FaultyServer  # noqa: E402
from lib import archive  # noqa: E402
import cluster_store  # noqa: E402
import deletes_store  # noqa: E402
import evacuated_store  # noqa: E402
import failover_store  # noqa: E402
import grants_store  # noqa: E402
import hole_store  # noqa: E402
import ids_store  # noqa: E402
import jumped_store  # noqa: E402
import keys_store  # noqa: E402
import leases_store  # noqa: E402
import level_store  # noqa: E402
import markers_store  # noqa: E402
import master_store  # noqa: E402
import missed_store  # noqa: E402
import placeholders_store  # noqa: E402
import policy_store  # noqa: E402
import readers_store  # noqa: E402
import regions_store  # noqa: E402
import removed_store  # noqa: E402
import rounds_store  # noqa: E402
import s3_store  # noqa: E402
import touches_store  # noqa: E402
import trim_store  # noqa: E402
import versions_store  # noqa: E402
from lib import runner  # noqa: E402
from lib.server import Server, until  # noqa: E402
from lib.space import files_with, until_erased  # noqa: E402
from lib.wire import Msg, Wire  # noqa: E402

FIXTURES = os.path.join(HERE, "fixtures")
S = 1_000_000_000
YEARS = 20 * 365 * 24 * 3600 * S
LINES = " segment_bytes: 1M\n checkpoint_bytes: 1000000\n"
GETS_AT_A_TIME = 64
SECRET = b"a message that is to be erased"


def cipher_of(name):
    return "chacha" if "-chacha-" in name else "aes" if "-key-" in name else None


def lines_of(name):
    return LINES + (f' key: "upgrade"\n cipher: {cipher_of(name)}\n' if cipher_of(name) else "")


# --- what is compared ---

def config_of(config):
    """Without what says which version answers."""
    config = dict(config)
    config["metadata"] = {k: v for k, v in (config.get("metadata") or {}).items() if not k.startswith("_nats.")}
    return config


def consumer_of(info):
    kept = {k: info.get(k) for k in ("created", "delivered", "ack_floor", "num_ack_pending", "num_redelivered", "num_pending", "paused")}
    for pair in ("delivered", "ack_floor"):
        kept[pair] = {k: v for k, v in kept[pair].items() if k != "last_active"}
    return dict(kept, config=config_of(info["config"]))


def sequences_of(info):
    """From the first to the last, without those of its jump."""
    first, last = info["state"]["first_seq"], info["state"]["last_seq"]
    jump = info.get("hw_jump")
    if not jump or not first <= jump["last_seq"] < last:
        return range(first, last + 1)
    return itertools.chain(range(first, jump["last_seq"] + 1), range(jump["next_seq"], last + 1))


def messages_of(wire, name, sequences):
    """Yields each sequence with its message or its error. A round trip for each would take most of the test's time."""
    sequences = iter(sequences)
    while inboxes := {wire.new_inbox(): seq for seq in itertools.islice(sequences, GETS_AT_A_TIME)}:
        bodies = ((inbox, f'{{"seq":{seq}}}') for inbox, seq in inboxes.items())
        wire.send("".join(f"PUB $JS.API.STREAM.MSG.GET.{name} {inbox} {len(body)}\r\n{body}\r\n" for inbox, body in bodies))
        while inboxes:
            answer = wire.take(lambda op: isinstance(op, Msg) and op.subject in inboxes)
            reply = json.loads(answer.data)
            yield str(inboxes.pop(answer.subject)), reply.get("message") or reply["error"]["err_code"]


def look(wire):
    """Everything that can be asked of every stream, its messages and its consumers."""
    found = {}
    for name in sorted(wire.api("STREAM.NAMES")["streams"]):
        info = wire.api(f"STREAM.INFO.{name}", {"subjects_filter": ">", "deleted_details": True})
        state, messages, consumers = info["state"], dict(messages_of(wire, name, sequences_of(info))), {}
        for consumer in wire.api(f"CONSUMER.NAMES.{name}").get("consumers") or []:
            consumers[consumer] = consumer_of(wire.api(f"CONSUMER.INFO.{name}.{consumer}"))
        found[name] = {"created": info["created"], "config": config_of(info["config"]), "state": state, "messages": messages, "consumers": consumers}
    return found


def differences(want, have, path=""):
    if isinstance(want, dict) and isinstance(have, dict):
        for key in sorted(set(want) | set(have)):
            yield from differences(want.get(key), have.get(key), f"{path}/{key}")
    elif want != have:
        yield f"{path}: was {str(want)[:200]}, is {str(have)[:200]}"


# --- making one ---

def create(wire, name, subjects, **config):
    reply = wire.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": subjects, **config} if subjects else {"name": name, **config})
    assert "error" not in reply, reply


def consumer(wire, stream, name, **config):
    reply = wire.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {"durable_name": name, "ack_policy": "explicit", "ack_wait": YEARS // 20, **config}})
    assert "error" not in reply, reply


def pull(wire, stream, name, count, answers):
    """Takes count messages, answers them in turn; None leaves one pending."""
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", json.dumps({"batch": count}), wire.new_inbox())
    for i in range(count):
        msg = wire.take(lambda op: isinstance(op, Msg) and op.reply and op.reply.startswith("$JS.ACK."))
        if answers[i % len(answers)]:
            wire.request(msg.reply, answers[i % len(answers)])


def ask(wire, subject, data=b"", headers=None):
    reply = json.loads(wire.request(subject, data, headers).data)
    assert "error" not in reply, (subject, reply)
    return reply


def fill(wire, scale):
    create(wire, "KV_big", ["$KV.big.>"], max_msgs_per_subject=3, allow_rollup_hdrs=True, allow_direct=True, allow_msg_ttl=True, subject_delete_marker_ttl=YEARS)
    create(wire, "TTL", ["ttl.>"], allow_msg_ttl=True, max_age=YEARS)
    create(wire, "WQ", ["wq.>"], retention="workqueue")
    create(wire, "INT", ["int.>"], retention="interest")
    create(wire, "CNT", ["cnt.>"], allow_msg_counter=True)
    create(wire, "SCH", ["sch.>"], allow_msg_schedules=True)
    create(wire, "AT", ["at.>"], allow_atomic=True)
    create(wire, "DUP", ["dup.>"], duplicate_window=YEARS)
    create(wire, "LIM", ["lim.>"], max_msgs=40, max_bytes=100_000, discard="new", discard_new_per_subject=False)
    create(wire, "HOT", ["hot.>"], max_msgs_per_subject=1)
    create(wire, "MIR", None, mirror={"name": "DUP"})
    create(wire, "AGG", ["agg.>"], sources=[{"name": "DUP", "filter_subject": "dup.1"}])
    create(wire, "GONE", ["gone.>"])
    consumer(wire, "INT", "I", filter_subject="int.a")
    for i in range(200 * scale):
        wire.pub(f"$KV.big.k{i % (120 * scale)}", f"value {i}", headers={"Nats-TTL": "90000h"} if i % 7 == 0 else None)
    for i in range(60):
        wire.pub(f"ttl.{i % 9}", f"t{i}", headers={"Nats-TTL": ("90000h", "never")[i % 2]})
        wire.pub(f"wq.{i % 5}", f"job {i}", headers={"Kind": f"{i % 3}"})
        wire.pub(f"int.{'ab'[i % 2]}", f"{i}")
        wire.pub(f"lim.{i}", f"limited {i}")
        wire.pub(f"gone.{i}", "x")
        ask(wire, f"dup.{i % 3}", f"once {i}", {"Nats-Msg-Id": f"id{i}"})
        ask(wire, f"cnt.{i % 4}", b"", {"Nats-Incr": f"{'+-'[i % 2]}{i}{'0' * (i % 25)}"})
    for i in range(3):
        ask(wire, f"sch.{i}", "later", {"Nats-Schedule": f"@at 206{i}-01-01T00:00:00Z", "Nats-Schedule-Target": "sch.target"})
    for batch in range(4):
        for i in range(1, 5):
            wire.pub(f"at.{i}", f"{batch} {i}", None, {"Nats-Batch-Id": f"b{batch}", "Nats-Batch-Sequence": str(i)})
        ask(wire, "at.5", f"{batch} 5", {"Nats-Batch-Id": f"b{batch}", "Nats-Batch-Sequence": "5", "Nats-Batch-Commit": "1"})
    reply = wire.api("HW.TXN", {"ops": [{"bucket": "big", "key": f"txn{i}", "text": "together"} for i in range(3)]})
    assert len(reply["results"]) == 3, reply
    consumer(wire, "WQ", "D")
    pull(wire, "WQ", "D", 30, ("+ACK", json_nak(), None, "+TERM"))
    consumer(wire, "KV_big", "D", filter_subject="$KV.big.>", max_ack_pending=500)
    pull(wire, "KV_big", "D", 60, ("+ACK", None, json_nak()))
    consumer(wire, "TTL", "ALL", ack_policy="all")
    pull(wire, "TTL", "ALL", 20, (None,) * 9 + ("+ACK",))
    consumer(wire, "TTL", "GIVEN", max_deliver=1, ack_wait=S // 2)
    pull(wire, "TTL", "GIVEN", 5, (None,))
    consumer(wire, "AT", "PAUSED", pause_until="2060-01-01T00:00:00Z")
    pull(wire, "INT", "I", 10, ("+ACK", None))
    wire.pub("$KV.big.k1", b"", None, {"KV-Operation": "DEL"})
    wire.pub("$KV.big.k2", b"", None, {"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
    wire.api("STREAM.MSG.DELETE.KV_big", {"seq": 150})
    wire.api("STREAM.PURGE.TTL", {"filter": "ttl.7"})
    wire.api("STREAM.PURGE.DUP", {"keep": 50})
    wire.api("STREAM.DELETE.GONE")
    wire.flush()


def json_nak():
    return "-NAK " + json.dumps({"delay": YEARS // 2})


def churn(server, wire):
    """Until cleaning has emptied the log's first segment, which then has gone."""
    rounds = itertools.count(1)

    def is_first_gone():
        round_number = next(rounds)
        for i in range(40):
            wire.pub(f"hot.{i % 4}", b"hot" * 2500)
            if i % 10 == 0:
                wire.pub(f"hot.old{round_number}.{i}", f"old {i}")
        wire.flush()
        return not glob.glob(f"{server.dir}/store/*/log/1.log")
    until(is_first_gone, lambda: server.get("/jsz")["hw_store"])


def after(wire):
    """A little more, so that there is a log behind the checkpoint."""
    for i in range(20):
        wire.pub(f"$KV.big.late{i}", f"late {i}")
    ask(wire, "cnt.1", b"", {"Nats-Incr": "+5"})
    pull(wire, "WQ", "D", 5, ("+ACK", None))
    wire.api("STREAM.MSG.DELETE.HOT", {"seq": wire.api("STREAM.INFO.HOT")["state"]["first_seq"]})
    wire.flush()


def roll_up(wire):
    """Entries that releases before the flags 0x01 of a config and 0x02 of a message applied otherwise."""
    create(wire, "FULL", ["full.>"], allow_rollup_hdrs=True, discard="new", discard_new_per_subject=True, max_msgs_per_subject=1)
    create(wire, "LATE", ["late.>"], allow_rollup_hdrs=True)
    wire.send("PUB full.a 0\r\n\r\n" + "HPUB full.a 30 30\r\nNATS/1.0\r\nNats-Rollup: sub\r\n\r\n\r\n" * 3)
    for subject in ("full.b", "late.a", "late.a", "late.b"):
        ask(wire, subject)
    consumer(wire, "LATE", "C", filter_subject="late.a")
    pull(wire, "LATE", "C", 1, ("+ACK",))
    wire.api("STREAM.UPDATE.LATE", {**wire.api("STREAM.INFO.LATE")["config"], "retention": "interest"})
    ask(wire, "late.b", b"", {"Nats-Rollup": "sub"})


def get_interest(wire):
    """Only an entry 13 with a subject tells of the consumer, which holds back two messages."""
    create(wire, "HELD", ["held.>"])
    for i in range(4):
        ask(wire, f"held.{i}")
    consumer(wire, "HELD", "C", mem_storage=True)
    pull(wire, "HELD", "C", 3, ("+ACK", None, "+ACK"))
    wire.api("STREAM.UPDATE.HELD", {**wire.api("STREAM.INFO.HELD")["config"], "retention": "interest"})
    assert wire.api("STREAM.INFO.HELD")["state"]["messages"] == 2


def restore_ends(wire):
    """Only their entries 11 tell that one message outlives its header's time, and that the other one is a lease."""
    create(wire, "BACK", ["back.>"], allow_msg_ttl=True)
    wire.sub("holder")
    ask(wire, "back.touched", b"x", {"Nats-TTL": "5s"})
    ask(wire, "back.leased", b"x", {"HW-Lease": "1h", "HW-Lease-Bind": "holder"})
    assert wire.api("HW.TOUCH.BACK", {"subject": "back.touched", "ttl": "never"})["success"]
    response, whole, _ = archive.snapshot(wire, "BACK")
    wire.api("STREAM.DELETE.BACK")
    assert "error" not in archive.restore(wire, "BACK", whole, response["config"])


def mirror_lease(wire):
    """Only the flag of its entry 11 tells that the copy is a lease."""
    create(wire, "HELD", ["held.>"])
    ask(wire, "held.key", b"x", {"HW-Lease": "1h"})
    assert "error" not in wire.api("STREAM.CREATE.HELD_COPY", {"name": "HELD_COPY", "mirror": {"name": "HELD"}})
    until(lambda: count_mirrored_leases(wire) == 1, "the copy of the lease")
    wire.api("STREAM.DELETE.HELD")  # which would end it


def count_mirrored_leases(wire):
    return wire.api("STREAM.INFO.HELD_COPY", {"hw_chunks": True})["hw_leases"]


def pass_sources(wire, numbers):
    """The first source of MANY stays while others come and go. Without the flag 0x40 of their entries it loses its position."""
    def source(subject):
        return {"name": "ORIGIN", "filter_subject": subject}

    before = wire.api("STREAM.INFO.MANY")["state"]["last_seq"]
    for i in numbers:
        wire.pub(f"origin.{i}", "x")
    ask(wire, "origin.stays")
    reply = wire.api("STREAM.UPDATE.MANY", {"name": "MANY", "sources": [source("origin.stays")] + [source(f"origin.{i}") for i in numbers]})
    assert "error" not in reply, reply
    until(lambda: wire.api("STREAM.INFO.MANY")["state"]["last_seq"] == before + len(numbers) + 1, "the sources")


def outnumber_sources(server):
    """The stop writes a checkpoint with 1,031 positions. Behind it two sources come, and the oldest one copies again."""
    with Wire(server.port) as wire:
        create(wire, "ORIGIN", ["origin.>"])
        create(wire, "MANY", None, sources=[{"name": "ORIGIN", "filter_subject": "origin.stays"}])
        ask(wire, "origin.stays")
        until(lambda: wire.api("STREAM.INFO.MANY")["state"]["last_seq"] == 1, "the first source")
        for first in range(0, 1030, 103):
            pass_sources(wire, range(first, first + 103))
    server.stop()
    server.start()
    with Wire(server.port) as wire:
        for i in (1030, 1031):
            pass_sources(wire, [i])


def copy_once_more(wire):
    """A source without its position would begin with the first message of its origin."""
    seq = wire.api("STREAM.INFO.MANY")["state"]["last_seq"] + 1
    ask(wire, "origin.stays", "newest")
    copied = until(lambda: wire.api("STREAM.MSG.GET.MANY", {"seq": seq}).get("message"), "the source")
    assert base64.b64decode(copied.get("data", "")) == b"newest", "a source has lost its position"


def erase_without_cleaning(server):
    """Cleaning has moved the message before. Without it the erasure stays pending, and each stop writes a checkpoint."""
    with Wire(server.port) as wire:
        create(wire, "ERASED", ["erased.>"], max_msgs_per_subject=1)
        seq = ask(wire, "erased.secret", SECRET)["seq"]
        for _ in range(300):
            wire.pub("erased.pad", bytes(7500))
        wire.flush()
    assert server.until_at_rest()["moved_records"]
    server.jetstream += " clean: false\n"
    server.stop()
    server.start()
    with Wire(server.port) as wire:
        assert wire.api("STREAM.MSG.DELETE.ERASED", {"seq": seq})["success"]
    server.stop()
    server.start()


def skip_by_reset(wire):
    create(wire, "SKIPPED", ["skipped"], retention="interest")
    consumer(wire, "SKIPPED", "D")
    for i in range(10):
        ask(wire, "skipped", str(i))
    ask(wire, "$JS.API.CONSUMER.RESET.SKIPPED.D", json.dumps({"seq": 7}))


def put_object(wire, bucket, name, chunks):
    for chunk in chunks:
        ask(wire, f"$O.{bucket}.C.{name}", chunk)
    info = {"name": name, "bucket": bucket, "nuid": name, "size": sum(map(len, chunks)), "chunks": len(chunks)}
    ask(wire, f"$O.{bucket}.M.{base64.urlsafe_b64encode(name.encode()).decode()}", json.dumps(info), {"Nats-Rollup": "sub"})


def store_objects(server):
    """The stop writes a checkpoint. The object that brought the shared blob is deleted behind it."""
    shared, packed, late = (word * 6000 for word in (b"shared", b"packed", b"latest"))
    with Wire(server.port) as wire:
        for bucket, compression in ("plain", "none"), ("packed", "s2"):
            create(wire, f"OBJ_{bucket}", [f"$O.{bucket}.C.>", f"$O.{bucket}.M.>"], allow_rollup_hdrs=True, compression=compression)
        put_object(wire, "plain", "first", [shared, b"rest"])
        put_object(wire, "packed", "second", [packed, shared])
    server.stop()
    server.start()
    with Wire(server.port) as wire:
        put_object(wire, "plain", "third", [shared, packed, late])
        assert wire.api("STREAM.PURGE.OBJ_plain", {"filter": "$O.plain.C.first"})["purged"] == 2


def stack_index_files(server):
    """Each stop writes a checkpoint, with a smaller file than the one before. Cleaning would lead to a merge."""
    server.jetstream += " clean: false\n"
    server.stop()
    server.start()
    for count, first_key, keys in (2000, 0, 700), (600, 600, 200), (230, 780, 60):
        with Wire(server.port) as wire:
            create(wire, "KV_stack", ["$KV.stack.>"], max_msgs_per_subject=4, allow_msg_ttl=True)
            for i in range(count):
                wire.pub(f"$KV.stack.k{first_key + i % keys}", f"{count} {i}", headers={"Nats-TTL": "90000h"} if i % 50 == 0 else None)
            ask(wire, "$KV.stack.k5", str(count))
            assert wire.api("STREAM.MSG.DELETE.KV_stack", {"seq": 710 + count // 10, "no_erase": True})["success"]
            assert wire.api("STREAM.PURGE.KV_stack", {"filter": f"$KV.stack.k{count // 9}"})["purged"]
        server.stop()
        server.start()


def settle(wire):
    """Copies have caught up."""
    until(lambda: wire.api("STREAM.INFO.MIR")["state"]["last_seq"] >= wire.api("STREAM.INFO.DUP")["state"]["last_seq"], "the mirror")


def transfer_to_global(server):
    """Returns the answers afterwards."""
    server.stop()
    server.conf = "accounts { $SYS { users: [{user: sys, password: sys}] } }"
    server.start()
    with Wire(server.port, {"user": "sys", "pass": "sys"}) as system, Wire(server.port) as wire:
        assert system.api("ACCOUNT.TRANSFER", {"from": "OLD", "to": "$G"})["success"]
        settle(wire)
        return look(wire)


def make(binary, name):
    is_clock_wrong = "-clock-" in name
    if is_clock_wrong:
        layer = os.path.join(os.path.dirname(os.path.abspath(binary)), "..", "..", "tests", "faults", "libfaults.so")
        server = FaultyServer(binary, layer, jetstream=lines_of(name))
    else:
        server = Server(binary, jetstream=lines_of(name), monitor=True)
    if "-transferred-" in name:
        server.conf = "accounts { OLD { jetstream: enabled, users: [{user: old, password: old}] } }\nno_auth_user: old"
    with tempfile.TemporaryDirectory() as folder:
        try:
            server.start()
            if "-sourced-" in name:
                outnumber_sources(server)
            if "-objects-" in name:
                store_objects(server)
            if "-stacked-" in name or "-indexed-" in name:
                stack_index_files(server)
            if "-erasing-" in name:
                erase_without_cleaning(server)
            with Wire(server.port) as wire:
                given_up = "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.TTL.GIVEN"
                wire.sub(given_up)
                fill(wire, 1 if any(kind in name for kind in ("-key-", "-objects-", "flagged-", "-logged-", "-restored-", "-sourced-", "-erasing-", "-reset-", "-transferred-", "-stacked-", "-indexed-")) else 5)
                if "-repeat-" in name:
                    ask(wire, "sch.again", "later", {"Nats-Schedule": "@every 90000h", "Nats-Schedule-Target": "sch.target"})
                if "-plain-" in name:
                    churn(server, wire)
                settle(wire)
                for _ in range(5):
                    wire.take(lambda op: isinstance(op, Msg) and op.subject == given_up)
                after(wire)
                if "flagged-" in name:
                    roll_up(wire)
                if "-logged-" in name:
                    get_interest(wire)
                if "-restored-" in name:
                    restore_ends(wire)
                if "-mirrored-" in name:
                    mirror_lease(wire)
                if "-reset-" in name:
                    skip_by_reset(wire)
                for seconds in (30 * 86400, 0) if is_clock_wrong else ():
                    server.shift_clock(seconds)
                    assert "seq" in ask(wire, "$KV.big.clock", f"{seconds} s ahead")
                answers = look(wire)
            if "-transferred-" in name:
                answers = transfer_to_global(server)
            server.kill() if name.endswith("-killed") else server.stop()
            assert "-indexed-" not in name or glob.glob(f"{server.dir}/store/*/idx/*.run"), "no index file"
            shutil.move(f"{server.dir}/store", f"{folder}/store")
        finally:
            server.close()
        pack(name, folder, answers)


def tool(binary, name, *words):
    """What is wrong, if anything."""
    env = dict(os.environ, HOLDWATER_KEY="upgrade") if cipher_of(name) else None
    done = subprocess.run([binary, *words], capture_output=True, text=True, env=env)
    return [f"{' '.join(words)}: {done.stdout} {done.stderr}"] if done.returncode else []


def make_target(binary, name):
    """The plain one keeps a segment that the store has recycled, and that only the earlier time needs."""
    with tempfile.TemporaryDirectory() as folder, Server(binary, jetstream=lines_of(name), monitor=True) as server:
        def back_up():
            assert not tool(binary, name, "backup", f"{server.dir}/store", f"{folder}/store", *(["--keep", "14d"] if "-repository-" in name else []))

        with Wire(server.port) as wire:
            fill(wire, 1)
            settle(wire)
            until(lambda: wire.api("CONSUMER.INFO.TTL.GIVEN")["num_ack_pending"] == 0, "the last deliveries")
        server.stop()  # for a checkpoint
        server.start()
        with Wire(server.port) as wire:
            ask(wire, "hot.first", "behind the checkpoint")
            earlier = {"answers": look(wire), "time": datetime.datetime.now(datetime.timezone.utc).isoformat()}
            back_up()
            after(wire)
            if "-plain-" in name:
                back_up()
                churn(server, wire)
            answers = look(wire)
            back_up()
        pack(name, folder, {"newest": answers, "earlier": earlier})


def make_cluster(binary, name):
    def go_on(wire):
        for i in range(50):
            ask(wire, f"$KV.all.late{i % 30}", f"late {i}")
            ask(wire, f"wq.{i % 5}", f"late job {i}")
        pull(wire, "WQ", "D", 5, ("+ACK",))

    with tempfile.TemporaryDirectory() as folder:
        os.mkdir(f"{folder}/store")
        steps = (lambda wire: cluster_store.fill(wire, ask, consumer, pull)), go_on
        kinds = {"filling": cluster_store.make_filling, "changed": cluster_store.make_changed, "clock": cluster_store.make_clock, "roster": cluster_store.make_roster,
                 "placeholders": placeholders_store.make, "readers": readers_store.make, "regions": regions_store.make, "s3": s3_store.make, "keys": keys_store.make, "failover": failover_store.make, "policy": policy_store.make, "evacuated": lambda *args: evacuated_store.make(name, *args), "level12": lambda *args: level_store.make(name, *args), "removed": lambda *args: removed_store.make(name, *args), "rounds": lambda *args: rounds_store.make(name, *args), "slots": lambda *args: rounds_store.make(name, *args), "master": lambda *args: master_store.make(name, *args), "missed": lambda *args: missed_store.make(name, *args), "jumped": lambda *args: jumped_store.make(name, *args), "shared": cluster_store.make_shared, "operations": cluster_store.make_operations, "transactions": cluster_store.make_transactions}
        make_stores = kinds.get(name.rsplit("-", 1)[1], cluster_store.make)
        pack(name, folder, make_stores(binary, f"{folder}/store", steps, look))


def make_versions(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, versions_store.make(binary, f"{folder}/store"))


def make_grants(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, grants_store.make(binary, name, f"{folder}/store"))


def make_deletes(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, deletes_store.make(binary, name, f"{folder}/store"))


def make_ids(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, ids_store.make(binary, name, f"{folder}/store"))


def make_touches(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, touches_store.make(binary, name, f"{folder}/store"))


def make_markers(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, markers_store.make(binary, name, f"{folder}/store"))


def make_trim(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, trim_store.make(binary, name, f"{folder}/store"))


def make_leases(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, leases_store.make(binary, name, f"{folder}/store"))


def make_hole(binary, name):
    with tempfile.TemporaryDirectory() as folder:
        pack(name, folder, hole_store.make(binary, name, f"{folder}/store"))


def pack(name, folder, answers):
    """folder: has the store."""
    os.makedirs(FIXTURES, exist_ok=True)
    with tarfile.open(f"{FIXTURES}/{name}.tar.xz", "w:xz", preset=9) as tar:
        tar.add(f"{folder}/store", "store", filter=lambda entry: None if os.path.basename(entry.name) in ("LOCK",) or "/spare." in entry.name else anonymous(entry))
        data = json.dumps(answers, sort_keys=True).encode()
        entry = tarfile.TarInfo("answers.json")
        entry.size = len(data)
        tar.addfile(entry, io.BytesIO(data))
    print(name, os.path.getsize(f"{FIXTURES}/{name}.tar.xz"), "bytes")


def anonymous(entry):
    entry.uid = entry.gid = entry.mtime = 0
    entry.uname = entry.gname = ""
    return entry


# --- opening one ---

def go_on(wire):
    """What was known then holds for what comes now."""
    assert ask(wire, "dup.0", "again", {"Nats-Msg-Id": "id59"}).get("duplicate"), "an id of then is forgotten"
    before = int(json.loads(last(wire, "CNT", "cnt.1"))["val"])
    assert int(ask(wire, "cnt.1", b"", {"Nats-Incr": "+7"})["val"]) == before + 7
    refused = json.loads(wire.request("lim.more", "x").data)
    assert refused["error"]["err_code"] == 10077, refused
    pull(wire, "WQ", "D", 3, ("+ACK",))
    for i in range(50):
        wire.pub(f"$KV.big.k{i}", f"new {i}")
    wire.flush()


def last(wire, stream, subject):
    return base64.b64decode(wire.api(f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject})["message"]["data"]).decode()


def check(binary, name):
    """Yields what is wrong."""
    with tempfile.TemporaryDirectory(prefix="hw-upgrade-") as folder:
        with tarfile.open(f"{FIXTURES}/{name}.tar.xz") as tar:
            tar.extractall(folder)
        with open(f"{folder}/answers.json") as file:
            want = json.load(file)
        if not name.endswith("-target") and glob.glob(f"{folder}/store/**/positions.*", recursive=True):
            yield from check_without_index_files(binary, name, folder, want)
        if "-parity-" in name:
            yield from check_with_bad_sectors(binary, name, folder, want)
        yield from (check_target if name.endswith("-target") else check_store)(binary, name, folder, want)


def check_with_bad_sectors(binary, name, folder, want):
    shutil.copytree(f"{folder}/store", f"{folder}/rotten/store")
    for path in glob.glob(f"{folder}/rotten/store/**/*.run", recursive=True):
        with open(path, "r+b") as file:
            file.seek(4096)
            file.write(bytes(512))
    with Server(binary, jetstream=lines_of(name), directory=f"{folder}/rotten") as server, Wire(server.port) as wire:
        yield from (f"with bad sectors: {line}" for line in differences(want, json.loads(json.dumps(look(wire)))))
        if "reconstructed from parity" not in server.log_text() or "places_lost" in server.log_text():
            yield "the parity files were not used"


def check_without_index_files(binary, name, folder, want):
    shutil.copytree(f"{folder}/store", f"{folder}/bare/store", ignore=shutil.ignore_patterns("idx"))
    with Server(binary, jetstream=lines_of(name), directory=f"{folder}/bare") as server, Wire(server.port) as wire:
        yield from (f"without index files: {line}" for line in differences(want, json.loads(json.dumps(look(wire)))))
        if "places_lost=0" not in server.log_text() or "places_lost=-1" in server.log_text():
            yield "the positions files were not used"


def check_target(binary, name, folder, want):
    target, earlier = f"{folder}/store", want["earlier"]
    yield from tool(binary, name, "backup", "--verify", target)
    if "-scheduled-" in name and [path.rpartition("_")[2] for path in glob.glob(f"{target}/*/schedule1_*")] != [str(900 * 10**9)] * 2:
        yield "the fixture lacks the schedule of a history"
    for where, point, answers in ((f"{folder}/earlier", ["--at", earlier["time"]], earlier["answers"]), (f"{folder}/newest", [], want["newest"])):
        yield from tool(binary, name, "restore", target, f"{where}/store/jetstream", *point)
        yield from check_store(binary, name, where, answers)
    yield from tool(binary, name, "backup", f"{folder}/newest/store", target)
    yield from tool(binary, name, "backup", "--verify", target)
    yield from tool(binary, name, "restore", target, f"{folder}/again", "--at", earlier["time"])


def check_store(binary, name, folder, want):
    store = next(path for path, folders, _ in os.walk(f"{folder}/store") if "log" in folders)
    yield from tool(binary, name, "check-store", store)
    server = Server(binary, jetstream=lines_of(name), directory=folder, monitor=True)
    try:
        if "-erasing-" in name and not files_with(server, SECRET):
            yield "the fixture has nothing to erase"
        for when, end in (("at once", "kill"), ("after a kill", "stop"), ("after a stop", "more"), ("after more was written", "stop")):
            server.start()
            with Wire(server.port) as wire:
                have = json.loads(json.dumps(look(wire)))
                for line in list(differences(want, have))[:10]:
                    yield f"{when}: {line}"
                if "-mirrored-" in name and count_mirrored_leases(wire) != 1:
                    yield f"{when}: the mirror has lost its lease"
                if end == "more" and "-erasing-" in name:
                    until_erased(server)
                    yield from (f"{file} has an erased message" for file in files_with(server, SECRET))
                if end == "more":
                    go_on(wire)
                    if "-sourced-" in name:
                        copy_once_more(wire)
                    settle(wire)
                    want = json.loads(json.dumps(look(wire)))
            server.stop() if end == "stop" else server.kill()
        damage = server.damage_lines()
        with open(f"{folder}/log", errors="replace") as file:
            for line in file:
                if "[ERR]" in line or line.rstrip("\n") in damage:
                    yield f"log: {line.strip()[:300]}"
    finally:
        server.kill()


def check_fixture(binary, file):
    name = file.split(".")[0]
    if "-cluster-" in name:
        stores = {"placeholders": placeholders_store, "readers": readers_store, "regions": regions_store, "s3": s3_store, "keys": keys_store, "failover": failover_store, "policy": policy_store, "evacuated": evacuated_store, "jumped": jumped_store, "level12": level_store, "master": master_store, "missed": missed_store, "removed": removed_store, "rounds": rounds_store, "slots": rounds_store}.get(name.rsplit("-", 1)[1], cluster_store)
        wrong = list(stores.check(binary, f"{FIXTURES}/{file}", look, differences))
    elif "-grants-" in name:
        wrong = list(grants_store.check(binary, f"{FIXTURES}/{file}", differences))
    elif "-deletes-" in name:
        wrong = deletes_store.check(binary, f"{FIXTURES}/{file}")
    elif "-ids-" in name:
        wrong = ids_store.check(binary, f"{FIXTURES}/{file}")
    elif "-touches-" in name:
        wrong = touches_store.check(binary, f"{FIXTURES}/{file}")
    elif "-markers-" in name:
        wrong = markers_store.check(binary, f"{FIXTURES}/{file}")
    elif "-trim-" in name:
        wrong = trim_store.check(binary, f"{FIXTURES}/{file}")
    elif "-leases-" in name:
        wrong = leases_store.check(binary, f"{FIXTURES}/{file}")
    elif "-hole-" in name:
        wrong = hole_store.check(binary, f"{FIXTURES}/{file}")
    elif "-versions-" in name:
        wrong = list(versions_store.check(binary, f"{FIXTURES}/{file}", differences))
    else:
        wrong = list(check(binary, name))
    assert not wrong, "\n".join(wrong)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--make")
    options = runner.parse(parser, jobs=4)
    if options.make:
        maker = make_cluster if "-cluster-" in options.make else make_target if options.make.endswith("-target") else make
        maker = make_grants if "-grants-" in options.make else maker
        maker = make_touches if "-touches-" in options.make else maker
        maker = make_leases if "-leases-" in options.make else maker
        maker = make_ids if "-ids-" in options.make else maker
        maker = make_markers if "-markers-" in options.make else maker
        maker = make_trim if "-trim-" in options.make else maker
        maker = make_hole if "-hole-" in options.make else maker
        (make_versions if "-versions-" in options.make else make_deletes if "-deletes-" in options.make else maker)(options.binary, options.make)
        return 0
    for file in sorted(os.listdir(FIXTURES)):
        if file.endswith(".tar.xz"):
            runner.add(file.split(".")[0], lambda options, file=file: check_fixture(options.binary, file))
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
