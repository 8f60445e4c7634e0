"""A stream with several index files: what a checkpoint writes, and what the loss of a file costs."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from lib.blackbox.index_files import KEYS, NO_MOVES, SMALL_SEGMENTS, check, fill, index_files, publish, with_recycled_log, with_several_files
from lib.server import Server, until
from lib.wire import Wire
from run import test


def positions_files(server):
    return list(Path(server.dir).glob("store/jetstream/positions.*"))


@test(heavy=True)
def a_checkpoint_writes_what_has_changed_whatever_is_stored(context):
    for count in 20_000, 100_000:
        kinds = (KEYS, {}), (KEYS, {"max_msgs": count}), (count, {"max_msgs_per_subject": 1})
        for keys, config in kinds:
            with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
                oldest = fill(server, count, keys, **config)
                publish(server, count + 1, 4000, keys)
                until(lambda: len(index_files(server)) > 1, "a further file")
                server.until_at_rest()
                server.kill()
                assert index_files(server)[0] == oldest, (count, config)
                sizes = [path.stat().st_size for path in index_files(server)[1:]]
                assert max(sizes) < 4000 * 50, (count, config, sizes)
                server.start()
                check(server, 4001 if config else 1, count + 4000, keys)


@test()
def a_corrupt_older_file_costs_nothing(context):
    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        oldest = with_several_files(server, max_msgs=20_000)
        (oldest.parent.parent / f"parity.{oldest.stem}").unlink()
        with oldest.open("r+b") as file:
            file.seek(8192)
            file.write(bytes(4096))
        server.start()
        assert f"path={oldest} places_lost=0" in server.log_text()
        check(server, 4001, 24_000)
        until(lambda: not oldest.exists(), "the file to go")


def tool(context, *words):
    done = subprocess.run([context.binary, *words], capture_output=True, text=True)
    return done.returncode, done.stdout


@test()
def check_store_tells_whether_a_missing_file_can_be_rebuilt(context):
    def verdict():
        code, text = tool(context, "check-store", f"{server.dir}/store")
        (found,) = json.loads(tool(context, "check-store", "--json", f"{server.dir}/store")[1])["bad_runs"]
        return code, found["rebuildable"], "a start rebuilds it" in text, "positions are lost" in text

    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        with_several_files(server).unlink()
        assert verdict() == (1, True, True, False)
        for path in positions_files(server):
            path.unlink()
        assert verdict() == (1, False, False, True)


@test()
def a_backup_of_a_corrupt_index_file_says_so_each_time(context):
    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        oldest, store = with_several_files(server), f"{server.dir}/store"
        assert tool(context, "backup", store, f"{server.dir}/earlier")[0] == 0
        with oldest.open("r+b") as file:
            file.seek(8192)
            file.write(bytes(4096))
        for _ in range(2):
            code, text = tool(context, "backup", "--json", store, f"{server.dir}/copy")
            assert (code, json.loads(text).get("damaged_index_files")) == (1, 1), text
            assert tool(context, "backup", store, f"{server.dir}/repo", "--keep", "1d")[0] == 1
        assert tool(context, "backup", store, f"{server.dir}/earlier")[0] == 0
        assert tool(context, "backup", "--verify", f"{server.dir}/earlier")[0] == 0


@test()
def a_missing_older_file_is_reported_and_rebuilt_from_a_complete_log(context):
    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        oldest = with_several_files(server)
        oldest.unlink()
        for path in positions_files(server):
            path.unlink()
        words = [context.binary, "check-store", f"{server.dir}/store"]
        done = subprocess.run(words, capture_output=True, text=True)
        assert done.returncode == 1 and f"{oldest.name}: missing" in done.stdout, done
        server.start()
        check(server, 1, 24_000)


@test()
def a_loss_of_both_files_is_reported_and_ends_when_one_is_put_back(context):
    with Server(context.binary, jetstream=NO_MOVES + SMALL_SEGMENTS, monitor=True) as server:
        oldest = with_recycled_log(server)
        for path in positions_files(server):
            path.unlink()
        saved = oldest.rename(f"{server.dir}/saved")
        for _ in range(2):
            server.start()
            assert re.search("stream is offline.* stream=S ", server.log_text())
            with Wire(server.port) as wire:
                assert "index file" in wire.api("STREAM.MSG.GET.S", {"seq": 24_000})["error"]["description"]
                wire.api("STREAM.CREATE.PAD", {"name": "PAD", "max_msgs": 1})
                for _ in range(100):
                    wire.request("PAD", bytes(30_000))
            server.stop()
        saved.rename(oldest)
        server.start()
        check(server, 4001, 24_000)
        assert server.get("/healthz") == {"status": "ok"}


@test()
def lost_index_files_cost_nothing_after_the_log_was_cleaned(context):
    harms = Path.unlink, lambda path: os.truncate(path, 5000), lambda path: shutil.rmtree(path.parent)
    for harm in harms:
        with Server(context.binary, jetstream=NO_MOVES + SMALL_SEGMENTS, monitor=True) as server:
            oldest = with_recycled_log(server)
            assert len(positions_files(server)) == len(index_files(server))
            harm(oldest)
            finding = "corrupt" if oldest.exists() else "missing"
            server.start()
            assert f"index file is {finding}" in server.log_text()
            check(server, 4001, 24_000)
            assert "places_lost=0" in server.log_text()
            stale = Path(server.dir, f"store/jetstream/positions.{oldest.stem}")
            until(lambda: not stale.exists(), "the positions file to go")


@test()
def a_backup_has_all_files(context):
    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        with_several_files(server, max_msgs=20_000)
        store = Path(server.dir, "store")
        for target, more in (f"{server.dir}/copy", []), (f"{server.dir}/repo", ["--keep", "1d"]):
            for words in ["backup", store, target, *more], ["backup", "--verify", target]:
                subprocess.run([context.binary, *words], check=True, capture_output=True)
            store.rename(f"{target}.before")
            words = [context.binary, "restore", target, store / "jetstream"]
            subprocess.run(words, check=True, capture_output=True)
            assert len(positions_files(server)) == len(index_files(server))
            server.start()
            check(server, 4001, 24_000)
            assert "corrupt" not in server.log_text()
            server.stop()
