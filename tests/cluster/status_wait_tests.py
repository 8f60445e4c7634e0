"""holdwater status --wait, and status -c on a host."""

import json
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.cluster.commands import LOGIN, status, until_shown
from lib.cluster.init_cluster import InitCluster
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster
from lib.identity import Key, creds
from lib.server import Server, free_port, until
from run import test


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


@test(only_ours=True)
def status_on_a_host_needs_only_its_configuration(context):
    with tempfile.TemporaryDirectory() as folder, InitCluster(context.binary, folder) as cluster:
        cluster.until_healthy()
        n1, n2, n3 = cluster
        code, screen = status(context, "-c", str(n1.file), "--wait")
        assert code == 0 and "as n1 sees it" in screen and "away? Yes" in screen and "no answer" not in screen, screen
        code, said = status(context, "--server", n1.client_url)
        assert code == 2 and "--operator-dir" in said, said

        port = cluster.ports["--monitor-port"]
        elsewhere = n2.file.with_name("elsewhere.conf")  # n1 has another key than n2's certificate
        elsewhere.write_text(n2.file.read_text().replace(f"{n2.host}:{port}", f"{n1.host}:{port}"))
        code, said = status(context, "-c", str(elsewhere))
        assert code == 2 and "another certificate" in said, said
        code, said = status(context, "--config", f"{folder}/none.conf", "--wait", "1d")
        assert code == 2 and "none.conf" in said, said

        n3.kill()
        until(lambda: "n3 is offline" in status(context, "-c", str(n1.file))[1], "the fault")
        code, text = status(context, "-c", str(n1.file), "--json")
        assert code in (1, 3) and not json.loads(text)["may_take_server_away"], text
        assert status(context, "-c", str(n3.file))[0] == 2


@test(only_ours=True)
def status_takes_a_single_servers_configuration_or_credentials_for_c(context):
    with tempfile.TemporaryDirectory() as folder, Server(context.binary, f'{ACCOUNTS}http: "127.0.0.1:{free_port()}"\n') as server:
        code, screen = status(context, "-c", f"{server.dir}/server.conf")
        assert code in (0, 1) and "single server" in screen, screen
        user = Key("U")
        Path(folder, "user").write_text(creds(Key("A").user(user), user))
        said = status(context, "-c", f"{folder}/user", "--server", server.url)
        assert said == status(context, "--creds", f"{folder}/user", "--server", server.url), said
