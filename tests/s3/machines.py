"""Machines on which a package can be installed. Each is a mount namespace with its own /etc, /usr and /var,
whose changes stay in memory. They share one loopback network. machine/ has their ssh, sudo and systemctl."""

import os
import subprocess
from pathlib import Path

from server import HANG_S

UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
HOMES = Path("/run/machines")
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
    """addresses: by host name. All machines trust the CA in the file `ca`."""

    def __init__(self, addresses: dict[str, str], ca: str) -> None:
        assert os.getpid() == 1, "this must run under UNSHARE"
        os.umask(0o022)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"], check=True)
        Path("/run/systemd/system").mkdir(parents=True)
        Path("/run/hosts").write_text("".join(f"{address} {name}\n" for name, address in addresses.items()))
        self.running = [self.boot(name, ca) for name in addresses]
        subprocess.run("mount --bind /run/hosts /etc/hosts && ip link set lo up", shell=True, check=True)

    def boot(self, name: str, ca: str) -> subprocess.Popen[bytes]:
        (HOMES / name).mkdir(parents=True)
        words = ["unshare", "--mount", "sh", "-ec", BOOT, str(STAND_INS), ca]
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
