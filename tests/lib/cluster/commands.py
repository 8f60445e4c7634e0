"""Runs `status`, `move` and the repair commands."""

import collections
import json
import os
import re
import shlex
import subprocess
import urllib.request

from lib.cluster.rig import ask, store
from lib.paths import ROOT
from lib.runner import Skip
from lib.server import HANG_S, until

LOGIN = {"NATS_USER": "sys", "NATS_PASSWORD": "sys"}
CODES = {"ok": 0, "warning": 1, "degraded": 1, "unknown": 2, "outage": 3, "restoring": 3}


def genuine(context):
    if "genuine" not in context.binaries:
        raise Skip("no genuine server")
    return context.binaries["genuine"]


def command(context, old, new, *words):
    return [context.binary, "move", "--from", old.url, "--to", new.url, *words]


def move(*words, code=0):
    done = subprocess.run(command(*words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == code, (done.returncode, done.stdout)
    return done.stdout


def make(wire, name, count=0, **config):
    ask(wire, f"STREAM.CREATE.{name}", {"name": name, "subjects": [name.lower()], **config})
    for at in range(count):
        store(wire, name.lower(), str(at))


def until_pulls_arrive(wire, stream, name="C"):
    """nats-server confirms a consumer before all servers know where its pulls go."""
    subject = f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}"
    until(lambda: (answer := wire.request(subject, "{", timeout=1)) and " 400 " in answer.headers)


def everything(wire, stream):
    """Config, last sequence, and the messages with their sequences, times and headers."""
    info = ask(wire, f"STREAM.INFO.{stream}")
    last = info["state"]["last_seq"]
    return info["config"], last, [wire.api(f"STREAM.MSG.GET.{stream}", {"seq": at + 1}).get("message") for at in range(last)]


def leafnodes(port):
    """The blocks of the old side and of the new one."""
    return (
        f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n',
        f'leafnodes {{ remotes: [{{url: "nats://a:a@127.0.0.1:{port}", account: A}}] }}\n',
    )


def repair(member, line, code, user="sys"):
    env = {name: value for name, value in os.environ.items() if not name.startswith(("NATS_", "HOLDWATER_OPERATOR"))}
    env |= {"NATS_URL": member.url, "NATS_USER": user, "NATS_PASSWORD": user}
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    done = subprocess.run([member.binary, *line.split(" ")], env=env, text=True, timeout=HANG_S, **pipes)
    assert code is None or done.returncode == code, (line, done.returncode, done.stdout)
    return done.stdout


def status(context, *words, **variables):
    env = {name: value for name, value in os.environ.items() if not name.startswith(("NATS_", "HOLDWATER_OPERATOR"))}
    done = subprocess.run([context.binary, "status", *words], env=env | variables, capture_output=True, text=True, timeout=HANG_S)
    return done.returncode, done.stdout + done.stderr


def until_shown(context, url, state, *texts):
    """Returns the screen."""
    seen = []

    def is_shown():
        code, screen = status(context, NATS_URL=url, **LOGIN)
        seen.append(screen)
        return code == CODES[state] and all(text in screen for text in (f"Status: {state}", *texts)) and screen

    return until(is_shown, lambda: seen[-1])


def until_reported(context, url, state):
    def report():
        code, text = status(context, "--json", "--server", url, **LOGIN)
        found = json.loads(text)
        assert code == CODES[found["status"]], text
        return found["status"] == state and found

    return until(report, state)


def listed(server):
    """How many findings of each kind its /clusterz has."""
    return collections.Counter(each["kind"] for each in server.get("/clusterz")["findings"])


def counted(server):
    """The same by its metric."""
    with urllib.request.urlopen(server.monitor + "/metrics?streams=0&consumers=0") as page:
        series = re.findall(r'(?m)^holdwater_findings{.*kind="(\w+)",severity="\w+"} (\d+)$', page.read().decode())
    assert series
    return {kind: int(count) for kind, count in series if count != "0"}


def follow(server, home, finding, start, *more, **values):
    """Runs the command in its next step that begins so, and returns the output. values: for its placeholders."""
    line = re.search(f"`({start}.*?)`", finding["next"])[1]
    program, *words = (str(values.get(word, word)) for word in shlex.split(line))
    user = "a" if program == "nats" else "sys"
    login = {"NATS_URL": server.url, "NATS_USER": user, "NATS_PASSWORD": user, "HOME": home}
    words = [ROOT / ".deps/nats", f"--timeout={HANG_S}s", *words] if program == "nats" else [server.binary, *words]

    def attempt():
        """The tool gives up if it meets an election."""
        done = subprocess.run([*words, *more], env=os.environ | login, capture_output=True, text=True, timeout=HANG_S)
        return not (done.returncode and re.search("temporarily unavailable|no responders", done.stderr)) and done

    done = until(attempt, line)
    assert done.returncode == 0, done
    return done.stdout


def until_found(context, server, kind, text):
    """Returns that finding, once /clusterz, /metrics and both forms of status have it."""
    seen = []

    def find(findings):
        seen.append(findings)
        return next((each for each in findings if each["kind"] == kind and text in each["text"]), None)

    def is_everywhere():
        if not find(server.get("/clusterz")["findings"]) or counted(server).get(kind) != listed(server)[kind]:
            return None
        code, said = status(context, "--json", NATS_URL=server.url, **LOGIN)
        report = json.loads(said)
        if finding := find(report.get("findings", [])):
            assert finding["next"] and code == CODES[report["status"]] and (code or finding["severity"] == "info"), report
            assert not (finding["blocks_restart"] and report["may_take_server_away"]), report
        return text in status(context, NATS_URL=server.url, **LOGIN)[1] and finding

    return until(is_everywhere, lambda: f"{kind}, {text!r}: {seen[-1]}")
