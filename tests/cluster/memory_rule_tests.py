"""Followers with little memory: they keep up, catch up and refuse within their limit."""

import replicated
from memory_limit import (
    BUCKET,
    FULL,
    LIMIT,
    SMALL_SEGMENTS,
    check_keys,
    peak,
    publish_all,
    puts,
    set_limit,
    with_ids,
)
from rig import ask
from run import test
from server import until

HOUR = 3600 * 10**9
KEYS = 400_000  # their index takes more than the limit


def restart_limited(member):
    member.kill()
    set_limit(member).start()


def until_current(member, messages):
    until(lambda: member.get("/jsz")["messages"] == messages, f"{member.name} to catch up")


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
        stored, error = publish_all(leader.client_port, with_ids(b"i", range(10**6)))
        assert (error["err_code"], error["description"]) == (10023, FULL)
        with leader.wire() as wire:
            until(lambda: "memory is full" in why_not_created(wire), "the followers' reports")
            for name in "ABC":
                made = ask(wire, f"STREAM.CREATE.{name}", {"name": name})
                assert made["cluster"]["leader"] == leader.name
            config = ask(wire, "STREAM.INFO.I")["config"] | {"duplicate_window": 10**9}
            ask(wire, "STREAM.UPDATE.I", config)
        until(lambda: publish_all(leader.client_port, [(b"i", b"", b"v")])[0], "writes to resume")
        for follower in followers:
            until_current(follower, stored + 1)
            assert peak(follower) < LIMIT
