"""`holdwater init` changes the secrets, hosts and regions of a folder that it has written."""

import contextlib
import json
import re
import signal
import ssl
import subprocess
from pathlib import Path

from lib.blackbox.init import ENV, Folder, get
from lib.paths import ROOT
from lib.processes import Process
from lib.server import HANG_S, free_port, until
from lib.wire import Wire
from run import test

SECRETS = "app_password app_hash system_password system_hash route_password monitor_token s3_secret"
OFFSITE = 'backup { to: "s3://offsite/a", access_key: id, secret_key: secret }\n'


def settings(folder):
    return json.loads((folder.path / "out/operator/init.json").read_text())


def edit(folder, name, old, new):
    path = folder.path / "out" / name
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def write_common(folder, text, encoding="utf-8"):
    (folder.path / "out/operator/common.conf").write_bytes(text.encode(encoding))


def holders(folder, secret):
    return {name for name, text in folder.files().items() if secret in text}


def assert_valid(folder):
    for host in settings(folder)["hosts"]:
        said = folder.run(folder.binary, "-t", "-c", f"out/{host}/holdwater.conf")
        assert re.fullmatch(".* is valid .*\n", said)


@test()
def rotation_leaves_no_old_secret_even_in_edited_files(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        edit(folder, "b/holdwater.conf", "user: app, password", "user: app\n password")
        edit(folder, "operator/aws-config", "us-east-1", "eu-west-1")
        folder.init("--add-region=west", "--hosts=d,e,f")
        first = settings(folder)
        folder.init("--rotate=app")
        old = settings(folder)
        assert {name for name in old if old[name] != first[name]} == {"app_password", "app_hash"}
        places = {name: holders(folder, old[name]) for name in SECRETS.split()}
        said, new = folder.init("--rotate=all"), settings(folder)
        for name, files in places.items():
            assert not holders(folder, old[name]) and holders(folder, new[name]) == files, name
            assert not holders(folder, first[name]) and new[name] not in said
        assert holders(folder, "eu-west-1") and new["store_key"] == first["store_key"]
        assert "edited" not in said
        assert_valid(folder)


@test()
def a_secret_that_was_changed_by_hand_does_not_come_back(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        old = settings(folder)
        for host in "abc":
            edit(folder, f"{host}/holdwater.conf", old["app_hash"], "by-hand")
            edit(folder, f"{host}/holdwater.conf", f'"{old["monitor_token"]}"', "$TOKEN")
        edit(folder, "operator/nats-app.json", old["app_password"], "by-hand")
        assert "a random one" in folder.init("--add-host=d")
        assert holders(folder, old["app_hash"]) == {"out/operator/init.json"}
        assert not any(".conf" in name for name in holders(folder, old["monitor_token"]))
        assert "out/d/holdwater.conf" in holders(folder, "by-hand")
        before = folder.files()
        assert '"monitor"' in folder.init("--rotate=all", code=2) and folder.files() == before
        assert "merge nats-app.json.new" in folder.init("--rotate=app")
        assert holders(folder, "by-hand") == {"out/operator/nats-app.json"}


@test()
def hosts_and_regions_come_and_go_and_bad_changes_write_nothing(context):
    refusals = {
        "--add-host=x": "one of east,west",
        "--add-host=x --region=north": "one of east,west",
        "--add-region=west --hosts=x,y,z": "exists",
        "--add-region=a.b --hosts=x,y,z": "letters",
        "--add-region=north --hosts=x,y": "three hosts",
        "--add-region=north --hosts=x,y,a": "twice",
        "--add-region=north --hosts=x,y,z --gateway-port=7000": "7222",
        "--add-region=north": "--hosts",
        "--add-region=north --hosts=x,y,z --port=5000": "--port does not go",
        "--remove-host=d": "three hosts",
        "--remove-host=x": "not among",
        "--remove-host=a,b,c,d,e,f": "must remain",
        "--rotate=store": "some of",
        "--replace-host=a": "--with",
        "--replace-host=a --with=a": "needs no new files",
        "--replace-host=a --with=b": "twice",
        "--replace-host=a --with=x,y": "one host at a time",
        "--replace-host=x --with=y": "not among",
        "--renew --days=3651": "1 to 3650",
        "--renew --other-names=a,URI:b": "not a host name",
    }
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c", "--name=east", "--server-names=n1,n2,n3")
        assert "restarts the running servers" in folder.init("--add-region=west", "--hosts=d,e,f")
        before = folder.files()
        for words, answer in refusals.items():
            assert answer in folder.init(*words.split(), code=2), words
        assert folder.files() == before

        folder.init("--renew", "--other-names=s3.example,*.s3.example.com,192.0.2.9")
        folder.init("--add-host=g", "--region=east")
        for host, name in ("a", "s3.example"), ("g", "b12.s3.example.com"):
            trust = "-CAfile", "out/operator/ca.pem", "-verify_ip", "192.0.2.9"
            folder.run("openssl", "verify", *trust, "-verify_hostname", name, f"out/{host}/server.pem")
        assert "evacuate n1" in folder.init("--remove-host=a")
        assert holders(folder, "//a:") == {"out/a/holdwater.conf"}
        assert holders(folder, 'server_name: "n2"') == {"out/b/holdwater.conf"}
        assert holders(folder, "//d:6222") == {f"out/{host}/holdwater.conf" for host in "def"}
        assert "closes the region east" in folder.init("--remove-host=b,c,g")
        folder.init("--add-host=h")
        assert "east" not in folder.files()["out/h/holdwater.conf"]
        assert not any(name.endswith(".new") for name in folder.files())
        assert_valid(folder)


@test()
def the_files_of_release_0_3_count_as_unedited(context):
    released = json.loads(Path(__file__).with_name("init_0.3.0.json").read_text())
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")  # for its certificates
        for name, text in released.items():
            (folder.path / "out" / name).write_text(text)
        for path in folder.path.glob("out/*/common.conf"):
            path.unlink()
        said = folder.init("--rotate=all") + folder.init("--add-host=d")
        said += folder.init("--remove-host=a")
        assert not holders(folder, "keys_without_quorum") and holders(folder, "rclone()")
        said += folder.init("--add-region=west", "--hosts=e,f,g")
        assert "edited" not in said and "First upgrade" in said and not holders(folder, "cipher")
        assert_valid(folder)
        said += folder.init("--renew")
        assert "common.conf" not in said and not holders(folder, "common.conf")
        assert "edited" not in folder.init("--update")
        assert holders(folder, 'include? "common.conf"') == {f"out/{host}/holdwater.conf" for host in "bcdefg"}
        assert_valid(folder)


@test()
def the_files_of_release_0_4_count_as_unedited(context):
    released = json.loads(Path(__file__).with_name("init_0.4.0.json").read_text())
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")  # for its certificates
        for path in folder.path.glob("out/*/common.conf"):
            path.unlink()
        for name, text in released.items():
            (folder.path / "out" / name).write_text(text)
        said = "".join(map(folder.init, ("--renew", "--rotate=all", "--add-host=d", "--remove-host=a")))
        assert "edited" not in said and "common.conf" not in said
        assert holders(folder, 'holdwater_cluster: "holdwater"') == {"out/operator/prometheus.yml"}
        assert_valid(folder)
        edit(folder, "b/holdwater.conf", "console: on", "console: off")
        write_common(folder, OFFSITE)
        assert "b/holdwater.conf was edited" in folder.init("--update")
        assert holders(folder, 'include "common.conf"') == {"out/b/holdwater.conf.new", "out/c/holdwater.conf", "out/d/holdwater.conf"}
        assert_valid(folder)


@test()
def the_files_of_release_0_5_count_as_unedited_and_get_the_script(context):
    released = json.loads(Path(__file__).with_name("init_0.5.0.json").read_text())
    for action in "--renew", "--update", "--rotate=all,backup", "--add-host=d":
        with Folder(context) as folder:
            folder.init("--hosts=a,b,c")  # for its certificates
            (folder.path / "out/operator/deploy.sh").unlink()
            for name, text in released.items():
                (folder.path / "out" / name).write_text(text)
            said = folder.init(action, **login("new"))
            assert "edited" not in said and "changed in" not in said and "sh out/operator/deploy.sh" in said
            assert "--package FILE" in folder.run("sh", "out/operator/deploy.sh", "--help")
            assert bool(holders(folder, "old-backup-secret")) != ("backup" in action)
            assert_valid(folder)


@test()
def one_edit_reaches_all_hosts_and_those_that_are_added_later(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        text = OFFSITE + "buckets: [uploads]\nwebsocket { port: 8443, tls: $CERTIFICATES }\n"
        for encoding in "utf-16", "utf-8-sig", "utf-8":
            write_common(folder, text.replace("\n", "\r\n"), encoding)
            assert "sh out/operator/deploy.sh" in folder.init("--update")
            assert_valid(folder)
        leaked = settings(folder)["monitor_token"]
        write_common(folder, text + f"# The token is {leaked}\n")
        said = folder.init("--add-host=d") + folder.init("--rotate=all") + folder.init("--add-region=west", "--hosts=e,f,g")
        assert "edited" not in said and not holders(folder, leaked)
        assert holders(folder, "uploads]") == {f"out/{part}/common.conf" for part in (*"abcdefg", "operator")}
        assert holders(folder, "/var/backups") == {"out/operator/init.json"}
        assert_valid(folder)

        write_common(folder, 'backup { to: "/mnt/backups" }')
        assert "also restarts" in folder.init("--update")
        assert "also restarts" not in folder.init("--update")
        folder.init("--add-host=h", "--region=west")
        assert holders(folder, "ReadWritePaths=-/mnt/backups") == {"out/operator/deploy.sh"}
        write_common(folder, "")
        folder.init("--update")
        assert len(holders(folder, 'to: "/var/backups/holdwater"')) == 8
        (folder.path / "out/a/common.conf").unlink()
        assert_valid(folder)


@test()
def a_common_file_that_would_not_work_changes_nothing(context):
    refusals = {
        "\nbuckets: [a": "common.conf:2",
        "\nJetStream { store: /srv }": 'common.conf:2: each host\'s holdwater.conf has "store_dir"',
        "accounts {\n APP { jetstream: off } }": 'common.conf:2: each host\'s holdwater.conf has "APP"',
        "jetstream { dedup: false }\njetstream { scrub: off }": 'common.conf:2: the file has two "jetstream" blocks',
        "jetstream: off": 'has "jetstream"',
        "port: 4333": 'common.conf:1: each host\'s holdwater.conf has "listen"',
        "Net: 10.0.0.1": 'has "listen"',
        "https_port: 8443": 'has "https"',
        "\nmax_paylod: 2MB": 'out/operator/common.conf:2:1: unknown field "max_paylod"',
        "max_paylod: $SIZE": "unknown field",
        "\njetstream {\n  max_cluster_levl: 12 }": 'out/operator/common.conf:3:3: unknown field "max_cluster_levl"',
        "ping_interval: 5": "should be converted to a duration",
        "http_port: 8080": "a start would fail",
        "backup { every: 1h }": 'needs "to"',
        'backup { to: "/mnt/$(id)" }': "absolute path",
        'backup { to: "/var/lib/holdwater/b" }': "outside",
    }
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        for text, answer in refusals.items():
            write_common(folder, text)
            before = folder.files()
            assert answer in folder.init("--update", code=2) and folder.files() == before, text
        write_common(folder, "backup { to: $TARGET }")
        folder.init("--update")
        edit(folder, "b/common.conf", "TARGET", "MINE")
        assert "only a copy" in folder.init("--update", code=2) and holders(folder, "MINE")
        (folder.path / "out/operator/common.conf").unlink()
        assert "cannot read out/operator/common.conf" in folder.init("--add-host=d", code=2)


@test()
def a_common_file_adds_to_the_blocks_of_init(context):
    blocks = 'LEVEL: 12\naccounts { SHOP { users: [{ user: shop, password: "}" }] } }, max_payload: 2MB\nJetStream {\n  max_cluster_level: $LEVEL # }\n}\n'
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")
        write_common(folder, blocks.replace("\n", "\r\n"), "utf-8-sig")
        said = folder.init("--update") + folder.init("--rotate=all") + folder.init("--add-host=d")
        assert "edited" not in said and "Warning" not in said
        for text, copy in ("max_cluster_level", "common-jetstream"), ("SHOP", "common-accounts"), ("max_payload", "common"):
            assert holders(folder, text) == {"out/operator/common.conf", *(f"out/{host}/{copy}.conf" for host in "abcd")}
            assert len(holders(folder, f'"{copy}.conf"')) == 4
        assert_valid(folder)
        edit(folder, "b/common-accounts.conf", "SHOP", "MINE")
        assert "only a copy" in folder.init("--update", code=2)
        (folder.path / "out/b/common-accounts.conf").unlink()
        write_common(folder, "")
        folder.init("--update")
        assert not holders(folder, "max_cluster_level") and "out/b/common-jetstream.conf" in folder.files()
        assert_valid(folder)


@test()
def init_warns_of_what_it_cannot_judge_and_of_what_is_odd(context):
    with Folder(context) as folder:
        said = folder.init("--hosts=a,b,c", "--backup-keep=3m")
        assert "3m means minutes" in said and said.count('"keep" is shorter than "every"') == 1, said
        for text in "max_payload: $SIZE", 'include "/etc/only-there.conf"\nONLY_THERE: 1':
            write_common(folder, text)
            assert folder.init("--update").count("the host's own variables and files") == 1
        write_common(folder, 'websocket { port: 8443, tls { cert_file: "/etc/there.pem", key_file: "/etc/there.key" } }')
        assert "own variables" not in folder.init("--update")
        edit(folder, "c/holdwater.conf", "console: on", "consol: on")
        assert "out/c/holdwater.conf" in folder.init("--update", code=2)


@test()
def a_port_that_listen_overrules_gets_a_warning(context):
    with Folder(context) as folder:
        for text, warns in ('port: 1\nlisten: "127.0.0.1:2"', True), ('listen: "127.0.0.1:2"\nport: 1', False):
            (folder.path / "conf").write_text(text)
            assert ('conf:1:1: "port" has no effect' in folder.run(context.binary, "-t", "--strict", "-c", "conf")) == warns


def login(name):
    return {"AWS_ACCESS_KEY_ID": f"{name}-id", "AWS_SECRET_ACCESS_KEY": f'{name}-secret"$\\'}


@test()
def the_backup_login_changes_wherever_it_is(context):
    def confs(hosts, name="holdwater"):
        return {f"out/{host}/{name}.conf" for host in hosts}

    with Folder(context) as folder:
        folder.init("--hosts=a,b,c", "--backup-to=s3://b12", **login("first"))
        edit(folder, "b/holdwater.conf", "console: on", "console: off")
        folder.init("--add-host=d")
        folder.init("--rotate=all", **login("second"))
        before = folder.files()
        assert not holders(folder, "second-") and "AWS_ACCESS_KEY_ID" in folder.init("--rotate=backup", code=2)
        assert "login of this cluster" in folder.init("--rotate=backup", code=2, NATS_USER="web-id", **login("web"))
        assert folder.files() == before
        assert "second-" not in folder.init("--rotate=backup", **login("second"))
        assert not holders(folder, "first-") and "console: off" in folder.files()["out/b/holdwater.conf"]
        assert holders(folder, r'"second-secret\"$\\"') == confs("abcd") | {"out/b/holdwater.conf.new", "out/operator/init.json"}
        assert_valid(folder)

        write_common(folder, "backup {\r\n  Secret_Key = 'old' # mine\r\n  to: \"s3://offsite\", access_key: $ID }\r\n")
        folder.init("--rotate=backup,app", **login("third"))
        assert holders(folder, "third-secret") >= confs([*"abcd", "operator"], "common") and not holders(folder, "$ID")
        assert settings(folder)["backup_access_key"] == "second-id" and holders(folder, "# mine")
        write_common(folder, 'backup { to: "/mnt/backups" }')
        assert "need no login" in folder.init("--rotate=backup", code=2, **login("fourth"))


@test()
def a_new_host_gets_the_backup_login_that_was_changed_by_hand(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c", "--backup-to=s3://b12", **login("first"))
        for host in "abc":
            edit(folder, f"{host}/holdwater.conf", "first-secret", "by-hand")
        said = folder.init("--replace-host=c", "--with=d")
        assert "backup login was changed" in said and "peer-remove c" in said and "evacuate" not in said
        assert holders(folder, "first-secret") == {"out/operator/init.json"} and settings(folder)["hosts"] == ["a", "b", "d"]
        assert holders(folder, "by-hand") > {"out/d/holdwater.conf", "out/a/holdwater.conf.new"}


class Hosts(contextlib.ExitStack):
    """The servers of a folder, on this machine."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.running = folder, {}
        self.tls = ssl.create_default_context(cafile=folder.path / "out/operator/ca.pem")

    def start(self, *hosts):
        for host in hosts:
            words = [self.folder.binary, "-c", self.folder.path / "out" / host / "holdwater.conf"]
            self.running[host] = self.enter_context(Process(words, self.folder.path / host))
            self.callback(self.running[host].kill)
        until(lambda: all(map(self.is_settled, self.running)), self.status)

    def stop(self, *hosts, by=signal.SIGTERM):
        for host in hosts:
            self.running[host].send_signal(by)
            self.running.pop(host).wait(HANG_S)

    def reload(self, *hosts):
        def count():
            logs = ((self.folder.path / host).read_text() for host in hosts)
            return sum(log.count("Reloaded server configuration") for log in logs)

        wanted = count() + len(hosts)
        for host in hosts:
            self.running[host].send_signal(signal.SIGHUP)
        until(lambda: count() == wanted, "reloads")

    def is_settled(self, host):
        port = settings(self.folder)["monitor_port"]
        with contextlib.suppress(OSError):
            return get(port, "/healthz?js-settled=true", host=host, tls=self.tls)[0] == 200

    def shell(self, line):
        path = f"{Path(self.folder.binary).parent}:{ROOT}/.deps:{ENV['PATH']}"
        env = ENV | {"PATH": path, "HOME": self.folder.name, "NATS_TIMEOUT": f"{HANG_S}s"}
        words = "bash", "-c", f"exec 2>&1; . out/operator/env.sh; {line}"
        done = subprocess.run(words, cwd=self.folder.path, env=env, capture_output=True, timeout=HANG_S)
        return done.stdout.decode()

    def status(self):
        return self.shell("holdwater status")

    def until_said(self, line, pattern):
        until(lambda: re.search(pattern, self.shell(line), re.S), lambda: self.shell(line))

    def admits(self, host, password):
        login = {"user": "app", "pass": password, "verbose": True}
        with Wire(settings(self.folder)["client_port"], login, host, tls=self.tls) as wire:
            return wire.next() == "+OK"


@test(heavy=True)
def a_second_region_gets_new_secrets_and_hosts_and_takes_over(context):
    east, west = ([f"127.0.{region}.{n}" for n in (1, 2, 3)] for region in (0, 1))
    in_west = "nats --context out/operator/nats-app-west.json"
    with Folder(context) as folder:
        flags = [f"--{name}port={free_port()}" for name in ("", "cluster-", "monitor-", "s3-")]
        flags += [f"--store-dir={folder.path}/store", f"--backup-to={folder.path}/backups"]
        folder.init("--name=east", "--hosts", ",".join(east), *flags)
        with Hosts(folder) as hosts:
            hosts.start(*east)
            hosts.until_said("nats kv add old && nats kv put old k earlier", "earlier")
            port = f"--gateway-port={free_port()}"
            said = folder.init("--add-region=west", "--hosts", ",".join(west), port)
            for host in east:
                hosts.stop(host)
                hosts.start(host)
            hosts.start(*west)
            advice = re.search("`(holdwater bucket set .*?)`", said)[1].replace("NAME", "old")
            hosts.until_said(f"{advice} && echo done", "done\n$")
            hosts.until_said(f"nats kv add new && {in_west} kv put new k later", "later")
            hosts.until_said("nats kv edit new --metadata holdwater.audit=true && echo done", "done\n$")

            leaked = settings(folder)["app_password"]
            folder.init("--rotate=all")
            hosts.reload(*east, *west[:2])
            hosts.until_said("holdwater status", rf"Status: warning.*{west[2]}: the logins differ")
            assert [host for host in east + west if hosts.admits(host, leaked)] == west[2:]
            hosts.reload(west[2])
            assert not hosts.admits(west[2], leaked)
            hosts.until_said("holdwater status", "Status: ok")

            folder.init("--add-host=127.0.1.4", "--region=west")
            hosts.start("127.0.1.4")
            hosts.reload(*east, *west)
            for line in re.findall("(?m)^    (nats .*)", folder.init("--remove-host", west[0])):
                step_down = line.split(" cluster ")[0] + " cluster step-down --force"
                hosts.until_said(f"{line} --force && echo done || {step_down}", "done\n$")
                until(lambda: hosts.is_settled(east[0]), hosts.status)
            hosts.stop(west[0])
            hosts.reload(*hosts.running)
            hosts.until_said("holdwater status", "Status: ok")
            assert hosts.shell("holdwater backup --cluster").count("backed up to") == 6

            for name in "old", "new":
                info = f"nats request --raw '$JS.API.STREAM.INFO.KV_{name}' ''"
                hosts.until_said(info, r'"read_replicas":\[[^]]*"current":true')
            hosts.shell("holdwater key create shop --kv new:rw >shop.env")
            as_shop = f"set -a; . ./shop.env; {in_west}"
            hosts.until_said(f"{as_shop} kv get new k --raw", "later")
            hosts.stop(*east, by=signal.SIGKILL)
            hosts.until_said("holdwater status", r"failover\s+--from\s+east")
            hosts.until_said(f"{as_shop} kv get new k --raw", "later")
            said = hosts.shell("holdwater failover --from east --to west --force")
            assert "Done: 2 of 2" in said, said
            for name, value in ("old", "earlier"), ("new", "later"):
                hosts.until_said(f"{in_west} kv get {name} k --raw", value)
            hosts.until_said(f"{as_shop} kv put new k last", "^last")
            hosts.until_said(f"{in_west} stream get KV_new -S '$KV.new.k'", "HW-Author: shop")


def redis_addresses(folder):
    """One for each host, or None if it has no redis block."""
    texts = [folder.files()[f"out/{host}/holdwater.conf"] for host in settings(folder)["hosts"]]
    found = [re.search(r'\nredis \{\n  listen: "(.*)"\n  tls: \$CERTIFICATES\n', text) for text in texts]
    return [match and match[1] for match in found]


@test()
def all_hosts_get_the_redis_port_unless_the_client_port_is_moved(context):
    with Folder(context) as folder:
        assert "Open port 6379" in folder.init("--hosts=a,b,c")
        folder.init("--add-host=d")
        folder.init("--replace-host=a", "--with=e")
        folder.init("--add-region=west", "--hosts=f,g,h")
        assert redis_addresses(folder) == ["0.0.0.0:6379"] * 7
        assert_valid(folder)
        for port, text in ("7222", "two listeners"), ("-1", "1024 to 65535"), ("x", "needs a number"):
            assert text in folder.init("--update", f"--redis-port={port}", code=2)
        assert "The Redis port is off" in folder.init("--update", "--redis-port=0")
        assert redis_addresses(folder) == [None] * 7
    for flags, wanted in (["--port=5222"], None), (["--port=5222", "--redis-port=7379"], "0.0.0.0:7379"):
        with Folder(context) as folder:
            folder.init("--hosts=a", *flags)
            assert redis_addresses(folder) == [wanted]


@test()
def a_folder_of_release_0_5_gets_the_redis_port_only_when_asked(context):
    with Folder(context) as folder:
        folder.init("--hosts=a,b,c")  # for its certificates
        for name, text in json.loads(Path(__file__).with_name("init_0.5.0.json").read_text()).items():
            (folder.path / "out" / name).write_text(text)
        folder.init("--update")
        folder.init("--add-host=d")
        assert redis_addresses(folder) == [None] * 4
        said = folder.init("--update", "--redis-port=6379")
        assert "First upgrade all servers" in said and "restarts the servers" in said and "edited" not in said
        folder.init("--update")
        assert redis_addresses(folder) == ["0.0.0.0:6379"] * 4
        assert_valid(folder)
