"""What users may ask of their own account, whom a request to all servers reaches, and pages of monitoring."""
import json, urllib.error, urllib.request

from oracle import clean, scenario

CONF = """
accounts { $SYS { users [{user: sys, password: sys}] }, A { jetstream: enabled, users [{user: a, password: a}] }, B { users [{user: b, password: b}] } }
no_auth_user: a
server_name: here
server_tags: [x, y]
"""
NAMES = ("acc", "name", "account", "name_tag", "conns", "num_connections", "total", "limit", "subscriptions_list", "kind")


def shape(value, key=None):
    """Without what is another one on each server: only its type."""
    if isinstance(value, dict):
        return {k: shape(v, k) for k, v in value.items() if k != "feature_flags"}
    if isinstance(value, list):
        return [shape(v, key) for v in value]
    return value if key in NAMES else type(value).__name__


@scenario(conf=CONF)
def requests_of_users_about_their_account(trial):
    trial.wire({"user": "b", "pass": "b"}).flush()
    for subject in ("SERVER.PING.CONNZ", "ACCOUNT.PING.CONNZ", "ACCOUNT.PING.STATZ", "SERVER.PING.VARZ", "ACCOUNT.A.CONNZ"):
        for body in ("", '{"subscriptions":true}', '{"acc":"B"}', '{"auth":true}', "x"):
            reply = trial.main.request("$SYS.REQ." + subject, body)
            trial.note(subject, body, shape(json.loads(reply.data)) if reply.data else reply)


@scenario(conf=CONF)
def counts_of_connections_of_an_account(trial):
    trial.wire({"user": "b", "pass": "b"}).flush()
    wire = trial.wire({"user": "sys", "pass": "sys"})
    for account in ("B", "Z", "PING"):
        reply = wire.request(f"$SYS.REQ.ACCOUNT.{account}.CONNS", timeout=0.3)
        trial.note(account, reply and shape(json.loads(reply.data)))


@scenario(conf=CONF)
def an_account_without_connections_here_is_not_told_of(trial):
    """Answers come in order: the one to the last request shows which were left out."""
    wire = trial.wire({"user": "sys", "pass": "sys"})
    wire.sub("answer.*")
    asked = (("B.CONNS", ""), ("B.STATZ", ""), ("Z.STATZ", ""), ("B.STATZ", '{"include_unused":true}'))
    for at, (subject, body) in enumerate(asked):
        wire.pub(f"$SYS.REQ.ACCOUNT.{subject}", body, reply=f"answer.{at}")
    answer = wire.take(lambda op: hasattr(op, "subject"))
    trial.note(answer.subject, [row["acc"] for row in json.loads(answer.data).get("data", {}).get("account_statz", [])])


@scenario()
def connections_of_the_global_account(trial):
    trial.note(shape(json.loads(trial.main.request("$SYS.REQ.SERVER.PING.CONNZ", '{"auth":true}').data)))


@scenario(conf=CONF)
def requests_to_some_of_the_servers(trial):
    wire = trial.wire({"user": "sys", "pass": "sys"})
    for body in ({"server_name": "he"}, {"server_name": "he", "exact_match": True}, {"server_name": "here", "exact_match": True}, {"host": "127"}, {"host": "128"}, {"cluster": "c"},
                 {"tags": ["x"]}, {"tags": ["X"]}, {"tags": ["x", "z"]}, {"tags": []}, {"domain": "d"}, {"domain": ""}):
        reply = wire.request("$SYS.REQ.SERVER.PING.VARZ", json.dumps(body), timeout=0.3)
        trial.note(body, reply and list(json.loads(reply.data)))


@scenario(monitor=True)
def page_of_streams_that_copy(trial):
    trial.stream("O")
    trial.main.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "O"}}), trial.main.api("STREAM.CREATE.N", {"name": "N", "sources": [{"name": "O"}]})
    trial.until(lambda: all(one["active"] >= 0 for name, key in (("M", "mirror"), ("N", "sources")) for info in [trial.main.api(f"STREAM.INFO.{name}")[key]] for one in (info if isinstance(info, list) else [info])))
    for query in ("", "?raft=1", "?streams=1&config=1"):
        page = trial.server.get("/jsz" + query)
        trial.note({k: page.get(k) for k in ("streams", "streams_leader", "consumers", "consumers_leader")})
        for account in page.get("account_details", []):
            trial.note(clean(sorted(account["stream_detail"], key=lambda stream: stream["name"])))


@scenario(monitor=True, fresh=True)
def page_has_configs_and_direct_consumers_only_when_asked(trial):
    trial.stream("O")
    trial.main.api("CONSUMER.CREATE.O.C", {"stream_name": "O", "config": {"durable_name": "C"}})
    for name in ("M", "N"):
        trial.main.api(f"STREAM.CREATE.{name}", {"name": name, "mirror": {"name": "O"}})
    trial.until(lambda: all(trial.main.api(f"STREAM.INFO.{name}")["mirror"]["active"] >= 0 for name in ("M", "N")))
    for query in ("streams=1&direct-consumers=1", "consumers=1", "consumers=1&config=1", "consumers=1&direct-consumers=1", "consumers=1&direct-consumers=1&config=1"):
        (account,) = trial.server.get("/jsz?" + query)["account_details"]
        for stream in sorted(account["stream_detail"], key=lambda stream: stream["name"]):
            trial.note(query, stream["name"], [["config" in one for one in stream.get(key, [])] for key in ("consumer_detail", "direct_consumer_detail")])


SERVER_LIMITS = """unique_tag: "az:"
limits { max_ack_pending: 5000, duplicate_window: "1m", max_request_batch: 10, max_ha_assets: 7, default_max_consumers: 9
  batch { max_inflight_per_stream: 3, max_inflight_total: 4, max_msgs: 5, timeout: "6s" } }
"""


@scenario(monitor=True, jetstream=SERVER_LIMITS)
def pages_show_the_limits_of_jetstream(trial):
    for page in (trial.server.get("/jsz"), trial.server.get("/varz")["jetstream"]):
        trial.note(page["limits"], page["config"].get("unique_tag"))


SYSTEM = {"user": "sys", "pass": "sys"}


@scenario(conf=CONF)
def requests_about_one_account(trial):
    wire = trial.wire(SYSTEM)
    trial.stream("S")
    for subject in ("ACCOUNT.A.INFO", "ACCOUNT.X.INFO", "ACCOUNT.A.JSZ", "ACCOUNT.X.JSZ"):
        answer = json.loads(wire.request("$SYS.REQ." + subject, '{"streams":true}').data)
        for key in ("imports", "exports", "sublist_stats", "updated"):  # of services that are no imports here
            (answer["data"] or {}).pop(key, None)
        trial.note(subject, shape(answer.get("data")), answer.get("error"))


@scenario(conf=CONF)
def requests_that_fail_and_those_of_a_cluster(trial):
    trial.stream("S")
    wire = trial.wire(SYSTEM)
    for subject, body in (("CONNZ", '{"sort":"x"}'), ("CONNZ", "{"), ("ACCOUNTZ", '{"account":"X"}'), ("RAFTZ", ""), ("ROUTEZ", ""), ("GATEWAYZ", ""),
                          ("HEALTHZ", '{"account":"A","stream":"X","details":true}'), ("HEALTHZ", '{"account":"A","stream":"X"}')):
        answer = json.loads(wire.request("$SYS.REQ.SERVER.PING." + subject, body).data)
        trial.note(subject, body, {**answer, "server": None})


@scenario(conf=CONF, fresh=True)
def requests_to_reload(trial):
    wire = trial.wire(SYSTEM)
    wire.flush()
    path = f"{trial.server.dir}/server.conf"
    with open(path) as file:
        text = file.read()
    for change in ("", "max_payload: 2000", "server_name: other\nmax_payload: 2000", "max_payload: [", "max_payload: 4000"):
        with open(path, "w") as file:
            file.write(text + change)
        answer = json.loads(wire.request(f"$SYS.REQ.SERVER.{wire.info['server_id']}.RELOAD").data)
        trial.note(change, sorted(answer), answer.get("error", {}).get("code"))
        trial.note(json.loads(wire.request("$SYS.REQ.SERVER.PING.VARZ").data)["data"]["max_payload"])


@scenario(conf=CONF, monitor=True)
def pages_of_what_is_not_there(trial):
    trial.stream("S")
    for path in ("/healthz?account=A&stream=X&details=1", "/healthz?stream=X&details=1", "/accountz?acc=X", "/raftz", "/ipqueuesz", "/subsz?test=a.*", "/subsz?test=a", "/connz?sort=x", "/connz?subs=x", "/jsz?accounts=x", "/nothing"):
        try:
            with urllib.request.urlopen(trial.server.monitor + path, timeout=10) as response:
                status, body = response.status, response.read()
        except urllib.error.HTTPError as error:
            status, body = error.code, error.read()
        body = body.decode()
        trial.note(path, status, repr(body) if status != 200 else [key for key in json.loads(body) if key.startswith("subscriptions_list")])
