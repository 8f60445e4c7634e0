#!/usr/bin/env python3
"""What work in the background does to puts: their latency when nothing else goes on, and beside checkpoints, cleaning, scrubbing.

  background.py --binary PATH --generator build/bench/many_puts [--keys 1000000] [--rate 5000] [--seconds 10] [--steady]

A bucket of so many keys, synced puts of 128 B over all of them at a fixed rate, latency from when each was due. Before each part the server starts
anew on the same store with only the one kind of work allowed. The longest turn of a worker is by the clock on the wall.
--steady (as root): without the puts that a pause of the machine has met; "chrt -r 1 background.py --steady ..." tells most of the server alone."""
import argparse, glob, json, os, re, subprocess, sys, threading, time, urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests"))
from lib.server import Server  # noqa: E402
from lib.wire import Wire  # noqa: E402

SYSTEM = "accounts { $SYS { users: [ {user: admin, password: pw} ] } }\n"
ADMIN = {"user": "admin", "pass": "pw"}
SEGMENTS = " segment_bytes: 16777216\n"
KINDS = {
    "quiet": " checkpoint_bytes: 64G\n clean: false\n scrub: off\n",
    "checkpoints": " checkpoint_bytes: 4M\n clean: false\n scrub: off\n",
    "cleaning": " checkpoint_bytes: 16M\n scrub: off\n",
    "scrub": " checkpoint_bytes: 64G\n clean: false\n",
}


def generate(options, server, keys, subject="$KV.B.k*", **more):
    command = [options.generator, "--port", str(server.port), "--stream", "KV_B", "--subject", subject, "--streams", str(keys)]
    for name, value in more.items():
        command += ["--" + name, str(value)]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=600).stdout)


def load(options, server):
    """Every key once, then half of them anew, spread evenly."""
    with Wire(server.port, timeout=60) as wire:
        wire.api("STREAM.CREATE.KV_B", {"name": "KV_B", "subjects": ["$KV.B.>"], "max_msgs_per_subject": 1, "allow_direct": True})
        while wire.api("STREAM.INFO.KV_B")["state"]["messages"] < options.keys:
            generate(options, server, options.keys, seconds=max(2, options.keys // 100_000), outstanding=1024)
    for digit in range(5):
        generate(options, server, options.keys // 10, f"$KV.B.k*{digit}", seconds=1, outstanding=1024)


def longest_turn_ms(server):
    with urllib.request.urlopen(server.monitor + "/metrics?streams=0", timeout=30) as page:
        found = re.findall(r"^holdwater_worker_longest_turn_seconds\{.*\} (\S+)$", page.read().decode(), re.M)
    return max(map(float, found)) * 1000


def scrub_on(server, ended):
    """A pass after the other."""
    with Wire(server.port, ADMIN, timeout=30) as wire:
        while not ended.wait(0.05):
            wire.request("$SYS.REQ.SERVER.PING.SCRUB")


def done_so_far(server, kind):
    if kind == "scrub":
        return {"read_bytes": server.get("/scrubz").get("bytes", 0)}
    space = server.get("/jsz")["hw_store"]
    return {"moved_bytes": space["moved_bytes"], "checkpoint": max([0, *(os.stat(path).st_mtime_ns for path in glob.glob(f"{server.dir}/store/jetstream/checkpoint*"))])}


def measure(options, directory, kind):
    with Server(options.binary, SYSTEM, directory=directory, jetstream=SEGMENTS + KINDS[kind], monitor=True, wait=120) as server:
        time.sleep(2)
        ended, scrubber = threading.Event(), None
        if kind == "scrub":
            scrubber = threading.Thread(target=scrub_on, args=(server, ended))
            scrubber.start()
        before = done_so_far(server, kind)
        longest_turn_ms(server)
        said = generate(options, server, options.keys, seconds=options.seconds, rate=options.rate, outstanding=8192, steady=int(options.steady))
        turn, after = longest_turn_ms(server), done_so_far(server, kind)
        if scrubber:
            ended.set()
            scrubber.join()
    return said, turn, {name: after[name] - before[name] for name in after}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--generator", required=True)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rate", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--steady", action="store_true")
    options = parser.parse_args()
    home = Server(options.binary, jetstream=SEGMENTS + KINDS["quiet"], monitor=True)
    try:
        with Server(options.binary, SYSTEM, directory=home.dir, jetstream=SEGMENTS + KINDS["quiet"], monitor=True) as server:
            load(options, server)
        quiet = None
        for kind in [*KINDS, "quiet"]:  # once more: the machine may not have been the same all the time
            said, turn, work = measure(options, home.dir, kind)
            quiet = quiet or said
            print(f"{kind}: p50 {said['p50_us']} us, p99 {said['p99_us']} us ({said['p99_us'] / quiet['p99_us']:.2f} of quiet), at most {said['max_us']} us; longest turn {turn:.2f} ms; {said['paused'] / said['puts']:.1%} left out; {work}", flush=True)
    finally:
        home.close()


if __name__ == "__main__":
    main()
