"""Requests for a meta leader that is in another region, and cannot answer."""

from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure, error_of, lead_catalog_from
from lib.cluster.rig import ask
from lib.server import until
from run import test


@test(only_ours=True)
def an_application_starts_in_a_region_without_a_meta_leader(context):
    with SuperCluster(context, {"east": 2, "west": 2}, jetstream=True) as regions:
        regions.until_healthy()
        with regions["east"][0].wire() as wire:
            created = configure(wire, "CREATE", "S", 2)["created"]
            configure(wire, "CREATE", "FAR", 2, placement={"cluster": "west"})
        for server in regions["west"]:
            server.kill()
        for server in regions["east"]:
            until(lambda server=server: "no majority" in server.health()[1].get("warning", ""), server.health)
            with server.wire() as wire:
                assert ask(wire, "INFO")["streams"] == 2
                assert ask(wire, "STREAM.NAMES", {"subject": "S"})["streams"] == ["S"]
                assert configure(wire, "CREATE", "S", 2)["created"] == created
                assert "did_create" not in configure(wire, "UPDATE", "S", 2)
                changed = {"name": "S", "num_replicas": 2, "max_msgs": 1}
                ask(wire, "STREAM.CREATE.S", changed, wanted=lambda answer: answer["error"]["err_code"] == 10058)
                for subject, body in (
                    ("STREAM.UPDATE.S", changed),
                    ("STREAM.NAMES", None),
                    ("STREAM.NAMES", {"subject": "unknown"}),
                    ("STREAM.CREATE.NEW", {"name": "NEW"}),
                    ("STREAM.CREATE.FAR", {"name": "FAR", "num_replicas": 2, "placement": {"cluster": "west"}}),
                ):
                    assert error_of(wire, subject, body) == 10008, subject
                assert ask(wire, "STREAM.INFO.S")["config"]["max_msgs"] == -1


@test(only_ours=True)
def a_meta_leader_that_lacks_the_account_is_named(context):
    regions = SuperCluster(context, {"east": 1, "west": 1}, jetstream=True)
    east, west = regions
    east.more = east.more.replace("  SYS {", "  B { jetstream: enabled, users: [{user: b, password: b}] }\n  SYS {")
    with regions, east.wire(**{"user": "b", "pass": "b"}) as wire:

        def is_named(subject, body):
            lead_catalog_from(west)
            error = (wire.api(subject, body, timeout=6) or {}).get("error", {})
            return 'server "west-1" has to answer, and lacks the account "B"' in error.get("description", "")

        for request in ("INFO", None), ("STREAM.INFO.S", None), ("STREAM.CREATE.S", {"name": "other"}):
            until(lambda request=request: is_named(*request), request[0])
        west.reload(more=east.more)
        configure(wire, "CREATE", "S", 1)
