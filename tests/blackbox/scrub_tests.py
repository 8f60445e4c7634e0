"""The scrubber: damage that appears on the disk of a running server is found, named, and costs no more than what it hits."""
import base64, contextlib, glob, json, os, subprocess

from run import test
from lib.server import Server, until
from lib.wire import Msg, Wire
from lib.blackbox.checks import SYSTEM, scrub, flip, fill, find_in


def block_after(path, at):
    with open(path, "rb") as file:
        data = file.read()
    return next(page for page in range(at, len(data), 4096) if data[page:page + 4] == b"HWBK")


@test()
def flipped_bits_cost_nothing(context):
    """They are set right by who reads a message, and by the scrubber."""
    def read(wire, seq):
        reply = wire.api("STREAM.MSG.GET.S", {"seq": seq})
        assert base64.b64decode(reply["message"]["data"]) == b"<S%d>" % seq + b"x" * 10_000, reply

    server = Server(context.binary, SYSTEM, monitor=True, jetstream=" scrub: off\n")
    try:
        server.start()
        with Wire(server.port) as wire:
            fill(wire, "S", 600)
        server.kill()
        server.start()  # what is read comes from the disk now
        log = f"{server.dir}/store/jetstream/log/1.log"
        with Wire(server.port) as wire:
            for seq in (40, 42):
                flip(log, find_in(log, b"<S%d>" % seq) + 5000, 0x10)
            read(wire, 40)
            read(wire, 42)
            assert scrub(server)["healed_bits"] == 0
            flip(log, find_in(log, b"<S300>") + 5000, 0x10)
            found = scrub(server)
            assert found["damages"] == 0 and found["healed_bits"] == 1, found
            read(wire, 300)
            assert scrub(server)["healed_bits"] == 1
    finally:
        server.close()


@test(workers=(1, 2))
def a_byte_that_flips_under_a_running_server_is_found_by_the_scrubber(context, conf=""):
    with Server(context.binary, SYSTEM + conf, monitor=True, jetstream=" scrub: off\n") as server:
        with Wire(server.port) as wire:
            fill(wire)
            assert len(glob.glob(f"{server.dir}/store/jetstream/log/*.log")) > 1
            clean = scrub(server)
            assert clean["damages"] == 0 and clean["segments"] >= 1 and clean["bytes"] >= 4 << 20, clean
            assert server.get("/healthz") == {"status": "ok"}
            wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "ack_policy": "none", "inactive_threshold": 3600 * 10**9}})
            wire.sub("$JS.EVENT.ADVISORY.STREAM.DAMAGED.>")
            wire.sub("$JS.EVENT.ADVISORY.CONSUMER.MSG_DAMAGED.>")
            wire.flush()
            log = f"{server.dir}/store/jetstream/log/1.log"
            flip(log, find_in(log, b"<S40>") + 5000)
            found = scrub(server)
            assert found["damages"] == 1 and found["damaged_bytes"] > 0, found
            told = json.loads(wire.take(lambda op: isinstance(op, Msg) and op.subject == "$JS.EVENT.ADVISORY.STREAM.DAMAGED.S").data)
            assert told["type"] == "io.nats.jetstream.advisory.v1.hw_stream_damaged" and told["stream_seqs"] == [40] and told["segment"] == 1, told
            assert server.get("/healthz")["status"] == "ok" and "damaged" in server.get("/healthz")["warning"]
            assert os.listdir(f"{server.dir}/store/jetstream/bad")
            check_only_40_is_gone(wire)
            inbox = wire.new_inbox()
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": 300}), reply=inbox)
            got = [wire.take(lambda op: isinstance(op, Msg) and op.subject.startswith("S.")).data for _ in range(300)]
            assert not any(data.startswith(b"<S40>") for data in got) and got[-1] == b"end"
            skipped = json.loads(wire.take(lambda op: isinstance(op, Msg) and op.subject == "$JS.EVENT.ADVISORY.CONSUMER.MSG_DAMAGED.S.C").data)
            assert skipped["stream_seq"] == 40, skipped
        assert "store damaged" in server.log_text()
        assert scrub(server)["damages"] == 1  # found again, told once
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            check_only_40_is_gone(wire)


def check_only_40_is_gone(wire):
    reply = wire.api("STREAM.MSG.GET.S", {"seq": 40})
    assert reply["error"]["err_code"] >= 19000 and "damaged" in reply["error"]["description"], reply
    assert wire.request("$JS.API.DIRECT.GET.S", '{"seq":40}').headers.startswith("NATS/1.0 500")
    for name, seq in (("S", 39), ("S", 41), ("S", 301), ("T", 40), ("T", 39), ("T", 41)):
        assert "message" in wire.api(f"STREAM.MSG.GET.{name}", {"seq": seq}), (name, seq)


def checkpoints(server):
    return sorted(int(path.rsplit(".", 1)[1]) for path in glob.glob(f"{server.dir}/store/jetstream/checkpoint.*") if not path.endswith("tmp"))


@test()
def a_checkpoint_that_is_damaged_is_replaced_at_once(context):
    with Server(context.binary, SYSTEM, monitor=True, jetstream=" scrub: off, checkpoint_bytes: 1M\n") as server:
        with Wire(server.port) as wire:
            fill(wire, count=200)
        server.until_at_rest()
        newest = checkpoints(server)[-1]
        flip(f"{server.dir}/store/jetstream/checkpoint.{newest}", 200)
        found = scrub(server)
        assert found["damages"] >= 1, found
        until(lambda: len(checkpoints(server)) == 2 and checkpoints(server)[0] > newest - 1 and newest not in checkpoints(server), "newer checkpoints")
        assert os.path.exists(f"{server.dir}/store/jetstream/bad/checkpoint.{newest}")
        until(lambda: scrub(server)["damages"] == 0, "a pass without damage")
        assert server.get("/healthz") == {"status": "ok"}
        done = subprocess.run([context.binary, "check-store", f"{server.dir}/store", "--json"], capture_output=True, text=True)
        assert done.returncode == 0, done.stdout
        server.kill()
        server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 201


def outlives(context, harm):
    """harm(path) hits each index file of a running server."""
    def check(wire):
        assert wire.api("STREAM.INFO.S")["state"] == state
        for key in range(0, 20_000, 97):
            reply = wire.api("STREAM.MSG.GET.S", {"last_by_subj": f"S.key{key}"})
            assert reply.get("message", {}).get("seq") == key + 1, reply

    with Server(context.binary, monitor=True, jetstream=" scrub: off, checkpoint_bytes: 1M\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"]})
            for key in range(20_000):
                wire.pub(f"S.key{key}", "x" * 100)
            wire.request("S.end", "end")
            state = wire.api("STREAM.INFO.S")["state"]
        server.stop()
        server.start()  # nothing of the index file is on the heap now
        with Wire(server.port) as wire:
            check(wire)
            server.until_at_rest()
            pattern = f"{server.dir}/store/jetstream/idx/*.run"
            hit = sorted(glob.glob(pattern), key=lambda path: int(path.split(".")[-2]))
            assert hit
            harm(hit[0])
            for path in hit[1:]:
                with contextlib.suppress(FileNotFoundError):  # merged already, with the first
                    harm(path)
            check(wire)
            until(lambda: not set(hit) & set(glob.glob(pattern)), "the files are replaced")
        server.kill()
        logged = len(server.log_text())
        server.start()
        with Wire(server.port) as wire:
            check(wire)
        assert "damaged" not in server.log_text()[logged:]


@test()
def overwriting_an_open_index_file_changes_no_answer(context):
    def overwrite(path):
        with open(path, "r+b") as file:
            flipped = bytes(byte ^ 1 for byte in file.read())
            file.seek(0)
            file.write(flipped)

    outlives(context, overwrite)


@test()
def cutting_an_open_index_file_changes_no_answer(context):
    outlives(context, lambda path: os.truncate(path, 5000))


@test()
def an_index_file_in_which_the_scrubber_finds_damage_is_replaced(context):
    with Server(context.binary, SYSTEM, monitor=True, jetstream=" scrub: off, checkpoint_bytes: 1M\n") as server:
        with Wire(server.port) as wire:
            fill(wire, streams="S", count=600)
            server.until_at_rest()
        server.stop()
        runs = glob.glob(f"{server.dir}/store/jetstream/idx/*.run")
        assert runs
        server.start()
        with Wire(server.port) as wire:
            for run in runs:
                flip(run, 4096 + 8)
            found = scrub(server)
            assert found["damages"] >= 1, found
            for i in range(200):
                wire.pub("S.x", "y" * 10_000)
            wire.request("S.x", "last")
            until(lambda: not any(map(os.path.exists, runs)), "the files are replaced")
            state = wire.api("STREAM.INFO.S")["state"]
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"] == state
            for seq in (1, 100, 300, 601, 802):
                assert "message" in wire.api("STREAM.MSG.GET.S", {"seq": seq}), seq
        assert scrub(server)["passes"] == 1


@test()
def an_encrypted_store_is_scrubbed_too_and_its_runs_heal(context):
    with Server(context.binary, SYSTEM, monitor=True, jetstream=' scrub: off, checkpoint_bytes: 1M, key: "a key that is long enough for a test"\n') as server:
        store = f"{server.dir}/store/jetstream"
        with Wire(server.port) as wire:
            fill(wire, count=500)
            server.until_at_rest()
            clean = scrub(server)
            assert clean["damages"] == 0 and clean["segments"] >= 1, clean
            before = set(glob.glob(store + "/idx/*.run"))
            assert before
            for run in before:
                flip(run, 4096 + 8)
            assert scrub(server)["damages"] >= 1
            until(lambda: not before & set(glob.glob(store + "/idx/*.run")) and glob.glob(store + "/idx/*.run"), "new runs")
            until(lambda: scrub(server)["damages"] == 0, "a pass without damage")
            flip(store + "/log/1.log", block_after(store + "/log/1.log", 1 << 20) + 5000)  # in its first record
            assert scrub(server)["damages"] == 1
            until(lambda: "streams were checked for corrupt messages" in server.log_text(), "the marks")
            damaged = [(name, seq) for name in "ST" for seq in range(1, 502) if "message" not in wire.api(f"STREAM.MSG.GET.{name}", {"seq": seq})]
            assert len(damaged) == 1, damaged
