"""Sessions that the server expires after half an hour without a request."""

import asyncio
import contextlib
import secrets

from cluster_client import REPLICAS, connect, retry
from nats.js import JetStreamContext
from nats.js.errors import KeyNotFoundError, KeyWrongLastSequenceError
from nats.js.kv import KeyValue


async def open_sessions(js: JetStreamContext) -> KeyValue:
    """Gets go to the leader, so a login is valid at once through every server."""
    name = "example_sessions"
    await retry(
        lambda: js.create_key_value(
            bucket=name,
            ttl=30 * 60,  # also removes the markers of logouts
            limit_marker_ttl=10 * 60,  # tells watchers of expiry
            replicas=REPLICAS,
        )
    )
    # nats-py would ask any replica if the bucket is declared, or has read replicas.
    return KeyValue(name, stream=f"KV_{name}", pre=f"$KV.{name}.", js=js, direct=False)


async def log_in(sessions: KeyValue, user: str, ttl: int | None = None) -> str:
    """ttl, in seconds, applies until the session is first used."""
    session = secrets.token_hex(16)
    # Nobody else knows the id, so a conflict means that an earlier attempt was stored.
    with contextlib.suppress(KeyWrongLastSequenceError):
        await retry(lambda: sessions.create(session, user.encode(), msg_ttl=ttl))
    return session


async def authenticate(sessions: KeyValue, session: str) -> str | None:
    """Returns the session's user, and restarts the half hour."""

    async def renew() -> str | None:
        entry = await sessions.get(session)
        if not entry.value:  # nats-py returns an expiry marker as an empty value
            return None
        # A put could bring back a session that has just been logged out.
        await sessions.update(session, entry.value, last=entry.revision)
        return entry.value.decode()

    while True:
        try:
            return await retry(renew)
        except KeyNotFoundError:
            return None
        except KeyWrongLastSequenceError:
            continue


async def log_out(sessions: KeyValue, session: str) -> None:
    await retry(lambda: sessions.delete(session))


async def main() -> None:
    nc = await connect()
    js = nc.jetstream()
    sessions = await open_sessions(js)

    ada = await log_in(sessions, "ada")
    print("after login:", await authenticate(sessions, ada) or "nobody")
    await log_out(sessions, ada)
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
