"""What someone on call is told by the log, /healthz, /clusterz and the metrics."""

import re
import shlex
import signal
from pathlib import Path

from lib.cluster.monitoring import gauges, make_stream, metrics, view
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import as_operator, lead_catalog_from, lead_from, wipe
from lib.cluster.rig import ACCOUNTS, SYSTEM, ask, healthy_cluster, store
from lib.server import until
from run import test

ON_N3 = {"num_replicas": 1, "placement": {"tags": ["on:n3"]}}


def until_streams(member, wanted):
    """wanted: (name, state, cause) of all streams that are not healthy, in their order."""

    def seen():
        return [(each["name"], each["state"], each["cause"]) for each in view(member)["streams"]]

    until(lambda: seen() == wanted, seen)


def until_warned(member, code, *texts, query="?details=true"):
    def is_warned():
        status, page = member.health(query)
        return status == code and all(text in page.get("warning", "") for text in texts)

    until(is_warned, lambda: member.health(query))
    for text in texts:
        member.until_logged(text)


def until_ok(cluster):
    for member in cluster.running():
        until(lambda m=member: m.health("?details=true") == (200, {"status": "ok"}), lambda m=member: view(m))


@test(only_ours=True)
def each_server_tells_who_is_offline_and_which_streams_suffer(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, n2, n3 = cluster
        make_stream(wire), make_stream(wire, "T"), make_stream(wire, "Z", **ON_N3)
        store(wire, "z", "1")
        until(lambda: view(n1)["servers"][2].get("storage"))
        far, varz = view(n1)["servers"][2], n3.get("/varz")
        assert (far["release"], far["build"], far["replicas"]) == (varz["hw_release"], varz["hw_build"], 3), far
        assert far["monitor_url"].endswith(f":{varz['http_port']}/"), far
        assert f'release="{varz["hw_release"]}",build="{varz["hw_build"]}"}} 1' in metrics(n3)
        until_ok(cluster)

        n3.kill()
        gone = "n3 is offline"
        for member in (n1, n2):
            until_streams(member, [("Z", "offline", gone), *((name, "under_replicated", gone) for name in "ST")])
            counts = "Servers: 2 of 3 online. Streams: 1 offline, 0 without quorum, 2 under-replicated"
            until_warned(member, 200, counts, f"'A > Z' is offline: {gone}", "No other server can take its replicas")
            assert gauges(member)["streams_offline"] == gauges(member)["servers_offline"] == 1
        assert 'account="A",stream_name="Z",state="offline"} 1' in metrics(n1)
        assert [each["name"] for each in view(n1, "?limit=1")["streams"]] == ["Z"]
        assert [each["name"] for each in view(n1, "?acc=A&stream=T")["streams"]] == ["T"]
        assert view(n1, "?acc=SYS")["streams"] == []

        n2.signal(signal.SIGSTOP)  # its connections stay open
        try:
            both = "n2 and n3 are offline"
            stalled = f"streams 'A > S', 'A > T' have NO quorum, stalled: {both}"
            until_warned(n1, 503, f"no majority: {both}", stalled, query="")
            assert gauges(n1)["streams_without_quorum"] == 2
        finally:
            n2.signal(signal.SIGCONT)
        logged = len(n1.log_text())
        n3.start()
        until_ok(cluster)
        until(lambda: "is healthy again: 3 of 3 servers" in n1.log_text()[logged:])


@test(only_ours=True)
def a_stream_that_waits_for_its_store_is_named_with_a_command_that_works(context):
    name = "it's$(x)"
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make_stream(wire, name, subjects=["one"], **ON_N3)
        wipe(cluster["n3"])
        cluster["n3"].start()
        line = f"'A > {name}' is offline: n3 came back with an empty or different store. Start n3 with its old store."
        for member in cluster:
            until_warned(member, 200, line, "Servers: 3 of 3 online", "PEER.REMOVE")
            assert gauges(member)["streams_offline"] == 1
        times = cluster["n3"].log_text().count(line)
        until(lambda: cluster["n3"].log_text().count(line) > times, "the line again")
        _, *words = shlex.split(re.search("`(holdwater give-up .*?)`", cluster["n1"].log_text())[1])
        as_operator(cluster["n1"], *words, "--force", user="a")
        store(wire, "one", "1")
        until_ok(cluster)


@test(only_ours=True)
def the_last_server_with_a_store_names_the_rescue(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, n2, n3 = cluster
        make_stream(wire)
        wipe(n2), wipe(n3)
        n2.start(), n3.start()
        cause = "no majority: n2 and n3 came back with empty or different stores"
        until_warned(n1, 503, cause, "`holdwater rescue`", query="")
        assert view(n2)["status"] == "outage"
        until(lambda: any("`holdwater rescue" in each["next"] for each in n2.get("/clusterz")["findings"]))


@test(only_ours=True)
def streams_are_degraded_also_while_all_servers_are_online(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, _, n3 = cluster
        make_stream(wire), make_stream(wire, "Z", **ON_N3)
        n3.stop()
        n3.more = n3.more.replace(ACCOUNTS, ACCOUNTS.replace("A {", "B {"))
        n3.start()
        cause = "n3 has no JetStream for the account"
        until_streams(n1, [("Z", "offline", cause), ("S", "under_replicated", cause)])

        n3.kill()
        until(lambda: view(n1)["servers"][2]["state"] == "offline")
        ask(wire, "STREAM.DELETE.Z")
        with n1.wire(**SYSTEM) as system:
            ask(system, "SERVER.REMOVE", {"peer": "n3"})
        until_streams(n1, [("S", "under_replicated", "only 2 of 3 replicas have a server")])
        assert [server["state"] for server in view(n1)["servers"]] == ["online", "online"]


@test(only_ours=True)
def the_alert_rules_ask_for_metrics_and_labels_that_exist(context):
    rules = (Path(__file__).parents[2] / "packaging/prometheus/alerts.yml").read_text()
    rules = re.sub(r"#.*", "", rules)
    of_job = {"job", "instance", "holdwater_cluster"}  # which Prometheus adds
    names = set(re.findall(r"\b(?:holdwater|nats)_\w+", rules)) - of_job
    labels = set(re.findall(r"\$labels\.(\w+)", rules)) - of_job
    values = {f'{label}="{value}"' for label, choice in re.findall(r'(kind|severity)(?:=|!=|=~|!~)"(.*?)"', rules) for value in choice.split("|")}
    assert names and labels and values
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions:
        for query in "", "?prefix=nats":
            page = metrics(regions["east"][0], query)
            series = {name: "".join(re.findall(rf"^{name}{{.*", page, re.M)) for name in names}
            assert all(series.values()), [name for name in names if not series[name]]
            assert labels <= set(re.findall(r'(\w+)="', "".join(series.values())))
            assert not [value for value in values if value not in series["holdwater_findings"]]


@test(only_ours=True)
def lame_duck_mode_is_not_taken_for_a_bad_disk(context):
    with healthy_cluster(context.binary, conf='lame_duck_grace_period: "10m"\nlame_duck_duration: "20m"\n') as cluster:
        wire, leaving = cluster["n1"].wire(), cluster["n3"]
        ask(wire, "STREAM.CREATE.S", {"name": "S", "num_replicas": 3})
        lead_from(wire, "S", "n3")
        with leaving.wire():  # a client keeps it up
            leaving.signal(signal.SIGUSR2)
            ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("cluster", {}).get("leader") in ("n1", "n2"))
            states = {server["name"]: server["state"] for server in view(cluster["n1"])["servers"]}
            assert states["n3"] != "disk", states
            leaving.kill()


@test(only_ours=True)
def the_removal_of_a_lost_store_works_as_soon_as_it_is_offered(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        lead_catalog_from(cluster["n1"])
        ask(wire, "STREAM.CREATE.S", {"name": "S", **ON_N3})
        store(wire, "S", "lost")
        wipe(cluster["n3"])
        cluster["n3"].start()
        until(lambda: "PEER.REMOVE.S" in str(view(cluster["n1"])), "the remedy")
        ask(wire, "STREAM.PEER.REMOVE.S", {"peer": "n3"})
        assert store(wire, "S", "new")["seq"] == 1
