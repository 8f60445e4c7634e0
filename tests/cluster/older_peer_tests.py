"""A server whose handshake lacks the newer fields gets nothing that it does not know, or is refused."""

import contextlib
import json

from lib.cluster.links import OlderLine, put_behind
from lib.cluster.replicated import create, publish
from lib.cluster.rig import ACCOUNTS, Cluster, hold_port
from lib.server import until
from lib.wire import Closed, Wire
from run import test

FIELDS_AFTER_0_3 = ("authors", "slow_receivers")
FIELDS_AFTER_0_2 = ("generations", *FIELDS_AFTER_0_3)
FRAME_TYPES_OF_0_3 = {*range(1, 5), *range(32, 41), 96, 144, 145}


@test(only_ours=True)
def a_far_server_of_release_0_3_gets_no_newer_frame(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS)
    with OlderLine(FIELDS_AFTER_0_3, delay_s=0.01) as line, hold_port() as closed:
        put_behind(line, far := cluster["n3"], closed)
        with cluster, far.wire() as wire:
            cluster.until_healthy()
            create(cluster, "S")
            for _ in range(20):
                publish(wire, "S.x", b"plain " * 10_000)
            until(lambda: far.get("/jsz").get("messages") == 20, far.log_text)
            types = {kind for tap in line.taps for kind in tap.frame_types()}
            assert {96, 144} <= types <= FRAME_TYPES_OF_0_3, types


@test(only_ours=True)
def a_server_before_release_0_3_is_told_what_to_install_first(context):
    advice = "install 0.4.0 on all servers first"
    near, far = cluster = Cluster(context.binary, 2)
    with OlderLine(FIELDS_AFTER_0_2) as line, hold_port() as closed:
        put_behind(line, far, closed)
        with cluster:
            far.until_logged(advice)

            def is_refused():
                """The server gives a handshake only two seconds."""
                with contextlib.suppress(Closed, ConnectionError), Wire(near.cluster_port, connect=None) as peer:
                    hello = peer.info | {"server_id": "OLD", "server_name": "old"}
                    peer.send(f"CONNECT {json.dumps({name: hello[name] for name in hello.keys() - FIELDS_AFTER_0_2})}\r\n")
                    return advice in peer.line()
                return False

            until(is_refused, near.log_text)
            near.until_logged(advice)
            assert near.remotes() == far.remotes() == 0
