"""Changes the configuration of a server, by a reload or a restart."""

import signal

from lib.server import until
from lib.wire import Wire


def accounts(*names, jetstream="enabled"):
    rows = (f"{name} {{ jetstream: {jetstream}, users: [ {{ user: {name}, password: pw }} ] }}" for name in names)
    return f"accounts {{ {', '.join(rows)} }}\n"


def restart_with(server, conf, text):
    server.stop()
    server.conf = f"{conf}# changes\n{text}"
    server.start()


def reload(server, text, count=[0]):
    """Writes the end of the configuration anew and waits until it is in effect."""
    path = f"{server.dir}/server.conf"
    with open(path) as file:
        whole = file.read()
    count[0] += 1
    head = whole.split("# changes\n")[0]
    with open(path, "w") as file:
        file.write(f"{head}# changes\n{text}\nserver_metadata {{ turn: \"{count[0]}\" }}\n")
    server.signal(signal.SIGHUP)
    until(lambda: server.get("/varz").get("metadata", {}).get("turn") == str(count[0]), "the reload")


def login(server, user):
    return Wire(server.port, {"user": user, "pass": "pw"})
