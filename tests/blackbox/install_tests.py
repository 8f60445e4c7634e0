"""What `meson install` puts in place works there, and a service manager hears how the server is."""

import os
import socket
import subprocess
import tempfile

from lib.server import Server
from run import Skip, test


def said(*command, **options):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
    assert done.returncode == 0, done.stdout
    return done.stdout


@test()
def an_installed_server_has_all_it_needs(context):
    build = os.path.join(os.path.dirname(context.binary), "..", "..")
    if not os.path.exists(os.path.join(build, "build.ninja")):
        raise Skip("not in a build folder")
    with tempfile.TemporaryDirectory() as root:
        said("meson", "install", "-C", build, "--no-rebuild", "--destdir", root)
        files = {name: os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names}
        binary = os.path.join(root, "usr/local/bin/holdwater")
        assert os.path.exists(binary), files
        assert files["holdwater.json"].endswith("share/holdwater/grafana/holdwater.json")
        assert files["alerts.yml"].endswith("share/holdwater/prometheus/alerts.yml")
        assert "is valid" in said(binary, "-t", "-c", files["holdwater.conf"])
        for name in ("holdwater.service", "holdwater.1"):
            with open(files[name], encoding="utf-8") as file:
                text = file.read()
            assert "/usr/local/" in text and "@bindir" not in text and "@sysconfdir" not in text
        assert r"\-\-s3\-region" in said("cat", files["holdwater.1"])
        completion = os.path.join(root, "usr/local/share/bash-completion/completions/holdwater")
        script = 'source "$0"; COMP_WORDS=("$1" "$2"); COMP_CWORD=1; _holdwater; echo "${COMPREPLY[@]}"'
        assert said("bash", "-c", script, completion, binary, "--jet").split() == ["--jetstream"]
        assert said("bash", "-c", script, completion, binary, "bac").split() == ["backup"]
        with Server(binary) as server:
            assert server.port
        with open(files["holdwater.conf"], "w") as file:
            file.write("# mine\n")
        said("meson", "install", "-C", build, "--no-rebuild", "--destdir", root)
        assert said("cat", files["holdwater.conf"]) == "# mine\n"


@test()
def a_service_manager_hears_when_clients_are_served_and_when_they_are_not(context):
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        path = os.path.join(folder, "notify")
        manager.bind(path)
        with Server(context.binary, env={"NOTIFY_SOCKET": path}) as server:
            states = [manager.recv(1000).decode()]
            while "READY=1" not in states[-1]:
                states.append(manager.recv(1000).decode())
            assert states[0].startswith("STATUS=Reading the store"), states
            server.stop()
            assert "STOPPING=1" in manager.recv(1000).decode()
