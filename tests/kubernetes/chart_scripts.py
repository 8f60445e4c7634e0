"""Runs the chart's scripts as its pods would, with stand-ins for the Kubernetes API, for DNS and for the servers."""

import contextlib
import json
import os
import re
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from rendering import HANG_S, pod_of, render, with_pods

# The files "down" and "members" list servers. "ready" exists while any pod is ready, and "failed" if the own disk has failed.
# Each sleep brings the first server back that is down.
STAND_INS = {
    "holdwater": """case $* in
        *js-enabled-only=true) [ ! -e failed ] ;;
        healthcheck*) ! grep -qx "$(echo "$2" | cut -d/ -f3 | cut -d. -f1)" down ;;
        status*) [ -s members ] || exit 2; sed 's/$/  offline/' members; exit 1 ;;
        *) echo "$*" ;;
        esac""",
    "getent": '[ -e ready ] && [ "$2" = holdwater-ready.shop.svc ]',
    "sleep": 'echo "waits for $(head -n 1 down)"; sed -i 1d down',
}


@contextlib.contextmanager
def api(status: int) -> Iterator[tuple[dict[str, str], list[tuple[str, Any]]]]:
    """Gives the variables that lead a script to it, and the requests so far."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            assert self.headers["Authorization"] == "Bearer ours"
            requests.append((f"{self.command} {self.path}", json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
            self.send_response_only(status)
            self.end_headers()

        do_DELETE = do_POST

    Path("token").write_text("ours")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield {"API": f"http://127.0.0.1:{server.server_port}", "ACCOUNT": "."}, requests
        finally:
            server.shutdown()


def run(words: list[str], **env: str) -> subprocess.CompletedProcess[str]:
    env["PATH"] = f"{os.getcwd()}/bin:/usr/bin:/bin"
    return subprocess.run(words, env=env, capture_output=True, text=True, timeout=HANG_S)


def only_the_first_pod_makes_the_secret_and_never_for_data(_: Path) -> None:
    (container,) = pod_of(render({})["StatefulSet/holdwater"])["initContainers"]

    def start(status: int = 201, pod: int = 0, **more: str) -> tuple[int, list[tuple[str, Any]]]:
        with api(status) as (env, requests):
            done = run(container["command"], POD_NAME=f"holdwater-{pod}", SECRET="holdwater", DATA="volume", **env, **more)
        assert not re.search("[0-9a-f]{64}", done.stdout + done.stderr)
        return done.returncode, requests

    Path("volume/lost+found").mkdir(parents=True)
    (code, [(line, first)]), (code_if_there, [(_, second)]) = start(), start(409)
    assert (code, code_if_there, line, first["metadata"]) == (0, 0, "POST /secrets", {"name": "holdwater"})
    assert first["stringData"].keys() == {"APP_PASSWORD", "SYS_PASSWORD", "ROUTE_PASSWORD", "MONITOR_TOKEN", "STORE_KEY"}
    assert len({text for secret in (first, second) for text in secret["stringData"].values() if re.fullmatch("[0-9a-f]{64}", text)}) == 10
    assert start(403)[0] == 1
    assert start(pod=1) == start(pod=10) == start(STORE_KEY="known") == (0, [])
    Path("volume/jetstream").mkdir()
    assert start() == start(pod=1) == (1, [])
    assert start(STORE_KEY="known") == (0, [])


def a_server_stops_only_when_the_earlier_ones_are_well(_: Path) -> None:
    (container,) = pod_of(render({})["StatefulSet/holdwater"])["containers"]
    words = [word.replace("/proc/1/fd/2", "log") for word in container["lifecycle"]["preStop"]["exec"]["command"]]
    Path("bin").mkdir()
    for name, text in STAND_INS.items():
        Path("bin", name).write_text(f"#!/bin/sh\n{text}\n")
        Path("bin", name).chmod(0o755)

    def awaited(pod: int, down: str, members: str = "01234") -> str:
        for name, numbers in {"down": down, "members": members}.items():
            Path(name).write_text("".join(f"holdwater-{number}\n" for number in numbers))
        *waits, last = run(words, POD_NAME=f"holdwater-{pod}", HOLDWATER_CONFIG="conf").stdout.splitlines()
        assert last == "--signal ldm=1"
        return "".join(line[-1] for line in waits)

    Path("ready").touch()
    assert (awaited(2, "0"), awaited(4, "13"), awaited(2, "1", members="")) == ("0", "13", "1")
    assert awaited(2, "") == awaited(0, "12") == awaited(1, "12") == awaited(4, "3", members="012") == ""
    Path("failed").touch()
    assert awaited(2, "0") == ""
    Path("failed").unlink()
    Path("ready").unlink()
    assert awaited(2, "0") == ""


def a_corrected_upgrade_replaces_the_pods_that_are_down(_: Path) -> None:
    for states, stuck in {"ready ready down": [2], "down down down": [0, 1, 2], "ready down leaving": [1]}.items():
        resources = render({}, with_pods({"image": "holdwater:typo"}, states))
        (container,) = pod_of(resources["Job/holdwater-replace-1"])["containers"]
        (rule,) = resources["Role/holdwater-replace"]["rules"]
        assert (rule["verbs"], rule["resourceNames"]) == (["delete"], [f"holdwater-{number}" for number in stuck])
        for status, code in (409, 0), (403, 1), (200, 0):
            with api(status) as (env, requests):
                assert run(container["command"] + container["args"], **env).returncode == code
        assert requests == [(f"DELETE /pods/holdwater-{number}", {"preconditions": {"uid": f"uid-{number}"}}) for number in stuck]
    assert "Job/holdwater-replace-1" not in render({}, with_pods({"image": "holdwater:typo"}, "ready ready ready"))


TESTS = (
    only_the_first_pod_makes_the_secret_and_never_for_data,
    a_server_stops_only_when_the_earlier_ones_are_well,
    a_corrected_upgrade_replaces_the_pods_that_are_down,
)
