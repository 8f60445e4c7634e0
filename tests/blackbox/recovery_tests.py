"""While a large store is read at the start: /healthz says so, clients wait at the door and are let in, signals are heeded."""
import glob, json, os, re, signal, socket, threading, time, urllib.error, urllib.request

from lib.blackbox.reloads import accounts, restart_with
from lib.blackbox.reloads import login
from run import test
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from lib.blackbox.starts import health, launch

MESSAGES = 500_000
RECORD_HEADER_BYTES, RECORD_INDEX_AT = 40, 16


def fill(server):
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        wire.sub("_R")
        for i in range(0, MESSAGES, 1000):
            wire.send(b"".join(b"PUB s.%d 40\r\n%040d\r\n" % (k % 100, k) for k in range(i, i + 1000)))
            if i % 10_000 == 9000:
                wire.api("STREAM.INFO.S")
        until(lambda: wire.api("STREAM.INFO.S")["state"]["messages"] == MESSAGES, "the messages")


@test(heavy=True)
def a_server_that_recovers_answers_healthz_and_lets_clients_wait(context):
    with Server(context.binary, jetstream=" checkpoint_bytes: 4G\n") as server:
        fill(server)
        server.kill()
        port, monitor = free_port(), free_port()
        process = launch(context, server, port, monitor)
        try:
            greeted = {}

            def connect():
                """In the first moment in which somebody listens."""
                while "at" not in greeted:
                    try:
                        with socket.create_connection(("127.0.0.1", port), HANG_S) as client:
                            greeted["from"] = time.monotonic()
                            client.settimeout(HANG_S)
                            greeted["line"] = client.recv(4)
                            greeted["at"] = time.monotonic()
                    except ConnectionRefusedError:
                        time.sleep(0.001)

            def page(path):
                with urllib.request.urlopen(f"http://127.0.0.1:{monitor}{path}", timeout=HANG_S) as response:
                    return json.loads(response.read())
            client = threading.Thread(target=connect)
            client.start()
            until(lambda: health(monitor)[0], "the first answer")
            first = health(monitor)
            detailed, alive = health(monitor, "?details=1"), health(monitor, "?js-enabled-only=1")
            assert first[0] == 503 and first[1]["status"] == "unavailable" and first[1]["error"].startswith("JetStream is recovering: "), first
            assert detailed[0] == 503 and detailed[1]["errors"][0]["type"] == "JETSTREAM", detailed
            assert alive == (200, {"status": "ok"}), alive  # who asks this restarts a server that is not well
            until(lambda: "; 1 stream is not ready: '$G > S'" in health(monitor)[1].get("error", ""), "the name of the stream")
            of_stream, detailed = health(monitor, "?account=$G&stream=S"), health(monitor, "?details=1")
            assert of_stream[0] == 503 and of_stream[1]["error"].startswith('JetStream stream "S" on account "$G" is recovering: '), of_stream
            assert [e["type"] for e in detailed[1]["errors"]] == ["JETSTREAM", "STREAM"] and detailed[1]["errors"][1]["stream"] == "S", detailed
            assert page("/jsz")["hw_recovering"]["streams_not_ready"] == 1
            assert page("/varz")["connections"] == 0
            with urllib.request.urlopen(f"http://127.0.0.1:{monitor}/metrics", timeout=HANG_S) as response:
                text = response.read().decode()
            assert re.search(r"^holdwater_streams_not_ready{.*} 1$", text, re.M) and re.search(r"^gnatsd_healthz_status{.*} 1$", text, re.M), text
            assert health(monitor)[0] == 503  # those were answered meanwhile
            until(lambda: health(monitor)[0] == 200, "the end of the recovery")
            assert page("/jsz")["messages"] == MESSAGES
            assert health(monitor) == (200, {"status": "ok"})
            client.join()
            assert greeted["line"] == b"INFO" and greeted["at"] - greeted["from"] > 0.01, greeted
            with Wire(port) as wire:
                assert wire.api("STREAM.INFO.S")["state"]["messages"] == MESSAGES
            process.send_signal(signal.SIGTERM)
            assert process.wait(HANG_S) == 0
        finally:
            if process.poll() is None:
                process.kill()
                process.wait()


@test(heavy=True)
def a_server_that_recovers_can_be_stopped_and_keeps_everything(context):
    with Server(context.binary, jetstream=" checkpoint_bytes: 4G\n") as server:
        fill(server)
        server.kill()
        port, monitor = free_port(), free_port()
        process = launch(context, server, port, monitor)
        try:
            until(lambda: health(monitor)[0] == 503, "the first answer")
            waiting = socket.create_connection(("127.0.0.1", port), HANG_S)
            process.send_signal(signal.SIGTERM)
            assert process.wait(HANG_S) == 0
            waiting.close()
        finally:
            if process.poll() is None:
                process.kill()
                process.wait()
        server.start()
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == MESSAGES


def store_files(server, pattern):
    return glob.glob(f"{server.dir}/store/jetstream/{pattern}")


def rot(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(b"rot")


def rot_index_files(server):
    """In the first section: both copies of the positions stay whole."""
    """Beyond what their parity repairs."""
    for path in *store_files(server, "idx/*.run"), *store_files(server, "parity.*"):
        rot(path, 4096)


def rot_entry(server, text):
    (path,) = store_files(server, "log/1.log")
    with open(path, "rb") as file:
        rot(path, file.read().rindex(text))


def publish(wire, count):
    for _ in range(count):
        wire.request("S", bytes(2000))


def missing(wire, count):
    return [seq for seq in range(1, count + 1) if "error" in wire.api("STREAM.MSG.GET.S", {"seq": seq})]


@test()
def a_damaged_index_file_costs_nothing_while_its_stream_is_not_served(context):
    store = " checkpoint_bytes: 64KB, segment_bytes: 256KB\n"
    with Server(context.binary, accounts("A", "B"), jetstream=store, monitor=True) as server:
        with login(server, "A") as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            publish(wire, 600)
        server.stop()
        rot_index_files(server)
        restart_with(server, "", accounts("B"))
        assert "index file is corrupt" in server.log_text()
        server.until_at_rest()
        restart_with(server, "", accounts("A", "B"))
        with login(server, "A") as wire:
            assert missing(wire, 600) == []


@test()
def a_damaged_checkpoint_costs_nothing_after_a_start_with_a_damaged_index_file(context):
    with Server(context.binary, jetstream=" checkpoint_bytes: 64KB, clean: false\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            publish(wire, 600)
        server.stop()
        rot_index_files(server)
        damaged = set(store_files(server, "idx/*.run"))
        server.start()
        assert "index file is corrupt" in server.log_text()
        until(lambda: not damaged & set(store_files(server, "idx/*.run")), "the damaged files to go")
        server.stop()
        rot(max(store_files(server, "checkpoint.[0-9]*"), key=lambda path: int(path.rsplit(".", 1)[1])), 100)
        server.start()
        assert "damaged checkpoint set aside" in server.log_text()
        with Wire(server.port) as wire:
            assert missing(wire, 600) == []


@test()
def a_lost_message_keeps_its_sequence_when_the_index_file_is_damaged(context):
    with Server(context.binary, jetstream=" checkpoint_bytes: 64KB\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "max_msgs": 600})
            wire.request("S", b"the first one")
            publish(wire, 1)
        server.kill()
        rot_entry(server, b"the first one")
        server.start()
        with Wire(server.port) as wire:
            publish(wire, 598)
        server.stop()
        rot_index_files(server)
        server.start()
        assert "index file is corrupt" in server.log_text()
        with Wire(server.port) as wire:
            state = wire.api("STREAM.INFO.S")["state"]
            assert state["messages"] == 600 and state["lost"]["msgs"] == [1], state
            publish(wire, 2)
            assert missing(wire, 602) == [1, 2]


@test()
def a_stream_without_its_account_takes_a_lost_config_from_the_catalog(context):
    with Server(context.binary, accounts("A", "B")) as server:
        with login(server, "A") as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "max_msgs": 1})
            wire.api("STREAM.UPDATE.S", {"name": "S", "description": "no limit"})
            publish(wire, 10)
        server.kill()
        rot_entry(server, b"no limit")
        restart_with(server, "", accounts("B"))
        assert "entry lost by the disk" in server.log_text()
        restart_with(server, "", accounts("A", "B"))
        with login(server, "A") as wire:
            assert missing(wire, 10) == []


@test()
def an_old_entry_that_rots_into_the_next_index_costs_only_itself(context):
    with Server(context.binary, jetstream=" checkpoint_bytes: 64KB\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            wire.request("S", b"the first one")
            publish(wire, 599)
        server.stop()
        (path,) = store_files(server, "log/1.log")
        with open(path, "r+b") as file:
            file.seek(file.read().rindex(b"Sthe first one") - RECORD_HEADER_BYTES + RECORD_INDEX_AT)
            next_index = int.from_bytes(file.read(8), "little") + 600
            file.seek(-8, os.SEEK_CUR)
            file.write(next_index.to_bytes(8, "little"))
        rot_index_files(server)
        server.start()
        assert "index file is corrupt" in server.log_text()
        with Wire(server.port) as wire:
            assert missing(wire, 600) == [1]
            assert wire.api("STREAM.INFO.S")["state"]["last_seq"] == 600
