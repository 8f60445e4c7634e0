"""A single server starts with a hole in its log. Later writes keep their sequences and outcomes, or their stream is offline."""

import contextlib
import json
import os
import subprocess
import urllib.error
from pathlib import Path
from unittest import mock

from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

PAGE = 4096
OFFLINE = 10194
BUCKET = {"name": "S", "subjects": ["S.>"], "max_msgs_per_subject": 1, "discard": "new", "allow_direct": True, "allow_atomic": True}
JUMPING = BUCKET | {"metadata": {"holdwater.sequence_jump": "true"}}
ACCOUNTS = "accounts { APP { jetstream: on, users: [{user: app, password: p}] }, $SYS { users: [{user: sys, password: p}] } }\n"


def expect(seq):
    return {"Nats-Expected-Last-Subject-Sequence": seq}


def put(wire, key, value=b"v", headers=None):
    """Returns the sequence, or None if nothing was stored."""
    return put_together(wire, [(key, value, headers)])[0]


def put_together(wire, writes):
    """In one packet, so each is appended before the previous one is applied."""
    inboxes, packet = [wire.new_inbox() for _ in writes], []
    with mock.patch.object(wire, "send", packet.append):
        for (key, value, headers), inbox in zip(writes, inboxes, strict=True):
            wire.pub(f"S.{key}", value, inbox, headers)
    wire.send(b"".join(packet))
    acks = [json.loads(wire.take(lambda op, to=inbox: op.subject == to).data or "{}") for inbox in inboxes]
    return [None if ack.get("duplicate") else ack.get("seq") or None for ack in acks]


def put_batch(wire, keys):
    for number, key in enumerate(keys, 1):
        headers = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": number}
        put(wire, key, headers=headers | ({"Nats-Batch-Commit": 1} if number == len(keys) else {}))


def commit(wire, *keys):
    assert "error" not in wire.api("HW.TXN", {"ops": [{"stream": "S", "subject": f"S.{key}"} for key in keys]})


def messages(wire, first):
    last = wire.api("STREAM.INFO.S")["state"]["last_seq"]
    return {seq: wire.api("STREAM.MSG.GET.S", {"seq": seq}).get("message") for seq in range(first, last + 1)}


def log_file(server):
    return Path(server.dir, "store/jetstream/log/1.log")


def log_end(server):
    return -(-len(log_file(server).read_bytes().rstrip(b"\0")) // PAGE) * PAGE


def overwrite(server, at, data):
    """Returns what was there."""
    with log_file(server).open("r+b") as file:
        before = os.pread(file.fileno(), len(data), at)
        os.pwrite(file.fileno(), data, at)
    return before


def write_what_gets_lost(server, wire):
    """Entries with no sequence, with one and with several. Returns their range in the log, and the sequence of the key "hit"."""
    begin = log_end(server)
    put(wire, "blob", os.urandom(40_000))
    put_batch(wire, "abcde")
    commit(wire, "f", "g")
    put(wire, "old", b"newer", {"Nats-Msg-Id": "once"})
    seq = put(wire, "hit")
    return begin, log_end(server), seq


def swaps(wire, hit):
    writes = [("new", b"1", expect(0)), ("hit", b"no", expect(0)), ("old", b"no", expect(1)), ("hit", b"2", expect(hit))]
    assert put_together(wire, [*writes, ("hit", b"no", expect(hit))]) == [hit + 1, None, None, hit + 2, None]


def repeats(wire, hit):
    assert put_together(wire, [("x", b"1", None), ("y", b"no", {"Nats-Msg-Id": "once"})]) == [hit + 1, None]


def check_later_writes(context, write, options=""):
    with Server(context.binary, jetstream=f" segment_bytes: 1MB\n{options}", monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", BUCKET)
            put(wire, "old")
            begin, end, hit = write_what_gets_lost(server, wire)
            write(wire, hit)
            before = messages(wire, hit + 1)
        server.kill()
        overwrite(server, begin, bytes(end - begin))
        for stop in server.kill, server.stop, server.stop:
            server.start()
            with Wire(server.port) as wire:
                assert messages(wire, hit + 1) == before
                assert wire.api("STREAM.INFO.S")["state"]["lost"]["msgs"] == list(range(2, hit + 1))
                assert put(wire, f"next{len(before)}") == hit + len(before) + 1
                before = messages(wire, hit + 1)
            stop()


@test()
def writes_after_a_hole_keep_their_sequences_and_outcomes(context):
    def write(wire, hit):
        swaps(wire, hit)
        repeats(wire, hit + 2)
        put_batch(wire, "hij")
        put(wire, "last", os.urandom(40_000))

    for options in "", " key: secret\n":
        check_later_writes(context, write, options)


@test()
def so_do_the_last_writes_before_a_kill(context):
    check_later_writes(context, swaps)
    check_later_writes(context, lambda wire, hit: put(wire, "hit", headers=expect(hit)))
    check_later_writes(context, lambda wire, _: commit(wire, "x", "y"))


@test()
def the_sequences_of_a_lost_end_are_not_used_again(context):
    with Server(context.binary, args=["--workers", "1"], jetstream=" segment_bytes: 1MB\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", BUCKET)
            wire.api("STREAM.CREATE.OTHER", {"name": "OTHER"})
            wire.request("OTHER")
            begin, end, hit = write_what_gets_lost(server, wire)
            wire.request("OTHER")
        server.kill()
        overwrite(server, begin, bytes(end - begin))
        server.start()
        with Wire(server.port) as wire:
            assert put(wire, "next") == hit + 1


@contextlib.contextmanager
def uncertain(context, config=BUCKET):
    """The last write repeats a message id that is lost. Yields the server, all messages, and the hole with its bytes."""
    with Server(context.binary, jetstream=" segment_bytes: 1MB, checkpoint_bytes: 512KB\n", monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
            wire.api("STREAM.CREATE.S", config)
            put(wire, "old", bytes(50_000))
            wire.api("STREAM.UPDATE.S", config | {"max_msg_size": 45_000})
            begin, end, hit = write_what_gets_lost(server, wire)
            repeats(wire, hit)
            before = messages(wire, 1)
        server.kill()
        saved = overwrite(server, begin, bytes(end - begin))
        server.start()
        yield server, before, (begin, saved)


def pad(server):
    with Wire(server.port) as wire:
        for _ in range(100):
            assert b"error" not in wire.request("PAD", bytes(30_000)).data


def check_offline(server):
    assert "stream is offline" in server.log_text()
    assert "'$G > S' is offline" in server.get("/healthz?js-server-only=true")["warning"]
    assert "'$G > S' is offline" in server.get("/healthz")["warning"]
    try:
        raise AssertionError(server.get("/healthz?account=$G&stream=S"))
    except urllib.error.HTTPError as error:
        assert error.code == 503 and b"ACCEPT_LOSS" in error.read()
    with Wire(server.port) as wire:
        requests = {"STREAM.INFO.S": None, "STREAM.PURGE.S": None, "STREAM.MSG.GET.S": {"seq": 1}, "HW.KEYS.S": None}
        requests["HW.TXN"] = {"ops": [{"stream": "S", "subject": "S.x"}]}
        for verb, body in requests.items():
            assert wire.api(verb, body)["error"]["err_code"] == OFFLINE, verb
        for subject in "S.x", "$JS.API.DIRECT.GET.S.S.old":
            assert wire.request(subject).headers.startswith("NATS/1.0 503")


@test()
def an_offline_stream_is_whole_again_when_the_log_is_put_back(context):
    with uncertain(context) as (server, before, hole):
        for stop in server.stop, server.kill:
            check_offline(server)
            pad(server)
            stop()
            server.start()
        check_offline(server)
        server.stop()
        assert len(list(Path(server.dir).glob("store/jetstream/checkpoint.[0-9]*"))) == 2
        overwrite(server, *hole)
        server.start()
        assert server.get("/healthz") == {"status": "ok"}
        with Wire(server.port) as wire:
            assert messages(wire, 1) == before


@test()
def an_accepted_loss_survives_a_kill(context):
    with uncertain(context) as (server, before, _):
        with Wire(server.port) as wire:
            assert wire.api("STREAM.ACCEPT_LOSS.NONE")["error"]["code"] == 404
            assert wire.api("STREAM.ACCEPT_LOSS.S")["success"]
            assert put(wire, "next") > max(before)
            left = messages(wire, 1)
            assert left[max(before)] == before[max(before)]
        assert "may have lost writes" in server.get("/healthz")["warning"]
        server.kill()
        server.start()
        assert server.get("/healthz") == {"status": "ok"}
        with Wire(server.port) as wire:
            assert messages(wire, 1) == left
            assert wire.api("STREAM.ACCEPT_LOSS.S")["success"]


@test()
def deleting_an_offline_stream_frees_the_log(context):
    with uncertain(context) as (server, _, _):
        with Wire(server.port) as wire:
            assert wire.api("STREAM.DELETE.S")["success"]
        pad(server)
        until(lambda: not log_file(server).exists(), "recycling")
        assert "offline" not in str(server.get("/healthz"))


@test()
def a_bucket_jumps_once_if_nothing_tells_where_it_ended(context):
    with Server(context.binary, args=["--workers", "1"], jetstream=" segment_bytes: 1MB\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", JUMPING)
            wire.api("STREAM.CREATE.KV_other", {"name": "KV_other"})
            put(wire, "kept")
            begin, _, hit = write_what_gets_lost(server, wire)
            wire.request("KV_other")
            end = log_end(server)
            wire.request("KV_other")
        server.kill()
        overwrite(server, begin, bytes(end - begin))
        seqs = []
        for other_seq, stop in enumerate((server.kill, server.stop, server.stop), 3):
            with Wire(server.start().port) as wire:
                seqs.append(put(wire, "hit", headers=expect(seqs[-1] if seqs else 0)))
                assert json.loads(wire.request("KV_other").data)["seq"] == other_seq
            stop()
        assert seqs[0] > hit and seqs == [seqs[0] + n for n in range(3)]


@test()
def a_bucket_jumps_when_its_loss_is_accepted(context):
    with uncertain(context, JUMPING) as (server, _, _):
        with Wire(server.port) as wire:
            assert wire.api("STREAM.ACCEPT_LOSS.S")["success"]
        server.kill()
        with Wire(server.start().port) as wire:
            assert put(wire, "next") > 1 << 32


@contextlib.contextmanager
def lost_creation(context):
    """Yields the server, the messages of S, and the hole with its bytes."""
    with Server(context.binary, jetstream=" segment_bytes: 1MB, checkpoint_bytes: 512KB\n", monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", BUCKET)
            put(wire, "first")
            end = write_what_gets_lost(server, wire)[0]
            wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
            before = messages(wire, 1)
        server.kill()
        saved = overwrite(server, 0, bytes(end))
        yield server.start(), before, (0, saved)


def check_creations_refused(server):
    assert "SERVER.ACCEPT_LOSS" in server.get("/healthz?js-server-only=true").get("warning", "")
    try:
        raise AssertionError(server.get("/healthz"))
    except urllib.error.HTTPError as error:
        assert error.code == 503 and b"SERVER.ACCEPT_LOSS" in error.read()
    with Wire(server.port) as wire:
        assert wire.api("STREAM.CREATE.NEW", {"name": "NEW"})["error"]["err_code"] == OFFLINE


@test()
def a_stream_whose_creation_is_lost_returns_when_the_log_is_put_back(context):
    with lost_creation(context) as (server, before, hole):
        for stop in server.stop, server.kill:
            check_creations_refused(server)
            pad(server)
            stop()
            server.start()
        server.stop()
        overwrite(server, *hole)
        with Wire(server.start().port) as wire:
            assert messages(wire, 1) == before
            assert wire.api("STREAM.INFO.PAD")["state"]["last_seq"] == 200
        assert server.get("/healthz") == {"status": "ok"}


@test()
def a_new_stream_inherits_nothing_from_one_whose_creation_is_lost(context):
    with lost_creation(context) as (server, _, _):
        assert "creation is lost" in server.log_text()
        with Wire(server.port) as wire:
            assert wire.api("SERVER.ACCEPT_LOSS")["success"]
        for seq in 1, 2:
            with Wire(server.port) as wire:
                wire.api("STREAM.CREATE.S", BUCKET)
                assert put(wire, "again") == seq
            server.kill()
            server.start()
        assert server.get("/healthz") == {"status": "ok"}


@test()
def only_the_system_account_accepts_the_loss_of_a_server_with_accounts(context):
    with lost_creation(context) as (server, _, _):
        for user in "app", "sys":
            server.stop()
            server.conf = f"no_auth_user: {user}\n{ACCOUNTS}"
            with Wire(server.start().port) as wire:
                assert ("error" in wire.api("SERVER.ACCEPT_LOSS")) == (user == "app")
            assert ("ACCEPT_LOSS" in str(server.get("/healthz?js-server-only=true"))) == (user == "app")


@test()
def status_calls_offline_streams_of_a_single_server_an_outage(context):
    def status():
        words = [context.binary, "status", "--json", "--server", server.url.replace("//", "//sys:p@")]
        done = subprocess.run(words, capture_output=True, timeout=HANG_S)
        return done.returncode, json.loads(done.stdout)["status"]

    for damage, remedy in (lost_creation(context), "SERVER.ACCEPT_LOSS"), (uncertain(context, JUMPING), "STREAM.ACCEPT_LOSS.S"):
        with damage as (server, _, _):
            server.stop()
            server.conf = "accounts { $SYS { users: [{user: sys, password: p}] } }\n"
            server.start()
            assert status() == (3, "outage")
            with Wire(server.port) as wire:
                assert wire.api(remedy)["success"]
            assert status()[1] in ("ok", "warning")


@test()
def the_command_accepts_the_loss_of_a_server(context):
    for conf, login, shown in (ACCOUNTS, "sys:p@", "a stream's name and config are lost."), ("", "", "cannot see whether"):
        with lost_creation(context) as (server, _, _):
            server.stop()
            server.conf = conf
            server.start()
            words = [context.binary, "accept-loss", "--server", server.url.replace("//", f"//{login}")]
            for answer, code in ("no", 2), ("yes", 0):
                assert "`holdwater accept-loss`" in server.get("/healthz?js-server-only=true")["warning"]
                done = subprocess.run(words, input=answer, capture_output=True, text=True, timeout=HANG_S)
                assert done.returncode == code and shown in done.stdout, done
            assert "ACCEPT_LOSS" not in str(server.get("/healthz?js-server-only=true"))


def damage_end(path):
    path.write_bytes(path.read_bytes()[:-8] + b"damaged!")


def check_lost_checkpoints(context, damage, options=""):
    with Server(context.binary, jetstream=f" segment_bytes: 1MB, checkpoint_bytes: 512KB\n{options}", monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
            pad(server)
            until(lambda: not log_file(server).exists(), "recycling")
            wire.api("STREAM.CREATE.S", JUMPING)
            put(wire, "kept", b"value")
        server.stop()
        for path in Path(server.dir).glob("store/jetstream/checkpoint.[0-9]*"):
            damage(path)
        names = []
        for _ in range(2):
            server.stop()
            check_creations_refused(server.start())
            with Wire(server.port) as wire:
                names.append(wire.api("STREAM.NAMES")["streams"])
                for verb in "STREAM.INFO.S", "STREAM.ACCEPT_LOSS.S":
                    assert wire.api(verb)["error"]["err_code"] == OFFLINE
        assert names[0] == names[1]
        with Wire(server.port) as wire:
            assert wire.api("SERVER.ACCEPT_LOSS")["success"]
            seq = put(wire, "next")
            assert seq > 1 << 32
            assert "error" not in wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
        segments = list(log_file(server).parent.glob("*.log"))
        pad(server)
        until(lambda: not all(map(Path.exists, segments)), "recycling")
        server.kill()
        with Wire(server.start().port) as wire:
            assert wire.request("$JS.API.DIRECT.GET.S.S.kept").data == b"value"
            assert put(wire, "next", headers=expect(seq)) == seq + 1
        assert server.get("/healthz") == {"status": "ok"}


@test()
def without_checkpoints_all_streams_are_offline_until_the_loss_is_accepted(context):
    check_lost_checkpoints(context, Path.unlink, " key: secret\n")


@test()
def what_is_left_of_the_last_checkpoint_survives_a_restart(context):
    check_lost_checkpoints(context, damage_end)


def read_checkpoints(server):
    return {path: path.read_bytes() for path in Path(server.dir).glob("store/jetstream/checkpoint.[0-9]*")}


def replace_checkpoints(server, files):
    for path in read_checkpoints(server):
        path.unlink()
    for path, data in files.items():
        path.write_bytes(data)


@contextlib.contextmanager
def outdated_checkpoints(context, options="", config=BUCKET):
    """The log has recycled a purge that they lack. Yields the server and its current checkpoints."""
    with Server(context.binary, jetstream=f" segment_bytes: 1MB, checkpoint_bytes: 512KB, clean: false\n{options}", monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
            wire.api("STREAM.CREATE.S", config)
            put(wire, "kept", b"value")
            put(wire, "purged")
        server.stop()
        outdated = read_checkpoints(server)
        pad(server.start())
        with Wire(server.port) as wire:
            assert wire.api("STREAM.PURGE.S", {"filter": "S.purged"})["purged"] == 1
        segments = set(log_file(server).parent.glob("*.log")) - {log_file(server)}
        until(lambda: pad(server) or not any(map(Path.exists, segments)), "recycling")
        server.stop()
        current = read_checkpoints(server)
        replace_checkpoints(server, outdated)
        yield server, current


@test()
def outdated_checkpoints_keep_streams_offline_until_the_current_ones_are_put_back(context):
    with outdated_checkpoints(context) as (server, current):
        for stop in server.stop, server.kill:
            check_creations_refused(server.start())
            assert "checkpoint is older than the log" in server.log_text()
            with Wire(server.port) as wire:
                assert wire.api("STREAM.INFO.S")["error"]["err_code"] == OFFLINE
            stop()
        checked = subprocess.run([server.binary, "check-store", f"{server.dir}/store/jetstream"], capture_output=True, timeout=HANG_S, check=False)
        assert checked.returncode == 1, checked
        replace_checkpoints(server, current)
        with Wire(server.start().port) as wire:
            assert wire.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"] == {"S.kept": 1}
        assert server.get("/healthz") == {"status": "ok"}


@test()
def a_backup_with_outdated_checkpoints_or_none_is_damaged(context):
    with outdated_checkpoints(context) as (server, current):
        conf = Path(server.dir, "backup.conf")
        conf.write_text(f'jetstream {{ store_dir: "{server.dir}/store" }}\nbackup {{ to: "{server.dir}/backups" }}\n')

        def run(*words):
            return subprocess.run([server.binary, *words], capture_output=True, text=True, timeout=HANG_S, check=False)

        outdated = read_checkpoints(server)
        replace_checkpoints(server, current)
        assert run("backup", "-c", conf).returncode == 0
        for files in outdated, {}:
            replace_checkpoints(server, files)
            done = run("backup", "-c", conf)
            assert done.returncode == 1 and "the earlier ones are kept" in done.stdout + done.stderr, done
            assert run("backup", f"{server.dir}/store", f"{server.dir}/plain{len(files)}").returncode == 1
            assert "no checkpoint covers it" in run("check-store", "-c", conf).stdout


@test()
def a_log_that_has_lost_its_floor_makes_no_outdated_checkpoints(context):
    with outdated_checkpoints(context) as (server, current):
        replace_checkpoints(server, current)
        for path in set(log_file(server).parent.glob("*.log")) - {log_file(server)}:
            path.unlink()
        server.start().stop()
        newest = max(read_checkpoints(server).keys() - current.keys(), key=lambda path: int(path.suffix[1:]))
        replace_checkpoints(server, {newest: newest.read_bytes()})
        with Wire(server.start().port) as wire:
            put(wire, "next", b"new")
        server.kill()
        with Wire(server.start().port) as wire:
            assert wire.request("$JS.API.DIRECT.GET.S.S.next").data == b"new"
        assert "checkpoint is older than the log" not in server.log_text()


@test()
def the_loss_behind_outdated_checkpoints_can_be_accepted(context):
    with outdated_checkpoints(context, " key: secret\n", JUMPING) as (server, _):
        check_creations_refused(server.start())
        with Wire(server.port) as wire:
            assert wire.api("SERVER.ACCEPT_LOSS")["success"]
            seq = put(wire, "next")
            assert seq > 1 << 32
        server.kill()
        with Wire(server.start().port) as wire:
            assert wire.request("$JS.API.DIRECT.GET.S.S.kept").data == b"value"
            assert put(wire, "next", headers=expect(seq)) == seq + 1
        assert server.get("/healthz") == {"status": "ok"}
