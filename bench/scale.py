#!/usr/bin/env python3
"""What short runs on one core do not show. Servers and load share all cores."""

import argparse
import mmap
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from expiring import STREAM, Sessions
from harness import Figures, Generator, Server, Wire, add_generator_options, started, until
from reading import GROUPS, api, measure, requests
from workers import compare_workers

MIB = 2**20
START_S_MAX = 3600


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.binary: str = options.binary
        self.scale: float = options.scale
        self.replicas: int = options.replicas
        self.load = Generator(options).run

    def count(self, full: int) -> int:
        return max(1, round(full * self.scale))

    def seconds(self, full: float) -> float:
        return max(0.2, full * self.scale)


def show(text: str) -> None:
    print(text, flush=True)


def proc_field(server: Server, file: str, name: str) -> int:
    lines = Path(f"/proc/{server.process.pid}/{file}").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{name}:"))


def written(server: Server) -> int:
    return proc_field(server, "io", "write_bytes")


def disk_mib(server: Server) -> int:
    """du complains of files that go meanwhile, and counts the others."""
    done = subprocess.run(["du", "-sm", f"{server.dir}/store"], capture_output=True, text=True)
    return int(done.stdout.split()[0])


def memory(server: Server) -> str:
    heap, mapped, peak = (
        proc_field(server, "status", name) >> 10 for name in ("RssAnon", "VmRSS", "VmHWM")
    )
    return f"memory {heap} MiB (with mapped files {mapped}, peak {peak})"


def latencies(figures: Figures) -> str:
    values = (f"{figures[f'{name}_us'] / 1000:.2f}" for name in ("p50", "p99", "p999", "max"))
    return f"p50 / p99 / p999 / max {' / '.join(values)} ms"


def load_with_peak(bench: Bench, servers: list[Server], workload: str) -> tuple[Figures, int]:
    """Also the most MiB that the first server's store has taken meanwhile."""
    peak = 0
    with ThreadPoolExecutor(1) as pool:
        loading = pool.submit(bench.load, servers, workload)
        while not loading.done():
            time.sleep(0.2)
            peak = max(peak, disk_mib(servers[0]))
    return loading.result(), peak


def has_stream(server: Server, stream: str) -> bool:
    with Wire(server.port) as wire:
        info = wire.api(f"STREAM.INFO.{stream}", timeout=2)
    return isinstance(info, dict) and "state" in info


def restart(server: Server, stream: str, after: str = "kill") -> str:
    """A member of a cluster is back when it is healthy, a single server when it has the stream."""
    if after == "shutdown":
        server.stop()
    server.kill()
    if after == "wipe":
        shutil.rmtree(f"{server.dir}/store")
    began = time.monotonic()
    server.start()
    if hasattr(server, "health"):
        until(lambda: server.health()[0] == 200, "health", START_S_MAX)
    else:
        until(lambda: has_stream(server, stream), "the stream", START_S_MAX)
    seconds, read = time.monotonic() - began, proc_field(server, "io", "rchar") // MIB
    return f"back {seconds:.1f} s after a {after}, {read} MiB read"


def make_leader(server: Server, stream: str) -> Server:
    """So that what is read next comes from this server's copy."""
    with Wire(server.port) as wire:

        def leads() -> bool:
            info = wire.api(f"STREAM.INFO.{stream}", timeout=2)
            if isinstance(info, dict) and info.get("cluster", {}).get("leader") == server.name:
                return True
            body = {"placement": {"preferred": server.name}}
            wire.api(f"STREAM.LEADER.STEPDOWN.{stream}", body, timeout=2)
            time.sleep(0.5)
            return False

        until(leads, f"{server.name} as the leader")
    return server


def check(bench: Bench, server: Server, scan: str, count: int, digest: float) -> str:
    """Reads the whole stream, and compares sequences and values with what was acknowledged."""
    figures = bench.load([server], f"scan {scan}")
    if (figures["ops"], figures["digest"]) != (count, digest % 2**64):
        raise RuntimeError(f"not {count} messages with the digest {digest % 2**64}: {figures}")
    return (
        f"all {count:,} messages are as written, read in {figures['sec']:.0f} s, {memory(server)}"
    )


def kill_and_wipe(servers: list[Server], stream: str, check: Callable[[Server], str]) -> None:
    for server, after in (servers[1], "kill"), (servers[2], "wipe"):
        show(f"{restart(server, stream, after)}, {memory(server)}")
        show(check(make_leader(server, stream)))


def events(bench: Bench) -> None:
    """one stream grows to 100 million messages: CPU, bytes written, memory, start, a seek"""
    step, digest = bench.count(10_000_000), 0
    with started(bench.binary, 1, "") as servers:
        server = servers[0]
        for steps in range(1, 11):
            reuse = " --reuse" if steps > 1 else ""
            figures = bench.load(servers, f"jspub --size 32 --n {step} --window 1024{reuse}")
            digest += int(figures["digest"])
            show(
                f"{steps * step:,} messages: {figures['cpu_us_op']:.2f} µs of CPU, longest wait "
                f"{figures['max_us'] / 1000:.0f} ms, {figures['disk_bytes'] / MIB:.0f} MiB "
                f"written, disk {disk_mib(server)} MiB, {memory(server)}"
            )
        show(f"{restart(server, 'BENCH')}, {memory(server)}")
        with Wire(server.port) as wire:
            began = time.monotonic()
            config = {"deliver_policy": "by_start_sequence", "opt_start_seq": 5 * step}
            api(wire, "CONSUMER.CREATE.BENCH.c", {"stream_name": "BENCH", "config": config})
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.BENCH.c", "1", wire.new_inbox())
            if not (message := wire.take()) or not message.reply:
                raise RuntimeError(f"no message from the middle: {message}")
            seconds = time.monotonic() - began
        show(f"first message from the middle after {seconds:.2f} s, {memory(server)}")
        show(check(bench, server, "--name BENCH --size 32", 10 * step, digest))


def keys(bench: Bench) -> None:
    """a bucket grows to 30 million keys, and some are overwritten: CPU, memory, disk, start"""
    count = bench.count(30_000_000)
    bucket = f"--keys {count} --size 32 --window 1024"
    with started(bench.binary, bench.replicas, "") as servers:
        server, after = servers[0], 0
        for puts, how in (count, "--seqkeys"), (count // 10, "--reuse"):
            figures = bench.load(servers, f"kvput {bucket} --n {puts} {how}")
            show(
                f"{puts:,} puts to {count:,} keys: {figures['cpu_us_op']:.2f} µs of CPU, longest "
                f"wait {figures['max_us'] / 1000:.0f} ms, {figures['disk_bytes'] / MIB:.0f} MiB "
                f"written, disk {disk_mib(server)} MiB, {memory(server)}"
            )
            show(f"{restart(server, 'KV_b')}, {memory(server)}")
            if len(servers) > 1:
                make_leader(server, "KV_b")
            gets = bench.load(servers, f"kvget {bucket} --reuse --n {count // 30}")
            show(f"a get at random: {gets['cpu_us_op']:.2f} µs of CPU, {memory(server)}")
            scan = f"--name KV_b --size 32 --after {after}"
            show(check(bench, server, scan, count, figures["digest"]))
            after += puts
        show(f"{restart(server, 'KV_b', 'shutdown')}, {memory(server)}")


def reads(bench: Bench) -> None:
    """new replicas, consumers, info and purges at 2 and 20 million messages: CPU, others' waits"""
    for count in bench.count(2_000_000), bench.count(20_000_000):
        for subjects in 100, max(100, count // 10):
            show(f"{count:,} messages on {subjects:,} subjects")
            with started(bench.binary, 3, "", "workers: 1\n") as servers:
                load = f"jspub --size 32 --n {count} --subjects {subjects} --groups {GROUPS}"
                bench.load(servers, f"{load} --window 1024 --replicas 1")
                with Wire(servers[0].port) as wire:
                    leader = api(wire, "STREAM.INFO.BENCH")["cluster"]["leader"]
                servers.sort(key=lambda server: server.name != leader)
                with Wire(servers[0].port) as wire:
                    for name, request in requests(wire, count):
                        show(f"  {name:52} {measure(servers, request)}")
                show(f"  {memory(servers[0])}")


def written_at_rest(bench: Bench, server: Server) -> int:
    while True:
        before = written(server)
        time.sleep(max(5, bench.seconds(10)))  # longer than the cleaner waits before it tidies
        if written(server) - before < MIB:
            return written(server)


def neighbour(bench: Bench) -> None:
    """a few puts to a bucket of ten million keys, while a stream fills the log: bytes written"""
    keys, totals = bench.count(10_000_000), []
    bucket = f"kvput --name large --keys {keys} --size 32 --window 1024"
    with started(bench.binary, 1, "") as servers:
        bench.load(servers, f"{bucket} --seqkeys --n {keys}")
        after = written_at_rest(bench, servers[0])
        for puts in 0, bench.count(10_000):
            before = after
            for _ in range(4):
                if puts:
                    bench.load(servers, f"{bucket} --reuse --n {puts}")
                bench.load(servers, f"jspub --size 16000 --n {bench.count(17_000)} --window 64")
                after = written_at_rest(bench, servers[0])
            totals.append(after - before)
            show(f"with {4 * puts:,} puts to the bucket: {totals[-1] // MIB} MiB written")
    show(f"the puts raise all writing by a factor of {totals[1] / totals[0]:.2f}")


def sessions(bench: Bench) -> None:
    """three replicas of 500,000 keys of 1 KiB, overwritten at random: latency, bytes, disk"""
    keys, peak = bench.count(500_000), 0
    bucket = f"kvput --keys {keys} --size 1024"
    with started(bench.binary, 3, "") as servers:
        bench.load(servers, f"{bucket} --seqkeys --n {keys} --window 256")
        for _ in range(3):  # long ones, as the generator draws the same keys each time
            before = written(servers[0])
            workload = f"{bucket} --reuse --n {4 * keys} --conns 16 --window 16"
            figures, disk = load_with_peak(bench, servers, workload)
            peak = max(peak, disk)
            times = (written(servers[0]) - before) / figures["ops"] / 1024
            show(
                f"{figures['ops_s']:.0f}/s, {figures['cpu_us_op']:.1f} µs of CPU, "
                f"{latencies(figures)}, written {times:.2f} times, disk {disk} MiB, "
                f"{memory(servers[0])}"
            )
        show(f"the disk peaks at {peak * 1024 / keys:.1f} times the values")
        scan = f"--name KV_b --size 1024 --after {9 * keys}"  # the digest is the last load's
        kill_and_wipe(servers, "KV_b", lambda at: check(bench, at, scan, keys, figures["digest"]))


def expiry(bench: Bench) -> None:
    """an hour of 1,500 puts a second to sessions with a TTL, on three replicas: disk, memory"""
    bucket, rate = Sessions(max(40, round(bench.seconds(300)))), 1500
    with started(bench.binary, 3, "") as servers:
        with Wire(servers[0].port) as wire:
            api(wire, f"STREAM.CREATE.{STREAM}", bucket.config)
            began = time.monotonic()
            for _ in range(30):
                for _ in range(bench.count(120) * 10):
                    bucket.put(wire, rate // 10)
                    time.sleep(max(0, began + bucket.puts / rate - time.monotonic()))
                bucket.forget_old()
                state = api(wire, f"STREAM.INFO.{STREAM}")["state"]
                show(
                    f"{(time.monotonic() - began) / 60:.1f} min: {state['messages']:,} sessions of "
                    f"{state['bytes'] // MIB} MiB, {written(servers[0]) // MIB} MiB written, disk "
                    f"{' / '.join(str(disk_mib(server)) for server in servers)} MiB, "
                    f"{memory(servers[0])}"
                )
        show(f"{bucket.puts:,} puts, of which {bucket.repeated} were repeated")
        kill_and_wipe(servers, STREAM, bucket.check)


def objects(bench: Bench) -> None:
    """three replicas of an object bucket of 10 GiB: bytes written, memory, start, rebuild"""
    with started(bench.binary, 3, "") as servers:
        figures = bench.load(servers, f"objput --n {bench.count(81_920)} --window 16")
        show(
            f"{figures['ops'] / 8:.0f} MiB put: {written(servers[0]) // MIB} MiB written, "
            f"disk {disk_mib(servers[0])} MiB, {memory(servers[0])}"
        )
        scan, count = "--name OBJ_b --size 131072", int(figures["ops"]) + 1  # and the metadata
        kill_and_wipe(servers, "OBJ_b", lambda at: check(bench, at, scan, count, figures["digest"]))


def take_majority(servers: list[Server]) -> Server:
    """Leaves a stream of two replicas with an entry that cannot commit. Returns its leader."""
    with Wire(servers[0].port) as wire:
        api(wire, "STREAM.CREATE.TWO", {"name": "TWO", "subjects": ["two"], "num_replicas": 2})
        until(lambda: (ack := wire.request("two", "x", timeout=2)) and ack.data, "an ack")
        group = api(wire, "STREAM.INFO.TWO")["cluster"]
    named = {server.name: server for server in servers}
    leader, follower = named[group["leader"]], named[group["replicas"][0]["name"]]
    follower.signal(signal.SIGSTOP)
    with Wire(leader.port) as wire:
        wire.request("two", "in flight when the follower dies", timeout=0.2)
    follower.kill()
    return leader


def orphan(bench: Bench) -> None:
    """10 MB of values are overwritten, beside a stream that has lost its majority: disk"""
    bucket = "kvput --keys 1000 --size 10000 --window 32 --replicas 3"
    puts = bench.count(100_000)
    with started(bench.binary, 3, "") as servers:
        bench.load(servers, f"{bucket} --n 1000")
        leader = take_majority(servers)
        time.sleep(10)  # for the elections of the bucket and the catalog
        for steps in range(1, 7):
            before = written(leader)
            _, disk = load_with_peak(bench, [leader], f"{bucket} --reuse --n {puts}")
            times = (written(leader) - before) / puts / 10_000
            show(f"{steps * puts // 100} MB put: written {times:.2f} times, disk {disk} MiB")
        time.sleep(bench.seconds(30))
        show(f"{bench.seconds(30):.0f} s later: disk {disk_mib(leader)} MiB")


def cores(bench: Bench) -> None:
    """CPU, wake-ups and system calls with one worker and eight; the busiest thread's share"""
    for line in compare_workers(bench.binary, bench.load, bench.seconds(3)):
        show(line)


def bare_syncs(folder: str, seconds: float) -> Figures:
    """Writes and syncs one page at a time over written space, as a commit does at best."""
    size, page, took_us = 16 * MIB, mmap.mmap(-1, 4096), list[float]()
    descriptor = os.open(f"{folder}/bare", os.O_WRONLY | os.O_CREAT | os.O_DIRECT | os.O_DSYNC)
    try:
        os.pwrite(descriptor, mmap.mmap(-1, size), 0)
        page.write(os.urandom(len(page)))
        end = time.monotonic() + seconds
        while (began := time.monotonic()) < end:
            os.pwrite(descriptor, page, len(took_us) * len(page) % size)
            took_us.append((time.monotonic() - began) * 1e6)
    finally:
        os.close(descriptor)
    took_us.sort()
    shares = {"p50_us": 0.5, "p99_us": 0.99, "p999_us": 0.999, "max_us": 1}
    return {name: took_us[int(share * (len(took_us) - 1))] for name, share in shares.items()}


def tail(bench: Bench) -> None:
    """one put at a time on a new store, then a bare write and sync: the disk's share of the tail"""
    seconds = bench.seconds(20)
    for count in 1, 3:
        with started(bench.binary, count, "") as servers:
            figures = bench.load(servers, f"kvput --keys 10000 --time {seconds}")
            show(f"{count} server(s): {latencies(figures)}")
            show(f"bare: {latencies(bare_syncs(servers[0].dir, seconds))}")


RUNS = {
    run.__name__: run
    for run in (events, keys, reads, neighbour, sessions, expiry, objects, orphan, cores, tail)
}


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="\n".join(f"{name:10} {run.__doc__}" for name, run in RUNS.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("runs", nargs="+", choices=RUNS, metavar="RUN")
    parser.add_argument("--binary", required=True, help="Holdwater or nats-server")
    parser.add_argument("--scale", type=float, default=1, help="multiplies counts and times")
    parser.add_argument("--replicas", type=int, choices=(1, 3), default=1, help="of the run keys")
    add_generator_options(parser, can_pin=False)
    options = parser.parse_args()
    if options.scale <= 0:
        parser.error("--scale must be positive")
    bench = Bench(options)
    for name in options.runs:
        show(f"## {name}")
        RUNS[name](bench)


if __name__ == "__main__":
    main()
