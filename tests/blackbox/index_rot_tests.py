"""Index files that go bad under a running server."""

import json
import os
import re
import resource
import struct
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from lib.blackbox.checks import SYSTEM, scrub
from lib.blackbox.index_files import ENCRYPTED, NO_MOVES, index_files, publish
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

KEYS = 9216
LAZY = NO_MOVES + " index_check_bytes: 1\n scrub: off\n"
TEXTS, HASH, SLOTS, STATES = 0, 2, 3, 5


def fill(server):
    """Returns the index file, of which the server has read next to nothing."""
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"], "allow_direct": True})
    publish(server, 1, KEYS, KEYS + 1)
    return restart(server)


def restart(server):
    server.stop()
    server.start()
    return index_files(server)[-1]


def check(server):
    with Wire(server.port) as wire:
        for key in range(1, KEYS, 23):
            assert wire.request(f"$JS.API.DIRECT.GET.S.S.{key}", "").data == b"%d" % key


def parity_of(path):
    return path.parent.parent / f"parity.{path.stem}"


def zero(path, at):
    with path.open("r+b") as file:
        file.seek(at)
        file.write(bytes(512))


def zero_a_sector(path, section):
    at, size = struct.unpack_from("<QQ", path.read_bytes(), 32 + 16 * section)
    zero(path, (at + size // 2) // 512 * 512)


def metric(server, name):
    with urllib.request.urlopen(server.monitor + "/metrics", timeout=HANG_S) as page:
        return int(re.search(rf"^holdwater_index_{name}\S* (\d+)", page.read().decode(), re.M)[1])


def health_error(server):
    try:
        server.get("/healthz?account=$G")
    except urllib.error.HTTPError as error:
        return error.read().decode()
    return ""


def until_replaced(server, path):
    until(lambda: index_files(server) and not path.exists() and not parity_of(path).exists(), "a new file")
    until(lambda: server.get("/healthz") == {"status": "ok"}, "health")


def survives_a_bad_sector_in_each_section(context, options):
    with Server(context.binary, jetstream=LAZY + options, monitor=True) as server:
        path = fill(server)
        for section in TEXTS, HASH, SLOTS, STATES:
            zero_a_sector(path, section)
            check(server)
            assert metric(server, "repaired_blocks_total") > 0
            until_replaced(server, path)
            path = restart(server)
        check(server)
        assert metric(server, "repaired_blocks_total") == 0
        assert "the log is read instead" not in server.log_text()


@test()
def a_bad_sector_changes_no_answer_and_its_file_is_replaced(context):
    survives_a_bad_sector_in_each_section(context, "")


@test()
def a_bad_sector_of_an_encrypted_file_changes_no_answer(context):
    survives_a_bad_sector_in_each_section(context, ENCRYPTED)


@test()
def a_start_repairs_a_bad_sector_without_reading_the_log(context):
    with Server(context.binary, jetstream=NO_MOVES, monitor=True) as server:
        path = fill(server)
        server.stop()
        zero_a_sector(path, HASH)
        server.start()
        until_replaced(server, path)
        check(server)
        assert "the log is read instead" not in server.log_text()


@test()
def a_removed_file_is_written_again_although_nobody_reads_it(context):
    with Server(context.binary, jetstream=LAZY, monitor=True) as server:
        path = fill(server)
        for removed in (lambda: path), (lambda: parity_of(path)):
            removed().unlink()
            until_replaced(server, path)
            path = restart(server)
        check(server)
        assert "the log is read instead" not in server.log_text()


@test()
def the_scrubber_finds_a_bad_parity_file(context):
    with Server(context.binary, SYSTEM, jetstream=LAZY, monitor=True) as server:
        path = fill(server)
        zero(parity_of(path), 8192)
        assert scrub(server)["damages"] == 1
        until_replaced(server, path)
        check(server)


@test()
def damage_beyond_parity_stops_only_its_stream_until_the_next_start(context):
    def get_until_refused():
        zero_a_sector(path, HASH)
        for key in range(1, KEYS):
            reply = wire.request(f"$JS.API.DIRECT.GET.S.S.{key}", "")
            if reply.data != b"%d" % key:
                assert "503" in str(reply.headers)
                return

    def is_offline():
        """Keeps requests in flight: those that meet the stop get an answer too."""
        inbox = wire.new_inbox()
        wire.send(f"PUB $JS.API.STREAM.INFO.S {inbox} 0\r\n\r\n" * 20)
        for left in range(1000, 0, -1):
            reply = wire.take(lambda op: getattr(op, "subject", None) == inbox)
            assert reply, "a request got no answer"
            if left > 20:
                wire.pub("$JS.API.STREAM.INFO.S", b"", inbox)
        return b"corrupt beyond its parity" in reply.data

    with Server(context.binary, jetstream=LAZY, monitor=True) as server:
        path = fill(server)
        for harm in get_until_refused, lambda: os.truncate(path, 4096):
            with Wire(server.port) as wire:
                os.truncate(parity_of(path), 4096)
                harm()
                until(is_offline, "offline")
                wire.api("STREAM.CREATE.OTHER", {"name": "OTHER"})
                assert "error" not in json.loads(wire.request("OTHER", "x").data)
            assert "restart this server" in health_error(server)
            for page in "/jsz?streams=1&consumers=1", "/varz":
                server.get(page)
            server.until_at_rest()
            restart(server)
            check(server)
            until_replaced(server, path)
            path = restart(server)


@test()
def a_block_is_read_once(context):
    with Server(context.binary, jetstream=LAZY, monitor=True) as server:
        path = fill(server)
        check(server)
        reads = metric(server, "reads_total")
        assert metric(server, "blocking_reads_total") <= reads <= path.stat().st_size // 4096
        assert metric(server, "cache_bytes") >= reads * 4096 > 0
        check(server)
        assert metric(server, "reads_total") == reads


@test()
def there_may_be_more_index_files_than_descriptors(context):
    def add_messages():
        with Wire(server.port) as wire:
            for name in names:
                wire.send(f"PUB {name} 1\r\nx\r\n" * 299)
                assert "seq" in json.loads(wire.request(name, "x").data)

    def open_index_files():
        listing = subprocess.run(["ls", "-l", Path(f"/proc/{server.process.pid}/fd")], capture_output=True, text=True)
        return listing.stdout.count(".run")

    names = [f"S{n}" for n in range(300)]
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))  # each test has its own process
    with Server(context.binary, "workers: 2\n", jetstream=LAZY + " checkpoint_bytes: 64KB\n", monitor=True) as server:
        with Wire(server.port) as wire:
            for name in names:
                wire.api(f"STREAM.CREATE.{name}", {"name": name})
        add_messages()
        restart(server)
        assert len(index_files(server)) > 256
        add_messages()
        with Wire(server.port) as wire:
            for name in names:
                assert wire.api(f"STREAM.MSG.GET.{name}", {"seq": 200})["message"]["subject"] == name
        server.until_at_rest()
        assert open_index_files() <= 64
        assert "index file" not in server.log_text()
