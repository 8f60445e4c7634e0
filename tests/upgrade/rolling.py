#!/usr/bin/env python3
"""Upgrades a cluster of an earlier release server by server under load: publishes, watchers, objects
and transactions. In each mix of releases every server leads once. The level is pinned at first, and
one server goes back; then the pin is lifted, and the earlier release is refused. Two regions
are upgraded too, and then fail over. So is an encrypted cluster whose streams have index files.

  rolling.py --earlier LEVEL=PATH [--earlier ...] --binary PATH"""

import argparse
import base64
import glob
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib.cluster.rig import ask, healthy_cluster, store  # isort: skip
from lib import archive, runner
from lib.cluster.commands import until_found, until_shown
from lib.cluster.disks import blobs_of
from lib.cluster.failover import IN_WEST, WEST, fail_over, until_copied, until_unreachable
from lib.cluster.levels import OWN_LEVEL, lift_pin, pin, until_level, until_refused
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure, create_filled, lead_catalog_from, lead_from, messages_of, until_on, writing
from lib.server import HANG_S, until
from load import Load
from rounds_store import check_refusal as check_refusal_of_round
from versions_store import check_refusal

ALARMS = ("differ", "not understood", "] invalid ", "is invalid", "invalid state", "malformed", "Invalid frame", "store is a copy", "store is older")
TRANSACTION_LEVEL = 8  # and deduplication
FAILOVER_LEVEL = 10  # and read replicas, and versions
LAST_WITHOUT_FINDINGS = 11
LAST_WITHOUT_REDIS = 12
KEY = "key: secret, "
LARGE, SUBJECTS = 12_000, 3000  # several pages of an index file
FAR_SEQ, GAP_SUBJECTS = 1 << 47, 300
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


def restart(cluster, member, binary, level, messages, more=""):
    """level: its max_cluster_level, or None. more: other options of JetStream."""
    with writing(next(other for other in cluster if other is not member), "S", messages):
        assert member.stop() == 0
        member.binary = binary
        pin(member, level, more)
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
        if options.level < OWN_LEVEL:
            refuse_earlier(cluster, options.earlier, options.level)
        load.check()
        with cluster["n2"].wire() as wire:
            assert messages_of(wire, "S") == messages
        print(f"{load.revision} revisions, {load.objects} objects, {load.transfers} transactions", flush=True)
        check_logs(cluster)


def check_logs(cluster):
    alarms = [line for member in cluster for line in member.log_text().splitlines() if any(alarm in line for alarm in ALARMS)]
    alarms += [line for member in cluster for line in member.damage_lines()]
    assert not alarms, "\n".join(alarms)


def grow_large(member, last):
    """Each message has its sequence as its data. Returns the new last sequence."""
    with member.wire() as wire:

        def has_grown():
            stored = ask(wire, "STREAM.INFO.LARGE")["state"]["last_seq"]
            for seq in range(stored + 1, min(stored + 1000, last + LARGE) + 1):
                wire.pub(f"large.{seq % SUBJECTS}", str(seq), headers={"Nats-Expected-Last-Sequence": str(seq - 1)})
            return stored == last + LARGE

        until(has_grown, "the messages of LARGE")
    return last + LARGE


def check_large(member, last):
    """Reads from each page of its replica, by sequence and by subject."""
    with member.wire() as wire:
        lead_from(wire, "LARGE", member.name)
        assert ask(wire, "STREAM.INFO.LARGE")["state"]["messages"] == last
        queries = [(seq, {"seq": seq}) for seq in range(1, last, 499)]
        queries += [(seq, {"last_by_subj": f"large.{seq % SUBJECTS}"}) for seq in range(last, last - SUBJECTS, -199)]
        for seq, query in queries:
            message = ask(wire, "STREAM.MSG.GET.LARGE", query, lambda got: got.get("error", {}).get("err_code") != 10008)["message"]
            assert (message["seq"], base64.b64decode(message["data"])) == (seq, b"%d" % seq)


def upgrade_encrypted(options):
    """Each release reads the index files that the other has written, and adds to them."""
    with healthy_cluster(options.earlier, room=KEY) as cluster, Load(cluster) as load:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3)
            configure(wire, "CREATE", "LARGE", 3, subjects=["large.*"])
        last = grow_large(cluster["n1"], 0)
        load.check()
        for member in cluster:
            check_large(member, last)
            restart(cluster, member, options.earlier, None, messages, KEY)
            assert glob.glob(f"{member.dir}/store/**/idx/*", recursive=True), "the stop has left no index file"
        pinned = [(member, options.binary, options.level) for member in cluster]
        unpinned = [(member, options.binary, None) for member in cluster]
        for restarts in pinned, [(cluster["n2"], options.earlier, None)], unpinned:
            for member, binary, level in restarts:
                restart(cluster, member, binary, level, messages, KEY)
                check_large(member, last)
                load.check()
            last = grow_large(cluster["n1"], last)
        until_level(cluster, OWN_LEVEL)
        restart(cluster, cluster["n3"], options.binary, None, messages, KEY)
        for member in cluster:
            check_large(member, last)
        with cluster["n2"].wire() as wire:
            assert messages_of(wire, "S") == messages
        check_logs(cluster)


def check_regions_refuse(upgraded, earlier):
    """To a meta leader of the earlier release, read replicas are metadata like any other."""
    for leader in earlier, upgraded:
        lead_catalog_from(leader)
        said = fail_over(upgraded, "east", "west", code=2)
        assert f"needs cluster level {FAILOVER_LEVEL}" in said, said
    with upgraded.wire() as wire:
        config = ask(wire, "STREAM.INFO.S")["config"] | {"metadata": IN_WEST}
        answer = ask(wire, "STREAM.UPDATE.S", config, lambda got: got.get("error", {}).get("err_code") != 10008)
    assert f"read replicas need cluster level {FAILOVER_LEVEL}" in str(answer), answer


def upgrade_regions(options):
    earlier = SimpleNamespace(binary=options.earlier, is_ours=True)
    with SuperCluster(earlier, {"east": 3, "west": 3}, jetstream=True) as regions:
        e1, w1 = regions["east"][0], regions["west"][0]
        with e1.wire() as wire:
            messages = create_filled(wire, "S", 3)
            early = create_filled(wire, "EARLY", 3, metadata=IN_WEST)
        for server in regions:
            if server is regions["west"][-1] and options.level < FAILOVER_LEVEL:
                check_regions_refuse(e1, server)
            restart(regions, server, options.binary, None, messages)
        until_level(regions, OWN_LEVEL)
        with e1.wire() as wire:
            with writing(w1, "S", messages):
                configure(wire, "UPDATE", "S", 3, metadata=IN_WEST)
                until_copied(wire, "S", "west", is_idle=False)
            for name in "S", "EARLY":
                until_copied(wire, name, "west")
        for server in regions["east"]:
            server.kill()
        until_unreachable(w1, "east")
        assert "Done: 2 of 2" in fail_over(w1, "east", "west", "--force")
        with w1.wire() as wire:
            until_on(wire, "S", WEST)
            store(wire, "S", "in the west")
            assert messages_of(wire, "S") == [*messages, "in the west"]
            assert messages_of(wire, "EARLY") == early


def restore_with_gap(wire, name):
    """Each subject has a message on both sides of the gap."""
    messages = [(base + n, f"{name}.{n}", b"v") for base in (1, FAR_SEQ) for n in range(GAP_SUBJECTS)]
    state = {"messages": len(messages), "first_seq": 1, "last_seq": messages[-1][0]}
    config = {"name": name, "subjects": [f"{name}.*"], "num_replicas": 3, "max_msgs_per_subject": 2}
    assert "error" not in archive.restore(wire, name, archive.v2(state, messages), config, state)


def check_gap(member, name, n):
    """A third message of subject n removes its first, whose link leads over the gap."""
    with member.wire() as wire:
        lead_from(wire, name, member.name)
        assert b"error" not in wire.request(f"{name}.{n}", "third").data
        assert wire.api(f"STREAM.MSG.GET.{name}", {"seq": 1, "next_by_subj": f"{name}.{n}"})["message"]["seq"] == FAR_SEQ + n


def upgrade_large_sequences(options):
    """Each release follows the links in the index files of the other."""
    small = "checkpoint_bytes: 1MB, "
    with healthy_cluster(options.earlier, room=small) as cluster:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3)
            configure(wire, "CREATE", "HIGH", 3, subjects=["HIGH.*"], first_seq=FAR_SEQ - GAP_SUBJECTS, max_msgs_per_subject=2)
            for n in range(2 * GAP_SUBJECTS):
                wire.request(f"HIGH.{n % GAP_SUBJECTS}", "v")
        names, subjects = ["HIGH"], iter(range(GAP_SUBJECTS))
        for binary, level in (options.binary, options.level), (options.earlier, None), (options.binary, None):
            names.append(f"GAP{len(names)}")
            with cluster["n1"].wire() as wire:
                restore_with_gap(wire, names[-1])
            cluster.until_healthy()
            for member in cluster:
                restart(cluster, member, binary, level, messages, small)
                assert glob.glob(f"{member.dir}/store/**/idx/*", recursive=True)
                for name in names:
                    check_gap(member, name, next(subjects))
        check_logs(cluster)


def show_mixed_releases(options):
    """Servers of 0.4 have no findings, so today's status derives theirs, whichever server it asks."""
    with healthy_cluster(options.earlier) as cluster:
        n1, _, n3 = cluster
        with n1.wire() as wire:
            messages = create_filled(wire, "S", 3)
        restart(cluster, n1, options.binary, None, messages)
        if n1.get("/varz")["hw_build"] != n3.get("/varz")["hw_build"]:
            until_found(options, n1, "mixed_builds", "different builds")
        n3.reload(more=n3.more.replace("{user: a, password: a}", "{user: a, password: a}, {user: b, password: b}") + 'backup { to: "/dev/null/x" }')
        for member in n1, n3:
            until_shown(options, member.url, "warning", "Warning for n3: the last backup failed", "Warning for n3: the logins differ", "away? Yes")
        n3.kill()
        for member in cluster.running():
            until_shown(options, member.url, "degraded", "n3 is offline", "A > S", "away? No")


def add_tests(release):
    def add(name, test):
        runner.add(f"{name} (level {release.level})", lambda _: test(release))

    add("a cluster is upgraded server by server", upgrade)
    add("an encrypted cluster with index files is upgraded", upgrade_encrypted)
    add("two regions are upgraded, and an old stream fails over", upgrade_regions)
    if release.level == LAST_WITHOUT_REDIS:
        add("the earlier release refuses a log with a round of the Redis port", lambda _: check_refusal_of_round(release.binary, release.earlier))
    if release.level == LAST_WITHOUT_FINDINGS:
        add("status shows the warnings of servers of both releases", show_mixed_releases)
    if release.level < FAILOVER_LEVEL:
        add("the earlier release refuses a store with a versioned bucket", lambda _: check_refusal(release.binary, release.earlier))
    else:
        add("streams with large sequences and gaps are upgraded, and go back", upgrade_large_sequences)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--earlier", required=True, action="append", metavar="LEVEL=PATH", help="a released server, with its cluster level")
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    options = runner.parse(parser, jobs=2)
    for level, path in (word.split("=", 1) for word in options.earlier):
        add_tests(SimpleNamespace(earlier=os.path.abspath(path), level=int(level), binary=options.binary))
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
