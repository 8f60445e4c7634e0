"""Disk space comes back: what was removed is given up, though something old stays in every segment of the log."""
import json, os, subprocess, tempfile

from run import Skip, test
from lib.server import Server, until
from lib.space import SMALL, SMALL_SPARES, log_bytes, until_below
from lib.wire import Msg, Wire

@test(workers=(1, 2))
def a_work_queue_that_was_consumed_leaves_almost_nothing(context, conf=""):
    with Server(context.binary, conf, monitor=True, jetstream=SMALL) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.Q", {"name": "Q", "subjects": ["q.>"], "retention": "workqueue"})
        wire.api("CONSUMER.DURABLE.CREATE.Q.c", {"stream_name": "Q", "config": {"durable_name": "c", "ack_policy": "explicit"}})
        count, batch = 10_000, 500
        for i in range(1, count + 1):
            wire.pub(f"q.{i % 10}", b"x" * 900)
            if i % 1000 == 0:
                wire.api("STREAM.INFO.Q")
        assert log_bytes(server) > 8_000_000, log_bytes(server)
        inbox = "box"
        wire.sub(inbox)
        for _ in range(count // batch):
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.Q.c", json.dumps({"batch": batch, "expires": 30_000_000_000}), inbox)
            for _ in range(batch):
                msg = wire.take(lambda op: isinstance(op, Msg) and op.reply and op.reply.startswith("$JS.ACK."))
                wire.pub(msg.reply, b"+ACK")
        until(lambda: wire.api("STREAM.INFO.Q")["state"]["messages"] == 0, "the acks")
        until_below(server, 2 * 1024 * 1024 + SMALL_SPARES)


@test(workers=(1, 2))
def a_key_in_each_segment_does_not_keep_the_segment(context, conf=""):
    with Server(context.binary, conf, monitor=True, jetstream=SMALL) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.K", {"name": "K", "subjects": ["k.>"], "max_msgs_per_subject": 1, "allow_direct": True})
            for i in range(20_000):
                if i % 100 == 0:
                    wire.pub(f"k.old{i}", f"old{i}" + "y" * 500)
                wire.pub(f"k.hot{i % 20}", f"hot{i}" + "x" * 500)
                if i % 1000 == 0:
                    wire.api("STREAM.INFO.K")
            before = wire.api("STREAM.INFO.K")["state"]
            assert before["messages"] == 220, before
        until_below(server, 3 * 1024 * 1024 + SMALL_SPARES)
        space = server.get("/jsz")["hw_store"]
        assert space["moved_records"] > 0 and space["live_bytes"] < 200_000, space
        server.kill()
        server.start()
        with Wire(server.port) as wire:
            after = wire.api("STREAM.INFO.K")["state"]
            assert (after["messages"], after["bytes"], after["last_seq"]) == (before["messages"], before["bytes"], before["last_seq"]), (before, after)
            for i in range(0, 20_000, 100):
                msg = wire.request("$JS.API.DIRECT.GET.K", json.dumps({"last_by_subj": f"k.old{i}"}))
                assert msg.data.startswith(f"old{i}y".encode()), (i, msg)
            for i in range(19_980, 20_000):
                msg = wire.request("$JS.API.DIRECT.GET.K", json.dumps({"last_by_subj": f"k.hot{i % 20}"}))
                assert msg.data.startswith(f"hot{i}x".encode()), (i, msg)


@test()
def an_idle_server_gives_back_what_only_the_next_load_would_use(context):
    count, size = 40_000, 1000
    with Server(context.binary, monitor=True) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "allow_direct": True})
            for i in range(1, count + 1):
                wire.pub(f"s.{i}", f"{i} ".ljust(size))
                if i % 1000 == 0:
                    wire.api("STREAM.INFO.S")
        assert log_bytes(server) > 80_000_000, log_bytes(server)
        # What is live, what is not worth cleaning, a smallest segment and the next one.
        until_below(server, server.get("/jsz")["hw_store"]["live_bytes"] * 1.25 + 21 * 1024 * 1024)
        server.kill()
        server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == count
            for i in (1, count // 2, count):
                assert wire.request(f"$JS.API.DIRECT.GET.S.s.{i}").data.startswith(f"{i} ".encode()), i


@test(heavy=True)
def a_full_disk_of_dead_records_frees_itself(context):
    folder = tempfile.mkdtemp(prefix="hw-full-")
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", folder], capture_output=True).returncode:
        raise Skip("mounting a small file system needs root")
    block = 'jetstream {\n store_dir: "%s/store"\n segment_bytes: 2M\n checkpoint_bytes: 100M\n clean: %s\n}\n'
    newest = {}  # subject -> (sequence, payload) that was acknowledged

    def fill(server, count):
        """Big values of a few keys, and small ones that stay, in every segment. How many were stored until one was refused, which must cost nothing."""
        with Wire(server.port) as wire:
            for i in range(count):
                number = len(newest) * 1000 + i
                stays = i % 25 == 0
                subject, payload = f"k.{'old' + str(number) if stays else 'hot' + str(i % 10)}", f"{number} ".encode() + b"x" * (300 if stays else 40_000)
                reply = json.loads(wire.request(subject, payload).data)
                if "error" in reply:
                    assert reply["error"]["err_code"] == 10047, reply
                    return i
                newest[subject] = (reply["seq"], payload)
            return count

    def check(server):
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.K")["state"]["messages"] == len(newest)
            for subject, (seq, payload) in newest.items():
                msg = wire.request(f"$JS.API.DIRECT.GET.K.{subject}")
                assert f"Nats-Sequence: {seq}\r\n" in msg.headers and msg.data == payload, (subject, seq, msg.headers)
    try:
        with Server(context.binary, jetstream=False, conf=block % (folder, "false")) as server:
            with Wire(server.port) as wire:
                wire.api("STREAM.CREATE.K", {"name": "K", "subjects": ["k.>"], "max_msgs_per_subject": 1, "allow_direct": True, "metadata": {"_holdwater.dedup": "off"}})
            assert fill(server, 3000) < 3000, "the disk is not full"
            check(server)
            server.kill()
            server.conf = block % (folder, "true")
            server.start()
            stored = 0

            def stores_more():
                nonlocal stored
                stored += fill(server, 500)
                return stored >= 3000  # again as much as there is disk, and more
            until(stores_more, lambda: (stored, server.log_text()[-3000:]))
            check(server)
            server.kill()
            server.start()
            check(server)
    finally:
        subprocess.run(["umount", folder], check=True)
        os.rmdir(folder)
