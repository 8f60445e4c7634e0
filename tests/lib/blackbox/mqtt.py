"""A server with an MQTT listener."""

from lib.mqtt_wire import mqtt_block
from lib.server import Server
from lib.wire import Wire

PATIENT = 'ack_wait: "1h"\n'


def broker(context, more="", conf="", **options):
    conf = "workers: 3\n" + mqtt_block(PATIENT + more) + conf
    return Server(context.binary, conf=conf, monitor=True, **options)


def state(server, stream):
    with Wire(server.port) as wire:
        return wire.api(f"STREAM.INFO.$MQTT_{stream}")["state"]
