"""What a member of a cluster reads when it starts."""

import base64
import re

from replicas import configure, lead_from
from rig import ask, healthy_cluster, store
from run import test

PADDING = "x" * 100_000


@test(only_ours=True)
def a_start_reads_a_bounded_tail_of_a_log_that_has_only_grown(context):
    with healthy_cluster(context.binary, room="max_file: 2GB, segment_bytes: 1MB, checkpoint_bytes: 1MB") as cluster:
        wire, member = cluster["n1"].wire(), cluster["n2"]
        configure(wire, "CREATE", "S", 3)
        for n in range(160):
            store(wire, "S", f"{n}{PADDING}", {"Nats-Msg-Id": str(n)})
        lead_from(wire, "S", "n2")
        member.until_at_rest()
        member.kill()
        member.start()
        cluster.until_healthy()
        records = int(re.findall(r"store recovered .* records=(\d+)", member.log_text())[-1])
        assert records < 160, f"it read {records} records"
        lead_from(wire, "S", "n2")
        for n in (0, 80, 159):
            assert base64.b64decode(ask(wire, "STREAM.MSG.GET.S", {"seq": n + 1})["message"]["data"]).decode() == f"{n}{PADDING}"
