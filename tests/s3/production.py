"""production.py BINARY FOLDER: runs each command of docs/operations/production.md and maintenance.md, and restores
the cluster as backup.md says, with an application beside it.
production_tests.py starts this in new namespaces. FOLDER has the package, and the backup target's certificate."""

import asyncio
import json
import os
import re
import shutil
import ssl
import sys
import urllib.request
from pathlib import Path

import yaml
from botocore.config import Config
from lib.patient import nats
from lib.s3.deployments import SESSION
from lib.server import HANG_S, Server, until
from machines import HOMES, Machines
from page import ROOT, blocks

HOSTS = [f"n{n}.example" for n in range(1, 6)]
HOME = HOMES / "laptop"
OPERATOR = HOME / "cluster/operator"
ONE_TO_THREE = "From one server to three"  # one_to_three.py follows this section
PROFILE = f"""PATH="{Path(sys.executable).parent}:{ROOT}/.deps:$PATH" NATS_TIMEOUT={HANG_S}s PYTHONDONTWRITEBYTECODE=1
    AWS_EC2_METADATA_DISABLED=true"""
PHOTO, REPORT = os.urandom(1_500_000), os.urandom(300_000)


def sections_of(page):
    """The commands under each heading. What a reader should see is in blocks marked as text."""
    path = ROOT / f"docs/operations/{page}.md"
    text, at, sections = path.read_text(), 0, {}
    for language, code in blocks(path):
        at = re.compile(r"\s+".join(map(re.escape, code.split()))).search(text, at + 1).start()
        if language == "sh":
            sections.setdefault(re.findall("(?m)^#+ (.*)", text[:at])[-1], []).append(code)
    return sections


class Operator:
    """Types the blocks of a section in their order, as they are printed. Each section has a new shell, and the test's
    own commands have another."""

    def __init__(self, machines):
        self.machines, self.section = machines, None
        self.sections = sections_of("production") | sections_of("maintenance")
        self.sections["Restore the cluster"] = sections_of("backup")["Restore the cluster"]
        (HOME / "shell").write_text(f"{PROFILE} hosts='{' '.join(HOSTS[:3])}'")

    def run(self, code, shell="shell"):
        return self.machines.run("laptop", f"set -a; . ./{shell}; set +a\n{code}\nexport hosts; (export -p; declare -f) >{shell}")

    def follow(self, section, answer=None):
        """Runs the section's next block."""
        if section != self.section:
            (HOME / "new-shell").write_text(PROFILE)
        self.section = section
        code = self.sections[section].pop(0)
        return self.run(f"{{\n{code}}} <<<{answer}" if answer else code, "new-shell")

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
    assert job["static_configs"][0]["labels"] == {"holdwater_cluster": "holdwater"}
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
    until(lambda: "init --rotate backup" in " ".join(operator.run("holdwater status || true").split()), "advice that names the command")
    operator.run(edit.format("wrong-secret", "backup-secret") + "until holdwater backup --cluster; do sleep 0.1; done")


def use_stored_key(operator):
    operator.run("nats object add private")
    _, with_two_files, with_rclone = (operator.follow("Connect an application") for _ in range(3))
    assert "hello" in with_two_files, with_two_files
    for said in with_two_files, with_rclone, operator.run("(. ./web.env; aws --endpoint-url https://n1.example:9000 s3 ls)"):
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
    operator.follow("Renew the certificates")
    until(lambda: min(expiries()) > before, expiries)
    for host in HOSTS[:3]:
        new = (HOME / "cluster" / host / "server.pem").read_text()
        for address in (host, 8222), (host, 9000):
            until(lambda address=address, new=new: ssl.get_server_certificate(address) == new, address)
    await client.flush()
    await client.close()


def pid_of(host):
    return (HOMES / host / "service.pid").read_text()


def restore(operator):
    """n1 and n2 have lost everything. n3 still has its store, on a volume of its own."""
    operator.run("""for host in $hosts; do ssh $host systemctl kill -s KILL holdwater; done
        for host in n1.example n2.example; do ssh $host find /var/lib/holdwater /etc/holdwater -mindepth 1 -delete; done""")
    operator.follow("Restore the cluster")
    operator.run("ssh n3.example 'test -d /var/lib/holdwater/old.*/jetstream'")
    said = operator.follow("Restore the cluster")
    assert said.count("Status:") == 1 and "Status: ok" in said, said
    assert "hello" in operator.run("nats kv get config greeting")
    asyncio.run(find_everything())


def change_settings(operator):
    operator.follow("Change a setting")
    until(lambda: "sessions" in operator.run("nats kv ls || true"), "the declared bucket")
    operator.follow("Change a bucket")
    operator.run("nats kv add config --history 10")  # as production.md created it
    assert json.loads(operator.run("nats stream info KV_config --json"))["config"]["max_bytes"] == 100 << 20
    operator.follow("Move the backups")
    until(lambda: operator.run("holdwater backup --cluster || true").count("backed up to s3://offsite/") == 3, "the new target")
    assert operator.follow("Move the backups").count("backed up to s3://offsite/") == 3
    operator.follow("Change the backup login")
    operator.run("for host in $hosts; do ssh $host grep -q new-secret /etc/holdwater/common.conf; done")
    operator.run("until holdwater backup --cluster; do sleep 0.1; done")
    assert operator.follow("Change the backup login").count("backed up to s3://offsite/") == 3


def upgrade(operator):
    """To a package whose sample has changed. n3 comes from one like 0.4.0's, in which the configuration is a conffile."""
    operator.run("""dpkg-deb -R holdwater_*.deb tree && rm holdwater_*.deb tree/DEBIAN/md5sums
        pack() { sed -i "s/^Version: .*/Version: $1/" tree/DEBIAN/control && dpkg-deb -Znone -b tree "$2"; }
        cp tree/usr/share/holdwater/holdwater.conf tree/etc/holdwater
        echo /etc/holdwater/holdwater.conf >tree/DEBIAN/conffiles
        pack 0.4.0 old.deb
        ssh n3.example 'cat >old.deb && dpkg -i --force-confold old.deb && rm old.deb' <old.deb
        rm tree/etc/holdwater/holdwater.conf tree/DEBIAN/conffiles
        echo '# One more comment.' >>tree/usr/share/holdwater/holdwater.conf
        pack 99 holdwater_99.deb
        rm -r tree old.deb""")
    before = {host: pid_of(host) for host in HOSTS[:3]}
    operator.follow("Upgrade")
    operator.follow("Upgrade")
    for host, pid in before.items():
        assert operator.run(f"ssh {host} dpkg-query -W holdwater").split() == ["holdwater", "99"] and pid_of(host) != pid
        operator.run(f"ssh {host} cat /etc/holdwater/holdwater.conf | cmp - cluster/{host}/holdwater.conf")
    assert not (HOME / "service.log").exists()


def restart(operator):
    before = pid_of(HOSTS[0])
    said = operator.follow("Restart a server")
    assert said.splitlines()[-1].startswith("May a server be taken away? Yes") and pid_of(HOSTS[0]) != before, said


def replicas_by_server(operator):
    operator.wait_for_health()
    return {server["name"]: server["replicas"] for server in json.loads(operator.run("holdwater status --json"))["servers"]}


def change_hosts(operator):
    operator.follow("Add a host")
    until(lambda: all(json.loads(page).get("meta_cluster", {}).get("cluster_size") == 5 for page in scrape("/jsz")), "five servers")
    operator.wait_for_health()
    assert operator.run("holdwater backup --cluster").count("backed up to s3://offsite/") == 5
    operator.follow("Balance", answer="yes")
    before = replicas_by_server(operator)
    assert all(before[host] for host in HOSTS), before

    assert "Done: n1.example has no replicas" in operator.follow("Retire a host", answer="yes")
    operator.follow("Retire a host")
    after = replicas_by_server(operator)
    assert sorted(after) == HOSTS[1:] and sum(after.values()) == sum(before.values()), after
    assert not (HOMES / HOSTS[0] / "service.pid").exists() and "hello" in operator.run("nats kv get config greeting")
    assert not list(HOME.glob("cluster/*/*.new"))


def follow_pages(operator):
    operator.run("""ssh n3.example 'mkdir -p /var/lib/holdwater && mount -t tmpfs tmpfs /var/lib/holdwater'""")
    operator.follow("Install")
    assert not (HOME / "service.log").exists()
    operator.follow("Write the files")
    assert operator.follow("Start").count("backed up to s3://") == 3
    operator.run(". cluster/operator/env.sh")
    check_wrong_backup_secret(operator)
    use_stored_key(operator)
    check_logins(operator)
    asyncio.run(write_through_a_failure(operator))
    assert "KV_config" in operator.follow("Try a restore")
    assert operator.follow("Prometheus").count("SUCCESS") == 3
    restore(operator)
    change_settings(operator)
    restart(operator)
    asyncio.run(renew(operator))
    operator.follow("Change the secrets")
    operator.wait_for_health()
    assert "photos" in operator.run("aws --endpoint-url https://n1.example:9000 s3 ls")
    upgrade(operator)
    change_hosts(operator)
    assert [title for title, left in operator.sections.items() if left] == [ONE_TO_THREE], operator.sections


def main(binary, folder):
    machines = Machines([*HOSTS, "laptop"], f"{folder}/ca.pem", outside="s3.example")
    shutil.copy(next(Path(folder).glob("*.deb")), HOME)
    target = f"""s3 {{ listen: "s3.example:443"
        keys: [{{ id: backup, secret: backup-secret }}, {{ id: backup2, secret: new-secret }}]
        tls {{ cert_file: "{folder}/s3.pem", key_file: "{folder}/s3.key" }} }}"""
    (HOMES / "s3.example").mkdir()
    with Server(binary, target, directory=HOMES / "s3.example"):
        for bucket in "backups", "offsite":
            s3_client("https://s3.example", f"{folder}/ca.pem", "backup", "backup-secret").create_bucket(Bucket=bucket)
        try:
            follow_pages(Operator(machines))
        except BaseException:
            print(machines.logs())
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])
