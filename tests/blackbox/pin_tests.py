"""A reload that changes `pinned_certs` while a connection is still opening."""

import contextlib
import select
import socket
import threading

from lib.blackbox.reloads import reload
from lib.blackbox.tls import made, trusting
from lib.mqtt_wire import MqttWire, mqtt_port
from lib.server import HANG_S, Server, until
from lib.web_wire import WebWire, web_port
from lib.wire import Closed, Wire
from run import test

LISTEN = 'listen: "127.0.0.1:-1"'
PATIENT = 'authorization { timeout: "10m" }'


def relay(listener, far):
    """Joins the first guest of the listener with a connection that exists already."""
    with contextlib.suppress(OSError), listener, listener.accept()[0] as near:
        while ready := select.select([near, far], [], [], HANG_S)[0]:
            if not (data := ready[0].recv(1 << 16)):
                return
            (far if ready[0] is near else near).sendall(data)


@contextlib.contextmanager
def accepted_before_the_pins(context, conf, port_of):
    """The body connects to the port with the certificates, and the server must refuse their key."""
    with made() as certs:

        def with_pins(pins):
            return conf % certs.block(more=f'verify: true, timeout: "10m", pinned_certs: [{pins}]')

        start = "server_name: a\n# changes\n" + with_pins("")
        with Server(context.binary, start, jetstream="mqtt" in conf, monitor=True) as server:
            far = socket.create_connection(("127.0.0.1", port_of(server)), HANG_S)
            with far, contextlib.ExitStack() as guests:
                reload(server, with_pins('"' + "a" * 64 + '"'))
                listener = socket.create_server(("127.0.0.1", 0))
                port = listener.getsockname()[1]
                threading.Thread(target=relay, args=(listener, far), daemon=True).start()
                with contextlib.suppress(Closed, OSError):
                    yield port, certs, guests.enter_context
                until(lambda: "certificate not pinned" in server.log_text(), server.log_text)


def port_in(kind):
    return lambda server: int(server.ports[kind][0].rsplit(":", 1)[1])


@test()
def new_pins_hold_for_a_client_that_was_opening(context):
    with accepted_before_the_pins(context, "tls { %s }", port_in("nats")) as (port, certs, keep):
        keep(Wire(port, tls=trusting(certs, "server")))


@test()
def new_pins_hold_for_a_websocket_that_was_opening(context):
    conf = f'websocket {{ {LISTEN}, handshake_timeout: "10m", tls {{ %s }} }}'
    with accepted_before_the_pins(context, conf, web_port) as (port, certs, keep):
        keep(WebWire(port, tls=trusting(certs, "server")))


@test()
def new_pins_hold_for_an_mqtt_client_that_was_opening(context):
    conf = f"mqtt {{ {LISTEN}, tls {{ %s }} }}"
    with accepted_before_the_pins(context, conf, mqtt_port) as (port, certs, keep):
        keep(MqttWire(port, tls=trusting(certs, "server")).socket)


@test()
def new_pins_hold_for_a_leafnode_that_was_opening(context):
    conf = f"leafnodes {{ {LISTEN}, {PATIENT}, tls {{ %s }} }}"
    with accepted_before_the_pins(context, conf, port_in("leafnodes")) as (port, certs, keep):
        remote = f'url: "leaf://127.0.0.1:{port}", tls {{ {certs.block()} }}'
        keep(Server(context.binary, f"leafnodes {{ remotes: [{{ {remote} }}] }}", jetstream=False))


@test()
def new_pins_hold_for_a_route_that_was_opening(context):
    conf = f"cluster {{ name: C, {LISTEN}, {PATIENT}, tls {{ %s }} }}"
    with accepted_before_the_pins(context, conf, port_in("cluster")) as (port, certs, keep):
        routes = f'routes: ["nats://127.0.0.1:{port}"], tls {{ {certs.block()} }}'
        keep(Server(context.binary, f"cluster {{ name: C, {LISTEN}, {routes} }}", jetstream=False))
