"""Log that no backup has yet stays until the next one, within limits."""

import contextlib
import datetime
import json
import os
import tempfile
from pathlib import Path

from lib.blackbox.repositories import NEVER, back_up, reload, serve, tool
from lib.server import until
from lib.volume import MIB, Bucket, volume
from lib.wire import Wire
from run import test

KEYS = 48


@contextlib.contextmanager
def backed_up(context, more="", volume_bytes=0):
    with contextlib.ExitStack() as stack:
        target = stack.enter_context(tempfile.TemporaryDirectory())
        server = serve(context, f'to: "{target}", {NEVER}, {more}')
        stack.callback(server.close)
        if volume_bytes:
            stack.enter_context(volume(f"{server.dir}/store", volume_bytes))
        stack.callback(server.stop)
        server.start()
        create(server, "b")
        back_up(server)
        yield server, target


def create(server, name):
    bucket = Bucket(name, MIB // 2)
    with Wire(server.port) as wire:
        assert "error" not in wire.api(f"STREAM.CREATE.KV_{name}", bucket.config())
    return bucket


def fill_and_delete(server, keys=KEYS):
    """Returns the bucket, and the time before its deletion."""
    bucket = create(server, "b")
    with Wire(server.port) as wire:
        assert not bucket.put(wire, range(keys))
        before = datetime.datetime.now(datetime.timezone.utc).isoformat()
        assert wire.api("STREAM.DELETE.KV_b")["success"]
    return bucket, before


def held(server):
    with Wire(server.port, {"user": "sys", "pass": "sys"}) as wire:
        answer = json.loads(wire.request("$SYS.REQ.SERVER.PING.BACKUPZ").data)
    return answer["data"]["unsent_log_bytes"]


def restore(server, at, *words, code=0):
    words += ("--stream", "KV_b", "--at", at, "--to", server.url, "--work-dir", server.dir)
    return tool(server, "restore", *words, code=code)


@test()
def a_deleted_bucket_keeps_its_log_over_a_crash_until_the_next_backup(context):
    with backed_up(context) as (server, _):
        bucket, before = fill_and_delete(server)
        until(lambda: held(server) >= 20 * MIB, server.log_text)
        server.kill()
        server.start()
        until(lambda: held(server) >= 20 * MIB, server.log_text)
        back_up(server)
        until(lambda: not list(Path(server.dir).glob("store/**/log/1.log")), server.log_text)
        assert tool(server, "backup", "--verify")["gaps"] == []
        assert restore(server, before)["messages"] == KEYS
        with Wire(server.port) as wire:
            bucket.check(wire)
        assert not server.damage_lines()


@test()
def too_much_unsent_log_leaves_one_gap_that_the_list_shows(context):
    with backed_up(context, "max_unsent_log: 6MB") as (server, target):
        _, before = fill_and_delete(server)
        until(lambda: "max_unsent_log" in server.log_text() and not held(server), server.log_text)
        reload(server, f'to: "{target}", {NEVER}')
        back_up(server)
        (gap,) = tool(server, "backup", "--list")["gaps"]
        assert gap["from"] < before < gap["to"]
        assert "no whole copy" in restore(server, before, "--as", "old", code=2)["error"]
        assert restore(server, before, "--as", "old", "--allow-empty", code=1)["time"] == gap["from"]

        _, before = fill_and_delete(server, 3 * KEYS)  # more than the head segment takes
        until(lambda: held(server), server.log_text)
        back_up(server)
        assert tool(server, "backup", "--verify")["gaps"] == [gap]
        assert restore(server, before)["messages"] == 3 * KEYS


def is_on_disk(server, secret):
    with contextlib.suppress(FileNotFoundError):
        return any(secret in file.read_bytes() for file in Path(server.dir).glob("store/**/log/*"))
    return True


def publish_secret(server):
    secret = os.urandom(40)
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S"})
        return secret, json.loads(wire.request("S", secret).data)["seq"]


def erase(server, seq):
    with Wire(server.port) as wire:
        assert wire.api("STREAM.MSG.DELETE.S", {"seq": seq})["success"]


def is_erasing(server):
    return server.get("/jsz")["hw_store"]["erasing"]


@test()
def erasures_follow_the_next_backup_and_leave_no_gap(context):
    with backed_up(context) as (server, _):
        first, seq = publish_secret(server)
        _, before = fill_and_delete(server)
        until(lambda: held(server) >= 20 * MIB, "the cleaner has moved the message")
        erase(server, seq)
        server.kill()
        server.start()
        server.until_at_rest()
        assert is_erasing(server) and is_on_disk(server, first)
        in_head, seq = publish_secret(server)
        erase(server, seq)
        back_up(server)

        later, seq = publish_secret(server)  # the pass takes its segment too
        erase(server, seq)
        until(lambda: "erased messages are gone" in server.log_text(), server.log_text)
        assert not is_on_disk(server, first) and not is_on_disk(server, in_head)
        assert is_erasing(server) and is_on_disk(server, later)
        back_up(server)
        until(lambda: not is_on_disk(server, later), server.log_text)
        assert tool(server, "backup", "--verify")["gaps"] == []
        assert restore(server, before)["messages"] == KEYS


@test()
def an_erasure_does_not_wait_for_a_backup_that_fails(context):
    with backed_up(context) as (server, target):
        secret, seq = publish_secret(server)
        fill_and_delete(server)
        until(lambda: held(server) >= 20 * MIB, "the cleaner has moved the message")
        os.rename(f"{target}/n1", f"{target}/away")
        Path(target, "n1").touch()
        erase(server, seq)
        reload(server, f'to: "{target}", every: 1s')
        until(lambda: not is_erasing(server), server.log_text)
        assert not is_on_disk(server, secret) and "the next backup is late" in server.log_text()


@test()
def unsent_log_gives_way_to_writers_on_a_small_volume(context):
    with backed_up(context, volume_bytes=128 * MIB) as (server, _), Wire(server.port) as wire:
        fill_and_delete(server)
        until(lambda: held(server) >= 16 * MIB, server.log_text)
        bucket = create(server, "large")
        assert not bucket.put(wire, range(175), 4), server.log_text()
        assert not bucket.put(wire, bucket.random_keys(175), 4), server.log_text()
        assert held(server) == 0 and "the volume needs the space" in server.log_text()
