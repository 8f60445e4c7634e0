"""Makes the fixtures that end in packed-[key-]repository-target: BINARY NAME.

Their manifests have version 2: compressed chunks, and in the first one positions files.
The later backups are of a second history. Those named "located" also record the location,
and those named "scheduled" their schedule.
`upgrade.py --make` of 0.3.0 made v030-key-repository-target."""

import datetime
import shutil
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
        if "-scheduled-" in name:
            conf = Path(server.dir, "scheduled.conf")
            conf.write_text(f'jetstream {{}}\nbackup {{ to: "{target}", every: 15m }}')
            backup = binary, name, "backup", store, "-c", str(conf)
        upgrade.stack_index_files(server)
        server.stop()
        shutil.rmtree(f"{store}/idx")
        assert upgrade.tool(*backup) and list(Path(target).rglob("positions.*"))
        shutil.rmtree(store)
        upgrade.tool(binary, name, "restore", target, store)
        with Wire(server.start().port) as wire:
            upgrade.fill(wire, 1)
            upgrade.settle(wire)
            upgrade.until(lambda: wire.api("CONSUMER.INFO.TTL.GIVEN")["num_ack_pending"] == 0)
        server.stop()
        with Wire(server.start().port) as wire:
            upgrade.ask(wire, "hot.first", "behind the checkpoint")
            earlier = {"answers": upgrade.look(wire)}
            earlier["time"] = datetime.datetime.now(datetime.UTC).isoformat()
            assert not upgrade.tool(*backup)
            upgrade.after(wire)
            newest = upgrade.look(wire)
            assert not upgrade.tool(*backup) and list(Path(target).rglob("history_*"))
        upgrade.pack(name, folder, {"newest": newest, "earlier": earlier})


if __name__ == "__main__":
    make(*sys.argv[1:])
