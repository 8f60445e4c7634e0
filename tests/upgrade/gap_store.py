"""Makes the fixtures gap-repository-target and gap-key-repository-target: BINARY NAME.

An erasure recycles log between the first two backups, so the second has the file GAP."""

import datetime
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import upgrade
from lib.server import Server
from lib.wire import Wire


def make(binary: str, name: str) -> None:
    with (
        tempfile.TemporaryDirectory() as folder,
        Server(binary, jetstream=upgrade.lines_of(name), monitor=True) as server,
        Wire(server.port) as wire,
    ):
        store, target = f"{server.dir}/store/jetstream", f"{folder}/store"
        backup = binary, name, "backup", store, target, "--keep", "14d"
        wire.api("STREAM.CREATE.ERASED", {"name": "ERASED"})
        assert not upgrade.tool(*backup)
        wire.request("ERASED", "secret")
        assert wire.api("STREAM.MSG.DELETE.ERASED", {"seq": 1})["success"]
        upgrade.until(lambda: not Path(store, "log/1.log").exists())
        upgrade.fill(wire, 1)
        upgrade.settle(wire)
        upgrade.until(lambda: wire.api("CONSUMER.INFO.TTL.GIVEN")["num_ack_pending"] == 0)
        earlier = {"answers": upgrade.look(wire)}
        assert not upgrade.tool(*backup) and list(Path(target).rglob("GAP_*"))
        earlier["time"] = datetime.datetime.now(datetime.UTC).isoformat()
        upgrade.after(wire)
        newest = upgrade.look(wire)
        assert not upgrade.tool(*backup)
        upgrade.pack(name, folder, {"newest": newest, "earlier": earlier})


if __name__ == "__main__":
    make(*sys.argv[1:])
