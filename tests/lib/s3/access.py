"""Logins, signed forms and bucket policies."""

import base64
import contextlib
import hmac
import http.client
import http.server
import json
import threading

import urllib3

from lib.cluster.stored_keys import until_level
from lib.s3.deployments import PASSWORD, USER

DENIED, POLICY_KEY = "AccessDenied", "_holdwater.s3.policy"


def allow(actions, *resources, to="*", **more):
    return {
        "Effect": "Allow",
        "Principal": {"AWS": to.split()},
        "Action": [f"s3:{action}" for action in actions.split()],
        "Resource": [f"arn:aws:s3:::{resource}" for resource in resources],
    } | more


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements}, indent=1)


PUBLIC = policy(allow("GetObject", "b12/pub/*"))


def b64(data):
    return base64.b64encode(data).decode()


def outcome(response):
    return response.code or response.status


def content(client, bucket, key):
    return client.get_object(Bucket=bucket, Key=key)["Body"].read()


def login(servers, key, secret="any", **headers):
    return outcome(servers.request("GET", "/", headers=headers, key=key, secret=secret))


@contextlib.contextmanager
def resolver(tokens):
    """The URL of a web server that has the JWTs of accounts."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            token = tokens.get(self.path.rpartition("/")[2], "")
            self.send_response(200 if token or self.path.endswith("/") else 404)
            self.end_headers()
            self.wfile.write(token.encode())

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as web:
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{web.server_port}/accounts/"
        finally:
            web.shutdown()


def post(servers, fields, data, at=0, headers=None, cut=0, bucket="b12"):
    parts = [*fields.items(), ("file", ("photo é.txt", data)), ("submit", "Upload")]
    body, kind = urllib3.encode_multipart_formdata(parts)
    headers = {"Content-Type": kind} | (headers or {})
    return servers.request("POST", f"/{bucket}", body[: len(body) - cut], headers, at, key=None)


def signed_form(conditions=(), expiration="2100-01-01T00:00:00Z", secret=PASSWORD, **fields):
    """Of version 2, with a condition for each field."""
    fields = {"key": "k"} | {name.replace("__", "-"): value for name, value in fields.items()}
    conditions = [
        {"bucket": "b12"},
        *({name: value} for name, value in fields.items()),
        *conditions,
    ]
    policy = b64(json.dumps({"expiration": expiration, "conditions": conditions}).encode())
    signature = b64(hmac.digest(secret.encode(), policy.encode(), "sha1"))
    return fields | {"AWSAccessKeyId": USER, "PoLiCy": policy, "signature": signature}


def fill(servers, *buckets, **login):
    for member in servers:
        until_level(member)
    s3 = servers.client(**login)
    for bucket in buckets:
        s3.create_bucket(Bucket=bucket)
        for name in "pub/a", "secret":
            s3.put_object(Bucket=bucket, Key=name, Body=name.encode())
    return s3


def ask(servers, target, method="GET", key=None, secret="word", **options):
    return outcome(servers.patient_request(method, target, key=key, secret=secret, **options))
