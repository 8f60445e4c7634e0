"""What the disk of one server loses comes back from the others."""

import datetime
import os
import re
import shutil
import subprocess

from lib import archive
from lib.cluster.connections import leader_of
from lib.cluster.disks import numbered, places_of
from lib.cluster.replicated import call, contents, create, fetch, lead, outrun_logs, publish, publish_many, store_of, three
from lib.server import until
from run import test


def rot(member, n):
    for path, at in places_of(member, n):
        with open(path, "r+b") as file:
            file.seek(at)
            file.write(b"rotten bytes")


def check_healed(cluster, member, wanted):
    """Also after a crash, and then the cluster needs it."""
    assert contents(member, "S") == wanted
    member.until_logged("replica is repaired group=meta")
    member.kill()
    told = member.log_text().count("replica is damaged, and")
    member.start()
    cluster["n1"].kill()
    assert contents(member, "S") == wanted
    with member.wire() as wire:
        assert publish(wire, "S.x")["seq"] == wanted[0]["last_seq"] + 1
    assert member.log_text().count("replica is damaged, and") == told


@test(only_ours=True)
def a_consumer_gets_every_message_though_each_disk_has_lost_some(context):
    with three(context) as cluster:
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            publish_many(wire, numbered(0, 3000))
        wanted = [contents(member, "S") for member in cluster][0]
        outrun_logs(cluster)
        for at, member in enumerate(cluster):
            member.stop()
            for n in (at, 10 + at, 50 + at):
                rot(member, n)
        for member in cluster:
            member.start()
        lead(cluster["n1"], "S")
        with cluster["n1"].wire() as wire:
            call(wire, "CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c"}})
            for _, data in numbered(0, 60):
                assert fetch(wire, "S", "c").data == data
        for member in cluster:
            assert contents(member, "S")[1] == wanted[1]
            assert "damaged messages repaired" in member.log_text()


@test(only_ours=True)
def a_backup_has_every_message_though_the_leaders_disk_has_lost_some(context):
    with three(context) as cluster:
        leader = cluster["n1"]
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        with leader.wire() as wire:
            publish_many(wire, numbered(0, 3000))
        wanted = contents(leader, "S")
        outrun_logs(cluster)
        leader.stop()
        for n in (0, 10, 500):
            rot(leader, n)
        leader.start()
        lead(leader, "S")
        with leader.wire() as wire:
            response, whole, status = archive.snapshot(wire, "S")
            assert b"500" not in (status or b""), status
            call(wire, "STREAM.DELETE.S")
            assert "error" not in archive.restore(wire, "S", whole, response["config"])
        assert contents(leader, "S")[1] == wanted[1]
        assert "damaged messages repaired" in leader.log_text()


@test(only_ours=True)
def what_the_scrubber_finds_is_repaired_unasked(context):
    system = 'accounts { "$SYS": { users: [{ user: admin, password: admin }] } }\n'
    with three(context, "segment_bytes: 256KB, clean: false", system) as cluster:  # or the damage may hit moved records
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            publish_many(wire, numbered(0, 3000))
        wanted = contents(cluster["n3"], "S")
        lead(cluster["n1"], "S")
        rot(cluster["n3"], 5)
        with cluster["n3"].wire(user="admin", **{"pass": "admin"}) as admin:
            admin.request("$SYS.REQ.SERVER.PING.SCRUB")
        cluster["n3"].until_logged("damaged messages repaired")
        assert contents(cluster["n3"], "S") == wanted


@test(only_ours=True)
def a_segment_is_recycled_after_its_repair(context):
    system = 'accounts { "$SYS": { users: [{ user: admin, password: admin }] } }\n'
    with three(context, "", system) as cluster:
        member = cluster["n3"]
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            publish_many(wire, numbered(0, 500))
        wanted = contents(member, "S")
        ((path, _),) = places_of(member, 5)
        rot(member, 5)
        with member.wire(user="admin", **{"pass": "admin"}) as admin:
            admin.request("$SYS.REQ.SERVER.PING.SCRUB")
        until(lambda: not path.exists(), member.log_text)
        member.kill()
        checked = subprocess.run([context.binary, "check-store", store_of(member)], capture_output=True, text=True)
        assert checked.returncode == 0, checked
        member.start()
        assert contents(member, "S") == wanted


def with_unread_index_file(cluster, member):
    with cluster["n1"].wire() as wire:
        publish_many(wire, [(f"S.{n}", b"") for n in range(9215)])  # whole pages: a start looks nothing up
    contents(member, "S")
    member.stop()
    member.start()
    cluster.until_healthy()
    (path,) = store_of(member).glob("idx/*.run")
    return path


@test(only_ours=True)
def a_leader_decides_rightly_while_its_index_file_rots(context):
    with three(context, "clean: false") as cluster:
        hit = cluster["n3"]
        create(cluster, "S")
        path = with_unread_index_file(cluster, hit)
        lead(hit, "S")
        with path.open("r+b") as file:
            file.seek(int.from_bytes(file.read(72)[64:], "little"))  # the hash of subjects
            file.write(bytes(32768))
        with hit.wire() as wire:
            for n in range(0, 9000, 300):
                create_only = {"Nats-Expected-Last-Subject-Sequence": "0"}
                assert b"wrong last sequence" in wire.request(f"S.{n}", b"", headers=create_only).data
            assert publish(wire, "S.new")["seq"] == 9216
        until(lambda: not path.exists(), "the file is replaced")
        assert contents(hit, "S") == contents(cluster["n1"], "S")
        assert "replica is damaged" not in hit.log_text()


@test(only_ours=True)
def a_replica_whose_index_file_is_lost_with_its_parity_gets_a_snapshot(context):
    with three(context, "clean: false") as cluster:
        hit = cluster["n3"]
        create(cluster, "S")
        path = with_unread_index_file(cluster, hit)
        for lost in store_of(hit) / f"parity.{path.stem}", path:
            os.truncate(lost, 4096)
        hit.until_logged("its index file is damaged")
        hit.until_logged("replica is repaired")
        assert contents(hit, "S") == contents(cluster["n1"], "S")
        until(lambda: hit.get("/healthz") == {"status": "ok"}, "health")


@test(only_ours=True)
def a_purge_in_parts_leaves_equal_replicas_and_can_be_repeated_after_a_step_down(context):
    with three(context, "") as cluster, cluster["n1"].wire() as wire:
        create(cluster, "S")
        lead(cluster["n1"], "S")
        publish_many(wire, [(f"S.{n}.x", b"") for n in range(40000)])
        assert call(wire, "STREAM.PURGE.S", {"filter": "S.*.x", "seq": 10001})["purged"] == 10000
        wire.pub("$JS.API.STREAM.PURGE.S", '{"filter":"S.*.x","keep":10}', "nobody")
        lead(cluster["n2"], "S")
        call(wire, "STREAM.PURGE.S", {"filter": "S.*.x", "keep": 10})
        state = call(wire, "STREAM.INFO.S")["state"]
        assert (state["messages"], state["first_seq"]) == (10, 39991)
        assert all(contents(member, "S") == contents(cluster["n2"], "S") for member in cluster)


def a_write_meets_a_lost_index_block(context, leader):
    with three(context, "clean: false") as cluster:
        hit = cluster["n3"]
        create(cluster, "S")
        path = with_unread_index_file(cluster, hit)
        lead(cluster[leader], "S")
        os.truncate(store_of(hit) / f"parity.{path.stem}", 4096)
        with path.open("r+b") as file:
            file.seek(4096)
            file.write(bytes(path.stat().st_size - 4096))
        with cluster[leader].wire() as wire:
            wire.send("PUB S.4000 0\r\n\r\n")
            hit.until_logged("corrupt beyond its parity")
        hit.until_logged("replica is repaired")
        cluster.until_healthy()
        lead(hit, "S")
        with hit.wire() as wire:
            assert publish(wire, "S.new")["seq"] == 9217
        assert contents(hit, "S") == contents(cluster["n1"], "S")


@test(only_ours=True)
def a_leader_that_needs_a_lost_index_block_gets_a_snapshot(context):
    a_write_meets_a_lost_index_block(context, "n3")


@test(only_ours=True)
def a_follower_that_needs_a_lost_index_block_gets_a_snapshot(context):
    a_write_meets_a_lost_index_block(context, "n1")


@test(only_ours=True)
def one_of_two_replicas_loses_its_index_file_and_is_repaired(context):
    with three(context, "clean: false") as cluster:
        with cluster["n1"].wire() as wire:
            config = {"name": "S", "subjects": ["S.>"], "allow_direct": True, "num_replicas": 2}
            hit = cluster[call(wire, "STREAM.CREATE.S", config)["cluster"]["leader"]]
        path = with_unread_index_file(cluster, hit)
        for lost in store_of(hit) / f"parity.{path.stem}", path:
            os.truncate(lost, 4096)
        hit.until_logged("corrupt beyond its parity")
        cluster.until_healthy()
        with hit.wire() as wire:
            assert publish(wire, "S.new")["seq"] == 9216
            assert call(wire, "STREAM.INFO.S")["state"]["messages"] == 9216


@test(only_ours=True)
def blobs_and_mirrored_messages_are_filled_and_repaired(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        create(cluster, "PAD", max_msgs=1)
        config = {"name": "S", "subjects": ["S.>"], "allow_direct": True}
        first = cluster[call(wire, "STREAM.CREATE.S", config)["cluster"]["leader"]]
        publish_many(wire, ((s, data + os.urandom(50_000)) for s, data in numbered(0, 12)))
        call(wire, "STREAM.UPDATE.S", config | {"num_replicas": 3})
        create(cluster, "M", subjects=[], mirror={"name": "S"}, mirror_direct=False)
        until(lambda: call(wire, "STREAM.INFO.M")["state"]["messages"] == 12)
        wanted = {name: contents(first, name) for name in "SM"}
        assert all(contents(member, "S") == wanted["S"] for member in cluster)
        outrun_logs(cluster)
        first.stop()
        rot(first, 3)
        for _ in range(2):
            first.start()
            assert {name: contents(first, name) for name in "SM"} == wanted
            first.stop()
        assert all(first.log_text().count(f"another replica account=$G stream={name}") == 1 for name in "SM")


def heals_after(context, harm):
    with three(context, "") as cluster:
        victim = cluster["n3"]
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            for subject, data in numbered(0, 50):
                publish(wire, subject, data)
        wanted = contents(victim, "S")
        victim.kill()
        harm(victim)
        victim.start()
        check_healed(cluster, victim, wanted)


@test(only_ours=True)
def a_server_with_a_rotten_entry_heals(context):
    heals_after(context, lambda member: rot(member, 20))


@test(only_ours=True)
def a_server_whose_log_was_cut_heals(context):
    def cut(member):
        path, at = places_of(member, 20)[0]
        os.truncate(path, at // 4096 * 4096)

    heals_after(context, cut)


def heals_a_backup(context, back_up, complaint):
    with three(context, "") as cluster:
        keeper, behind, victim = cluster
        store, backup = f"{victim.dir}/store", f"{victim.dir}/backup"
        victim.stop()
        back_up(store, backup)  # older than the stream
        victim.start()
        create(cluster, "S")
        lead(victim, "S")
        lead(behind, "S")
        lead(keeper, "S")
        behind.stop()
        with keeper.wire() as wire:
            publish_many(wire, numbered(0, 50))
        wanted = contents(keeper, "S")
        victim.kill()
        keeper.kill()
        shutil.rmtree(store)
        os.rename(backup, store)

        behind.start()
        victim.start()
        victim.until_logged(complaint)
        with behind.wire() as wire:
            assert not any(leader_of(wire, "S") for _ in range(3))
        keeper.start()
        until(lambda: victim.log_text().count("replica is repaired") >= 2, "catalog and stream")
        check_healed(cluster, victim, wanted)
        assert "the log has damage" not in victim.log_text(), victim.log_text()


@test(only_ours=True)
def a_server_from_a_backup_does_not_vote_on_what_it_forgot(context):
    def back_up(store, backup):
        subprocess.run([context.binary, "backup", store, backup + ".all"], check=True, capture_output=True)
        subprocess.run([context.binary, "restore", backup + ".all", backup], check=True, capture_output=True)

    heals_a_backup(context, back_up, "restored from a backup of")


@test(only_ours=True)
def a_server_is_restored_to_a_time_before_an_election(context):
    with three(context, "") as cluster:
        first, second, victim = cluster
        store, backup = f"{victim.dir}/store", f"{victim.dir}/backup"
        create(cluster, "S")
        lead(first, "S")
        with first.wire() as wire:
            publish_many(wire, numbered(0, 50))
        wanted = contents(victim, "S")
        before = datetime.datetime.now(datetime.timezone.utc).isoformat()
        lead(second, "S")
        lead(victim, "S")
        victim.stop()
        subprocess.run([context.binary, "backup", store, backup], check=True, capture_output=True)
        shutil.rmtree(store)
        subprocess.run([context.binary, "restore", backup, store, "--at", before], check=True, capture_output=True)
        victim.start()
        until(lambda: victim.log_text().count("replica is repaired") >= 2, "catalog and stream")
        check_healed(cluster, victim, wanted)


@test(only_ours=True)
def a_server_from_a_snapshot_of_its_disk_learns_from_a_peer_that_it_forgot(context):
    def back_up(store, backup):
        shutil.copytree(store, backup, ignore=shutil.ignore_patterns("WITNESS"))  # no file shows the copy

    heals_a_backup(context, back_up, "the store is older than another server remembers it")


def cut_short(path):
    os.truncate(path, path.stat().st_size // 3)


def heals_files(context, harm, *patterns):
    """Harms all files of one pattern after the other; returns the folders of the store."""
    with three(context) as cluster:
        victim = cluster["n3"]
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            publish_many(wire, ((f"S.{n % 7}", os.urandom(2000)) for n in range(300)))
        wanted = contents(victim, "S")
        for pattern in patterns:
            outrun_logs(cluster)
            victim.kill()
            paths = list(store_of(victim).glob(pattern))
            assert paths, pattern
            for path in paths:
                harm(path)
            victim.start()
            assert contents(victim, "S") == wanted, pattern
        return sorted(os.listdir(f"{victim.dir}/store"))


@test(only_ours=True)
def a_server_whose_files_were_cut_keeps_its_store(context):
    assert heals_files(context, cut_short, "log/*.log", "idx/*", "SUPER.*") == ["jetstream"]


@test(only_ours=True)
def a_store_without_checkpoints_is_set_aside(context):
    def spoil_states(path):
        path.write_bytes(re.sub(rb"m\d\d", b"xxx", path.read_bytes()))  # message ids

    assert heals_files(context, spoil_states, "checkpoint.*")[1].startswith("jetstream.damaged.")
