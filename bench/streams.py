#!/usr/bin/env python3
"""Many small streams: memory of each, time of a start, durable puts spread over a thousand of them.

  streams.py --binary PATH [--streams 5000] [--messages 5] [--seconds 3] [--generator build/bench/many_puts] [--other NATS_SERVER] [--puts]

Memory is resident memory beyond that of the empty server. Puts (--puts: only these) need the generator, `ninja -C build bench/many_puts`: 256
outstanding on one connection, 128 B, in turn over all streams; the other binary does the same with sync_interval: always."""
import argparse, json, os, subprocess, sys, time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests"))
from lib.server import Server  # noqa: E402
from lib.wire import Msg, Wire  # noqa: E402

OUTSTANDING = 256


def cpu_s(pid):
    with open(f"/proc/{pid}/stat") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def resident_kb(pid):
    with open(f"/proc/{pid}/smaps_rollup") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("Rss:"))


def all_of(wire, requests):
    """Pipelined requests, each of which must succeed."""
    inbox, waiting = "_INBOX.many", 0
    sid = wire.sub(inbox)
    for subject, body in requests:
        wire.pub(subject, body, reply=inbox)
        waiting += 1
        while waiting >= OUTSTANDING:
            waiting -= take(wire)
    while waiting:
        waiting -= take(wire)
    wire.send(f"UNSUB {sid}\r\n")


def take(wire):
    msg = wire.take(lambda op: isinstance(op, Msg))
    assert msg and '"error"' not in str(msg.data), msg
    return 1


def create(wire, count):
    all_of(wire, ((f"$JS.API.STREAM.CREATE.S{i}", json.dumps({"name": f"S{i}", "subjects": [f"s{i}.>"]})) for i in range(count)))


def memory(binary, streams, messages):
    with Server(binary, wait=120) as server:
        with Wire(server.port, timeout=60) as wire:
            wire.api("STREAM.CREATE.W", {"name": "W", "subjects": ["w"]})
            empty = resident_kb(server.process.pid)

            def show(what, count=streams):
                print(f"{what}: {(resident_kb(server.process.pid) - empty) / count:.1f} KB a stream", flush=True)
            began = time.monotonic()
            create(wire, streams)
            print(f"{streams} streams made in {time.monotonic() - began:.2f} s")
            show("without messages")
            all_of(wire, ((f"s{i}.{k}", "x" * 100) for k in range(messages) for i in range(streams)))
            show(f"with {messages} messages of {messages} subjects")
            before = resident_kb(server.process.pid)
            all_of(wire, ((f"$JS.API.CONSUMER.CREATE.S{i}.C", json.dumps({"stream_name": f"S{i}", "config": {"name": "C", "durable_name": "C", "ack_policy": "explicit"}})) for i in range(streams)))
            print(f"a consumer: {(resident_kb(server.process.pid) - before) / streams:.1f} KB")
        server.kill()
        for how in ("kill -9", "a stop"):
            began = time.monotonic()
            server.start()
            with Wire(server.port, timeout=60) as wire:
                assert "error" not in wire.api(f"STREAM.INFO.S{streams - 1}")
                print(f"start after {how}: {time.monotonic() - began:.2f} s, {(resident_kb(server.process.pid) - empty) / streams:.1f} KB a stream with its consumer", flush=True)
            server.stop(60)


def pin(pid, core):
    for task in os.listdir(f"/proc/{pid}/task"):
        os.sched_setaffinity(int(task), {core})


def sync_times(path, end):
    """Seconds of one 4 KiB write with its fdatasync, some forty a second, sorted."""
    file, took = os.open(path, os.O_RDWR | os.O_CREAT), []
    os.pwrite(file, b"\0" * (1 << 20), 0)
    os.fsync(file)
    while time.monotonic() < end:
        began = time.monotonic()
        os.pwrite(file, b"x" * 4096, len(took) % 256 * 4096)
        os.fdatasync(file)
        took.append(time.monotonic() - began)
        time.sleep(0.025)
    os.close(file)
    return sorted(took)


def puts(binary, generator, streams, seconds):
    """(what the generator says, CPU of the server in us a put, sync times meanwhile). The server has core 0 for itself where there are two."""
    with Server(binary, jetstream=" sync_interval: always\n", wait=120) as server:
        with Wire(server.port, timeout=60) as wire:
            create(wire, streams)
        cores = sorted(os.sched_getaffinity(0))
        pin(server.process.pid, cores[0])
        before = cpu_s(server.process.pid)
        child = subprocess.Popen([generator, "--port", str(server.port), "--streams", str(streams), "--outstanding", str(OUTSTANDING), "--seconds", str(seconds)], stdout=subprocess.PIPE)
        pin(child.pid, cores[-1])
        syncs = sync_times(f"{server.dir}/probe", time.monotonic() + seconds)
        output, _ = child.communicate(timeout=60)
        assert child.returncode == 0, "the generator failed"
        said = json.loads(output)
        return said, (cpu_s(server.process.pid) - before) / said["puts"] * 1e6, syncs


def show_puts(name, binary, generator, streams, seconds):
    said, cpu, syncs = puts(binary, generator, streams, seconds)
    middle, high = (syncs[int((len(syncs) - 1) * part)] * 1e6 for part in (0.5, 0.99))
    print(f"{name}: {said['puts_per_second']:,} a second, p50 {said['p50_us']:,} us, p99 {said['p99_us']:,}, at most {said['max_us']:,}, {cpu:.1f} us of CPU each; "
          f"a 4 KiB write and sync meanwhile {middle:,.0f} us, p99 {high:,.0f}", flush=True)
    return said["puts_per_second"], cpu


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other")
    parser.add_argument("--generator")
    parser.add_argument("--streams", type=int, default=5000)
    parser.add_argument("--messages", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--puts", action="store_true")
    options = parser.parse_args()
    if not options.puts:
        memory(options.binary, options.streams, options.messages)
    if not options.generator:
        return
    for streams in (1, 1000):
        print(f"durable puts over {streams} streams")
        ours, cpu = show_puts("ours", options.binary, options.generator, streams, options.seconds)
        if options.other:
            theirs, their_cpu = show_puts("other", options.other, options.generator, streams, options.seconds)
            print(f"ratio {ours / theirs:.1f}, of CPU {cpu / their_cpu:.3f}", flush=True)


if __name__ == "__main__":
    main()
