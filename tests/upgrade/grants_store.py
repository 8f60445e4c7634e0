"""A store with keys that were created, updated and rotated before and behind its checkpoint."""

import json
import shutil
import tarfile
import tempfile
from pathlib import Path

import cluster_store  # noqa: F401 (it puts tests/cluster on the path)
from lib.cluster.rig import ACCOUNTS, Cluster
from lib.cluster.stored_keys import add_s3_port, assert_keys, key


def prepare(binary, name):
    cluster = Cluster(binary, 1, conf=ACCOUNTS, jetstream=True, room="max_file: 1GB" + ", key: secret" * ("-key-" in name))
    server = cluster["n1"]
    server.text = lambda: server.store() + server.more
    add_s3_port(server)
    return cluster, server


def add_key(server, name, rotations):
    first = key(server, f"create {name} --bucket photos:r")
    key(server, f"update {name} --kv flags:r --stream ORDERS:rw --pub orders.> --sub events.*")
    return [first] + [key(server, f"rotate {name} --keep 36500d") for _ in range(rotations)]


def make(binary, name, store):
    cluster, server = prepare(binary, name)
    rotations = 3 if "-rotated-" in name else 1
    with cluster:
        valid = add_key(server, "saved", rotations)
        server.stop()
        valid += add_key(server.start(), "logged", rotations)
        answers = {"valid": valid, "list": key(server, "list")["keys"]}
        server.kill()
        shutil.move(f"{server.dir}/store", store)
    return answers


def check(binary, fixture, differences):
    cluster, server = prepare(binary, Path(fixture).name)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        want = json.loads(Path(folder, "answers.json").read_text())
        shutil.move(f"{folder}/store", f"{server.dir}/store")
    with cluster:
        assert_keys(cluster, want["valid"], [])
        return differences(want["list"], key(server, "list")["keys"])
