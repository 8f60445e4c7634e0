"""`compression` of the cluster block."""

import json
import os

from lib.cluster.links import put_behind
from lib.cluster.rig import Cluster, hold_port
from lib.line import Line
from lib.server import until
from lib.wire import Msg
from run import test

ORDERS = json.dumps([{"order": n, "state": "shipped", "items": [n % 7] * 5} for n in range(4000)]).encode()


def routes(member):
    return member.get("/routez")["routes"]


def until_modes(cluster, *wanted):
    """Each server reports one mode for all its routes."""

    def modes():
        return [{route["compression"] for route in routes(member)} for member in cluster]

    until(lambda: modes() == [{mode} for mode in wanted], lambda: (modes(), wanted))


def carry(source, target, data):
    with source.wire() as sender, target.wire() as receiver:
        receiver.sub("a.*")
        until(lambda: sender.pub("a.first") or receiver.take(lambda op: isinstance(op, Msg), 0.1))
        sender.pub("a.data", data)
        assert receiver.take(lambda op: getattr(op, "subject", "") == "a.data").data == data


@test()
def two_servers_agree_on_compression(context):
    for first, second, *agreed in [
        (None, None, "off", "off"),
        ("on", None, "s2_fast", "s2_fast"),
        ("s2_best", "fast", "s2_best", "s2_fast"),
        ("accept", "s2_better", "s2_better", "s2_better"),
        ("s2_fast", "off", "off", "off"),
        ('{ mode: s2_auto, rtt_thresholds: ["5s", "6s"] }', None, "s2_uncompressed", "s2_fast"),
    ]:
        cluster = Cluster(context.binary, 2)
        for member, mode in zip(cluster, (first, second), strict=True):
            member.block = f"compression: {mode}" if mode else ""
        with cluster:
            until_modes(cluster, *agreed)
            for data in (ORDERS, os.urandom(300_000)):
                carry(cluster["n1"], cluster["n2"], data)
                carry(cluster["n2"], cluster["n1"], data)


@test(only_ours=True)
def a_reload_changes_the_level_of_compression_in_place_and_reconnects_to_begin_or_end_it(context):
    with Cluster(context.binary, 2) as cluster:
        one, other = cluster
        one.reload(block="compression: s2_fast")
        until_modes(cluster, "s2_fast", "s2_fast")
        until(lambda: len(routes(one)) == 8)
        ids = {route["rid"] for route in routes(one)}
        one.reload(block="compression: s2_best")
        until_modes(cluster, "s2_best", "s2_fast")
        assert {route["rid"] for route in routes(one)} == ids
        carry(one, other, ORDERS)
        other.reload(block="compression: off")
        until_modes(cluster, "off", "off")
        carry(one, other, ORDERS)
        other.reload(block="")
        until_modes(cluster, "s2_best", "s2_best")
        carry(other, one, ORDERS)


@test(only_ours=True)
def automatic_compression_follows_the_round_trip_and_saves_bytes(context):
    block = 'compression { mode: s2_auto, rtt_thresholds: ["10ms", "20ms", "10s"] }'
    cluster = Cluster(context.binary, 2, block=block)
    with Line(delay_s=0.015) as line, hold_port() as closed:
        put_behind(line, cluster["n2"], closed)
        with cluster:
            until_modes(cluster, "s2_better", "s2_better")
            before = line.carried
            carry(cluster["n1"], cluster["n2"], ORDERS)
            assert line.carried - before < len(ORDERS) / 3
