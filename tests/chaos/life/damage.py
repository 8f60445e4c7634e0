"""Sectors that go bad in a file of one server. With replicas that costs nothing, and neither does it
outside the log. model.Hole says what the log of a single server may lose."""

import collections
import contextlib
import signal

from lib.layer import READ
from lib.layer import SECTOR as UNREADABLE_SECTOR
from lib.server import until
from life.hosts import Host
from life.model import Hole, value_of
from life.releases import CURRENT
from life.volume import BLOCK, SECTOR
from workloads import error_of, numbers

FILES = {
    "log": "log/*.log",
    "newest log": "log/*.log",  # what a start after a kill has to replay
    "index": "idx/*",
    "positions": "p*.*",  # and parity
    "checkpoint": "checkpoint.*",
    "small": "[A-Zs]*",  # SUPER, KEY, WITNESS and the like
    "any": "**/*[!g]",  # but the log; also spare segments, and files of a kind that is not listed here
}
ATTEMPTS, OFFLINE = 20, 10194
Spot = collections.namedtuple("Spot", "path offset data before")  # it had that data before the write of that number


def read(path):
    """A running server may have removed it."""
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return b""


def spot_in(life, path, sectors, earlier=b""):
    """Sectors that hold something, and something else than earlier. None if there are none."""
    data, nothing = read(path), bytes(BLOCK)

    def is_used(at, size):
        part = data[at : at + size]
        return part not in (nothing[: len(part)], earlier[at : at + size])

    if not (blocks := [at for at in range(0, len(data), BLOCK) if is_used(at, BLOCK)]):
        return None
    end = block = life.chance.choice(blocks)
    offset = life.chance.choice([at for at in range(block, block + BLOCK, SECTOR) if is_used(at, SECTOR)] or [block])
    while end < offset + sectors * SECTOR and is_used(end, BLOCK):
        end += BLOCK
    return Spot(path, offset, data[offset : min(end, offset + sectors * SECTOR)], next(numbers))


def find_spot(life, node, file, sectors):
    if not (paths := node.volume.files(FILES[file])):
        return None
    if file != "newest log":
        return spot_in(life, life.chance.choice(paths), sectors)
    earlier = read(path := max(paths, key=lambda path: (len(path.name), path.name)))
    life.work()
    return spot_in(life, path, sectors, earlier)


@contextlib.contextmanager
def standing_still(node, server):
    """Yields the process id of a server that goes on afterwards."""
    if server == "running":
        node.signal(signal.SIGSTOP)
        yield node.process.pid
        node.signal(signal.SIGCONT)
    else:
        node.end(Host.stop if server == "stopped" else Host.kill)
        yield None


def spoil(life, node, file, server, sectors, fill):
    """False if the server has no such file now, or has changed the chosen sectors."""
    if is_log := "log" in file:  # writes follow, which the damage must not cost
        spot = find_spot(life, node, file, sectors)
        life.work(6)
    with standing_still(node, server) as pid:
        if not is_log:
            spot = find_spot(life, node, file, sectors)
        if not spot or not read(spot.path).startswith(spot.data, spot.offset):
            return False
        size = len(spot.data)
        life.tell(f"  {node.name}: {size} bytes at {spot.offset} of {spot.path.relative_to(node.volume.path)}")
        life.damaged.add(node.name)
        if len(life.nodes) == 1 and spot.path.suffix == ".log":
            life.holes.append(Hole(spot.before, size, life.settings.compression))
        node.volume.overwrite(spot.path, spot.offset, bytes(size) if fill == "zeros" else life.chance.randbytes(size), pid)
        return True


def scrub(life, node):
    """As docs/reference/repairs.md advises after a disk fault."""
    until(lambda: not node.get("/scrubz")["running"], "the end of an earlier pass")
    before = node.get("/scrubz")
    life.nats("request", f"$SYS.REQ.SERVER.{before['server_id']}.SCRUB", "", user="sys")
    until(lambda: node.get("/scrubz")["passes"] > before["passes"], lambda: f"a pass of the scrubber: {node.get('/scrubz')}")


def accept_losses(life, node, is_old_log):
    """Answers a single server whose start takes streams offline: "Damaged stream" in repairs.md.
    Behind a hole in an earlier release's log, writes are decided again, and the model cannot know how."""
    with life.paused():
        node.start()
        until(lambda: not node.trouble("?js-server-only=true"), f"{node.name} starts")
        for application in life.applications:
            info = life.nodes.ask(f"STREAM.INFO.{application.stream}", wanted=lambda info: error_of(info) in (None, OFFLINE))
            if not error_of(info):
                continue
            life.tell(f"  {application.stream} is offline")
            life.until_status(lambda report: report["status"] != "ok" and application.stream in str(report), f"{application.stream} is offline")
            life.nats("request", f"$JS.API.STREAM.ACCEPT_LOSS.{application.stream}", "")
            if is_old_log:
                application.mend(application.model.adopt(application.read(node)))
                life.watchers.restart([node])


def bad_sector(life, file, server, sectors, fill):
    group = life.nodes.group(life.flags.stream)
    node = life.chance.choice((group[0], life.chance.choice(group)))
    for _ in range(ATTEMPTS):
        if spoil(life, node, file, server, sectors, fill):
            break
        life.settle()
        life.pages.put(life.pages.keys * 3)  # towards the next checkpoint
        if node not in (holders := life.nodes.group(life.pages.stream)):  # its log has not grown
            node = next(other for other in life.nodes.group(life.flags.stream) if other in holders)
    else:
        raise AssertionError(f"{node.name} keeps no {file} file")
    if life.holes and node.is_down:
        accept_losses(life, node, is_old_log=file == "log" and life.settings.release != CURRENT)
    life.settle()
    life.work()
    life.check_content()  # before the operator knows
    scrub(life, node)


def start_with_read_error(node, path, offset):
    node.rule(READ, UNREADABLE_SECTOR, error=offset, pattern=f"/{path.name}")
    node.start()
    until(lambda: not node.trouble("?js-server-only=true"), f"{node.name} starts with a read error in {path.name}")


def read_error(life):
    """A sector of the leader's log cannot be read, and then one of SUPER.a. At last the disk replaces them."""
    node = life.nodes.group(life.flags.stream)[0]
    life.damaged.add(node.name)
    with life.paused():
        key = life.chance.choice([key for key, write in life.flags.model.sure.items() if write.seq])
        life.flags.put([key])
        value = value_of(key, life.flags.model.last(key).content, life.flags.source)
        life.settle()
        node.end(Host.stop)
        logs = node.volume.files(FILES["log"])
        # An encrypted or compressed log does not show the value.
        path, offset = next(((path, at) for path in logs if (at := read(path).find(value)) >= 0), (logs[0], BLOCK))
    life.tell(f"  {node.name}: at {offset} of {path.name}")
    with node.under_the_layer():
        start_with_read_error(node, path, offset)
        life.watchers.restart([node])
        life.check_content()
        assert node.hits(), "the server has not read that file"
        node.end(Host.kill)
        start_with_read_error(node, node.volume.files("SUPER.a")[0], 0)
        life.work()
        node.end(Host.stop)
