"""The rows of the commands that move data. An operation is one key, message or object, and its CPU
includes that of the command. nats-server moves a bucket or a stream with `nats backup`."""

import os
import resource
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from harness import Figures, Server, Wire, ask, cpu_us
from s3_client import PASSWORD, USER

from rows import redis, s3
from rows.row import Load, Row
from rows.servers import LOGIN, MINIO, NATS, NATS_NO_SYNC, OURS, VALKEY, Deployment, run

MESSAGE_BYTES, OBJECT_BYTES = 1000, 100_000
Work = Callable[[Deployment, int, Path], Figures]  # The last is an empty folder.


def in_folder(work: Work) -> Load:
    def load(servers: Deployment, size: int) -> Figures:
        with tempfile.TemporaryDirectory() as folder:
            return work(servers, size, Path(folder))

    return load


@contextmanager
def timing(count: int, *involved: Deployment) -> Iterator[Figures]:
    """The figures are filled in at the end."""

    def spent_us() -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        running = cpu_us(pid for servers in involved for pid in servers.pids)
        return (commands.ru_utime + commands.ru_stime) * 1e6 + running

    for servers in involved:
        servers.until_at_rest()
    figures: Figures = {}
    before, began = spent_us(), time.monotonic()
    yield figures
    figures["ops_s"] = count / (time.monotonic() - began)
    figures["cpu_us_op"] = (spent_us() - before) / count


def expect(what: str, got: int, wanted: int) -> None:
    if got != wanted:
        raise RuntimeError(f"{what}: got {got}, wanted {wanted}")


def expect_messages(port: int, stream: str, count: int) -> None:
    with Wire(port) as wire:
        expect(stream, ask(wire, f"STREAM.INFO.{stream}")["state"]["messages"], count)


def expect_store(servers: Deployment, folder: Path, count: int) -> None:
    """Starts Holdwater on FOLDER/store."""
    conf = servers.members[0].cluster.conf
    with Server(servers.rig.options.binary, conf, directory=str(folder)) as server:
        expect_messages(server.port, "BENCH", count)


def sync_files(folder: Path) -> None:
    """It gives the peer's copy the safety of ours."""
    run("sync", *(path for path in folder.rglob("*") if path.is_file()))


def url(servers: Deployment, stream: str | None = None) -> str:
    return f"nats://{servers.addresses('nats', servers.leader(stream) if stream else 0)[0]}"


def tool(program: str, folder: Path, *words: object, **env: str) -> str:
    """The program gets no settings from the user's environment or home."""
    return run(program, *words, env={"HOME": str(folder), "PATH": os.defpath} | env)


def holdwater(servers: Deployment, folder: Path, *words: object) -> str:
    return tool(servers.rig.options.binary, folder, *words)


def nats_backup(servers: Deployment, folder: Path, *words: object) -> None:
    program = servers.rig.options.nats_tool
    tool(program, folder, "--server", url(servers), "backup", *words, "--no-progress")


def validate(servers: Deployment, folder: Path) -> None:
    tool(servers.rig.options.nats_tool, folder, "backup", "validate", folder / "copy")


def fill_bucket(servers: Deployment, keys: int) -> None:
    servers.delete_streams()
    servers.c_load(f"kvput --keys {keys} --n {keys} --seqkeys --window 1024")


def fill_stream(servers: Deployment, count: int) -> None:
    servers.c_load(f"jspub --n {count} --size {MESSAGE_BYTES} --window 1024")


def export(servers: Deployment, keys: int, folder: Path) -> Figures:
    fill_bucket(servers, keys)
    target, address = folder / "copy", url(servers, "KV_b")
    with timing(keys, servers) as figures:
        if servers.name == OURS:
            holdwater(servers, folder, "bucket", "export", "b", target, "--server", address)
        else:
            nats_backup(servers, folder, "stream", "KV_b", target)
    if servers.name == OURS:
        expect("exported keys", target.read_bytes().count(b'{"key":'), keys)
    else:
        validate(servers, folder)
    return figures


def import_(servers: Deployment, keys: int, folder: Path) -> Figures:
    export(servers, keys, folder)
    servers.delete_streams()
    if servers.name == OURS:
        servers.c_load("bucket")
        address = url(servers, "KV_b")
    with timing(keys, servers) as figures:
        if servers.name == OURS:
            holdwater(
                servers, folder, "bucket", "import", "b", folder / "copy", "--server", address
            )
        else:
            nats_backup(servers, folder, "restore", "stream", folder / "copy")
    expect_messages(servers.ports["nats"][0], "KV_b", keys)
    return figures


def store_of(servers: Deployment) -> Path:
    return Path(servers.members[0].dir, "store")


def backup(servers: Deployment, count: int, folder: Path) -> Figures:
    fill_stream(servers, count)
    with timing(count, servers) as figures:
        if servers.name == OURS:
            holdwater(servers, folder, "backup", store_of(servers), folder / "copy")
        else:
            nats_backup(servers, folder, "stream", "BENCH", folder / "copy")
            sync_files(folder)
    if servers.name == OURS:
        holdwater(servers, folder, "backup", "--verify", folder / "copy")
    else:
        validate(servers, folder)
    return figures


def restore(servers: Deployment, count: int, folder: Path) -> Figures:
    backup(servers, count, folder)
    if servers.name == OURS:
        with timing(count) as figures:
            holdwater(servers, folder, "restore", folder / "copy", folder / "store")
        expect_store(servers, folder, count)
        return figures
    servers.delete_streams()
    with timing(count, servers) as figures:
        nats_backup(servers, folder, "restore", "stream", folder / "copy")
        sync_files(store_of(servers))
    expect_messages(servers.ports["nats"][0], "BENCH", count)
    return figures


def take_over(servers: Deployment, count: int, folder: Path) -> Figures:
    with servers.rig.fresh(NATS_NO_SYNC, 1) as old:
        fill_stream(old, count)
        old.members[0].stop()
        with timing(count) as figures:
            holdwater(servers, folder, "import", store_of(old), "-sd", folder / "store")
    expect_store(servers, folder, count)
    return figures


def move(servers: Deployment, count: int, folder: Path) -> Figures:
    old = servers.rig.shared(NATS_NO_SYNC, 1)
    old.delete_streams()
    servers.delete_streams()
    fill_stream(old, count)
    words = ["move", "--from", url(old), "--to", url(servers), "--replicas", 3, "BENCH"]
    with timing(count, servers) as figures:
        holdwater(servers, folder, *words)
    expect_messages(servers.ports["nats"][0], "BENCH", count)
    return figures


def copy_redis(servers: Deployment, keys: int, folder: Path) -> Figures:
    old = servers.rig.shared(VALKEY, 1)
    redis.load("redis-fill --keys {n}", fill=redis.SET)(old, keys)
    servers.delete_streams()
    source = f"redis://{old.addresses('redis')[0]}"
    words = ["copy-redis", "--from", source, "--to", url(servers), "--bucket", "b"]
    with timing(keys, servers) as figures:
        holdwater(servers, folder, *words)
    holdwater(servers, folder, *words, "--verify")
    return figures


def copy_s3(servers: Deployment, count: int, folder: Path) -> Figures:
    """rclone copies from one MinIO."""
    old = servers.rig.shared(MINIO, 1)
    ends = s3.new_bucket(old), s3.new_bucket(servers)
    words = ["s3-fill", "--keys", count, "--size", OBJECT_BYTES, "--bucket", ends[0][0], *LOGIN]
    old.go_load([ends[0][1]], *words)
    login = f"provider=Other,access_key_id={USER},secret_access_key={PASSWORD}"
    remotes = [f":s3,{login},endpoint='http://{address}':{bucket}" for bucket, address in ends]
    with timing(count, servers) as figures:
        tool(servers.rig.options.rclone, folder, "sync", "--metadata", *remotes)
    tool(servers.rig.options.rclone, folder, "check", *remotes)
    return figures


def row(name: str, small: int, unit: str, work: Work, *peers: str, is_alone: bool = False) -> Row:
    """is_alone: the command copies the whole store of one server."""
    loads = dict.fromkeys((OURS, *peers), in_folder(work))
    return Row(f"Command {name}", small, unit, loads, 1 if is_alone else 3, is_fresh=is_alone)


ROWS = [
    row("bucket export", 10_000, "keys", export, NATS),
    row("bucket import", 10_000, "keys", import_, NATS),
    row("backup", 20_000, "messages", backup, NATS_NO_SYNC, is_alone=True),
    row("restore", 20_000, "messages", restore, NATS_NO_SYNC, is_alone=True),
    row("import, of a nats-server store", 20_000, "messages", take_over, is_alone=True),
    row("move, from nats-server", 2_000, "messages", move),
    row("copy-redis", 10_000, "keys", copy_redis),
    row("rclone sync, from S3", 30, "objects", copy_s3, MINIO),
]
