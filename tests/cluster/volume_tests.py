"""How much of its volume a server takes beside max_file_store."""

from lib.cluster.monitoring import make_stream
from lib.cluster.rig import healthy_cluster
from lib.server import until
from lib.space import log_bytes
from run import test

LIMIT = 100 * 2**20


def put(wire, subject, data):
    def is_stored():
        answer = wire.request(subject, data, timeout=2)
        return answer and answer.data and b'"error"' not in answer.data

    until(is_stored, f"an acknowledgement on {subject}")


@test(only_ours=True)
def the_log_stays_near_max_file_store_under_overwrites(context):
    """Also on a leader that would keep its log for a follower that is away."""
    ballast, peak = "x" * 100_000, 0
    with healthy_cluster(context.binary, room=f"max_file: {LIMIT}") as cluster, cluster["n1"].wire() as wire:
        make_stream(wire, subjects=["s.*"], max_msgs_per_subject=1)
        for lap in range(32):
            if lap == 14:
                cluster["n3"].stop()
            for key in range(100):
                put(wire, f"s.{key}", ballast)
            peak = max(peak, *map(log_bytes, cluster))
        assert peak < 1.5 * LIMIT, peak
        cluster["n3"].start()
        cluster.until_healthy()
        assert cluster["n3"].get("/jsz")["messages"] == 100
