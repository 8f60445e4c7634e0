"""Three replicas on small volumes."""

import contextlib
import itertools
import signal

from lib.cluster.clocks import give_clock
from lib.cluster.disks import delay_syncs
from lib.cluster.replicated import call, create, lead
from lib.cluster.rig import ACCOUNTS, Cluster
from lib.server import until
from lib.volume import MIB, OUT_OF_SPACE, Bucket, TransactionBucket, another_program, volume
from run import Skip, test

SIZE, VALUE = 96 * MIB, 100_000
NO_LIMIT = "max_file_store: 10GB"
ANSWER_S = 20  # a leader that steps down answers no more


@contextlib.contextmanager
def on_volumes(context, room="", sizes=(SIZE, SIZE, SIZE), layer=None):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, room=room)
    with contextlib.closing(cluster), contextlib.ExitStack() as stack:
        for member, size in zip(cluster, sizes, strict=True):
            stack.enter_context(volume(f"{member.dir}/store", size))
            stack.callback(member.kill)
            if layer:
                give_clock(member, layer)
            member.start()
        cluster.until_healthy()
        yield cluster


def create_bucket(cluster, name):
    bucket = Bucket(name, VALUE)
    create(cluster, **bucket.config())
    return bucket


def put(wire, bucket, keys):
    """False: the volumes are full. Whatever else fails is sent again."""
    outcome = []

    def is_decided():
        outcome.append(bucket.put(wire, keys, len(keys), ANSWER_S))
        return not outcome[-1] or outcome[-1]["err_code"] == OUT_OF_SPACE

    until(is_decided, lambda: outcome[-1])
    return not outcome[-1]


def put_all(wire, bucket, keys):
    for at in range(0, len(keys), 16):
        assert put(wire, bucket, keys[at:at + 16]), f"refused after {at}"


def check_replicas(cluster, bucket):
    until(lambda: cluster["n1"].health("?js-settled=true")[0] == 200, lambda: [member.health() for member in cluster])
    for member in cluster:
        lead(member, f"KV_{bucket.name}")
        with member.wire() as wire:
            bucket.check(wire)


@test(only_ours=True)
def replicas_are_overwritten_without_a_refusal_also_while_one_is_away(context):
    with on_volumes(context) as cluster, cluster["n2"].wire() as wire:
        bucket, count = create_bucket(cluster, "b"), SIZE * 70 // 100 // VALUE
        put_all(wire, bucket, range(count))
        put_all(wire, bucket, bucket.random_keys(count // 2))
        cluster["n3"].kill()
        put_all(wire, bucket, bucket.random_keys(count // 2))
        cluster["n3"].start()
        put_all(wire, bucket, bucket.random_keys(count // 2))
        check_replicas(cluster, bucket)


@test(only_ours=True)
def transactions_wait_for_the_cleaning_of_replicas(context):
    with on_volumes(context) as cluster, cluster["n2"].wire() as wire:
        bucket, count = TransactionBucket("b", VALUE), SIZE * 70 // 100 // VALUE
        create(cluster, **bucket.config())
        put_all(wire, bucket, range(count))
        put_all(wire, bucket, bucket.random_keys(count))
        check_replicas(cluster, bucket)


def check_room_returns(cluster, remove, at_once):
    kept, removed = create_bucket(cluster, "kept"), create_bucket(cluster, "removed")
    with cluster["n1"].wire() as wire:
        refusals = 0
        for at, bucket in enumerate(itertools.cycle([kept, removed])):
            refusals += not put(wire, bucket, range(at * at_once, (at + 1) * at_once))
            if refusals == 4:
                break
    remove(removed)
    with cluster["n2"].wire() as wire:
        for key in range(-len(removed.values) // 2, 0):
            until(lambda key=key: put(wire, kept, [key]), lambda: [member.get("/jsz")["hw_store"] for member in cluster])
    check_replicas(cluster, kept)


def delete(wire, bucket, key):
    answer = wire.request(f"$KV.{bucket.name}.{key}", headers={"KV-Operation": "DEL"}, timeout=ANSWER_S)
    return answer and answer.data and b"error" not in answer.data


def delete_keys(member, bucket):
    with member.wire() as wire:
        for key in bucket.values:
            until(lambda key=key: delete(wire, bucket, key), lambda: f"a delete: {member.get('/jsz')['hw_store']}")


@test(only_ours=True)
def another_program_cannot_take_the_room_for_deletes(context):
    with on_volumes(context, sizes=[2 * SIZE] * 3) as cluster, cluster["n1"].wire() as wire:
        kept, removed = create_bucket(cluster, "kept"), create_bucket(cluster, "removed")
        removed.filler *= 4
        for key in range(220):
            put_all(wire, kept, [key])
            put_all(wire, removed, [key])
        check_replicas(cluster, kept)
        with another_program(*(f"{member.dir}/store" for member in cluster)):
            keys = itertools.count(1000)
            until(lambda: not put(wire, removed, [next(keys) for _ in range(4)]), "a refusal")
            for key in range(80):  # the operator has not stopped it yet
                if not delete(wire, removed, key):
                    break
        delete_keys(cluster["n2"], removed)
        for key in range(-200, 0):
            until(lambda key=key: put(wire, kept, [key]), lambda: [member.get("/jsz")["hw_store"] for member in cluster])
        check_replicas(cluster, kept)


@test(only_ours=True)
def three_full_servers_restart_and_take_the_deletes_of_keys(context):
    def remove(bucket):
        for member in cluster:
            member.kill()
        for member in cluster:
            member.start()
        delete_keys(cluster["n3"], bucket)

    with on_volumes(context, f'{NO_LIMIT}, key: "secret"') as cluster:
        check_room_returns(cluster, remove, 4)


@test(only_ours=True)
def a_purge_passes_when_both_followers_are_full_and_the_leader_is_not(context):
    def remove(_):
        with cluster["n3"].wire() as wire:
            assert call(wire, "STREAM.PURGE.KV_removed")["success"]

    with on_volumes(context, NO_LIMIT, (10 * SIZE, SIZE, SIZE)) as cluster:
        check_room_returns(cluster, remove, 250)  # more at once than the followers have in reserve


@test(only_ours=True)
def a_follower_that_calls_its_silent_leader_still_counts_as_full(context):
    def has_no_leader():
        (account,) = follower.get("/jsz?acc=A&streams=true")["account_details"]
        return "leader" not in account["stream_detail"][0]["cluster"]

    with on_volumes(context, NO_LIMIT, (10 * SIZE, SIZE // 3, SIZE)) as cluster, cluster["n1"].wire() as wire:
        leader, follower = cluster["n1"], cluster["n2"]
        bucket, keys = create_bucket(cluster, "b"), itertools.count()
        cluster["n3"].kill()
        until(lambda: not put(wire, bucket, [next(keys) for _ in range(16)]), "a refusal")
        until(lambda: delete(wire, bucket, 0), "a delete")  # a quiescent follower would not call
        leader.signal(signal.SIGSTOP)
        until(has_no_leader, "a follower without a leader")
        follower.signal(signal.SIGSTOP)
        leader.signal(signal.SIGCONT)
        assert bucket.put(wire, itertools.islice(keys, 100), 100, timeout=3)  # more than the follower's reserve
        follower.signal(signal.SIGCONT)
        until(lambda: (wire.api("STREAM.PURGE.KV_b", timeout=3) or {}).get("success"), "a purge")


@test(only_ours=True)
def a_full_follower_keeps_its_reserve_while_the_other_one_lags(context):
    if not context.layer:
        raise Skip("needs --layer")
    with on_volumes(context, NO_LIMIT, (10 * SIZE, 10 * SIZE, SIZE // 3), context.layer) as cluster:
        bucket, keys = create_bucket(cluster, "b"), itertools.count()
        delay_syncs(cluster["n2"], 600_000)
        with cluster["n1"].wire() as wire:
            def has_stopped():
                failure = bucket.put(wire, itertools.islice(keys, 50), 1, timeout=3)
                return failure and "no space for more log" in cluster["n3"].log_text()

            until(has_stopped, "a full follower")
        with cluster["n1"].wire() as wire:
            assert call(wire, "STREAM.PURGE.KV_b")["success"]
            until(lambda: put(wire, bucket, [0]), "room")
