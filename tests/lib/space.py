"""How much of the disk a store takes."""
import glob, os

from lib.server import until

SMALL = " segment_bytes: 1M\n checkpoint_bytes: 1M\n"
SMALL_SPARES = 3 * 1024 * 1024  # three such segments are the room that is kept for deletes


def log_bytes(server):
    total = 0
    for path in glob.glob(f"{server.dir}/store/**/log/*", recursive=True):
        try:
            total += os.path.getsize(path)
        except FileNotFoundError:
            pass  # given up just now
    return total


def until_below(server, most):
    until(lambda: log_bytes(server) <= most, lambda: (log_bytes(server), most, server.get("/jsz")["hw_store"]))


def files_with(server, secret):
    """Names of the store's files that hold these bytes."""
    found = []
    for path in glob.glob(f"{server.dir}/store/**", recursive=True):
        try:
            with open(path, "rb") as file:
                if secret in file.read():
                    found.append(os.path.basename(path))
        except (FileNotFoundError, IsADirectoryError):
            pass
    return found


def until_erased(server):
    until(lambda: not server.get("/jsz")["hw_store"]["erasing"], server.log_text)
