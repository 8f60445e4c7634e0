"""One cluster has one JetStream, whatever the order of starts, the routes and the stores."""

import contextlib
import glob
import shutil
import subprocess
import tempfile

from deployment import Deployment, has_mount_namespaces
from lib.certs import Certs
from lib.cluster.commands import repair
from lib.cluster.replicas import administer, configure, create_filled, error_of, messages_of, until_meta, until_on, wipe
from lib.cluster.rig import ACCOUNTS, Cluster, healthy_cluster, store
from lib.cluster.takeover import until_unhealthy
from lib.server import until
from run import Skip, test


@contextlib.contextmanager
def unstarted(cluster):
    """For tests that start the servers in an order of their own."""
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        yield cluster


def servers(context, size=3):
    """n1 has no routes, and the others one to n1."""
    return unstarted(Cluster(context.binary, size, jetstream=True, conf=ACCOUNTS))


def fill_alone(member, stream="S"):
    """Leaves it stopped, with the store of a single server."""
    member.text = lambda: f"server_name: {member.name}\n{member.store()}{ACCOUNTS}"
    with member.start().wire() as wire:
        messages = create_filled(wire, stream, 1)
    member.stop()
    del member.text
    return messages


def assert_all_have(cluster, messages):
    cluster.until_healthy()
    for member in cluster.running():
        with member.wire() as wire:
            assert messages_of(wire, "S") == messages


def stores_set_aside(member, why):
    return glob.glob(f"{member.dir}/store/jetstream.{why}.*")


@test(only_ours=True)
def an_empty_seed_that_starts_first_waits_for_the_others(context):
    with Deployment(context.binary, route_form="seed server") as cluster:
        seed, *others = cluster
        with others[0].wire() as wire:
            messages = create_filled(wire, "S", 3)
        for member in cluster:
            member.stop()
        seed.lose_disk()
        with seed.start().wire() as wire:
            assert error_of(wire, "STREAM.CREATE.S", {"name": "S"}) == 10008
        until_unhealthy(seed, '1 of 2 servers are connected: "n1"')
        seed.until_logged("JetStream waits for other servers")
        for member in others:
            member.start()
        assert_all_have(cluster, messages)


@test(only_ours=True)
def a_seed_without_routes_is_replaced_with_an_empty_disk(context):
    with Cluster(context.binary, jetstream=True, conf=ACCOUNTS) as cluster:
        cluster.until_healthy()
        with cluster["n2"].wire() as wire:
            messages = create_filled(wire, "S", 3)
        wipe(cluster["n1"])
        with cluster["n1"].start().wire() as wire:
            assert error_of(wire, "STREAM.CREATE.S", {"name": "S"}) in (10008, 10058)
        assert_all_have(cluster, messages)


@test(only_ours=True)
def empty_servers_wait_for_all_of_their_routes(context):
    with servers(context) as cluster:
        old, *new = cluster
        messages = fill_alone(old)
        for member in cluster:
            member.routes = [other.route for other in cluster]
        for member in new:
            member.start()
        new[0].until_logged("2 of 3 servers are connected")
        with new[0].wire() as wire:
            assert error_of(wire, "STREAM.CREATE.S", {"name": "S"}) == 10008
        old.start()
        assert_all_have(cluster, messages)
        assert not any(stores_set_aside(member, "*") for member in cluster)


@test(only_ours=True)
def a_reload_without_the_dead_routes_ends_the_wait(context):
    with servers(context, 2) as cluster:
        n1, absent = cluster
        n1.routes = [n1.route, absent.route]
        until_unhealthy(n1.start(), 'out of the configuration of "n1"')
        n1.reload(routes=[])
        with n1.wire() as wire:
            create_filled(wire, "S", 1)
        assert n1.health()[0] == 200


@test(only_ours=True)
def a_used_store_serves_alone_with_a_route_to_itself(context):
    with servers(context, 1) as cluster:
        (n1,) = cluster
        n1.routes = [n1.route]
        fill_alone(n1)
        for _ in range(2):  # with its stream, and after that was deleted
            with n1.start().wire() as wire:
                configure(wire, "CREATE", "S", 1)
                assert n1.health()[0] == 200
                assert wire.api("STREAM.DELETE.S")["success"]
            n1.stop()


@test(only_ours=True)
def a_name_counts_as_its_addresses(context):
    if not has_mount_namespaces():
        raise Skip("no mount namespaces")
    with unstarted(Deployment(context.binary, route_form="headless name")) as cluster:
        n1, n2, n3 = cluster
        until_unhealthy(n1.start(), "1 of 2 servers")
        cluster.running = lambda: cluster.hosts  # the name has all addresses from now on
        n2.start()
        for member in (n1, n2):
            until_unhealthy(member, "2 of 3 servers")
        n3.start()
        cluster.until_healthy()


@test(only_ours=True)
def a_cluster_without_streams_yields_to_a_single_server_behind_a_load_balancer(context):
    with unstarted(Deployment(context.binary, route_form="load balancer")) as cluster:
        old, *new = cluster
        messages = fill_alone(old)
        for member in new:
            member.start()
        cluster.until_healthy()
        old.start()
        until(lambda: all(stores_set_aside(member, "empty") for member in new), "both give up their cluster")
        assert_all_have(cluster, messages)


@test(only_ours=True)
def a_cluster_without_streams_yields_to_the_last_member_of_the_former_one(context):
    with Deployment(context.binary, route_form="seed server") as cluster:
        *lost, last = cluster
        with last.wire() as wire:
            messages = create_filled(wire, "S", 3)
        until(lambda: last.get("/jsz")["messages"] == len(messages))
        last.stop()
        for member in lost:
            wipe(member)
        for member in lost:
            member.start()
        cluster.until_healthy()
        last.start()
        for member in lost:
            until_unhealthy(member, "`holdwater rescue`")
        assert "Done: " in repair(last, "rescue --force", None)
        assert_all_have(cluster, messages)


@test(only_ours=True)
def no_publish_reaches_two_single_servers_with_streams(context):
    with servers(context) as cluster:
        n1, n2, plain = cluster
        plain.store = str
        messages = fill_alone(n1)
        shutil.copytree(f"{n1.dir}/store", f"{n2.dir}/store")
        for member in cluster:
            member.start()
        until_unhealthy(n1, 'the store of "n2"')
        until_unhealthy(n2, 'the store of "n1"')
        until(lambda: plain.remotes() == 2 and len(plain.knows()) == 1, plain.knows)
        assert "n2" not in n1.knows() and n2.client_url not in n1.get("/varz")["connect_urls"]
        for member in cluster:
            with member.wire() as wire:
                store(wire, "S", member.name)
        assert sum(member.get("/jsz")["messages"] for member in (n1, n2)) == 2 * len(messages) + 3
        wipe(n2)
        n2.start()
        until(lambda: n1.health()[0] == n2.health()[0] == 200 and len(plain.knows()) == 2)


@test(only_ours=True)
def a_seed_with_streams_of_its_own_stays_apart_and_still_introduces_the_others(context):
    with Cluster(context.binary, jetstream=True, conf=ACCOUNTS) as cluster:
        cluster.until_healthy()
        seed, *others = cluster
        with seed.wire() as wire:
            create_filled(wire, "S", 3)
        for member in cluster:
            member.stop()
        wipe(seed)
        fill_alone(seed)
        for member in cluster:
            member.start()
        until_unhealthy(seed, "nats account backup")
        until(lambda: all(member.health()[0] == 200 for member in others))
        for member in (others[0], seed):
            with member.wire() as wire:
                assert store(wire, "S", member.name)["seq"] == 11
        with seed.wire() as wire:  # it can be backed up
            assert messages_of(wire, "S")[10:] == ["n1"]
        assert seed.knows() == set()


@test(only_ours=True)
def removed_servers_that_start_again_keep_their_stores_aside_and_join(context):
    with healthy_cluster(context.binary, 5) as cluster, cluster["n1"].wire() as wire:
        n1, _, _, online, offline = cluster
        messages = create_filled(wire, "S", 5)
        until(lambda: offline.get("/jsz")["messages"] == len(messages))
        offline.stop()
        for member in (offline, online):
            administer(n1, "SERVER.REMOVE", {"peer": member.name})
        online.until_logged("this server was removed")
        until_meta(n1, 3, 2)
        online.stop()
        assert not stores_set_aside(online, "removed")
        for member in (offline, online):
            member.start()
        until_on(wire, "S", 5)
        assert_all_have(cluster, messages)
        (kept,) = stores_set_aside(offline, "removed")
        subprocess.run([context.binary, "check-store", kept], check=True, capture_output=True)


@test(only_ours=True)
def the_meta_group_of_seven_servers_outlives_any_three(context):
    with Cluster(context.binary, 5, jetstream=True, conf=ACCOUNTS) as cluster:
        cluster.until_healthy()
        for name in ("n6", "n7"):
            last = cluster.add(name).start()
        cluster.until_healthy()
        for member in cluster:
            until_meta(member, 7, 4)
        until(lambda: last.get("/jsz")["meta_cluster"]["hw_voters"] == list(cluster.members))
        for name in ("n1", "n2", "n3"):
            cluster[name].kill()
        with last.wire() as wire:
            create_filled(wire, "S", 3)


@test(only_ours=True)
def a_server_without_tls_says_that_its_peer_speaks_it(context):
    with tempfile.TemporaryDirectory() as folder, Cluster(context.binary, 1) as cluster:
        cluster.add("n2", block=f"tls {{ {Certs(folder).make('server').block()} }}").start()
        cluster["n1"].until_logged("the peer speaks TLS; this cluster block has none")
