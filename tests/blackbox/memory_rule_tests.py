"""A server with little memory waits and refuses instead of growing beyond its limit."""

import contextlib
import json
import random
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.blackbox.reloads import reload
from lib.blackbox.repositories import NEVER, SYSTEM, back_up, status
from lib.memory_limit import BUCKET, FULL, LIMIT, SMALL_SEGMENTS, check_keys, key, name, peak, publish_all, puts, set_limit, with_ids
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

HOUR = 3600 * 10**9
KEYS = 400_000  # their index takes more than the limit


def server_of(context, store="", limit=LIMIT):
    store = f"{SMALL_SEGMENTS}\n{store}\n"
    return set_limit(Server(context.binary, "workers: 2\n", jetstream=store, monitor=True), limit)


def create(server, stream, subject, **config):
    with Wire(server.port) as wire:
        body = {"name": stream, "subjects": [subject], **config}
        assert "error" not in wire.api(f"STREAM.CREATE.{stream}", body)


def restart(server):
    assert peak(server) < LIMIT
    server.kill()
    server.start()


@test()
def an_option_gives_the_limit_and_a_reload_changes_it(context):
    with Server(context.binary, "# changes\nmemory_limit: 200MB\n", monitor=True) as server:
        assert server.get("/jsz")["config"]["max_memory"] == 150 << 20
        assert server.metric("holdwater_memory_limit_bytes") == 200 << 20
        reload(server, "memory_limit: 300MB")
        until(lambda: server.metric("holdwater_memory_limit_bytes") == 300 << 20, "the new limit")
        Path(conf := f"{server.dir}/other.conf").write_text("memory_limit: 256\n")
        checked = subprocess.run([server.binary, "-t", "-c", conf], capture_output=True, text=True)
        assert checked.returncode == 1 and "memory_limit" in checked.stderr


@test(heavy=True)
def keys_and_their_overwrites_fit_into_the_memory(context):
    again = random.Random(1).sample(range(KEYS), KEYS // 4)
    with server_of(context) as server:
        create(server, "KV_b", "$KV.b.>", **BUCKET)
        assert publish_all(server.port, puts(range(KEYS))) == (KEYS, None)
        assert publish_all(server.port, puts(again, b"w")) == (len(again), None)
        restart(server)
        changed = set(again)
        with Wire(server.port) as wire:
            check_keys(wire, KEYS, lambda number: b"w" if number in changed else b"v")
            purged = wire.api("STREAM.PURGE.KV_b", {"filter": "$KV.b.1.>"})
            assert purged["purged"] == KEYS // 2
        assert peak(server) < LIMIT


@test(heavy=True)
def a_start_fits_a_log_that_was_written_with_more_memory(context):
    with server_of(context, 'key: "a key for the test"', limit=None) as server:
        create(server, "KV_b", "$KV.b.>", **BUCKET)
        assert publish_all(server.port, puts(range(1000), b"old"))[0] == 1000
        server.stop()
        server.start()
        assert publish_all(server.port, puts(range(KEYS))) == (KEYS, None)
        assert peak(server) > LIMIT
        server.kill()
        set_limit(server).start()
        restart(server)  # perhaps before a checkpoint has the new index files
        server.until_at_rest()
        restart(server)
        with Wire(server.port) as wire:
            check_keys(wire, KEYS, lambda _: b"v")
        assert peak(server) < LIMIT
        assert server.damage_lines() == []


@test(heavy=True)
def a_start_that_cannot_fit_says_that_it_needs_more_memory(context):
    with server_of(context, limit=None) as server:
        create(server, "I", "i", duplicate_window=HOUR)
        assert publish_all(server.port, with_ids(b"i", range(250_000))) == (250_000, None)
        server.stop()
        words = ["prlimit", f"--rss={48 << 20}", server.binary, "-c", f"{server.dir}/server.conf"]
        ended = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
        assert ended.returncode == 1
        assert "needs more memory than the limit of 48 MiB" in ended.stderr
        server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.I")["state"]["messages"] == 250_000


@test(heavy=True)
def message_ids_are_refused_before_they_fill_the_memory_and_writes_resume(context):
    with server_of(context) as server:
        create(server, "I", "i", duplicate_window=HOUR)
        create(server, "KV_b", "$KV.b.>", **BUCKET)
        assert publish_all(server.port, puts(range(2))) == (2, None)
        with Wire(server.port) as wire:
            worker = {"stream_name": "I", "config": {"durable_name": "c", "ack_policy": "explicit"}}
            assert "error" not in wire.api("CONSUMER.CREATE.I.c", worker)
            stored, error = publish_all(server.port, with_ids(b"i", range(10**6)))
            assert (error["err_code"], error["description"]) == (10023, FULL)
            assert "no memory for more data" in server.log_text()
            assert server.metric("holdwater_memory_limit_bytes") == LIMIT
            assert server.metric("holdwater_memory_needed_bytes") > LIMIT // 2
            check_keys(wire, 2, lambda _: b"v")
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.I.c", "1", wire.new_inbox())
            job = wire.take(lambda op: op.subject == "i")
            assert wire.request(job.reply, "+ACK")
            deleted = wire.request(key(0).decode(), headers={"KV-Operation": "DEL"})
            assert json.loads(deleted.data)["seq"] == 3
        restart(server)
        with Wire(server.port) as wire:
            again = wire.request("i", "v", headers={"Nats-Msg-Id": name(0).decode()})
            assert json.loads(again.data)["duplicate"]
            more, error = publish_all(server.port, with_ids(b"i", range(10**6, 2 * 10**6)))
            assert error["description"] == FULL
            config = wire.api("STREAM.INFO.I")["config"] | {"duplicate_window": 10**9}
            assert wire.api("STREAM.UPDATE.I", config)["state"]["messages"] == stored + more
        until(lambda: server.metric("holdwater_memory_full") == 0, "writes to resume")
        assert publish_all(server.port, puts(range(1000))) == (1000, None)
        assert peak(server) < LIMIT


@test(heavy=True)
def a_memory_bucket_is_refused_in_time_and_takes_keys_again_after_a_purge(context):
    with server_of(context) as server:
        create(server, "KV_b", "$KV.b.>", storage="memory", **BUCKET)
        stored, error = publish_all(server.port, puts(range(10**6)))
        assert (error["err_code"], error["description"]) == (10023, FULL)
        assert server.metric("holdwater_memory_full") == 1
        assert "the server's memory is full" in server.get("/healthz")["warning"]
        with Wire(server.port) as wire:
            assert wire.api("STREAM.CREATE.S", {"name": "S"})["error"]["description"] == FULL
            # Each second key, so that no page becomes free.
            assert wire.api("STREAM.PURGE.KV_b", {"filter": "$KV.b.1.>"})["purged"] > stored // 3
        until(lambda: "memory is back" in server.log_text(), "writes to resume")
        more = range(10**6, 10**6 + stored // 8)
        assert publish_all(server.port, puts(more)) == (len(more), None)
        assert peak(server) < LIMIT


@test(heavy=True)
def many_small_streams_fit_into_the_memory(context):
    buckets, keys = [b"b%d" % number for number in range(200)], 2000
    with server_of(context) as server:
        for bucket in buckets:
            create(server, f"KV_{bucket.decode()}", f"$KV.{bucket.decode()}.>", **BUCKET)
        in_turns = (put for n in range(keys) for b in buckets for put in puts([n], bucket=b))
        assert publish_all(server.port, in_turns) == (keys * len(buckets), None)
        restart(server)
        with Wire(server.port) as wire:
            for bucket in buckets[::40]:
                check_keys(wire, keys, lambda _: b"v", bucket)
        assert peak(server) < LIMIT


@test(heavy=True)
def large_gets_wait_for_memory_and_all_are_answered(context):
    clients, each, size = 10, 12, 1_000_000
    messages = ((b"e", b"", (b"%d" % n).ljust(size)) for n in range(clients * each))
    requests = (
        ("DIRECT.GET.E", {}),
        ("DIRECT.GET.E", {"batch": 1}),
        ("STREAM.MSG.GET.E", {}),
    )

    def count_answers(wire):
        return len({wire.take(lambda op: len(op.data) >= size).subject for _ in range(each)})

    with server_of(context) as server, contextlib.ExitStack() as stack:
        create(server, "E", "e", allow_direct=True)
        assert publish_all(server.port, messages) == (clients * each, None)
        wires = [stack.enter_context(Wire(server.port)) for _ in range(clients)]
        for subject, more in requests:
            for number, wire in enumerate(wires):
                for seq in range(number * each + 1, (number + 1) * each + 1):
                    wire.pub(
                        f"$JS.API.{subject}", json.dumps({"seq": seq} | more), wire.new_inbox()
                    )
            with ThreadPoolExecutor(clients) as pool:
                assert list(pool.map(count_answers, wires)) == [each] * clients
        assert peak(server) < LIMIT


@contextlib.contextmanager
def with_backups(context, limit):
    """Its log has the default segments, which grow to 64 MiB."""
    with tempfile.TemporaryDirectory() as folder:
        conf = f'workers: 2\n{SYSTEM}backup {{ to: "{folder}", {NEVER} }}\n'
        with set_limit(Server(context.binary, conf, monitor=True, jetstream=True), limit) as server:
            until(lambda: "last_attempt" in status(server), "the backup after a start")
            create(server, "E", "e")
            messages = ((b"e", b"", (b"%d" % n).ljust(100_000)) for n in range(400))
            assert publish_all(server.port, messages) == (400, None)
            yield server


def largest_segment(server):
    return max(path.stat().st_size for path in Path(server.dir, "store").rglob("*.log"))


@test(heavy=True)
def a_backup_fits_into_the_memory(context):
    with with_backups(context, LIMIT) as server:
        assert largest_segment(server) <= LIMIT // 16
        back_up(server)
        assert peak(server) < LIMIT


@test(heavy=True)
def a_backup_waits_for_the_memory_that_a_large_old_segment_takes(context):
    limit = 128 << 20
    with with_backups(context, None) as server, ThreadPoolExecutor(1) as pool:
        assert largest_segment(server) == 64 << 20
        server.stop()
        set_limit(server, limit).start()
        create(server, "KV_b", "$KV.b.>", storage="memory", **BUCKET)
        assert publish_all(server.port, puts(range(10**6)))[1]["description"] == FULL
        backup = pool.submit(back_up, server)
        until(lambda: server.metric("holdwater_memory_needed_bytes") > limit, "the backup's claim")
        with Wire(server.port) as wire:
            assert wire.api("STREAM.DELETE.KV_b")["success"]
        backup.result()
        assert peak(server) < limit
