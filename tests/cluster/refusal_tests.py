"""Writes that find no room, and the room that is left, in the metrics."""

import json
import re
import shutil
import urllib.error
import urllib.request

from lib.cluster.monitoring import metrics
from lib.cluster.replicas import configure, until_on
from lib.cluster.rig import ask, healthy_cluster
from lib.server import HANG_S, Server
from lib.wire import Wire
from run import test

OF_SERVER, OF_STREAM = "nats_jetstream_server_store_failed_writes", "holdwater_stream_failed_writes_total"


def value(server, name, stream=""):
    label = f'stream_name="{stream}"' if stream else ""
    return float(re.search(rf"^{name}{{.*{label}.*}} (\S+)$", metrics(server), re.M)[1])


def refusal(wire, subject, size, headers=None):
    return json.loads(wire.request(subject, bytes(size), headers).data).get("error", {}).get("err_code")


@test(only_ours=True)
def each_refusal_for_lack_of_room_is_counted_once(context):
    conf = 'accounts { A { jetstream { max_file: 100KB }, users: [{user: a, password: a}] } }\nno_auth_user: a\ns3 { listen: "127.0.0.1:-1" }'
    with Server(context.binary, conf, jetstream="max_mem: 10KB", monitor=True) as server, Wire(server.port) as wire:
        configure(wire, "CREATE", "BYTES", 1, discard="new", max_bytes=1000)
        configure(wire, "CREATE", "BATCH", 1, discard="new", max_msgs=1, allow_atomic=True)
        configure(wire, "CREATE", "ACCOUNT", 1)
        configure(wire, "CREATE", "SERVER", 1, storage="memory")
        configure(wire, "CREATE", "RING", 1, max_msgs=1)
        configure(wire, "CREATE", "OBJ_small", 1, subjects=["$O.small.C.>", "$O.small.M.>"], discard="new", max_bytes=1000, allow_rollup_hdrs=True)
        batch = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1"}
        for name, size, headers, code in (
            ("BYTES", 900, None, 10077), ("BATCH", 1, batch, 10077), ("ACCOUNT", 60_000, None, 10002), ("SERVER", 20_000, None, 10023)
        ):
            assert [refusal(wire, name, size, headers) for _ in range(3)] == [None, code, code], name
            assert value(server, OF_STREAM, name) == 2, name
        assert [refusal(wire, "RING", 1, {"Nats-Expected-Last-Sequence": "0"}) for _ in range(2)] == [None, 10071]
        try:
            url = f"http://127.0.0.1:{server.get('/varz')['s3']['port']}/small/key"
            urllib.request.urlopen(urllib.request.Request(url, bytes(2000), method="PUT"), timeout=HANG_S)
        except urllib.error.HTTPError as error:
            assert error.code == 507
        assert value(server, OF_STREAM, "OBJ_small") == 1
        assert [value(server, "holdwater_stream_fill_ratio", name) for name in ("BYTES", "BATCH", "RING")] == [0.935, 1, 0]
        ask(wire, "STREAM.DELETE.BYTES")
        assert value(server, OF_SERVER) == 9
        assert 0 < value(server, "holdwater_disk_free_bytes") < value(server, "holdwater_disk_size_bytes") == shutil.disk_usage(server.dir).total


@test(only_ours=True)
def only_the_leader_of_a_full_stream_counts_its_refusals(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, discard="new", max_msgs=5)
        until_on(wire, "S", 3)
        wire.sub("acks")
        wire.send(b"PUB S acks 1\r\nx\r\n" * 20)
        assert sum(b"10077" in wire.take().data for _ in range(20)) == 15
        until_on(wire, "S", 3)
        assert sum(value(member, OF_SERVER) for member in cluster) == 15
