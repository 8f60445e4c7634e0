"""A hub that each server of a cluster is a leafnode of: what it sends to all is stored once."""

import contextlib
import json

from lib.cluster.messages import add_leafnode_ports, leafnode
from lib.cluster.replicas import configure, create_filled, lead_from, messages_of, until_on
from lib.cluster.rig import Cluster, ask, hold_port, store
from lib.cluster.streams import add_consumer
from lib.line import Line
from lib.server import Server, until
from lib.wire import Wire
from run import test

ACCOUNTS = """accounts {
  A { jetstream: enabled, users: [{user: a, password: a}], imports: [{service: {account: B, subject: theirs}}] }
  B { jetstream: enabled, users: [{user: b, password: b}], exports: [{service: theirs}] }
}
no_auth_user: a
"""


@contextlib.contextmanager
def under_a_hub(context):
    """The cluster, a client of the hub, and the line between the hub and n2."""
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, domain="three")
    with hold_port() as held, Line() as line:
        port = held.getsockname()[1]
        near_end = line.to(port)
        for member in cluster:
            url = f"nats://a:a@127.0.0.1:{near_end if member.name == 'n2' else port}"
            member.routes = [other.route for other in cluster]
            member.more += f'leafnodes {{ remotes: [{{url: "{url}", account: A}}] }}\n'
        conf = "accounts { A { users: [{user: a, password: a}] } }\nno_auth_user: a\n"
        conf += f'leafnodes {{ listen: "127.0.0.1:{port}", no_advertise: true }}\n'
        with Server(context.binaries.get("genuine", context.binary), conf, jetstream=False, monitor=True) as hub, cluster:
            cluster.until_healthy()
            until(lambda: hub.get("/leafz")["leafnodes"] == 3)
            with Wire(hub.port) as far:
                yield cluster, far, line


def until_heard(listener, far, subject):
    """The hub has sent the listener's server all that it took before, and knows what that wants."""
    listener.sub(subject)
    until(lambda: far.pub(subject) or listener.take(lambda op: getattr(op, "subject", "") == subject, 0.1))


@test(only_ours=True)
def a_publish_that_reaches_the_next_leader_late_is_stored_once(context):
    subjects = "$JS.three.API.$KV.B.key", "plain"
    with under_a_hub(context) as (cluster, far, line), cluster["n2"].wire() as near:
        configure(near, "CREATE", "KV_B", 3, subjects=["$KV.B.>", "plain"])
        lead_from(near, "KV_B", "n1")
        near.sub("plain")
        until_heard(near, far, "before")
        store(far, "plain", "the hub knows the leader")
        line.flows_back.clear()
        for subject in subjects:
            assert "seq" in json.loads(far.request(subject, subject).data)
        lead_from(near, "KV_B", "n2")
        line.flows_back.set()
        until_heard(near, far, "after")
        for subject in subjects:
            assert "seq" in json.loads(far.request(subject, "again").data)
        stored = messages_of(near, "KV_B")
        assert stored == ["the hub knows the leader", *subjects, "again", "again"], stored


@test(only_ours=True)
def a_publish_that_reaches_the_next_leader_late_by_an_import_is_stored_once(context):
    with (
        under_a_hub(context) as (cluster, far, line),
        cluster["n2"].wire() as near,
        cluster["n2"].wire(**{"user": "b", "pass": "b"}) as owner,
    ):
        configure(owner, "CREATE", "theirs", 3)
        lead_from(owner, "theirs", "n1")
        until_heard(near, far, "before")
        store(far, "theirs", "first")
        line.flows_back.clear()
        assert "seq" in json.loads(far.request("theirs", "late").data)
        lead_from(owner, "theirs", "n2")
        line.flows_back.set()
        until_heard(near, far, "after")
        store(far, "theirs", "last")
        stored = messages_of(owner, "theirs")
        assert stored == ["first", "late", "last"], stored


@test()
def a_publish_that_crosses_an_import_on_each_server_is_stored_once(context):
    with under_a_hub(context) as (cluster, far, _), cluster["n1"].wire(**{"user": "b", "pass": "b"}) as owner:
        configure(owner, "CREATE", "theirs", 3)
        for member in cluster:
            with member.wire(**{"user": "b", "pass": "b"}) as wire, member.wire() as listener:
                store(wire, "theirs", member.name)  # this server knows the leader
                until_heard(listener, far, member.name)
        for data in ("one", "two"):
            assert "seq" in json.loads(far.request("theirs", data).data)
        assert messages_of(owner, "theirs") == ["n1", "n2", "n3", "one", "two"]


@test(only_ours=True)
def a_put_by_domain_reaches_a_subscriber_on_each_server_once(context):
    with under_a_hub(context) as (cluster, far, _), contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(member.wire()) for member in cluster]
        configure(listeners[0], "CREATE", "KV_B", 3, subjects=["$KV.B.>"])
        for at, listener in enumerate(listeners):
            listener.sub("$KV.B.>")
            until_heard(listener, far, f"listener.{at}")
        for key in ("a", "b"):
            assert "seq" in json.loads(far.request(f"$JS.three.API.$KV.B.{key}", "x").data)
        for listener in listeners:
            heard = [listener.take(lambda op: getattr(op, "subject", "").startswith("$KV.")).subject for _ in "ab"]
            assert heard == ["$KV.B.a", "$KV.B.b"], heard


@test(only_ours=True)
def a_leafnode_says_that_it_does_not_extend_the_jetstream_of_its_hub(context):
    conf = "accounts { SYS { users: [{user: sys, password: sys}] } }\nsystem_account: SYS\n"
    with hold_port() as held:
        address = f"127.0.0.1:{held.getsockname()[1]}"
        remote = f'leafnodes {{ remotes: [{{url: "nats://sys:sys@{address}", account: SYS}}] }}\n'
        with (
            Server(context.binaries.get("genuine", context.binary), conf + f'leafnodes {{ listen: "{address}" }}\n'),
            Server(context.binary, conf + remote) as leaf,
        ):
            until(lambda: "JetStream is not extended over leafnodes" in leaf.log_text())


@test()
def a_server_that_has_lost_its_hub_hands_over_its_leads(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, domain="three")
    with hold_port() as shared, hold_port() as own:
        ports = [held.getsockname()[1] for held in (shared, own)]
        for member in cluster:
            url = f"nats://a:a@127.0.0.1:{ports[member.name == 'n2']}"
            migrate = 'jetstream_cluster_migrate: { leader_migrate_delay: "100ms" }'
            member.routes = [other.route for other in cluster]
            member.more += f'leafnodes {{ remotes: [{{url: "{url}", account: A, {migrate}}}] }}\n'
        conf = "accounts { A { users: [{user: a, password: a}] } }\nno_auth_user: a\n"
        hub, lost = (Server(context.binary, conf + f"leafnodes {{ listen: \"127.0.0.1:{port}\" }}\n", jetstream=False) for port in ports)
        with hub, lost, cluster, cluster["n1"].wire() as wire, cluster["n1"].wire(user="b", **{"pass": "b"}) as other:
            cluster.until_healthy()
            for client in (wire, other):
                configure(client, "CREATE", "S", 3)
                lead_from(client, "S", "n2")
            lost.stop()
            ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("cluster", {}).get("leader") in ("n1", "n3"))
            with Wire(hub.port) as far:
                store(far, "S", "from the hub")
            assert ask(other, "STREAM.INFO.S")["cluster"]["leader"] == "n2"
            lost.start()
            until(lambda: cluster["n2"].get("/leafz")["leafnodes"] == 1)
            lead_from(wire, "S", "n2")


def restart_n1_alone(cluster):
    """Its stream S is in doubt then. Returns the subject that acknowledges the first message."""
    with cluster["n1"].wire() as wire:
        create_filled(wire, "S", 1, allow_direct=True)
        assert until_on(wire, "S", 1) == ["n1"]
        add_consumer(wire, "S")
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", wire.new_inbox())
        first = wire.take(lambda op: getattr(op, "subject", None) == "S")
    for member in cluster:
        member.stop()
    cluster["n1"].start()
    return first.reply


def requests_must_outlast_the_doubt(member, far, ack_subject):
    with member.wire() as near:
        until_heard(near, far, "linked")
        far.pub(ack_subject, "+ACK")
        far.pub("$JS.three.API.CONSUMER.MSG.NEXT.S.C", "1", far.new_inbox())
        assert far.request("$JS.three.API.DIRECT.GET.S", '{"seq":1}').data == b"first 0"
        assert far.take(lambda op: getattr(op, "subject", None) == "S"), "the pull is lost"
        ask(near, "CONSUMER.INFO.S.C", wanted=lambda info: info.get("ack_floor", {}).get("stream_seq") == 1)


@test(only_ours=True)
def acks_pulls_and_gets_of_a_hub_wait_for_a_server_that_starts(context):
    with under_a_hub(context) as (cluster, far, _):
        requests_must_outlast_the_doubt(cluster["n1"], far, restart_n1_alone(cluster))


@test(only_ours=True)
def acks_pulls_and_gets_of_a_leafnode_wait_for_a_server_that_starts(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, domain="three")
    url = add_leafnode_ports(cluster)[0]
    with cluster:
        cluster.until_healthy()
        ack_subject = restart_n1_alone(cluster)
        with leafnode(context, "edge", f"a:a@{url}") as leaf, Wire(leaf.port) as far:
            requests_must_outlast_the_doubt(cluster["n1"], far, ack_subject)
