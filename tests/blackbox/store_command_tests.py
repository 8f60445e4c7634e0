"""backup, restore and check-store when they are cut short or given the wrong folders: what they leave, and what they say."""

import os
from contextlib import contextmanager

from lib.blackbox.checks import run
from lib.server import Server
from lib.wire import Wire
from run import test


@contextmanager
def backed_up(context):
    """A stopped server, its store_dir and a target."""
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            for _ in range(50):
                wire.request("S", "payload")
        server.stop()
        store, target = f"{server.dir}/store", f"{server.dir}/target"
        run(server, "backup", store, target)
        yield server, store, target


@test()
def half_a_restore_of_a_store_is_not_served(context):
    with backed_up(context) as (server, _, target):
        half = f"{server.dir}/half"
        run(server, "restore", target, f"{half}/store", code=2, file_bytes=40960)
        other = Server(context.binary, directory=half)
        try:
            other.start()
        except RuntimeError:
            pass
        assert other.stop() and "restore did not finish" in other.log_text(), other.log_text()
        assert "did not finish" in run(server, "restore", target, f"{half}/store", code=2)
        assert "did not finish" in run(server, "check-store", f"{half}/store", code=2)
        assert "did not finish" in run(server, "backup", f"{half}/store", f"{half}/target", code=2)


@test()
def store_commands_name_the_error_of_the_system(context):
    with backed_up(context) as (server, store, target):
        for form in ([], ["--json"]):
            assert "too large" in run(
                server, "backup", store, f"{server.dir}/small", *form, code=2, file_bytes=40960
            )
            assert "Not a directory" in run(
                server, "restore", target, f"{target}/BACKUP", *form, code=2
            )
        run(server, "backup", store, f"{server.dir}/small")
        run(server, "check-store", f"{server.dir}/small")


@test()
def a_target_without_a_readable_mark_is_not_whole(context):
    with backed_up(context) as (server, _, target):
        os.truncate(f"{target}/BACKUP", 10)
        assert "BACKUP" in run(server, "restore", target, f"{server.dir}/new", code=1)
        os.remove(f"{target}/BACKUP")
        assert "BACKUP" in run(server, "check-store", target, code=1)


@test()
def a_backup_does_not_hide_a_store_and_names_a_folder_that_stops_it(context):
    with backed_up(context) as (server, store, target):
        assert "is a store" in run(server, "backup", store, store, code=2)
        assert os.listdir(store) == ["jetstream"]
        assert "usage" in run(server, "check-store", "", code=2)
        os.rename(target, f"{store}/jetstream/misplaced")
        assert "misplaced" in run(server, "backup", store, target, code=2)


@test()
def a_store_is_restored_to_the_root_of_a_new_file_system(context):
    with backed_up(context) as (server, _, target):
        os.makedirs(f"{server.dir}/volume/store/lost+found")
        run(server, "restore", target, f"{server.dir}/volume/store")
        with (
            Server(context.binary, directory=f"{server.dir}/volume") as other,
            Wire(other.port) as wire,
        ):
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 50
