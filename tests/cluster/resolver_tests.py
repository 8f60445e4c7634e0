"""Full resolvers keep all accounts while the servers are replaced."""

import pathlib
import shutil

from lib.cluster.rig import Cluster
from lib.identity import Key, enter
from lib.server import until
from run import test


@test(only_ours=True)
def a_replaced_server_has_all_jwts_when_it_is_healthy(context):
    operator, system, user = Key("O"), Key("A"), Key("U")
    tokens = {key.public: operator.account(key) for key in (system, *(Key("A") for _ in range(20)))}
    cluster = Cluster(context.binary, conf=f"operator: {operator.operator()}\nsystem_account: {system.public}\n")
    for member in cluster:
        member.routes = [other.route for other in cluster]
        member.more += f'resolver {{ type: full, dir: "{member.dir}/jwt", interval: "1h" }}\n'

    def stored(member):
        return {path.stem: path.read_text() for path in pathlib.Path(member.dir, "jwt").glob("*.jwt")}

    with cluster:
        cluster.until_whole()
        with enter(cluster["n1"].port, user, system.user(user)) as wire:
            for token in tokens.values():
                assert b"jwt updated" in wire.request("$SYS.REQ.CLAIMS.UPDATE", token).data
        until(lambda: stored(cluster["n1"]) == tokens, "the pushes")
        for member in reversed(list(cluster)):
            member.kill()
            shutil.rmtree(f"{member.dir}/jwt")
            member.start()
            until(lambda member=member: member.health()[0] == 200, member.health)
            assert stored(member) == tokens
