"""Documents with their metadata in a key-value bucket and their content in an object store."""

import asyncio
import json
import os
import uuid
from dataclasses import dataclass

import nats
from nats.js.errors import KeyWrongLastSequenceError
from nats.js.kv import KeyValue
from nats.js.object_store import ObjectStore

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))


@dataclass
class Documents:
    index: KeyValue
    contents: ObjectStore

    async def save(self, key: str, author: str, content: bytes, revision: int | None) -> int | None:
        """Replaces the revision (None: a new document). Returns the new one, or None on a conflict.

        The content is stored first, under a new name, so a key never points to a partial upload.
        Replaced content stays, because somebody may still be reading it."""
        name = f"{key}/{uuid.uuid4()}"
        await self.contents.put(name, content)
        meta = {"author": author, "object": name}
        try:
            return await self.index.update(key, json.dumps(meta).encode(), last=revision)
        except KeyWrongLastSequenceError:
            # After a timeout the key may have been written, so only a conflict deletes the content.
            await self.contents.delete(name)
            return None

    async def load(self, key: str) -> tuple[str, bytes]:
        """Returns the author and the content."""
        meta = json.loads((await self.index.get(key)).value or b"")
        return meta["author"], (await self.contents.get(meta["object"])).data or b""


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    documents = Documents(
        await js.create_key_value(bucket="example_index", replicas=REPLICAS),
        await js.create_object_store("example_contents", replicas=REPLICAS),
    )

    draft = await documents.save("plans.launch", "ada", b"We launch soon.", None)
    for author, text in [("grace", b"We launch on Monday."), ("alan", b"We launch on Friday.")]:
        saved = await documents.save("plans.launch", author, text, draft)
        print(author, "edits the draft:", "saved" if saved else "conflict")
    author, content = await documents.load("plans.launch")
    print(author, "wrote:", content.decode())

    await js.delete_key_value("example_index")
    await js.delete_object_store("example_contents")
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
