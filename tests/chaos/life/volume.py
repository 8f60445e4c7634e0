"""An ext4 file system on an image, whose sectors can change below a running server. It needs root.
The mounts and loop devices end with the mount namespace."""

import ctypes
import fcntl
import os
import shutil
import struct
import subprocess
import tempfile
from pathlib import Path

from lib.server import until
from lib.volume import occupy

SECTOR, BLOCK, MIB = 512, 4096, 1 << 20
FIBMAP, SYS_PIDFD_OPEN, SYS_PROCESS_MADVISE, MADV_PAGEOUT = 1, 434, 440, 21


def run(*words):
    subprocess.run(words, check=True, capture_output=True)


def obstacle():
    """Why this machine has no such volumes, or None."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            Volume(folder, 16 * MIB).close()
        except (OSError, subprocess.CalledProcessError) as error:
            return f"needs root, loop devices and mkfs.ext4: {error}"
    return None


class Volume:
    """Mounted at folder/store. The image is in memory, in a tmpfs below that mount."""

    def __init__(self, folder, size):
        self.path, self.size = Path(folder, "store"), size
        self.path.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", self.path)
        try:
            self.image = open(self.path / "image", "w+b", buffering=0)
            self.format()
        except BaseException:
            run("umount", "--lazy", self.path)
            raise

    def format(self):
        self.image.truncate(0)
        self.image.truncate(self.size)
        run("mkfs.ext4", "-q", "-F", "-b", str(BLOCK), "-m", "0", "-N", "4096", "-J", "size=4", self.image.name)
        os.posix_fallocate(self.image.fileno(), 0, self.size)  # or its pages would count as the server's memory
        run("mount", "-o", "loop", self.image.name, self.path)

    def replace(self):
        run("umount", self.path)
        self.format()

    def close(self):
        self.image.close()
        run("umount", self.path)
        run("umount", "--lazy", self.path)  # the kernel may still hold the image

    def files(self, pattern):
        return sorted(path for path in (self.path / "jetstream").glob(pattern) if path.is_file())

    def free_bytes(self):
        return shutil.disk_usage(self.path).free

    def occupy(self):
        occupy(self.path)

    def occupy_all_but(self, free_bytes):
        with open(self.path / "foreign", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, max(self.free_bytes() - free_bytes, BLOCK))

    def vacate(self):
        (self.path / "foreign").unlink(missing_ok=True)

    def overwrite(self, path, offset, data, pid=None):
        """Changes sectors of a file on the image, and returns when no cache of the kernel hides that.
        pid: a server that may have mapped the file. It must stand still, so that the blocks stay the file's."""
        with open(path, "rb") as file:
            os.fsync(file)
            for at in range(0, len(data), SECTOR):
                number, within = divmod(offset + at, BLOCK)
                (block,) = struct.unpack("I", fcntl.ioctl(file, FIBMAP, struct.pack("I", number)))
                assert block, f"{path} has no block at {offset + at}"
                os.pwrite(self.image.fileno(), data[at : at + SECTOR], block * BLOCK + within)

            def is_read_again():
                if pid:
                    page_out(pid, path)
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                return os.pread(file.fileno(), len(data), offset) == data

            until(is_read_again, f"the kernel drops {path} from its cache")


def page_out(pid, path):
    """As a lack of memory does."""
    process = ctypes.CDLL(None).syscall(SYS_PIDFD_OPEN, pid, 0)  # not each build of Python has os.pidfd_open
    assert process >= 0, pid
    for line in Path(f"/proc/{pid}/maps").read_text().splitlines():
        if line.endswith(str(path)):
            begin, end = (int(address, 16) for address in line.split()[0].split("-"))
            ctypes.CDLL(None).syscall(SYS_PROCESS_MADVISE, process, (ctypes.c_ulong * 2)(begin, end - begin), 1, MADV_PAGEOUT, 0)
    os.close(process)
