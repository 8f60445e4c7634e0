"""`holdwater key`, and logins and S3 requests with its keys that need no SDK."""

import base64
import contextlib
import hmac
import http.client
import json
import os
import subprocess
import urllib.parse

from lib.cluster.rig import hold_port
from lib.server import HANG_S, until
from lib.wire import Closed


def add_s3_port(member):
    member.held.append(hold_port())
    member.s3_port = member.held[-1].getsockname()[1]
    member.more += f'\ns3 {{ listen: "127.0.0.1:{member.s3_port}" }}\n'


def run_key(member, words, **login):
    """The finished process. login: variables that replace the user sys."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(("NATS_", "HOLDWATER_"))}
    env |= {"NATS_URL": member.url} | (login or {"NATS_USER": "sys", "NATS_PASSWORD": "sys"})
    return subprocess.run([member.binary, "key", *words.split()], env=env, capture_output=True, text=True, timeout=HANG_S)


def key(member, words, **login):
    """The result of a command that must succeed."""
    done = run_key(member, f"{words} --json", **login)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def until_level(member, level=10):
    until(lambda: member.get("/jsz").get("meta_cluster", {}).get("hw_level", level) >= level, f"level {level}")


def credentials(created):
    return {"user": created["access_key"], "pass": created["secret_key"]}


def try_login(member, created):
    """A wire, "refused", or None if the server cannot tell."""
    wire = member.wire(**credentials(created))
    try:
        wire.send("PING\r\n")
        answer = wire.next()
    except (Closed, ConnectionError):
        answer = None
    if answer == "PONG":
        wire.flush()
        return wire
    wire.close()
    assert answer in (None, "-ERR 'Authorization Violation'"), answer
    return answer and "refused"


def log_in(member, created):
    return until(lambda: try_login(member, created), "a verdict")


def assert_logins(members, valid, refused):
    for member in members:
        assert all(log_in(member, created) == "refused" for created in refused), member.name
        for created in valid:
            with log_in(member, created) as wire:
                assert json.loads(wire.request("$SYS.REQ.USER.INFO").data)["data"]["user"] == created["name"]


def presign(created, method, path):
    expires = 4102444800
    signature = hmac.digest(created["secret_key"].encode(), f"{method}\n\n\n{expires}\n{path}".encode(), "sha1")
    query = {"AWSAccessKeyId": created["access_key"], "Expires": expires, "Signature": base64.b64encode(signature)}
    return f"{path}?{urllib.parse.urlencode(query)}"


def try_key(member, created, path="/", method="GET"):
    """Of one request, by default ListBuckets: 200, or the code of the error."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", member.s3_port, timeout=HANG_S)) as connection:
        connection.request(method, presign(created, method, path))
        response = connection.getresponse()
        return response.read().partition(b"<Code>")[2].partition(b"<")[0].decode() or response.status


def verdict(member, created, *request):
    """The first answer that is not a 503."""
    return until(lambda: (got := try_key(member, created, *request)) not in ("ServiceUnavailable", "SlowDown") and got, "a verdict")


def assert_keys(members, valid, revoked):
    for member in members:
        got = [verdict(member, created) for created in (*revoked, *valid)]
        assert got == ["InvalidAccessKeyId"] * len(revoked) + [200] * len(valid), (member.name, got)
        assert_logins([member], [each for each in valid if each.get("login")], [each for each in revoked if each.get("login")])
