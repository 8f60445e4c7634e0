"""The S3 guide and the steps of the move from S3 run as printed."""

import re

from lib.s3.deployments import MIB, PASSWORD, USER, Context
from lib.s3.manual import run_script, script_of, text_of
from lib.s3.programs import Programs
from run import test


def section(title):
    return script_of(text_of("operations/from-redis-and-s3.md", title))


@test(brief=1)
def the_S3_guide_runs_as_printed(context):
    text = text_of("guide/files.md", "With S3 tools")
    with context.start(conf="") as servers, Programs(servers) as programs:
        blocks = [block.replace("http://127.0.0.1:9000", servers[0].s3_url) for block in script_of(text)]
        rest = output = run_script(context, programs, blocks, NATS_URL=servers[1].url)
        for promised in re.findall(r"# prints: (.*)", text):
            _, found, rest = rest.partition(promised)
            assert found, f"{promised!r} is not in:\n{output}"


@test(servers=(3,))
def the_move_from_S3_and_back_runs_as_printed(context):
    configure, copy, follow, *rest = section("From S3")
    meanwhile = "echo later | rclone rcat old:photos/later.txt\nrclone deletefile old:photos/gone\n"
    with Context(context.binary, 1).start() as old, context.start() as servers, Programs(servers) as programs:
        source, target = old.client(), servers.client(2)
        source.create_bucket(Bucket="photos")
        source.put_object(Bucket="photos", Key="2026/é 1.jpg", Body=bytes(MIB), ContentType="image/jpeg", Metadata={"by": "ada"})
        source.put_object(Bucket="photos", Key="gone", Body=b"x")
        remote = f"rclone config create old s3 provider=Other endpoint={old[0].s3_url} access_key_id={USER} secret_access_key={PASSWORD}\n"
        steps = [remote, configure, copy, meanwhile, follow, *rest]
        output = run_script(context, programs, steps, S3_URL=servers[1].s3_url, S3_KEY=USER, S3_SECRET=PASSWORD)
        assert "later.txt" in output, output
        for client in (source, target):
            keys = [entry["Key"] for entry in client.list_objects_v2(Bucket="photos")["Contents"]]
            assert keys == ["2026/é 1.jpg", "later.txt", "note.txt"], keys
        head = target.head_object(Bucket="photos", Key="2026/é 1.jpg")
        assert head["ContentType"] == "image/jpeg" and head["Metadata"]["by"] == "ada", head
