"""A hub and its leafnodes."""

import socket

from lib.server import HANG_S, Server
from lib.wire import Msg


def node(context, block):
    return Server(context.binary, f"# changes\nleafnodes {{ {block} }}\n", jetstream=False, monitor=True)


def hub_block(port, more=""):
    return f'listen: "127.0.0.1:{port}"\n{more}\n'


def remote_block(port, more=""):
    return f'reconnect: "20ms", remotes: [{{url: "nats://127.0.0.1:{port}"\n{more}}}]\n'


def port_of(listener):
    return listener.getsockname()[1]


def listen():
    listener = socket.create_server(("127.0.0.1", 0))
    listener.settimeout(HANG_S)
    return listener


def is_message(op):
    return isinstance(op, Msg)
