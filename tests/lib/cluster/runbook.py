"""Runs the commands of the operations pages as they are printed, with the real nats tool."""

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

from lib.cluster.init_cluster import InitCluster, port_flags
from lib.paths import ROOT
from lib.server import HANG_S, until

PAGE = ROOT / "docs/operations/recovery.md"
PAGES = PAGE, PAGE.with_name("backup.md"), ROOT / "docs/reference/repairs.md", ROOT / "docs/reference/store-commands.md"
AS_SYSTEM = "--context cluster/operator/nats-system.json"


def text_of(pages):
    """Of one page, or of several."""
    return "".join(page.read_text() for page in ([pages] if isinstance(pages, Path) else pages))


def commands_by_section(pages=PAGES):
    _, *parts = re.split(r"^#+ (.*)\n", text_of(pages), flags=re.M)
    commands = {}
    for title, text in zip(parts[::2], parts[1::2], strict=True):
        commands.setdefault(title, []).extend(re.findall(r"```sh\n(.*?)```", text, flags=re.S))
    return commands


class Runbook:
    def __init__(self, cluster, folder, page=PAGES):
        self.cluster, self.folder, self.page = cluster, folder, page
        os.symlink(cluster.binary, f"{folder}/holdwater")
        path = f"{folder}:{ROOT}/.deps:{os.environ['PATH']}"
        self.env = {"PATH": path, "XDG_CONFIG_HOME": folder, "XDG_DATA_HOME": folder, "TMPDIR": folder}

    def script(self, text):
        for member in self.cluster:
            text = text.replace(f"{member.name}.example:4222", member.client_url)
        return ["bash", "-ec", text]

    def shell(self, text, codes=(0,)):
        """Repeats it while it fails, as the tool gives up when a leader changes."""
        ends = []

        def attempt():
            pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            ends.append(subprocess.run(self.script(text), cwd=self.folder, env=self.env, text=True, timeout=HANG_S, **pipes))
            assert len(ends) < 10, (text, ends[0].stdout, ends[-1].stdout)
            return ends[-1].returncode in codes

        until(attempt, text)
        return ends[-1].stdout

    def block(self, section, block=0):
        return commands_by_section(self.page)[section][block]

    def run(self, section, block=0, codes=(0,)):
        return self.shell(self.block(section, block), codes)

    def confirm(self, section, codes=(0,)):
        """The section's last command asks. It changes nothing until it gets a yes."""
        command = self.block(section).splitlines()[-1]
        preview = self.shell(f"{command} --dry-run")
        declined = self.shell(f"echo no | {command}", codes=(2,))
        assert 'Type "yes"' not in preview and "Done" not in preview + declined, (preview, declined)
        return self.shell(f"echo yes | {command}", codes)

    def run_in_terminal(self, text, answer):
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 50, 200, 0, 0))
        words = ["timeout", "--foreground", str(HANG_S), *self.script(text)]
        shown, positions = b"", 0
        with subprocess.Popen(words, cwd=self.folder, env=self.env, stdin=theirs, stdout=theirs, stderr=theirs) as process:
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
        assert text.lower() in text_of(self.page).lower()

        def pages():
            return [member.health("?details=true") for member in self.cluster.running()]

        until(lambda: text in str(pages()), pages)

    def until_over(self):
        for member in self.cluster.running():
            until(lambda m=member: m.health("?js-settled=true")[0] == 200, lambda m=member: m.health("?js-settled=true"))
        n1 = self.cluster["n1"]
        until(lambda: n1.get("/clusterz")["cluster"]["status"] == "ok", lambda: n1.get("/clusterz"))


class OperatorRunbook(Runbook):
    """For an InitCluster, in the shell of its env.sh. Such a cluster has no hosts, and so no deploy.sh."""

    def script(self, text):
        for member in self.cluster:
            host = f"{member.name}.example"
            text = text.replace(f"{host}:4222", member.client_url).replace(f"https://{host}:8222", member.monitor)
            text = text.replace(f"cluster/{host}", f"cluster/{member.host}").replace(host, member.name)
        text = re.sub(r"(?m)^ *sh cluster/operator/deploy.sh.*", "", text)
        text = text.replace("holdwater init --hosts", " ".join(["holdwater init", *port_flags(), "--hosts"]))
        return ["bash", "-ec", f". cluster/operator/env.sh\n{text}"]

    def restore(self, member):
        """This is what deploy.sh --restore runs on a host."""
        return self.shell(f"holdwater restore -c {member.file}")


@contextlib.contextmanager
def on_call(context, page=PAGES, west=()):
    """A healthy InitCluster and its Runbook. west: the servers of a second region."""
    with tempfile.TemporaryDirectory(prefix="hw-runbook-") as folder, InitCluster(context.binary, folder, west) as cluster:
        cluster.until_healthy()
        yield cluster, OperatorRunbook(cluster, folder, page)
