"""A mirror is promoted: the leases of its origin begin anew, and touched keys stay."""

import base64

from lib.cluster.replicas import configure
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster, store
from lib.server import Server, until
from lib.wire import Wire
from run import test


def last_of(wire, stream, subject):
    message = ask(wire, f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject})["message"]
    return message["seq"], base64.b64decode(message.get("hdrs", "")).decode()


def check_promotion(connect, restart, replicas):
    with connect() as wire:
        configure(wire, "CREATE", "S", replicas, subjects=["s.*"])
        configure(wire, "CREATE", "M", replicas, mirror={"name": "S"})
        held = store(wire, "s.held", "held", {"HW-Lease": "1h"})["seq"]
        store(wire, "s.kept", "leased", {"HW-Lease": "1h"})
        kept = store(wire, "s.kept", "for good")["seq"]
        short = store(wire, "s.short", "short", {"HW-Lease": "1h"})["seq"]
        ask(wire, "STREAM.INFO.M", wanted=lambda info: info.get("state", {}).get("last_seq") == short)
        ask(wire, "STREAM.DELETE.S")
        ask(wire, "HW.TOUCH.M", {"subject": "s.short", "seq": short, "ttl": "1s"})
        configure(wire, "CREATE", "CLOCK", replicas, subjects=["clock"])
        store(wire, "clock", "later", {"HW-Lease": "2s"})
        until(lambda: "HW-Lease-Ended" in last_of(wire, "CLOCK", "clock")[1], "the end of a later lease")
        assert last_of(wire, "M", "s.short")[0] == short  # a mirror stores nothing of its own
    restart()
    with connect() as wire:
        configure(wire, "UPDATE", "M", replicas, subjects=["s.*"])
        until(lambda: "HW-Lease-Ended: expired" in last_of(wire, "M", "s.short")[1], "the end of the lease")
        assert ask(wire, "STREAM.INFO.M", {"hw_chunks": True})["hw_leases"] == 1
        ask(wire, "HW.TOUCH.M", {"subject": "s.held", "seq": held})
        assert last_of(wire, "M", "s.kept")[0] == kept


@test(only_ours=True)
def leases_end_in_a_promoted_mirror(context):
    with Server(context.binary, ACCOUNTS, jetstream=True) as server:
        check_promotion(lambda: Wire(server.port), lambda: (server.stop(), server.start()), 1)


@test(only_ours=True)
def leases_end_in_a_promoted_mirror_with_three_replicas(context):
    with healthy_cluster(context.binary) as cluster:

        def restart():
            for member in cluster:
                member.kill()
            for member in cluster:
                member.start()
            cluster.until_healthy()

        check_promotion(cluster["n1"].wire, restart, 3)


@test(only_ours=True)
def touches_reach_a_mirror_over_changes_of_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, subjects=["s.*"], allow_msg_ttl=True)
        configure(wire, "CREATE", "M", 3, mirror={"name": "S"}, allow_msg_ttl=True)
        for key in ("S", "M", "short"):
            last = store(wire, f"s.{key}", key, {"Nats-TTL": "1h"})["seq"]
        ask(wire, "STREAM.INFO.M", wanted=lambda info: info.get("state", {}).get("last_seq") == last)
        for name in "SM":
            ask(wire, f"STREAM.LEADER.STEPDOWN.{name}")
            ask(wire, "HW.TOUCH.S", {"subject": f"s.{name}", "ttl": "never"})
        ask(wire, "STREAM.INFO.M", {"hw_chunks": True}, wanted=lambda info: info.get("hw_touched") == 2)
        ask(wire, "STREAM.DELETE.S")
        configure(wire, "UPDATE", "M", 3, subjects=["s.*"], allow_msg_ttl=True, max_age=10**9)
        ask(wire, "STREAM.INFO.M", wanted=lambda info: info.get("state", {}).get("messages") == 2)
        assert last_of(wire, "M", "s.S")[0] < last_of(wire, "M", "s.M")[0] < last
