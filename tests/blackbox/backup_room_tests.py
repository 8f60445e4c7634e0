"""Backups in a folder without room: the oldest go, and the store keeps its own room."""

import contextlib
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib.blackbox.repositories import NEVER, SYSTEM, back_up, reload, status, tool
from lib.server import Server, until
from lib.volume import MIB, Bucket, occupy, volume
from lib.wire import Wire
from run import Skip, test

REACH = "backups reach back only to "
SMALL_FILES = "segment_bytes: 1MB\ncheckpoint_bytes: 1MB\n"


@contextlib.contextmanager
def small_folder(size):
    with tempfile.TemporaryDirectory() as folder, volume(folder, size):
        yield folder


@contextlib.contextmanager
def backing_up(context, to, more="", store=None, name="n1"):
    """Only requests start its backups."""
    conf = SYSTEM.replace("n1", name) + f'backup {{ to: "{to}", {NEVER}, {more} }}\n'
    directory = tempfile.TemporaryDirectory()
    if store:
        Path(directory.name, "store").symlink_to(store)
    with directory, Server(context.binary, conf, directory=directory.name, monitor=True, jetstream=SMALL_FILES) as server:
        with Wire(server.port) as wire:
            for bucket in "b", "large":
                assert "error" not in wire.api(f"STREAM.CREATE.KV_{bucket}", Bucket(bucket, 16).config())
        until(lambda: "last_attempt" in status(server), "the backup after a start")
        yield server


@contextlib.contextmanager
def on_one_volume(context, size, more=""):
    with small_folder(size) as folder:
        Path(folder, "store").mkdir()
        with backing_up(context, f"{folder}/backups", more, store=f"{folder}/store") as server:
            yield server, Path(folder, "backups/n1")


# Each mounts $1 on the pool $0, with a device number of its own. An overlay shows the pool's free space, as a dataset of ZFS
# does. A file system in a sparse file shows other figures, as one with a quota does.
OVERLAY = 'cd "$0" && mkdir lower upper work && mount -t overlay -o "lowerdir=$0/lower,upperdir=$0/upper,workdir=$0/work" none "$1"'
SPARSE = """truncate -s 200M "$0/image" && PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -O ^has_journal "$0/image" &&
    mount -o loop,noinit_itable "$0/image" "$1" """


@contextlib.contextmanager
def two_mounts_of_one_pool(size, script):
    """The folders of a store and of its backups."""
    with small_folder(size) as pool, tempfile.TemporaryDirectory() as other:
        Path(pool, "store").mkdir()
        if subprocess.run(["sh", "-c", script, pool, other], capture_output=True).returncode:
            raise Skip("this machine cannot mount that file system")
        try:
            yield f"{pool}/store", other
        finally:
            subprocess.run(["umount", "--lazy", other], check=True)


def put(server, mib):
    bucket = Bucket("b", MIB // 4)
    with Wire(server.port) as wire:
        assert not bucket.put(wire, range(4 * mib), 4), server.log_text()


def numbers(folder):
    return sorted(int(path.name.split("_")[1]) for path in Path(folder, "manifests").glob("*") if not path.name.startswith("history"))


def bytes_in(folder):
    return sum(path.stat().st_size for path in Path(folder).rglob("*") if path.is_file())


def warning(server):
    return server.get("/healthz").get("warning", "")


@test()
def old_backups_get_a_share_of_the_stores_volume_and_give_it_back(context):
    with on_one_volume(context, 160 * MIB) as (server, backups):
        said = ""
        for _ in range(12):
            put(server, 6)
            said += back_up(server)
        assert REACH in said and REACH in server.log_text() and REACH in warning(server)
        kept = numbers(backups)
        assert len(kept) > 2 and kept == list(range(kept[0], 14)) and kept[0] > 1, kept
        assert shutil.disk_usage(backups).free > 40 * MIB

        large = Bucket("large", MIB // 4)
        with Wire(server.port) as wire:
            for key in range(4 * 80):
                until(lambda key=key: not large.put(wire, [key]), server.log_text)
        until(lambda: len(numbers(backups)) < len(kept), server.log_text)

        before = bytes_in(backups)
        for _ in range(2):
            assert "is left for the store" in back_up(server, code=2)
            assert numbers(backups) == [13] and bytes_in(backups) <= before
        put(server, 6)
        tool(server, "backup", "--drill", "--work-dir", server.dir)
        with Wire(server.port) as wire:
            assert wire.api("STREAM.DELETE.KV_large")["success"]
        until(lambda: server.get("/jsz")["hw_store"]["log_bytes"] < 30 * MIB, server.log_text)
        back_up(server)
        tool(server, "backup", "--verify")


@test()
def a_folder_without_room_loses_its_oldest_backups_unless_they_are_kept_forever(context):
    with small_folder(40 * MIB) as folder, backing_up(context, folder, "keep: forever") as server:
        backups = Path(folder, "n1")
        for _ in range(6):
            put(server, 6)
            back_up(server)
        put(server, 6)
        assert "has no room" in back_up(server, code=2)
        assert numbers(backups) == list(range(1, 8))

        reload(server, f'to: "{folder}", {NEVER}, keep: "14d"')
        for _ in range(3):
            put(server, 6)
            back_up(server)
        oldest = tool(server, "backup", "--list")["backups"][0]["time"]
        assert len(numbers(backups)) > 1 and numbers(backups)[0] > 1
        assert status(server)["shortened_to"] == oldest and "last_error" not in status(server)
        tool(server, "backup", "--verify")
        server.stop()
        server.start()
        until(lambda: REACH + oldest[:19] in warning(server))
        assert "backups_shortened" in [each["kind"] for each in server.get("/clusterz")["findings"]]

        reload(server, f'to: "{folder}", {NEVER}, keep: "1s"')
        until(lambda: back_up(server) and not warning(server))


@test()
def a_backup_that_lacks_a_chunk_displaces_no_whole_one(context):
    with small_folder(40 * MIB) as folder, backing_up(context, folder) as server:
        backups = Path(folder, "n1")
        put(server, 2)
        back_up(server)
        whole = set(backups.glob("chunks/*/*"))
        put(server, 2)
        back_up(server)
        lost = max(set(backups.glob("chunks/*/*")) - whole, key=lambda path: path.stat().st_size)
        lost.rename(lost.with_name("elsewhere"))
        server.stop()
        # Whatever the backup sends again, that chunk stays missing.
        lost.mkdir()
        Path(folder, "foreign").write_bytes(bytes(shutil.disk_usage(folder).free - 8192))
        server.start()
        assert "has no room" in back_up(server, code=2)
        assert numbers(backups) == [2, 3]


@test()
def servers_that_share_a_folder_reach_back_equally_far(context):
    with small_folder(100 * MIB) as folder, contextlib.ExitStack() as stack:
        servers = [stack.enter_context(backing_up(context, folder, name=name)) for name in ("n1", "n2", "n3")]
        for _ in range(16):
            for server in servers:
                put(server, 3)
                back_up(server)
        oldest = [numbers(Path(folder, name))[0] for name in ("n1", "n2", "n3")]
        assert min(oldest) > 1 and max(oldest) < 16 and max(oldest) - min(oldest) <= 5, oldest

        late = stack.enter_context(backing_up(context, folder, name="n4"))
        put(late, 3)
        back_up(late)
        tool(late, "backup", "--verify")


@test()
def a_backup_to_backup_dir_leaves_the_store_its_room(context):
    with small_folder(64 * MIB) as folder:
        conf = f'{SYSTEM}jetstream {{ store_dir: "{folder}/store", backup_dir: "{folder}/backups", segment_bytes: 1MB }}\n'
        with Server(context.binary, conf, jetstream=False) as server:
            with Wire(server.port) as wire:
                assert "error" not in wire.api("STREAM.CREATE.KV_b", Bucket("b", 16).config())
            put(server, 32)
            assert "is left for the store" in back_up(server, code=2)
            put(server, 2)


@test()
def a_backup_on_another_mount_of_the_stores_pool_leaves_the_store_its_room(context):
    with two_mounts_of_one_pool(96 * MIB, OVERLAY) as (store, other), backing_up(context, f"{other}/scheduled", store=store) as server:
        put(server, 50)
        assert "is left for the store" in back_up(server, code=2)
        words = [context.binary, "backup", f"{store}/jetstream", f"{other}/plain"]
        done = subprocess.run(words, capture_output=True, text=True)
        assert done.returncode == 2 and "is left for the store" in done.stderr, done
        assert bytes_in(f"{other}/scheduled") < 8 * MIB and bytes_in(f"{other}/plain") < MIB
        put(server, 4)


@test()
def a_backup_stops_at_the_stores_reserve_when_only_its_effect_shows_the_shared_pool(context):
    with two_mounts_of_one_pool(96 * MIB, SPARSE) as (store, other), backing_up(context, f"{other}/backups", store=store) as server:
        put(server, 50)
        assert "is left for the store" in back_up(server, code=2)
        assert numbers(f"{other}/backups/n1") == [1] and bytes_in(f"{other}/backups") < 8 * MIB
        assert shutil.disk_usage(store).free > 0


@test()
def a_store_on_a_full_volume_is_backed_up_to_another(context):
    with small_folder(48 * MIB) as store, small_folder(64 * MIB) as other, backing_up(context, other, store=store) as server:
        put(server, 12)
        occupy(store)
        back_up(server)
