"""Makes a Debian package of the binary, and has production.py and one_to_three.py follow the manual with it."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.paths import ROOT
from lib.server import HANG_S
from run import Skip, test

UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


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


@test(servers=(3,))
def the_production_page_leads_from_the_package_to_a_restored_cluster(context):
    run_with_package(context, "production.py")


@test(servers=(3,))
def the_packages_single_server_grows_to_three_with_its_data(context):
    run_with_package(context, "one_to_three.py")
