"""The rows of the S3 API. In a load, {n} is the size of the input."""

import uuid

from harness import Figures
from s3_client import MIB, Endpoint

from rows.row import Load, Row
from rows.servers import LOGIN, MINIO, OURS, Deployment


def new_bucket(servers: Deployment) -> tuple[str, str]:
    """Returns its name, and the address of its leader."""
    if servers.members:
        servers.delete_streams()
    name, endpoint = f"b{uuid.uuid4().hex}", Endpoint(servers.ports["s3"][0])
    endpoint.send([endpoint.sign("PUT", f"/{name}")])
    return name, servers.addresses("s3", servers.leader(f"OBJ_{name}"))[0]


def both(load: str) -> dict[str, Load]:
    def run(servers: Deployment, size: int) -> Figures:
        bucket, address = new_bucket(servers)
        return servers.go_load([address], *load.format(n=size).split(), "--bucket", bucket, *LOGIN)

    return {OURS: run, MINIO: run}


def by_size(name: str, small: int, load: str, servers: int = 3) -> Row:
    return Row(f"S3 {name}", small, "bytes", both(f"{load} --size {{n}}"), servers, is_whole=True)


ROWS = [
    by_size("put, 16 clients", 4_000, "s3-put --conns 16"),
    by_size("put, 16 clients, one server", 4_000, "s3-put --conns 16", 1),
    by_size("put of a new version, 16 clients", 4_000, "s3-put --conns 16 --versioned"),
    by_size("put, large", 1_000_000, "s3-put --conns 2"),
    by_size("get, 16 clients", 4_000, "s3-get --conns 16 --keys 100"),
    by_size("get, large", 1_000_000, "s3-get --conns 2 --keys 4"),
    by_size("copy", 100_000, "s3-copy --conns 4 --keys 8"),
    Row("S3 list", 100, "objects", both("s3-list --conns 2 --keys {n}"), is_whole=True),
    Row(
        "S3 multipart upload, per 5 MiB",
        3,
        "parts",
        both(f"s3-multipart --conns 3 --size {5 * MIB} --keys {{n}}"),
    ),
    Row("S3 delete, 16 clients", 50, "objects", both("s3-delete --conns 16 --keys {n}")),
]
