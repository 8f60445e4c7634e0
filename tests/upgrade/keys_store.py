"""Stores of three servers with S3 keys that were created and revoked before and behind the checkpoints."""

import json
import shutil
import tarfile
import tempfile
from pathlib import Path

import cluster_store  # noqa: F401 (it puts tests/cluster on the path)
from lib.cluster.rig import ACCOUNTS, Cluster
from lib.cluster.stored_keys import add_s3_port, assert_keys, assert_logins, key


def prepare(binary):
    cluster = Cluster(binary, conf=ACCOUNTS, jetstream=True)
    for member in cluster:
        member.routes = [other.route for other in cluster]
        add_s3_port(member)
    return cluster


def make(binary, folder, _steps, _look):
    with prepare(binary) as cluster:
        n1 = cluster["n1"]
        cluster.until_healthy()
        saved, revoked = (key(n1, f"create {name} --bucket a.b.c:rwo --bucket logs:r") for name in ("saved", "revoked"))
        for member in cluster:
            member.stop()
        for member in cluster:
            member.start()
        cluster.until_healthy()
        logged = key(n1, "create logged --bucket photos:w --expires 36500d")
        key(n1, "revoke revoked")
        answers = {"valid": [saved, logged], "revoked": [revoked], "list": key(n1, "list")["keys"]}
        for member in cluster:
            member.kill()
        for member in cluster:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    return answers


def check(binary, fixture, _look, differences):
    cluster = prepare(binary)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        want = json.loads(Path(folder, "answers.json").read_text())
        for member in cluster:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
    with cluster:
        cluster.until_healthy()
        assert_keys(cluster, want["valid"], want["revoked"])
        assert_logins(cluster, [], want["valid"])
        return differences(want["list"], key(cluster["n1"], "list")["keys"])
