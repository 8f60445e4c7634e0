"""Followers with little memory: they keep up, catch up and refuse within their limit."""

import resource
import time

from lib.cluster import replicated
from lib.cluster.rig import ask
from lib.cluster.streams import until_current
from lib.memory_limit import BUCKET, FULL, LIMIT, SMALL_SEGMENTS, check_keys, peak, publish_all, puts, set_limit, with_ids
from lib.server import until
from run import test

HOUR = 3600 * 10**9
KEYS = 400_000  # their index takes more than the limit
PATIENCE_S = 45  # a server without memory refuses a publish after 30 s at most
IDS = 300_000  # a snapshot with them takes two thirds of the limit


def restart_limited(member):
    member.kill()
    set_limit(member).start()


def why_not_created(wire):
    reply = wire.api("STREAM.CREATE.R2", {"name": "R2", "num_replicas": 2})
    if "error" not in reply:
        ask(wire, "STREAM.DELETE.R2")
    return reply.get("error", {}).get("description", "")


@test(only_ours=True)
def followers_keep_up_and_catch_up_within_their_memory(context):
    with replicated.three(context, SMALL_SEGMENTS, "workers: 2\n") as cluster:
        leader, present, away = cluster
        restart_limited(present)
        cluster.until_healthy()
        replicated.create(cluster, "KV_b", subjects=["$KV.b.>"], **BUCKET)
        away.kill()
        assert publish_all(leader.client_port, puts(range(KEYS))) == (KEYS, None)
        set_limit(away).start()
        for follower in (present, away):
            until_current(follower, KEYS)
            assert peak(follower) < LIMIT
        assert peak(leader) > LIMIT
        for member in cluster:
            restart_limited(member)
        for member in cluster:
            until_current(member, KEYS)
            assert peak(member) < LIMIT
        cluster.until_healthy()
        with away.wire() as wire:
            ask(wire, "STREAM.INFO.KV_b")
            check_keys(wire, KEYS, lambda _: b"v")


@test(only_ours=True)
def a_leader_refuses_messages_for_which_its_followers_have_no_memory(context):
    with replicated.three(context, SMALL_SEGMENTS, "workers: 2\n") as cluster:
        leader, *followers = cluster
        for follower in followers:
            restart_limited(follower)
        cluster.until_healthy()
        replicated.create(cluster, "I", subjects=["i"], duplicate_window=HOUR)
        messages, stored = with_ids(b"i", range(10**7)), 0

        def fill_up(wire):
            """A follower on a busy machine may free memory only after it has refused."""
            nonlocal stored
            count, error = publish_all(leader.client_port, messages, PATIENCE_S)
            stored += count
            assert (error["err_code"], error["description"]) == (10023, FULL)
            return "memory is full" in why_not_created(wire)

        with leader.wire() as wire:
            until(lambda: fill_up(wire), "the followers' reports")
            full_at = {m.name: m.log_text().rfind("no memory for more data") for m in followers}
            for name in "ABC":
                host = ask(wire, f"STREAM.CREATE.{name}", {"name": name})["cluster"]["leader"]
                if host != leader.name:
                    assert "memory is back" in cluster[host].log_text()[full_at[host] :]
            config = ask(wire, "STREAM.INFO.I")["config"] | {"duplicate_window": 10**9}
            ask(wire, "STREAM.UPDATE.I", config)
        last = [(b"i", b"", b"v")]
        until(lambda: publish_all(leader.client_port, last, PATIENCE_S)[0], "writes to resume")
        for follower in followers:
            until(lambda m=follower: m.get("/jsz")["messages"] == leader.get("/jsz")["messages"] > stored)
            assert peak(follower) < LIMIT


def with_many_ids(cluster, count=IDS):
    """A stream with one replica, so that no election ends its load. Returns its server first."""
    with cluster["n1"].wire() as wire:
        config = {"name": "I", "subjects": ["i"], "duplicate_window": HOUR}
        host = cluster[ask(wire, "STREAM.CREATE.I", config)["cluster"]["leader"]]
    assert publish_all(host.client_port, with_ids(b"i", range(count))) == (count, None)
    return host, *(member for member in cluster if member is not host)


def update(member, **changes):
    with member.wire() as wire:
        ask(wire, "STREAM.UPDATE.I", ask(wire, "STREAM.INFO.I")["config"] | changes)


def lower_limit(member):
    """A server reads its limit only every few seconds."""
    resource.prlimit(member.process.pid, resource.RLIMIT_RSS, (LIMIT, resource.RLIM_INFINITY))
    until(lambda: member.metric("holdwater_memory_limit_bytes") == LIMIT, "the new limit")


@test(only_ours=True)
def a_follower_takes_a_snapshot_only_when_its_ids_fit(context):
    with replicated.three(context, SMALL_SEGMENTS, "workers: 2\n") as cluster:
        leader, *followers = with_many_ids(cluster)
        for follower in followers:
            lower_limit(follower)
        update(leader, num_replicas=3)
        for follower in followers:
            until(lambda m=follower: "snapshot needs more" in m.log_text() or peak(m) >= LIMIT)
            assert peak(follower) < LIMIT
        update(leader, duplicate_window=10**8)
        for follower in followers:
            until_current(follower, IDS)
            follower.until_logged("snapshot transfer finished account=$G stream=I ")
            assert peak(follower) < LIMIT


def with_a_full_follower(cluster):
    """The ids of I fill it, and it lacks a message of J. Returns the leader of I, and it."""
    leader, full, other = with_many_ids(cluster, IDS * 2 // 3)
    update(leader, num_replicas=3)
    for follower in (full, other):
        follower.until_logged("snapshot transfer finished account=$G stream=I ")
    with leader.wire() as wire:
        ask(wire, "STREAM.CREATE.J", {"name": "J", "subjects": ["j"], "num_replicas": 3})
    replicated.lead(leader, "J")
    lower_limit(full)
    until(lambda: publish(leader, "j") and "no memory for more data" in full.log_text())
    publish(leader, "j")
    return leader, full


def publish(member, subject):
    with member.wire() as wire:
        replicated.publish(wire, subject, b"v")
    return True


def until_recovered(leader, full):
    full.until_logged("memory is back")
    until(lambda: full.get("/jsz")["messages"] == leader.get("/jsz")["messages"], "it to catch up")


@test(only_ours=True)
def a_follower_that_is_full_of_the_expired_ids_of_an_idle_stream_recovers(context):
    with replicated.three(context, SMALL_SEGMENTS, "workers: 2\n") as cluster:
        leader, full = with_a_full_follower(cluster)
        update(leader, duplicate_window=10**8)
        until_recovered(leader, full)


@test(only_ours=True)
def a_follower_recovers_although_its_ids_expire_behind_a_message_that_it_drops(context):
    with replicated.three(context, SMALL_SEGMENTS, "workers: 2\n") as cluster:
        began_ns = time.monotonic_ns()
        leader, full = with_a_full_follower(cluster)
        update(leader, duplicate_window=time.monotonic_ns() - began_ns + 10**9)  # none has expired
        publish(leader, "i")
        until_recovered(leader, full)
