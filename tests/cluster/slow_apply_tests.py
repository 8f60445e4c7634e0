"""A follower that logs entries faster than it can apply them, as with an index on a slow disk."""

from pathlib import Path

from lib.cluster import replicated
from lib.cluster.clocks import give_clock
from lib.cluster.connections import leader_of
from lib.cluster.disks import control
from lib.cluster.streams import until_current
from lib.layer import FOREVER, HEAD, READ, RULE, STALL
from lib.memory_limit import BUCKET, publish_all, puts
from lib.server import until
from run import Skip, test

KEYS, ROUNDS = 20_000, 7
COMMITS = "holdwater_log_commits_total"


def stall_index_reads(member, slot, is_stalled=True, skip=0):
    rule = RULE.pack(READ * is_stalled, STALL, 0, 0, skip, FOREVER, 0, b"/idx/")
    control(member, rule, HEAD.size + slot * RULE.size)


def stalled_reads(member, slot):
    rules = Path(member.dir, "control").read_bytes()
    return RULE.unpack_from(rules, HEAD.size + slot * RULE.size)[6]


def last_index(member):
    (group,) = member.get("/raftz?acc=$G")["$G"].values()
    return group["pindex"]


@test(only_ours=True)
def a_follower_with_much_to_apply_lets_another_lead_slows_it_down_and_reads_ahead(context):
    if not context.layer:
        raise Skip("needs --layer")
    with replicated.three(context, "index_check_bytes: 1", "workers: 2\n") as cluster:
        leader, slow, other = cluster
        replicated.create(cluster, "KV_b", subjects=["$KV.b.>"], **BUCKET)
        assert publish_all(leader.client_port, puts(range(KEYS))) == (KEYS, None)
        until_current(slow, KEYS)
        slow.stop()
        give_clock(slow, context.layer)
        slow.start()
        cluster.until_healthy()
        stall_index_reads(slow, 0)
        overwrites = (put for _ in range(ROUNDS) for put in puts(range(KEYS), b"w"))
        assert publish_all(leader.client_port, overwrites) == (ROUNDS * KEYS, None)
        until(lambda: last_index(slow) == last_index(other) == last_index(leader), "equal logs")

        leader.kill()
        with other.wire() as wire:
            until(lambda: leader_of(wire, "KV_b") == other.name, "the other follower to lead")
            replicated.publish(wire, "$KV.b.first", b"v")
        before = other.metric(COMMITS)
        assert publish_all(other.client_port, puts(range(100))) == (100, None)
        assert other.metric(COMMITS) >= before + 100

        # By now its first entries are only in the log.
        stall_index_reads(slow, 1, skip=300)
        stall_index_reads(slow, 0, is_stalled=False)
        until(lambda: stalled_reads(slow, 1) >= 12, "several reads at once")
        stall_index_reads(slow, 1, is_stalled=False)
        until_current(slow, KEYS + 1)
