"""Followers with little memory: they keep up, catch up and refuse within their limit."""

import resource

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
IDS = 300_000  # a snapshot with them takes two thirds of the limit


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
        messages, stored = with_ids(b"i", range(10**7)), 0

        def fill_up(wire):
            """A follower on a busy machine may free memory only after it has refused."""
            nonlocal stored
            count, error = publish_all(leader.client_port, messages)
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
        until(lambda: publish_all(leader.client_port, [(b"i", b"", b"v")])[0], "writes to resume")
        for follower in followers:
            until_current(follower, stored + 1)
            assert peak(follower) < LIMIT


def with_many_ids(cluster):
    """A stream with one replica, so that no election ends its load. Returns its server first."""
    with cluster["n1"].wire() as wire:
        config = {"name": "I", "subjects": ["i"], "duplicate_window": HOUR}
        host = cluster[ask(wire, "STREAM.CREATE.I", config)["cluster"]["leader"]]
    assert publish_all(host.client_port, with_ids(b"i", range(IDS))) == (IDS, None)
    return host, *(member for member in cluster if member is not host)


def update(member, **changes):
    with member.wire() as wire:
        ask(wire, "STREAM.UPDATE.I", ask(wire, "STREAM.INFO.I")["config"] | changes)


def lower_limit(member):
    resource.prlimit(member.process.pid, resource.RLIMIT_RSS, (LIMIT, resource.RLIM_INFINITY))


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
        assert publish_all(leader.client_port, with_ids(b"i", [IDS])) == (1, None)
        for follower in followers:
            until_current(follower, IDS + 1)
            follower.until_logged("snapshot transfer finished account=$G stream=I ")
            assert peak(follower) < LIMIT


@test(only_ours=True)
def a_follower_that_is_full_of_ids_catches_up_when_they_have_expired(context):
    store = f"{SMALL_SEGMENTS}, checkpoint_bytes: 16MB"
    with replicated.three(context, store, "workers: 2\n") as cluster:
        leader, full, other = with_many_ids(cluster)
        update(leader, num_replicas=3)
        for follower in (full, other):
            follower.until_logged("snapshot transfer finished account=$G stream=I ")
        lower_limit(full)

        def publish_until(line, payload):
            def has_logged():
                with leader.wire() as wire:
                    replicated.publish(wire, "i", payload)
                return line in full.log_text()[seen:]

            seen = len(full.log_text())
            until(has_logged, line)

        publish_until("no memory for more data", b"v")
        before = replicated.generation(full)
        update(leader, duplicate_window=10**8)
        until(lambda: replicated.generation(full) > before, "no further checkpoint to be due")
        publish_until("snapshot transfer started account=$G stream=I ", bytes(900_000))
        with leader.wire() as wire:
            until_current(full, ask(wire, "STREAM.INFO.I")["state"]["messages"])
