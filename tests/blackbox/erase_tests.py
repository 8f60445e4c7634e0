"""A message that is deleted without no_erase leaves no bytes in the store's files."""

import base64
import json
import os
import shutil
import subprocess
import time

from lib.server import Server, until
from lib.space import SMALL, files_with, until_erased
from lib.wire import Wire
from run import test

DONE = "erased messages are gone from the disk"


def create(wire, name, **config):
    answer = wire.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], **config})
    assert "error" not in answer, answer


def store(wire, subject, data, headers=None):
    return json.loads(wire.request(subject, data, headers).data)["seq"]


def erase(wire, stream, seq):
    assert wire.api(f"STREAM.MSG.DELETE.{stream}", {"seq": seq})["success"]


def data_of(wire, stream, seq):
    return base64.b64decode(wire.api(f"STREAM.MSG.GET.{stream}", {"seq": seq})["message"]["data"])


def value(n):
    return b"%04d" % n * 250


def fill(wire, first, last):
    for n in range(first, last + 1):
        wire.pub("S.x", value(n))
    assert wire.api("STREAM.INFO.S")["state"]


def check_after_crash(server, wanted):
    """wanted: the data of all messages of S, by sequence."""
    server.kill()
    checked = subprocess.run(
        [server.binary, "check-store", f"{server.dir}/store"], capture_output=True, check=False
    )
    assert checked.returncode == 0, checked
    server.start()
    with Wire(server.port) as wire:
        assert wire.api("STREAM.INFO.S")["state"]["messages"] == len(wanted)
        for seq, data in wanted.items():
            assert data_of(wire, "S", seq) == data, seq


def erase_among_others(context, conf, jetstream, interrupt=lambda server: None):
    secret, header = os.urandom(40), os.urandom(20).hex()
    with Server(context.binary, conf, monitor=True, jetstream=jetstream) as server:
        with Wire(server.port) as wire:
            create(wire, "S")
            fill(wire, 1, 500)
            assert store(wire, "S.x", secret, {"Token": header}) == 501
            fill(wire, 502, 1500)
            assert store(wire, "S.x", secret) == 1501
            assert files_with(server, header.encode())
            erase(wire, "S", 501)
            erase(wire, "S", 1501)
        interrupt(server)
        until_erased(server)
        assert files_with(server, secret) + files_with(server, header.encode()) == []
        check_after_crash(server, {n: value(n) for n in range(1, 1501) if n != 501})


@test(workers=(1, 2))
def an_erased_message_leaves_no_bytes(context, conf=""):
    erase_among_others(context, conf, SMALL)


@test()
def an_erased_message_leaves_no_bytes_with_a_sync_interval(context):
    erase_among_others(context, "", ' sync_interval: "1s"\n')


@test()
def an_erasure_goes_on_after_a_kill(context):
    erase_among_others(context, "", SMALL, lambda server: (server.kill(), server.start()))


@test()
def an_erasure_goes_on_when_a_checkpoint_covers_its_entry(context):
    erase_among_others(context, "", SMALL, lambda server: (server.stop(), server.start()))


@test()
def an_erasure_goes_on_after_a_kill_while_records_are_moved(context):
    def interrupt(server):
        until(lambda: server.get("/jsz")["hw_store"]["moved_records"], "a move")
        server.kill()
        server.start()

    erase_among_others(context, "", SMALL, interrupt)


@test()
def an_erasure_reaches_the_copy_in_a_recycled_segment(context):
    secret = os.urandom(40)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server, Wire(server.port) as wire:
        create(wire, "S", max_msgs_per_subject=1)
        seq = store(wire, "S.secret", secret)
        fill(wire, 2, 1300)
        assert server.until_at_rest()["moved_records"]
        erase(wire, "S", seq)
        until_erased(server)
        assert files_with(server, secret) == []
        check_after_crash(server, {1300: value(1300)})


@test()
def an_erasure_reaches_the_frame_and_the_record_that_it_was_made_of(context):
    secret = os.urandom(40)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            create(wire, "S", compression="s2")
            create(wire, "PLAIN")
            for n in range(1, 41):  # PLAIN keeps the segments from being cleaned
                store(wire, "S.x", value(n) + (secret + value(n) if n == 5 else b""))
                for _ in range(4):
                    store(wire, "PLAIN.x", os.urandom(30_000))
            # Half of the secret, as its first or last bytes may belong to a match in the frame.
            until(lambda: len(files_with(server, secret[10:30])) > 1, "the message is packed")
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            erase(wire, "S", 5)
        until_erased(server)
        assert files_with(server, secret[10:30]) == []
        check_after_crash(server, {n: value(n) for n in range(1, 41) if n != 5})


@test()
def an_erasure_takes_a_blob_unless_another_message_refers_to_it(context):
    alone, shared = os.urandom(100_000), os.urandom(100_000)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server, Wire(server.port) as wire:
        create(wire, "S")
        for data in alone, shared:
            store(wire, "S.x", data)
        fill(wire, 3, 1200)
        assert store(wire, "S.x", alone) == 1201
        assert store(wire, "S.x", shared) == 1202
        assert wire.api("STREAM.MSG.DELETE.S", {"seq": 1, "no_erase": True})["success"]
        assert not server.get("/jsz")["hw_store"]["erasing"]
        erase(wire, "S", 1201)
        erase(wire, "S", 1202)
        until_erased(server)
        assert files_with(server, alone[:40]) == []
        check_after_crash(server, {2: shared} | {n: value(n) for n in range(3, 1201)})


@test()
def erasures_in_a_loop_share_their_passes(context):
    secret, began = os.urandom(40), time.monotonic()
    with Server(context.binary, monitor=True, jetstream=SMALL) as server, Wire(server.port) as wire:
        create(wire, "S")
        fill(wire, 1, 100)

        def erase_some():
            for _ in range(5):
                erase(wire, "S", store(wire, "S.x", secret))
            return DONE in server.log_text()

        until(erase_some, "a pass ends while the client goes on")
        until_erased(server)
        assert files_with(server, secret) == []
        assert server.log_text().count(DONE) <= 1 + (time.monotonic() - began) / 10
        check_after_crash(server, {n: value(n) for n in range(1, 101)})


def tool(server, *words, code=0):
    done = subprocess.run([server.binary, *words, "--json"], capture_output=True, check=False)
    assert done.returncode == code, done
    return json.loads(done.stdout)


def back_up(server):
    tool(server, "backup", f"{server.dir}/store", f"{server.dir}/backup")
    tool(server, "check-store", f"{server.dir}/backup")


def restore(server, *point):
    server.kill()
    shutil.rmtree(f"{server.dir}/store")
    tool(server, "restore", f"{server.dir}/backup", f"{server.dir}/store/jetstream", *point)
    tool(server, "check-store", f"{server.dir}/store")
    server.start()


def time_of(wire, seq):
    return wire.api("STREAM.MSG.GET.S", {"seq": seq})["message"]["time"]


@test()
def an_erasure_leaves_a_gap_in_the_history_of_a_backup(context):
    secret = os.urandom(40)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            create(wire, "S")
            assert [store(wire, "S.x", data) for data in (secret, value(2))] == [1, 2]
            back_up(server)
            store(wire, "S.x", value(3))
            erase(wire, "S", 1)
            until_erased(server)
            store(wire, "S.x", value(4))
            back_up(server)
            before, within = time_of(wire, 2), time_of(wire, 3)
        words = ["restore", f"{server.dir}/backup", f"{server.dir}/refused", "--at", within]
        assert tool(server, *words, code=2)["error"].endswith(f"behind its entry of {before}")
        restore(server)
        check_after_crash(server, {n: value(n) for n in (2, 3, 4)})
        restore(server, "--at", before)
        check_after_crash(server, {1: secret, 2: value(2)})


@test()
def a_restored_store_keeps_no_erased_message_in_a_spare(context):
    secret = os.urandom(40)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            create(wire, "S")
            store(wire, "S.x", secret)
            for n in range(2, 300):  # blocks of one page fill the first segment to its end
                store(wire, "S.x", value(n))
            back_up(server)
            erase(wire, "S", 1)
            until_erased(server)
            store(wire, "S.x", value(300))
        server.stop()  # its last checkpoint has no pending erasure
        back_up(server)
        restore(server)
        until(lambda: files_with(server, secret) == [], lambda: files_with(server, secret))
        check_after_crash(server, {n: value(n) for n in range(2, 301)})


@test()
def a_restored_store_ends_an_erasure_that_was_pending(context):
    secret = os.urandom(40)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            create(wire, "S")
            store(wire, "S.x", secret)
            for n in range(2, 300):
                store(wire, "S.x", value(n))
            back_up(server)
            erase(wire, "S", 1)
        until(lambda: not os.path.exists(f"{server.dir}/store/jetstream/log/1.log"), "recycled")
        server.kill()
        back_up(server)
        restore(server)
        until_erased(server)
        assert files_with(server, secret) == []
        check_after_crash(server, {n: value(n) for n in range(2, 300)})


@test()
def an_erasure_waits_for_a_damaged_message_and_is_tried_again(context):
    secret, rotten = os.urandom(40), os.urandom(400)
    with Server(context.binary, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            create(wire, "S")
            assert [store(wire, "S.x", data) for data in (secret, rotten)] == [1, 2]
            fill(wire, 3, 1500)
        server.stop()
        with open(f"{server.dir}/store/jetstream/log/1.log", "r+b") as file:
            file.seek(file.read().index(rotten))
            file.write(bytes(len(rotten)))
        server.start()
        with Wire(server.port) as wire:
            erase(wire, "S", 1)
            until(lambda: "erasure is not complete" in server.log_text(), server.log_text)
            assert server.get("/jsz")["hw_store"]["erasing"]
            assert wire.api("STREAM.MSG.DELETE.S", {"seq": 2, "no_erase": True})["success"]
        until_erased(server)
        assert files_with(server, secret) == []
        check_after_crash(server, {n: value(n) for n in range(3, 1501)})
