"""Leaders that go while nobody waits for acks, and leaders that go because of their disk."""

import base64
import contextlib
import json
import signal

from lib.cluster.clocks import give_clock
from lib.cluster.disks import delay_syncs
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure, lead_catalog_from, lead_from
from lib.cluster.rig import ACCOUNTS, Cluster, ask, store
from lib.mqtt_wire import device, publish_packet
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import Skip, test

CONF = """workers: 2
mqtt { listen: "127.0.0.1:-1" }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
accounts {
  A { jetstream: enabled, users: [{user: a, password: a}]
      exports: [{service: S.service}], imports: [{stream: {account: B, subject: S.stream}}] }
  B { users: [{user: b, password: b}]
      exports: [{stream: S.stream}], imports: [{service: {account: A, subject: S.service}}] }
}
no_auth_user: a
"""


def leader_of(wire, stream):
    return ask(wire, f"STREAM.INFO.{stream}")["cluster"].get("leader")


class Publishers:
    """Each of `senders` takes a payload, and sends it to the stream S by its own way."""

    def __init__(self, wire, senders):
        self.wire, self.senders, self.count = wire, senders, 0
        self.payloads = {}  # by sequence, as far as they are read
        until(lambda: self.send("hello") or all(self.stored().values()), self.stored)
        self.elected = wire.sub("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.S")

    def send(self, word):
        for name, send in self.senders.items():
            send(f"{name} {word}")

    def stored(self):
        inbox, last = self.wire.new_inbox(), ask(self.wire, "STREAM.INFO.S")["state"]["last_seq"]
        while unread := range(len(self.payloads) + 1, last + 1)[:200]:
            for seq in unread:
                self.wire.pub("$JS.API.STREAM.MSG.GET.S", json.dumps({"seq": seq}), inbox)
            for _ in unread:
                message = json.loads(self.wire.take(lambda op: getattr(op, "subject", "") == inbox).data)["message"]
                self.payloads[message["seq"]] = base64.b64decode(message["data"]).decode()
        words = {name: [] for name in self.senders}
        for _, payload in sorted(self.payloads.items()):
            name, word = payload.split()
            words[name].append(word)
        return words

    def send_until_elected(self):
        def is_elected():
            for _ in range(50):
                self.send(self.count)
                self.count += 1
                if self.wire.take(lambda op: getattr(op, "sid", None) == self.elected, 0.002):
                    return True
            return False

        until(is_elected, "the next leader")

    def move_to(self, server):
        if until(lambda: leader_of(self.wire, "S")) != server:
            ask(self.wire, "STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": server}})
            self.send_until_elected()

    def check(self):
        until(lambda: self.send("end") or all("end" in words for words in self.stored().values()), self.stored)
        for name, words in self.stored().items():
            assert [word for word in words if word.isdigit()] == list(map(str, range(self.count))), (name, words)


def sender(wire, subject, reply=None):
    return lambda data: wire.pub(subject, data, reply)


@test(only_ours=True)
def plain_publishes_of_any_origin_are_stored_once_and_in_order_over_step_downs_and_lame_duck(context):
    with Cluster(context.binary, jetstream=True, conf=CONF) as cluster, contextlib.ExitStack() as stack:
        cluster.until_healthy()
        n1, n2, n3 = cluster
        remote = f'leafnodes {{ remotes: [{{ url: "nats://a:a@127.0.0.1:{n2.get("/varz")["leaf"]["port"]}" }}] }}\n'
        leaf = stack.enter_context(Server(context.binary, remote, jetstream=False))
        wire, other = stack.enter_context(n1.wire()), stack.enter_context(n2.wire(**{"user": "b", "pass": "b"}))
        configure(wire, "CREATE", "S", 3, subjects=["S.*"])
        configure(wire, "CREATE", "R", 3, republish={"src": "R", "dest": "S.republish"})
        lead_from(wire, "R", "n3")
        mqtt = device(n1, "device")
        publishers = Publishers(wire, {
            "client": sender(stack.enter_context(n1.wire()), "S.client"),
            "leafnode": sender(stack.enter_context(Wire(leaf.port)), "S.leafnode"),
            "mqtt": lambda data: mqtt.send(publish_packet("S/mqtt", data.encode())),
            "service": sender(other, "S.service"),
            "stream": sender(other, "S.stream"),
            "republish": sender(stack.enter_context(n2.wire()), "R"),
        })
        for name in "n1", "n2", "n3":
            publishers.move_to(name)
        n3.signal(signal.SIGUSR2)
        publishers.send_until_elected()
        publishers.check()


@test(only_ours=True)
def publishes_from_a_region_without_jetstream_are_stored_and_acknowledged_over_step_downs(context):
    regions = SuperCluster(context, {"east": 3, "west": 1}, jetstream=True, rtt_s=0.04)
    west = regions["west"][0]
    west.store = lambda: ""
    with regions, regions["east"][0].wire() as wire, west.wire() as far:
        configure(wire, "CREATE", "S", 3, subjects=["S.*"])
        publishers = Publishers(wire, {"plain": sender(far, "S.plain"), "acked": sender(far, "S.acked")})
        inbox = far.new_inbox()
        publishers.senders["acked"] = sender(far, "S.acked", inbox)
        for server in regions["east"]:
            publishers.move_to(server.name)
        publishers.check()
        for _ in range(publishers.count):
            assert "seq" in json.loads(far.take(lambda op: getattr(op, "subject", "") == inbox).data)


def check_server_gives_up_all_leads(context, sync_ms):
    if not context.layer:
        raise Skip("needs --layer")
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS)
    slow = cluster["n1"]
    give_clock(slow, context.layer)
    with cluster, cluster["n2"].wire() as wire:
        cluster.until_healthy()
        for name in "BUSY", "QUIET":
            configure(wire, "CREATE", name, 3)
            lead_from(wire, name, "n1")
        lead_catalog_from(slow)
        delay_syncs(slow, sync_ms)

        def leaders():
            return {leader_of(wire, "BUSY"), leader_of(wire, "QUIET"), cluster["n2"].get("/jsz")["meta_cluster"].get("leader")}

        until(lambda: wire.pub("BUSY", "x") or leaders() <= {"n2", "n3"}, leaders)
        assert store(wire, "QUIET", "x")["seq"] == 1
        slow.until_logged("the disk is much slower than those of other servers")
        for member in cluster:
            until(lambda member=member: member.get("/clusterz")["cluster"]["servers"][0]["state"] == "disk")
            until(lambda member=member: "n1 has a full, failed, slow or hanging disk" in str(member.health("?details=true")))
        until(lambda: wire.pub("BUSY", "x") or "disk is slow or hangs" in str(slow.health("?details=true")))
        if sync_ms > 1000 * HANG_S:  # then the meta group stays behind too
            configure(wire, "UPDATE", "QUIET", 3, description="changed")
            until(lambda: "meta leader, as this server's disk is slow or hangs" in slow.health()[1].get("error", ""), slow.health)
        slow.kill()


@test(only_ours=True)
def a_server_with_a_slow_disk_gives_up_all_leads_and_says_why(context):
    check_server_gives_up_all_leads(context, 1000)


@test(only_ours=True)
def a_server_whose_disk_hangs_gives_up_all_leads_and_says_why(context):
    check_server_gives_up_all_leads(context, 3_600_000)
