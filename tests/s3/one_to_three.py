"""one_to_three.py BINARY FOLDER: runs each command of docs/operations/production.md#from-one-server-to-three,
and then destroys the first server's store. It is started like production.py."""

import asyncio
import json
import random
import shutil
import subprocess
import sys
from pathlib import Path

from lib.patient import nats
from lib.server import until
from machines import HOMES, Machines
from production import HOME, HOSTS, ONE_TO_THREE, Operator, connect, scrape

REPORT = random.Random(1).randbytes(300_000)  # the same in both processes


async def fill():
    client = await nats.connect("nats://127.0.0.1:4222")
    js = client.jetstream()
    config = await js.create_key_value(bucket="config", history=5, ttl=86400)
    for value in b"old", b"new":
        await config.put("key", value)
    await (await js.create_object_store("reports")).put("report", REPORT)
    await js.add_stream(name="JOBS", subjects=["jobs"], retention="workqueue", allow_msg_ttl=True)
    for n in range(3):
        await js.publish("jobs", b"%d" % n, headers={"Nats-TTL": "24h"})
    await (await (await js.pull_subscribe("jobs", "worker")).fetch(1))[0].ack_sync()
    await client.close()


async def find_everything():
    client = await connect()
    js = client.jetstream()
    config = await js.create_key_value(bucket="config", history=5, ttl=86400)
    assert [entry.value for entry in await config.history("key")] == [b"old", b"new"]
    assert (await (await js.object_store("reports")).get("report")).data == REPORT
    (job,) = await (await js.pull_subscribe_bind("worker", "JOBS")).fetch(1)
    assert (job.data, job.headers["Nats-TTL"]) == (b"1", "24h")
    assert (await js.publish("jobs", b"next")).seq == 4
    assert [info.config.num_replicas for info in await js.streams_info()] == [3] * 3
    await client.close()


def follow_page(operator):
    operator.run(operator.sections["Install"][0].replace("apt-get install -y", "dpkg -i"))  # which is faster
    operator.run(f"ssh {HOSTS[0]} 'cat >holdwater.deb && dpkg -i holdwater.deb' <holdwater_*.deb")
    pid = (HOMES / HOSTS[0] / "service.pid").read_text().strip()  # the package's server listens on its host's loopback
    program = "import asyncio, one_to_three; asyncio.run(one_to_three.fill())"
    subprocess.run(["nsenter", "--net", "-t", pid, sys.executable, "-Bc", program], cwd=Path(__file__).parent, check=True)
    while operator.sections[ONE_TO_THREE]:
        operator.follow(ONE_TO_THREE)
    operator.run(f"ssh {HOSTS[0]} 'systemctl kill -s KILL holdwater && find /var/lib/holdwater -mindepth 1 -delete && systemctl start holdwater'")
    until(lambda: all(json.loads(page).get("cluster", {}).get("status") == "ok" for page in scrape("/clusterz")), "the new replicas")
    asyncio.run(find_everything())


def main(_binary, folder):
    machines = Machines([*HOSTS[:3], "laptop"], f"{folder}/ca.pem")
    shutil.copy(next(Path(folder).glob("*.deb")), HOME)
    try:
        follow_page(Operator(machines))
    except BaseException:
        print(machines.logs())
        raise


if __name__ == "__main__":
    main(*sys.argv[1:])
