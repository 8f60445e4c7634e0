"""Sessions that the server expires after half an hour without a request."""

import asyncio
import os
import secrets

import nats
from nats.js.errors import KeyNotFoundError, KeyWrongLastSequenceError
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))


async def log_in(sessions: KeyValue, user: str, ttl: int | None = None) -> str:
    """ttl, in seconds, applies until the session is first used."""
    session = secrets.token_hex(16)
    await sessions.create(session, user.encode(), msg_ttl=ttl)
    return session


async def authenticate(sessions: KeyValue, session: str) -> str | None:
    """Returns the session's user, and restarts the half hour."""
    while True:
        try:
            entry = await sessions.get(session)
            if not entry.value:  # nats-py returns an expiry marker as an empty value
                return None
            # A put could bring back a session that has just been logged out.
            await sessions.update(session, entry.value, last=entry.revision)
            return entry.value.decode()
        except KeyNotFoundError:
            return None
        except KeyWrongLastSequenceError:
            continue


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    sessions = await js.create_key_value(
        bucket="example_sessions",
        ttl=30 * 60,
        limit_marker_ttl=10 * 60,  # tells watchers of expiry
        replicas=REPLICAS,
    )

    ada = await log_in(sessions, "ada")
    print("after login:", await authenticate(sessions, ada) or "nobody")
    await sessions.delete(ada)
    print("after logout:", await authenticate(sessions, ada) or "nobody")

    guest = await log_in(sessions, "guest", ttl=1)
    async for entry in await sessions.watch(guest):
        if entry and entry.operation:
            break
    print("after expiry:", await authenticate(sessions, guest) or "nobody")

    await js.delete_key_value("example_sessions")
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
