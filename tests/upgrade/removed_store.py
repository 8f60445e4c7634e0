"""Stores of two servers at level 13. Their checkpoints say that n3 was removed while it was silent."""

import shutil
import tarfile
import tempfile
from pathlib import Path

import cluster_store  # noqa: F401 (it puts tests/cluster on the path)
from lib.cluster.key_application import WITHOUT_QUORUM
from lib.cluster.key_logins import assert_names_n3, remove_while_silent, start_from_checkpoints
from lib.cluster.replicas import administer
from lib.cluster.rig import ACCOUNTS, Cluster
from lib.cluster.stored_keys import key, until_level


def prepare(binary, name, size):
    room = WITHOUT_QUORUM + (', key: "upgrade"' if "-key-" in name else "")
    cluster = Cluster(binary, size, conf=ACCOUNTS, jetstream=True, room=room)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    return cluster


def make(name, binary, folder, _steps, _look):
    with prepare(binary, name, 3) as cluster:
        n1, n2, _ = cluster
        cluster.until_healthy()
        until_level(n1, 13)
        remove_while_silent(cluster)
        start_from_checkpoints([n1, n2])
        for member in n1, n2:
            member.kill()
        for member in n1, n2:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued
        witness.unlink()
    return {}


def check(binary, fixture, _look, _differences):
    """Only a key from before the removal names n3, so its time was read too."""
    cluster = prepare(binary, Path(fixture).name, 2)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        for member in cluster:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
    with cluster:
        administer(cluster["n1"], "HW.S3KEY.LIST", {})
        assert_names_n3(cluster["n1"])
        assert "n3" not in key(cluster["n1"], "revoke new")["unconfirmed"]
    return []
