"""holdwater status --wait."""

import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from rig import ACCOUNTS, ask, healthy_cluster
from run import test
from server import Server
from status_tests import LOGIN, status, until_shown


@test(only_ours=True)
def status_waits_until_a_server_may_be_taken_away(context):
    with tempfile.TemporaryDirectory() as folder, healthy_cluster(context.binary) as cluster, ThreadPoolExecutor() as pool:
        n3 = cluster["n3"]
        with cluster["n1"].wire() as wire:
            ask(wire, "STREAM.CREATE.S", {"name": "S", "num_replicas": 3})
        n3.kill()
        code, screen = status(context, "--wait", "1s", "--server", cluster["n1"].url, **LOGIN)
        assert code in (1, 3) and screen.count("Status:") == 1 and "away? No" in screen, screen
        code, screen = status(context, "--wait=1s", "--server", n3.url, **LOGIN)
        assert code == 2 and screen.count("not reachable") == 1, screen

        Path(folder, "target").write_text("a file is in the way")
        text = n3.text
        n3.text = lambda: f'{text()}\nbackup {{ to: "{folder}/target", every: "1s" }}\n'
        waiting = pool.submit(status, context, "--wait", "--server", n3.url, **LOGIN)
        n3.start()
        code, screen = waiting.result()
        assert code == 0 and screen.count("Status:") == 1 and "away? Yes" in screen, screen
        until_shown(context, n3.url, "warning")
        code, screen = status(context, "--server", n3.url, "--wait", **LOGIN)
        assert code == 0 and "Status: warning" in screen, screen


@test(only_ours=True)
def status_does_not_wait_in_vain(context):
    with Server(context.binary, ACCOUNTS.replace("no_auth_user: a", "")) as server:
        for words, login, wanted, text in (
            (["1d"], LOGIN, 1, "single server"),
            (["1d"], {"NATS_USER": "a", "NATS_PASSWORD": "a"}, 2, "system account"),
            (["1d"], {}, 2, "--operator-dir"),
            (["1d", "--operator-dir", f"{server.dir}/none"], {}, 2, "cannot read"),
            (["soon"], LOGIN, 2, "--wait takes a time"),
        ):
            code, said = status(context, "--wait", *words, NATS_URL=server.url, **login)
            assert code == wanted and text in said, said
