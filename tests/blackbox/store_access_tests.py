"""A file that cannot be read is not absent, a URL is no folder, and root leaves files to the folder's owner."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib.blackbox.backups import genuine
from lib.server import HANG_S, Server, until
from lib.space import SMALL
from lib.wire import Wire
from run import Skip, test

NOBODY = 65534
IS_ROOT = os.geteuid() == 0
UNPRIVILEGED = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if IS_ROOT else {}
COUNT = 2000  # enough for an index file


class Home:
    """A folder of an ordinary user, who runs the binary there."""

    def __init__(self, path):
        self.path, self.binary = path, path / "holdwater"

    def hand_over(self):
        for path in (self.path, *self.path.rglob("*")) if IS_ROOT else ():
            try:
                os.chown(path, NOBODY, NOBODY)
            except OSError as error:
                raise Skip("this root has no other user") from error

    def run(self, *words, code=0, as_root=False):
        user = {} if as_root else UNPRIVILEGED
        done = subprocess.run([self.binary, *words], cwd=self.path, capture_output=True, text=True, timeout=HANG_S, check=False, **user)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def start(self, store, conf=""):
        """The messages and consumers of S, or the log of a start that was refused."""
        log, file = self.path / "start.log", self.path / "start.conf"
        file.write_text(f'listen: "127.0.0.1:-1"\njetstream {{ store_dir: "{store}"\n{conf} }}')
        file.chmod(0o644)
        with log.open("w") as out, subprocess.Popen([self.binary, "-c", file], cwd=self.path, stderr=out, **UNPRIVILEGED) as process:
            try:
                until(lambda: process.poll() is not None or "Server is ready" in log.read_text(), log.read_text)
                if process.poll() is not None:
                    assert process.returncode == 1, log.read_text()
                    return log.read_text()
                with Wire(int(re.search(r"client connections on 127.0.0.1:(\d+)", log.read_text())[1])) as wire:
                    state = wire.api("STREAM.INFO.S").get("state", {})
                    return state.get("messages"), state.get("consumer_count")
            finally:
                process.terminate()

    def each_hidden(self, top):
        """Hides each file and folder in turn, in several ways. Yields what an error must name."""
        closed = self.path / "closed"
        closed.mkdir(exist_ok=True)
        for path in (self.path / top, *sorted((self.path / top).rglob("*"))):
            if path.name.endswith(("scrub", "~")):  # the scrubber's progress, an unfinished index file
                continue
            name, mode = str(path.relative_to(self.path)), path.stat().st_mode
            for bits in (0, 0o600) if path.is_dir() else (0,):
                path.chmod(bits)
                yield name
            path.chmod(mode)
            path.rename(closed / "kept")
            closed.chmod(0)
            for target in self.path / "unmounted", closed / "kept":
                path.symlink_to(target)
                yield name
                path.unlink()
            closed.chmod(0o700)
            (closed / "kept").rename(path)


@contextlib.contextmanager
def home_with_store(context, binary=None, jetstream=""):
    with tempfile.TemporaryDirectory(prefix="hw-test-") as folder:
        with Server(binary or context.binary, "server_name: one\n", directory=folder, jetstream=jetstream or True) as server, Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
            for _ in range(COUNT - 1):
                wire.pub("S", os.urandom(1000))
            assert json.loads(wire.request("S", "last").data)["seq"] == COUNT
            if jetstream:
                until(lambda: list(Path(folder).glob("store/jetstream/idx/*.run")), "an index file")
        home = Home(Path(folder).resolve())
        shutil.copy(context.binary, home.binary)  # the build's folder may be closed to that user
        home.hand_over()
        yield home


@test()
def each_hidden_file_of_a_store_stops_the_start_and_the_commands(context):
    with home_with_store(context, jetstream=SMALL) as home:
        files = sorted((home.path / "store").rglob("*"))
        for name in home.each_hidden("store"):
            assert f'"{name}"' in home.start("store"), name
            assert f'"{name}"' in home.run("backup", "store", "target", code=2), name
            assert f'"{name}"' in home.run("check-store", "store", code=2), name
        assert sorted((home.path / "store").rglob("*")) == files
        assert home.start("store") == (COUNT, 1)


@test()
def each_hidden_file_of_a_backup_stops_the_commands(context):
    with home_with_store(context, jetstream=SMALL + "key: secret\n") as home:
        home.run("backup", "store", "target")
        for name in home.each_hidden("target"):
            for words in ("restore", "target", "new"), ("restore", "--plan", "target"), ("backup", "store", "target"):
                assert f'"{name}"' in home.run(*words, code=2), (name, words)
        home.run("restore", "target", "new")
        for name in home.each_hidden("new"):
            assert f'"{name}"' in home.start("new", "key: secret"), name
        assert home.start("new", "key: secret") == (COUNT, 1)
        (home.path / "new/WITNESS").unlink(missing_ok=True)
        (home.path / "new/WITNESS").mkdir()  # it opens, and reads fail
        assert 'cannot read "new/WITNESS"' in home.start("new", "key: secret")


@test()
def each_hidden_file_of_nats_server_stops_the_takeover(context):
    with home_with_store(context, genuine()) as home:
        meta = home.path / "store/jetstream/$SYS/_js_/_meta_"
        (meta / "snapshots").mkdir(parents=True)
        for name in "meta.inf", "peers.idx", "snapshots/snap.1.1":
            (meta / name).write_text("of a member")
        home.hand_over()
        for name in home.each_hidden("store"):
            code = 2 if name in ("store", "store/jetstream") else 1
            assert name in home.run("import", "store", "--dry-run", code=code), name
            if code == 2 or name.endswith(("$G", "peers.idx")):
                assert name in home.start("store"), name
        (home.path / "store/jetstream").chmod(0o300)
        assert 'cannot read "store/jetstream"' in home.start("store")
        (home.path / "store/jetstream").chmod(0o700)
        assert home.start("store") == (COUNT, 1)


@test()
def two_stores_in_one_folder_are_neither_made_nor_served(context):
    with home_with_store(context) as home:
        home.run("backup", "store", "target")
        for first, second in ("a", "a/jetstream"), ("b", "b/jetstream.holdwater"), ("c/jetstream.holdwater", "c/jetstream"):
            home.run("restore", "target", first)
            assert "is a store" in home.run("restore", "target", second, code=2)
            assert "is a store" in home.run("backup", "store", second, code=2)
            (home.path / "store/jetstream").rename(home.path / second)
            for said in home.start(first[0]), home.run("check-store", first[0], code=2):
                assert "two stores" in said and f'"{first}"' in said and f'"{second}"' in said, said
            (home.path / second).rename(home.path / "store/jetstream")
            assert home.start(first[0]) == (COUNT, 1)


@test()
def what_root_imports_backs_up_and_restores_belongs_to_the_folders_owner(context):
    if not IS_ROOT:
        raise Skip("needs root")
    with home_with_store(context, genuine()) as home:
        home.run("import", "store", as_root=True)
        assert home.start("store") == (COUNT, 1)
        home.run("backup", "store", "backups/one", as_root=True)
        home.run("backup", "store", "backups/one")
        (home.path / "roots").mkdir()
        (home.path / "roots").chmod(0o755)
        home.run("backup", "store", "roots/target", as_root=True)
        for store in "a", "b/jetstream":
            home.run("restore", "roots/target", store, as_root=True)
            assert {(file.stat().st_uid, file.stat().st_gid) for file in (home.path / store[0]).rglob("*")} == {(NOBODY, NOBODY)}
            assert home.start(store[0]) == (COUNT, 1)
        home.run("restore", "roots/target", "roots/new", as_root=True)
        os.chown(home.path / "roots/new", NOBODY, NOBODY)
        assert "chown -R" in home.start("roots/new")
        home.hand_over()
        assert home.start("roots/new") == (COUNT, 1)


@test()
def a_url_is_no_folder_and_a_report_has_the_absolute_path(context):
    with home_with_store(context) as home:
        said = home.run("backup", "store", "target")
        assert f"backed up to {home.path}/target\n" in said and "same file system" in said, said
        assert f"restored to {home.path}/new\n" in home.run("restore", "target", "new")
        files = sorted(home.path.iterdir())
        for url in "gs://offsite/hw", "sftp://me:secret@localhost/hw", "me@localhost:/srv/hw", "me@127.0.0.10:2026", "remote:hw", "file:///hw":
            for line in (
                "backup store URL", "backup URL other", "restore target URL", "restore URL other", "restore --plan target URL",
                "check-store URL", "import URL", "import store -sd URL", "decrypt-archive store URL",
            ):
                said = home.run(*line.replace("URL", url).split(), code=2)
                assert "looks like a URL" in said and "secret" not in said, said
        assert sorted(home.path.iterdir()) == files
        for local in "./s3:", "2026-12-01T09:00:00+01:00":
            assert json.loads(home.run("backup", "store", local, "--json"))["target"] == str(home.path / local)
