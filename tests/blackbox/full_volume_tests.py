"""One server on a small volume: overwrites go on, and whatever is deleted from a full one is room again."""
import contextlib
import glob
import itertools
import json
import os
import shutil
import subprocess
import urllib.error

from lib.archive import restore, snapshot
from lib.blackbox.checks import SYSTEM, scrub
from lib.server import Server, until
from lib.volume import MIB, OUT_OF_SPACE, Bucket, another_program, volume
from lib.wire import Wire
from run import test

SIZE = 128 * MIB
NO_LIMIT = "max_file_store: 10GB\n"


@contextlib.contextmanager
def on_a_volume(context, jetstream=True, size=SIZE):
    server = Server(context.binary, monitor=True, jetstream=jetstream)
    with contextlib.closing(server), volume(f"{server.dir}/store", size):
        try:
            yield server.start()
        finally:
            server.stop()


def create(wire, name, size):
    bucket = Bucket(name, size)
    assert "error" not in wire.api(f"STREAM.CREATE.KV_{name}", bucket.config())
    return bucket


def fill(wire, *buckets):
    """Side by side, so that each segment has values of all."""
    for key, bucket in enumerate(itertools.cycle(buckets)):
        if error := bucket.put(wire, [key]):
            assert error["err_code"] == OUT_OF_SPACE, error
            return


def refill(server, wire, bucket, count):
    for key in range(-count, 0):
        until(lambda key=key: not bucket.put(wire, [key]), lambda: server.get("/jsz")["hw_store"])


def check_overwrites(context, size, jetstream=True):
    with on_a_volume(context, jetstream) as server:
        limit = server.get("/jsz")["config"]["max_storage"]
        assert limit > SIZE * 0.72
        with Wire(server.port) as wire:
            bucket, count, at_once = create(wire, "b", size), SIZE * 70 // 100 // size, 2 * MIB // size
            assert not bucket.put(wire, range(count), at_once)
            assert not bucket.put(wire, bucket.random_keys(count), at_once), server.log_text()
        server.kill()
        server.start()
        assert server.get("/jsz")["config"]["max_storage"] > limit * 0.96
        with Wire(server.port) as wire:
            assert not bucket.put(wire, bucket.random_keys(count // 4), at_once), server.log_text()
            bucket.check(wire)


@test()
def large_values_within_the_default_limit_are_overwritten_without_a_refusal(context):
    check_overwrites(context, MIB)


@test()
def encrypted_values_with_index_files_are_overwritten_without_a_refusal(context):
    check_overwrites(context, 8000, 'key: "secret"\n')


@test()
def a_restore_waits_for_cleaning(context):
    with on_a_volume(context) as server, Wire(server.port) as wire:
        saved, other = create(wire, "saved", 20_000), create(wire, "other", 20_000)
        assert not saved.put(wire, range(1800), 50)
        archive = snapshot(wire, "KV_saved")[1]
        assert wire.api("STREAM.DELETE.KV_saved")["success"]
        assert not other.put(wire, range(2900), 50)
        assert not other.put(wire, other.random_keys(2900), 50)
        assert "error" not in restore(wire, "KV_saved", archive, saved.config())
        saved.check(wire)


def put_tiny(wire, keys, headers=None):
    """Returns the error of the last one."""
    for key in keys[:-1]:
        wire.pub(f"$KV.b.{key}", b"", None, headers)
    return json.loads(wire.request(f"$KV.b.{keys[-1]}", b"", headers=headers).data).get("error")


@test()
def a_volume_that_tiny_messages_have_filled_is_freed_by_deletes(context):
    with on_a_volume(context, size=32 * MIB) as server, Wire(server.port) as wire:
        create(wire, "b", 16)
        count = 0
        while not (error := put_tiny(wire, range(count, count + 2000))):
            count += 2000
        assert error["err_code"] == OUT_OF_SPACE
        assert "`nats stream purge STREAM --keep N`" in server.log_text()
        assert "In an object bucket, delete objects instead" in server.log_text()
        assert not put_tiny(wire, range(100), {"KV-Operation": "PURGE", "Nats-Rollup": "sub"})
        assert wire.api("STREAM.PURGE.KV_b", {"keep": count // 2})["success"]
        for at in range(0, count // 4, 2000):
            until(lambda at=at: not put_tiny(wire, range(at, at + 2000)), lambda: server.get("/jsz")["hw_store"])


def check_room_returns(context, remove):
    with on_a_volume(context, NO_LIMIT) as server:
        with Wire(server.port) as wire:
            kept, removed = create(wire, "kept", 200_000), create(wire, "removed", 200_000)
            fill(wire, kept, removed, kept)
        assert (len(kept.values) + len(removed.values)) * 200_000 > SIZE * 0.8
        server.kill()
        server.start()
        with Wire(server.port) as wire:
            remove(wire, removed)
            refill(server, wire, kept, len(removed.values) * 3 // 4)
            kept.check(wire)


@test()
def a_purge_frees_a_volume_that_two_streams_have_filled(context):
    check_room_returns(context, lambda wire, _: wire.api("STREAM.PURGE.KV_removed"))


@test()
def deleting_a_stream_frees_a_volume_that_two_streams_have_filled(context):
    check_room_returns(context, lambda wire, _: wire.api("STREAM.DELETE.KV_removed"))


def put_long_keys(wire, count):
    for at in range(1, count + 1):
        subject = f"$KV.keys.{os.urandom(500).hex()}"
        if at % 500:
            wire.pub(subject, b"v")
        else:
            assert "error" not in json.loads(wire.request(subject, b"v").data)


def check_merge_without_room(context, more):
    """The volume shrinks, since publishes leave the room for a merge."""
    with on_a_volume(context, f"{NO_LIMIT}checkpoint_bytes: 8MB\n{more}") as server:
        with Wire(server.port) as wire:
            create(wire, "keys", 16)
            logs = create(wire, "logs", 200_000)
            put_long_keys(wire, 14_000)
            fill(wire, logs)
        server.stop()
        index_bytes = max(map(os.path.getsize, index_files(server)))
        assert shutil.disk_usage(f"{server.dir}/store").free > index_bytes
        leave_free(server, 4 * MIB)
        with Wire(server.start().port) as wire:
            assert wire.api("STREAM.PURGE.KV_keys", {"keep": 8000})["success"]
            assert wire.api("STREAM.PURGE.KV_logs")["success"]
            refill(server, wire, logs, 200)
            until(lambda: sum(map(size_or_zero, index_files(server))) < 10_000 * 1000, lambda: index_files(server))
            assert wire.api("STREAM.INFO.KV_keys")["state"]["messages"] == 8000
        assert "not written" not in server.log_text()


def size_or_zero(path):
    with contextlib.suppress(FileNotFoundError):
        return os.path.getsize(path)
    return 0


@test()
def a_merge_that_does_not_fit_is_put_off(context):
    check_merge_without_room(context, "")


@test()
def a_level_with_one_index_file_does_without_a_merge_that_does_not_fit(context):
    check_merge_without_room(context, "max_cluster_level: 9\n")


def stop_and_leave_free(server, free):
    server.stop()
    leave_free(server, free)


def leave_free(server, free):
    store = f"{server.dir}/store"
    for spare in glob.glob(f"{store}/**/spare.*", recursive=True):
        os.remove(spare)
    subprocess.run(["mount", "-o", f"remount,size={shutil.disk_usage(store).used + free}", store], check=True)


def index_files(server):
    return set(glob.glob(f"{server.dir}/store/**/idx/*.run", recursive=True))


@test()
def a_rebuild_on_a_full_volume_takes_the_room_of_the_old_index_files(context):
    with on_a_volume(context, f"{NO_LIMIT}checkpoint_bytes: 2MB\n") as server:
        with Wire(server.port) as wire:
            create(wire, "keys", 16)
            put_long_keys(wire, 14_000)
        stop_and_leave_free(server, 4 * MIB)
        old = index_files(server)
        for path in old:
            with open(path, "r+b") as file:
                file.write(bytes(os.path.getsize(path)))
        server.start()
        assert sum(map(os.path.getsize, index_files(server) - old)) > 13_000 * 1000
        server.kill()
        with Wire(server.start().port) as wire:
            state = wire.api("STREAM.INFO.KV_keys")["state"]
            assert state["num_subjects"] == 14_000 and "lost" not in state


@test()
def a_volume_that_fills_beside_an_offline_stream_is_freed_as_healthz_says(context):
    with on_a_volume(context, "checkpoint_bytes: 2MB\n", 64 * MIB) as server:
        with Wire(server.port) as wire:
            create(wire, "keys", 16)
            bucket = create(wire, "b", 200_000)
            assert not bucket.put(wire, [0] * 50)
            put_long_keys(wire, 1000)
            assert not bucket.put(wire, [0] * 100)
        server.until_at_rest()
        server.stop()
        for path in *index_files(server), *glob.glob(f"{server.dir}/store/jetstream/positions.*"):
            if os.path.basename(path).startswith(("1.", "positions.1.")):
                os.remove(path)
        with Wire(server.start().port) as wire:
            assert bucket.put(wire, [0] * 1000)["err_code"] == OUT_OF_SPACE
            try:
                raise AssertionError(server.get("/healthz"))
            except urllib.error.HTTPError as error:
                text = json.load(error)["error"]
            assert "KV_keys" in text and "ACCEPT_LOSS" in text
            assert wire.api("STREAM.ACCEPT_LOSS.KV_keys")["success"]
            refill(server, wire, bucket, 150)
            bucket.check(wire)


@test()
def a_volume_that_is_full_of_large_and_half_dead_segments_recovers(context):
    """As 0.3.0 leaves it: segments that are large for the volume, and a few percent free."""
    with on_a_volume(context, "clean: false\nsegment_bytes: 16MB\n", 100 * SIZE) as server:
        with Wire(server.port) as wire:
            bucket = create(wire, "b", 200_000)
            assert not bucket.put(wire, range(400))
            assert not bucket.put(wire, bucket.random_keys(300))
        stop_and_leave_free(server, 8 * MIB)
        server.jetstream = True
        server.start()
        with Wire(server.port) as wire:
            refill(server, wire, bucket, 1)
            assert not bucket.put(wire, bucket.random_keys(400)), server.log_text()
            bucket.check(wire)


KEY = "0123456789abcdef0123456789abcdef"


def command(context, *words):
    done = subprocess.run([context.binary, *words], env={**os.environ, "HOLDWATER_KEY": KEY},
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done


def segment_sizes(server):
    sizes = {}
    for path in glob.glob(f"{server.dir}/store/**/log/*.log", recursive=True):
        with contextlib.suppress(FileNotFoundError):
            sizes[path] = os.path.getsize(path)
    return sizes


def fill_large_segments(wire, size):
    """Segments of 4, 16, 32 and 32 MiB. The first two stay live, and two thirds of the others."""
    bucket = create(wire, "b", size)
    keys = [key if key % 3 or key * size < 20 * MIB else 0 for key in range(80 * MIB // size)]
    assert not bucket.put(wire, keys, MIB // 2 // size)
    return bucket


def kill_when_shortened(server):
    large = [path for path, size in segment_sizes(server).items() if size == 32 * MIB]
    server.start()
    until(lambda: any(segment_sizes(server).get(path, 0) < 25 * MIB for path in large), lambda: segment_sizes(server))
    server.kill()


def check_segments_that_do_not_fit(context, size, options):
    with on_a_volume(context, f"{options}clean: false\nsegment_bytes: 32MB\n", 100 * SIZE) as server:
        store, plain, repository = (f"{server.dir}/{name}" for name in ("store", "plain", "repository"))

        def back_up():
            command(context, "backup", store, plain)
            command(context, "backup", store, repository, "--keep", "1d")

        with Wire(server.port) as wire:
            bucket = fill_large_segments(wire, size)
        stop_and_leave_free(server, 7 * MIB)
        back_up()
        server.jetstream, server.conf = options + NO_LIMIT, SYSTEM
        kill_when_shortened(server)
        command(context, "check-store", store)
        back_up()
        for target in plain, repository:
            with contextlib.closing(Server(context.binary, jetstream=server.jetstream)) as copy:
                command(context, "restore", target, f"{copy.dir}/store")
                with Wire(copy.start().port) as wire:
                    bucket.check(wire)
        with Wire(server.start().port) as wire:
            assert scrub(server)["damages"] == 0
            refill(server, wire, bucket, 1)
            bucket.check(wire)
        assert not server.damage_lines()


@test()
def segments_of_blobs_that_do_not_fit_the_room_are_cleaned_in_parts(context):
    check_segments_that_do_not_fit(context, 200_000, "")


@test()
def encrypted_segments_that_do_not_fit_the_room_are_cleaned_in_parts(context):
    check_segments_that_do_not_fit(context, 20_000, f'key: "{KEY}"\n')


def check_segment_that_barely_fits(context, size, free):
    with on_a_volume(context, "clean: false\nsegment_bytes: 32MB\n", 100 * SIZE) as server:
        with Wire(server.port) as wire:
            bucket = fill_large_segments(wire, size)
        stop_and_leave_free(server, free)
        server.jetstream = NO_LIMIT
        with Wire(server.start().port) as wire:
            until(lambda: sum(segment_sizes(server).values()) < 78 * MIB, lambda: segment_sizes(server))
            refill(server, wire, bucket, 1)
            bucket.check(wire)


@test(heavy=True)
def a_segment_that_barely_fits_the_room_is_cleaned_to_its_end(context):
    for free in range(19 * MIB - MIB // 8, 19 * MIB + MIB // 4, MIB // 8):
        check_segment_that_barely_fits(context, 200_000, free)


@test(heavy=True)
def a_segment_whose_tiny_messages_would_outgrow_the_room_is_cleaned(context):
    with on_a_volume(context, "clean: false\nsegment_bytes: 32MB\n", 100 * SIZE) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.a", {"name": "a"})
            kept, removed = create(wire, "kept", 200_000), create(wire, "removed", 60_000)
            assert not kept.put(wire, range(100))  # the first two segments
            for _ in range(140):  # most of the third
                wire.send(b"PUB a 8\r\n12345678\r\n" * 3000)
                wire.request("a")
                assert not removed.put(wire, [0])
            tiny_bytes = server.get("/jsz")["hw_store"]["live_bytes"] - 100 * 200_000
            while len(segment_sizes(server)) < 4:
                assert not removed.put(wire, [0])
            assert not kept.put(wire, range(100, 260))
        stop_and_leave_free(server, tiny_bytes)
        server.jetstream = NO_LIMIT
        with Wire(server.start().port) as wire:
            until(lambda: not any(path.endswith("/3.log") for path in segment_sizes(server)), lambda: segment_sizes(server))
            refill(server, wire, kept, 1)
            kept.check(wire)
            assert wire.api("STREAM.INFO.a")["state"]["messages"] == 140 * 3001


@test()
def the_default_limit_rises_when_the_space_of_another_program_comes_back(context):
    with on_a_volume(context) as server:
        limit = server.get("/jsz")["config"]["max_storage"]
        with Wire(server.port) as wire:
            bucket = create(wire, "b", 200_000)
            assert not bucket.put(wire, range(200))
        server.stop()
        foreign = f"{server.dir}/store/foreign"
        with open(foreign, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(foreign).free)
        with Wire(server.start().port) as wire:
            assert server.get("/jsz")["config"]["max_storage"] < limit * 0.7
            os.remove(foreign)
            until(lambda: server.get("/jsz")["config"]["max_storage"] > limit * 0.96, lambda: server.get("/jsz")["config"])
            refill(server, wire, bucket, 200)
            bucket.check(wire)


@test()
def cleaning_does_not_give_the_room_for_deletes_to_another_program(context):
    def store():
        return server.get("/jsz")["hw_store"]

    def has_cleaned():
        """Several segments, or all that it wants to."""
        moved.append(store()["moved_bytes"])
        return moved[-1] > 20 * MIB or moved.count(moved[-1]) > 60

    with on_a_volume(context, size=192 * MIB) as server, Wire(server.port) as wire:
        # These leave a sixth of each segment unused, which cleaning tries to gain.
        bucket, moved = create(wire, "b", 700_000), []
        assert not bucket.put(wire, range(120), 1)
        until(lambda: store()["spare_bytes"] > 8 * MIB, store)
        with another_program(f"{server.dir}/store"):
            until(lambda: b"error" in wire.request("$KV.b.probe").data, "a refusal")
            until(has_cleaned, store)
        for key in range(60):
            until(lambda key=key: b"error" not in wire.request(f"$KV.b.{key}", headers={"KV-Operation": "DEL"}).data, store)
            del bucket.values[key]
        refill(server, wire, bucket, 20)
        bucket.check(wire)
