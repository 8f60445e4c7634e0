"""holdwater status, and how the commands of an administrator connect."""

import json
import signal
import subprocess
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.cluster.commands import LOGIN, status, until_reported, until_shown
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster, hold_port
from lib.server import HANG_S, Server, until
from run import test


@test(only_ours=True)
def status_follows_a_cluster_from_health_to_an_outage(context):
    odd = "é\x1b[2J\x9b%s"
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        urls = ",".join(member.url for member in cluster)
        for at in range(30):
            ask(wire, f"STREAM.CREATE.S{at}", {"name": f"S{at}", "num_replicas": 3})
        ask(wire, f"STREAM.CREATE.{odd}", {"name": odd, "subjects": ["odd"], "placement": {"tags": ["on:n2"]}})
        until_shown(context, urls, "ok", "away? Yes", "never, not scheduled", r"1 stream with one copy: A > é\x1b[2J\xc2\x9b%s")
        report = until_reported(context, urls, "ok")
        assert report["may_take_server_away"] and report["single_copy_streams"][0]["stream"] == odd
        assert [(each["name"], each["backup"]["running"]) for each in report["servers"]] == [(m.name, False) for m in cluster]

        cluster["n3"].kill()
        until(lambda: cluster["n1"].get("/clusterz")["cluster"]["under_replicated"] == 30)
        screen = until_shown(context, urls, "degraded", "30 streams with too few replicas: n3 is offline", "and 27 more", "Start or reconnect n3.")
        assert "away? No" in screen and len(screen.splitlines()) < 19, screen

        cluster["n2"].kill()
        until(lambda: cluster["n1"].get("/clusterz")["cluster"]["no_quorum"] == 30)
        screen = until_shown(context, urls, "outage", "no majority", "30 streams without a majority", "1 stream offline: n2 is offline", "recovery.md")
        assert "cannot be copied while it is offline" in screen and "Set `jetstream { min_replicas" in screen, screen
        assert screen.replace("\n", "").isprintable()
        assert not until_reported(context, urls, "outage")["may_take_server_away"]

        cluster["n1"].kill()
        assert until_reported(context, urls, "unknown")["error"].count("not reachable") == 3


@test(only_ours=True)
def status_covers_all_regions(context):
    with SuperCluster(context, {"east": 2, "west": 2}, jetstream=True) as regions:
        url = regions["east"][0].url
        servers = until_reported(context, url, "ok")["servers"]
        assert [each["cluster"] for each in servers if "backup" in each] == ["east", "east", "west", "west"]
        for server in regions["west"]:
            server.kill()
        until(lambda: "meta_leader" not in regions["east"][0].get("/clusterz")["cluster"])
        until_shown(context, url, "outage", "Cluster west cannot be reached", "CLUSTER", "away? No")


@test(only_ours=True)
def status_spares_neither_of_two_servers_and_asks_past_one_without_jetstream(context):
    with healthy_cluster(context.binary, 2) as cluster:
        plain = cluster.add("plain")
        plain.store = lambda: ""
        plain.start()
        cluster.until_whole()
        until_shown(context, plain.url, "ok", "No: the rest would have no majority")


@test(only_ours=True)
def status_shows_the_backups_of_a_single_server(context):
    with tempfile.TemporaryDirectory() as folder:
        target = Path(folder, "target")
        target.write_text("a file is in the way")
        with Server(context.binary, f'{ACCOUNTS}server_name: one\nbackup {{ to: "{target}", every: "1s" }}\n') as server:
            until_shown(context, server.url, "warning", "never", "Warning for one: the last backup failed")
            target.unlink()
            until_shown(context, server.url, "ok", "s ago", "No: this is a single server")


@test(only_ours=True)
def status_needs_no_user_where_the_server_has_no_login(context):
    with Server(context.binary, "server_name: first\n") as server:
        code, screen = status(context, NATS_URL=server.url)
        assert code == 0 and "Status: ok, as first sees it" in screen and "no backup is scheduled" in screen, screen
    with Server(context.binary, 'monitor_auth { token: "0123456789abcdef0123456789abcdef" }\n') as server:
        code, said = status(context, NATS_URL=server.url)
        assert code == 2 and "system account" in said, said
    with Cluster(context.binary, jetstream=True) as cluster:
        until(lambda: len(until_reported(context, cluster["n2"].url, "ok")["servers"]) == 3)
        cluster["n3"].kill()
        until_shown(context, cluster["n2"].url, "degraded", "as n2 sees it", "n3 is offline")


@test(only_ours=True)
def status_tells_how_to_get_a_system_user(context):
    with Server(context.binary, "authorization { users: [{ user: a, password: a }] }\n") as server:
        code, said = status(context, NATS_URL=server.url, NATS_USER="a", NATS_PASSWORD="a")
        assert code == 2 and "system account" in said, said
        with open(f"{server.dir}/server.conf", "a") as file:
            file.write(said.split("`")[1].replace("...", "sys"))
        server.signal(signal.SIGHUP)
        until_shown(context, server.url, "ok")
        for wrong in "--jsonn", "word":
            assert status(context, wrong, NATS_URL=server.url, **LOGIN)[0] == 2


@test(only_ours=True)
def status_logs_in_from_the_operators_folder(context):
    password = 'hidden "\\,@:%41'
    with tempfile.TemporaryDirectory() as folder, hold_port() as closed:
        certs = Certs(folder).make("server", names="IP:127.0.0.1")
        conf = ACCOUNTS.replace("password: sys", f"password: {json.dumps(password)}")
        with Server(context.binary, f"{conf}tls {{ {certs.block(more='timeout: 60')} }}\n") as server:
            urls = [f"tls://127.0.0.1:{port}" for port in (closed.getsockname()[1], server.port)]
            good = {"servers": urls, "ca": "ca.pem", "system": {"user": "sys", "password": password}}
            for content, wanted in (
                (json.dumps(good)[:-3], "not valid JSON"),
                (good | {"servers": [1]}, "must be a list of URLs"),
                (good | {"system": None}, "must have a user and a password"),
                (good | {"system": {"user": "sys", "password": "hidden"}}, "the login was refused"),
                (good | {"system": {"user": "a", "password": "a"}}, "system account"),
                (good | {"servers": [f"tls://localhost:{server.port}"]}, "hostname mismatch"),
                (good | {"ca": Certs(f"{folder}/other")["ca.pem"]}, "SSL handshake error"),
                (good, "Status: ok"),
            ):
                certs.write("cluster.json", content if isinstance(content, str) else json.dumps(content))
                code, said = status(context, HOLDWATER_OPERATOR_DIR=folder)
                assert code == (0 if content is good else 2) and wanted in said and "hidden" not in said, said
            for encoding, wanted in ("utf-8-sig", "Status: ok"), ("utf-16", "Status: ok"), ("utf-32", "save it as UTF-8"):
                Path(folder, "cluster.json").write_text(json.dumps(good, indent=2), encoding, newline="\r\n")
                assert wanted in status(context, HOLDWATER_OPERATOR_DIR=folder)[1], encoding
            assert "cannot read" in status(context, "--operator-dir", f"{folder}/other", HOLDWATER_OPERATOR_DIR=folder)[1]
            assert status(context, NATS_URL=urls[1], NATS_CA=certs["ca.pem"], NATS_USER="sys", NATS_PASSWORD=password)[0] == 0


@test(only_ours=True)
def a_wrong_password_is_not_reported_as_a_tls_error_of_another_server(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("n1", names="DNS:localhost").make("n2", names="DNS:n2.invalid")
        cluster = Cluster(context.binary, 2, conf=ACCOUNTS)
        for member in cluster:
            member.more += f"tls {{ {certs.block(member.name, 'timeout: 60')} }}\n"
        with cluster:
            cluster.until_whole()
            for host, wanted in ("localhost", "the login was refused"), ("127.0.0.1", "IP address mismatch"):
                url = f"tls://sys:hidden@{host}:{cluster['n1'].port}"
                words = [context.binary, "backup", "--cluster", url, "--tlsca", certs["ca.pem"]]
                done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
                assert done.returncode == 2 and wanted in done.stderr and "hidden" not in done.stderr, done
