"""A member of a cluster loses an index file and its positions file, its checkpoints, or the creation of a stream."""

import json
import re
import subprocess

from lib.cluster.levels import OWN_LEVEL, until_level
from lib.cluster.replicated import call, contents, create, outrun_logs, publish, publish_many, store_all, store_of, three
from lib.cluster.rig import healthy_cluster
from lib.server import until
from run import test

CONFIG = {"name": "S", "subjects": ["S.>"], "allow_direct": True}
PAGE = 4096
WARNING = "STREAM.ACCEPT_LOSS"


def publish_numbers(member, stream, first, end):
    with member.wire() as wire:
        publish_many(wire, [(f"{stream}.{n % 50}", b"%d" % n + bytes(500)) for n in range(first, end)])


def restart(cluster, member):
    member.kill()
    member.start()
    cluster.until_healthy()


def restart_offline(cluster, member):
    """Another server refuses requests for S, and names the remedy."""
    member.kill()
    member.start()
    other = next(each for each in cluster if each is not member)
    with other.wire() as wire:
        until(lambda: "'err_code': 10194" in str(wire.api("STREAM.INFO.S", timeout=5)), "the error")
    until(lambda: f"{WARNING}.S" in str(other.get("/clusterz")), "the remedy")
    assert "stream is offline" in member.log_text()
    return other


def lose_index(cluster, member):
    """Leaves the member stopped. Returns the bytes of its index files."""
    outrun_logs(cluster)
    member.until_at_rest()
    member.stop()
    saved = {path: path.read_bytes() for path in store_of(member).glob("idx/*.run")}
    for path in *saved, *store_of(member).glob("positions.*"):
        path.unlink()
    return saved


def create_single(cluster, replicas_at_first):
    """Returns its server."""
    with cluster["n1"].wire() as wire:
        call(wire, "STREAM.CREATE.S", CONFIG | {"num_replicas": replicas_at_first})
        call(wire, "STREAM.UPDATE.S", CONFIG | {"num_replicas": 1})
        until(lambda: not call(wire, "STREAM.INFO.S")["cluster"].get("replicas"), "one replica")
        return cluster[until(lambda: call(wire, "STREAM.INFO.S")["cluster"].get("leader"), "a leader")]


def lose_and_put_back(context, replicas_at_first):
    with three(context) as cluster:
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "THREE")
        owner = create_single(cluster, replicas_at_first)
        for stream in "S", "THREE":
            publish_numbers(owner, stream, 0, 2000)
        saved = lose_index(cluster, owner)

        for _ in range(2):
            restart_offline(cluster, owner)
            outrun_logs(cluster)
            assert len(contents(owner, "THREE")[1]) == 2000
            until(lambda: WARNING in str(owner.health()), "the warning")

        owner.kill()
        for path, data in saved.items():
            if not path.exists():
                path.write_bytes(data)
        restart(cluster, owner)
        assert [int(data.rstrip(b"\0")) for _, data in contents(owner, "S")[1]] == list(range(2000))
        assert len(contents(owner, "THREE")[1]) == 2000
        assert WARNING not in str(owner.health())


@test(only_ours=True)
def a_stream_with_one_replica_is_whole_again_when_its_index_files_are_put_back(context):
    lose_and_put_back(context, 1)


@test(only_ours=True)
def a_stream_that_was_scaled_down_to_one_replica_is_too(context):
    lose_and_put_back(context, 3)


@test(only_ours=True)
def scaling_such_a_stream_up_waits_until_the_loss_is_accepted(context):
    for replicas_at_first in 1, 3:
        with three(context) as cluster:
            create(cluster, "PAD", max_msgs=1)
            owner = create_single(cluster, replicas_at_first)
            publish_numbers(owner, "S", 0, 1000)
            lose_index(cluster, owner)
            with restart_offline(cluster, owner).wire() as wire:
                wire.api("STREAM.UPDATE.S", CONFIG | {"num_replicas": 3})
            with restart_offline(cluster, owner).wire() as wire:
                assert call(wire, "STREAM.ACCEPT_LOSS.S")["success"]
            cluster.until_healthy()
            publish_numbers(owner, "S", 1000, 1300)
            left = contents(owner, "S")[1]
            assert 300 <= len(left) < 1300 and all(contents(member, "S")[1] == left for member in cluster)
            restart(cluster, owner)
            assert contents(owner, "S")[1] == left and WARNING not in str(owner.health())


@test(only_ours=True)
def a_stream_with_one_replica_loses_only_markers_with_its_index_files(context):
    def check_store(*options):
        words = [context.binary, "check-store", *options, f"{owner.dir}/store"]
        return subprocess.run(words, capture_output=True, text=True, check=False).stdout

    keys = 400  # checkpoints hold 16 of their markers
    bucket = {"max_msgs_per_subject": 1, "allow_msg_ttl": True, "allow_rollup_hdrs": True, "subject_delete_marker_ttl": 10**13}
    with three(context) as cluster:
        until_level(cluster, OWN_LEVEL)
        create(cluster, "PAD", max_msgs=1)
        owner = create_single(cluster, 3)
        with owner.wire() as wire:
            call(wire, "STREAM.UPDATE.S", CONFIG | bucket | {"num_replicas": 1})
            store_all(wire, [(f"S.{key}", b"old", {"Nats-TTL": "1s"}) for key in range(keys)])
            until(lambda: call(wire, "STREAM.INFO.S")["state"]["last_seq"] == 2 * keys, "the markers")
        outrun_logs(cluster)
        owner.until_at_rest()
        with owner.wire() as wire:
            marker = call(wire, "STREAM.MSG.GET.S", {"last_by_subj": "S.100"})["message"]["seq"]
            publish(wire, "S.100", b"created", Expected_Last_Subject_Sequence=str(marker))
        owner.kill()
        for path in store_of(owner).glob("idx/*.run"):
            path.unlink()
        assert "may lose its markers" in check_store()
        assert any(file.get("markers") and file["rebuildable"] for file in json.loads(check_store("--json"))["bad_runs"])

        for start in range(2):
            restart(cluster, owner)
            assert start or re.search(r"markers of expired messages are lost.* stream=S markers=\d+", owner.log_text())
            state, messages = contents(owner, "S")
            assert state["last_seq"] == 2 * keys + 1 and messages[-1][1] == b"created", state
            assert 16 < len(messages) < keys
        assert "stream is offline" not in owner.log_text()


@test(only_ours=True)
def a_stream_with_one_replica_survives_a_hole_over_its_creation(context):
    with healthy_cluster(context.binary) as cluster:
        owner = create_single(cluster, 1)
        log = store_of(owner) / "log/1.log"
        publish_numbers(owner, "S", 0, 100)
        owner.kill()
        data = log.read_bytes()
        begin = data.index(b'"name":"S"') // PAGE * PAGE
        log.write_bytes(data[:begin] + bytes(PAGE) + data[begin + PAGE:])
        restart_offline(cluster, owner)
        assert "Restart this server" in owner.log_text()
        owner.stop()
        restart(cluster, owner)
        assert [int(data.rstrip(b"\0")) for _, data in contents(owner, "S")[1]] == list(range(100))


@test(only_ours=True)
def a_member_with_outdated_checkpoints_sets_its_store_aside_and_fetches_its_replicas(context):
    with three(context) as cluster:
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        member = cluster["n2"]
        publish_numbers(member, "S", 0, 10)
        member.stop()
        outdated = {path: path.read_bytes() for path in store_of(member).glob("checkpoint.[0-9]*")}
        member.start()
        cluster.until_healthy()
        last = max(int(path.stem) for path in store_of(member).glob("log/*.log"))

        def has_recycled():
            outrun_logs(cluster)
            later = [int(path.stem) for path in store_of(member).glob("log/*.log") if int(path.stem) > last]
            return len(later) < max(later, default=last) - last

        until(has_recycled, "recycling")
        publish_numbers(member, "S", 10, 20)
        member.stop()
        for path in store_of(member).glob("checkpoint.[0-9]*"):
            path.unlink()
        for path, data in outdated.items():
            path.write_bytes(data)
        member.start().until_logged("store set aside")
        assert "checkpoint is older than the log" in member.log_text()
        cluster.until_healthy()
        assert [int(data.rstrip(b"\0")) for _, data in contents(member, "S")[1]] == list(range(20))
