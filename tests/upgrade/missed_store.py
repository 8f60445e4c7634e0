"""Stores of a cluster in which n1 has started without n3, so that its WITNESS file of version 3 has a
missed peer. The logs have the assignments of a restored stream, with their mark."""

import shutil
import struct
import tarfile
import tempfile
from pathlib import Path

import cluster_store
from level_store import LEVEL, pin_all
from lib.cluster.backups import back_up_and_delete, restore
from lib.cluster.levels import until_level
from lib.cluster.replicas import create_filled, until_on
from lib.cluster.rig import Cluster
from lib.server import until

NO_SERVER = 2**64 - 1


def misses(store):
    """The marked runs, by peer."""
    body = Path(store, "WITNESS").read_bytes()[24:-8]
    runs, = struct.unpack_from("<Q", body)
    peers = {peer[0]: peer for peer in struct.iter_unpack("<5Q", body[8 + 16 * runs:])}
    assert peers.pop(NO_SERVER)[3] == 3, "the version"
    return {number: peer[4] for number, peer in peers.items() if peer[4] & 1}


def make(name, binary, folder, steps, look):
    cluster = pin_all(Cluster(binary, jetstream=True), name, LEVEL)

    def go_on(wire):
        until_level(cluster, LEVEL)
        steps[1](wire)
        create_filled(wire, "S", 3)
        assert "error" not in restore(wire, "S", *back_up_and_delete(wire, "S"))
        until_on(wire, "S", 3)
        cluster["n3"].stop()
        cluster["n1"].stop()
        cluster["n1"].start()
        until(lambda: cluster_store.is_led(wire) and cluster_store.is_done(wire, "STREAM.INFO.S"), "the streams have leaders")

    answers = cluster_store.make(binary, folder, [steps[0], go_on], look, cluster=cluster)
    assert len(misses(Path(folder, "n1", "jetstream"))) == 1
    assert "-key-" in name or any(b'"restored":true' in log.read_bytes() for log in Path(folder).glob("n2/**/*.log"))
    for member in ("n2", "n3"):  # unpacked, n1 is a copy, and these repair it
        Path(folder, member, "jetstream", "WITNESS").unlink()
    return answers


def check(binary, fixture, look, differences):
    name = Path(fixture).name
    alone = pin_all(Cluster(binary, jetstream=True), name, LEVEL)["n1"]
    with tempfile.TemporaryDirectory(prefix="hw-upgrade-") as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        store = Path(shutil.move(f"{folder}/store/n1", f"{alone.dir}/store"), "jetstream")
    before, bytes_before = misses(store), (store / "WITNESS").read_bytes()
    try:
        alone.start()
        alone.until_logged("the store is a copy")
    finally:
        alone.stop()
    if (store / "WITNESS").read_bytes() == bytes_before or len(before) != 1 or misses(store) != before:
        yield f"a start does not carry the missed peer over: {before}, then {misses(store)}"
    yield from cluster_store.check(binary, fixture, look, differences, pin_all(Cluster(binary, jetstream=True), name, LEVEL))
