"""Runs the binary, also when it does not get as far as serving."""

import json
import os
import subprocess
import tempfile
import urllib.error
import urllib.request

from lib.processes import Process
from lib.server import HANG_S


def command(context, *args, env=None, name=None):
    with tempfile.TemporaryDirectory(prefix="hw-name-") as folder:
        binary = context.binary
        if name:
            binary = os.path.join(folder, name)
            os.symlink(context.binary, binary)
        done = subprocess.run([binary, *args], capture_output=True, text=True, timeout=HANG_S, env=dict(os.environ, **(env or {})))
    return done.returncode, done.stdout, done.stderr


def checked(context, text, *args):
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write(text)
        file.flush()
        code, out, err = command(context, "-t", "-c", file.name, *args)
        return code, (out + err).replace(file.name, "FILE")


def health(port, query=""):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/healthz{query}") as response:
            return response.status, json.loads(response.read())
    except urllib.error.HTTPError as error:
        return error.code, json.loads(error.read())
    except (OSError, ValueError):
        return 0, {}


def launch(context, server, port, monitor):
    conf = f"{server.dir}/again.conf"
    with open(conf, "w") as file:
        file.write('listen: "127.0.0.1:%d"\nhttp: "127.0.0.1:%d"\njetstream { store_dir: "%s/store", checkpoint_bytes: 4G }\n' % (port, monitor, server.dir))
    return Process([context.binary, "-c", conf], f"{server.dir}/again.log")
