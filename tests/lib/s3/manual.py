"""Runs the programs and the commands that the manual prints."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.paths import ROOT
from lib.runner import Skip
from lib.server import HANG_S

JNATS = ROOT / ".deps/jnats-2.27.0.jar"
JAVA = "java", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", JNATS
SOURCES = ROOT / "tests/s3/java"
END_JOBS = "trap 'kill $(jobs -p) 2>/dev/null || :' EXIT\n"
UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def script_of(text):
    """One bash program of the blocks, in their order. It has no other language."""
    blocks = re.findall(r"^```(\w*)\n(.*?)^```", text, re.S | re.M)
    assert blocks and {language for language, _ in blocks} <= {"sh", "python"}
    return [code if language == "sh" else f"{sys.executable} - <<'END'\n{code}END\n" for language, code in blocks]


def text_of(page, title):
    return (ROOT / "docs" / page).read_text().partition(f"\n## {title}\n")[2].partition("\n## ")[0]


def run_script(context, programs, blocks, **env):
    (programs.folder / "bin/holdwater").symlink_to(context.binary)
    (programs.folder / "steps.sh").write_text(END_JOBS + "".join(blocks))
    return programs.run("bash", "-euo", "pipefail", "steps.sh", **env)


def run(*words, **env):
    done = subprocess.run(words, env=os.environ | env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def run_with_package(context, script):
    build = Path(context.binary).parents[2]
    if not (build / "build.ninja").exists():
        raise Skip("not in a build folder")
    as_root = [] if os.geteuid() == 0 else ["sudo", "-n"]
    if subprocess.run(["env", *as_root, *UNSHARE, "true"], capture_output=True, check=False).returncode:
        raise Skip("needs root or sudo, and namespaces")
    with tempfile.TemporaryDirectory(prefix="hw-s3-") as folder:
        run(ROOT / "packaging/assemble", build, "--only-deb", folder, DPKG_DEB_COMPRESSOR_TYPE="none")
        Certs(folder).make("s3", names="DNS:s3.example")
        modules = f"{ROOT}/tests:{ROOT}/tests/newcomer"
        env = ["env", "-i", "PATH=/usr/sbin:/usr/bin", f"PYTHONPATH={modules}", f"HANG_S={HANG_S}"]
        run(*as_root, *env, *UNSHARE, sys.executable, "-B", ROOT / "tests/s3" / script, context.binary, folder)
