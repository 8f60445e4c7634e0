"""Two regions, and the failover from one to the other."""

import re
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from lib.cluster.rig import ask
from lib.server import HANG_S, until

IN_WEST = {"holdwater.read_replicas": "west"}
EAST, WEST = "east-1 east-2 east-3", "west-1 west-2 west-3"


def command(server, old, new, *more, user="sys"):
    return [server.binary, "failover", "--server", f"nats://{user}:{user}@{server.client_url}", "--from", old, "--to", new, *more]


def fail_over(server, *words, answer="", code=0, user="sys"):
    end = subprocess.run(command(server, *words, user=user), input=answer, capture_output=True, text=True, timeout=HANG_S)
    assert end.returncode == code, end
    return end.stdout + end.stderr


def interrupt_at(pattern, words):
    """The command may also end by itself once it has printed that."""
    with tempfile.NamedTemporaryFile() as log, subprocess.Popen(words, stdout=log, stderr=log) as process:
        said = Path(log.name).read_text
        try:
            until(lambda: re.search(pattern, said(), re.S), said)
        finally:
            process.kill()


def until_copied(wire, name, cluster, is_idle=True):
    def has_it(info):
        replicas = info.get("cluster", {}).get("read_replicas", [])
        return [one["cluster"] for one in replicas if one["current"] and not (is_idle and one["lag"])] == [cluster]

    return ask(wire, f"STREAM.INFO.{name}", wanted=has_it)


def until_unreachable(server, cluster):
    until(lambda: f"holdwater failover --from {cluster}" in str(server.health("?details=true")), f"the loss of {cluster}")


def metrics_of(server):
    with urllib.request.urlopen(f"{server.monitor}/metrics") as page:
        return [line for line in page.read().decode().splitlines() if not line.startswith("#")]


def metric(server, name, label):
    return [float(line.rsplit(" ", 1)[1]) for line in metrics_of(server) if line.startswith(name + "{") and label in line]
