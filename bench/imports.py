#!/usr/bin/env python3
"""Instructions that the server spends on one message, with and without imports. Needs valgrind.

bench/imports.py BINARY [CASE ...]"""

import json
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time

BATCH, BATCHES = 200, 50
# Accounts, and for publisher and subscriber their account and subject.
CASES = {
    "one-account": (1, 0, "own.orders.new", 0, "own.>"),
    "within": (1000, 500, "own.orders.new", 500, "own.>"),
    "stream": (1000, 0, "news.orders.new", 500, "news.>"),
    "renamed-stream": (1000, 0, "to.A500.orders.new", 500, "mine.>"),
    "service": (1000, 500, "help.orders.new", 0, "help.>"),
}


def configuration(accounts: int) -> str:
    """All others import two streams and a service from the first."""
    shares = ['exports: [{stream: "news.>"}, {stream: "to.>"}, {service: "help.>"}]'] + [
        'imports: [{stream: {account: A0, subject: "news.>"}}\n'
        f'{{stream: {{account: A0, subject: "to.A{i}.>"}}, to: "mine.>"}}\n'
        '{service: {account: A0, subject: "help.>"}}]'
        for i in range(1, accounts)
    ]
    blocks = "".join(
        f"A{i} {{ users: [{{user: u{i}, password: p}}]\n{share if accounts > 1 else ''} }}\n"
        for i, share in enumerate(shares)
    )
    return f'listen: "127.0.0.1:-1"\nworkers: 1\naccounts {{\n{blocks}}}\n'


def read_until(connection: socket.socket, text: bytes, count: int) -> None:
    seen = b""
    while seen.count(text) < count:
        more = connection.recv(1 << 20)
        if not more:
            raise ConnectionError(seen[-200:])
        seen += more


def connect(port: int, account: int, first: str = "") -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), 60)
    options = json.dumps({"user": f"u{account}", "pass": "p", "verbose": False, "headers": True})
    connection.sendall(f"CONNECT {options}\r\n{first}PING\r\n".encode())
    read_until(connection, b"PONG", 1)
    return connection


def port_of(server: subprocess.Popen[bytes], folder: pathlib.Path) -> int:
    while server.poll() is None:
        for path in folder.glob("*.ports"):
            if found := re.search(r':(\d+)"', path.read_text()):
                return int(found[1])
        time.sleep(0.1)
    raise RuntimeError("the server did not start")


def instructions(binary: str, case: str, batches: int) -> int:
    """Of the worker thread alone."""
    accounts, sender, subject, receiver, pattern = CASES[case]
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "conf").write_text(configuration(accounts))
        tool = [
            "valgrind",
            "--tool=callgrind",
            "--separate-threads=yes",
            f"--callgrind-out-file={folder}/out",
        ]
        command = [*tool, binary, "-c", f"{folder}/conf", "--ports_file_dir", name]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as server:
            try:
                port = port_of(server, folder)
                ear, mouth = connect(port, receiver, f"SUB {pattern} 1\r\n"), connect(port, sender)
                for _ in range(batches):
                    mouth.sendall(f"PUB {subject} 128\r\n{'x' * 128}\r\n".encode() * BATCH)
                    read_until(ear, b"x\r\n", BATCH)
            finally:
                server.terminate()
        threads = [path.read_text() for path in folder.glob("out-*") if path.name != "out-01"]
        return max(int(total) for text in threads for total in re.findall(r"\ntotals: (\d+)", text))


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    for case in sys.argv[2:] or CASES:
        few, many = (instructions(sys.argv[1], case, count) for count in (BATCHES, 2 * BATCHES))
        print(f"{case:16}{(many - few) / (BATCH * BATCHES):8.0f}", flush=True)


if __name__ == "__main__":
    main()
