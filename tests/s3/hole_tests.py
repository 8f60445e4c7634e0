"""A hole in the log of a bucket's only replica costs the objects that it hits."""

import os
from pathlib import Path

from run import test
from server import until


def scale_down(servers):
    """The bucket stays a Raft group."""
    config = servers.stream_info("files")["config"]
    with servers.wire() as wire:
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_files", config | {"num_replicas": 1})
    until(lambda: not servers.stream_info("files")["cluster"].get("replicas"), "one replica")


@test()
def objects_behind_a_hole_in_the_log_are_intact(context):
    with context.start() as servers:
        s3, owner = servers.client(), servers[0]
        s3.create_bucket(Bucket="files")
        if len(servers) > 1:
            scale_down(servers)
            owner = servers.cluster[until(lambda: servers.stream_info("files")["cluster"].get("leader"), "a leader")]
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
