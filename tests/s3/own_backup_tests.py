"""A backup into the cluster that it backs up would be lost with it."""

import subprocess

from lib.s3.deployments import PASSWORD, USER
from lib.server import HANG_S, until
from run import test


@test()
def the_s3_port_refuses_the_backups_of_its_own_cluster(context):
    def command(*words):
        env = {"NATS_URL": first.url, "NATS_USER": "sys", "NATS_PASSWORD": "sys"}
        return subprocess.run([context.binary, *words], env=env, capture_output=True, text=True, timeout=HANG_S)

    def is_refused():
        command("backup", "--cluster")
        return "in the cluster that it backs up" in first.get("/jsz")["backup"].get("last_error", "")

    with context.start() as servers:
        first, s3 = servers[0], servers.client()
        s3.create_bucket(Bucket="backups")
        if len(servers) > 1:
            until(lambda: all(server.get("/jsz")["meta_cluster"].get("hw_level", 0) >= 10 for server in servers))
        target = f'to: "s3://backups/own", endpoint: "{servers[-1].s3_url}", access_key: {USER}, secret_key: "{PASSWORD}"'
        first.reload(more=f'{first.more}backup {{ {target}, every: "90y" }}\n')
        until(is_refused, first.log_text)
        until(lambda: (done := command("status")).returncode == 1 and "backup" in done.stdout, lambda: command("status"))
        assert "Contents" not in s3.list_objects_v2(Bucket="backups")
