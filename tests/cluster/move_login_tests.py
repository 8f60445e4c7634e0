"""`holdwater move` with unusual logins, TLS settings, limits and texts."""

import os
import pathlib
import tempfile
from types import SimpleNamespace
from urllib.parse import quote

from lib.certs import Certs
from lib.cluster.commands import everything, genuine, make, move
from lib.identity import Key
from lib.server import Server
from lib.wire import Wire
from run import test

EMPTY = "The account has no streams"


@test(only_ours=True)
def a_move_logs_in_with_any_password_or_an_nkey(context):
    key, password = Key("U"), 'a/b,c "d"\\:@%41ü'
    users = f"{{user: 'u:1', password: '{password}'}}, {{user: raw, password: 'p%41'}}, {{nkey: {key.public}}}"
    conf = f"authorization {{ users: [{users}], timeout: 600 }}\n"
    with Server(genuine(context), conf) as old, Server(context.binary, conf) as new:
        seed = pathlib.Path(new.dir, "user.nk")
        seed.write_text(key.seed + "\n")
        for login in (f"u%3A1:{quote(password, safe='')}", "raw:p%41"):
            there = SimpleNamespace(url=f"nats://{login}@127.0.0.1:{old.port}")
            assert EMPTY in move(context, there, new, "--all", "--to-nkey", seed)
        seed.write_text(key.public)
        assert "user's seed" in move(context, old, new, "--all", "--from-nkey", seed, code=2)


@test(only_ours=True)
def a_move_names_its_server_and_explains_the_tls_that_it_cannot_do(context):
    with tempfile.TemporaryDirectory() as folder, Server(context.binary) as new:
        certs = Certs(f"{folder}/a").make("server").make("other", names="DNS:other.invalid")
        both = ", ".join(f'{{cert_file: "{certs[n + ".pem"]}", key_file: "{certs[n + ".key"]}"}}' for n in ("other", "server"))
        for conf, code, said in (
            (f"tls {{ certs: [{both}], timeout: 60 }}", 0, EMPTY),
            (f"tls {{ {certs.block(more='handshake_first: true, timeout: 0.1')} }}", 2, "handshake_first"),
            (f"tls {{ {certs.block(more='handshake_first: auto, timeout: 60')} }}", 0, EMPTY),
            (f"tls {{ {certs.block()} }}\nallow_non_tls: true", 2, "allow_non_tls"),
        ):
            with Server(genuine(context), conf) as old:
                there = SimpleNamespace(url=f"tls://localhost:{old.port}")
                out = move(context, there, new, "--all", "--from-tlsca", certs["ca.pem"], code=code)
                assert said in out, out


@test(only_ours=True)
def a_move_keeps_to_max_payload_and_takes_nul_in_texts(context):
    with Server(genuine(context), "max_payload: 32KB\n") as old, Server(context.binary, "max_payload: 8KB\n") as new:
        there, here = Wire(old.port), Wire(new.port)
        make(there, "S", description="a\0b")
        for _ in range(50):
            there.request("s", os.urandom(4000))
        move(context, old, new, "S")
        config, *content = everything(here, "S")
        assert config["description"] == "a\0b" and content == list(everything(there, "S")[1:])
