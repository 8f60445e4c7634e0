"""Machines on which a package can be installed. Each is a mount namespace with its own /etc, /usr and /var,
whose changes stay in memory, and has a network of its own. machine/ has their ssh, sudo and systemctl."""

import os
import subprocess
from pathlib import Path

from lib.network import Machine, become_router, ip
from lib.server import HANG_S

HOMES = Path("/run/machines")
OUTSIDE = "10.0.0.1"
STAND_INS = Path(__file__).resolve().parent / "machine"
BOOT = """
for top in etc usr var; do
  mkdir .$top .$top-work
  mount -t overlay overlay -o lowerdir=/$top,upperdir=$PWD/.$top,workdir=$PWD/.$top-work /$top
done
install -t /usr/bin "$0"/*
install -m 644 /run/hosts /etc/hosts
cat "$1" >>/etc/ssl/certs/ca-certificates.crt
rm -rf /usr/sbin/policy-rc.d /etc/apt/sources.list* /etc/apt/apt.conf.d/* /var/lib/man-db/auto-update
echo $$ >pid
echo up
exec cat
"""


class Machines:
    """All machines trust the CA in the file `ca`, and reach the test's own network by the name `outside`."""

    def __init__(self, names: list[str], ca: str, outside: str = "outside") -> None:
        assert os.getpid() == 1, "this must run in new namespaces"
        os.umask(0o022)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"], check=True)
        Path("/run/systemd/system").mkdir(parents=True)
        become_router()
        ip(f"address add {OUTSIDE}/32 dev lo")
        self.networks = {name: Machine(number) for number, name in enumerate(names, 1)}
        addresses = {"localhost": "127.0.0.1", outside: OUTSIDE} | {name: each.address for name, each in self.networks.items()}
        Path("/run/hosts").write_text("".join(f"{address} {name}\n" for name, address in addresses.items()))
        self.running = [self.boot(name, ca) for name in names]
        subprocess.run(["mount", "--bind", "/run/hosts", "/etc/hosts"], check=True)

    def boot(self, name: str, ca: str) -> subprocess.Popen[bytes]:
        (HOMES / name).mkdir(parents=True)
        words = [*self.networks[name].prefix, "unshare", "--mount", "sh", "-ec", BOOT, str(STAND_INS), ca]
        machine = subprocess.Popen(words, cwd=HOMES / name, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert machine.stdout and machine.stdout.readline() == b"up\n"
        return machine

    def run(self, name: str, script: str) -> str:
        """Returns the output. Each command must succeed, and no service may have ended unasked."""
        (HOMES / name / "script").write_text(script)
        words = [str(STAND_INS / "ssh"), name, f"timeout {HANG_S} bash -eo pipefail script 2>&1"]
        done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
        assert done.returncode == 0, f"{script}\nended with {done.returncode}:\n{done.stdout[-3000:]}"
        failed = {path.parent.name: path.read_text() for path in HOMES.glob("*/failed")}
        assert not failed, failed
        return done.stdout

    def logs(self) -> str:
        return "\n".join(f"{log}:\n{log.read_text()[-2500:]}" for log in sorted(HOMES.glob("*/service.log")))
