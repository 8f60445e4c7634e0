"""What a server answers, ends and expires while it cannot know the state of the others."""

import contextlib
import json
import re
import socket

from lib.cluster.clocks import give_clock, set_clock
from lib.cluster.links import put_behind
from lib.cluster.messages import add_leafnode_ports
from lib.cluster.replicated import call, create, lead, publish, store_all
from lib.cluster.rig import Cluster, healthy_cluster, hold_port
from lib.line import Line
from lib.server import Server, until
from lib.wire import Msg, Wire
from run import Skip, test

S = 10**9
OBJECT = ("$JS.API.HW.OBJECT.GET.f", '{"name":"x"}')


def get(wire, stream, headers=None, **body):
    return wire.request(f"$JS.API.DIRECT.GET.{stream}", json.dumps(body), headers)


def status(answer):
    return answer.headers[9:12]


def put_object(wire, options):
    publish(wire, "$O.f.C.N", "bytes")
    publish(
        wire, "$O.f.M.eA==", json.dumps({"nuid": "N", "size": 5, "chunks": 1, "options": options})
    )


@test(only_ours=True)
def an_object_is_a_link_only_if_its_options_have_one(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        call(
            wire,
            "STREAM.CREATE.OBJ_f",
            {"name": "OBJ_f", "subjects": ["$O.f.>"], "max_msgs_per_subject": 1},
        )
        for options in (None, {"link": None}, {"note": "link"}, {"more": {"link": {}}}):
            put_object(wire, options)
            assert wire.request(*OBJECT).data == b"bytes", options
        put_object(wire, {"link": {"bucket": "g", "name": "y"}})
        assert status(wire.request(*OBJECT)) == "409"


@test(only_ours=True)
def a_server_alone_after_a_crash_denies_nothing_that_is_stored(context):
    with healthy_cluster(context.binary) as cluster:
        create(cluster, "OBJ_f", subjects=["$O.f.>"])
        with cluster["n1"].wire() as wire:
            put_object(wire, None)
            call(
                wire,
                "CONSUMER.CREATE.OBJ_f.C",
                {"stream_name": "OBJ_f", "config": {"durable_name": "C"}},
            )
        for member in cluster:
            member.kill()
        with cluster["n1"].start().wire() as wire:
            for answer in (wire.request(*OBJECT), get(wire, "OBJ_f", seq=1)):
                assert answer.data == b"bytes" or status(answer) == "503", answer
            info = wire.api("CONSUMER.INFO.OBJ_f.C")
            assert "error" not in info or info["error"]["err_code"] == 10008, info
            cluster["n2"].start()
            until(lambda: wire.request(*OBJECT).data == b"bytes")


@test(only_ours=True)
def creating_an_offline_stream_again_says_that_it_is_offline(context):
    config = {"name": "S", "placement": {"tags": ["on:n3"]}}
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        call(wire, "STREAM.CREATE.S", config)
        cluster["n3"].stop()
        until(lambda: "10118" in str(wire.api("STREAM.CREATE.S", config, timeout=6)))


@test(only_ours=True)
def no_get_shows_an_expired_message_without_a_quorum(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create(cluster, "AGE", max_age=3 * S)
        create(cluster, "OBJ_f", subjects=["$O.f.>"], max_age=3 * S)
        create(cluster, "TTL", allow_msg_ttl=True)
        put_object(wire, None)
        publish(wire, "AGE.k", "gone")
        for subject, data, ttl in (
            ("k", "gone", "3s"),
            ("j", "kept", "1h"),
            ("j", "gone", "3s"),
            ("t", "gone", "1h"),
        ):
            publish(wire, f"TTL.{subject}", data, TTL=ttl)
        call(wire, "HW.TOUCH.TTL", {"subject": "TTL.t", "ttl": "3s"})
        cluster["n2"].kill(), cluster["n3"].kill()
        until(lambda: status(get(wire, "TTL", last_by_subj="TTL.t")) == "404")
        for stream in ("AGE", "TTL"):
            key = f"{stream}.k"
            until(lambda stream=stream: "HW-No-Leader-Since" in get(wire, stream, seq=1).headers)
            answers = [
                wire.request(f"$JS.API.DIRECT.GET.{stream}.{key}"),
                get(wire, stream, seq=1),
                get(wire, stream, next_by_subj=key),
                get(wire, stream, next_by_subj=key, batch=5),
                get(wire, stream, multi_last=[key]),
                get(wire, stream, {"HW-If-Not-Seq": "1"}, last_by_subj=key),
            ]
            assert all(status(answer) == "404" for answer in answers), answers
            assert not get(wire, stream, {"HW-As-Of-Seq": "1"}, last_by_subj=key).data
        for body in (
            {"next_by_subj": ">"},
            {"last_by_subj": "TTL.j"},
            {"last_by_subj": "TTL.*"},
            {"seq": 1, "batch": 5},
        ):
            assert get(wire, "TTL", **body).data == b"kept", body
        assert status(wire.request(*OBJECT)) == "404"


@test(only_ours=True)
def a_start_with_a_fast_clock_expires_no_unreplicated_message(context):
    if not context.layer:
        raise Skip("needs --layer")
    with healthy_cluster(context.binary) as cluster:
        member, place = cluster["n3"], {"placement": {"tags": ["on:n3"]}, "allow_msg_ttl": True}
        streams = {
            "AGE": {"max_age": 3600 * S},
            "TTL": {},
            "MARKED": {"subject_delete_marker_ttl": S},
        }
        with member.wire() as wire:
            for name, config in streams.items():
                call(wire, f"STREAM.CREATE.{name}", {"name": name} | place | config)
                call(
                    wire,
                    f"CONSUMER.CREATE.{name}.C",
                    {
                        "stream_name": name,
                        "config": {"durable_name": "C", "ack_policy": "explicit"},
                    },
                )
                publish(wire, name, "kept", TTL="2h")
        give_clock(member, context.layer)
        set_clock(member, 30 * 24 * 3600)
        for end in (member.kill, member.stop):
            end()
            with member.start().wire() as wire:
                for name in streams:
                    publish(wire, name, "more")
                    assert call(wire, f"STREAM.INFO.{name}")["state"]["first_seq"] == 1, name


class BreakableLine(Line):
    def __init__(self):
        super().__init__()
        self.sockets, self.is_up = [], True

    def join(self, near, port):
        if self.is_up:
            super().join(near, port)
        else:
            near.close()

    def carry(self, source, sink, admit):
        self.sockets.append(source)
        super().carry(source, sink, admit)

    def cut(self):
        self.is_up = False
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)


def check_leases(line, wire, holder, *, ends_at_once=True):
    """wire is at the leader of S, and holder behind the line."""

    def is_held(key):
        return (
            "HW-Lease-Ended"
            not in get(wire, "S", {"HW-Linearizable": "1"}, last_by_subj=key).headers
        )

    for key, time in (("S.long", "1h"), ("S.short", "1s")):
        holder.sub(f"holds.{key}")
        store_all(holder, [(key, "me", {"HW-Lease": time, "HW-Lease-Bind": f"holds.{key}"})])
    line.cut()
    until(lambda: not is_held("S.short"), "a lease ends when its time is over")
    assert is_held("S.long")
    line.is_up = True
    until(
        lambda: (
            wire.pub("holds.S.long")
            or holder.take(lambda op: getattr(op, "subject", "") == "holds.S.long", 0.1)
        )
    )
    assert is_held("S.long")
    holder.close()
    if ends_at_once:
        until(lambda: not is_held("S.long"), "a lease ends with its holder")


@test(only_ours=True)
def a_lease_outlasts_the_loss_of_a_route(context):
    cluster = Cluster(context.binary, jetstream=True, conf="workers: 3\n")
    with BreakableLine() as line, hold_port() as closed:
        put_behind(line, cluster["n3"], closed)
        with cluster, cluster["n1"].wire() as wire:
            cluster.until_healthy()
            create(cluster, "S")
            check_leases(line, wire, cluster["n3"].wire())


@test(only_ours=True)
def a_lease_outlasts_the_loss_of_a_leafnode_link(context):
    def leaf(binary, port, more=""):
        return Server(
            binary,
            f'leafnodes {{ remotes: [{{url: "nats://127.0.0.1:{port}"}}]\n{more} }}',
            jetstream=False,
        )

    cluster, other = (
        Cluster(context.binary, jetstream=True),
        context.binaries.get("genuine", context.binary),
    )
    ports = [int(url.split(":")[1]) for url in add_leafnode_ports(cluster)]
    with cluster, cluster["n1"].wire() as wire, hold_port() as held:
        cluster.until_healthy()
        create(cluster, "S")
        for binary, port in ((context.binary, ports[0]), (other, ports[1])):
            with BreakableLine() as line, leaf(binary, line.to(port)) as server:
                check_leases(line, wire, Wire(server.port))
        middle = held.getsockname()[1]
        with (
            leaf(other, ports[0], f'no_advertise: true, listen: "127.0.0.1:{middle}"'),
            BreakableLine() as line,
            leaf(context.binary, line.to(middle)) as server,
        ):
            check_leases(line, wire, Wire(server.port), ends_at_once=False)


@test(only_ours=True)
def what_is_committed_during_a_failover_is_republished(context):
    cluster = Cluster(context.binary, jetstream=True)
    with Line(0.05) as line, hold_port() as closed:
        put_behind(line, leader := cluster["n3"], closed)
        with cluster, cluster["n1"].wire() as wire, leader.wire() as sender:
            cluster.until_healthy()
            wire.sub("again.>")
            create(cluster, "S", republish={"src": "S.>", "dest": "again.>"})
            lead(leader, "S")
            seen = []

            def note(timeout=None):
                message = wire.take(
                    lambda op: isinstance(op, Msg) and op.subject.startswith("again"), timeout
                )
                if message:
                    seen.append(int(re.search(r"Nats-Sequence: (\d+)", message.headers)[1]))
                return message

            until(lambda: sender.pub("S.x") or (note(0.005) and len(seen) > 30))
            leader.kill()
            last = publish(wire, "S.end")["seq"]
            while last not in seen:
                assert note()
            assert list(dict.fromkeys(seen)) == list(range(1, last + 1)), seen


@test(only_ours=True)
def the_republish_position_outlasts_restarts_and_step_downs(context):
    def republished(wire, count):
        """The sequences that come up to the last of so many new messages."""
        last, seen = store_all(wire, [("S.x", b"", {})] * count)["seq"], []
        while last not in seen:
            message = wire.take(lambda op: getattr(op, "subject", "") == "again.x")
            seen.append(int(re.search(r"Nats-Sequence: (\d+)", message.headers)[1]))
        return seen

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        wire.sub("again.>")
        create(cluster, "S", republish={"src": "S.>", "dest": "again.>"})
        assert republished(wire, 50) == list(range(1, 51))
        lead(cluster["n2"], "S")
        assert republished(wire, 1) == [51]
        cluster["n3"].stop(), cluster["n3"].start()
        cluster.until_healthy()
        lead(cluster["n3"], "S")
        assert republished(wire, 1) == [52]
