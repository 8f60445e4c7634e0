"""The binary is changed, configuration and store directory stay: what nats-server stored is there, and its files are as they were."""
import contextlib
import glob
import hashlib
import json
import os
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile

from lib.blackbox.backups import command, fill, genuine, give_up, is_given_up_kept, raise_first_seq, same, span, until, view
from lib.blackbox.starts import health, launch
from lib.blackbox.takeover import ACCOUNTS, FIXTURE_KINDS, HOUR, consumer, created, empty, look, stream, take, without_birth
from lib.server import HANG_S, Server, free_port
from lib.server import until as until_now
from lib.wire import Wire
from run import Skip, test


def files_of(folder):
    """What nats-server has written."""
    found = {}
    for top, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(top, name)
            if "/streams/" in path:
                with open(path, "rb") as file:
                    found[path] = hashlib.sha256(file.read()).hexdigest()
    return found


@test(workers=(1, 4))
def store_of_the_genuine_server_is_taken_over(context, conf):
    with Server(genuine()) as one:
        with Wire(one.port) as wire:
            fill(wire)
            before = view(wire)
        one.stop()
        files = files_of(one.dir)
        for _ in range(2):
            with Server(context.binary, conf=conf, directory=one.dir) as two, Wire(two.port) as wire:
                same(dict(before, state=dict(before["state"])), view(wire))
        assert files_of(one.dir) == files


@test()
def a_store_is_backed_up_while_the_files_of_nats_server_lie_beside_it(context):
    with Server(genuine()) as one:
        with Wire(one.port) as wire:
            fill(wire)
            before = view(wire)
        one.stop()
        store, backup = f"{one.dir}/store", f"{one.dir}/backup"
        with Server(context.binary, directory=one.dir):
            command(context, "check-store", store)
            command(context, "backup", store, backup)
        shutil.rmtree(store)
        command(context, "restore", backup, store)
        with Server(context.binary, directory=one.dir) as two, Wire(two.port) as wire:
            same(before, view(wire))


@test()
def nats_server_is_healthy_on_the_way_back(context):
    cluster = 'server_name: one\ncluster { name: C, listen: "127.0.0.1:-1" }\n'
    with Server(genuine(), monitor=True) as one:
        with Wire(one.port) as wire:
            raise_first_seq(wire)
        one.stop()
        os.makedirs(f"{one.dir}/store/jetstream/takeover/log")  # as a crash of an earlier release leaves it
        with Server(context.binary, conf=cluster, directory=one.dir) as two, Wire(two.port) as wire:
            assert span(wire) == (3, 1, 3)
            assert command(context, "check-store", f"{one.dir}/store/jetstream")["server"] == "one"
        assert one.start().get("/healthz")["status"] == "ok"


@test()
def a_store_among_the_files_of_nats_server_stays_there(context):
    with Server(genuine()) as one:
        with Wire(one.port) as wire:
            stream(wire, "S")
        one.stop()
        beside = f"{one.dir}/store/jetstream.holdwater"
        open(beside, "w").close()  # no folder can be made there
        with Server(context.binary, directory=one.dir) as two, Wire(two.port) as wire:
            assert "shares its directory" in two.log_text()
            wire.request("S", "new")
        os.remove(beside)
        with Server(context.binary, directory=one.dir) as two, Wire(two.port) as wire:
            assert span(wire) == (1, 1, 1) and not os.path.exists(beside)


def after_takeover(context, prepare, look, is_killed):
    with Server(genuine()) as one:
        with Wire(one.port) as wire:
            prepare(wire)
        one.kill() if is_killed else one.stop()
        with Server(context.binary, directory=one.dir) as two, Wire(two.port) as wire:
            return look(wire)


@test()
def messages_below_first_seq_are_taken_over(context):
    for is_killed in (False, True):
        assert after_takeover(context, raise_first_seq, span, is_killed) == (3, 1, 3)


@test()
def messages_with_wildcards_or_over_a_lowered_size_limit_are_taken_over(context):
    def prepare(wire):
        config = stream(wire, "S", subjects=["s.>"])["config"]
        wire.request("s.*", "x"), wire.request("s.a", "x" * 1000)
        created(wire.api("STREAM.UPDATE.S", config | {"max_msg_size": 100}))

    assert after_takeover(context, prepare, span, False) == (2, 1, 2)


@test()
def a_takeover_has_the_consumers_that_the_genuine_server_would_start_with(context):
    def prepare(wire):
        config = stream(wire, "S", subjects=["s"])["config"]
        consumer(wire, "S", "A"), consumer(wire, "S", "B"), consumer(wire, "S", "CYCLE", deliver_subject="out")
        created(wire.api("STREAM.UPDATE.S", config | {"subjects": ["s", "out"], "max_consumers": 1}))

    assert after_takeover(context, prepare, lambda wire: wire.api("CONSUMER.NAMES.S")["consumers"], False) == ["A", "B"]


@test()
def a_message_that_reached_max_deliver_stays_after_a_takeover(context):
    assert after_takeover(context, give_up, is_given_up_kept, False)


@test()
def a_batch_whose_last_message_was_erased_is_taken_over(context):
    def prepare(wire):
        stream(wire, "S", subjects=["s"], allow_atomic=True)
        for n in (1, 2, 3):
            wire.request("s", "x", headers={"Nats-Batch-Id": "b", "Nats-Batch-Sequence": str(n), **({"Nats-Batch-Commit": "1"} if n == 3 else {})})
        created(wire.api("STREAM.MSG.DELETE.S", {"seq": 3}))

    assert after_takeover(context, prepare, span, True) == (2, 1, 3)


# --- every kind of stream ---


def plain(wire, compression="none"):
    """Gaps at both ends and inside, several blocks, large and empty messages."""
    stream(wire, "PLAIN", subjects=["plain.>"], compression=compression)
    for i in range(3000):
        wire.pub(f"plain.{i % 50}", os.urandom(3000) + b"x" * 3000, headers={"N": str(i)} if i % 3 == 0 else None)
    wire.request("plain.big", os.urandom(900_000))
    wire.request("plain.empty", "")
    for seq in (1, 2, 3, 500, 501, 777, 3001, 3002):
        created(wire.api("STREAM.MSG.DELETE.PLAIN", {"seq": seq}))
    created(wire.api("STREAM.MSG.DELETE.PLAIN", {"seq": 600, "no_erase": True}))
    created(wire.api("STREAM.PURGE.PLAIN", {"filter": "plain.7"}))


def limited(wire):
    """What limits have removed, and what they hold."""
    stream(wire, "KV_K", subjects=["$KV.K.>"], max_msgs_per_subject=3, allow_rollup_hdrs=True, deny_delete=True, allow_direct=True, discard="new",
           discard_new_per_subject=False)
    stream(wire, "LAST", subjects=["last.>"], max_msgs=100, duplicate_window=HOUR)
    for i in range(1000):
        wire.pub(f"$KV.K.key{i % 40}", f"value {i}")
        wire.pub(f"last.{i}", f"value {i}", headers={"Nats-Msg-Id": f"id{i}"})
    wire.request("$KV.K.key7", "", headers={"KV-Operation": "DEL"})
    wire.request("$KV.K.key8", "", headers={"KV-Operation": "PURGE", "Nats-Rollup": "sub"})


def worked(wire):
    """What consumers have removed, and what they hold."""
    stream(wire, "WORK", subjects=["work.>"], retention="workqueue")
    stream(wire, "TOLD", subjects=["told.>"], retention="interest")
    consumer(wire, "WORK", "W", metadata={"a": "b"})
    created(wire.api("CONSUMER.CREATE.TOLD", {"stream_name": "TOLD", "config": {"name": "GOES", "ack_policy": "none", "inactive_threshold": HOUR}}))
    consumer(wire, "TOLD", "T1"), consumer(wire, "TOLD", "T2", filter_subject="told.1")
    for i in range(300):
        wire.pub(f"work.{i % 3}", f"job {i}"), wire.pub(f"told.{i % 3}", f"news {i}")
    wire.flush()
    for name, by in (("WORK", "W"), ("TOLD", "T1"), ("TOLD", "T2")):
        for n, msg in enumerate(take(wire, name, by, 60)):
            if n % 4 != 1:
                wire.request(msg.reply, "+ACK")
            elif n % 8 == 1:
                wire.pub(msg.reply, "-NAK")
        take(wire, name, by, 3)
    stream(wire, "OBJ_O", subjects=["$O.O.C.>", "$O.O.M.>"], allow_rollup_hdrs=True, allow_direct=True)
    for i in range(10):
        wire.request("$O.O.C.abc", os.urandom(128 * 1024))
    wire.request("$O.O.M.bmFtZQ==", json.dumps({"name": "name", "bucket": "O", "nuid": "abc", "size": 1280 * 1024, "chunks": 10}), headers={"Nats-Rollup": "sub"})


def timed(wire):
    """Times to live, schedules, counters."""
    stream(wire, "TTL", subjects=["ttl.>"], allow_msg_ttl=True, subject_delete_marker_ttl=HOUR, allow_rollup_hdrs=True, max_age=2 * HOUR)
    for i in range(50):
        wire.request(f"ttl.{i}", "x", headers={"Nats-TTL": "1h" if i % 2 else "never"})
    stream(wire, "PLAN", subjects=["plan.>", "planned.>"], allow_msg_schedules=True, allow_msg_ttl=True)
    wire.request("plan.once", "x", headers={"Nats-Schedule": "@at 2100-01-01T00:00:00Z", "Nats-Schedule-Target": "planned.once"})
    stream(wire, "COUNT", subjects=["count.>"], allow_msg_counter=True, allow_direct=True)
    for i in range(100):
        wire.request(f"count.{i % 7}", "", headers={"Nats-Incr": f"+{i}"})


def configured(wire):
    """What configs can say of streams and consumers."""
    for name, config in (
            ("SEALED", {}), ("REPUBLISHED", {"republish": {"src": "REPUBLISHED.>", "dest": "copy.>"}}),
            ("TRANSFORMED", {"subject_transform": {"src": "TRANSFORMED.>", "dest": "to.>"}}),
            ("DESCRIBED", {"no_ack": False, "max_msg_size": 1000, "max_consumers": 5, "description": "täxt \"q\"", "metadata": {"k": "v ü"}}),
            ("AGED", {"max_age": HOUR, "discard": "new", "max_msgs": 5}),
            ("HELD-x_1", {"consumer_limits": {"inactive_threshold": HOUR, "max_ack_pending": 10}}),
            ("READ", {})):
        stream(wire, name, subjects=[f"{name}.>"], **config)
        wire.request(f"{name}.a", "x")
    created(wire.api("STREAM.UPDATE.SEALED", {"name": "SEALED", "subjects": ["SEALED.>"], "sealed": True}))
    consumer(wire, "HELD-x_1", "C", max_ack_pending=5, inactive_threshold=HOUR)
    consumer(wire, "READ", "PUSHED", deliver_subject="deliver.to", filter_subjects=["READ.a", "READ.b"])
    consumer(wire, "READ", "PATIENT", backoff=[HOUR, 2 * HOUR], max_deliver=5)
    consumer(wire, "READ", "ONCE", max_deliver=1)
    consumer(wire, "READ", "GROUPED", priority_groups=["g"], priority_policy="overflow")
    take(wire, "READ", "ONCE", 1), take(wire, "READ", "PATIENT", 1)
    created(wire.api("CONSUMER.PAUSE.READ.PUSHED", {"pause_until": "2100-01-01T00:00:00Z"}))


def copied(wire):
    """A mirror and a stream with sources, whose origins go on."""
    stream(wire, "ORIGIN", subjects=["origin.>"]), stream(wire, "OTHER", subjects=["other.>"])
    stream(wire, "MIRROR", mirror={"name": "ORIGIN"})
    stream(wire, "SOURCED", sources=[{"name": "ORIGIN", "filter_subject": "origin.1"}, {"name": "OTHER", "subject_transforms": [{"src": "other.*", "dest": "moved.{{wildcard(1)}}"}]}])
    publish_origins(wire, 200)


def publish_origins(wire, count):
    for i in range(count):
        wire.request(f"origin.{i % 4}", str(i)), wire.request(f"other.{i % 2}", str(i))
    until(lambda: wire.api("STREAM.INFO.MIRROR")["state"]["last_seq"] == wire.api("STREAM.INFO.ORIGIN")["state"]["last_seq"])
    until(lambda: wire.api("STREAM.INFO.SOURCED")["state"]["messages"] * 4 == wire.api("STREAM.INFO.ORIGIN")["state"]["messages"] * 5)


def compare(before, after):
    assert sorted(before) == sorted(after), (sorted(before), sorted(after))
    for name in before:
        for part in before[name]:
            one, two = before[name][part], after[name][part]
            if part == "messages":
                assert sorted(one) == sorted(two), (name, sorted(set(one) ^ set(two)))
            for key in one if isinstance(one, dict) else ():
                assert one[key] == two.get(key), (name, part, key, one[key], two.get(key))
            assert one == two, (name, part, one, two)


def round_trip(context, *makers, conf="", jetstream=True, end=Server.stop, binary=None, then=None):
    """Fills a store, ends its server, and looks at it with ours."""
    with Server(binary or genuine(), conf=ACCOUNTS + conf, jetstream=jetstream) as one:
        with Wire(one.port) as wire:
            for make in makers:
                make(wire)
            before = look(wire)
        end(one)
        files = files_of(one.dir)
        with Server(context.binary, conf=ACCOUNTS + conf, jetstream=jetstream, directory=one.dir) as two, Wire(two.port) as wire:
            compare(before, look(wire))
            if then:
                then(wire)
        assert files_of(one.dir) == files


@test()
def plain_streams_are_taken_over(context):
    round_trip(context, plain)


@test()
def limited_streams_are_taken_over(context):
    round_trip(context, limited)


@test()
def configs_are_taken_over(context):
    round_trip(context, configured)


@test()
def sequences_of_empty_streams_are_taken_over(context):
    round_trip(context, empty)


@test()
def consumers_and_what_they_hold_are_taken_over(context):
    round_trip(context, worked)


@test()
def streams_with_times_and_counters_are_taken_over(context):
    def goes_on(wire):
        assert json.loads(wire.request("count.1", "", headers={"Nats-Incr": "+1"}).data)["val"] == str(sum(range(1, 100, 7)) + 1)

    round_trip(context, timed, then=goes_on)


@test()
def mirrors_and_sources_that_are_taken_over_go_on_where_they_were(context):
    round_trip(context, copied, then=lambda wire: publish_origins(wire, 40))


@test()
def compressed_streams_are_taken_over(context):
    round_trip(context, lambda wire: plain(wire, "s2"))


@test()
def encrypted_streams_are_taken_over(context):
    for cipher in ("chacha", "aes"):
        round_trip(context, lambda wire: plain(wire, "s2"), worked, empty, jetstream=f"key: secret, cipher: {cipher}\n")


@test()
def store_of_a_killed_server_is_taken_over(context):
    round_trip(context, plain, limited, worked, empty, end=Server.kill)


# --- earlier versions ---


@test()
def stores_of_earlier_versions_are_taken_over(context):
    paths = glob.glob(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "takeover", "fixtures", "*.tar.xz"))
    assert paths
    for path in paths:
        kind = path.rsplit("-", 1)[1].split(".")[0]
        with tempfile.TemporaryDirectory() as folder:
            with tarfile.open(path) as archive:
                archive.extractall(folder)
            with open(f"{folder}/shown.json") as file:
                shown = json.load(file)
            with Server(context.binary, conf=ACCOUNTS, jetstream=FIXTURE_KINDS[kind], directory=folder) as server, Wire(server.port) as wire:
                compare(shown, json.loads(json.dumps(without_birth(look(wire)))))


# --- what cannot be read ---

def filled(*makers, conf="", jetstream=True):
    """A stopped server's folder, and what it showed; the caller closes it."""
    one = Server(genuine(), conf=ACCOUNTS + conf, jetstream=jetstream).start()
    with Wire(one.port) as wire:
        for make in makers:
            make(wire)
        before = look(wire)
    one.stop()
    return one, before


def flip(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 1]))


def refused(context, one, jetstream=True):
    """The log of a start that ends by itself."""
    server = Server(context.binary, conf=ACCOUNTS, jetstream=jetstream, directory=one.dir)
    try:
        server.start()
    except RuntimeError as why:
        return str(why)
    finally:
        server.close()
    raise AssertionError("it started")


@test()
def damage_is_named_and_refuses_the_start_unless_told_otherwise(context):
    one, before = filled(plain, worked)
    with contextlib.closing(one):
        block = f"{one.dir}/store/jetstream/A/streams/PLAIN/msgs/1.blk"
        flip(block, 3_000_000)
        files = files_of(one.dir)
        log = refused(context, one)
        assert "account=A stream=PLAIN: msgs/" in log and "damaged" in log and "takeover: partial" in log, log
        assert not glob.glob(f"{one.dir}/store/*/SUPER*") and not glob.glob(f"{one.dir}/store/*/takeover")
        with Server(context.binary, conf=ACCOUNTS, jetstream="takeover: partial\n", directory=one.dir) as two, Wire(two.port) as wire:
            after = look(wire)
            gone = set(before["PLAIN"]["messages"]) - set(after["PLAIN"]["messages"])
            assert len(gone) == 1 and all(after["PLAIN"]["messages"][seq] == message for seq, message in before["PLAIN"]["messages"].items() if seq not in gone)
            del before["PLAIN"], after["PLAIN"]
            compare(before, after)
            assert "account=A stream=PLAIN: msgs/" in two.log_text()
        assert files_of(one.dir) == files


@test()
def each_kind_of_damage_is_named(context):
    one, _ = filled(plain, worked)
    with contextlib.closing(one):
        top = f"{one.dir}/store/jetstream/A/streams"
        blocks = sorted(glob.glob(f"{top}/PLAIN/msgs/*.blk"))
        for path, spoil, words in (
                (blocks[0], lambda path: flip(path, 2_000_000), "PLAIN: msgs/"),
                (blocks[0], lambda path: os.truncate(path, 1_000_000), "PLAIN: msgs/"),
                (blocks[0], os.remove, "messages are not there"),
                (f"{top}/PLAIN/meta.inf", lambda path: flip(path, 30), "PLAIN: meta.inf: damaged"),
                (f"{top}/PLAIN/meta.sum", os.remove, "PLAIN: meta.inf: missing"),
                (f"{top}/WORK/obs/W/o.dat", lambda path: os.truncate(path, 4), "WORK: obs/W/: damaged"),
                (f"{top}/WORK/obs/W/meta.inf", lambda path: flip(path, 30), "WORK: obs/W/: damaged")):
            shutil.copy2(path, f"{one.dir}/kept")
            spoil(path)
            answer = command(context, "import", f"{one.dir}/store", "--dry-run", code=1)
            assert any(words in problem for problem in answer["problems"]), (words, answer["problems"])
            assert words in command(context, "import", f"{one.dir}/store", "-sd", f"{one.dir}/target", code=2)["error"]
            assert not glob.glob(f"{one.dir}/target/**/SUPER*", recursive=True)
            shutil.copy2(f"{one.dir}/kept", path)
        assert command(context, "import", f"{one.dir}/store", "--dry-run")["problems"] == []


@test()
def a_link_to_nowhere_and_unreadable_positions_of_sources_are_named(context):
    def link(path):
        os.symlink(f"{one.dir}/unmounted", path)

    one, _ = filled(worked, copied)
    with contextlib.closing(one):
        for name, spoil, words in (
                ("A", link, "stream=*: a link leads nowhere"),
                ("A/streams", link, "stream=*: a link leads nowhere"),
                *((f"A/streams/WORK{part}", link, "stream=WORK: a link leads nowhere") for part in ("", "/msgs", "/obs", "/obs/W", "/obs/W/o.dat")),
                ("A/streams/SOURCED/sources.db", os.mkdir, "stream=SOURCED: sources.db: ")):
            path = f"{one.dir}/store/jetstream/{name}"
            os.rename(path, f"{one.dir}/kept")
            spoil(path)
            assert words in refused(context, one), name
            os.remove(path) if os.path.islink(path) else os.rmdir(path)
            os.rename(f"{one.dir}/kept", path)
            os.truncate(f"{one.dir}/log", 0)


@test()
def a_folder_that_cannot_be_listed_is_not_said_to_hold_streams(context):
    with Server(context.binary) as server:
        server.stop()
        os.mkdir(f"{server.dir}/store/jetstream/other")
        os.symlink("streams", f"{server.dir}/store/jetstream/other/streams")
        log = server.start().log_text()
        assert "are not taken over" not in log and "/jetstream/other/streams" in log, log


@test()
def half_a_batch_of_a_killed_server_is_not_taken(context):
    def batches(wire):
        stream(wire, "B", subjects=["b"], allow_atomic=True)
        for batch in ("one", "two"):
            for n in (1, 2, 3):
                headers = {"Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(n), **({"Nats-Batch-Commit": "1"} if n == 3 else {})}
                answer = wire.request("b", f"{batch} {n}", headers=headers)
        assert json.loads(answer.data)["seq"] == 6, answer

    one, before = filled(batches)
    with contextlib.closing(one):
        folder = f"{one.dir}/store/jetstream/A/streams/B/msgs"
        os.remove(f"{folder}/index.db")  # as a kill leaves it, in the midst of the second batch
        with open(f"{folder}/1.blk", "r+b") as file:
            data, at = file.read(), 0
            for _ in range(5):
                at += int.from_bytes(data[at:at + 4], "little") & 0x7fffffff
            file.truncate(at)
        with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port) as wire:
            after = look(wire)["B"]["messages"]
            assert after == {seq: before["B"]["messages"][seq] for seq in (1, 2, 3)}, after


# --- by hand ---

@test()
def import_does_the_same_by_hand(context):
    one, before = filled(plain, limited, worked, empty)
    with contextlib.closing(one):
        files = files_of(one.dir)
        dry = command(context, "import", f"{one.dir}/store", "--dry-run")
        assert dry["streams"] == len(before) and dry["messages"] == sum(len(seen["messages"]) for seen in before.values())
        assert dry["bytes"] == sum(seen["state"]["bytes"] for seen in before.values())
        assert not os.path.exists(f"{one.dir}/other/store")
        done = command(context, "import", f"{one.dir}/store/jetstream", "-sd", f"{one.dir}/other/store")
        assert {key: done[key] for key in ("streams", "consumers", "messages", "bytes")} == {key: dry[key] for key in ("streams", "consumers", "messages", "bytes")}
        with Server(context.binary, conf=ACCOUNTS, directory=f"{one.dir}/other") as two, Wire(two.port) as wire:
            compare(before, look(wire))
            command(context, "import", f"{one.dir}/store", "-sd", f"{one.dir}/other/store", code=2)  # in use
        again = command(context, "import", f"{one.dir}/store", "-sd", f"{one.dir}/other/store")
        assert again["streams"] == 0 and all(stream["was_there"] for stream in again["details"])
        assert files_of(one.dir) == files
        command(context, "import", f"{one.dir}/other", code=2)


@test()
def streams_are_imported_into_a_store_that_is_there(context):
    one, before = filled(worked)
    with contextlib.closing(one):
        with Server(context.binary, conf=ACCOUNTS, jetstream="takeover: off\n", directory=one.dir) as two, Wire(two.port) as wire:
            assert not look(wire)
            stream(wire, "MINE", subjects=["mine"]), stream(wire, "TOLD", subjects=["other"])
            wire.request("mine", "x")
        with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port) as wire:
            assert "holdwater import" in two.log_text() and sorted(look(wire)) == ["MINE", "TOLD"]
        answer = command(context, "import", f"{one.dir}/store", code=1)
        assert "TOLD" in answer["problems"][0] and "in use" in answer["problems"][0], answer
        with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port) as wire:
            after = look(wire)
            assert after.pop("MINE")["messages"] and not after.pop("TOLD")["messages"]
            del before["TOLD"]
            compare(before, after)


@test()
def import_of_an_encrypted_store_wants_its_key(context):
    one, before = filled(worked, jetstream="key: secret\n")
    with contextlib.closing(one):
        assert "key" in command(context, "import", f"{one.dir}/store", "--dry-run", code=1)["problems"][0]
        with open(f"{one.dir}/key", "w") as file:
            file.write("secret\n")
        command(context, "import", f"{one.dir}/store", "-sd", f"{one.dir}/other/store", "--key-file", f"{one.dir}/key")
        with Server(context.binary, conf=ACCOUNTS, jetstream="key: secret\n", directory=f"{one.dir}/other") as two, Wire(two.port) as wire:
            compare(before, look(wire))


# --- interruptions ---

@test(heavy=True)
def healthz_tells_how_far_a_takeover_is_and_a_stop_ends_it(context):
    with Server(genuine()) as one:
        with Wire(one.port) as wire:
            stream(wire, "S", subjects=["s.>"])
            for count in range(5000, 300_001, 5000):  # more at a time are dropped
                wire.send(b"PUB s.x 40\r\n%040d\r\n" % count * 5000)
                until(lambda count=count: wire.api("STREAM.INFO.S")["state"]["messages"] == count)
        one.stop()
        port, monitor = free_port(), free_port()
        def state():
            return health(monitor)[1].get("error", "")
        process = launch(context, one, port, monitor)
        try:
            until(lambda: "taking over the store of nats-server, " in state() and "; 1 stream is not ready: '$G > S'" in state())
            process.expected.add(1)  # the takeover is not done
            process.terminate()
            process.wait(HANG_S)
            assert not glob.glob(f"{one.dir}/store/*/SUPER*") and not glob.glob(f"{one.dir}/store/*/takeover*")
            process = launch(context, one, port, monitor)
            until(lambda: health(monitor)[0] == 200)
            with Wire(port) as wire:
                assert wire.api("STREAM.INFO.S")["state"]["messages"] == 300_000
        finally:
            process.terminate(), process.wait()


def kill_when(context, one, seen):
    """Starts a server and kills it as soon as seen(its log) says so; False: it was ready before."""
    ready = f"{one.dir}/ready"
    log_path = f"{one.dir}/log"
    with open(log_path, "w") as log:
        process = subprocess.Popen([context.binary, "-c", f"{one.dir}/server.conf", "-P", ready], stdout=subprocess.DEVNULL, stderr=log)
    try:
        while not seen():
            if os.path.exists(ready):
                return False
            assert process.poll() is None
        return True
    finally:
        process.kill(), process.wait()
        if os.path.exists(ready):
            os.remove(ready)


@test()
def killed_takeover_begins_anew(context):
    one, before = filled(plain, limited, worked, empty)
    with contextlib.closing(one):
        store, files = f"{one.dir}/store/jetstream.holdwater", files_of(one.dir)

        def lines(count):
            with open(f"{one.dir}/log", errors="replace") as file:
                return file.read().count("stream taken over") >= count

        kills = sum(kill_when(context, one, seen) for seen in (
            lambda: os.path.exists(f"{store}/takeover"),
            lambda: os.path.exists(f"{store}/takeover/log"),
            *(lambda count=count: lines(count) for count in range(1, len(before) + 1)),
            lambda: os.path.exists(f"{store}/takeover.whole"),
            lambda: os.path.exists(f"{store}/SUPER.a") or os.path.exists(f"{store}/log")))
        assert kills > 3
        with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port) as wire:
            compare(before, look(wire))
        assert files_of(one.dir) == files and not glob.glob(f"{store}/takeover*")


@test()
def half_moved_store_of_a_takeover_is_completed(context):
    one, before = filled(worked, limited)
    with contextlib.closing(one):
        store = f"{one.dir}/store/jetstream.holdwater"
        command(context, "import", f"{one.dir}/store")
        names = [name for name in sorted(os.listdir(store)) if name not in ("A", "LOCK")]
        for count in range(len(names) + 1):
            os.mkdir(f"{store}/takeover.whole")
            for name in names[:count]:
                os.rename(f"{store}/{name}", f"{store}/takeover.whole/{name}")
            with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port) as wire:
                compare(before, look(wire))
            names = [name for name in sorted(os.listdir(store)) if name not in ("A", "LOCK")]


@test()
def takeover_without_space_refuses_the_start(context):
    one, before = filled(plain)
    folder = tempfile.mkdtemp(prefix="hw-small-")
    with contextlib.closing(one):
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=90m", "tmpfs", folder], capture_output=True, check=False).returncode:
            os.rmdir(folder)
            raise Skip("mounting a small file system needs root")
        try:
            shutil.copytree(f"{one.dir}/store", f"{folder}/store")
            small = Server(context.binary, directory=folder)
            log = refused(context, small)
            assert "must be free" in log, log
            assert os.listdir(f"{folder}/store/jetstream") == ["A"] and not glob.glob(f"{folder}/store/*/SUPER*")
            subprocess.run(["mount", "-o", "remount,size=400m", folder], check=True)
            with Server(context.binary, conf=ACCOUNTS, directory=folder) as two, Wire(two.port) as wire:
                compare(before, look(wire))
        finally:
            subprocess.run(["umount", folder], check=True)
            os.rmdir(folder)


@test()
def a_reload_that_switches_jetstream_on_takes_over_beside_the_monitoring_port(context):
    def has_started():
        two.get("/varz")
        return "to start JetStream" in two.log_text()

    one, before = filled(plain)
    with contextlib.closing(one), Server(context.binary, ACCOUNTS, directory=one.dir, jetstream=False, monitor=True) as two:
        with open(f"{one.dir}/server.conf", "a") as conf:
            conf.write(f'\njetstream {{ store_dir: "{one.dir}/store" }}\n')
        two.signal(signal.SIGHUP)
        until_now(has_started, two.log_text)
        with Wire(two.port) as wire:
            compare(before, look(wire))


@test()
def accounts_that_are_not_configured_are_taken_over_too(context):
    with Server(genuine(), conf=ACCOUNTS) as one:
        with Wire(one.port, {"user": "b", "pass": "b"}) as wire:
            stream(wire, "THEIRS", subjects=["theirs"])
            wire.request("theirs", "x")
            before = look(wire)
        one.stop()
        with Server(context.binary, directory=one.dir) as two, Wire(two.port) as wire:
            assert not look(wire)
        with Server(context.binary, conf=ACCOUNTS, directory=one.dir) as two, Wire(two.port, {"user": "b", "pass": "b"}) as wire:
            compare(before, look(wire))


@test()
def store_of_a_member_of_a_cluster_is_taken_over(context):
    def member(name, route):
        return Server(genuine(), conf=ACCOUNTS + f'server_name: {name}\ncluster {{ name: C, listen: "127.0.0.1:-1", routes: ["{route}"] }}\n')

    with socket.socket() as nobody:  # nats-server wants a route on the first one too
        nobody.bind(("127.0.0.1", 0))
        with member("a", "nats://127.0.0.1:%d" % nobody.getsockname()[1]) as a:
            with open(glob.glob(f"{a.dir}/*.ports")[0]) as file:
                route = json.load(file)["cluster"][0]
            with member("b", route) as b, Wire(a.port) as wire:
                def answer(subject, body=None):  # nats-server drops requests while it elects
                    return until_now(lambda: (got := wire.api(subject, body, timeout=1)) and "error" not in got and got, subject)

                answer("STREAM.CREATE.R", {"name": "R", "subjects": ["r"], "num_replicas": 2})
                answer("CONSUMER.CREATE.R.c", {"stream_name": "R", "config": {"durable_name": "c", "ack_policy": "explicit"}})
                answer("CONSUMER.INFO.R.c")
                for n in range(5):
                    wire.request("r", str(n))
                leader = {"a": a, "b": b}[answer("STREAM.INFO.R")["cluster"]["leader"]]
                before = look(wire)["R"]
                a.stop(), b.stop()
                with Server(context.binary, conf=ACCOUNTS, directory=leader.dir) as ours, Wire(ours.port) as wire:
                    after = look(wire)["R"]
                for folder, words in (f"{a.dir}/copied", []), (f"{a.dir}/converted", ["--standalone"]):
                    command(context, "import", f"{leader.dir}/store", "-sd", f"{folder}/store", *words)
                    assert os.path.exists(f"{folder}/store/jetstream/log") == bool(words)
                    with Server(context.binary, conf=ACCOUNTS, directory=folder) as ours, Wire(ours.port) as wire:
                        assert look(wire)["R"] == after
    assert len(after["messages"]) == 5 and after["messages"] == before["messages"]
    assert after["config"]["num_replicas"] == 1 and after["consumers"]["c"]["num_pending"] == 5
