"""Stored S3 keys through outages, snapshots, rescues and restores. tests/s3 has what they permit."""

import shutil
import subprocess
from pathlib import Path

from lib.cluster.key_logins import with_s3
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import wipe
from lib.cluster.replicated import SHORT_LOG, create, outrun_logs
from lib.cluster.rig import ACCOUNTS, SYSTEM, Cluster, ask
from lib.cluster.stored_keys import add_s3_port, assert_keys, key, run_key, try_key, until_level, verdict
from lib.server import until
from run import test


def create_keys(member, *names):
    until_level(member, 11)
    return [key(member, f"create {name} --bucket photos:rw --kv flags:r") for name in names]


def take_out_of_cluster(member):
    """From its next start on, until `del member.text`."""
    member.text = lambda: f"server_name: {member.name}\n{member.store()}{member.more}"


@test(only_ours=True)
def a_region_that_is_cut_off_stops_accepting_a_key_before_revoke_returns(context):
    regions = SuperCluster(context, {"east": 2, "west": 1}, jetstream=True, rtt_s=0.002)
    for server in regions:
        add_s3_port(server)
    with regions:
        east, west = regions.server("east-1"), regions.server("west-1")
        with east.wire(**SYSTEM) as wire:
            if not east.get("/jsz")["meta_cluster"].get("leader", "").startswith("east"):
                ask(wire, "META.LEADER.STEPDOWN", {"placement": {"cluster": "east"}})
        kept, gone = create_keys(west, "kept", "gone")
        assert_keys(regions, [kept, gone], [])
        regions.cut("west")
        assert "Server west-1 has not confirmed" in run_key(east, "revoke gone").stdout
        assert try_key(west, gone) == "ServiceUnavailable"
        (later,) = create_keys(east, "later")
        assert try_key(west, later) == "ServiceUnavailable"
        regions.heal()
        assert_keys(regions, [kept, later], [gone])


@test(only_ours=True)
def stored_keys_survive_a_snapshot_a_rebuilt_server_and_a_rescue(context):
    with with_s3(context, SHORT_LOG) as cluster:
        n1, n2, n3 = cluster
        cluster.until_healthy()
        create(cluster, "PAD")
        kept, gone = create_keys(n2, "kept", "gone")
        assert_keys([n3], [gone], [])
        n3.stop()
        assert "n3" in key(n1, "revoke gone")["unconfirmed"]
        (later,) = create_keys(n1, "later")
        outrun_logs(cluster)
        assert_keys([n3.start()], [kept, later], [gone])
        cluster.until_healthy()
        wipe(n2)
        assert_keys([n2.start()], [kept, later], [gone])
        cluster.until_healthy()
        n1.kill()
        n2.kill()
        with n3.wire(**SYSTEM) as wire:
            ask(wire, "META.RESCUE", {"quorum_needed": 1})
        assert_keys([n3], [kept, later], [gone])


@test(only_ours=True)
def stored_keys_go_from_one_server_to_three_into_backups_and_back_to_one(context):
    cluster = with_s3(context, 'key: "the key of the store"')
    n1, n2, n3 = cluster
    key_file = Path(n1.dir, "key")

    def tool(*words):
        done = subprocess.run([context.binary, *words], capture_output=True, text=True)
        assert done.returncode == 0, done
        return done.stdout

    def restore(member, *flags):
        shutil.rmtree(f"{member.dir}/store")
        said = tool("restore", f"{member.dir}/backup", f"{member.dir}/store", "--key-file", key_file, *flags)
        assert '"kept"' in said and '"gone"' not in said, said

    try:
        key_file.write_text("the key of the store")
        take_out_of_cluster(n3)
        kept, gone = create_keys(n3.start(), "kept", "gone")
        for end in (n3.kill, n3.stop):
            end()
            assert_keys([n3.start()], [kept, gone], [])
        n3.stop()
        del n3.text
        for member in cluster:
            member.start()
        cluster.until_healthy()
        key(n1, "revoke gone")
        (later,) = create_keys(n2, "later")
        assert_keys(cluster, [kept, later], [gone])
        for member in cluster:
            tool("backup", f"{member.dir}/store", f"{member.dir}/backup")
        for member in cluster:
            member.kill()
        for file in filter(Path.is_file, Path(n3.dir).rglob("*")):
            assert kept["secret_key"].encode() not in file.read_bytes(), file
        for member in cluster:
            restore(member)
        assert_keys([member.start() for member in cluster], [kept, later], [gone])
        for member in cluster:
            member.kill()
        restore(n2, "--standalone")
        take_out_of_cluster(n2)
        assert_keys([n2.start()], [kept, later], [gone])
    finally:
        cluster.close()


@test(only_ours=True)
def stored_keys_follow_a_transfer_to_another_account(context):
    cluster = Cluster(context.binary, 1, jetstream=True, conf="accounts { $SYS { users: [{user: sys, password: sys}] } }")
    server = cluster["n1"]
    take_out_of_cluster(server)
    add_s3_port(server)
    with cluster:
        (web,) = create_keys(server, "web")
        server.stop()
        server.more = server.more.replace(cluster.conf, ACCOUNTS)
        assert (web["account"], verdict(server.start(), web)) == ("$G", "AccessDenied")
        with server.wire(**SYSTEM) as wire:
            ask(wire, "ACCOUNT.TRANSFER", {"from": "$G", "to": "A"})
        assert_keys([server], [web], [])
        server.kill()
        assert_keys([server.start()], [web], [])


@test(only_ours=True)
def stored_keys_are_refused_below_level_10(context):
    cluster = with_s3(context)
    n1, _, n3 = cluster
    n3.store = lambda: f'jetstream {{ store_dir: "{n3.dir}/store", max_file: 1GB, max_cluster_level: 9 }}\n'
    with cluster:
        cluster.until_healthy()
        for member in (n1, n3):
            done = run_key(member, "create web --bucket photos:rw")
            assert done.returncode == 2 and "level 10; upgrade, or remove max_cluster_level, on: n3" in done.stderr, done
        del n3.store
        n3.reload()
        assert_keys(cluster, create_keys(n1, "web"), [])


@test(only_ours=True)
def members_warn_when_their_configured_s3_keys_differ(context):
    with with_s3(context) as cluster:
        n1, _, n3 = cluster
        cluster.until_healthy()
        until_level(n1)

        def warnings():
            return " ".join(key(n1, "list")["warnings"])

        before = n3.more
        n3.reload(more=before.replace("s3 {", "s3 { keys: [{id: OLD, secret: word, user: a}],"))
        n1.until_logged("Servers n1 and n3 have different keys")
        until(lambda: "different keys" in warnings(), warnings)
        assert "n1 and n2" not in n1.log_text()
        n3.reload(more=before)
        until(lambda: "different keys" not in warnings(), warnings)


@test(only_ours=True)
def purging_an_account_revokes_its_keys(context):
    with with_s3(context) as cluster, cluster["n2"].wire(**SYSTEM) as system, cluster["n1"].wire() as wire:
        cluster.until_healthy()
        keys = create_keys(cluster["n1"], "one", "two")
        ask(wire, "STREAM.CREATE.S", {"name": "S"})
        ask(system, "ACCOUNT.PURGE.OTHER")
        assert_keys(cluster, keys, [])
        assert ask(system, "ACCOUNT.PURGE.A")["initiated"] and ask(wire, "STREAM.NAMES")["total"] == 0
        until(lambda: all(try_key(member, one) == "InvalidAccessKeyId" for member in cluster for one in keys))
