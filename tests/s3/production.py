"""production.py BINARY FOLDER: runs each command of docs/operations/production.md, with an application beside it.
production_tests.py starts this in new namespaces. FOLDER has the package, and the backup target's certificate."""

import asyncio
import json
import os
import re
import shutil
import ssl
import sys
import urllib.request
from datetime import UTC, datetime
from pathlib import Path

import yaml
from botocore.config import Config
from deployments import SESSION
from machines import HOMES, Machines
from page import ROOT, blocks
from patient import nats

from server import HANG_S, Server, until

HOSTS = [f"n{n}.example" for n in range(1, 6)]
ADDRESSES = {name: f"127.0.0.{n}" for n, name in enumerate([*HOSTS, "s3.example", "laptop"], 2)}
HOME = HOMES / "laptop"
OPERATOR = HOME / "cluster/operator"
# The only change to the page: these hosts share a network, and the test cannot wait 15 minutes.
CHANGE = "--backup-every 15m", "--backup-every 3s --bind-host"
PHOTO, REPORT = os.urandom(1_500_000), os.urandom(300_000)


class Operator:
    """Types the page's blocks in their order. Variables and functions last from one block to the next."""

    def __init__(self, machines):
        self.machines = machines
        self.blocks = [code.replace(*CHANGE) for _, code in blocks(ROOT / "docs/operations/production.md")]
        (HOME / "variables").write_text(f"""
            PATH="{Path(sys.executable).parent}:{ROOT}/.deps:$PATH" NATS_TIMEOUT={HANG_S}s PYTHONDONTWRITEBYTECODE=1
            AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=backup-secret""")

    def run(self, code):
        return self.machines.run("laptop", f"set -a; . ./variables; set +a\n{code}\nexport hosts; (export -p; declare -f) >variables")

    def follow(self, expected):
        assert expected in self.blocks[0], self.blocks[0]
        return self.run(self.blocks.pop(0))

    def wait_for_health(self):
        self.run("until holdwater status; do sleep 1; done")


def s3_client(url, ca, key, secret):
    config = Config(connect_timeout=HANG_S, read_timeout=HANG_S, s3={"addressing_style": "path"})
    return SESSION.client("s3", "us-east-1", endpoint_url=url, verify=str(ca), aws_access_key_id=key, aws_secret_access_key=secret, config=config)


def web_client(host):
    key = dict(line.split("=", 1) for line in (HOME / "web.env").read_text().split())
    return s3_client(f"https://{host}:9000", OPERATOR / "ca.pem", key["AWS_ACCESS_KEY_ID"], key["AWS_SECRET_ACCESS_KEY"])


def scrape(path):
    """From each target of the Prometheus job, with its CA and token."""
    (job,) = yaml.safe_load((OPERATOR / "prometheus.yml").read_text())["scrape_configs"]
    tls = ssl.create_default_context(cafile=OPERATOR / job["tls_config"]["ca_file"])
    headers = {"Authorization": "Bearer " + (OPERATOR / job["authorization"]["credentials_file"]).read_text().strip()}
    for target in job["static_configs"][0]["targets"]:
        request = urllib.request.Request(f"{job['scheme']}://{target}{path}", headers=headers)
        with urllib.request.urlopen(request, context=tls, timeout=HANG_S) as response:
            yield response.read().decode()


async def connect(**options):
    """It is given only the first server, so a failover depends on the names that are advertised."""
    cluster = json.loads((OPERATOR / "cluster.json").read_text())
    tls = ssl.create_default_context(cafile=OPERATOR / cluster["ca"])
    return await nats.connect(cluster["servers"][0], tls=tls, user=cluster["app"]["user"], password=cluster["app"]["password"], **options)


def check_logins(operator):
    curl = "curl -s -o /dev/null -w '%{http_code} ' --cacert $NATS_CA https://n2.example"
    assert operator.run(f"{curl}:8222/healthz?js-server-only=true; {curl}:8222/connz; {curl}:9000/photos").split() == ["200", "401", "403"]
    assert "Authorization Violation" in operator.run("! nats --no-context -s tls://n2.example pub a b")
    assert operator.run("ssh n2.example 'stat -c %U /proc/$(cat service.pid)'").strip() == "holdwater"
    assert all(f"https://{host}:8222/" in next(scrape("/clusterz")) for host in HOSTS[:3])


def check_wrong_backup_secret(operator):
    edit = "ssh n1.example 'sed -i s/{}/{}/ /etc/holdwater/holdwater.conf && systemctl reload holdwater'\n"
    said = operator.run(edit.format("backup-secret", "wrong-secret") + "while holdwater backup --cluster; do sleep 0.1; done")
    assert "n1.example: NOT backed up" in said, said
    operator.run(edit.format("wrong-secret", "backup-secret") + "until holdwater backup --cluster; do sleep 0.1; done")


def use_stored_key(operator):
    operator.run("nats object add private")
    for said in operator.follow("key create"), operator.follow("rclone"), operator.run("(. ./web.env; aws s3 ls)"):
        assert said.endswith(" photos\n") and "private" not in said, said
    assert "AccessDenied" in operator.run("! rclone ls hw:private")
    assert "key web lacks --kv config:rw" in operator.run("(set -a; . ./web.env; ! nats kv put config greeting bye)")
    operator.run("rclone config create old s3 provider=Other endpoint=https://s3.example access_key_id=backup secret_access_key=backup-secret")
    assert operator.run("echo moved | rclone rcat old:backups/note; rclone move old:backups/note hw:photos; rclone cat hw:photos/note").endswith("moved\n")
    operator.run("nats object rm private --force")


async def has_leaders(client):
    try:
        js = client.jetstream(timeout=1)
        infos = [await js.stream_info(name) for name in ("KV_config", "OBJ_photos", "OBJ_reports", "JOBS")]
    except nats.errors.Error:
        return False
    return all(info.cluster.leader in HOSTS[1:3] for info in infos)


async def write_through_a_failure(operator):
    reconnected = asyncio.Event()

    async def on_reconnect():
        reconnected.set()

    client = await connect(reconnected_cb=on_reconnect, reconnect_time_wait=0.2)
    js = client.jetstream()
    config, reports = await js.key_value("config"), await js.create_object_store("reports")
    await js.add_stream(name="JOBS", subjects=["jobs"], retention="workqueue")
    worker = await js.pull_subscribe("jobs", "worker")

    async def write(name, host):
        await config.put(name, name.encode())
        await reports.put(name, REPORT)
        web_client(host).put_object(Bucket="photos", Key=name, Body=PHOTO)
        for n in range(3):
            await js.publish("jobs", f"{name} {n}".encode())
        await (await worker.fetch(1))[0].ack_sync()

    await write("before", HOSTS[0])
    operator.wait_for_health()
    operator.run("ssh n1.example sudo systemctl kill -s KILL holdwater")
    async with asyncio.timeout(HANG_S):
        await reconnected.wait()
        while not await has_leaders(client):
            await asyncio.sleep(0.1)
    assert client.connected_url.hostname in HOSTS[1:3]
    await write("after", HOSTS[1])
    assert operator.run("nats kv get config after --raw").strip() == "after"
    assert "n1.example" in operator.run("if holdwater status; then false; fi")
    flag = until(lambda: re.search("--context .*", operator.run("! holdwater status")), "advice that names the context")[0]
    assert "n2.example" in operator.run(f"nats server info n2.example {flag}")
    await client.close()
    operator.run("ssh n1.example sudo systemctl start holdwater")
    operator.wait_for_health()


def wait_for_backups():
    """Until each server has completed one more."""
    now = datetime.now(UTC)

    def is_newer(page):
        time = json.loads(page)["backup"].get("last_success")
        return time and datetime.fromisoformat(time) > now

    until(lambda: all(map(is_newer, scrape("/jsz"))), "scheduled backups")


async def find_everything():
    client = await connect()
    js = client.jetstream()
    config, reports = await js.key_value("config"), await js.object_store("reports")
    for name in "before", "after":
        assert (await config.get(name)).value == name.encode()
        assert (await reports.get(name)).data == REPORT
        for host in HOSTS[:3]:
            assert web_client(host).get_object(Bucket="photos", Key=name)["Body"].read() == PHOTO
    assert [bucket["Name"] for bucket in web_client(HOSTS[2]).list_buckets()["Buckets"]] == ["photos"]
    assert [info.config.num_replicas for info in await js.streams_info()] == [3] * 4
    info = await js.consumer_info("JOBS", "worker")
    assert (info.ack_floor.stream_seq, info.num_pending) == (2, 4), info
    worker = await js.pull_subscribe_bind("worker", "JOBS")
    for job in b"before 2", b"after 0", b"after 1", b"after 2":
        (message,) = await worker.fetch(1)
        assert message.data == job
        await message.ack_sync()
    assert (await js.stream_info("JOBS")).state.last_seq == 6
    assert (await js.publish("jobs", b"next")).seq > 10**14  # a restored work queue jumps
    await client.close()


async def renew(operator):
    def expiries():
        return [float(re.search(r"(?m)^holdwater_certificate_not_after_seconds\S* (.*)", page)[1]) for page in scrape("/metrics")]

    client, before = await connect(allow_reconnect=False), max(expiries())
    operator.follow("--renew")
    until(lambda: min(expiries()) > before, expiries)
    for host in HOSTS[:3]:
        new = (HOME / "cluster" / host / "server.pem").read_text()
        for address in (host, 8222), (host, 9000):
            until(lambda address=address, new=new: ssl.get_server_certificate(address) == new, address)
    await client.flush()
    await client.close()


def follow_page(operator):
    install = operator.blocks[0]
    operator.follow("apt-get install")
    operator.follow(CHANGE[1])
    assert operator.follow("systemctl restart").count("backed up to s3://") == 3
    check_wrong_backup_secret(operator)
    use_stored_key(operator)
    check_logins(operator)
    asyncio.run(write_through_a_failure(operator))
    wait_for_backups()  # these may have begun before the last write
    wait_for_backups()
    operator.follow("--verify")

    operator.run("for host in $hosts; do ssh $host 'systemctl kill -s KILL holdwater && find /var/lib/holdwater /etc/holdwater -mindepth 1 -delete'; done")
    operator.follow("holdwater restore")
    assert "hello" in operator.follow("systemctl start")
    asyncio.run(find_everything())
    wait_for_backups()
    asyncio.run(renew(operator))
    operator.run("\n".join(re.findall("(?m)^    .*", operator.follow("--rotate"))))
    operator.wait_for_health()
    assert "photos" in operator.run("aws s3 ls")

    operator.run(install[install.index("for host"):].replace("$hosts", " ".join(HOSTS[3:])))
    operator.run("\n".join(re.findall("(?m)^    .*", operator.follow("--add-host"))))
    until(lambda: all(json.loads(page).get("meta_cluster", {}).get("cluster_size") == 5 for page in scrape("/jsz")), "five servers")
    operator.wait_for_health()
    assert not operator.blocks, operator.blocks


def main(binary, folder):
    machines = Machines(ADDRESSES, f"{folder}/ca.pem")
    shutil.copy(next(Path(folder).glob("*.deb")), HOME)
    target = f"""s3 {{ listen: "s3.example:443", keys: [{{ id: backup, secret: backup-secret }}]
        tls {{ cert_file: "{folder}/s3.pem", key_file: "{folder}/s3.key" }} }}"""
    with Server(binary, target, directory=HOMES / "s3.example"):
        s3_client("https://s3.example", f"{folder}/ca.pem", "backup", "backup-secret").create_bucket(Bucket="backups")
        try:
            follow_page(Operator(machines))
        except BaseException:
            print(machines.logs())
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])
