"""Machines in network namespaces of their own. The test's namespace routes between them, and so
can drop what one sends to another, while its clients reach all."""

import ctypes
import os
import subprocess
import sys
from pathlib import Path

INSIDE = "--inside"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def enter_namespaces():
    """Starts this program anew in a network of its own; its processes end with it. Returns None
    there, or the reason why this machine cannot."""
    if INSIDE in sys.argv and os.getpid() == 1:
        become_router()
        return None
    unshare = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if os.getuid() != 0:
        unshare.append("--map-root-user")
    needs = "ip link add name va type veth peer name vb && ip rule add to 10.0.0.2 blackhole"
    needs += " && echo 1 > /proc/sys/net/ipv4/ip_forward"
    trial = subprocess.run([*unshare, "sh", "-c", needs], capture_output=True, text=True)
    if trial.returncode:
        return f"no network namespaces here: {trial.stderr.strip()}"
    return os.execvp("unshare", [*unshare, sys.executable, *sys.argv, INSIDE])


def isolate():
    """After enter_namespaces: this thread, and all that it starts, get their own network and mounts."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "unshare")
    become_router()


def become_router():
    ip("link set lo up")
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def ip(*commands, prefix=()):
    subprocess.run([*prefix, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Machine:
    """prefix: the words before a command that shall run there."""

    def __init__(self, number):
        self.address, router = f"10.0.{number}.2", f"10.0.{number}.1"
        self.holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self.holder.stdout.readline()
        self.prefix = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        ip(
            f"link add name to{number} type veth peer name eth0 netns {self.holder.pid}",
            f"address add {router}/24 dev to{number}",
            f"link set to{number} up",
        )
        ip(
            f"address add {self.address}/24 dev eth0",
            "link set lo up",
            "link set eth0 up",
            f"route add default via {router}",
            prefix=self.prefix,
        )


class Network:
    def __init__(self):
        self.rules = set()

    def drop(self, sender, receiver):
        rule = f"from {sender.address} to {receiver.address} blackhole"
        if rule not in self.rules:
            self.rules.add(rule)
            ip("rule add " + rule)

    def part(self, one, other):
        self.drop(one, other)
        self.drop(other, one)

    def heal(self):
        ip(*("rule del " + rule for rule in self.rules))
        self.rules.clear()
