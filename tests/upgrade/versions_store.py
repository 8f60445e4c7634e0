"""The store of a single server with a versioned bucket, written before and behind its checkpoint."""

import http.client
import json
import re
import shutil
import subprocess
import tarfile
import tempfile
from contextlib import closing
from pathlib import Path

import cluster_store  # noqa: F401 (it puts tests/cluster on the path)
from lib.cluster.rig import Cluster, Member
from lib.cluster.stored_keys import add_s3_port
from lib.server import HANG_S

RULES = """<LifecycleConfiguration><Rule><ID>tmp</ID><Status>Enabled</Status>
<Filter><And><Prefix>tmp/</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>
<Expiration><Days>3</Days></Expiration></Rule></LifecycleConfiguration>"""


class Single(Member):
    def text(self):
        return f"server_name: {self.name}\n{self.store()}{self.more}"


def prepare(binary):
    cluster = Cluster(binary, 0, jetstream=True)
    server = cluster.members["n1"] = Single(cluster, "n1")
    add_s3_port(server)
    return cluster, server


def s3(server, method, target, body=None, write_id=""):
    """The version id and the body of the answer."""
    with closing(http.client.HTTPConnection("127.0.0.1", server.s3_port, timeout=HANG_S)) as connection:
        connection.request(method, f"/box{target}", body, {"Idempotency-Key": write_id * 32})
        response = connection.getresponse()
        text = response.read().decode()
        assert response.status < 300, text
        return response.headers["x-amz-version-id"], text


def set_versioning(server, status):
    s3(server, "PUT", "?versioning", f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>")


def write(server, key):
    for status in "Enabled", "Suspended", "Enabled":
        set_versioning(server, status)
        s3(server, "PUT", f"/{key}", status)
    s3(server, "DELETE", f"/{key}")
    s3(server, "PUT", f"/{key}", "repeated", write_id=key)
    for version in [s3(server, "PUT", f"/{key}", "removed")[0] for _ in range(2)]:
        s3(server, "DELETE", f"/{key}?versionId={version}")


def look(server):
    repeats = [s3(server, "PUT", f"/{key}", "repeated", write_id=key)[0] for key in ("saved", "logged")]
    listing = re.sub(r"\.\d{3}Z<", ".000Z<", s3(server, "GET", "?versions")[1])  # 0.3.0 gave whole seconds
    versions = re.findall(r"<Version><Key>(\w+)</Key><VersionId>(\w+)", listing)
    bodies = [s3(server, "GET", f"/{key}?versionId={version}")[1] for key, version in versions]
    return {"repeats": repeats, "listing": listing, "bodies": bodies, "rules": s3(server, "GET", "?lifecycle")[1]}


def make(binary, folder):
    cluster, server = prepare(binary)
    with cluster:
        s3(server, "PUT", "")
        s3(server, "PUT", "/early", "before versioning")
        s3(server, "PUT", "?lifecycle", RULES)
        write(server, "saved")
        server.stop()
        server.start()
        s3(server, "DELETE", "/early")
        write(server, "logged")
        answers = look(server)
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return answers


def check(binary, fixture, differences):
    cluster, server = prepare(binary)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        want = json.loads(Path(folder, "answers.json").read_text())
        shutil.move(f"{folder}/store", f"{server.dir}/store")
    with cluster:
        return differences(want, look(server))


def check_refusal(binary, earlier):
    """A release without versions opens neither the log nor the checkpoint, and harms neither."""
    cluster, server = prepare(binary)
    with cluster:
        s3(server, "PUT", "")
        set_versioning(server, "Enabled")
        for end in server.kill, server.stop, server.stop, server.stop:
            end()
            words = [earlier, "-js", "-sd", f"{server.dir}/store", "-a", "127.0.0.1", "-p", "-1"]
            done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 1 and re.search("(later|newer) (version|release)", done.stderr), done
            server.start()
            assert s3(server, "PUT", "/key", "data")[0]
