"""Import it instead of nats: no time limit that the client library has by default is one that a busy machine reaches."""

import inspect

import nats
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription
from nats.js.client import JetStreamContext
from nats.js.kv import KeyValue

from lib.server import HANG_S


def _wait_longer(function):
    limits = ("timeout", "connect_timeout")
    parameters = [
        p for p in inspect.signature(function).parameters.values() if p.default is not p.empty
    ]
    new = {
        p.name: HANG_S if p.name in limits and p.default is not None else p.default
        for p in parameters
    }
    if function.__defaults__:
        function.__defaults__ = tuple(
            new[p.name] for p in parameters if p.kind is p.POSITIONAL_OR_KEYWORD
        )
    if function.__kwdefaults__:
        function.__kwdefaults__ = {name: new[name] for name in function.__kwdefaults__}


for _function in (
    Client.connect,
    Client.request,
    Client.flush,
    JetStreamContext.__init__,
    JetStreamContext.PullSubscription.fetch,
    KeyValue.KeyWatcher.updates,
    Msg.ack_sync,
    Subscription.next_msg,
):
    _wait_longer(_function)

__all__ = ["nats"]
