#!/usr/bin/env python3
"""Upgrades a cluster of an earlier release server by server under load: publishes, watchers, objects
and transactions. In each mix of releases every server leads once. The level is pinned at first, and
one server goes back; then the pin is lifted, and the earlier release is refused.

  rolling.py --earlier PATH --level OF_THE_EARLIER_ONE --binary PATH"""

import argparse
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from rig import ask, healthy_cluster, store  # isort: skip
import runner
from dedup_tests import blobs_of
from level_tests import OWN_LEVEL, lift_pin, pin, until_level, until_refused
from load import Load
from replicas import configure, create_filled, lead_from, messages_of, until_on, writing
from server import HANG_S
from versions_store import check_refusal

ALARMS = ("differ", "not understood", "] invalid ", "is invalid", "invalid state", "malformed", "Invalid frame", "store is a copy", "store is older")
TRANSACTION_LEVEL = 8  # and deduplication
FLOOD = 5000  # more entries than lie between two digests


def flood(member):
    with member.wire() as wire:
        for _ in range(FLOOD):
            wire.pub("BULK", "x")
        wire.flush()


def roll_up_alike(cluster):
    """Releases differ in whether a full subject takes a rollup; the replicas of a stream must not."""
    with cluster["n1"].wire() as wire:
        limits = {"max_msgs_per_subject": 1, "discard": "new", "discard_new_per_subject": True}
        configure(wire, "CREATE", "FULL", 3, allow_rollup_hdrs=True, **limits)
        last_seq = store(wire, "FULL", "first")["seq"]
        for leader in [*cluster] * 2:
            lead_from(wire, "FULL", leader.name)
            assert ask(wire, "STREAM.INFO.FULL")["state"]["last_seq"] == last_seq
            wire.request("FULL", "", {"Nats-Rollup": "sub"}, timeout=2)
            last_seq = ask(wire, "STREAM.INFO.FULL")["state"]["last_seq"]
        ask(wire, "STREAM.DELETE.FULL")


def use_each_leader(cluster, messages):
    for leader in cluster:
        for client in cluster:
            with writing(client, "S", messages), client.wire() as wire:
                lead_from(wire, "S", leader.name)
                lead_from(wire, "BULK", leader.name)
                flood(client)
                store(wire, "BULK", f"after {len(messages)}")
                until_on(wire, "BULK", 3)
    for client in cluster:
        with client.wire() as wire:
            create_filled(wire, "NEW", 3)
            ask(wire, "CONSUMER.DURABLE.CREATE.NEW.C", {"stream_name": "NEW", "config": {"durable_name": "C"}})
            ask(wire, "STREAM.DELETE.NEW")
            assert messages_of(wire, "S") == messages


def restart(cluster, member, binary, level, messages):
    """level: its max_cluster_level, or None."""
    with writing(next(other for other in cluster if other is not member), "S", messages):
        assert member.stop() == 0
        member.binary = binary
        pin(member, level)
        member.start()
        cluster.until_healthy()


def use_new_level(cluster, load, messages):
    for member in cluster:
        lift_pin(member)
    until_level(cluster, OWN_LEVEL)
    for member in cluster:
        restart(cluster, member, member.binary, None, messages)
        load.until(lambda before=load.transfers: load.transfers > before + 1, "transactions")
        load.check()
    chunks = 2 * load.objects
    load.until(lambda: all(blobs_of(member)[0] >= chunks for member in cluster), "deduplication")
    assert all(blobs_of(member)[1] == 2 for member in cluster)


def refuse_earlier(cluster, earlier, level):
    """Neither does it open a store of the new level, nor does it join with an empty one."""
    members = list(cluster)
    late = cluster.add("n4")
    late.binary = earlier
    late.start()
    until_refused(members, "n4", level)
    late.stop()
    assert members[0].stop() == 0
    done = subprocess.run([earlier, "-c", f"{members[0].dir}/server.conf"], capture_output=True, text=True, timeout=HANG_S, check=False)
    assert done.returncode and "newer version" in done.stdout + done.stderr, done
    members[0].start()
    cluster.until_healthy()


def upgrade(options):
    with healthy_cluster(options.earlier) as cluster, Load(cluster) as load:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3)
            configure(wire, "CREATE", "BULK", 3)
        load.check()
        for member in cluster:
            restart(cluster, member, options.binary, options.level, messages)
            use_each_leader(cluster, messages)
            roll_up_alike(cluster)
            load.check()
            print(f"{member.name} is upgraded; {len(messages)} messages are there", flush=True)
        until_level(cluster, options.level)
        if options.level < TRANSACTION_LEVEL:
            load.until(lambda: all(member.name in (load.refusal or "") for member in cluster), lambda: load.refusal)
            assert load.transfers == 0 and not any(blobs_of(member)[0] for member in cluster)
        else:
            load.until(lambda before=load.transfers: load.transfers > before, "transactions")
        for binary, level in (options.earlier, None), (options.binary, options.level):
            restart(cluster, cluster["n2"], binary, level, messages)
            load.check()
        print("n2 has gone back to the earlier release, and is upgraded again", flush=True)
        use_new_level(cluster, load, messages)
        refuse_earlier(cluster, options.earlier, options.level)
        load.check()
        with cluster["n2"].wire() as wire:
            assert messages_of(wire, "S") == messages
        print(f"{load.revision} revisions, {load.objects} objects, {load.transfers} transactions", flush=True)
        alarms = [line for member in cluster for line in member.log_text().splitlines() if any(alarm in line for alarm in ALARMS)]
        alarms += [line for member in cluster for line in member.damage_lines()]
        assert not alarms, "\n".join(alarms)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--earlier", required=True, type=os.path.abspath)
    parser.add_argument("--level", required=True, type=int)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    runner.add("a cluster is upgraded server by server", upgrade)
    runner.add(
        "the earlier release refuses a store with a versioned bucket",
        lambda options: check_refusal(options.binary, options.earlier),
    )
    return runner.run(runner.parse(parser, jobs=1))


if __name__ == "__main__":
    sys.exit(main())
