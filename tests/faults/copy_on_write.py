"""File systems on which an overwrite takes new space."""
import contextlib
import errno
import glob
import os
import shutil
import subprocess

from lib.layer import SYNC, WRITE
from lib.runner import Skip
from lib.server import Server, until
from lib.volume import MIB, OUT_OF_SPACE, Bucket
from lib.wire import Wire

VALUE_BYTES = 200_000


@contextlib.contextmanager
def btrfs(folder):
    os.makedirs(folder)
    script = 'truncate -s 300M "$0.img" && PATH=$PATH:/usr/sbin:/sbin mkfs.btrfs -q "$0.img" && mount -o loop "$0.img" "$0"'
    if subprocess.run(["sh", "-c", script, folder], capture_output=True, check=False).returncode:
        raise Skip("this machine cannot mount btrfs")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def create(wire):
    bucket = Bucket("b", VALUE_BYTES)
    assert "error" not in wire.api("STREAM.CREATE.KV_b", bucket.config())
    return bucket


def copying_files(server):
    paths = glob.glob(f"{server.dir}/store/**/SUPER.?", recursive=True) + glob.glob(f"{server.dir}/store/**/log/*", recursive=True)
    lines = subprocess.run(["lsattr", *paths], capture_output=True, text=True, check=False).stdout.splitlines()
    assert lines
    return [line for line in lines if "C" not in line.split()[0]]


def copy_without_attributes(server):
    """As 0.4.0 and a restore leave a store."""
    shutil.copytree(f"{server.dir}/store", f"{server.dir}/copy")
    subprocess.run(["sh", "-c", 'rm -r "$0"/store/* && chattr -C "$0/store" && sync -f "$0/store" && cp -r "$0"/copy/* "$0/store"', server.dir], check=True)
    assert copying_files(server)


def a_store_without_the_attribute_is_overwritten_on_btrfs(context):
    server = Server(context.binary, monitor=True, jetstream=True)
    with contextlib.closing(server), btrfs(f"{server.dir}/store"), contextlib.ExitStack() as stack:
        stack.callback(server.stop)
        count = shutil.disk_usage(f"{server.dir}/store").free * 65 // 100 // VALUE_BYTES
        server.start()
        with Wire(server.port) as wire:
            bucket = create(wire)
            assert not bucket.put(wire, range(count)), server.log_text()
        assert not copying_files(server)
        server.stop()
        copy_without_attributes(server)
        server.start()
        with Wire(server.port) as wire:
            assert not bucket.put(wire, bucket.random_keys(count)), server.log_text()
            bucket.check(wire)
            until(lambda: all(line.endswith(".log") for line in copying_files(server)), lambda: copying_files(server))
            assert wire.api("STREAM.DELETE.KV_b")["success"]
        assert "no space for overwrites" not in server.log_text()


def a_commit_without_space_takes_that_of_a_spare(context):
    for fails in WRITE, SYNC:
        with context.server() as server, Wire(server.port) as wire:
            bucket = create(wire)
            assert not bucket.put(wire, range(4))
            until(lambda: server.get("/jsz")["hw_store"]["spare_bytes"] >= MIB, "a spare is made")
            server.rule(fails, error=errno.ENOSPC, count=1, pattern=".log")
            assert not bucket.put(wire, range(8)), server.log_text()
            assert server.hits() == 1 and "so a spare segment is removed" in server.log_text()
            server.kill()
            server.start()
            with Wire(server.port) as again:
                bucket.check(again)


def without_a_spare_it_is_a_full_disk_and_no_failed_one(context):
    with context.server() as server, Wire(server.port) as wire:
        bucket = create(wire)
        server.rule(WRITE, error=errno.ENOSPC, pattern="/log/")
        assert bucket.put(wire, [0])["err_code"] == OUT_OF_SPACE  # its commit fails
        until(lambda: "remove snapshots" in server.log_text(), server.log_text)
        assert bucket.put(wire, [0])["err_code"] == OUT_OF_SPACE
        assert wire.api("STREAM.PURGE.KV_b")["error"]["err_code"] == OUT_OF_SPACE  # only the journal refuses it
        assert server.get("/healthz?js-server-only=true")["warning"] == "JetStream store is out of space"
        assert "check the disk" not in server.log_text()
        server.heal()
        until(lambda: not bucket.put(wire, [0]), server.log_text)
        bucket.check(wire)


TESTS = (
    a_store_without_the_attribute_is_overwritten_on_btrfs,
    a_commit_without_space_takes_that_of_a_spare,
    without_a_spare_it_is_a_full_disk_and_no_failed_one,
)
