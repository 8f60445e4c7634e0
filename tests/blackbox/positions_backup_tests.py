"""A backup of a store that has lost its index files restores every message."""

import os

from lib.blackbox.checks import run
from lib.blackbox.index_files import ENCRYPTED, NO_MOVES, SMALL_SEGMENTS, check, index_files, with_recycled_log
from lib.server import Server
from lib.wire import Wire
from run import test


def restore_after(context, damage, lines=""):
    with Server(
        context.binary, jetstream=NO_MOVES + SMALL_SEGMENTS + lines, monitor=True
    ) as server:
        with_recycled_log(server)
        server.start()
        with Wire(server.port) as wire:
            state = wire.api("STREAM.INFO.S")["state"]
        server.stop()
        for path in index_files(server):
            damage(path)
        for kind, flags in (("plain", []), ("repository", ["--keep", "1d"])):
            target, restored = f"{server.dir}/{kind}", f"{server.dir}/from-{kind}"
            run(server, "backup", f"{server.dir}/store", target, *flags, code=1)
            said = run(server, "restore", target, f"{restored}/store", code=1)
            assert "rebuilds it without loss" in said and "are lost" not in said, said
            with Server(context.binary, jetstream=server.jetstream, directory=restored) as copy:
                check(copy, state["first_seq"], state["last_seq"])


@test()
def a_backup_without_index_files_restores_all_messages(context):
    restore_after(context, os.remove)


@test()
def an_encrypted_backup_with_truncated_index_files_restores_all_messages(context):
    os.environ["HOLDWATER_KEY"] = ENCRYPTED.split('"')[1]
    restore_after(context, lambda path: os.truncate(path, 5000), ENCRYPTED)
