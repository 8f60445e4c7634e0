"""The link between two of three servers breaks, and the third reaches both."""

import contextlib
import socket
import threading

from lib.cluster.commands import status
from lib.cluster.replicated import call, lead, publish
from lib.cluster.rig import Cluster, hold_port
from lib.line import Line
from lib.server import until
from run import test


class BreakableLine(Line):
    """Once it is broken, it closes its connections and all that come."""

    def __init__(self):
        super().__init__()
        self.lock, self.is_broken, self.sockets = threading.Lock(), False, []

    def join(self, near, port):
        with self.lock:
            if self.is_broken:
                near.close()
            else:
                super().join(near, port)

    def carry(self, source, sink, admit):
        self.sockets.append(source)
        super().carry(source, sink, admit)

    def break_up(self):
        with self.lock:
            self.is_broken = True
            for each in self.sockets:
                with contextlib.suppress(OSError):
                    each.shutdown(socket.SHUT_RDWR)


def leaders_by(member):
    page = member.get("/jsz?streams=true")
    streams = [stream for account in page.get("account_details", []) for stream in account.get("stream_detail", [])]
    return [each.get("leader") for each in (page.get("meta_cluster", {}), *(stream.get("cluster", {}) for stream in streams))]


@test(only_ours=True)
def all_streams_serve_through_all_servers_beside_a_broken_link(context):
    n1, n2, n3 = cluster = Cluster(context.binary, jetstream=True)
    with BreakableLine() as line, hold_port() as closed:
        for member in cluster:  # gossip leads nowhere
            member.block += f'\nadvertise: "127.0.0.1:{closed.getsockname()[1]}"'
        n1.routes = [f"nats://127.0.0.1:{line.to(n2.cluster_port)}", n3.route]
        n2.routes = [f"nats://127.0.0.1:{line.to(n1.cluster_port)}", n3.route]
        n3.routes = [n1.route, n2.route]
        with cluster:
            cluster.until_healthy()
            for member in cluster:
                with member.wire() as wire:
                    call(wire, f"STREAM.CREATE.{member.name}", {"name": member.name, "num_replicas": 3})
                lead(member, member.name)

            line.break_up()
            until(lambda: n1.knows() == n2.knows() == {"n3"}, "the link is down")
            until(lambda: all(leaders_by(member) == ["n3"] * 4 for member in cluster), lambda: [leaders_by(member) for member in cluster])
            for member in cluster:
                with member.wire() as wire:
                    for stream in ("n1", "n2", "n3"):
                        publish(wire, stream, b"x")
            n1.until_logged("the link to another server is broken")

            def screen():
                return status(context, NATS_URL=n3.url)[1]

            wanted = "the link between n1 and n2 is broken", "server n3: 3 streams would stop", "away? No"
            until(lambda: (shown := screen()) and all(text in shown for text in wanted), screen)
