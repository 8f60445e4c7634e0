"""What a server, alone or in a cluster, reads when it starts, and writes at a checkpoint."""

import base64
import re
from pathlib import Path

from lib.cluster.replicas import configure, lead_from
from lib.cluster.replicated import call, contents, create, generation, lead, outrun_logs, publish, publish_many, store_of, three
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import Server, until
from lib.wire import Wire
from run import test

PADDING = "x" * 100_000
SMALL_LOG = "checkpoint_bytes: 256KB, segment_bytes: 256KB"


@test(only_ours=True)
def a_start_reads_a_bounded_tail_of_a_log_that_has_only_grown(context):
    with healthy_cluster(context.binary, room="max_file: 2GB, segment_bytes: 1MB, checkpoint_bytes: 1MB") as cluster:
        wire, member = cluster["n1"].wire(), cluster["n2"]
        configure(wire, "CREATE", "S", 3)
        for n in range(160):
            store(wire, "S", f"{n}{PADDING}", {"Nats-Msg-Id": str(n)})
        lead_from(wire, "S", "n2")
        member.until_at_rest()
        member.kill()
        member.start()
        cluster.until_healthy()
        records = int(re.findall(r"store recovered .* records=(\d+)", member.log_text())[-1])
        assert records < 160, f"it read {records} records"
        lead_from(wire, "S", "n2")
        for n in (0, 80, 159):
            assert base64.b64decode(ask(wire, "STREAM.MSG.GET.S", {"seq": n + 1})["message"]["data"]).decode() == f"{n}{PADDING}"


def io_bytes(server, name):
    """rchar or wchar: what it has passed through system calls, whatever the file system makes of it."""
    return int(re.search(rf"{name}: (\d+)", Path(f"/proc/{server.process.pid}/io").read_text())[1])


def bytes_do_not_follow_the_size(server, back):
    """back: waits until the restarted server leads the stream S."""

    def messages(wire):
        return call(wire, "STREAM.INFO.S")["state"]["messages"]

    stored, written, data = 0, [], "x" * 200
    for size in 5000, 50_000:
        before, had = io_bytes(server, "wchar"), stored
        with Wire(server.port) as wire:
            while stored < size:  # a change of leader may lose some
                wire.send("".join(f"PUB S.{n % 7} {len(data)}\r\n{data}\r\n" for n in range(499)))
                wire.request("S.last", data, timeout=3)
                stored = messages(wire)
        server.until_at_rest()
        written.append((io_bytes(server, "wchar") - before) / (stored - had))
        server.kill()
        server.start()
        back()
        read = io_bytes(server, "rchar")
        assert read < 3_000_000, f"{read} bytes read at a start with {stored} messages"  # of a log of 14 MB
        with Wire(server.port) as wire:
            stored, least = messages(wire), stored
        assert stored >= least
    assert written[1] < 1.5 * written[0], f"bytes written for a message: {written}"


@test(only_ours=True)
def bytes_written_and_read_at_a_start_do_not_grow_with_one_replica(context):
    with Server(context.binary, jetstream=SMALL_LOG + "\n", monitor=True) as server:
        with Wire(server.port) as wire:
            call(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"]})
        bytes_do_not_follow_the_size(server, lambda: None)


@test(only_ours=True)
def bytes_written_and_read_at_a_start_do_not_grow_with_three_replicas(context):
    with three(context, SMALL_LOG) as cluster:
        create(cluster, "S")
        bytes_do_not_follow_the_size(cluster["n1"], lambda: lead(cluster["n1"], "S"))


@test(only_ours=True)
def replicas_keep_their_large_index_files_over_checkpoints(context):
    def index_files(member):
        return set(store_of(member).glob("idx/*.run"))

    def size_of(path):
        try:
            return path.stat().st_size
        except FileNotFoundError:  # a checkpoint has replaced it
            return 0

    def publish_numbers(first, end):
        publish_many(wire, [(f"S.{n % 50}", b"%d" % n) for n in range(first, end)])
        outrun_logs(cluster)

    with three(context, "checkpoint_bytes: 1MB, clean: false") as cluster, cluster["n1"].wire() as wire:
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        publish_numbers(0, 3000)
        have_kept = set()
        for first in 3000, 3300:  # a merge of all files may be due in one round, but not in both
            largest = {member: max(index_files(member), key=size_of) for member in cluster}
            publish_numbers(first, first + 300)
            have_kept |= {member.name for member, path in largest.items() if index_files(member) > {path}}
        assert have_kept == {"n1", "n2", "n3"}, have_kept
        cluster["n2"].kill()
        cluster["n2"].start()
        cluster.until_healthy()
        assert contents(cluster["n2"], "S") == contents(cluster["n1"], "S")


def grow(server, size, burst=500, data="x"):
    """The stream S gets at least so many messages, each with a subject of its own. Returns how many."""
    with Wire(server.port) as wire:
        while (stored := call(wire, "STREAM.INFO.S")["state"]["messages"]) < size:
            wire.send("".join(f"PUB S.{n:08} {len(data)}\r\n{data}\r\n" for n in range(stored, stored + burst - 1)))
            wire.request("S.last", data, timeout=3)
    return stored


def restarts_with_checkpoint(server):
    """On a busy machine a stop may have no time for it. The start then reads the log into memory."""
    logged = len(server.log_text())
    server.stop()
    has_checkpoint = "No time for a last checkpoint" not in server.log_text()[logged:]
    server.start()
    if not has_checkpoint:
        server.until_at_rest()
    return has_checkpoint


def memory_kib(server, name):
    return int(re.search(rf"{name}:\s+(\d+)", Path(f"/proc/{server.process.pid}/status").read_text())[1])


@test(only_ours=True)
def kills_in_a_row_do_not_add_to_what_a_start_reads(context):
    """A checkpoint right after a start lacks the entries that no leader has confirmed yet."""
    with three(context, "checkpoint_bytes: 1MB, segment_bytes: 1MB, clean: false") as cluster:
        create(cluster, "S")
        member = cluster["n1"]
        for size in 20_000, 80_000:
            for kills in range(3):
                grow(member, size + 500 * kills, data="x" * 64)
                member.until_at_rest()
                member.kill()
                member.start()
                lead(member, "S")
                records = int(re.findall(r"store recovered .* records=(\d+)", member.log_text())[-1])
                assert records < 35_000, f"it read {records} records of {size}"


@test(only_ours=True)
def a_snapshot_waits_for_checkpoints_and_takes_bounded_memory(context):
    peaks = []
    for size in 60_000, 300_000:
        with three(context, "checkpoint_bytes: 4MB, segment_bytes: 256KB, clean: false") as cluster, cluster["n1"].wire() as wire:
            config = {"name": "S", "subjects": ["S.>"]}
            owner = cluster[call(wire, "STREAM.CREATE.S", config)["cluster"]["leader"]]
            stored = grow(owner, size, 5000)
            call(wire, "STREAM.UPDATE.S", config | {"num_replicas": 3})
            receiver = next(member for member in cluster if member is not owner)
            until(lambda receiver=receiver: re.search("snapshot transfer finished.*stream=S", receiver.log_text()), "the snapshot")
            peaks.append(memory_kib(receiver, "VmHWM"))
            assert generation(receiver) >= size // 33_000, generation(receiver)  # 16,384 messages and a window of chunks
            lead(receiver, "S")
            assert call(wire, "STREAM.INFO.S")["state"]["messages"] >= stored
    assert peaks[1] < peaks[0] + 40_000, peaks  # the cache of the log takes up to 32 MiB


@test(only_ours=True)
def an_encrypted_index_is_not_kept_in_memory(context):
    options = 'key: "a key that is long enough for any cipher", segment_bytes: 256KB, clean: false, index_check_bytes: 1\n'
    heaps = []
    with Server(context.binary, jetstream=options, monitor=True) as server:
        with Wire(server.port) as wire:
            call(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"]})
        for size in 50_000, 400_000:
            grow(server, size, 5000)
            until(lambda: restarts_with_checkpoint(server), server.log_text)
            with Wire(server.port) as wire:
                for n in range(0, size, size // 100):
                    assert call(wire, "STREAM.MSG.GET.S", {"last_by_subj": f"S.{n:08}"})["message"]["seq"] == n + 1
            heaps.append(memory_kib(server, "RssAnon"))
    assert heaps[1] < heaps[0] + 2500, heaps  # the index grows by 7 MB


@test(only_ours=True)
def an_idle_replica_does_not_rewrite_its_log_for_the_padding(context):
    with three(context, "checkpoint_bytes: 1MB, segment_bytes: 256KB") as cluster, cluster["n1"].wire() as wire:
        create(cluster, "S")
        for _ in range(500):
            publish(wire, "S.x", bytes(6800))  # 84 % of its commit
        cluster["n1"].until_at_rest()
        space = cluster["n1"].get("/jsz")["hw_store"]
        assert space["moved_bytes"] < space["live_bytes"] / 3, space
