"""The objects of the Java and JavaScript clients, as S3 sees them."""

import json

from lib.cluster.key_application import run_application
from lib.paths import ROOT
from lib.s3.deployments import PASSWORD, USER
from lib.s3.manual import JAVA, SOURCES
from lib.s3.objects import read, until_chunks, until_level_11
from lib.s3.programs import Programs
from lib.s3.versions import ONE, PAST, history, keys, plain_bucket, put, put_rules, rule, set_versioning, versioned_bucket
from lib.server import until
from run import test

# Each has a + or a / in base64. The last has a third spelling, in Latin-1.
REPORT, ASKED, OLD, RENAMED, THREE_FORMS = "tmp/отчёт.pdf", "ab?", "ab>", "ab~", "é?"


def java(programs, *steps):
    return programs.run(*JAVA, SOURCES / "Objects.java", *steps)


@test(servers=(3,))
def the_Java_client_works_with_a_key(context):
    run_application(context, lambda run, role: run(*JAVA, "-ea", SOURCES / "App.java", role))


@test(servers=(3,))
def objects_of_the_Java_client_are_listed_read_replaced_deleted_expired_and_versioned(context):
    with context.start() as servers, Programs(servers) as programs:
        until_level_11(servers)
        s3, names = plain_bucket(servers), sorted([REPORT, ASKED, OLD, THREE_FORMS])
        java(programs, *(f"put {name} first" for name in names))
        subjects = servers.stream_info("one", subjects_filter="$O.one.M.>")["state"]["subjects"]
        assert all("+" in subject or "/" in subject for subject in subjects), subjects
        assert keys(s3) == names and all(read(s3, "one", name) == b"first" for name in names)
        with servers.wire() as wire:
            assert wire.request("$JS.API.HW.OBJECT.GET.one", json.dumps({"name": REPORT, "offset": 2})).data == b"rst"

        s3.delete_object(**ONE, Key=ASKED)
        put(s3, b"by S3", THREE_FORMS)
        put_rules(s3, [rule(where={"Prefix": "tmp/"}, Expiration=PAST)])
        until(lambda: keys(s3) == [OLD, THREE_FORMS], lambda: keys(s3))
        until_chunks(servers, "one", 1, 1)

        set_versioning(s3)
        java(programs, f"put {OLD} second", f"rename {OLD} {RENAMED}", f"put {THREE_FORMS} third", f"delete {THREE_FORMS}")
        assert history(s3, OLD) == [None, b"second", b"first"] and history(s3, RENAMED) == [b"second"]
        assert history(s3, THREE_FORMS) == [None, b"third", b"by S3"]
        marker = s3.list_object_versions(**ONE, Prefix=OLD)["DeleteMarkers"][0]
        s3.delete_object(**ONE, Key=OLD, VersionId=marker["VersionId"])
        assert java(programs, f"get {OLD}") == "second"


@test(servers=(1,))
def links_of_the_JavaScript_client_can_be_deleted_from_a_versioned_bucket(context):
    with context.start() as servers, Programs(servers) as programs:
        s3 = versioned_bucket(servers)
        put(s3, b"data")
        (programs.folder / "node_modules").symlink_to(ROOT / "examples/javascript/node_modules")
        script = f"""
            import {{ connect }} from "@nats-io/transport-node";
            import {{ Objm }} from "@nats-io/obj";
            const connection = await connect({{ servers: "{servers[0].client_url}", user: "{USER}", pass: "{PASSWORD}" }});
            const store = await new Objm(connection).open("one");
            for (const name of ["a", "b"]) await store.link(name, await store.info("k"));
            await store.delete("a");
            await connection.close();
        """
        programs.run("node", "--input-type=module", "--eval", script)
        assert java(programs, "get b", "delete b") == "data"
        with servers.wire() as wire:
            assert wire.api("STREAM.PURGE.OBJ_one", {"filter": "$O.one.C."})["purged"] == 0  # for a link of 0.3.0
        assert keys(s3) == ["k"] and history(s3, "a") == history(s3, "b") == [None, b"data"]
