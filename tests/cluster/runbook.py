"""Runs the commands of docs/operations/recovery.md, or of another page, as they are printed, with the real nats tool."""

import contextlib
import fcntl
import os
import pty
import re
import struct
import subprocess
import tempfile
import termios
from pathlib import Path

from rig import ACCOUNTS, Cluster
from server import HANG_S, until

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/operations/recovery.md"
APP_ACCOUNTS = ACCOUNTS.replace("  A {", "  APP {").replace("user: a", "user: app")


def commands_by_section(page=PAGE):
    _, *parts = re.split(r"^#+ (.*)\n", page.read_text(), flags=re.M)
    sections = zip(parts[::2], parts[1::2], strict=True)
    return {title: re.findall(r"```sh\n(.*?)```", text, flags=re.S) for title, text in sections}


class Runbook:
    def __init__(self, cluster, folder, page=PAGE):
        self.cluster, self.folder, self.page = cluster, folder, page
        os.symlink(cluster.binary, f"{folder}/holdwater")
        path = f"{folder}:{ROOT}/.deps:{os.environ['PATH']}"
        self.env = {"PATH": path, "XDG_CONFIG_HOME": folder, "XDG_DATA_HOME": folder, "SYS_PASSWORD": "sys", "APP_PASSWORD": "a"}

    def script(self, text):
        for member in self.cluster:
            text = text.replace(f"{member.name}.example:4222", member.client_url)
            text = text.replace(f"http://{member.name}.example:8222", member.monitor)
        return ["bash", "-ec", text.replace("/var/backups/holdwater", f"{self.folder}/backup")]

    def shell(self, text):
        """Repeats it while it fails, as the tool gives up when a leader changes."""
        ends = []

        def attempt():
            pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            ends.append(subprocess.run(self.script(text), cwd=self.folder, env=self.env, text=True, timeout=HANG_S, **pipes))
            assert len(ends) < 10, (text, ends[0].stdout, ends[-1].stdout)
            return ends[-1].returncode == 0

        until(attempt, text)
        return ends[-1].stdout

    def run(self, section, block=0):
        return self.shell(commands_by_section(self.page)[section][block])

    def run_in_terminal(self, section, answer):
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 50, 200, 0, 0))
        words = ["timeout", "--foreground", str(HANG_S), *self.script(commands_by_section(self.page)[section][0])]
        shown, positions = b"", 0
        with subprocess.Popen(words, env=self.env, stdin=theirs, stdout=theirs, stderr=theirs) as process:
            os.close(theirs)
            with contextlib.suppress(OSError):  # the end of the terminal
                while data := os.read(ours, 4096):
                    shown += data
                    if shown.count(b"\x1b[6n") > positions:  # the prompt asks twice where the cursor is
                        positions += 1
                        os.write(ours, b"\x1b[50;200R" if positions == 1 else answer + b"\r\x1b[50;1R")
        os.close(ours)
        assert process.returncode == 0, shown
        return shown.decode()

    def until_symptom(self, text):
        """The page and the servers use the same words."""
        assert text in self.page.read_text()

        def pages():
            return [member.health("?details=true") for member in self.cluster.running()]

        until(lambda: text in str(pages()), pages)

    def until_over(self):
        for member in self.cluster.running():
            until(lambda m=member: m.health("?js-settled=true")[0] == 200, lambda m=member: m.health("?js-settled=true"))
        n1 = self.cluster["n1"]
        until(lambda: n1.get("/clusterz")["cluster"]["status"] == "ok", lambda: n1.get("/clusterz"))


@contextlib.contextmanager
def on_call(context, size=3):
    """A healthy cluster whose servers have the tags "on:n1" and so on, and its Runbook."""
    with tempfile.TemporaryDirectory(prefix="hw-runbook-") as folder:
        room = f'backup_dir: "{folder}/backup", segment_bytes: 1MB'
        cluster = Cluster(context.binary, size, jetstream=True, conf=APP_ACCOUNTS, room=room)
        for member in cluster:
            member.routes = [other.route for other in cluster]
            member.more += f'server_tags: ["on:{member.name}"]\n'
        with cluster:
            cluster.until_healthy()
            runbook = Runbook(cluster, folder)
            runbook.run("Recovery")
            yield cluster, runbook
