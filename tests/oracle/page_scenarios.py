"""Pages of monitoring as probes, exporters and people ask for them."""

import http.client

from oracle import scenario


def ask(trial, target):
    """Status and location; no redirect is followed."""
    link = http.client.HTTPConnection(trial.server.monitor.removeprefix("http://"))
    link.request("GET", target)
    answer = link.getresponse()
    link.close()
    return answer.status, answer.getheader("Location")


@scenario(jetstream=False, monitor=True)
def probes_of_a_server_without_jetstream(trial):
    for query in ("js-enabled-only=true", "js-enabled=true", "js-server-only=true"):
        trial.note(query, trial.server.get("/healthz?" + query))


@scenario(jetstream=False, monitor=True)
def odd_paths_of_pages(trial):
    for target in ("//varz", "//connz?subs=1", "///jsz", "/x/../varz", "/varz/", "http://host/varz", "http://host//varz"):
        trial.note(target, ask(trial, target))


@scenario(jetstream=False, monitor=True, fresh=True)
def connections_by_their_age_and_their_number(trial):
    cids = []
    for name in ("old", "young"):
        wire = trial.wire({"name": name})
        wire.flush()
        cids.append(wire.info["client_id"])
    for query in ("sort=uptime", "sort=start", "cid={}", "cid={}&state=closed", "cid={}&user=x", "cid={}&acc=$G"):
        page = trial.server.get("/connz?" + query.format(cids[0]))
        trial.note(query, [connection["name"] for connection in page["connections"]])


@scenario(conf="no_system_account: true\nmappings { a: b }\n", jetstream=False, monitor=True, fresh=True)
def pages_of_a_server_without_a_system_account(trial):
    trial.note(trial.server.get("/subsz")["num_subscriptions"], trial.server.get("/varz")["subscriptions"])
    trial.note(trial.server.get("/accountz?acc=$G")["account_detail"]["mappings"])
