"""The recipes run with a stored key while each server of a cluster hangs or is killed."""

import base64
import re
import signal
import sys
from pathlib import Path

from lib.cluster.rig import ask
from lib.processes import Process
from lib.server import until

HERE = Path(__file__).resolve().parent
ACTIVITIES = ("queued", "done", "limited", "logged", "cached")
WORKLOADS = {
    "python": ([sys.executable, HERE / "workload.py"], (*ACTIVITIES, "locked")),
    "javascript": (["node", HERE / "workload.mjs"], ACTIVITIES),
}
ROUNDS = 5  # of each activity, between two events


def dead_letters(wire, known):
    """Adds the new ones to known, a list."""
    for seq in range(len(known) + 1, ask(wire, "STREAM.INFO.example_dead")["state"]["last_seq"] + 1):
        known.append(int(base64.b64decode(ask(wire, "STREAM.MSG.GET.example_dead", {"seq": seq})["message"]["data"])))
    return known


def run(language, folder, servers, env):
    (words, activities), log = WORKLOADS[language], folder / "workload.log"

    def numbers(activity):
        return [int(n) for n in re.findall(rf"(?m)^{activity} (\d+)\n", log.read_text())]

    def until_all_go_on():
        for activity, before in {name: len(numbers(name)) for name in activities}.items():
            until(lambda: len(numbers(activity)) >= before + ROUNDS, activity)

    def leader_of(stream):
        with servers[0].wire() as wire:
            name = ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info: info.get("cluster", {}).get("leader"))["cluster"]["leader"]
        return next(server for server in servers if server.name == name)

    def fail(server, hangs=False):
        if hangs:
            server.signal(signal.SIGSTOP)
            until_all_go_on()
        server.kill()
        until_all_go_on()
        server.start()
        server.cluster.until_healthy()

    workload = Process(words, log, env=env)
    try:
        until_all_go_on()
        for server in servers:
            fail(server)
        fail(leader_of("example_dead"), hangs=True)
        queued, dead = set(numbers("queued")), []
        with servers[0].wire() as wire:

            def missing():
                return queued - set(numbers("done")) - set(dead_letters(wire, dead))

            until(lambda: not missing(), missing)
            assert len(set(dead)) == len(dead) and {n for n in queued if n % 3 == 0} <= set(dead)
            assert any(n % 5 == 0 for n in numbers("done")), "no job succeeded at its second attempt"
            last_seq = ask(wire, "STREAM.INFO.example_jobs")["state"]["last_seq"]
            ask(wire, "STREAM.INFO.example_jobs", wanted=lambda info: info.get("state", {}).get("first_seq", 0) > last_seq)
            cache = ask(wire, "STREAM.INFO.KV_example_cache")
            assert cache["state"]["first_seq"] > 1 and cache["state"]["bytes"] <= cache["config"]["max_bytes"], cache
    finally:
        workload.kill()
        workload.wait()
