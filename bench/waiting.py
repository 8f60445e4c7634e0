#!/usr/bin/env python3
"""Many connections that each wait for their answer, on the cluster of `holdwater init`.

nats-server gets the same TLS, logins and encryption. Neither makes backups."""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Generator, add_generator_options, free_port, until

HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
BACKUP = r"^backup \{\n(?:.*\n)*?\}"
OUR_KEYS = r"monitor_auth|console|min_replicas|keys_without_quorum|include(?=\?)"
ONLY_OURS = rf"^(?:s3|redis) \{{\n(?:.*\n)*?\}}|^ *(?:{OUR_KEYS})\b.*"


def start(stack: ExitStack, options: argparse.Namespace, binary: str) -> list[str]:
    """Returns the generator's options for the new cluster."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hw-waiting-")))
    out, port, pids = folder / "cluster", free_port(), []
    words = [options.binary, "init", "--hosts", ",".join(HOSTS), "--bind-host", "--out", out]
    words += ["--store-dir", folder / "store", "--port", str(port)]
    for kind in "cluster", "monitor", "s3", "redis":
        words += [f"--{kind}-port", str(free_port())]
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL)
    log = stack.enter_context((folder / "log").open("a"))
    for host in HOSTS:
        conf = out / host / "holdwater.conf"
        unwanted = BACKUP if binary == options.binary else f"{BACKUP}|{ONLY_OURS}"
        text = re.sub(unwanted, "", conf.read_text(), flags=re.M)
        # nats-server needs the login of its routes in their URLs.
        password = re.findall(r'user: route, password: "(.*)"', text)[0]
        text = text.replace('"nats://', f'"nats://route:{password}@')
        conf.write_text(text.replace("{config_dir}", str(conf.parent)))
        subprocess.run([binary, "-t", "-c", conf], check=True, stdout=log)
        server = stack.enter_context(subprocess.Popen([binary, "-c", conf], stderr=log))
        stack.callback(server.kill)
        pids.append(str(server.pid))
    login = json.loads((out / "operator/nats-app.json").read_text())
    return [
        *("-s", ",".join(f"{host}:{port}" for host in HOSTS), "--pid", ",".join(pids)),
        *("--tls", "--user", login["user"], "--password", login["password"]),
        *("--storage", "file", "--replicas", "3", "--spread"),
    ]


def measure(options: argparse.Namespace, binary: str) -> None:
    with ExitStack() as stack:
        command = Generator(options).program + start(stack, options, binary)
        trial = ["timeout", "5", *command, "-w", "kvput", "--conns", "3", "--n", "3"]
        until(lambda: subprocess.run(trial, capture_output=True).returncode == 0, "the cluster")
        for workload in options.workloads:
            load = f"-w {workload} --conns {options.conns} --keys 10000 --time {options.time}"
            figures = json.loads(subprocess.check_output([*command, *load.split()]))
            cells = "{ops_s:.0f} | {cpu_us_op:.1f} | {p50_us:.0f} | {p99_us:.0f}".format(**figures)
            print(f"| {Path(binary).name} | {workload} | {cells} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other", help="nats-server")
    parser.add_argument("--conns", type=int, default=200)
    parser.add_argument("--time", type=float, default=5, help="seconds for each workload")
    parser.add_argument("workloads", nargs="*", default=["kvput", "kvget"])
    add_generator_options(parser, can_pin=False)
    options = parser.parse_args()
    print("| Server | Workload | Per second | CPU of all servers, µs | p50, µs | p99, µs |")
    print("|---" * 6 + "|")
    for binary in filter(None, (options.binary, options.other)):
        measure(options, binary)


if __name__ == "__main__":
    main()
