"""Replicated streams whose servers are far apart."""

import json

from lib.cluster.messages import PIECE, messages
from lib.cluster.replicated import create, publish
from lib.cluster.stretched import limit, stretched
from lib.server import until
from lib.wire import Msg
from run import test


def upload(wire, subject, pieces):
    """Sends all before it reads an acknowledgement."""
    inbox = wire.new_inbox()
    for _ in range(pieces):
        wire.pub(subject, PIECE, inbox)
    for _ in range(pieces):
        ack = wire.take(lambda op: isinstance(op, Msg) and op.subject == inbox)
        assert ack and "seq" in json.loads(ack.data), ack


@test(only_ours=True)
def a_put_from_afar_overtakes_the_uploads_that_its_server_still_lacks(context):
    streams, pieces = [f"S{n}" for n in range(8)], 16
    with stretched(context.binary, 0.02, far=["n3"], conf="workers: 1\n") as (cluster, lines):
        for name in [*streams, "KV"]:
            create(cluster, name)
        limit(lines, 200_000)
        with cluster["n1"].wire() as near, cluster["n3"].wire() as far:
            for name in streams:
                upload(near, f"{name}.x", pieces)
            seq = publish(far, "KV.flag", b"on")["seq"]
            assert far.request("$JS.API.DIRECT.GET.KV", json.dumps({"seq": seq})).data == b"on"
            assert sum(line.carried for line in lines.values()) < len(streams) * pieces * len(PIECE) / 2
        limit(lines, 0)
        until(lambda: messages(cluster["n3"]) == len(streams) * pieces + 1, cluster["n3"].log_text)


@test(only_ours=True)
def an_upload_through_a_far_server_goes_at_the_pace_of_its_link(context):
    with stretched(context.binary, 0.02, far=["n3"], conf="max_pending: 4MB\n") as (cluster, lines):
        create(cluster, "S")
        limit(lines, 5_000_000)
        with cluster["n3"].wire() as far:
            publish(far, "S.first")
            upload(far, "S.x", 160)
        assert not any("Slow Consumer" in member.log_text() for member in cluster)


@test(only_ours=True)
def no_put_fails_while_a_far_leader_steps_down(context):
    with stretched(context.binary, 0.3) as (cluster, _):
        create(cluster, "KV")
        with cluster["n1"].wire() as operator, cluster["n3"].wire() as far:
            publish(far, "KV.first")
            elected = operator.sub("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.KV")
            operator.pub("$JS.API.STREAM.LEADER.STEPDOWN.KV", '{"placement":{"preferred":"n2"}}', operator.new_inbox())
            inbox, puts = far.new_inbox(), 0

            def puts_until_elected():
                nonlocal puts
                far.pub("KV.flag", b"on", inbox)
                puts += 1
                return operator.take(lambda op: isinstance(op, Msg) and op.sid == elected, 0.05)

            until(puts_until_elected, "the next leader")
            for _ in range(puts):
                ack = far.take(lambda op: isinstance(op, Msg) and op.subject == inbox)
                assert ack and ack.data and "seq" in json.loads(ack.data), ack
