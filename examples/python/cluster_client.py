"""What the recipes share: a login with a stored key, and calls that outlast a failover."""

import asyncio
import asyncio.constants
import os
import ssl
import time
from collections.abc import Awaitable, Callable

import nats
from nats.aio.client import Client
from nats.errors import NoRespondersError, OutboundBufferLimitError
from nats.js.errors import NoStreamResponseError, ServiceUnavailableError

REPLICAS = int(os.environ.get("REPLICAS", "1"))
PATIENCE_S = 60
TEMPORARY = {10008, 10158, 10167}  # no leader; the first attempt is still under way; busy

# Else the client waits 30 s for a silent server to close TLS.
asyncio.constants.SSL_SHUTDOWN_TIMEOUT = 2


async def connect() -> Client:
    """`holdwater key create` prints NATS_USER and NATS_PASSWORD."""
    ca = os.environ.get("NATS_CA")
    return await nats.connect(
        os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(","),
        user=os.environ.get("NATS_USER"),
        password=os.environ.get("NATS_PASSWORD"),
        tls=ssl.create_default_context(cafile=ca) if ca else None,
        max_reconnect_attempts=-1,
        ping_interval=2,  # leaves a silent server within seconds
        pending_size=0,  # or a call that has timed out would be sent after the reconnect
    )


def is_temporary(error: Exception) -> bool:
    if code := getattr(error, "err_code", None):
        return code in TEMPORARY
    no_receiver = (NoRespondersError, NoStreamResponseError, ServiceUnavailableError)
    return isinstance(error, (TimeoutError, OutboundBufferLimitError, *no_receiver))


async def retry[Result](call: Callable[[], Awaitable[Result]]) -> Result:
    """A call that got no answer may have taken effect, so it must be safe to repeat."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return await call()
        except Exception as error:
            if not is_temporary(error) or time.monotonic() > deadline:
                raise
        await asyncio.sleep(0.25)
