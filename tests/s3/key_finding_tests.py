"""Findings about applications that have an old or a wrong secret, on the client port and the S3 port."""

from lib.cluster.commands import listed, until_found
from lib.cluster.stored_keys import key, log_in, verdict
from lib.s3.access import login
from lib.server import until
from run import test


def over_s3(servers, created):
    return login(servers, created["access_key"], created["secret_key"])


@test(servers=(1,))
def an_old_secret_in_use_is_a_warning_until_it_ends(context):
    with context.start() as servers:
        server = servers[0]
        shop, web = key(server, "create shop --kv b:rw"), key(server, "create web --bucket b12:rw")
        key(server, "create idle --kv b:rw")
        with log_in(server, shop):
            for name in "shop", "web", "idle":
                key(server, f"rotate {name} --keep 1h")
            until_found(context, server, "old_secret_in_use", "key shop is in use with an old secret, which ends at")
        until(lambda: "old_secret_in_use" not in listed(server))
        until(lambda: over_s3(servers, web) == 200 and listed(server)["old_secret_in_use"] == 1)
        key(server, "rotate web --keep 0")
        until(lambda: "old_secret_in_use" not in listed(server))


@test(servers=(1,))
def repeated_refusals_of_a_key_are_a_warning(context):
    with context.start() as servers:
        server = servers[0]
        shop, web = key(server, "create shop --kv b:rw"), key(server, "create web --bucket b12:rw")
        for name in "shop", "web":
            key(server, f"rotate {name} --keep 0")
        for _ in range(10):  # Anybody can alter a link.
            assert verdict(server, web) == "SignatureDoesNotMatch"
        assert log_in(server, shop) == "refused"
        assert "key_refused" not in listed(server)
        until(lambda: log_in(server, shop) == "refused" and listed(server)["key_refused"] == 1)
        until_found(context, server, "key_refused", "key shop is refused again and again")
        # Both keys are tried, as a finding ends two minutes after the last refusal.
        refusals = "refused", "SignatureDoesNotMatch"
        until(lambda: (log_in(server, shop), over_s3(servers, web)) == refusals and listed(server)["key_refused"] == 2)
        for name in "shop", "web":
            key(server, f"revoke {name}")
        until(lambda: "key_refused" not in listed(server))
