"""Stores of a cluster that has committed level 14, and has n3 as Sentinel's master. n1 has both in its checkpoint, and the
others in their logs."""

import shutil
import tarfile
import tempfile
from pathlib import Path

from lib.cluster.levels import level_of, pin, until_level
from lib.resp.deployments import Context, running
from lib.resp.sentinel import lead_meta_group, master_of

LEVEL = 14


def pin_all(servers, name, level):
    for member in servers:
        pin(member, level, 'key: "upgrade",' if "-key-" in name else "")
    return servers


def make(name, binary, folder, _steps, _look):
    with running(pin_all(Context(binary, 3).prepare(), name, LEVEL - 1)) as servers:
        n1, n2, n3 = servers
        until_level(servers, LEVEL - 1)
        for member in pin_all(servers, name, LEVEL):
            member.reload()
        until_level(servers, LEVEL)
        while (master := master_of(servers)) is not n3:
            lead_meta_group(n2 if master is n1 else n1)
            master.kill()
            master_of(servers, [member for member in servers if member is not master])
            master.start()
            servers.until_ready()
        n1.stop()
        for member in servers:
            member.kill()
        for member in servers:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued
        witness.unlink()
    return {}


def check(binary, fixture, _look, _differences):
    """The pin keeps the cluster from committing the level anew. A meta leader that knew no master would choose n1 or n2."""
    servers = pin_all(Context(binary, 3).prepare(), Path(fixture).name, LEVEL - 1)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        for member in servers:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
    servers.cluster.members = dict(reversed(servers.cluster.members.items()))  # The others would replace n3 if it came last.
    with running(servers):
        for member in *servers, servers[0]:  # A leader's choice is committed by the time that it has stepped down.
            lead_meta_group(member)
            assert (level_of(member), master_of(servers).name) == (LEVEL, "n3")
    return []
