"""Three servers with JetStream that are far apart."""

import contextlib

from lib.cluster.rig import Cluster, hold_port
from lib.line import Line


@contextlib.contextmanager
def stretched(binary, rtt_s, *, far=("n1", "n2", "n3"), block="", conf=""):
    """Yields the cluster, and its lines by the sets of their two ends. Each server dials the next,
    over a line if one of the two is in `far`. Gossip names only a closed port."""
    with contextlib.ExitStack() as stack:
        closed = stack.enter_context(hold_port())
        block += f'\nadvertise: "127.0.0.1:{closed.getsockname()[1]}"'
        cluster, lines = Cluster(binary, jetstream=True, block=block, conf=conf), {}
        members = list(cluster)
        for member, other in zip(members, members[1:] + members[:1], strict=True):
            port = other.cluster_port
            if member.name in far or other.name in far:
                line = lines[frozenset((member.name, other.name))] = stack.enter_context(Line(rtt_s / 2))
                port = line.to(port)
            member.routes = [f"nats://127.0.0.1:{port}"]
        stack.enter_context(cluster).until_healthy()
        yield cluster, lines


def limit(lines, bytes_per_s):
    """Of each line, in each direction; 0 lifts it."""
    for line in lines.values():
        line.bytes_per_s = line.out_bytes_per_s = bytes_per_s
