"""recovery.py BINARY FOLDER: runs the commands of docs/operations/recovery.md that need hosts, each section in
a new shell. It is started like production.py."""

import json
import shutil
import sys
from pathlib import Path

from lib.cluster.runbook import PAGE, commands_by_section
from lib.server import Server
from machines import HOMES, Machines
from production import HOME, HOSTS, PROFILE, s3_client

AS_BACKUP_ADMINISTRATOR = "export AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=backup-secret AWS_CA_BUNDLE=/etc/ssl/certs/ca-certificates.crt"
# The hosts get their files as the manual of 0.5.0 says, so the script finds hosts that it has not set up.
SET_UP = """
hosts="n1.example n2.example n3.example"
systemctl mask holdwater
dpkg -i holdwater_*.deb
AWS_ACCESS_KEY_ID=backup AWS_SECRET_ACCESS_KEY=backup-secret holdwater init --hosts ${hosts// /,} --out cluster \
  --backup-to s3://backups/holdwater --backup-endpoint https://s3.example
for host in $hosts; do
  ssh $host 'cat >holdwater.deb && dpkg -i holdwater.deb' <holdwater_*.deb
  tar -c --owner=root --group=holdwater --mode=g+rX -C cluster/$host . | ssh $host 'tar -x -C /etc/holdwater && systemctl restart holdwater'
done
. cluster/operator/env.sh
holdwater status --wait
nats kv add config
nats kv put config greeting hello
holdwater key create web --kv config:r >web.env
"""


class Operator:
    def __init__(self, machines):
        self.machines = machines

    def run(self, script):
        return self.machines.run("laptop", f"export {' '.join(PROFILE.split())}\n{script}")

    def follow(self, section, until=None):
        """Its first block. until: the line before which to stop."""
        script = commands_by_section()[section][0]
        return self.run(script.partition(until)[0] if until else script)

    def lose_host(self, host):
        """What is left is a new machine with that name."""
        self.run(f"""ssh {host} 'systemctl kill -s KILL holdwater && dpkg --purge holdwater &&
            rm -rf /var/lib/holdwater /etc/holdwater holdwater.deb'""")

    def check(self, hosts=HOSTS[:3]):
        """These are the servers, and each has the data. The access key still works."""
        report = json.loads(self.run(". cluster/operator/env.sh; holdwater status --wait >/dev/null; holdwater status --json"))
        assert {server["name"]: server["replicas"] for server in report["servers"]} == dict.fromkeys(hosts, 1), report
        for host in hosts:
            assert self.run(f". cluster/operator/env.sh; . ./web.env; nats -s {host} kv get config greeting --raw").strip() == "hello"


def is_healthy(said):
    return "Status: ok" in said and said.count("backed up to s3://") == 3


def get_deleted_backups(operator):
    """Times of versions count in seconds, so one must pass on each side of the chosen time."""
    when = operator.run("sleep 1; date -u +%FT%TZ; sleep 1").strip()
    operator.run(f"{AS_BACKUP_ADMINISTRATOR}; aws --endpoint-url https://s3.example s3 rm --recursive s3://backups/holdwater")
    (commands,) = commands_by_section(PAGE.parents[1] / "reference/repairs.md")["Deleted backups"]
    operator.run(commands.replace("2026-12-01T09:00:00Z", when))
    assert "KV_config" in operator.run("holdwater backup --drill recovered --key-file cluster/operator/store-key")


def follow_pages(operator):
    operator.run(SET_UP)
    (protect,) = commands_by_section(PAGE.with_name("backup.md"))["Protect the backup bucket"]
    operator.run(f"{AS_BACKUP_ADMINISTRATOR}\n{protect}")
    assert "the drill has passed" in operator.follow("Check the backups")

    operator.run("""ssh n1.example 'printf "#!/bin/sh\\ncat service.log" | install /dev/stdin /usr/bin/journalctl'
        . cluster/operator/env.sh; . ./web.env; ! NATS_PASSWORD=old nats -s n1.example kv ls""")
    said = operator.follow("A login is refused")
    assert "the secret is wrong" in said and "config:r" in said, said

    operator.run("ssh n3.example 'systemctl stop holdwater && rm -r /var/lib/holdwater && mkdir /var/lib/holdwater'")
    assert "Status: ok" in operator.follow("Replace a disk")
    operator.check()

    operator.lose_host("n3.example")
    said = operator.follow("Replace a host")
    assert is_healthy(said), said
    operator.check()

    operator.run("ssh n2.example 'systemctl kill -s KILL holdwater && find /var/lib/holdwater -mindepth 1 -delete'")
    operator.lose_host("n3.example")
    operator.run("ssh n2.example systemctl start holdwater")
    operator.follow("Replace a host", until="holdwater status")
    assert "Done: " in operator.run("exec <<<yes\n" + commands_by_section()["No majority"][0])
    operator.check()

    operator.lose_host("n3.example")
    said = operator.follow("Under another name")
    assert is_healthy(said), said
    operator.check([*HOSTS[:2], "n4.example"])
    assert "the drill has passed" in operator.follow("Check the backups")
    get_deleted_backups(operator)


def main(binary, folder):
    machines = Machines([*HOSTS[:4], "laptop"], f"{folder}/ca.pem", outside="s3.example")
    shutil.copy(next(Path(folder).glob("*.deb")), HOME)
    target = f"""s3 {{ listen: "s3.example:443", keys: [{{ id: backup, secret: backup-secret }}]
        tls {{ cert_file: "{folder}/s3.pem", key_file: "{folder}/s3.key" }} }}"""
    (HOMES / "s3.example").mkdir()
    with Server(binary, target, directory=HOMES / "s3.example"):
        s3_client("https://s3.example", f"{folder}/ca.pem", "backup", "backup-secret").create_bucket(Bucket="backups")
        try:
            follow_pages(Operator(machines))
        except BaseException:
            print(machines.logs())
            raise


if __name__ == "__main__":
    main(*sys.argv[1:])
