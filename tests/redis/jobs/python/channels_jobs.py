"""Django Channels with channels_redis, and its command runworker. It has neither delays nor retries."""

import asyncio
import sys

import django
from channels.consumer import AsyncConsumer
from channels.layers import get_channel_layer
from channels.routing import ChannelNameRouter
from common import URL, produce, record
from django.conf import settings
from django.core.management import call_command


class Jobs(AsyncConsumer):
    async def job(self, message):
        record("done", message["name"])


async def enqueue(name, payload):
    layer, message = get_channel_layer(), {"type": "job", "name": name, "payload": payload}
    if name.startswith("grouped"):
        await layer.group_add("everybody", "jobs")
        await layer.group_send("everybody", message)
    else:
        await layer.send("jobs", message)


# By default, a message is dropped after a minute, which a busy machine can take to start a worker.
# An idle worker waits 5 s for a message. That is also redis-py's default timeout, which would end it, with any server.
config = {"hosts": [f"{URL}&socket_timeout=30"], "expiry": 600}
layer = {"BACKEND": "channels_redis.core.RedisChannelLayer", "CONFIG": config}
settings.configure(INSTALLED_APPS=["channels"], ASGI_APPLICATION="__main__.application", CHANNEL_LAYERS={"default": layer})
django.setup()
application = ChannelNameRouter({"jobs": Jobs.as_asgi()})

if sys.argv[1] == "work":
    call_command("runworker", "jobs")
else:
    with asyncio.Runner() as runner:
        produce(lambda name, payload: runner.run(enqueue(name, payload)))
