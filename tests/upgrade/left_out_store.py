"""Makes the fixtures left-out-repository-target and left-out-key-repository-target: BINARY NAME.

Their manifests have version 3. They leave out a stream that has index files, which comes back empty."""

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
    ):
        store, target = f"{server.dir}/store/jetstream", f"{folder}/store"
        backup = binary, name, "backup", store, target, "--keep", "14d"
        with Wire(server.port) as wire:
            upgrade.create(wire, "CACHE", ["cache.>"], metadata={"holdwater.backup": "false"})
            empty = upgrade.look(wire)
            for i in range(10_000):
                wire.pub(f"cache.{i}", b"left out")
            upgrade.fill(wire, 1)
            upgrade.settle(wire)
            upgrade.until(lambda: wire.api("CONSUMER.INFO.TTL.GIVEN")["num_ack_pending"] == 0)
        server.stop()
        with Wire(server.start().port) as wire:
            upgrade.ask(wire, "cache.first", "behind the checkpoint")
            upgrade.ask(wire, "hot.first", "behind the checkpoint")
            earlier = {"answers": upgrade.look(wire) | empty}
            earlier["time"] = datetime.datetime.now(datetime.UTC).isoformat()
            assert not upgrade.tool(*backup)
            upgrade.ask(wire, "cache.last", "behind the first backup")
            upgrade.after(wire)
            newest = upgrade.look(wire) | empty
            assert not upgrade.tool(*backup)
        manifests = list(Path(target).glob("*/manifests/*_ok"))
        assert manifests and all(
            path.read_text().startswith("holdwater backup 3\n") for path in manifests
        )
        upgrade.pack(name, folder, {"newest": newest, "earlier": earlier})


if __name__ == "__main__":
    make(*sys.argv[1:])
