"""A hole in the log of a bucket's only replica costs the objects that it hits."""

import os
from pathlib import Path

from lib.cluster.stored_keys import until_level
from lib.server import until
from run import test


def scale_down(servers):
    """The bucket stays a Raft group."""
    config = servers.stream_info("files")["config"]
    with servers.wire() as wire:
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_files", config | {"num_replicas": 1})
    until(lambda: not servers.stream_info("files")["cluster"].get("replicas"), "one replica")


def create_single(servers):
    """Returns the server of the only replica."""
    servers.client().create_bucket(Bucket="files")
    if len(servers) == 1:
        return servers[0]
    scale_down(servers)
    return servers.cluster[until(lambda: servers.stream_info("files")["cluster"].get("leader"), "a leader")]


@test()
def objects_behind_a_hole_in_the_log_are_intact(context):
    with context.start() as servers:
        s3, owner = servers.client(), create_single(servers)
        values = [os.urandom(300_000) for _ in range(12)]
        for number, value in enumerate(values):
            s3.put_object(Bucket="files", Key=str(number % 10), Body=value)
        owner.kill()
        (path,) = (path for path in Path(owner.dir).glob("**/log/*.log") if values[1][:32] in path.read_bytes())
        with path.open("r+b") as file:
            file.seek(file.read().index(values[1][:32]) // 4096 * 4096)
            file.write(bytes(700_000))
        owner.start()
        servers.until_ready()
        s3 = servers.client()
        for number in range(4, len(values)):
            assert s3.get_object(Bucket="files", Key=str(number % 10))["Body"].read() == values[number], number
        s3.put_object(Bucket="files", Key="2", Body=b"again")


@test()
def a_corrupt_version_can_be_deleted_and_then_the_newer_one(context):
    with context.start() as servers:
        for member in servers:
            until_level(member)
        s3, owner = servers.client(), create_single(servers)
        s3.put_bucket_versioning(Bucket="files", VersioningConfiguration={"Status": "Enabled"})
        bodies = "first", "second", "third"
        ids = [s3.put_object(Bucket="files", Key="k", Body=body, Metadata={"mark": f"of-the-{body}"})["VersionId"] for body in bodies]
        owner.stop()
        for path in Path(owner.dir).glob("**/log/*.log"):
            path.write_bytes(path.read_bytes().replace(b"of-the-second", bytes(13)))
        owner.start()
        servers.until_ready()
        s3 = servers.client()
        assert [each["VersionId"] for each in s3.list_object_versions(Bucket="files")["Versions"]] == ids[::-1]
        assert b"Delete that one first" in servers.request("DELETE", f"/files/k?versionId={ids[2]}").body
        for version in ids[1:]:
            s3.delete_object(Bucket="files", Key="k", VersionId=version)
        assert s3.get_object(Bucket="files", Key="k")["Body"].read() == b"first"


@test()
def an_offline_bucket_says_so_and_cannot_be_deleted_as_empty(context):
    with context.start(jetstream="checkpoint_bytes: 64KB, segment_bytes: 256KB") as servers:
        owner = create_single(servers)
        with servers.wire() as wire:
            for size in [30_000] * 30 + [1] * 300:
                wire.request("$O.files.C.rest", bytes(size), {"Nats-Rollup": "sub"} if size > 1 else None)
        until(lambda: not list(Path(owner.dir).glob("**/log/2.log")), "recycling")
        for _ in range(2):  # so that both checkpoints need an index file
            servers.client().put_object(Bucket="files", Key="key", Body=b"v")
            owner.stop()
            owner.start()
            servers.until_ready()
        owner.stop()
        for path in *Path(owner.dir).glob("**/idx/*.run"), *Path(owner.dir).glob("**/positions.*"):
            path.unlink()
        owner.start()
        until(lambda: b"bucket is offline" in servers.request("GET", "/files/key").body, "the reason")
        assert servers.request("DELETE", "/files").status == 503
