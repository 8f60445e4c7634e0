"""check-store calls no store whole that a start refuses, even if every checksum is right."""

import ctypes
import os
import struct
import subprocess
from contextlib import contextmanager
from pathlib import Path

from lib.archive import crc32c
from lib.blackbox.checks import check, content
from lib.server import HANG_S, Server
from lib.wire import Wire
from run import test

XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64


def put_checksum(data, at, begin, end):
    struct.pack_into("<Q", data, at, XXH3(bytes(data[begin:end]), end - begin))


@contextmanager
def filled(context, lines="scrub: off"):
    with Server(context.binary, jetstream=lines) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"]})
            for i in range(10_000):
                wire.pub(f"s.{i % 50}", "value")
            wire.request("s.0", "last")
        yield server, Path(server.dir, "store/jetstream")


def change_state(store, text):
    """Overwrites the beginning of the stream's state in each checkpoint."""
    for path in store.glob("checkpoint.*"):
        data, at = bytearray(path.read_bytes()), 56
        while at < len(data):
            group, _, length = struct.unpack_from("<IQQ", data, at + 4)
            if 0 < group < 1 << 30:
                data[at + 40 : at + 40 + len(text)] = text
                put_checksum(data, at + 24, at + 40, at + 40 + length)
                put_checksum(data, at + 32, at, at + 32)
            at += 40 + (length + 7) // 8 * 8
        put_checksum(data, 40, 56, len(data))
        put_checksum(data, 48, 0, 48)
        path.write_bytes(data)


def change_record_type(store):
    """Of the last block's first record."""
    path = store / "log/1.log"
    data = bytearray(path.read_bytes())
    copy = data.rindex(b"HWBK")
    (at,) = struct.unpack_from("<Q", data, copy + 16)
    (body_bytes,) = struct.unpack_from("<I", data, at + 56)
    record = at + 96
    (length,) = struct.unpack_from("<I", data, record)
    data[record + 12] = 200
    covered = data[record : record + 4] + data[record + 8 : record + length]
    struct.pack_into("<I", data, record + 4, crc32c(covered))
    put_checksum(data, at + 80, record, record + body_bytes)
    put_checksum(data, at + 88, at, at + 88)
    data[copy : copy + 96] = data[at : at + 96]
    path.write_bytes(data)


def assert_later_release(context, store):
    before = content(str(store))
    words = [context.binary, "check-store", store]
    done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S, check=False)
    assert done.returncode == 2 and "version" in done.stderr and not done.stdout, done
    assert content(str(store)) == before


@test()
def check_store_tries_a_start_and_changes_nothing(context):
    with filled(context, 'key: "secret"') as (server, store):
        os.environ["HOLDWATER_KEY"] = "secret"
        report, text = check(context, store, 0)
        assert report["start"] == "not tried" and "a server has the store" in text, (report, text)
        for end in (server.kill, server.stop):
            end()
            (store / "LOCK").unlink()
            before = content(str(store))
            assert check(context, store, 0)[0]["start"] == "works"
            assert content(str(store)) == before
            server.start()
        server.stop()
        del os.environ["HOLDWATER_KEY"]
        assert check(context, store, 0)[0]["start"] == "not tried"


@test()
def check_store_refuses_a_state_of_a_later_release(context):
    with filled(context) as (server, store):
        server.stop()
        change_state(store, b"\x7f")
        assert_later_release(context, store)


@test()
def check_store_refuses_an_entry_of_a_later_release(context):
    with filled(context) as (server, store):
        server.kill()
        change_record_type(store)
        assert_later_release(context, store)


@test()
def check_store_finds_an_invalid_state_with_a_valid_checksum(context):
    with filled(context) as (server, store):
        server.stop()
        change_state(store, b"\x05" + b"\xff" * 20)
        before = content(str(store))
        report, text = check(context, store, 1)
        assert not report["whole"] and report["start"] == "fails", report
        assert "damaged: a trial start fails" in text, text
        assert content(str(store)) == before
