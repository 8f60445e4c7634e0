"""`holdwater copy-redis` from a real Redis Cluster, whose slots move and whose primaries fail."""

import contextlib
import signal
from pathlib import Path

from lib.cluster.rig import hold_port
from lib.s3.redis_copies import PRIMARY, READER, as_reader, command, ends_with, in_background, last_revision, stop, until_link, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import until
from redis.crc import key_slot
from run import test

RANGES = ((0, 5460), (5461, 10922), (10923, 16383))
KEYS = [f"key:{n}" for n in range(600)] + ["{b}1", "{b}2", "x{b}{a}", "{}{b}", "{{b}}", "}b{", "", "é"]
SLOT = key_slot(b"b")  # in the first range


def tell(node, *words):
    return node.client.execute_command("CLUSTER", *words)


def until_agreed(nodes):
    def view(node):
        return b"state:ok" in tell(node, "INFO") and str(sorted((first, last, owner[1]) for first, last, owner, *_ in tell(node, "SLOTS")))

    until(lambda: len(views := set(map(view, nodes))) == 1 and all(views), "the same slots on all nodes")


@contextlib.contextmanager
def redis_cluster(size=3):
    """The first three have the slots and KEYS. Nothing fails over unasked."""
    with contextlib.ExitStack() as stack:
        nodes = []
        for at in range(size):
            bus = stack.enter_context(hold_port()).getsockname()[1]
            options = f"--cluster-enabled yes --cluster-port {bus} --cluster-require-full-coverage no --cluster-replica-no-failover yes"
            node = stack.enter_context(Redis(*options.split(), *PRIMARY, *READER, "+info", "+cluster|nodes"))
            node.id = tell(node, "MYID")
            tell(node, "SET-CONFIG-EPOCH", at + 1)
            if at < len(RANGES):
                tell(node, "ADDSLOTSRANGE", *RANGES[at])
            for other in nodes:
                tell(other, "MEET", "127.0.0.1", node.port, bus)
            nodes.append(node)
        until_agreed(nodes)
        for key in KEYS:
            nodes[shard_of(key)].client.set(key, "old")
        yield nodes


def shard_of(key):
    return sum(key_slot(key.encode()) > last for _, last in RANGES)


def key_on(shard):
    return next(key for key in KEYS if shard_of(key) == shard)


def begin_migration(source, target):
    tell(target, "SETSLOT", SLOT, "IMPORTING", source.id)
    tell(source, "SETSLOT", SLOT, "MIGRATING", target.id)
    source.client.migrate("127.0.0.1", target.port, tell(source, "GETKEYSINSLOT", SLOT, 100), 0, 60_000)


def end_migration(target, *others):
    for node in (target, *others):
        tell(node, "SETSLOT", SLOT, "NODE", target.id)
    until_agreed([target, *others])


@test(servers=(1,))
def copy_redis_copies_a_cluster_whose_slots_migrate(context):
    with context.start() as servers, servers.wire() as wire, redis_cluster() as (a, b, c):
        words = command(context, as_reader(b), servers)
        said = ends_with(0, words)
        assert "on 3 primaries" in said and f"{len(KEYS)} written" in said, said
        with in_background([*words, "--follow"]) as copy:
            until_said(copy, "following changes")
            for at, node in enumerate((a, b, c)):
                node.client.set(key_on(at), "new")
                until(lambda: value_of(wire, key_on(at).replace(":", ".")) == b"new", "a change")
            begin_migration(a, c)
            until_said(copy, f"slot {SLOT} is migrating")
            for more in ([], ["--verify"]):
                assert f"slot {SLOT} is migrating" in ends_with(2, words + more)
            end_migration(c, a, b)
            until_said(copy, "following changes", 2)
            c.client.set("{b}1", "new")
            assert stop(copy) == 0 and last_revision(wire) == len(KEYS) + 4

        # A whole migration, after the copy has learned the slots.
        c.client.set("{b}3", "not copied yet")
        c.client.config_resetstat()
        servers[0].signal(signal.SIGSTOP)
        with in_background(words) as copy:
            until(lambda: "cmdstat_dbsize" in c.client.info("commandstats"), "the start of the copy")
            begin_migration(c, a)
            end_migration(a, c, b)
            servers[0].signal(signal.SIGCONT)
            assert until(copy.poll, "an error") == 2 and "slots have moved" in copy.said()
        a.client.delete("{b}2")
        assert f"1 written, {len(KEYS) - 1} unchanged, 1 deleted" in ends_with(0, command(context, c.url, servers))
        assert f"{len(KEYS)} equal, 0 differ" in ends_with(0, [*words, "--verify"])

        tell(c, "DELSLOTS", 16383)
        assert "slot 16383 has no primary" in ends_with(2, [*words, "--verify"])


@test(servers=(1,))
def copy_redis_follows_a_clusters_failover_and_keeps_what_a_primary_has_lost(context):
    with context.start() as servers, servers.wire() as wire, redis_cluster(4) as (a, b, c, replica):
        tell(replica, "REPLICATE", a.id)
        until_link(replica, "up")
        until(lambda: all(replica.id in tell(node, "NODES") for node in (b, c)), "that all know the replica")
        words = command(context, replica.url, servers)
        with in_background(command(context, a.url, servers, "--follow")) as copy:
            until_said(copy, "following changes")
            ends_with(0, [*words, "--verify"])
            a.kill()
            assert f"127.0.0.1:{a.port}" in ends_with(2, words)
            tell(replica, "FAILOVER", "TAKEOVER")
            until_agreed([b, c, replica])
            replica.client.delete("{b}1")
            until(lambda: value_of(wire, "=7Bb=7D1") is None, "a delete on the new primary")

            lost = b.client.dbsize()
            b.kill()
            Path(b.folder.name, "dump.rdb").unlink(missing_ok=True)
            b.start()
            assert until(copy.poll, "an error") == 2 and f":{b.port}: it lacks {lost} of {lost} keys" in copy.said()
        assert "--allow-mass-delete" in ends_with(2, words)

        b.kill()
        for node in (c, replica):
            tell(node, "FORGET", b.id)
        tell(c, "ADDSLOTSRANGE", RANGES[1][0], 8191)
        tell(replica, "ADDSLOTSRANGE", 8192, RANGES[1][1])
        until_agreed([c, replica])
        assert f"its cluster lacks {lost} of" in ends_with(2, words)
        assert last_revision(wire) == len(KEYS) + 1
        assert f"{lost} deleted" in ends_with(0, [*words, "--allow-mass-delete"])
