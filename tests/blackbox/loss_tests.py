"""Files that a store or a backup's target has lost: check-store, backup and restore say so, and take no recycling for a loss."""

import glob
import json
import os
import shutil
import subprocess

from lib.server import HANG_S, Server, until
from lib.space import SMALL
from lib.wire import Wire
from run import test

KEY = ' key: "secret"\n'
# Streams whose checkpoints name positions in different ways: config, count and size of the messages.
KINDS = {
    "INLINE": ({}, 20, 100),
    "INDEXED": ({}, 1024, 100),
    "FRAMES": ({"compression": "s2"}, 1024, 100),
    "BLOBS": ({}, 30, 100_000),
}


def tool(server, *words, code=0, key=""):
    env = dict(os.environ, HOLDWATER_KEY=key)
    done = subprocess.run(
        [server.binary, *words, "--json"], capture_output=True, env=env, timeout=HANG_S, check=False
    )
    assert code is None or done.returncode == code, done
    return json.loads(done.stdout)


def fill(wire, name, config, count, size):
    assert "error" not in wire.api(f"STREAM.CREATE.{name}", {"name": name, **config})
    for _ in range(count - 1):
        wire.pub(name, os.urandom(size) if size > 1000 else bytes(size))
    assert json.loads(wire.request(name, "last").data)["seq"] == count


def pass_with_floor(server, wire):
    """Writes dead messages until the store has given up a segment behind all that it has now."""
    log = f"{server.dir}/store/jetstream/log"
    behind = max(segments(log)) + 1
    wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})

    def is_passed():
        wire.request("PAD", bytes(30_000))
        numbers = segments(log)
        return max(numbers) > behind and behind not in numbers

    until(is_passed, "recycling")


def segments(log):
    return sorted(int(name[:-4]) for name in os.listdir(log) if name.endswith(".log"))


def copy_of(folder):
    shutil.rmtree(f"{folder}.copy", ignore_errors=True)
    return shutil.copytree(folder, f"{folder}.copy")


def is_readable(server, store, name, count):
    shutil.rmtree(f"{server.dir}/other", ignore_errors=True)
    shutil.copytree(store, f"{server.dir}/other/store/jetstream")
    with (
        Server(server.binary, directory=f"{server.dir}/other", jetstream=server.jetstream) as other,
        Wire(other.port) as wire,
    ):
        return all(
            "message" in wire.api(f"STREAM.MSG.GET.{name}", {"seq": seq})
            for seq in range(1, count + 1)
        )


def hit_streams(report):
    return {stream for damage in report["damages"] for stream in damage["streams"]}


@test(heavy=True)
def check_store_finds_each_lost_segment_that_a_stream_needs(context):
    for name, (config, count, size) in KINDS.items():
        lines = SMALL + KEY + ("" if config else " clean: false\n")
        with Server(context.binary, monitor=True, jetstream=lines) as server:
            with Wire(server.port) as wire:
                fill(wire, name, config, count, size)
                pass_with_floor(server, wire)
                server.until_at_rest()
                pass_with_floor(server, wire)
            server.stop()
            store = f"{server.dir}/store/jetstream"
            assert tool(server, "check-store", store, key="secret")["whole"]
            needed = 0
            for number in segments(f"{store}/log")[:-1]:
                copy = copy_of(store)
                os.remove(f"{copy}/log/{number}.log")
                found = tool(server, "check-store", copy, key="secret", code=None)
                is_needed = not is_readable(server, copy, name, count)
                assert (f"$G {name}" in hit_streams(found)) == is_needed, (name, number, found)
                needed += is_needed
            assert needed, name


@test()
def a_segment_before_the_floor_that_has_lost_its_end_is_found_by_check_and_backup(context):
    with Server(context.binary, jetstream=SMALL + " clean: false\n") as server:
        with Wire(server.port) as wire:
            fill(wire, "S", {}, 20, 100)
            pass_with_floor(server, wire)
        server.stop()
        for size in (os.path.getsize(f"{server.dir}/store/jetstream/log/1.log"), 4096):
            copy = copy_of(f"{server.dir}/store/jetstream")
            os.truncate(f"{copy}/log/1.log", 4096)
            os.truncate(f"{copy}/log/1.log", size)
            assert hit_streams(tool(server, "check-store", copy, code=1)) == {"$G S"}
            assert hit_streams(tool(server, "backup", copy, f"{server.dir}/{size}", code=1)) == {
                "$G S"
            }
            assert hit_streams(
                tool(server, "restore", f"{server.dir}/{size}", f"{server.dir}/{size}.new", code=1)
            ) == {"$G S"}


def delete_and_recycle(server, wire):
    """Returns the time of an entry before the deletion. The newest checkpoint still has the stream."""
    fill(wire, "S", {}, 100, 30_000)
    pass_with_floor(server, wire)
    server.until_at_rest()
    wire.request("PAD", "before")
    time = wire.api("STREAM.MSG.GET.PAD", {"last_by_subj": "PAD"})["message"]["time"]
    assert wire.api("STREAM.DELETE.S")["success"]
    until(lambda: 2 not in segments(f"{server.dir}/store/jetstream/log"), "recycling")
    return time


@test()
def a_restore_says_that_a_deleted_stream_was_recycled_before_the_backup(context):
    with (
        Server(context.binary, monitor=True, jetstream=SMALL + " clean: false\n") as server,
        Wire(server.port) as wire,
    ):
        time = delete_and_recycle(server, wire)
        store, target = f"{server.dir}/store", f"{server.dir}/target"
        tool(server, "check-store", store)
        tool(server, "backup", store, target)
        tool(server, "check-store", target)
        tool(server, "restore", target, f"{server.dir}/newest")
        assert hit_streams(
            tool(server, "restore", target, f"{server.dir}/early", "--at", time, code=1)
        ) == {"$G S"}


@test()
def a_target_that_has_lost_history_is_damaged_and_restores_its_newest_state(context):
    with (
        Server(context.binary, monitor=True, jetstream=SMALL + " clean: false\n") as server,
        Wire(server.port) as wire,
    ):
        store, target = f"{server.dir}/store", f"{server.dir}/target"
        fill(wire, "S", {}, 1024, 100)
        pass_with_floor(server, wire)
        server.until_at_rest()
        wire.request("PAD", "behind the checkpoint")
        block = str(tool(server, "backup", store, target)["last_block"])
        index_file = min(glob.glob("idx/*.run", root_dir=target))
        wire.api("STREAM.DELETE.S")
        pass_with_floor(server, wire)
        for _ in range(2):
            tool(server, "backup", store, target)
        tool(server, "check-store", target)
        tool(server, "restore", target, f"{server.dir}/whole", "--seq", block)
        for name, member in (("log/1.log", "damages"), (index_file, "bad_runs")):
            copy = copy_of(target)
            os.remove(f"{copy}/{name}")
            assert tool(server, "check-store", copy, code=1)[member]
            assert "$G S" in str(
                tool(server, "restore", copy, f"{copy}/early", "--seq", block, code=1)[member]
            )
            tool(server, "restore", copy, f"{copy}/newest")


@test()
def a_restore_without_the_key_says_what_it_could_not_check(context):
    with Server(context.binary, jetstream=SMALL + KEY) as server:
        with Wire(server.port) as wire:
            fill(wire, "S", {}, 1024, 100)
        server.stop()
        target = f"{server.dir}/target"
        tool(server, "backup", f"{server.dir}/store", target)
        shutil.rmtree(f"{target}/idx")
        assert tool(server, "check-store", target, code=1)["bad_runs"]
        assert tool(server, "restore", target, f"{server.dir}/locked")["locked"]
        assert tool(server, "restore", target, f"{server.dir}/open", key="secret", code=1)[
            "bad_runs"
        ]


@test()
def an_index_file_with_a_whole_head_replaces_another_of_its_name_and_size(context):
    def spoil_head(folder):
        path = min(glob.glob(f"{folder}/idx/*.run"))
        with open(path, "r+b") as file:
            file.seek(40)
            file.write(b"other")

    with Server(context.binary, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            fill(wire, "S", {}, 1024, 100)
        server.stop()
        store, target = f"{server.dir}/store/jetstream", f"{server.dir}/target"
        tool(server, "backup", store, target)
        for folder in (target, store):
            spoil_head(folder)
            tool(server, "backup", store, target)
            tool(server, "check-store", target)


@test()
def a_repair_gives_a_target_what_has_rotted_there(context):
    def spoil(pattern):
        path = min(glob.glob(pattern))
        with open(path, "r+b") as file:
            file.seek(4096 + 200)
            file.write(b"rotten")

    for key in ("", KEY):
        with Server(context.binary, jetstream=SMALL + key) as server:
            with Wire(server.port) as wire:
                fill(wire, "S", {}, 1024, 100)
            server.stop()
            store, target = f"{server.dir}/store/jetstream", f"{server.dir}/target"
            tool(server, "backup", store, target)
            for files in ("idx/*.run", "log/*.log"):
                spoil(f"{target}/{files}")
                tool(server, "check-store", target, code=1)
                report = tool(server, "backup", store, target, "--repair")
                assert (report["repaired_files"], report["damaged_target"]) == (1, False), report
                tool(server, "check-store", target)
            spoil(f"{store}/idx/*.run")
            assert tool(server, "backup", store, target, "--repair")["bytes_written"] == 0
            spoil(f"{target}/idx/*.run")
            assert tool(server, "backup", store, target, "--repair", code=1)["damaged_target"]


@test()
def a_restore_without_a_checkpoint_names_the_segment_that_it_lacks(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        fill(wire, "S", {}, 60, 100_000)
        target = f"{server.dir}/target"
        tool(server, "backup", f"{server.dir}/store", target)
        for path in (f"{target}/log/1.log", *glob.glob(f"{target}/checkpoint.*")):
            os.remove(path)
        assert "log/1.log is missing" in tool(server, "restore", target, f"{server.dir}/copy", code=2)["error"]
