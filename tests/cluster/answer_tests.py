"""Answers that nats-server gives in another way in a cluster than alone."""

import json
import signal

from lib.cluster.replicas import configure, error_of
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
from run import test


def create_consumer(wire, stream, name, **config):
    body = {"stream_name": stream, "config": {"durable_name": name, **config}}
    return ask(wire, f"CONSUMER.CREATE.{stream}.{name}", body)


@test()
def account_info_counts_what_a_stream_reserves_once(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "F", 3, max_bytes=1000)
        configure(wire, "CREATE", "M", 2, max_bytes=500, storage="memory")
        configure(wire, "CREATE", "O", 1, max_bytes=30)
        info = ask(wire, "INFO")
        assert (info["reserved_storage"], info["reserved_memory"]) == (1030, 500), info


@test()
def the_list_shows_a_stream_that_is_offline(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        made = configure(wire, "CREATE", "ONE", 1, ["on:n3"], max_msgs=7)
        configure(wire, "CREATE", "TWO", 1, ["on:n1"])
        cluster["n3"].stop()
        page = ask(wire, "STREAM.LIST", wanted=lambda page: len(page.get("streams") or []) == 2 and "missing" in page)
        info = page["streams"][0]
        assert page["missing"] == ["ONE"] and info["config"]["max_msgs"] == 7, page
        assert info["created"] == made["created"] and info["state"]["messages"] == 0, info
        assert "leader" not in info["cluster"] and info["cluster"]["name"] == "C1", info
        peers = [(peer["name"], peer["offline"], peer["current"]) for peer in info["cluster"]["replicas"]]
        assert peers == [("n3", True, False)], info


@test()
def only_the_servers_that_a_consumer_names_are_asked_for_its_health(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        for replicas in (1, 2, 3):
            name = f"C{replicas}"
            shown = create_consumer(wire, "S", name, num_replicas=replicas)["cluster"]
            named = {shown["leader"]} | {peer["name"] for peer in shown.get("replicas", [])}
            wanted = {member.name: 200 if member.name in named else 404 for member in cluster}
            query = f"?account=A&stream=S&consumer={name}"
            until(lambda q=query, w=wanted: {m.name: m.health(q)[0] for m in cluster} == w, wanted)


@test(only_ours=True)  # the genuine servers need most of a minute for it
def requests_do_not_wait_for_a_majority_that_is_long_gone(context):
    def overtakes(wire, subject):
        """The answer, if it comes before that of a pull, which waits a second for a leader."""
        pull, asked = wire.new_inbox(), wire.new_inbox()
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", '{"no_wait":true}', pull)
        wire.pub("$JS.API." + subject, "", asked)
        first = wire.take(lambda op: getattr(op, "subject", None) in (pull, asked))
        wire.take(lambda op: getattr(op, "subject", None) in (pull, asked))
        return json.loads(first.data) if first.subject == asked else {}

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        create_consumer(wire, "S", "C")
        cluster["n2"].kill(), cluster["n3"].kill()
        until(lambda: overtakes(wire, "STREAM.NAMES").get("error", {}).get("err_code") == 10008, "a quick refusal")
        until(lambda: "leader" not in overtakes(wire, "STREAM.INFO.S").get("cluster", ["leader"]), "a quick info")


@test(only_ours=True)  # the same
def a_stream_without_a_quorum_is_shown_through_a_server_that_has_no_replica(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        configure(wire, "CREATE", "S", 2, ["!on:n3"])
        store(wire, "S", "one")
        until(lambda: cluster["n1"].get("/jsz")["messages"] == 1)
        cluster["n2"].kill()
        ask(wire, "STREAM.MSG.GET.S", {"seq": 1}, wanted=lambda got: got.get("error", {}).get("err_code") == 10008)
        info = ask(wire, "STREAM.INFO.S")
        assert "leader" not in info["cluster"] and info["state"]["messages"] == 1, info
        cluster["n3"].stop(), cluster["n3"].start()  # it has never heard n2 then
        with cluster["n3"].wire() as again:
            assert ask(again, "STREAM.INFO.S")["state"]["messages"] == 1


@test()
def a_repeated_conditional_publish_to_replicas_is_a_duplicate(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        for seq, header in enumerate(("Nats-Expected-Last-Sequence", "Nats-Expected-Last-Subject-Sequence")):
            assert store(wire, "S", header, {header: seq})["seq"] == seq + 1
            again = wire.request("S", header, {"Nats-Msg-Id": header, header: seq})
            assert json.loads(again.data) == {"stream": "S", "seq": seq + 1, "duplicate": True}, again
            other = wire.request("S", header, {"Nats-Msg-Id": "other", header: seq})
            assert json.loads(other.data)["error"]["err_code"] == 10071, other


@test(only_ours=True)  # nats-server may never answer a create that meets the start of that mode
def a_server_in_lame_duck_mode_gets_no_new_stream(context):
    conf = 'lame_duck_duration: "2h"\nlame_duck_grace_period: "1h"\n'
    with healthy_cluster(context.binary, conf=conf) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "ONE", 1, ["on:n1"])
        configure(wire, "CREATE", "TWO", 1, ["on:n2"])

        def spares_n3():
            made = configure(wire, "CREATE", "S", 1)
            ask(wire, "STREAM.DELETE.S")
            return made["cluster"]["leader"] != "n3"

        with cluster["n3"].wire() as stays:  # keeps it in lame duck mode
            stays.flush()
            cluster["n3"].signal(signal.SIGUSR2)
            until(spares_n3, "a stream on another server than the emptiest")
            assert {configure(wire, "CREATE", f"S{i}", 1)["cluster"]["leader"] for i in range(4)} <= {"n1", "n2"}
            cluster["n3"].kill()


@test()
def a_subscriber_of_the_api_sees_the_requests_of_clients_on_other_servers(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        for name, pattern in (("n2", "$JS.API.STREAM.>"), ("n3", "$JS.API.>")):
            with cluster[name].wire() as watcher:
                watcher.sub(pattern)

                def is_seen(watcher=watcher):
                    ask(wire, "STREAM.INFO.S")
                    return any(getattr(op, "subject", "") == "$JS.API.STREAM.INFO.S" for op in watcher.flush())

                until(is_seen, f"a request reaches {pattern}")


@test(only_ours=True)
def the_meta_leader_places_by_the_tags_that_it_has_just_reloaded(context):
    with healthy_cluster(context.binary) as cluster:
        leader = cluster[until(lambda: cluster["n1"].get("/jsz")["meta_cluster"].get("leader"), "a meta leader")]
        for tag in ("a", "b", "c"):
            leader.reload(more=f"{cluster.conf}\nserver_tags: [{tag}]\n")
            until(lambda tag=tag: leader.get("/varz")["tags"] == [tag], "the reload")
            with leader.wire() as wire:
                made = wire.api(f"STREAM.CREATE.{tag}", {"name": tag, "placement": {"tags": [tag]}})
                is_deposed = leader.get("/jsz")["meta_cluster"].get("leader") != leader.name
                assert "error" not in made or is_deposed, made


@test(only_ours=True)
def an_update_is_answered_although_the_leader_loses_its_quorum_over_it(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 2)
            shown = ask(wire, "STREAM.INFO.S", wanted=lambda a: a.get("cluster", {}).get("leader"))["cluster"]
        cluster[shown["replicas"][0]["name"]].kill()
        cluster.until_whole()
        with cluster[shown["leader"]].wire() as wire:
            answer = wire.api("STREAM.UPDATE.S", {"name": "S", "num_replicas": 2, "max_msgs": 5})
            assert answer and answer["error"]["err_code"] == 10008, answer


@test()
def a_replicated_memory_stream_refuses_a_delete_as_a_memory_stream(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, storage="memory")
        store(wire, "S", "one")
        ask(wire, "STREAM.MSG.DELETE.S", {"seq": 1})
        for seq in (1, 2):
            assert error_of(wire, "STREAM.MSG.DELETE.S", {"seq": seq}) == 10043


@test(only_ours=True)  # the genuine servers need long to find that they have no leader
def a_replica_without_a_leader_does_not_deny_a_consumer(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3)
            cluster["n3"].stop()
            create_consumer(wire, "S", "MISSED")
        cluster["n1"].stop(), cluster["n2"].stop()
        with cluster["n3"].start().wire() as wire:
            ask(wire, "STREAM.INFO.S")
            assert error_of(wire, "CONSUMER.INFO.S.MISSED") == 10008


@test()
def a_message_counts_against_its_account_once_for_each_replica(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for member in cluster:
            member.reload(more=member.more.replace("jetstream: enabled", "jetstream: {max_file: 10000}"))
        configure(wire, "CREATE", "S", 3)
        store(wire, "S", "one")
        assert b"10002" in wire.request("S", bytes(4000)).data
        assert b"error" not in wire.request("S", bytes(3000)).data
        if context.is_ours:  # before the followers have told of theirs
            assert b"10002" in wire.request("S", bytes(1000)).data
