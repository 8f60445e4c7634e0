"""One sector gives read errors. It costs what it holds, and nothing that has a second copy."""
import glob
import json
import os
import shutil
import subprocess

from lib.layer import READ, SECTOR
from lib.wire import Wire

COUNT = 1500
SYSTEM = 'server_name: n1\naccounts { "$SYS" { users: [{ user: sys, password: sys }] } }\n'


def value(seq):
    return b"%06d" % seq + b"v" * 994


def fill(server, **config):
    with Wire(server.port) as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "allow_direct": True, **config})
        for seq in range(1, COUNT + 1):
            if seq % 100:
                wire.pub("S", value(seq))
            else:
                assert json.loads(wire.request("S", value(seq)).data)["seq"] == seq


def unreadable(server):
    with Wire(server.port) as wire:
        return [seq for seq in range(1, COUNT + 1) if wire.request("$JS.API.DIRECT.GET.S", b'{"seq":%d}' % seq).data != value(seq)]


def spoil_message(server, seq):
    """Returns the file, and the messages that may have a part in that sector."""
    for path in glob.glob(server.store("log", "*.log")):
        with open(path, "rb") as file:
            if (at := file.read().find(value(seq))) >= 0:
                server.rule(READ, SECTOR, error=at, pattern="/" + os.path.basename(path))
                return path, set(range(seq - 4, seq + 5))
    raise AssertionError("the log lacks the message")


def give_similar_inodes(first, second, spare_folder):
    """Their numbers end with the same four bits, so a small table by hash would take them for one file."""
    for number in range(1000):
        copy = shutil.copy(second, f"{spare_folder}/copy{number}")
        if (os.stat(copy).st_ino - os.stat(first).st_ino) % 16 == 0:
            return os.replace(copy, second)


def tool(server, *words):
    """It sees the same disk."""
    return subprocess.run([server.binary, *words, "-c", f"{server.dir}/server.conf"], env=os.environ | server.env,
                          capture_output=True, text=True, check=False)


def a_bad_sector_costs_a_reader_only_its_own_messages(context):
    with context.server() as server:
        fill(server)
        server.stop()
        server.start()
        path, near = spoil_message(server, 750)
        lost = unreadable(server)
        assert 750 in lost and set(lost) <= near, lost
        assert f"a file gives a read error path={path} " in server.log_text()


def a_bad_sector_costs_a_start_only_its_own_messages(context):
    with context.server() as server:
        fill(server)
        server.kill()
        _, near = spoil_message(server, 750)
        server.start()
        lost = unreadable(server)
        assert 750 in lost and set(lost) <= near, lost


def a_start_does_without_one_unreadable_copy_of_super_and_names_both(context):
    with context.server(" key: secret\n") as server:
        fill(server)
        for name in "SUPER.a", "SUPER.b", "KEY", "SERVER":
            server.kill()
            server.rule(READ, SECTOR, error=0, pattern=name)
            server.start()
            assert not unreadable(server)
        server.kill()
        give_similar_inodes(server.store("SUPER.a"), server.store("SUPER.b"), server.dir)
        server.rule(READ, SECTOR, error=0, pattern="SUPER.")
        refused = tool(server)
        said = refused.stderr + server.log_text()[-2000:]
        assert refused.returncode == 1 and server.store("SUPER.a") in said and server.store("SUPER.b") in said, refused
        server.heal()
        server.start()
        assert not unreadable(server)


def backups_go_on_beside_a_bad_sector(context):
    server = context.server(" key: secret\n")
    server.conf = f'{SYSTEM}backup {{ to: "{server.dir}/backups", every: off }}\n'
    with server:
        fill(server)
        server.stop()
        server.rule(READ, SECTOR, error=0, pattern="/checkpoint.")
        damaged = tool(server, "backup")
        assert damaged.returncode == 1 and "the store is damaged, and so is this backup" in damaged.stdout, damaged
        for name in "SUPER.a", "SUPER.b", "KEY", "SERVER":
            server.rule(READ, SECTOR, error=0, pattern=name)
            made = tool(server, "backup")
            assert made.returncode == 0, (name, made)
            server.heal()
            drilled = tool(server, "backup", "--drill", "--work-dir", server.dir)
            assert drilled.returncode == 0, (name, drilled)


TESTS = (
    a_bad_sector_costs_a_reader_only_its_own_messages,
    a_bad_sector_costs_a_start_only_its_own_messages,
    a_start_does_without_one_unreadable_copy_of_super_and_names_both,
    backups_go_on_beside_a_bad_sector,
)
