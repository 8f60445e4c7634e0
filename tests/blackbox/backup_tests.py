"""Backups: of streams with the genuine server and the CLI, in both directions; of whole stores, also of one in use."""
import datetime, glob, os, subprocess, tempfile, threading, time

from lib import archive
from run import test
from lib.server import HANG_S, Server
from lib.wire import Wire
from lib.blackbox.backups import genuine, cli, until, pull, fill, view, same, raise_first_seq, span, give_up, is_given_up_kept, command, store_of, serve


def pairs(context):
    ours = context.binary
    return [(ours, genuine()), (genuine(), ours), (ours, ours)]


@test()
def stream_moves_between_servers(context):
    for source, target in pairs(context):
        for config in ({}, {"storage": "memory"}, {"compression": "s2"}):
            with Server(source) as one, Server(target) as two, Wire(one.port) as from_wire, Wire(two.port) as to_wire:
                fill(from_wire, **config)
                response, whole, _ = archive.snapshot(from_wire, "S", chunk_size=10_000)
                answer = archive.restore(to_wire, "S", whole, response["config"], response["state"], piece=7777)
                assert "error" not in answer, answer
                same(view(from_wire), view(to_wire), target == context.binary)
                # What was pending comes again to who asks, what follows goes on.
                assert to_wire.request("s.0", "more").data.endswith(b'"seq":2003}')


@test(workers=(1, 4))
def restored_stream_survives_a_restart(context, conf):
    with Server(genuine()) as one, Server(context.binary, conf=conf) as two:
        with Wire(one.port) as from_wire, Wire(two.port) as to_wire:
            fill(from_wire)
            response, whole, _ = archive.snapshot(from_wire, "S")
            assert "error" not in archive.restore(to_wire, "S", whole, response["config"], response["state"])
            before = view(to_wire)
        two.stop(), two.start()
        with Wire(two.port) as to_wire:
            same(before, view(to_wire))
        two.kill(), two.start()
        with Wire(two.port) as to_wire:
            same(before, view(to_wire))


@test()
def messages_below_first_seq_are_restored(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        raise_first_seq(wire)
        response, whole, _ = archive.snapshot(wire, "S")
        wire.api("STREAM.DELETE.S")
        assert "error" not in archive.restore(wire, "S", whole, response["config"], response["state"])
        assert span(wire) == (3, 1, 3)
        wire.api("STREAM.DELETE.S")
        without_state = archive.restore(wire, "S", whole, response["config"])
        assert "below first_seq" in without_state["error"]["description"]


@test()
def a_restore_skips_no_bad_message(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        for why, second in (("out of order", (1, "s.a", b"x")), ("bad subject", (3, "", b"x")), ("too large", (2**64 - 1, "s.a", b"x"))):
            whole = archive.v2({"first_seq": 1, "last_seq": 4}, [(2, "s.a", b"x"), second, (4, "s.a", b"x")])
            answer = archive.restore(wire, "S", whole, {"name": "S", "subjects": ["s.>"]})
            assert why in answer.get("error", {}).get("description", ""), (why, answer)


@test()
def a_restored_consumer_that_is_ahead_gets_the_next_message(context):
    config, durable = {"name": "S", "subjects": ["s.>"]}, {"ack_policy": "explicit", "deliver_policy": "all"}
    consumers = {"D": ({**durable, "durable_name": "D"}, archive.v1_consumer_state((3, 3), (4, 4), {4: (4, int(time.time()))})),
                 "LATER": ({**durable, "durable_name": "LATER", "deliver_policy": "by_start_sequence", "opt_start_seq": 4}, archive.v1_consumer_state((0, 0), (0, 3)))}
    whole = archive.v1("S", config, [[(1, time.time_ns(), "s.a", b"", b"1")]], consumers)
    with Server(context.binary) as server, Wire(server.port) as wire:
        assert "error" not in archive.restore(wire, "S", whole, config)
        for seq in range(2, 6):
            wire.request("s.a", str(seq))
        assert [msg.data for name in consumers for msg in pull(wire, name, 1)] == [b"2", b"4"]


@test()
def a_message_that_reached_max_deliver_stays_after_a_restore(context):
    for source in (context.binary, genuine()):
        with Server(source) as one, Server(context.binary) as two, Wire(one.port) as from_wire, Wire(two.port) as to_wire:
            give_up(from_wire)
            response, whole, _ = archive.snapshot(from_wire, "S")
            assert "error" not in archive.restore(to_wire, "S", whole, response["config"], response["state"])
            assert is_given_up_kept(from_wire), source
            assert is_given_up_kept(to_wire), source


@test()
def sealed_stream_is_restored(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        wire.request("s", "kept")
        wire.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["s"], "sealed": True})
        response, whole, _ = archive.snapshot(wire, "S")
        wire.api("STREAM.DELETE.S")
        restored = archive.restore(wire, "S", whole, response["config"], response["state"])
        assert restored["config"]["sealed"] and restored["state"]["messages"] == 1, restored


@test()
def restored_stream_goes_on_with_its_sources(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.O", {"name": "O", "subjects": ["o.>"]})
        wire.api("STREAM.CREATE.S", {"name": "S", "sources": [{"name": "O", "filter_subject": "o.1"}]})
        for i in range(20):
            wire.request(f"o.{i % 2}", str(i))
        messages = lambda: wire.api("STREAM.INFO.S")["state"]["messages"]
        until(lambda: messages() == 10)
        response, whole, _ = archive.snapshot(wire, "S")
        wire.api("STREAM.DELETE.S")
        assert "error" not in archive.restore(wire, "S", whole, response["config"], response["state"])
        wire.request("o.1", "more")
        until(lambda: messages() > 10)
        assert messages() == 11, messages()


@test()
def mirrors_acknowledge_after_their_origin_gets_interest_retention(context):
    storages = ("file", "memory")
    with Server(context.binary) as server, Wire(server.port) as wire:
        state = lambda name: wire.api(f"STREAM.INFO.{name}")["state"]
        for name in storages:
            wire.api(f"STREAM.CREATE.{name}", {"name": name, "storage": name})
            wire.api(f"STREAM.CREATE.of_{name}", {"name": f"of_{name}", "mirror": {"name": name}})
            wire.request(name, "first")
            until(lambda: state(f"of_{name}")["messages"] == 1)
            assert "error" not in wire.api(f"STREAM.UPDATE.{name}", {"name": name, "storage": name, "retention": "interest"})
            wire.request(name, "second")
            consumers = wire.api(f"CONSUMER.LIST.{name}")["consumers"]
            assert [consumer["config"]["ack_policy"] for consumer in consumers] == ["flow_control"], consumers
        for name in storages:
            until(lambda: (state(f"of_{name}")["messages"], state(name)["messages"]) == (2, 0))


@test(workers=(1, 4))
def half_a_restore_leaves_nothing(context, conf):
    with Server(context.binary, conf=conf) as server:
        with Wire(server.port) as wire:
            fill(wire)
            response, whole, _ = archive.snapshot(wire, "S")
            wire.api("STREAM.DELETE.S")
            begun = wire.api("STREAM.RESTORE.S", {"config": response["config"], "state": {}})
            wire.request(begun["deliver_subject"], whole[:len(whole) // 2])
            assert wire.api("STREAM.NAMES")["streams"] is None and "error" in wire.api("STREAM.INFO.S")
        server.kill(), server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.NAMES")["streams"] is None and "error" in wire.api("STREAM.INFO.S")
            assert "error" not in archive.restore(wire, "S", whole, response["config"])
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 1996


@test()
def snapshot_is_a_cut_while_the_stream_goes_on(context):
    for storage in ("file", "memory"):
        with Server(context.binary) as one, Server(context.binary) as two, Wire(one.port) as wire, Wire(one.port) as other, Wire(two.port) as to_wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "storage": storage})
            for i in range(3000):
                wire.pub("s.x", os.urandom(500))
            before = wire.api("STREAM.INFO.S")["state"]
            wire.sub("cut.x"), wire.flush()
            response = wire.api("STREAM.SNAPSHOT.S", {"deliver_subject": "cut.x", "chunk_size": 1024, "window_size": 4096})
            first = wire.next()
            for i in range(500):
                other.pub("s.x", "later")
            other.flush()
            for seq in (1500, 2999, 1501):
                other.api("STREAM.MSG.DELETE.S", {"seq": seq})
            other.api("STREAM.PURGE.S")
            whole, msg = b"", first
            while msg.data:
                whole += msg.data
                if msg.reply:
                    wire.pub(msg.reply)
                msg = wire.take(lambda op: getattr(op, "subject", None) == "cut.x")
            assert "error" not in archive.restore(to_wire, "S", whole, response["config"])
            after = to_wire.api("STREAM.INFO.S")["state"]
            assert after == before, (before, after)


@test()
def cli_backs_up_and_restores(context):
    tool = cli()
    for source, target in pairs(context)[:2]:
        with Server(source) as one, Server(target) as two, tempfile.TemporaryDirectory() as folder:
            with Wire(one.port) as wire:
                fill(wire)
                before = view(wire)
            run = lambda server, *words: subprocess.run([tool, "-s", server.url, *words], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=HANG_S)
            run(one, "stream", "backup", "S", folder + "/s", "--no-progress", "--consumers")
            run(two, "stream", "restore", folder + "/s", "--no-progress")
            with Wire(two.port) as wire:
                same({**before, "state": dict(before["state"])}, view(wire), target == context.binary)
                wire.api("STREAM.DELETE.S")
            run(one, "account", "backup", folder + "/all", "--consumers", "--force")
            run(two, "account", "restore", folder + "/all")
            with Wire(two.port) as wire:
                same(before, view(wire), target == context.binary)


# --- whole stores ---


@test(workers=(1, 4))
def store_is_backed_up_in_use_and_grows(context, conf):
    with tempfile.TemporaryDirectory() as folder:
        target = folder + "/target"
        with Server(context.binary, conf=conf) as server, Wire(server.port) as wire:
            store = store_of(server)
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            for i in range(1000):
                wire.pub("s.x", os.urandom(2000))
            wire.request("s.x", "first")
            first = command(context, "backup", store, target)
            assert first["bytes_written"] > 2_000_000
            stop = threading.Event()

            def publish():
                with Wire(server.port) as other:
                    while not stop.is_set():
                        other.request("s.y", os.urandom(1000))

            thread = threading.Thread(target=publish)
            thread.start()
            try:
                for _ in range(3):
                    command(context, "backup", store, target)
                    assert command(context, "check-store", target)["whole"]
            finally:
                stop.set(), thread.join()
            last = wire.api("STREAM.INFO.S")["state"]
            command(context, "backup", store, target)
            assert command(context, "backup", store, target)["bytes_written"] == 0
        command(context, "restore", target, folder + "/a/jetstream")
        command(context, "restore", target, folder + "/a/jetstream", code=2)
        assert command(context, "check-store", folder + "/a/jetstream")["whole"]
        with serve(context, folder + "/a") as server, Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"] == last
            wire.request("s.x", "goes on")
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == last["messages"] + 1


@test()
def store_is_restored_to_a_point_in_time(context):
    with tempfile.TemporaryDirectory() as folder, Server(context.binary) as server, Wire(server.port) as wire:
        store, target = store_of(server), folder + "/target"
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        times = []
        for i in range(20):
            wire.request("s.x", str(i))
            times.append(datetime.datetime.fromtimestamp(time.time(), datetime.timezone.utc).isoformat())
        wire.api("STREAM.PURGE.S")
        command(context, "backup", store, target)
        for n in (5, 20):
            where = f"{folder}/{n}"
            command(context, "restore", target, where + "/jetstream", "--at", times[n - 1])
            assert command(context, "check-store", where)["whole"]
            with serve(context, where) as other, Wire(other.port) as to_wire:
                assert to_wire.api("STREAM.INFO.S")["state"]["messages"] == n
                assert to_wire.request("s.x", "new").data.endswith(b'"seq":%d}' % (n + 1))
        command(context, "restore", target, folder + "/seq/jetstream", "--seq", "1")


@test()
def a_store_that_was_set_back_does_not_overwrite_its_backup(context):
    with tempfile.TemporaryDirectory() as folder:
        target, where = folder + "/target", folder + "/early"
        with Server(context.binary) as server, Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            early = datetime.datetime.now(datetime.timezone.utc).isoformat()
            for _ in range(10):
                wire.request("s.x", "old")
            command(context, "backup", store_of(server), target)
        command(context, "restore", target, where + "/jetstream", "--at", early)
        with serve(context, where) as server, Wire(server.port) as wire:
            for count in (1, 30):  # its log is shorter than the backup's, then longer
                for _ in range(count):
                    wire.request("s.x", "new")
                assert "new directory" in str(command(context, "backup", where, target, code=2))
            command(context, "backup", where, folder + "/other")
        command(context, "restore", target, folder + "/late/jetstream")
        with serve(context, folder + "/late") as server, Wire(server.port) as wire:
            assert span(wire) == (10, 1, 10)


@test()
def check_store_finds_damage_and_says_whose(context):
    with Server(context.binary) as server:
        store = store_of(server)
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            for i in range(50):
                wire.request("s.x", "payload-%d" % i * 20)
        assert command(context, "check-store", store)["whole"]
        server.stop()
        assert command(context, "check-store", store)["whole"]
        path = sorted(glob.glob(store + "/log/*.log"))[0]
        with open(path, "r+b") as file:
            at = file.read().index(b"payload-25")
            file.seek(at), file.write(b"P")
        found = command(context, "check-store", store, code=1)
        assert not found["whole"] and len(found["damages"]) == 1 and found["damages"][0]["streams"] == ["$G S"], found
        assert command(context, "backup", store, server.dir + "/t", code=1)["damaged_blocks"] == 1
        command(context, "check-store", server.dir + "/nothing", code=2)
        before = {name: os.path.getmtime(name) for name in glob.glob(store + "/**", recursive=True)}
        command(context, "check-store", store, code=1)
        assert before == {name: os.path.getmtime(name) for name in glob.glob(store + "/**", recursive=True)}


@test()
def a_directory_and_its_folder_jetstream_name_the_same_store(context):
    with tempfile.TemporaryDirectory() as folder:
        with Server(context.binary, conf=f"jetstream {{ store_dir: \"{folder}/a\" }}\n", jetstream=False) as server, Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            wire.request("s.x", "one")
        for i, named in enumerate((f"{folder}/a", f"{folder}/a/", f"{folder}/a/jetstream")):
            assert command(context, "check-store", named)["whole"]
            command(context, "backup", named, f"{folder}/backup{i}")
            command(context, "restore", f"{folder}/backup{i}", f"{folder}/new{i}")  # not into its folder jetstream
            for _ in range(2):
                with serve(context, f"{folder}/new{i}") as server, Wire(server.port) as wire:
                    assert wire.api("STREAM.INFO.S")["state"]["messages"] == 1, named
            assert not os.path.exists(f"{folder}/new{i}/jetstream")
            assert command(context, "check-store", f"{folder}/new{i}")["whole"]


@test()
def a_restored_store_is_found_by_its_folder_jetstream_and_by_an_import(context):
    with tempfile.TemporaryDirectory() as folder:
        for binary, name in ((context.binary, "OURS"), (genuine(), "THEIRS")):
            with Server(binary, args=["-js", "-sd", f"{folder}/{name}"], jetstream=False) as server, Wire(server.port) as wire:
                wire.api(f"STREAM.CREATE.{name}", {"name": name})
        command(context, "backup", f"{folder}/OURS", f"{folder}/backup")
        command(context, "restore", f"{folder}/backup", f"{folder}/new")
        command(context, "import", f"{folder}/THEIRS", "-sd", f"{folder}/new")
        for i, named in enumerate((f"{folder}/new", f"{folder}/new/jetstream", f"{folder}/new/jetstream/")):
            assert command(context, "check-store", named)["whole"]
            command(context, "backup", named, f"{folder}/backup{i}")
            with serve(context, named) as server, Wire(server.port) as wire:
                assert wire.api("STREAM.NAMES")["streams"] == ["OURS", "THEIRS"], named


@test()
def a_restore_to_before_the_first_entry_tells_the_first_possible_time(context):
    with tempfile.TemporaryDirectory() as folder:
        with serve(context, f"{folder}/a") as server, Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            wire.request("s.x", "one")
        command(context, "backup", f"{folder}/a", f"{folder}/backup")
        refused = command(context, "restore", f"{folder}/backup", f"{folder}/new", "--at", "2001-02-03T04:05:06Z", code=2)
        first = refused["error"].rsplit(" ", 1)[1]
        assert not os.path.exists(f"{folder}/new") and first.startswith("20"), refused
        assert command(context, "restore", f"{folder}/backup", f"{folder}/new", "--at", first)["records"] > 0
