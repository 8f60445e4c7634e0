"""JetStream in a super-cluster: where streams go, mirrors that answer locally, and lost regions."""

import re
import tempfile
import types
from pathlib import Path

from lib.cluster.failover import metric, until_copied
from lib.cluster.messages import MQTT, connected
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, configure, create_filled, error_of, lead_catalog_from, messages_of, until_on, wipe
from lib.cluster.rig import Cluster, ask, hold_port, store
from lib.cluster.runbook import Runbook, commands_by_section, on_call
from lib.cluster.takeover import genuine, swap
from lib.paths import ROOT
from lib.server import until
from run import test

PAGES = ROOT / "docs/operations/regions.md", ROOT / "docs/reference/regions.md"
EAST, WEST = "east-1 east-2 east-3", "west-1 west-2 west-3"


def create_mirror(wire, name, origin, count, replicas=1, **source):
    configure(wire, "CREATE", name, replicas, mirror={"name": origin, **source}, mirror_direct=True, allow_direct=True)
    ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: info.get("state", {}).get("messages") == count)


def answered_by(wire, name, headers=None):
    """The stream that answers a direct get of name's last message; None: none does."""
    answer = wire.request(f"$JS.API.DIRECT.GET.{name}.{name}", "", headers, timeout=2)
    return re.search(r"Nats-Stream: (\S+)", answer.headers)[1] if answer and answer.data else None


@test()
def streams_are_placed_and_moved_by_cluster(context):
    regions = SuperCluster(context, {"east": 3, "west": 3}, jetstream=True)
    for server in regions:
        server.more += f'server_tags: ["in:{server.region}"]\n'
    with regions, regions["east"][0].wire() as east, regions["west"][0].wire() as west:
        regions.until_healthy()

        def meta_leader_is_in_the_east():
            if not regions["west"][1].get("/jsz")["meta_cluster"].get("leader", "").startswith("west"):
                return regions["west"][1].get("/jsz")["meta_cluster"].get("leader")
            administer(regions["west"][0], "META.LEADER.STEPDOWN", {"placement": {"cluster": "east"}})

        until(meta_leader_is_in_the_east, "a meta leader in the east")
        meta = regions["west"][1].get("/jsz")["meta_cluster"]
        assert (meta["name"], meta["cluster_size"]) == ("west", 6), meta

        messages = create_filled(west, "S", 1, allow_direct=True)
        assert ask(east, "STREAM.INFO.S")["cluster"]["name"] == "west"
        assert configure(west, "CREATE", "NAMED", 1, placement={"cluster": "east"})["cluster"]["name"] == "east"
        assert configure(west, "CREATE", "TAGGED", 1, ["in:east"])["cluster"]["name"] == "east"
        for placement in ({"cluster": "south"}, {"cluster": "west", "tags": ["in:east"]}):
            assert error_of(east, "STREAM.CREATE.X", {"name": "X", "placement": placement}) == 10005
        assert error_of(east, "STREAM.CREATE.X", {"name": "X", "num_replicas": 5}) == 10005

        configure(east, "UPDATE", "S", 3, allow_direct=True)
        until_on(east, "S", WEST)
        assert error_of(east, "STREAM.LEADER.STEPDOWN.S", {"placement": {"cluster": "east"}}) == 10005
        consumer = {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}}
        assert ask(east, "CONSUMER.CREATE.S.C", consumer)["cluster"]["name"] == "west"

        create_mirror(east, "M", "S", len(messages))
        until(lambda: answered_by(east, "S") == "M", "the mirror's answer")
        assert {answered_by(east, "S") for _ in range(10)} == {"M"}
        assert {answered_by(west, "S") for _ in range(10)} == {"S"}
        for wire, wanted in ((east, [("M", "east"), ("S", "west")]), (west, [("S", "west"), ("M", "east")])):
            assert [(one["name"], one["cluster"]) for one in ask(wire, "STREAM.INFO.S")["alternates"]] == wanted

        configure(west, "UPDATE", "S", 3, allow_direct=True, placement={"cluster": "east"})
        until_on(west, "S", EAST)
        assert ask(west, "STREAM.INFO.S")["cluster"]["name"] == "east"
        ask(west, "CONSUMER.INFO.S.C", wanted=lambda info: info.get("cluster", {}).get("name") == "east")
        assert messages_of(west, "S") == messages


@test(only_ours=True)
def cut_off_cluster_serves_its_streams_and_mirrors(context):
    with SuperCluster(context, {"east": 2, "west": 1}, jetstream=True, rtt_s=0) as regions:
        e1, w1 = regions["east"][0], regions["west"][0]
        with e1.wire() as east, w1.wire() as west:
            regions.until_healthy()
            create_filled(east, "S", 2, allow_direct=True)
            messages = create_filled(west, "OWN", 1)
            create_mirror(west, "PART", "S", 1, opt_start_seq=10)
            assert {answered_by(west, "S") for _ in range(5)} == {"S"}
            create_mirror(west, "M", "S", 10)
            assert {answered_by(west, "S") for _ in range(10)} == {"M"}
            assert answered_by(west, "S", {"HW-Linearizable": "1"}) == "S"
            ask(west, "STREAM.DELETE.PART")
            assert metric(w1, "holdwater_gateway_connected_servers", 'peer_cluster="east"') == [2]
            assert sum(metric(w1, "holdwater_gateway_received_bytes_total", 'peer_cluster="east"')) > 0

            regions.cut("west")
            assert answered_by(west, "S") == "M"
            until(lambda: metric(e1, "holdwater_region_servers_online", 'peer_cluster="west"') == [0], "the loss of the west")
            error = ask(east, "STREAM.DELETE.OWN", wanted=lambda answer: "error" in answer)["error"]
            assert error["err_code"] == 10118 and 'cluster "west" cannot be reached' in error["description"], error
            listed = {info["config"]["name"]: info["cluster"]["name"] for info in ask(east, "STREAM.LIST")["streams"]}
            assert listed == {"M": "west", "OWN": "west", "S": "east"}, listed
            diagnosis = e1.get("/clusterz")["cluster"]
            assert [(one["name"], one["online"]) for one in diagnosis["clusters"]] == [("east", 2), ("west", 0)]
            assert {stream["cluster"] for stream in diagnosis["streams"]} == {"west"}
            assert e1.health()[0] == 200

            until(lambda: w1.health()[0] == 503, "the west without a meta leader")
            assert w1.health("?js-server-only=true")[0] == 200
            store(west, "OWN", "cut off")
            for name in ("OWN", "M"):
                ask(west, f"CONSUMER.CREATE.{name}.C", {"stream_name": name, "config": {"durable_name": "C"}})
            assert answered_by(west, "S") == "M"
            assert error_of(west, "STREAM.CREATE.NEW", {"name": "NEW"}) == 10008

            regions.heal()
            store(east, "S", "later")
            ask(west, "STREAM.INFO.M", wanted=lambda info: info.get("state", {}).get("messages") == 11)
            assert messages_of(east, "OWN") == [*messages, "cut off"]

            ask(east, "STREAM.DELETE.S")
            for wire in (east, west):
                until(lambda wire=wire: wire.request("$JS.API.DIRECT.GET.S.S").headers.startswith("NATS/1.0 503"), "no responders")


@test(only_ours=True)
def member_without_jetstream_and_mqtt_place_streams_in_their_cluster(context):
    regions = SuperCluster(context, {"east": 1, "west": 2}, jetstream=True)
    regions.server("west-2").store = str
    regions.server("west-1").more += MQTT
    with regions, regions.server("west-2").wire() as wire:
        lead_catalog_from(regions.server("east-1"))
        until(lambda: regions.server("east-1").get("/clusterz")["cluster"]["status"] == "ok", "all servers online")
        assert configure(wire, "CREATE", "S", 1)["cluster"]["name"] == "west"
        connected(regions.server("west-1"), "device")
        assert until_on(wire, "$MQTT_sess", 1) == ["west-1"]


@test(only_ours=True)
def streams_of_a_swapped_super_cluster_stay_in_their_clusters(context):
    before = types.SimpleNamespace(binary=genuine(context), is_ours=False)
    with SuperCluster(before, {"east": 2, "west": 2}, jetstream=True) as regions:
        for region in ("east", "west"):
            with regions[region][0].wire() as wire:
                messages = create_filled(wire, region, 2, placement={"cluster": region})
                configure(wire, "UPDATE", region, 2)
                configure(wire, "CREATE", f"memory-{region}", 2, storage="memory", placement={"cluster": region})
                configure(wire, "UPDATE", f"memory-{region}", 2, storage="memory")
        swap(regions, context.binary)
        for server in regions:
            server.start()
        regions.until_healthy()
        with regions["east"][0].wire() as wire:
            for region in ("east", "west"):
                until_on(wire, region, f"{region}-1 {region}-2")
                until_on(wire, f"memory-{region}", f"{region}-1 {region}-2")
                assert messages_of(wire, region) == messages


@test(only_ours=True)
def each_block_of_the_page_on_regions_has_a_test(_):
    tests = Path(__file__).read_text()
    for section, blocks in commands_by_section(PAGES).items():
        for at in range(len(blocks)):
            assert (f'("{section}", {at})' if at else f'("{section}")') in tests, (section, at)


@test(only_ours=True)
def the_page_on_regions_adds_one_to_the_files(context):
    with on_call(context, PAGES) as (_, runbook):
        said = runbook.shell(re.sub(r"w(\d)\.example", r"127.0.1.\1", runbook.block("Add a region")))
        assert "--read-replicas east,west" in said and Path(runbook.folder, "cluster/operator/nats-app-west.json").exists(), said


@test(only_ours=True)
def runbook_for_a_lost_region(context):
    with on_call(context, PAGES, west=("w1", "w2", "w3")) as (regions, runbook), regions["w1"].wire() as wire:
        east = list(regions)[:3]

        def in_west(script):
            return runbook.shell(f"NATS_CONTEXT=$PWD/cluster/operator/nats-app-west.json; {script}")

        runbook.run("Where streams go")
        for value in ("off", "on"):
            in_west(f"nats kv put flags dark {value}")
        runbook.shell("nats object add files")
        in_west("echo one > old; echo two > new; nats object put files old --force")
        runbook.shell("nats stream add ORDERS --subjects orders --defaults --metadata holdwater.read_replicas=none")
        runbook.run("Read replicas")
        runbook.run("Read replicas", 1)
        until_on(wire, "KV_sessions", "w1 w2 w3")
        for name in ("KV_flags", "OBJ_files", "ORDERS"):
            until_copied(wire, name, "west")

        for server in east:
            wipe(server)
        said = runbook.shell("exec <<<yes\n" + runbook.block("A region is lost"))
        assert "Cluster east cannot be reached." in said and "APP > KV_flags: continues from w" in said, said
        assert in_west("nats kv get flags dark --raw").strip() == "on"
        in_west("nats kv update flags dark auto 2; nats object put files new --force")
        assert in_west("nats object ls files --names").split() in (["old", "new"], ["new", "old"])

        for server in east:
            server.start()
        regions.until_healthy()
        runbook.run("Move or close a region")
        until_on(wire, "KV_flags", "n1 n2 n3")
        assert runbook.shell("nats kv get flags dark --raw").strip() == "auto"


@test(only_ours=True)
def runbook_for_a_region_that_never_returns(context):
    with on_call(context, PAGES, west=("w1", "w2", "w3")) as (regions, runbook):
        for server in list(regions)[:3]:
            wipe(server)
        until(lambda: "Run `holdwater failover`" in runbook.shell("holdwater rescue --dry-run", codes=(0, 2)), "the refusal")
        runbook.shell("exec <<<yes\n" + runbook.block("A region is lost"))
        assert "w2 is a member" in runbook.shell("holdwater give-up --lost-server w2 --force", codes=(2,))
        assert "Done: n1 is given up" in runbook.confirm("The region never returns")
        assert "no lost server" in runbook.shell("holdwater give-up --lost-server n1 --force", codes=(2,))


@test(only_ours=True)
def runbook_for_a_lost_hub(context):
    sides = Cluster(context.binary, 0, jetstream=True)
    hub, leaf = (sides.add(name, routes=[]) for name in ("hub", "leaf"))
    hub.held.append(hold_port())
    address = f"127.0.0.1:{hub.held[-1].getsockname()[1]}"
    hub.text = lambda: f'jetstream {{ domain: hub, store_dir: "{hub.dir}/store" }}\nleafnodes {{ listen: "{address}" }}'
    remote = f'leafnodes {{ remotes: [{{ url: "nats-leaf://{address}" }}] }}'
    leaf.text = lambda: f'jetstream {{ domain: leaf, store_dir: "{leaf.dir}/store" }}\n{remote}'
    with sides, tempfile.TemporaryDirectory(prefix="hw-runbook-") as folder, leaf.wire() as wire:
        until(lambda: leaf.get("/leafz")["leafnodes"], "the link")
        runbook = Runbook(sides, folder, PAGES)
        runbook.shell("nats context add leaf --server leaf.example:4222 --select; nats -s hub.example:4222 kv add flags")
        runbook.run("Leafnode mirrors")
        runbook.shell("nats kv put flags dark on")
        ask(wire, "STREAM.INFO.KV_flags", wanted=lambda info: info["state"]["messages"] == 1)
        hub.kill()
        assert runbook.shell("nats kv ls flags").strip() == "dark"
        runbook.run("The hub is lost")
        runbook.shell("nats kv update flags dark off 1")
        assert runbook.shell("nats kv get flags dark --raw").strip() == "off"
