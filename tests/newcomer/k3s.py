#!/usr/bin/env python3
"""Runs examples/k3s.md as written, in network and process namespaces of its own, and compares
what the page shows as output. Needs root, and holdwater, nats, kine, kube-apiserver and kubectl on
PATH."""

import argparse
import subprocess
import tempfile

from page import ROOT, blocks

argparse.ArgumentParser(description=__doc__).parse_args()
page = blocks(ROOT / "examples/k3s.md")
script = "ip link set lo up\ntrap 'tail *.log >&2' ERR TERM\n"
script += "".join(code for language, code in page if language == "sh")
with tempfile.TemporaryDirectory() as folder:
    alone = ["unshare", "--net", "--pid", "--fork", "--kill-child", "timeout", "900"]
    done = subprocess.run(
        [*alone, "bash", "-ec", script], cwd=folder, stdout=subprocess.PIPE, text=True
    )
print(done.stdout)
assert done.returncode == 0, f"a command ended with {done.returncode}"
for language, shown in page:
    assert language != "text" or shown in done.stdout, f"not printed:\n{shown}"
print("1 passed, 0 failed")
