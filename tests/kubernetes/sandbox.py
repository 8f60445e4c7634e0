"""A machine of the test's own: new namespaces for mounts, network, processes, IPC, host name and cgroups.

It has its own root folder and no route out. All its processes and mounts end when the test's process does."""

import contextlib
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ADDRESS = "10.200.0.1"
HOME = "/root"  # It lies inside the sandbox.
HANG_S = 900
MEMORY_BYTES = 4 << 30
CGROUPS = Path("/sys/fs/cgroup")
NAMESPACES = "--cgroup", "--mount", "--net", "--pid", "--uts", "--ipc"
PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
# The arguments are the files of the cgroups, "--" and a command.
JOIN = 'while [ "$1" != -- ]; do echo $$ >"$1"; shift; done; shift; exec "$@"'


def obstacle() -> str | None:
    """Why this machine cannot have a sandbox."""
    if os.geteuid() != 0:
        return "it needs root"
    if not os.access(CGROUPS / "memory", os.W_OK):
        return "it needs writable cgroups of version 1"
    if not os.path.exists("/dev/loop-control"):
        return "it needs loop devices"
    if missing := [name for name in ("mmdebstrap", "micromamba") if not shutil.which(name)]:
        return f"it needs {' and '.join(missing)}"
    if subprocess.run(["unshare", *NAMESPACES, "--fork", "true"], capture_output=True).returncode:
        return "it needs the right to make namespaces"
    return None


def until[T](probe: Callable[[], T], what: str) -> T:
    end = time.monotonic() + HANG_S
    while not (result := probe()):
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(0.5)
    return result


class Sandbox:
    def __init__(self, pid: int, join: list[str]) -> None:
        self.pid, self.daemons = pid, dict[str, subprocess.Popen[bytes]]()
        self.enter = [*join, "nsenter", f"--target={pid}", *NAMESPACES, "--root", "env", "-i", "-C", "/source"]
        self.enter += [f"PATH={PATH}", f"HOME={HOME}", "AWS_EC2_METADATA_DISABLED=true"]

    def path(self, inside: str) -> Path:
        return Path(f"/proc/{self.pid}/root{inside}")

    def write(self, inside: str, text: str) -> None:
        self.path(inside).parent.mkdir(parents=True, exist_ok=True)
        self.path(inside).write_text(text)

    def attempt(self, script: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs the script in /source, up to the first command that fails."""
        words = [*self.enter, "bash", "-eo", "pipefail", "-c", script]
        return subprocess.run(words, input=stdin, capture_output=True, text=True, timeout=HANG_S)

    def run(self, script: str, stdin: str = "") -> str:
        done = self.attempt(script, stdin)
        assert done.returncode == 0, f"{script}\nhas exited with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def until(self, script: str) -> None:
        def succeeds() -> bool:
            for name, process in self.daemons.items():
                assert process.poll() is None, f"{name} has ended:\n{self.path(f'/var/log/{name}.log').read_text()[-3000:]}"
            return self.attempt(script).returncode == 0

        until(succeeds, script)

    def start(self, name: str, *flags: str) -> None:
        with self.path(f"/var/log/{name}.log").open("w") as log:
            self.daemons[name] = subprocess.Popen([*self.enter, name, *flags], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def own_cgroups() -> Iterator[Path]:
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        folder = CGROUPS / (controllers.removeprefix("name=") or "unified") / path.lstrip("/")
        if controllers or folder.exists():
            yield folder


def remove_cgroup(group: Path) -> bool:
    """It is busy until its last process has ended."""
    with contextlib.suppress(OSError):
        for folder, _, _ in group.walk(top_down=False):
            folder.rmdir()
    return not group.exists()


@contextlib.contextmanager
def sandbox(packages: Path) -> Iterator[Sandbox]:
    """This thread, and those that it starts, are in the sandbox's network from here on."""
    with tempfile.TemporaryDirectory(prefix="holdwater-kubernetes-") as folder, contextlib.ExitStack() as stack:
        join = ["sh", "-ec", JOIN, "-"]
        for parent in own_cgroups():
            group = parent / Path(folder).name
            group.mkdir()
            stack.callback(until, lambda group=group: remove_cgroup(group), f"the end of {group}")
            for name in "cpuset.cpus", "cpuset.mems":
                if (group / name).exists():
                    (group / name).write_text((parent / name).read_text())
            if (limit := group / "memory.limit_in_bytes").exists():
                limit.write_text(str(MEMORY_BYTES))
            join.append(str(group / "cgroup.procs"))
        join.append("--")

        confine = ["bash", str(Path(__file__).with_name("confine.sh")), str(packages), folder, ADDRESS]
        words = [*join, "unshare", *NAMESPACES, "--kill-child", *confine]
        first = stack.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={"PATH": PATH}))
        assert first.stdout and first.stdout.readline() == "ready\n", "confine.sh has failed"
        box = Sandbox(int(subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(first.pid)])), join)
        box.path("/source").mkdir()
        assert not box.run("ip route show default; ip -6 route show default"), "the sandbox has a route out"
        with open(f"/proc/{box.pid}/ns/net") as network:
            os.setns(network, os.CLONE_NEWNET)
        yield box
