"""What the catalog sees to in a whole cluster: new streams, restores, accounts and their limits."""

import contextlib
import signal

from lib.cluster.backups import B, add_account, back_up_and_delete, restore
from lib.cluster.replicas import administer, configure, create_filled, error_of, lead_from, messages_of, until_on, wipe
from lib.cluster.rig import Cluster, ask, healthy_cluster, store
from lib.server import until
from run import test


@test(only_ours=True)
def a_new_stream_takes_messages_through_every_server_at_once(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as here, cluster["n3"].wire() as there:
            for i in range(60):
                configure(here, "CREATE", f"S{i}", 1, ["!on:n3"])
                assert b'"seq":1' in there.request(f"S{i}", "x").data.replace(b" ", b"")


@test(only_ours=True)
def the_first_stream_of_a_cluster_waits_for_all_servers(context):
    def decided(answer):  # a busy machine may take longer to elect than a request waits
        return answer.get("error", {}).get("err_code") != 10008

    with Cluster(context.binary, jetstream=True) as cluster, cluster["n1"].wire() as wire:
        cluster.until_whole()
        assert "error" not in ask(wire, "STREAM.CREATE.S", {"name": "S", "num_replicas": 3}, decided)
        cluster.add("n4", conf='server_tags: ["new"]').start()
        cluster.until_whole()
        config = {"name": "T", "placement": {"tags": ["new"]}}
        assert "error" not in ask(wire, "STREAM.CREATE.T", config, decided)
        assert error_of(wire, "STREAM.CREATE.U", {"name": "U", "num_replicas": 5}) == 10005


@test()
def a_missing_consumer_has_no_responders_through_every_server(context):
    with healthy_cluster(context.binary) as cluster:
        configure(cluster["n1"].wire(), "CREATE", "S", 3)
        for member in cluster:
            with member.wire() as wire:
                assert wire.request("$JS.API.CONSUMER.MSG.NEXT.S.C", "1").headers.startswith("NATS/1.0 503")
                assert wire.request("$JS.ACK.S.C.1.1.1.1.0", "+ACK").headers.startswith("NATS/1.0 503")


@test(only_ours=True)  # nats-server keeps an empty stream of a restore that has failed
def a_restore_counts_against_its_account_once_for_each_replica(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        for member in cluster:
            member.reload(more=member.more.replace("jetstream: enabled", "jetstream: {max_file: 20000, max_mem: 20000}"))
        configure(wire, "CREATE", "S", 1)
        for at in range(8):
            store(wire, "S", f"{at:0500}")
        request, chunks = back_up_and_delete(wire, "S")
        for storage, code in (("file", 10047), ("memory", 10028)):
            config = request["config"] | {"num_replicas": 3, "storage": storage}
            answer = restore(wire, "S", request | {"config": config}, chunks)
            assert answer.get("error", {}).get("err_code") == code, answer
        request["config"]["num_replicas"] = 2
        assert until(lambda: restore(wire, "S", request, chunks).get("state"), "room for two replicas")["messages"] == 8


@test(only_ours=True)
def a_restored_stream_gets_all_its_replicas(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        messages = create_filled(wire, "S", 3)
        assert restore(wire, "S", *back_up_and_delete(wire, "S"))["config"]["num_replicas"] == 3
        for name in until_on(wire, "S", "n1 n2 n3")[:2]:
            lead_from(wire, "S", name)
            assert messages_of(wire, "S") == messages


@test(only_ours=True)
def an_account_that_comes_late_gets_its_replicas_and_shares_its_limits(context):
    limits = "{max_file: 100000}"
    with healthy_cluster(context.binary) as cluster:
        *early, late = sorted(cluster, key=lambda m: m.get("/jsz")["meta_cluster"]["leader"] != m.name)
        for member in early:
            add_account(member, limits)
        with early[0].wire(**B) as wire:
            messages = create_filled(wire, "S", 3)
            add_account(late, limits)
            lead_from(wire, "S", late.name)
            assert messages_of(wire, "S") == messages

            too_large = {"name": "T", "num_replicas": 3, "max_bytes": 40000}
            assert error_of(wire, "STREAM.CREATE.T", too_large) == 10047
            configure(wire, "CREATE", "ONE", 1, ["on:n1"])
            configure(wire, "CREATE", "TWO", 1, ["on:n2"], max_msgs=1)
            assert b"error" not in wire.request("ONE", "x" * 90000).data
            until(lambda: b"10002" in wire.request("TWO", "x" * 20000).data, "the limit holds on n2")
            ask(wire, "STREAM.PURGE.ONE")
            until(lambda: b"error" not in wire.request("TWO", "x" * 20000).data, "there is room again")


@test(only_ours=True)
def streams_are_placed_by_the_tags_of_a_reload(context):
    with healthy_cluster(context.binary) as cluster:
        member = cluster["n2"]
        member.reload(more=member.more.replace("on:n2", "disk:fast"))
        config = {"name": "S", "placement": {"tags": ["disk:fast"]}}
        assert ask(cluster["n1"].wire(), "STREAM.CREATE.S", config)["cluster"]["leader"] == "n2"


@test(only_ours=True)
def a_deleted_stream_is_gone_through_every_server_at_once(context):
    with healthy_cluster(context.binary) as cluster:
        meta, holder, _ = sorted(cluster, key=lambda m: m.get("/jsz")["meta_cluster"]["leader"] != m.name)
        with meta.wire() as here, holder.wire() as there:
            for i in range(60):
                configure(here, "CREATE", f"S{i}", 1, [f"on:{holder.name}"])
                ask(here, f"STREAM.DELETE.S{i}")
                assert there.api(f"STREAM.INFO.S{i}").get("error", {}).get("err_code") == 10059, i


@contextlib.contextmanager
def five_of_which_n1_has_a_stream(context):
    """None of them runs."""
    cluster = Cluster(context.binary, 5, jetstream=True)
    with contextlib.closing(cluster):
        with cluster["n1"].start().wire() as wire:
            create_filled(wire, "S", 1)
        cluster["n1"].stop()
        for member in cluster:
            member.routes = [other.route for other in cluster]
        yield cluster


@test(only_ours=True)
def empty_servers_wait_for_one_with_streams_that_they_have_heard(context):
    with five_of_which_n1_has_a_stream(context) as cluster:
        cluster["n1"].start(), cluster["n2"].start()
        cluster["n2"].until_logged("JetStream waits for a server that has streams")
        cluster["n1"].kill()
        cluster["n3"].start(), cluster["n4"].start()
        with cluster["n2"].wire() as wire:
            for _ in range(2):  # each waits for a leader: together longer than servers wait for each other
                assert error_of(wire, "STREAM.NAMES") == 10008
            cluster["n1"].start()
            assert len(messages_of(wire, "S")) == 10


@test(only_ours=True)
def servers_of_two_foundings_say_what_to_do(context):
    with five_of_which_n1_has_a_stream(context) as cluster:
        n1, n2, n3, n4, _ = cluster
        for first, second in ((n1, n2), (n3, n4)):
            first.routes = second.routes = [first.route, second.route]
            first.start(), second.start()
        until(lambda: n2.health()[0] == n4.health()[0] == 200)
        with n3.wire() as wire:
            create_filled(wire, "S", 1)
        n1.reload(routes=[n2.route, n3.route])
        for member in (n1, n3):
            member.until_logged("JetStream of another server was bootstrapped separately from this one")
        until(lambda: all(member.health()[0] == 503 for member in (n1, n2, n3, n4)))
        for member in (n2, n4):
            with member.wire() as wire:
                assert store(wire, "S", member.name)["seq"] == 11


@test(only_ours=True)
def a_restore_under_a_name_that_is_no_utf8_leaves_no_entry(context):
    with healthy_cluster(context.binary, 2) as cluster, cluster["n1"].wire() as wire:
        inbox, body = wire.new_inbox(), b'{"config":{},"state":{}}'
        wire.send(b"PUB $JS.API.STREAM.RESTORE.\xff %s %d\r\n%s\r\n" % (inbox.encode(), len(body), body))
        assert b"10096" in wire.take(lambda op: getattr(op, "subject", "") == inbox, timeout=30).data
        assert not any(word in member.log_text() for member in cluster for word in ("invalid", "malformed"))


@test(only_ours=True)
def a_server_that_has_yet_to_join_does_not_deny_its_cluster(context):
    cluster = Cluster(context.binary, jetstream=True)
    try:
        member = cluster["n1"]
        member.routes = [other.route for other in cluster]
        with member.start().wire() as wire:
            assert error_of(wire, "STREAM.LEADER.STEPDOWN.S") == 10008
    finally:
        cluster.close()


@test(only_ours=True)
def a_server_with_the_store_of_another_name_says_so(context):
    with healthy_cluster(context.binary) as cluster:
        member = cluster["n3"]
        member.stop()
        member.name = "renamed"
        member.start()
        member.until_logged('the store belongs to server "n3"')


@test(only_ours=True)
def a_server_joins_after_more_names_than_a_cluster_has_seats(context):
    with healthy_cluster(context.binary) as cluster:
        passing = cluster.add("passing")
        for at in range(64):
            passing.name = f"passing{at}"
            passing.start()
            until(lambda: any(f"new server name={passing.name}\n" in member.log_text() for member in cluster))
            wipe(passing)
            administer(cluster["n1"], "SERVER.REMOVE", {"peer": passing.name})
        cluster.add("n4").start()
        cluster.until_healthy()


@test(only_ours=True)
def a_removed_server_does_not_serve_the_stream_that_began_anew_without_it(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        gone = cluster["n3"]
        create_filled(wire, "S", 1, ["!on:n1", "!on:n2"], allow_direct=True)
        configure(wire, "UPDATE", "S", 1, allow_direct=True)
        gone.kill()
        ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("error", {}).get("err_code") == 10118)
        administer(cluster["n1"], "SERVER.REMOVE", {"peer": "n3"})
        until_on(wire, "S", 1)
        gone.start().until_logged("this server was removed")
        until(lambda: gone.health()[0] == 200, "it has joined with an empty store")
        with gone.wire() as near:
            assert ask(near, "STREAM.INFO.S")["state"]["messages"] == 0
            assert not near.request("$JS.API.DIRECT.GET.S.S").data
            assert store(near, "S", "new")["seq"] == 1


@test(only_ours=True)
def a_server_that_starts_stores_nothing_in_a_stream_that_was_deleted_meanwhile(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        late, others = cluster["n3"], [cluster["n1"], cluster["n2"]]
        create_filled(wire, "S", 1, ["on:n3"])
        late.kill()
        ask(wire, "STREAM.DELETE.S", wanted=lambda answer: answer.get("error", {}).get("code", 404) == 404)
        configure(wire, "CREATE", "S", 1, ["on:n1"])
        for member in others:
            member.signal(signal.SIGSTOP)
        with late.start().wire() as near:
            answer = near.request("S", "early")
            for member in others:
                member.signal(signal.SIGCONT)
            assert not answer.data or "without a meta leader" in late.log_text(), answer
            assert store(near, "S", "new")["seq"] == 1


@test(only_ours=True)
def a_server_that_starts_alone_serves_its_unreplicated_streams(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n3"].wire() as wire:
            create_filled(wire, "S", 1, ["on:n3"])
        for member in cluster:
            member.stop()
        with cluster["n3"].start().wire() as wire:
            assert store(wire, "S", "alone")["seq"] == 11
