"""`holdwater init`, and the options that its files rely on. tests/s3/production.py runs a whole cluster of them."""

import base64
import contextlib
import json
import os
import re
import signal
import ssl
import tempfile
from pathlib import Path

from lib.blackbox.init import ENV, Folder, get
from lib.certs import Certs
from lib.paths import ROOT
from lib.patient import nats
from lib.processes import Process
from lib.server import HANG_S, Server, free_port, until
from run import test

AWS = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": 'a"b\\c$d'}


@test()
def init_refuses_bad_input_and_writes_nothing(context):
    no_hosts = ["a, b,c", "a,,c", "a,b,", "..", "../a", "a/b", "a..b", 'a"', "a'", "$(a)", "-a", "*.a", "a:4222", "[::1]", "10.0.0.256", "é", "a" * 64]
    hosts = dict.fromkeys(no_hosts, "not a host name") | {
        "a,b": "two hosts", "a,b,c,d": "three or five", "a,b,a": "twice", "a,b,A": "A as a", "fd00:0::1": "as fd00::1", "": "needs a value",
        "localhost,127.0.0.1,::1": "twice", "a,b,127.0.0.1": "loopback", "0.0.0.0": "own address", "operator": "full name", "a\nb": "control",
    }
    flags = {
        "b": "too many arguments", "--hosts b": "twice", "--renew": "does not go with", "--port": "needs a value", "--port x": "a number",
        "--port 9000": "two listeners", "--port=65536": "1024 to", "--days 0": "1 to", "--name a.b": "letters",
        "--store-dir data": "absolute", "--store-dir /a/../b": "absolute", "--backup-to /var/lib/holdwater/b": "outside",
        "--backup-to me@host:/b": "--backup-to", "--backup-to s3://": "bucket", "--backup-endpoint http://127.0.0.1": "needs --backup-to",
        "--backup-to s3://b12 --backup-endpoint s3": "URL", "--backup-to s3://b12 --backup-ca /dev/null": "no PEM",
        "--backup-every soon": "a time", "--backup-every off": "a time",
        "--server-names x,y": "one name for each", "--store-key /dev/null": "one line", "--store-key absent": "absent",
    }
    with Folder(context) as folder:
        for value, answer in hosts.items():
            assert answer in folder.init("--hosts", value, code=2), value
        for words, answer in flags.items():
            assert answer in folder.init("--hosts", "a", *words.split(), code=2, **AWS), words
        assert "AWS_ACCESS_KEY_ID" in folder.init("--hosts=a", "--backup-to=s3://b12", code=2)
        assert "expire" in folder.init("--hosts=a", "--backup-to=s3://b12", code=2, AWS_SESSION_TOKEN="t", **AWS)
        assert "init has written" in folder.init("--renew", code=2)
        assert not list(folder.path.iterdir())


@test()
def init_writes_private_files_that_are_valid_anywhere(context):
    hosts = {"a": "hostname", "b.example": "hostname", f"{'c' * 63}.example": "hostname", "192.0.2.1": "ip", "2001:db8::1": "ip"}
    with Folder(context) as folder:
        assert "not off site" in folder.init("--hosts=a", out="other")
        flags = "--backup-to=s3://b12/x", "--backup-endpoint=https://127.0.0.1", "--backup-ca=other/a/ca.pem"
        said = folder.init("--hosts", ",".join(hosts), *flags, **AWS)
        for path in folder.path.rglob("*"):
            assert path.stat().st_mode & 0o777 == (0o700 if path.is_dir() else 0o600), path
        files = folder.files()
        secrets = set(re.findall(r"\b[0-9a-f]{40}\b", files["out/operator/init.json"] + files["other/operator/init.json"]))
        assert len(secrets) == 10 and not any(text in said for text in [*secrets, "not off site"])
        moved = (folder.path / "out").rename(folder.path / "it's moved")
        for host, kind in hosts.items():
            assert sorted(os.listdir(moved / host)) == ["backup-ca.pem", "ca.pem", "common.conf", "holdwater.conf", "server.key", "server.pem"]
            assert re.fullmatch(".* is valid .*\n", folder.run(context.binary, "-t", "-c", moved / host / "holdwater.conf"))
            folder.run("openssl", "verify", "-x509_strict", "-CAfile", moved / "operator/ca.pem", f"-verify_{kind}", host, moved / host / "server.pem")
        plain = moved / "a/plain.conf"
        plain.write_text('tls { cert_file: "server.pem", key_file: "server.key" }')
        assert "server.pem" in folder.run(context.binary, "-t", "-c", plain, code=1)


@test()
def init_writes_certificates_that_apple_refuses_and_warns(context):
    with Folder(context) as folder:
        for action, days, warns in ("--hosts=a", 3650, True), ("--renew", 820, False), ("--renew", 826, True):
            assert ("Warning: macOS" in folder.init(action, f"--days={days}")) == warns
            for after, code in (days - 1, 0), (days + 1, 1):
                folder.run("openssl", "x509", "-noout", "-in", "out/a/server.pem", "-checkend", str(after * 86400), code=code)


@test()
def the_certificate_for_an_address_names_all_hosts(context):
    """nats-py checks a server that it has learnt of by address against the host that it was given."""
    with Folder(context) as folder:

        def names(host):
            text = folder.run("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", f"out/{host}/server.pem")
            return set(re.findall(r"(?:DNS|IP Address):([^,\s]+)", text))

        hosts = {"a.example", "192.0.2.1", "192.0.2.2"}
        folder.init("--hosts", ",".join(sorted(hosts)))
        assert names("192.0.2.1") == names("192.0.2.2") == hosts | {"localhost"} and names("a.example") == {"a.example"}
        folder.init("--add-host=192.0.2.3")
        folder.init("--renew")
        assert names("192.0.2.1") == names("192.0.2.3") == hosts | {"localhost", "192.0.2.3"}


@test()
def init_changes_only_what_it_is_asked_to(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        with (folder.path / "out/b/holdwater.conf").open("a") as file:
            file.write("max_payload: 2MB\n")
        (folder.path / "out/taken").mkdir()
        before = folder.files()
        for words in "--hosts=a,b,c", "--hosts=x", "--add-host=d,a", "--add-host=d,taken", "--add-host=d --port=5000":
            folder.init(*words.split(), code=2)
        assert folder.files() == before
        folder.init("--renew")
        assert {name for name, text in folder.files().items() if text != before[name]} == {f"out/{host}/server.pem" for host in "abc"}
        assert "out/b/holdwater.conf was edited" in folder.init("--add-host=d")
        after = folder.files()
        assert all(after[name] == before[name] for name in ("out/b/holdwater.conf", "out/operator/ca.key", "out/a/server.key"))
        assert all("//d:" in after[f"out/{name}"] for name in ("a/holdwater.conf", "b/holdwater.conf.new", "operator/cluster.json"))
        for encoding, code in ("utf-32", 2), ("utf-16", 0), ("utf-8-sig", 0):
            (folder.path / "out/operator/init.json").write_text(after["out/operator/init.json"], encoding, newline="\r\n")
            assert ("save it as UTF-8" if code else "Renewed") in folder.init("--renew", code=code)
        for name in "c/server.key", "operator/ca.key", "operator/init.json":
            (folder.path / "out" / name).write_text("{}")
            before = folder.files()
            assert name in folder.init("--renew", code=2) and folder.files() == before


@test()
def a_further_host_gets_the_store_key_only_if_its_cluster_has_one(context):
    with Folder(context) as folder:
        said, saved = folder.init("--hosts=a,b,c"), folder.path / "out/operator/init.json"
        settings = json.loads(saved.read_text())
        key = settings.pop("store_key")
        assert "NO RESTORE WORKS" in said and key not in said and len(key) == 64
        folder.init("--add-host=d")
        saved.write_text(json.dumps(settings))
        folder.init("--add-host=e")
        files = folder.files()
        assert f'key: "{key}"' in files["out/d/holdwater.conf"] and "cipher" not in files["out/e/holdwater.conf"]


@test(heavy=True)
def init_grows_one_server_to_three_on_one_machine(context):
    ports = {name: free_port() for name in ("port", "cluster-port", "monitor-port", "s3-port")}
    with Folder(context) as folder, contextlib.ExitStack() as running:
        flags = [f"--{name}={port}" for name, port in ports.items()]
        folder.init("--hosts=127.0.0.1", f"--store-dir={folder.path}/store", f"--backup-to={folder.path}/backups", *flags, out="first")
        out = (folder.path / "first").rename(folder.path / "out")
        tls = ssl.create_default_context(cafile=out / "operator/ca.pem")

        def is_settled(host):
            with contextlib.suppress(OSError):
                return get(ports["monitor-port"], "/healthz?js-settled=true", host=host, tls=tls)[0] == 200

        def start(*hosts):
            log = folder.path / "log"
            for host in hosts:
                running.callback(running.enter_context(Process([context.binary, "-c", out / host / "holdwater.conf"], log, cwd="/")).terminate)
            until(lambda: all(map(is_settled, hosts)), log.read_text)

        def tool(words):
            script = f'. out/operator/env.sh; cd /; "$0" --timeout {HANG_S}s {words}'
            return folder.run("bash", "-c", script, ROOT / ".deps/nats", HOME=folder.name)

        start("127.0.0.1")
        tool("kv add old")
        tool("kv put old key value")
        tool("kv put old secret in-no-file")
        running.close()
        conf = "-c", out / "127.0.0.1/holdwater.conf"
        assert "KV_old" in folder.run(context.binary, "check-store", *conf)
        folder.run(context.binary, "backup", *conf)
        assert not any(b"in-no-file" in path.read_bytes() for path in folder.path.rglob("*") if path.is_file())
        drill = context.binary, "backup", "--drill", "backups", "--work-dir", "."
        assert "key is needed" in folder.run(*drill, code=2) and "KV_old" in folder.run(*drill, "--key-file", out / "operator/store-key")
        folder.init("--add-host=127.0.0.2,127.0.0.3")
        start("127.0.0.1", "127.0.0.2", "127.0.0.3")
        assert tool("kv get old key --raw").strip() == "value"
        tool("kv add new")
        as_key = '. out/operator/env.sh; "$0" key create web --kv old:r >web.env && . ./web.env && "$1" account info; true'
        until(lambda: "User: web" in folder.run("bash", "-c", as_key, context.binary, ROOT / ".deps/nats", HOME=folder.name), "the key's login")
        assert json.loads(tool("stream info KV_new --json"))["config"]["num_replicas"] == 3


@test()
def monitor_auth_leaves_only_the_status_of_healthz_open(context):
    def basic(login):
        return "Basic " + base64.b64encode(login.encode()).decode()

    with Server(context.binary, 'monitor_auth { token: "s:1" }\nconsole: on\nhttp_base_path: "/base"', monitor=True) as server:
        port = int(re.search(r":(\d+)", server.monitor)[1])
        for path in "/", "/varz", "/base/connz", "/metrics", "/console/access", "/console/socket", "/healthz/x", "/healthz?account=A":
            status, _, headers = get(port, path)
            assert status == 401 and headers["WWW-Authenticate"].startswith("Basic "), path
        for wrong in "Bearer", "Bearer s:", "Bearer s:1s:1", "s:1", "Basic s:1", basic("s:1"), basic("u:"), basic("u"), "Bearer " + "x" * 5000:
            assert get(port, "/varz", wrong)[0] == 401, wrong
        for right in "Bearer s:1", "bearer  s:1", basic("u:s:1"), basic(":s:1"):
            status, _, headers = get(port, "/varz", right)
            assert status == 200 and "Access-Control-Allow-Origin" not in headers, right
        assert get(port, "/base/healthz?js-settled=true")[:2] == (200, '{"status":"ok"}')
        assert get(port, "/healthz?stream=S")[:2] == (400, '{"status":"error"}')
        assert "must not be empty" in get(port, "/healthz?stream=S", "Bearer s:1")[1]

        conf = Path(server.dir, "server.conf")
        conf.write_text(conf.read_text().replace("s:1", "new"))
        server.signal(signal.SIGHUP)
        until(lambda: "Reloaded server configuration" in server.log_text())
        conf.write_text(re.sub("(?m)^(http:|monitor_auth).*", "", conf.read_text()))
        server.signal(signal.SIGHUP)
        until(lambda: "monitoring would stay open" in server.log_text(), server.log_text)
        assert [get(port, "/varz", f"Bearer {token}")[0] for token in ("s:1", "new")] == [401, 200]


@test()
def monitor_auth_needs_a_usable_token(context):
    with Folder(context) as folder:
        for value in "{}", "secret", '{ token: "" }', "{ token: $EMPTY }", '{ token: "a b" }', f"{{ token: {'x' * 513} }}":
            (folder.path / "conf").write_text(f"monitor_auth: {value}\n")
            assert "token" in folder.run(context.binary, "-t", "-c", "conf", code=1, EMPTY=""), value


@test()
def a_hashed_password_between_servers_gets_a_warning(context):
    hashed = "$2a$04$abcdefghijklmnopqrstuudMegMbPN37MbpdEfAtP66w1z0RBCtLG"
    for block in "cluster", "gateway":
        conf = f'{block} {{ name: C, listen: "127.0.0.1:-1", authorization {{ user: r, password: "{hashed}" }} }}'
        warning = f"{block} password is a bcrypt hash"
        with Server(context.binary, conf, jetstream=False) as server, Folder(context) as folder:
            assert warning in folder.run(context.binary, "-t", "-c", f"{server.dir}/server.conf")
            until(lambda warning=warning: warning in server.log_text(), server.log_text)


@test()
def an_advertised_address_outside_the_certificate_gets_a_warning(context):
    cluster = 'cluster { name: C, listen: "127.0.0.1:-1" }\n'
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server", names="DNS:*.hw.example")
        tls = f'tls {{ cert_file: "{certs["server.pem"]}", key_file: "{certs["server.key"]}" }}\n'
        for conf, named in {
            tls: [],
            tls + cluster: ["127.0.0.1"],
            tls + cluster.replace("C,", "C, no_advertise: true,"): [],
            tls + cluster + 'client_advertise: "n1.hw.example:4222"': [],
            tls + cluster + 'client_advertise: "n1.example"': ["n1.example"],
            cluster + f'websocket {{ listen: "127.0.0.1:-1", {tls} }}': ["127.0.0.1"],
        }.items():
            with Server(context.binary, conf, jetstream=False) as server:
                until(lambda: "Server is ready" in server.log_text())
                assert re.findall("advertises (.*), which its certificate", server.log_text()) == named, conf


@test()
async def the_sample_user_of_the_package_uses_data_and_deletes_no_bucket(context):
    sample = (ROOT / "packaging/holdwater.conf").read_text()
    users = re.sub("(?m)^# ", "", re.search(r"(?ms)^# authorization.*?^# }", sample)[0])
    with Folder(context) as folder:
        check = re.search("Check it with: sudo (.*)", sample)[1].replace("/etc/holdwater", folder.name)
        path = f"{Path(context.binary).parent}:{ENV['PATH']}"
        (folder.path / "holdwater.conf").write_text(sample)
        folder.run("sh", "-c", check, PATH=path)
        (folder.path / "holdwater.conf").write_text(sample + users)
        (folder.path / "holdwater.env").write_text("APP_PASSWORD='a b'\nADMIN_PASSWORD=c\n")
        folder.run("sh", "-c", check, PATH=path)
    errors = []

    async def on_error(error):
        errors.append(str(error))

    with Server(context.binary, users, env={"APP_PASSWORD": "a", "ADMIN_PASSWORD": "b"}) as server:
        client = await nats.connect(server.url, user="app", password="a", error_cb=on_error)
        keys, objects = await client.jetstream().create_key_value(bucket="k"), await client.jetstream().create_object_store("o")
        for value in b"old", b"new":
            await keys.put("key", value)
            await objects.put("name", value)
        await client.publish("$JS.API.STREAM.DELETE.KV_k", reply="_INBOX.x")
        assert (await keys.get("key")).value == (await objects.get("name")).data == b"new"
        assert len(errors) == 1 and "stream.delete" in errors[0].lower(), errors
        await client.close()
