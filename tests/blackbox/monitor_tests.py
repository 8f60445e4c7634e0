"""HTTP monitoring: the fields that tools read."""
import json, os, re, socket, urllib.error, urllib.request
from run import test
from lib.server import HANG_S, Server
from lib.wire import Wire


@test(workers=(1, 4))
def pages(context, conf):
    with Server(context.binary, conf=conf, monitor=True) as server:
        with Wire(server.port) as wire, Wire(server.port) as second:
            wire.sub("a.b"), wire.sub("jobs", "q"), wire.flush(), second.flush()
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]}), wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
            wire.request("s.x", "hello")
            assert server.get("/healthz") == {"status": "ok"}
            varz = server.get("/varz")
            for key in ("server_id", "server_name", "version", "proto", "go", "host", "port", "max_connections", "ping_interval", "max_payload", "max_pending", "jetstream", "start", "now", "uptime", "mem", "cores", "cpu",
                        "connections", "total_connections", "in_msgs", "out_msgs", "in_bytes", "out_bytes", "slow_consumers", "subscriptions", "http_req_stats", "config_load_time", "config_digest", "system_account", "slow_consumer_stats"):
                assert key in varz, key
            assert varz["version"] == "2.15.1" and varz["connections"] == 2 and varz["jetstream"]["stats"]["api"]["level"] == 5
            connz = server.get("/connz?subs=detail&sort=subs&auth=1")
            assert connz["num_connections"] == 2 and connz["connections"][0]["subscriptions"] == 3, connz
            assert {s["subject"] for s in connz["connections"][0]["subscriptions_list_detail"]} >= {"a.b", "jobs"}
            cid = connz["connections"][1]["cid"]
            assert server.get(f"/connz?cid={cid}")["num_connections"] == 1
            assert server.get("/connz?limit=1&offset=1")["num_connections"] == 1
            subsz = server.get("/subsz?subs=1&test=a.b")
            assert subsz["total"] == 1 and subsz["subscriptions_list"][0]["subject"] == "a.b", subsz
            jsz = server.get("/jsz?streams=1&consumers=1&config=1")
            assert jsz["streams"] == 1 and jsz["consumers"] == 1 and jsz["messages"] == 1
            stream = jsz["account_details"][0]["stream_detail"][0]
            assert stream["name"] == "S" and stream["state"]["messages"] == 1 and stream["consumer_detail"][0]["name"] == "C"
            assert server.get("/healthz?account=$G&stream=S&consumer=C") == {"status": "ok"}
            for path, code in (("/connz?limit=x", 400), ("/connz?sort=foo", 400), ("/nope", 404), ("/healthz?account=$G&stream=X", 404), ("/healthz?stream=X", 400)):
                try:
                    urllib.request.urlopen(server.monitor + path, timeout=HANG_S)
                    raise AssertionError(path)
                except urllib.error.HTTPError as error:
                    assert error.code == code, (path, error.code)
        end = 100
        while server.get("/connz?state=closed")["total"] < 2 and end:
            end -= 1
        closed = server.get("/connz?state=closed")
        assert {c["reason"] for c in closed["connections"]} == {"Client Closed"}


def metrics(server, query=""):
    """{(name, labels): value}; as strict as who reads it: each family once, its samples right behind it, names as `promtool check metrics` wants them."""
    with urllib.request.urlopen(f"{server.monitor}/metrics{query}", timeout=HANG_S) as response:
        assert response.headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8", response.headers
        text = response.read().decode()
    assert text.endswith("\n") and "\n\n" not in text
    found, families, family = {}, set(), None
    for line in text.splitlines():
        if line.startswith("#"):
            word, name = line.split(" ")[1:3]
            assert word in ("HELP", "TYPE") and (name == family) == (word == "TYPE"), line
            assert len(line.split(" ", 3)) == 4, line
            kind = line.split(" ")[3] if word == "TYPE" else None
            assert not kind or (kind == "counter") == name.endswith("_total") and (kind == "untyped" or not name.endswith("_count")), line
            if word == "HELP":
                assert name not in families, name
                families.add(name)
                family = name
            continue
        match = re.fullmatch(r'([a-z_]+)(?:\{((?:[a-z_]+="(?:[^"\\]|\\.)*",?)*)\})? ([0-9.e+-]+|\+Inf)', line)
        assert match and match[1] in (family, family + "_bucket", family + "_sum", family + "_count"), (family, line)
        labels = tuple(sorted(re.findall(r'([a-z_]+)="((?:[^"\\]|\\.)*)"', match[2] or "")))
        assert (match[1], labels) not in found, line
        found[match[1], labels] = float(match[3])
    return found


@test(workers=(1, 2))
def metrics_that_prometheus_reads(context, conf):
    with Server(context.binary, conf=conf, monitor=True) as server, Wire(server.port) as wire:
        for name in "ST":
            wire.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "max_msgs": 100})
        wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit", "description": 'a "b" \\'}})
        for i in range(5):
            wire.request(f"S.{i}", "hello")
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", b"1", wire.new_inbox())
        wire.take(lambda op: getattr(op, "subject", "") == "S.0")
        found = metrics(server, "?consumers=1")

        def of(name, **labels):
            values = [v for (n, have), v in found.items() if n == name and set(labels.items()) <= set(have)]
            assert len(values) == 1, (name, labels, values)
            return values[0]
        assert of("jetstream_stream_total_messages", stream_name="S", account="$G", is_stream_leader="true") == 5
        assert of("jetstream_stream_total_messages", stream_name="T") == 0 and of("jetstream_stream_limit_messages", stream_name="T") == 100
        assert of("jetstream_stream_subject_count", stream_name="S") == 5 and of("jetstream_stream_consumer_count", stream_name="S") == 1
        assert of("jetstream_consumer_num_pending", stream_name="S", consumer_name="C", consumer_desc='a \\"b\\" \\\\') == 4
        assert of("jetstream_consumer_num_ack_pending", consumer_name="C") == 1 and of("jetstream_consumer_delivered_stream_seq", consumer_name="C") == 1
        assert of("jetstream_server_total_streams") == 2 and of("jetstream_server_total_messages") == 5
        assert of("gnatsd_varz_connections") == 1 and of("gnatsd_varz_in_msgs") > 5 and of("gnatsd_healthz_status") == 0
        assert of("holdwater_log_commits_total") >= 5 and of("holdwater_log_segments") == 1 and of("holdwater_log_live_bytes") > 0
        assert of("holdwater_log_sync_seconds_count") == of("holdwater_log_sync_seconds_bucket", le="+Inf") >= 5
        assert of("holdwater_store_disk_bytes") >= of("holdwater_log_bytes") > 0 and of("holdwater_log_failed") == 0
        assert 0 < of("holdwater_worker_longest_turn_seconds", worker="0") < 10
        assert 0 < of("holdwater_worker_longest_turn_seconds", worker="main") < 10
        assert of("gnatsd_varz_jetstream_config_max_memory") > 0 and of("gnatsd_varz_jetstream_config_max_storage") > 0
        assert of("jetstream_account_storage_used", account="$G") > 0 and of("jetstream_account_max_storage", account="$G") == -1
        assert of("gnatsd_accstatz_current_connections", account="$G") == 1 and of("nats_jetstream_server_store_failed_writes") == 0
        names = {name for name, _ in metrics(server)}
        assert {"jetstream_stream_last_seq", "jetstream_consumer_num_pending"} <= names
        assert "jetstream_stream_last_seq" not in {name for name, _ in metrics(server, "?streams=0")}
        assert "jetstream_consumer_num_pending" not in {name for name, _ in metrics(server, "?consumers=0")}
        renamed = {name for name, _ in metrics(server, "?prefix=nats")}
        assert {"nats_varz_connections", "nats_stream_last_seq", "nats_server_total_streams", "holdwater_log_bytes"} <= renamed
        assert not any(name.startswith(("gnatsd_", "jetstream_")) for name in renamed)
    with Server(context.binary, conf=conf, monitor=True, jetstream=False) as server:
        found = {name: value for (name, _), value in metrics(server).items()}
        assert found["jetstream_server_jetstream_disabled"] == 1 and not any(name.startswith("holdwater") and "_worker_" not in name for name in set(found) - {"holdwater_build_info", "holdwater_dropped_responses_total"})


@test()
def no_name_or_description_breaks_the_metrics(context):
    with Server(context.binary, monitor=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S"})
        wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "description": "a\0b"}})
        body = b'{"stream_name":"S","config":{"inactive_threshold":3600000000000}}'
        for name in (b"\xe4", b"\xf6"):  # Latin-1
            wire.send(b"PUB $JS.API.CONSUMER.CREATE.S.%s %s %d\r\n%s\r\n" % (name, wire.new_inbox().encode(), len(body), body))
            assert b'"error"' not in wire.take(lambda op: hasattr(op, "data")).data
        found = [dict(labels) for name, labels in metrics(server) if name == "jetstream_consumer_num_pending"]
        assert {one["consumer_name"]: one.get("consumer_desc") for one in found} == {"C": r"a\\x00b", r"\\xe4": None, r"\\xf6": None}, found


@test(workers=(1, 3))
def pages_of_one_account_are_about_it(context, conf):
    conf += "accounts { A { jetstream: enabled, users: [{user: a, password: a}] }, B { jetstream: enabled, users: [{user: b, password: b}] } }\n"
    with Server(context.binary, conf=conf, monitor=True) as server:
        with Wire(server.port, {"user": "a", "pass": "a"}) as a, Wire(server.port, {"user": "b", "pass": "b"}) as b:
            before = server.get("/subsz?acc=A")["num_subscriptions"]
            a.sub("x"), a.sub("y"), b.sub("x"), a.flush(), b.flush()
            for query in ("", "&subs=1&test=x"):
                assert server.get("/subsz?acc=A" + query)["num_subscriptions"] == before + 2
            assert server.get("/subsz?acc=NONE")["num_subscriptions"] == 0
        for query, names in (("acc=B&accounts=0", "B"), ("accounts=1&limit=0", "AB"), ("accounts=1&limit=-1", "AB"), ("accounts=1&limit=1&offset=1", "B")):
            assert [one["name"] for one in server.get("/jsz?" + query).get("account_details", [])] == list(names), query


@test(workers=(1, 3))
def streams_have_a_page(context, conf):
    conf += "accounts { A { jetstream: enabled, users: [{user: a, password: a}] }, B { jetstream: enabled, users: [{user: b, password: b}] } }\n"
    with Server(context.binary, conf=conf, monitor=True) as server:
        with Wire(server.port, {"user": "a", "pass": "a"}) as a, Wire(server.port, {"user": "b", "pass": "b"}) as b:
            for i in range(3):
                a.api(f"STREAM.CREATE.S{i}", {"name": f"S{i}", "subjects": [f"s.{i}"], "max_msgs": 10 + i})
            b.api("STREAM.CREATE.O", {"name": "O", "subjects": ["o"]})
            b.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "O"}})
            a.request("s.1", "x")
        page = server.get("/streamz")
        assert [(s["account"], s["name"]) for s in page["streams"]] == [("A", "S0"), ("A", "S1"), ("A", "S2"), ("B", "M"), ("B", "O")], page
        assert page["total"] == 5 and page["failed_writes"] == 0 and page["streams"][1]["state"]["messages"] == 1
        assert page["streams"][2]["limits"]["max_msgs"] == 12 and page["streams"][3]["mirror"]["name"] == "O"
        assert [s["name"] for s in server.get("/streamz?acc=A&offset=1&limit=1")["streams"]] == ["S1"]
        assert [s["name"] for s in server.get("/streamz?stream=M")["streams"]] == ["M"]


@test(workers=(1, 3))
def metrics_of_many_streams_come_in_parts(context, conf):
    with Server(context.binary, conf=conf, monitor=True) as server, Wire(server.port) as wire:
        for i in range(12):
            assert "error" not in wire.api(f"STREAM.CREATE.S{i}", {"name": f"S{i}"})
            for k in range(i % 4):
                assert "error" not in wire.api(f"CONSUMER.CREATE.S{i}.C{k}", {"stream_name": f"S{i}", "config": {"durable_name": f"C{k}"}})

        def of(query):
            found = metrics(server, query)
            streams = {dict(labels)["stream_name"] for name, labels in found if name == "jetstream_stream_last_seq"}
            consumers = {(dict(labels)["stream_name"], dict(labels)["consumer_name"]) for name, labels in found if name == "jetstream_consumer_num_pending"}
            left = {name: value for (name, _), value in found.items() if name.endswith("_left_out")}
            assert left == {"holdwater_metrics_streams_left_out": 12 - len(streams), "holdwater_metrics_consumers_left_out": 18 - len(consumers)}, left
            return streams, consumers
        whole = of("")
        assert len(whole[0]) == 12 and len(whole[1]) == 18
        parts = [of(f"?limit=5&offset={offset}") for offset in (0, 5, 10, 15)]
        assert [len(streams) for streams, _ in parts] == [5, 5, 2, 0] and [len(consumers) for _, consumers in parts] == [5, 5, 5, 3]
        assert set().union(*(part[0] for part in parts)) == whole[0] and set().union(*(part[1] for part in parts)) == whole[1]
        assert of("?limit=5") == parts[0]


@test(workers=(1, 2))
def metrics_tell_how_far_copies_are(context, conf):
    with Server(context.binary, conf=conf, monitor=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.O", {"name": "O", "subjects": ["o"]})
        wire.api("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "O"}})
        wire.api("STREAM.CREATE.X", {"name": "X", "sources": [{"name": "O"}, {"name": "P", "external": {"api": "$JS.hub.API", "deliver": "x>y"}}]})
        twice = [{"name": "Q", "filter_subject": subject} for subject in "ab"]  # Prometheus refuses equal series
        assert "error" not in wire.api("STREAM.CREATE.Y", {"name": "Y", "sources": twice})
        found = {(name, dict(labels).get("source_name") or dict(labels).get("mirror_name")): dict(labels) for name, labels in metrics(server)}
        assert found["jetstream_stream_mirror_lag", "O"]["stream_name"] == "M"
        assert found["jetstream_stream_source_lag", "O"]["stream_name"] == "X"
        assert found["jetstream_stream_source_lag", "Q"]["stream_name"] == "Y"
        assert found["jetstream_stream_source_lag", "P"]["source_api"] == "$JS.hub.API" and found["jetstream_stream_source_lag", "P"]["source_deliver"] == "x>y"


@test()
def pipelined_and_malformed_http(context):
    with Server(context.binary, monitor=True, jetstream=False) as server:
        port = int(server.monitor.rsplit(":", 1)[1])
        with socket.create_connection(("127.0.0.1", port), HANG_S) as s:
            s.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\nGET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
            data = b""
            while chunk := s.recv(65536):
                data += chunk
        assert data.count(b'{"status":"ok"}') == 2, data
        for bad in (b"garbage\r\n\r\n", b"POST /varz HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", b"GET /" + b"a" * 20000 + b" HTTP/1.1\r\n\r\n"):
            with socket.create_connection(("127.0.0.1", port), HANG_S) as s:
                s.sendall(bad)
                assert s.recv(65536).startswith(b"HTTP/1.1 4"), bad[:20]
        assert server.get("/healthz") == {"status": "ok"}


@test(workers=(1, 4))
def the_system_account_asks_services(context, conf):
    conf += "server_name: one\naccounts { SYS { users: [ { user: sys, password: pw } ] }, APP { jetstream: enabled, users: [ { user: app, password: pw } ] } }\nsystem_account: SYS\n"
    with Server(context.binary, conf=conf, monitor=True) as server:
        with Wire(server.port, {"user": "app", "pass": "pw"}) as app, Wire(server.port, {"user": "sys", "pass": "pw"}) as wire:
            app.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})

            def ask(subject, body=""):
                return json.loads(wire.request("$SYS.REQ." + subject, body).data)

            ping = ask("SERVER.PING")
            assert ping["server"]["name"] == "one" and ping["server"]["jetstream"] and ping["statsz"]["connections"] == 2, ping
            assert ping["statsz"]["active_accounts"] == 2
            name = ping["server"]["id"]
            assert ask("SERVER.PING.IDZ")["id"] == name
            assert ask(f"SERVER.{name}.VARZ")["data"]["server_id"] == name
            assert ask("SERVER.PING.HEALTHZ")["data"] == {"status": "ok", "status_code": 200}
            assert ask("SERVER.PING.HEALTHZ", '{"account":"APP","stream":"X"}')["data"]["status_code"] == 404
            assert [c["account"] for c in ask("SERVER.PING.CONNZ", '{"auth":true,"acc":"APP"}')["data"]["connections"]] == ["APP"]
            assert ask("SERVER.PING.SUBSZ", '{"subscriptions":true,"test":"$SYS.REQ.SERVER.PING"}')["data"]["total"] == 1
            assert ask("SERVER.PING.JSZ", '{"streams":true,"account":"APP"}')["data"]["account_details"][0]["stream_detail"][0]["name"] == "S"
            assert ask("ACCOUNT.APP.INFO")["data"]["jetstream_enabled"]
            assert "$SYS.REQ.ACCOUNT.APP.CONNZ" in {i["subject"] for i in ask("ACCOUNT.APP.INFO")["data"]["imports"]}
            assert "no profiles" in ask(f"SERVER.{name}.PROFILEZ")["data"]["error"]
            assert ask("ACCOUNT.APP.STATZ")["data"]["account_statz"][0]["conns"] == 1
            for body, code in (("{", 400), ('{"limit":"x"}', 400), ('{"sort":"x"}', 500)):
                assert ask("SERVER.PING.CONNZ", body)["error"]["code"] == code
            for key, path in (("num_routes", "/routez"), ("inbound_gateways", "/gatewayz"), ("leafs", "/leafz"), ("account_statz", "/accstatz?unused=1"), ("memstats", "/debug/vars")):
                assert key in server.get(path)


@test(workers=(1, 2))
def connections_are_found_and_sorted(context, conf):
    with Server(context.binary, conf=conf, monitor=True) as server:
        with Wire(server.port, {"name": "old"}) as old, Wire(server.port, {"name": "young"}) as young:
            old.flush(), young.flush()
            assert [c["name"] for c in server.get("/connz?sort=uptime")["connections"]] == ["young", "old"]
            assert [c["name"] for c in server.get("/connz?sort=start")["connections"]] == ["old", "young"]
            assert len({server.get("/connz")["connections"][0]["start"] for _ in range(5)}) == 1
            cid = server.get("/connz")["connections"][0]["cid"]
            page = server.get(f"/connz?cid={cid}&acc=$G&limit=7")
            assert [c["name"] for c in page["connections"]] == ["old"] and page["limit"] == 1, page
            for other in ("user=nobody", "acc=NONE", "acc=$SYS", "mqtt_client=x"):
                assert server.get(f"/connz?cid={cid}&{other}")["connections"] == [], other
        for path in ("/connz?subs=x", "/connz?cid=x", "/jsz?accounts=x", "/leafz?subs=detail", "/routez?subs=x", "/gatewayz?accs=x", "/gatewayz?subs=x", "/ipqueuesz?all=x", "/accstatz?unused=x", "/subsz?subs=x"):
            try:
                server.get(path)
                raise AssertionError(path)
            except urllib.error.HTTPError as error:
                assert error.code == 400 and b"invalid syntax" in error.read(), path


@test()
def mappings_are_in_the_page_of_their_account(context):
    with Server(context.binary, monitor=True, conf='mappings { a: b, "c.*": [ {destination: "d.$1", weight: 40%}, {destination: "e.$1", weight: 20} ] }\n') as server:
        assert server.get("/accountz?acc=$G")["account_detail"]["mappings"] == {
            "a": [{"subject": "b", "weight": 100}], "c.*": [{"subject": "d.$1", "weight": 40}, {"subject": "e.$1", "weight": 20}]}
        assert "mappings" not in server.get("/accountz?acc=$SYS")["account_detail"]


@test()
def varz_says_how_writes_are_synced(context):
    for line, interval, always in (("", 120_000_000_000, True), ("sync_interval: always", 120_000_000_000, True), ('sync_interval: "5s"', 5_000_000_000, None)):
        with Server(context.binary, monitor=True, jetstream=line + "\n") as server:
            config = server.get("/varz")["jetstream"]["config"]
            assert (config["sync_interval"], config.get("sync_always")) == (interval, always), config


@test()
def the_dashboard_asks_for_metrics_that_exist(context):
    with open(os.path.join(os.path.dirname(__file__), "../../packaging/grafana/holdwater.json"), encoding="utf-8") as file:
        panels = json.load(file)["panels"]
    asked = {name for panel in panels for target in panel.get("targets", ()) for name in re.findall(r"\b(?:gnatsd|jetstream|holdwater)_\w+", target["expr"])}
    with Server(context.binary, monitor=True) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]}), wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
        page = urllib.request.urlopen(server.monitor + "/metrics", timeout=HANG_S).read().decode()
    told = set(re.findall(r"^(\w+)\{", page, re.M))
    asked = {name for name in asked if not name.startswith(("holdwater_cluster_", "holdwater_s3_", "holdwater_redis_"))}  # Their own suites have these.
    assert len(asked) > 20 and not asked - told, asked - told
    # The ID changes at each start, so servers are chosen and shown by name.
    named = set(re.findall(r"^(\w+)\{.*server_name=", page, re.M))
    for target in (target for panel in panels for target in panel.get("targets", ())):
        filtered = set(re.findall(r'(\w+)\{server_name=~"\$server"', target["expr"]))
        assert filtered and filtered <= named and "server_id" not in target.get("legendFormat", ""), target
