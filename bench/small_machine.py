"""Gives a program the volume and the memory of a small cloud machine. Needs root."""

import argparse
import os
import shlex
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")


@dataclass
class Machine:
    volume: Path
    prelude: str

    def wrap(self, program: str) -> str:
        """Returns a script that runs the program on this machine."""
        script = self.volume.with_name(f"run-{Path(program).name}")
        script.write_text(f'#!/bin/sh -e\n{self.prelude}exec {shlex.quote(program)} "$@"\n')
        script.chmod(0o700)
        return str(script)


def add_machine_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--iops", type=int, default=3000)
    parser.add_argument("--mb-per-s", type=int, default=60)
    parser.add_argument("--memory-mb", type=int, default=512, help="with the page cache")
    parser.add_argument("--delay-us", type=int, default=0, help="of each request to the disk")


def run(*words: str | Path) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def limits(options: argparse.Namespace, device: str) -> dict[Path, dict[str, str]]:
    """For each parent of a new cgroup, the files to write in that."""
    iops, bps, memory = options.iops, options.mb_per_s * 10**6, str(options.memory_mb << 20)
    if (control := CGROUPS / "cgroup.subtree_control").exists():
        # In version 2 a group with processes, as ours is, cannot limit its children.
        if not {"io", "memory"} <= set(control.read_text().split()):
            sys.exit(f"enable the controllers first: echo +io +memory > {control}")
        io = f"{device} riops={iops} wiops={iops} rbps={bps} wbps={bps}"
        return {CGROUPS: {"io.max": io, "memory.max": memory}}
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = {kind: CGROUPS / kind / path.lstrip("/") for _, kind, path in lines}
    disk = {
        f"blkio.throttle.{way}_{unit}_device": f"{device} {most}"
        for way in ("read", "write")
        for unit, most in (("iops", iops), ("bps", bps))
    }
    return {own["blkio"]: disk, own["memory"]: {"memory.limit_in_bytes": memory}}


def small_machine(stack: ExitStack, options: argparse.Namespace) -> Machine:
    """The stack takes it down, after its programs have ended."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hw-machine-")))
    image, volume = folder / "image", folder / "volume"
    run("truncate", "-s", "12G", image)
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
    device = run("losetup", "--find", "--show", "--direct-io=on", image)
    stack.callback(run, "losetup", "-d", device)
    volume.mkdir()
    run("mount", device, volume)
    stack.callback(run, "umount", volume)
    number, prelude = os.stat(device).st_rdev, ""
    for parent, files in limits(options, f"{os.major(number)}:{os.minor(number)}").items():
        group = parent / folder.name
        group.mkdir()
        stack.callback(group.rmdir)
        for name, text in files.items():
            (group / name).write_text(text)
        prelude += f"echo $$ > {shlex.quote(str(group))}/cgroup.procs\n"
    if options.delay_us:
        library = options.generator.with_name("libslow_disk.so").resolve(strict=True)
        prelude += f"export LD_PRELOAD={shlex.quote(str(library))}\n"
        prelude += f"export DISK_DELAY_US={options.delay_us}\n"
    return Machine(volume, prelude)
