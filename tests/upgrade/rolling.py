#!/usr/bin/env python3
"""Upgrades a cluster of an earlier release server by server while clients write. In each mix of
releases every server leads once. It needs the earlier binary, so it runs before a release.

  rolling.py --earlier PATH --binary PATH"""

import argparse
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from rig import ask, healthy_cluster, store  # isort: skip
from replicas import configure, create_filled, lead_from, messages_of, until_on, writing

ALARMS = ("damaged", "differ", "not understood", "Invalid frame", "store is a copy", "store is older")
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


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--earlier", required=True)
    parser.add_argument("--binary", required=True)
    options = parser.parse_args()
    with healthy_cluster(os.path.abspath(options.earlier)) as cluster:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3)
            configure(wire, "CREATE", "BULK", 3)
        for member in cluster:
            with writing(next(other for other in cluster if other is not member), "S", messages):
                assert member.stop() == 0
                member.binary = os.path.abspath(options.binary)
                member.start()
                cluster.until_healthy()
            use_each_leader(cluster, messages)
            roll_up_alike(cluster)
            print(f"{member.name} is upgraded; {len(messages)} messages are there", flush=True)
        alarms = [line for member in cluster for line in member.log_text().splitlines() if any(alarm in line for alarm in ALARMS)]
        assert not alarms, "\n".join(alarms)
    print("1 passed, 0 failed, 0 skipped")


if __name__ == "__main__":
    main()
