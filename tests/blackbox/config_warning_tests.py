"""What the start and -t say of options that are ignored, wrong or too large."""

import pathlib
import resource
import subprocess
import tempfile

from lib.blackbox.starts import checked
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

OWN = '{name: east, url: "nats://127.0.0.1:7222"}'


@test()
def the_start_and_the_check_warn_of_the_same_ignored_options(context):
    conf = f"""gateway {{ name: east, gateways: [{OWN}] }}, cluster {{ name: east }}
        jetstream {{ enabled: false, extension_hint: will_extend }}
        prof_port: 6060, feature_flags {{ nonsense: true }}\n"""
    warnings = ("here: gateway: it has no port", "here: extension_hint: ", "here: prof_port", "effect: nonsense")
    code, out = checked(context, conf)
    assert code == 0 and all(each in out for each in warnings), out
    with Server(context.binary, conf, jetstream=False) as server, Wire(server.port) as wire:
        until(lambda: all(each in server.log_text() for each in warnings), server.log_text)
        assert wire.info["cluster"] == "east"
    assert "warning" not in checked(context, "jetstream { extension_hint: no_extend }")[1]


@test()
def mistakes_in_a_gateway_block_are_named(context):
    for text, why in (
        ("gatways: []", 'unknown field "gatways"'),
        ("gateways: west", "Expected gateways field to be an array"),
        ("gateways: [1]", "Expected gateway entry to be a map/struct"),
        ('gateways: [{name: west, url: "nats://u:secret@host:port"}]', 'error parsing gateway url ["host:port"]'),
        ("authorization { token: t }", "Gateway authorization does not support tokens"),
        ("authorization { users: [{user: a, password: a}] }", "does not allow multiple users"),
        ('name: "far east"', "gateway name cannot contain spaces"),
    ):
        code, out = checked(context, f"gateway {{ {text} }}")
        assert code == 1 and why in out, out
    west = '{name: west, url: "nats://127.0.0.1:7223"}'
    for text, why in (
        ("gateway { port: 7222 }", "gateway has no name"),
        ("gateway { name: east }", 'gateway "east" has no port specified'),
        ("gateway { name: east, port: 7222 }, cluster { name: west }", "cluster name conflicts"),
        (f"gateway {{ name: east, port: 7222, gateways: [{OWN}, {{name: west}}] }}", 'gateway "west" has no URL'),
        ('gateway { name: east, port: 7222, gateways: [{url: "a:1"}] }', "gateway in the list 0 has no name"),
        ('gateway { name: east, port: 7222, advertise: "a:b" }', "Gateway.Advertise"),
        (f"jetstream {{}}, gateway {{ name: east, port: 7222, gateways: [{west}] }}", "requires `server_name`"),
    ):
        code, out = checked(context, text)
        assert code == 0 and why in out.partition("a start would fail")[2], out


@test()
def a_wrong_value_is_quoted_as_it_was_written(context):
    for text, value in (("accounts { A { jetstream { max_streams: %s } } }", "10.0"), ("port: %s", "yes"), ("debug: %s", "1KB")):
        code, out = checked(context, text % value)
        assert code == 1 and f'but got "{value}"' in out, out


@test(heavy=True)
def a_configuration_that_exceeds_the_memory_is_refused(context):
    def cap():
        resource.setrlimit(resource.RLIMIT_AS, (256 << 20, 256 << 20))

    files = {
        "values": "a: [" + "1," * 5_000_000 + "]",
        "replaced": "a: [1]\n" * 2_000_000,
        "variables": f'a: "{"x" * 1_000_000}"\nb: [{"$a," * 1000}]',
        "n15": "port: 1",
        **{f"n{n}": f"include n{n + 1}\n" * 5 for n in range(15)},
    }
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            pathlib.Path(folder, name).write_text(text)
        for name in ("values", "replaced", "variables", "n0"):
            command = [context.binary, "-t", "-c", f"{folder}/{name}"]
            done = subprocess.run(command, preexec_fn=cap, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 1 and "the configuration is too large" in done.stderr, (name, done)
