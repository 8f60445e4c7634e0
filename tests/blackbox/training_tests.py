"""The training of profile-guided builds (tools/train.py) works with the server as it is."""

import subprocess
import sys
from pathlib import Path

from run import test

TRAIN = Path(__file__).resolve().parents[2] / "tools/train.py"


def train(binary):
    return subprocess.run([sys.executable, TRAIN, binary, "--count", "200"], capture_output=True, text=True, check=False)


@test(heavy=True)
def the_training_gets_all_its_answers(context):
    done = train(context.binary)
    assert done.returncode == 0 and "trained one server" in done.stdout, done.stdout + done.stderr


@test()
def the_training_fails_with_its_server(context):
    done = train("/bin/false")
    assert done.returncode == 1 and "failed: a server ended with 1" in done.stderr, done.stdout + done.stderr
