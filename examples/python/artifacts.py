"""Build artifacts, streamed from and to files, with a link that names the latest one."""

import asyncio
import base64
import json
import os
import tempfile
import uuid
from pathlib import Path

import nats
from nats.js import JetStreamContext
from nats.js.api import ObjectInfo
from nats.js.object_store import ObjectStore

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))
BUCKET = "example_artifacts"


async def upload(artifacts: ObjectStore, name: str, path: Path) -> ObjectInfo:
    with path.open("rb") as file:
        return await artifacts.put(name, file)


async def link(js: JetStreamContext, name: str, target: ObjectInfo) -> None:
    """nats-py has no call for this. A link is an object's metadata without any chunks."""
    options = {"link": {"bucket": target.bucket, "name": target.name}}
    meta = {"name": name, "bucket": target.bucket, "nuid": uuid.uuid4().hex, "options": options}
    subject = f"$O.{target.bucket}.M.{base64.urlsafe_b64encode(name.encode()).decode()}"
    await js.publish(subject, json.dumps(meta).encode(), headers={"Nats-Rollup": "sub"})


async def download(artifacts: ObjectStore, name: str, path: Path) -> ObjectInfo:
    """Follows a link within the bucket. Fails if the content does not match its SHA-256 digest."""
    options = (await artifacts.get_info(name)).options
    if options and options.link and options.link.name:
        name = options.link.name  # get() follows links too, but then ignores writeinto
    with path.open("wb") as file:
        return (await artifacts.get(name, writeinto=file)).info


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    artifacts = await js.create_object_store(BUCKET, replicas=REPLICAS)

    with tempfile.TemporaryDirectory() as folder:
        build, copy = Path(folder, "build"), Path(folder, "copy")
        for version in (1, 2):
            build.write_bytes(os.urandom(version * 1_000_000))
            await link(js, "app/latest", await upload(artifacts, f"app/v{version}.tar", build))
            info = await download(artifacts, "app/latest", copy)
            print(f"app/latest is {info.name}: downloaded {copy.stat().st_size} bytes")

    await js.delete_object_store(BUCKET)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
