"""The scripts of the Debian package, with their paths moved into a temporary folder."""

import re
import subprocess
import tempfile
from pathlib import Path

from run import test

PACKAGING = Path(__file__).resolve().parents[2] / "packaging"


def purge(conf):
    """Whether the configuration is left, and what the purge has said."""
    with tempfile.TemporaryDirectory() as root:
        script = re.sub(r"(?<=[ =])/(etc|var|run)/", rf"{root}/\1/", (PACKAGING / "debian/postrm").read_text())
        assert not re.search(r"/(etc|var|run)/", re.sub(rf"{re.escape(root)}/\w+", "", script)), script
        file = Path(root, "etc/holdwater/holdwater.conf")
        file.parent.mkdir(parents=True)
        file.write_text(conf)
        done = subprocess.run(["sh", "-c", script, "postrm", "purge"], capture_output=True, text=True, check=True)
        return file.exists(), done.stderr


@test()
def a_purge_of_the_package_keeps_a_configuration_with_an_encryption_key(context):
    assert purge((PACKAGING / "holdwater.conf").read_text()) == (False, "")
    with tempfile.TemporaryDirectory() as folder:
        words = [context.binary, "init", "--hosts", "n1.example", "--backup-to", "/var/backups/holdwater", "--out", f"{folder}/cluster"]
        subprocess.run(words, capture_output=True, check=True)
        of_init = Path(folder, "cluster/n1.example/holdwater.conf").read_text()
    for conf in of_init, 'jetstream { ek = "a" }', '{"jetstream":{"encryption_key":"a"}}', "jetstream {\n  Key a\n}", "STORE_KEY: a\ninclude store.conf":
        is_left, said = purge(conf)
        assert is_left and "was kept, as it may have the encryption key" in said, (conf, said)
