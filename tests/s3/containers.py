"""containers.py BINARY trial|single|cluster|offsite|helm: runs a deployment without a container engine.

Each server has its own network, processes and root folder, with this machine's /usr. Command, user,
environment, volumes and probes are those of packaging/. Only root can change to the image's user."""

import asyncio
import contextlib
import http.client
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import nats
import yaml
from botocore.config import Config
from lib import processes
from lib.network import Machine, enter_namespaces
from lib.resp.sentinel import named
from lib.resp.wire import Resp
from lib.s3.deployments import SESSION
from lib.server import HANG_S, until

NO_NAMESPACES = 77  # the exit code
IMAGE = dict(re.findall(r"^([A-Z]+) (.*)", (ROOT / "packaging/Containerfile").read_text(), re.M))
HEALTHCHECK = json.loads(IMAGE["HEALTHCHECK"].partition(" CMD ")[2])
GUIDE = (ROOT / "docs/operations/containers.md").read_text()
RELEASES = (ROOT / "docs/reference/releases.md").read_text()
SECRETS = {name: secrets.token_hex(24) for name in re.search(r"for name in (.*);", GUIDE)[1].split()}
HAS_USERS = Path("/proc/self/uid_map").read_text().split()[2] != "1"
USER = IMAGE["USER"] if HAS_USERS else None
PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
MOUNT = """mount --bind -o ro /usr usr; mount --bind ../bin usr/local/bin; mount --bind ../hosts etc/hosts
mount -t proc proc proc; mount --bind /dev/null dev/null; exec "$@" """


class Container:
    all = []

    def __init__(self, host, arguments, env=None, volumes=("/data",), entry=None):
        Container.all.append(self)
        self.process, self.entry = None, entry or json.loads(IMAGE["ENTRYPOINT"])
        self.machine, self.root, self.arguments = Machine(len(Container.all)), Path(host).absolute(), arguments
        self.env = {"PATH": PATH, **dict([IMAGE["ENV"].split("=")]), **(env or {})}
        with open("hosts", "a") as hosts:
            hosts.write(f"{self.machine.address} {host}\n")
        for folder in "/usr", "/proc", "/etc", "/dev", "/tmp", *volumes:
            self.path(folder).mkdir(parents=True)
        self.path("/tmp").chmod(0o1777)
        for volume in volumes if USER else ():
            os.chown(self.path(volume), *map(int, USER.split(":")))
        for file in "/etc/hosts", "/dev/null":
            self.path(file).touch()
        self.path("/etc/nsswitch.conf").write_text("hosts: files\n")
        for name in "lib", "lib64":
            self.path(name).symlink_to(f"usr/{name}")

    def path(self, inside):
        return self.root / inside.lstrip("/")

    def chroot(self, user):
        return ["chroot", *([f"--userspec={user}"] if user else []), self.root]

    def start(self, user=USER, expected=(), arguments=None):
        words = [*self.machine.prefix, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", MOUNT, "-"]
        words += [*self.chroot(user), *self.entry, *(arguments or self.arguments)]
        self.process = processes.Process(words, f"{self.root}.log", expected, cwd=self.root, env=self.env)
        return self

    def pid(self):
        return int(subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(self.process.pid)]))

    def stop(self):
        self.process.expected.add(0)
        os.kill(self.pid(), signal.SIGTERM)
        assert self.process.wait(HANG_S) == 0

    def run(self, *words):
        enter = ["nsenter", f"--target={self.pid()}", "--net", "--mount", "--pid", *self.chroot(USER)]
        return subprocess.run([*enter, *words], env=self.env, capture_output=True, text=True, timeout=HANG_S)

    def get(self, path, port=8222, **headers):
        """Status and text; 0 if nobody listens."""
        connection = http.client.HTTPConnection(self.machine.address, port, timeout=HANG_S)
        try:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, "" if response.status == 101 else response.read().decode(errors="replace")
        except ConnectionError:
            return 0, ""
        finally:
            connection.close()

    def until_up(self, port=8222):
        until(lambda: self.get("/healthz", port)[0] == 200, self.root.name)
        return self

    def s3(self, secret):
        config = Config(read_timeout=HANG_S)
        return SESSION.client("s3", "us-east-1", endpoint_url=f"http://{self.machine.address}:9000", aws_access_key_id="app", aws_secret_access_key=secret, config=config)

    def has_console(self, **headers):
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}
        return self.get("/console/socket", Origin=f"http://{self.machine.address}:8222", **upgrade, **headers)[0] == 101


def use(containers, password):
    async def keys():
        client = await nats.connect(containers[0].machine.address, user="app", password=password, connect_timeout=HANG_S)
        bucket = await client.jetstream(timeout=HANG_S).create_key_value(bucket="config")
        await bucket.put("color", b"blue")
        assert (await bucket.get("color")).value == b"blue"
        assert (await bucket.status()).stream_info.config.num_replicas == len(containers)
        await client.close()

    asyncio.run(keys())
    s3 = containers[0].s3(password)
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="a", Body=b"cat")
    assert containers[-1].s3(password).get_object(Bucket="photos", Key="a")["Body"].read() == b"cat"


def content_of(path):
    try:
        return path.read_bytes()
    except (IsADirectoryError, FileNotFoundError):  # a running server replaces files
        return b""


def start_and_use(containers):
    for container in containers:
        container.start()
    for container in containers:
        container.until_up()
    first, seen = containers[0], []

    def is_backed_up():
        seen.append(done := first.run("holdwater", "status", "--json"))
        backups = [server.get("backup", {}) for server in json.loads(done.stdout).get("servers", ())]
        return done.returncode == 0 and sum("last_success" in each and not each["running"] for each in backups) == len(containers)

    until(lambda: first.run("holdwater", "status").returncode == 0, lambda: first.run("holdwater", "status"))
    use(containers, SECRETS["APP_PASSWORD"])
    token = f"Bearer {SECRETS['MONITOR_TOKEN']}"
    assert [first.get("/photos/a", 9000)[0], first.get("/metrics")[0], first.get("/metrics", Authorization=token)[0]] == [403, 401, 200]
    assert first.has_console(Authorization=token)
    done = first.run("holdwater", "backup", "--cluster")
    assert done.returncode == 0, done
    until(is_backed_up, lambda: seen[-1])
    done = first.run("holdwater", "backup", "--verify", "-c", first.arguments[1])
    assert done.returncode == 0, done
    files = [file for each in Container.all for top in ("/data", "/backup") for file in each.path(top).rglob("*")]
    assert any(b"$KV.config.color" in content_of(file) for file in files) == ("STORE_KEY" not in first.env)


def lose_and_restore(commands):
    """commands: for each container, the arguments of those that run before it. Pods do not wait for each other."""
    for container in commands:
        if container.process.poll() is None:
            container.stop()
        shutil.rmtree(container.path("/data/jetstream"))
    for container, runs in commands.items():
        for arguments in runs:
            assert container.start(expected=[0], arguments=arguments).process.wait(HANG_S) == 0
        container.start()
    for container in commands:
        container.until_up()
    assert container.s3(SECRETS["APP_PASSWORD"]).get_object(Bucket="photos", Key="a")["Body"].read() == b"cat"


def trial():
    arguments = re.search(r"holdwater:/data holdwater (-js.*)", GUIDE)[1]
    assert arguments in (ROOT / "tools/install").read_text() and int(IMAGE["USER"].split(":")[0]) > 0
    container = Container("holdwater", arguments.split()).start(user=None).until_up()  # as root, like release 0.2
    use([container], "any")
    assert container.has_console()
    status, text = container.get("/", 9000, Host="holdwater:9000")
    assert status == 403 and "--user and --pass" in text, text
    container.stop()
    if USER:
        assert container.start(expected=[1]).process.wait(HANG_S) == 1
        subprocess.run(["chown", "-R", re.search(r"-R (\S+) /data", RELEASES)[1], container.path("/data")], check=True)
    container.arguments += ["-m", "8333"]
    container.start().until_up(8333)
    assert container.get("/photos/a", 9000) == (200, "cat")
    assert container.run(*HEALTHCHECK).returncode == 0


def backup_variables():
    return dict(re.findall(r"^    ([A-Z_]+)=(\S+)$", GUIDE, re.M))


def offsite_server():
    """A client of its bucket "backups"."""
    offsite = Container("offsite", [*json.loads(IMAGE["CMD"]), "--s3_port", "9000", "--user", "app", "--pass", "far"])
    target = offsite.start().until_up().s3("far")
    target.create_bucket(Bucket="backups")
    return target


def composed(name, variables, shell):
    """The containers, each with its health check."""
    Path("env").write_text("".join(f"{key}={value}\n" for key, value in variables.items()))
    words = ["docker-compose", "--env-file", Path("env").absolute(), "-f", ROOT / f"packaging/compose/{name}.yaml", "config"]
    checks = {}
    for host, service in yaml.safe_load(subprocess.check_output(words, env={"PATH": os.environ["PATH"], **shell}))["services"].items():
        # Compose 1 prints "source:target:mode".
        mounts = dict(each.split(":")[:2] if isinstance(each, str) else (each["source"], each["target"]) for each in service["volumes"])
        env = {key: value for key, value in service["environment"].items() if value is not None}
        container = Container(host, service["command"], env, mounts.values())
        container.published = service["ports"]
        for source in filter(os.path.isabs, mounts):
            shutil.copytree(source, container.path(mounts[source]), dirs_exist_ok=True)
        checks[container] = service["healthcheck"]["test"][1:] if "healthcheck" in service else HEALTHCHECK
    return checks


def compose_with_offsite_backups():
    """The shell has the variables of the guide to files, which point at the server itself."""
    target = offsite_server()
    login = {"ENDPOINT_URL": "http://offsite:9000", "ACCESS_KEY_ID": "app", "SECRET_ACCESS_KEY": "far"}
    variables = SECRETS | backup_variables() | {name: login[end] for name in backup_variables() for end in login if name.endswith(end)}
    shell = {"AWS_ENDPOINT_URL": "http://127.0.0.1:9000", "AWS_ACCESS_KEY_ID": "app", "AWS_SECRET_ACCESS_KEY": "app"}
    start_and_use(list(composed("single", variables, shell)))
    assert {each["Key"].split("/")[1] for each in target.list_objects_v2(Bucket="backups")["Contents"]} == {"holdwater"}


def published_redis_port(container):
    """Compose 1 prints "host:published:target/tcp"."""
    ports = [each.split("/")[0].split(":") if isinstance(each, str) else (each["host_ip"], each["published"], each["target"]) for each in container.published]
    return next((host, int(published)) for host, published, target in ports if int(target) == 6379)


def master_of(containers):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(6379, each.machine.address, user="app", password=SECRETS["APP_PASSWORD"])) for each in containers]
        return until(lambda: len(masters := set(map(named, clients))) == 1 and masters.pop(), "one master")


def compose(name):
    """The single server has a .env from before there was a STORE_KEY."""
    checks = composed(name, {key: value for key, value in SECRETS.items() if (key, name) != ("STORE_KEY", "single")}, {})
    start_and_use(list(checks))
    for container, check in checks.items():
        until(lambda: container.run(*check).returncode == 0, check)
    assert [container.get(f"/healthz?account=APP&stream={stream}", Authorization=f"Bearer {SECRETS['MONITOR_TOKEN']}")[0] for stream in ("OBJ_uploads", "KV_settings", "KV_other")] == [200, 200, 404]
    assert master_of(checks) in map(published_redis_port, checks)
    line = re.search(rf"-f {name}.yaml run --rm (\S+) ([^`\n]*)", GUIDE)
    assert line[1] in ("$name", container.root.name)
    lose_and_restore({container: [line[2].replace("$name", container.root.name).split()] for container in checks})


def helm():
    """An installation from the values of release 0.5.0 keeps working with today's server."""
    rendered = Path(__file__).with_name("helm_rendered.yaml").read_text()
    config, service, pods, monitor = yaml.safe_load_all(rendered)
    pod = pods["spec"]["template"]["spec"]
    server = pod["containers"][0]
    ports = {port["name"]: port["containerPort"] for port in server["ports"]}
    assert [ports[port["targetPort"]] for port in service["spec"]["ports"]] == [4222, 9000]
    assert "{runAsUser}:{fsGroup}".format(**pod["securityContext"]) == IMAGE["USER"]

    target = offsite_server()
    secret = SECRETS | {name.replace("BACKUP_AWS_", "AWS_"): text for name, text in backup_variables().items()}
    secret |= {"AWS_ENDPOINT_URL": "http://offsite:9000", "AWS_ACCESS_KEY_ID": "app", "AWS_SECRET_ACCESS_KEY": "far"}

    def value(variable, name):
        if "value" in variable:
            return variable["value"].replace("$(POD_NAME)", name)
        return name if "fieldRef" in variable["valueFrom"] else secret[variable["valueFrom"]["secretKeyRef"]["key"]]

    names, containers = [f"{pods['metadata']['name']}-{at}" for at in range(pods["spec"]["replicas"])], []
    for name in names:
        env = {variable["name"]: value(variable, name) for variable in server["env"]}
        volumes = [mount["mountPath"] for mount in server["volumeMounts"]]
        containers.append(Container(f"{name}.{pods['spec']['serviceName']}", server["args"], env, volumes, server["command"]))
        containers[-1].path(server["args"][1]).write_text(config["data"]["nats.conf"])
    first = containers[0]
    assert {"name": "holdwater", "key": "STORE_KEY", "optional": True} in [each.get("valueFrom", {}).get("secretKeyRef") for each in server["env"]]
    key = first.env.pop("STORE_KEY")
    assert first.start(expected=[0], arguments=["-t", *server["args"]]).process.wait(HANG_S) == 0
    first.env["STORE_KEY"] = key
    start_and_use(containers)
    (scrape,) = monitor["spec"]["podMetricsEndpoints"]
    assert monitor["spec"]["selector"] == pods["spec"]["selector"] and scrape["relabelings"][0]["targetLabel"] == "holdwater_cluster"
    assert first.get("/metrics", ports[scrape["port"]], Authorization="Bearer " + secret[scrape["authorization"]["credentials"]["key"]])[0] == 200
    assert {each["Key"].split("/")[1] for each in target.list_objects_v2(Bucket="backups")["Contents"]} == set(names)
    last = containers[-1]
    for probe in (server[f"{kind}Probe"]["httpGet"] for kind in ("startup", "readiness", "liveness")):
        until(lambda: last.get(probe["path"], ports[probe["port"]])[0] == 200, probe)
    last.process.expected.add(0)
    last.run(*server["lifecycle"]["preStop"]["exec"]["command"])
    assert last.process.wait(HANG_S) == 0
    (restore,) = pod["initContainers"]
    assert all(restore[field] == server[field] for field in ("image", "command", "env", "volumeMounts", "securityContext"))
    lose_and_restore(dict.fromkeys(containers, [restore["args"]] * 2))  # it runs again when a pod is replaced


def main():
    if reason := enter_namespaces():
        print(reason)
        return NO_NAMESPACES
    binary, scenario = os.path.abspath(sys.argv[1]), sys.argv[2]
    os.umask(0o022)
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        os.mkdir("bin")
        shutil.copy(binary, "bin")
        shutil.copy(binary + "-client", "bin")
        os.symlink("holdwater", "bin/nats-server")
        try:
            {"trial": trial, "helm": helm, "offsite": compose_with_offsite_backups}.get(scenario, lambda: compose(scenario))()
        finally:
            for log in Path().glob("*.log"):
                print(f"{log}:\n{log.read_text(errors='replace')[-1500:]}", flush=True)
            for container in Container.all:
                if container.process and container.process.poll() is None:
                    container.stop()
        processes.check()
    return 0


if __name__ == "__main__":
    sys.exit(main())
