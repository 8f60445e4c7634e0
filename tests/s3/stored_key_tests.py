"""`holdwater key`, and what keys with buckets permit. tests/cluster has outages and restores."""

import base64
import contextlib
import json
import re
import ssl
import subprocess
import tempfile
import textwrap
from pathlib import Path

from lib.certs import Certs
from lib.cluster.rig import SYSTEM
from lib.cluster.stored_keys import assert_keys, assert_logins, credentials, key, presign, run_key, until_level, verdict
from lib.identity import Key, creds, unseal
from lib.s3.access import content, login, outcome, post, resolver
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER, error_of
from lib.s3.manual import text_of
from lib.s3.port import Raw, head, reload
from lib.s3.programs import Programs
from lib.server import until
from lib.wire import Wire
from run import test

DENIED, UNKNOWN = "AccessDenied", "InvalidAccessKeyId"
GRANTS = {"photos": "rw", "my.logs": "r", "drop_box": "w", "own": "rwo", "absent": "r"}


def client_of(servers, created, at=0):
    return servers.client(at, created["access_key"], created["secret_key"])


def check_grants(client, foreign_upload):
    assert [bucket["Name"] for bucket in client.list_buckets()["Buckets"]] == ["drop.box", "my.logs", "photos"]
    upload = {"Bucket": "photos", "Key": "big"}
    upload["UploadId"] = client.create_multipart_upload(**upload)["UploadId"]
    tags, foreign = {"Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}}, {"Key": "k", "UploadId": foreign_upload}
    reads = dict.fromkeys(("list_objects_v2", "list_object_versions", "list_multipart_uploads", "get_bucket_cors"), {})
    reads |= dict.fromkeys(("get_object", "get_object_tagging", "get_object_acl"), {"Key": "k"})
    writes = dict.fromkeys(("put_object", "delete_object", "create_multipart_upload"), {"Key": "k"}) | {
        "put_object_tagging": {"Key": "k"} | tags,
        "copy_object": {"Key": "k", "CopySource": "photos/k"},
        "upload_part": foreign | {"PartNumber": 1},
        "abort_multipart_upload": foreign,
        "complete_multipart_upload": foreign | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": "x"}]}},
    }
    settings = {"delete_bucket": {}, "delete_bucket_cors": {}, "put_bucket_tagging": tags}
    everything = reads | writes | settings | {"create_bucket": {}, "list_parts": foreign}
    for bucket, calls in {"photos": settings, "my.logs": writes | settings, "drop.box": reads, "photos2": everything}.items():
        for name, arguments in calls.items():
            assert error_of(getattr(client, name), Bucket=bucket, **arguments) == DENIED, (bucket, name)
    assert client.delete_objects(Bucket="my_logs", Delete={"Objects": [{"Key": "k"}]})["Errors"][0]["Code"] == DENIED
    assert error_of(client.get_object, Bucket="photos", Key="lnk") == DENIED
    for source in ("photos2/k", "drop.box/k", "photos/lnk", "Photos/k"):
        assert error_of(client.copy_object, Bucket="photos", Key="c", CopySource=source) == DENIED, source
        assert error_of(client.upload_part_copy, **upload, PartNumber=1, CopySource=source) == DENIED, source

    etag = client.upload_part_copy(**upload, PartNumber=1, CopySource="my_logs/k")["CopyPartResult"]["ETag"]
    client.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert content(client, "photos", "big") == content(client, "my.logs", "k") == b"my.logs"
    client.put_object(Bucket="drop.box", Key="new")
    assert [error_of(client.create_bucket, Bucket=name) for name in ("photos", "my.logs")] == ["BucketAlreadyOwnedByYou"] * 2
    assert error_of(client.create_bucket, Bucket="absent") == DENIED
    client.create_bucket(Bucket="own")
    client.put_bucket_tagging(Bucket="own", **tags)
    client.delete_bucket(Bucket="own")


@test()
def stored_and_configured_keys_reach_only_their_buckets(context):
    conf = ACCOUNTS.replace("users: [", 'users: [{user: ro, password: x, permissions: {publish: "$JS.API.STREAM.MSG.GET.*"}}, ', 1)
    keys = ", ".join(f"{{id: K{user}, secret: word, user: {user}, buckets: {json.dumps(GRANTS)} }}" for user in (USER, "ro"))
    with context.start(conf=conf, s3=f"keys: [{keys}]") as servers, servers.wire() as wire:
        owner = servers.client()
        for bucket in ("photos", "my.logs", "drop.box", "photos2"):
            owner.create_bucket(Bucket=bucket)
            owner.put_object(Bucket=bucket, Key="k", Body=bucket.encode())
        link = {"name": "lnk", "bucket": "photos", "nuid": "n", "options": {"link": {"bucket": "photos2", "name": "k"}}}
        assert b"error" not in wire.request("$O.photos.M.bG5r", json.dumps(link)).data
        upload = owner.create_multipart_upload(Bucket="photos2", Key="k")["UploadId"]
        created = key(servers[0], "create web" + "".join(f" --bucket {name}:{access}" for name, access in GRANTS.items()))
        assert (created["buckets"], created["account"], len(created["warnings"])) == (GRANTS, "A", 1)
        assert sorted(re.findall(r"--bucket (\w+)", created["warnings"][0])) == ["absent", "own"]
        check_grants(client_of(servers, created, 1), upload)
        check_grants(servers.client(2, f"K{USER}", "word"), upload)
        reader = servers.client(0, "Kro", "word")
        assert content(reader, "photos", "k") == b"photos" and len(reader.list_buckets()["Buckets"]) == 3
        assert error_of(reader.put_object, Bucket="photos", Key="k") == DENIED
        assert login(servers, created["access_key"], "wrong") == "SignatureDoesNotMatch"


def assert_is_cut_off(raw):
    with contextlib.suppress(ConnectionResetError):
        assert raw.file.read() == b""


def begin_put(member, created):
    return Raw(member, head("PUT", presign(created, "PUT", "/b12/slow"), "Expect: 100-continue", length=2))


@test()
def revocation_and_expiry_end_links_forms_and_open_connections(context):
    with context.start(s3='stall_timeout: "1h", idle_timeout: "1h"') as servers:
        until_level(servers[0])
        web, other = (key(servers[0], f"create {name} --bucket b12:rw --expires 30d") for name in ("web", "other"))
        client = client_of(servers, web, 1)
        client.create_bucket(Bucket="b12")
        form = client.generate_presigned_post("b12", "k")["fields"]
        get = head("GET", presign(web, "GET", "/b12/k"))
        assert outcome(post(servers, client.generate_presigned_post("b34", "k")["fields"], b"x", bucket="b34")) == DENIED
        with Raw(servers[1]) as idle, begin_put(servers[2], web) as slow, begin_put(servers[2], other) as spared:
            assert [outcome(post(servers, form, b"x")), outcome(idle.ask(get))] == [204, 200]
            assert slow.response().status == spared.response().status == 100
            assert key(servers[0], f"revoke {web['access_key']}")["name"] == "web"
            assert [outcome(post(servers, form, b"x")), outcome(idle.ask(get))] == [UNKNOWN] * 2
            assert_is_cut_off(slow)
            assert spared.ask(b"xy").status == 200
        brief = key(servers[0], "create web --bucket b12:rw --expires 2s")
        with begin_put(servers[1], brief) as slow:
            if slow.response().status == 100:  # else the key has expired already
                assert_is_cut_off(slow)
        until(lambda: all(verdict(member, brief) == UNKNOWN for member in servers), "the expiry")
        assert_keys(servers, [other], [web])
        table = run_key(servers[2], "list").stdout
        assert re.fullmatch(r"NAME.*\nother +HWK\w+ +A +\d{4}-\S+ +\d+ +--bucket b12:rw\nweb +HWK\w+ +A +expired +\d+ +--bucket b12:rw\n", table), table


@test(servers=(3,))
def only_administrators_manage_keys_and_nobody_else_sees_a_secret(context):
    with context.start(conf=ACCOUNTS + "trace_verbose: true, debug: true\n") as servers, servers[0].wire(**SYSTEM) as watcher:
        until_level(servers[0])
        watcher.sub(">")
        watcher.flush()
        created = key(servers[0], "create web --bucket b12:rw")
        with servers.wire(1) as wire:
            for verb in ("CREATE", "LIST", "CONNECTIONS", "UPDATE", "ROTATE", "REVOKE"):
                assert wire.api(f"HW.S3KEY.{verb}", {"access_key": created["access_key"]})["error"]["err_code"] == 19300
        assert "system account" in run_key(servers[1], "list", NATS_USER=USER, NATS_PASSWORD=PASSWORD).stderr
        assert_keys(servers, [created], [])
        seen = [str(key(servers[0], "list")), str([getattr(op, "data", op) for op in watcher.flush()]), servers[0].log_text()]
        assert all(created["access_key"] in text for text in seen)
        for member in servers:
            seen += [member.log_text(), *(str(member.get(page)) for page in ("/varz", "/jsz", "/raftz", "/connz?auth=1&state=any"))]
        assert not any(created["secret_key"] in text for text in seen)


@test(servers=(1,))
def an_update_of_a_key_can_demand_the_grants_that_it_saw(context):
    with context.start() as servers, servers[0].wire(**SYSTEM) as wire:
        assert "grants_digest" not in key(servers[0], "create web --kv a:rw --kv b:rw")
        [seen] = wire.api("HW.S3KEY.LIST")["keys"]
        update = {field: seen[field] for field in ("access_key", "grants_digest")}
        for _ in range(2):  # a repeated request succeeds again
            assert wire.api("HW.S3KEY.UPDATE", update | {"kv": ["a:rw"]})["kv"] == ["a:rw"]
        for stale in ({"kv": ["a:rw", "b:rw", "c:r"]}, {"never_expires": True}):
            assert "changed the key's grants" in wire.api("HW.S3KEY.UPDATE", update | stale)["error"]["description"]
        assert wire.api("HW.S3KEY.LIST")["keys"][0]["kv"] == ["a:rw"]


@test(servers=(1,))
def key_requests_are_checked_repeatable_and_paged(context):
    with context.start(conf=ACCOUNTS.replace("SYS {", "B { jetstream: enabled }\n SYS {")) as servers:
        server, pair = servers[0], Key("X")
        request = {"name": "web", "account": "B", "buckets": {"b12": "r"}, "xkey": pair.public}
        with server.wire(**SYSTEM) as wire:
            for wrong in ({"xkey": ""}, {"ttl": -1}, {"ttl": 2**63 - 1}, {"buckets": {}}, {"buckets": {"a:rw b": "r"}}, {"name": ""}):
                assert wire.api("HW.S3KEY.CREATE", request | wrong)["error"]["err_code"] == 19301, wrong
            assert all("error" in wire.api(f"HW.S3KEY.{verb}") for verb in ("CREATE", "REVOKE"))
            for _ in range(2):  # both are in flight at once
                wire.pub("$JS.API.HW.S3KEY.CREATE", json.dumps(request), wire.new_inbox())
            answers = [json.loads(wire.take().data) for _ in range(2)]
            assert len({unseal(base64.b64decode(each["sealed_secret"]), each["xkey"], pair) for each in answers}) == 1
            names = [f"k{n:02}" for n in range(70)]
            for name in names:
                wire.api("HW.S3KEY.CREATE", request | {"name": name, "buckets": {f"{n:0200}": "r" for n in range(20)}})
            assert wire.api("HW.S3KEY.LIST")["more"]
        for words, complaint in {
            "create web --bucket b:r --account A": '"web" exists',
            "create x --bucket b:r": "--account",
            "create x --bucket b:r --account SYS": 'no account "SYS" with JetStream',
            "create x/y --bucket b:r --account A": "the name of a key",
            "create x": "needs a bucket",
            f"create {USER} --kv b:r --account A": "the name of a user",
            "create x --kv a.b:r": "does not name one bucket",
            "create x --kv b:ra": "needs the access",
            "create x --stream KV_b:r": "use --kv",
            "create x --stream $MQTT_sess:r": "does not name one bucket",
            "create x --sub >": "covers inboxes",
            "create x --sub *.*.*": "covers inboxes",
            "create x --sub _INBOX.>": "covers inboxes",
            "create x --pub $JS.API.>": "subjects of the server",
            "create x --pub a..b": "not a subject",
            "update web": "needs a bucket",
            "rotate web": "--keep",
            "create x --bucket b": "needs the access",
            "create x --bucket *:rw": "not a bucket name",
            "create x --bucket a.b:r --bucket a_b:rw": "named twice",
            "create x --bucket b:r --expires 0d": "--expires",
            "revoke x": 'no stored key "x"',
            "revoke web --bucket b12:r": "usage:",
        }.items():
            done = run_key(server, words)
            assert done.returncode == 2 and complaint in done.stderr and not done.stdout, done
        assert [each["name"] for each in key(server, "list")["keys"]] == [*names, "web"]
        servers.client().create_bucket(Bucket="b12")
        of_b = key(server, "create b --bucket b12:r --account B")
        assert error_of(client_of(servers, of_b).list_objects_v2, Bucket="b12") == "NoSuchBucket"
        reload(server, "B { jetstream: enabled }", "")
        assert verdict(server, of_b) == DENIED
        for buckets in ("{}", "photos", "{ photos: all }", "{ photos: true }"):
            Path(server.dir, "bad.conf").write_text(f"s3 {{ keys: [{{ id: K, secret: s, buckets: {buckets} }}] }}")
            done = subprocess.run([context.binary, "-t", "-c", f"{server.dir}/bad.conf"], capture_output=True, text=True)
            assert done.returncode == 1 and "rw" in done.stderr, done


@test(servers=(1,))
def creating_a_key_tells_of_an_open_port(context):
    with context.start(conf="accounts { $SYS { users: [{user: sys, password: sys}] } }\n") as servers:
        done = run_key(servers[0], "create web --bucket b12:r")
        assert done.returncode == 0 and "The S3 port is open" in done.stderr, done
        assert b"--user and --pass" in servers.request("GET", "/", headers={"Host": "holdwater:9000"}, key=None).body
        reload(servers[0], "accounts", "authorization { users: [{user: a, password: b}] }\naccounts")
        assert key(servers[0], "list")["warnings"] == []
        until(lambda: login(servers, None) == DENIED, "the closed port")


@test(servers=(1,))
def stored_keys_work_with_an_operator(context):
    operator, system, account, admin = Key("O"), Key("A"), Key("A"), Key("U")
    limits = {"disk_storage": -1, "streams": -1, "consumer": -1}
    tokens = {system.public: operator.account(system), account.public: operator.account(account, limits=limits)}
    conf = f"operator: {operator.operator(system_account=system.public)}\n"
    with resolver(tokens) as url, context.start(conf=f'{conf}resolver: URL("{url}")\n') as servers:
        file = Path(servers[0].dir, "admin.creds")
        file.write_text(creds(system.user(admin), admin))
        assert "public key" in run_key(servers[0], "create web --bucket b12:rw", NATS_CREDS=file).stderr
        for name, public, wanted in (("web", account.public, 200), ("stranger", Key("A").public, DENIED)):
            created = key(servers[0], f"create {name} --bucket b12:rw --account {public}", NATS_CREDS=file)
            assert_logins(servers, *(([created], []) if wanted == 200 else ([], [created])))
            assert verdict(servers[0], created) == wanted


@test(servers=(1,))
def stored_keys_work_beside_client_tls_and_certificates(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        users = ACCOUNTS.replace("users: [", 'users: [{user: "CN=near"}, ', 1).replace("{user: sys", '{user: "CN=far"}, {user: sys')
        with context.start(conf=f"{users}tls {{ {certs.block()} }}\n", s3="replicas: 1") as servers:
            created = key(servers[0], f"create web --bucket b12:r --tlsca {certs['ca.pem']}")
            assert [verdict(servers[0], created), login(servers, USER, PASSWORD)] == [200, DENIED]
            servers[0].stop()
            servers[0].more = servers[0].more.replace(certs.block(), certs.block(more="verify_and_map: true"))
            servers[0].more = servers[0].more.replace("replicas: 1", f"tls {{ {certs.block(more='verify_and_map: true')} }}")
            servers[0].start()
            servers.until_ready()
            for name, path, wanted in (("near", "/b12/k", "NoSuchBucket"), ("near", "/b34/k", DENIED), ("far", "/b12/k", DENIED)):
                if not Path(certs[f"{name}.pem"]).exists():
                    certs.make(name, f"/CN={name}")
                tls = ssl.create_default_context(cafile=certs["ca.pem"])
                tls.load_cert_chain(certs[f"{name}.pem"], certs[f"{name}.key"])
                with Raw(servers[0], tls=tls) as raw:
                    assert outcome(raw.ask(head("GET", presign(created, "GET", path)))) == wanted, (name, path)
                with Wire(servers[0].client_port, credentials(created) | {"verbose": True}, tls=tls) as wire:
                    assert wire.next() == ("+OK" if name == "near" else "-ERR 'Authorization Violation'")


@test(servers=(1,))
def the_production_part_of_the_S3_guide_runs_as_printed(context):
    part = text_of("guide/files.md", "In production") + text_of("reference/s3.md", "Opening the port")
    commands, conf = (textwrap.dedent(block) for block in re.findall(r"(?:^    .*\n)+", part, re.M))
    with tempfile.TemporaryDirectory() as folder:
        certs, servers = Certs(folder).make("server"), context.prepare()
        server = servers[0]
        conf = conf.replace("0.0.0.0:9000", f"127.0.0.1:{server.s3_port}").replace('"server.', f'"{folder}/server.')
        server.more = "ADMIN_PASSWORD: sys\n" + conf
        server.s3_url = server.s3_url.replace("http", "https")
        with servers.cluster, Programs(servers) as programs:
            servers.until_ready()
            (programs.folder / "bin/holdwater").symlink_to(context.binary)
            _, create, *rest = commands.splitlines()  # without init there is no env.sh
            rest += ["holdwater key list", "holdwater key revoke gallery"]
            script = f"""{create}
                export $(cat gallery.env)
                echo purr > cat.txt
                rclone config create hw s3 provider=Other endpoint={server.s3_url} \
                    access_key_id=$AWS_ACCESS_KEY_ID secret_access_key=$AWS_SECRET_ACCESS_KEY
                for to in photos/ photos/again/; do rclone --ca-cert $CA --retries=1 copy cat.txt hw:$to; done
                export AWS_CA_BUNDLE=$CA
                aws s3 cp s3://photos/again/cat.txt -
                curl --silent --cacert $CA {server.s3_url}/photos/cat.txt
            """ + "\n".join(rest)
            output = programs.run("bash", "-euc", script, NATS_URL=f"nats://admin:sys@{server.client_url}", CA=certs["ca.pem"])
            assert re.search(r"purr.*AccessDenied.*photos:rw.*Revoked key gallery", output, re.S), output
            assert output.count("Warning") == output.count("Warning: These do not exist yet") == 1, output


@test(servers=(1,))
def an_update_or_rotation_ends_only_the_requests_that_lose_by_it(context):
    with context.start(s3='stall_timeout: "1h", idle_timeout: "1h"') as servers:
        server, web = servers[0], key(servers[0], "create web --bucket b12:rw")
        servers.client().create_bucket(Bucket="b12")
        with begin_put(server, web) as spared, begin_put(server, web) as slow:
            assert slow.response().status == spared.response().status == 100
            key(server, "update web --bucket b12:rw --kv more:r")
            key(server, "rotate web --keep 1h")
            assert spared.ask(b"xy").status == 200 and content(client_of(servers, web), "b12", "slow") == b"xy"
            web = key(server, "rotate web --keep 0")
            assert_is_cut_off(slow)
        with begin_put(server, web) as slow:
            assert slow.response().status == 100
            key(server, "update web --kv b12:rwo")
            assert_is_cut_off(slow)
        assert client_of(servers, web).list_buckets()["Buckets"] == []
        assert 'lacks --bucket b12:r"' not in server.log_text(), "a listing hides a bucket, and refuses nothing"
        assert error_of(client_of(servers, web).get_object, Bucket="b12", Key="slow") == DENIED
        server.until_logged("key web lacks --bucket b12:r")


@test(servers=(1,))
def a_key_does_not_get_the_policies_of_a_later_user_with_its_name(context):
    with context.start() as servers:
        owner, client = servers.client(), client_of(servers, key(servers[0], "create reports --bucket other:r"))
        owner.create_bucket(Bucket="b12")
        owner.put_object(Bucket="b12", Key="k", Body=b"x")
        statement = {"Effect": "Allow", "Principal": {"AWS": "reports"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::b12/*"}
        owner.put_bucket_policy(Bucket="b12", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        assert content(client, "b12", "k") == b"x"
        reload(servers[0], f"{{user: {USER},", f"{{user: reports, password: word}}, {{user: {USER},")
        until(lambda: login(servers, "reports", "word") == 200, "the new user")
        assert error_of(client.get_object, Bucket="b12", Key="k") == DENIED
