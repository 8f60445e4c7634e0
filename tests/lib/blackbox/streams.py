"""Creates streams and uses them, on the wire or with nats-py."""

import asyncio
import contextlib

from lib.patient import nats


def play(story, server, *args):
    """Runs the coroutine with a connection of its own."""
    async def run():
        nc = await nats.connect(server.url)
        try:
            return await story(nc, *args)
        finally:
            await nc.close()

    return asyncio.run(run())


def create(wire, name, **config):
    answer = wire.api(f"STREAM.CREATE.{name}", {"name": name, **config})
    assert "error" not in answer, answer


def error_of(wire, mirror):
    return wire.api(f"STREAM.INFO.{mirror}")["mirror"].get("error", {}).get("description", "")


@contextlib.contextmanager
def stopped(server):
    server.stop()
    yield
    server.start()
