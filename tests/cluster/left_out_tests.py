"""A cluster's backups leave out the buckets whose backups are off."""

import contextlib
import os
import tempfile

from lib.blackbox.repositories import now
from lib.cluster.replicas import until_on, wipe
from lib.cluster.repositories import as_admin, tool
from lib.cluster.rig import ask, healthy_cluster
from lib.left_out import NOTE, bytes_in, create, put, run, setting_of, transact, values_of
from lib.server import until
from run import test

CACHES = {
    "three": {"num_replicas": 3},
    "one": {},
    "scaled": {},
    "memory": {"num_replicas": 3, "storage": "memory"},
}


def turn_all(cluster, state, streams_left_out):
    n1 = cluster["n1"]
    for name in CACHES:
        run(
            n1.binary,
            "bucket",
            "set",
            name,
            "--backup",
            state,
            "--server",
            f"nats://a:a@{n1.client_url}",
        )
    for member in cluster:
        until(
            lambda member=member: (
                member.get("/jsz")["backup"].get("streams_left_out", 0) == streams_left_out
            )
        )


def restore_all(cluster, *words):
    for member in cluster:
        wipe(member)
    warnings = [
        line for member in cluster for line in tool(member, "restore", *words).get("warnings", [])
    ]
    for member in cluster:
        member.start()
    cluster.until_healthy()
    return warnings


def check_healthy(cluster, wire):
    for name in CACHES:
        until_on(wire, f"KV_{name}", 1 if name == "one" else 3)
    count = sum(len(values_of(wire, name)) for name in ("kept", "three", "scaled", "memory"))
    until(
        lambda: (
            sum(member.get("/jsz")["messages"] for member in cluster)
            == 3 * count + len(values_of(wire, "one"))
        )
    )
    for member in cluster:
        assert "begins empty" not in member.log_text(), member.log_text()


@contextlib.contextmanager
def filled_caches(context):
    """Yields a cluster that has made its backups, their folder, and the last revision of each cache."""
    with (
        tempfile.TemporaryDirectory() as folder,
        healthy_cluster(
            context.binary, conf=f'backup {{ to: "{folder}", every: off }}\n', room="key: secret, "
        ) as cluster,
    ):
        n1 = cluster["n1"]
        with n1.wire() as wire:
            create(wire, "kept", num_replicas=3)
            for name, config in CACHES.items():
                create(wire, name, **config)
            ask(
                wire,
                "STREAM.UPDATE.KV_scaled",
                ask(wire, "STREAM.INFO.KV_scaled")["config"] | {"num_replicas": 3},
            )
            until_on(wire, "KV_scaled", 3)
            turn_all(cluster, "off", len(CACHES))
            revisions = {
                name: max(put(wire, name, i, os.urandom(100_000)) for i in range(5))
                for name in CACHES
            }
            transact(wire, "a", b"1", "kept", "three")
            put(wire, "kept", "b", b"2")
            check_healthy(cluster, wire)
        as_admin(n1, "backup", "--cluster")
        yield cluster, folder, revisions


@test(only_ours=True)
def a_restored_cluster_has_them_empty_and_all_others_whole(context):
    with filled_caches(context) as (cluster, folder, revisions):
        n1 = cluster["n1"]
        assert bytes_in(folder) < 400_000
        assert sum(NOTE in line for line in restore_all(cluster)) == 10

        with n1.wire() as wire:
            assert values_of(wire, "kept") == {"a": b"1", "b": b"2"}
            for name in CACHES:
                assert values_of(wire, name) == {}
                assert put(wire, name, "new", b"3") > revisions[name] + 1
                until(lambda name=name: setting_of(wire, name) == "false")
            check_healthy(cluster, wire)
            transact(wire, "c", b"4", "kept", "three")
            as_admin(n1, "backup", "--cluster")
            time_off = now()
            url = f"nats://a:a@{n1.client_url}"
            words = "--stream", "KV_scaled", "--as", "copy", "--to", url, "--work-dir", n1.dir
            assert tool(n1, "restore", *words)["messages"] == 0
            assert setting_of(wire, "copy") == "false"
            ask(wire, "STREAM.DELETE.KV_copy")
            turn_all(cluster, "on", 0)
            wanted = {name: values_of(wire, name) for name in ("kept", *CACHES)}
        as_admin(n1, "backup", "--cluster")

        assert not any(NOTE in line for line in restore_all(cluster))
        with n1.wire() as wire:
            assert {name: values_of(wire, name) for name in wanted} == wanted
        restore_all(cluster, "--at", time_off)
        with n1.wire() as wire:
            assert {name: values_of(wire, name) for name in wanted} == {
                name: {} for name in CACHES
            } | {"kept": wanted["kept"]}
            for name in CACHES:
                assert put(wire, name, "newer", b"5") > revisions[name] + 1
            check_healthy(cluster, wire)
        for member in cluster:
            member.stop()
            tool(member, "check-store")


@test(only_ours=True)
def one_restored_server_gets_such_buckets_from_the_others(context):
    with filled_caches(context) as (cluster, _, _):
        n1 = cluster["n1"]
        with n1.wire() as wire:
            wanted = {name: values_of(wire, name) for name in ("kept", *CACHES)}
            (home,) = until_on(wire, "KV_one", 1)
        wipe(cluster[home])
        tool(cluster[home], "restore")
        cluster[home].start()
        cluster.until_healthy()
        with n1.wire() as wire:
            assert {name: values_of(wire, name) for name in wanted} == wanted | {"one": {}}
            check_healthy(cluster, wire)
