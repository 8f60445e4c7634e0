"""Stores that nats-server writes, and what a client sees of them."""

import json

from lib.blackbox.backups import until

ACCOUNTS = """accounts {
  A { jetstream: enabled, users: [ {user: a, password: a} ] }
  B { jetstream: enabled, users: [ {user: b, password: b} ] }
}
no_auth_user: a
"""
HOUR = 3600 * 10**9
FIXTURE_KINDS = {"plain": True, "killed": True, "aes": "key: secret, cipher: aes\n", "chacha": "key: secret\n"}


def created(answer):
    assert "error" not in answer, answer
    return answer


def stream(wire, name, **config):
    return created(wire.api(f"STREAM.CREATE.{name}", {"name": name, **config}))


def consumer(wire, name, consumer, **config):
    created(wire.api(f"CONSUMER.CREATE.{name}.{consumer}", {"stream_name": name, "config": {"durable_name": consumer, "ack_policy": "explicit", "ack_wait": HOUR, **config}}))


def take(wire, name, consumer, batch):
    inbox = wire.new_inbox()
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{name}.{consumer}", json.dumps({"batch": batch}), reply=inbox)
    return [wire.take(lambda op: getattr(op, "reply", None) and op.reply.startswith("$JS.ACK.")) for _ in range(batch)]


def empty(wire):
    """Only the sequences are left."""
    stream(wire, "NEVER", subjects=["never"])
    stream(wire, "FIRST", subjects=["first"], first_seq=5000)
    stream(wire, "PURGED", subjects=["purged"])
    stream(wire, "DELETED", subjects=["deleted"])
    for i in range(25):
        wire.request("purged", "x"), wire.request("deleted", "x")
    created(wire.api("STREAM.PURGE.PURGED"))
    for seq in range(25, 0, -1):
        created(wire.api("STREAM.MSG.DELETE.DELETED", {"seq": seq}))


def small(wire, words=60):
    """A little of everything, in blocks of 32 KB."""
    for name, config in (("PACKED", {"compression": "s2"}), ("PLAIN", {}), ("KV_K", {"max_msgs_per_subject": 2, "allow_rollup_hdrs": True, "deny_delete": True})):
        stream(wire, name, subjects=[f"{name}.>"], max_bytes=120_000, **config)
        for i in range(120):
            wire.pub(f"{name}.{i % 20}", f"value {i} " * words, headers={"N": str(i)} if i % 5 == 0 else None)
        wire.request(f"{name}.1", "", headers={"Nats-Rollup": "sub"} if name == "KV_K" else None)
    for seq in (1, 2, 40, 41, 42, 110, 121):
        created(wire.api("STREAM.MSG.DELETE.PLAIN", {"seq": seq})), created(wire.api("STREAM.MSG.DELETE.PACKED", {"seq": seq, "no_erase": True}))
    stream(wire, "SOURCED", sources=[{"name": "PLAIN", "filter_subject": "PLAIN.3"}])
    until(lambda: wire.api("STREAM.INFO.SOURCED")["state"]["messages"] == 6)
    for name, retention in (("WORK", "workqueue"), ("TOLD", "interest"), ("PLAIN", "")):
        if retention:
            stream(wire, name, subjects=[name], retention=retention)
        consumer(wire, name, "C")
        for i in range(30 if retention else 0):
            wire.request(name, str(i))
        for n, msg in enumerate(take(wire, name, "C", 12)):
            wire.request(msg.reply, "+ACK") if n % 3 else wire.pub(msg.reply, "-NAK")
        take(wire, name, "C", 2)


def said(config):
    """Without what a server adds of its own, and what later versions say of what is not set."""
    config["metadata"] = {key: value for key, value in config.get("metadata", {}).items() if not key.startswith("_nats.")}
    return {key: value for key, value in config.items() if value}


def look(wire):
    """All that clients can see of the streams."""
    seen = {}
    for name in wire.api("STREAM.NAMES")["streams"] or []:
        info = wire.api(f"STREAM.INFO.{name}", {"deleted_details": True, "subjects_filter": ">"})
        state = info["state"]
        if not state["messages"]:  # nats-server counts one where there never was any
            state.pop("num_deleted", None), state.pop("deleted", None)
            state.pop("first_ts")  # earlier versions begin in 1970
        seen[name] = {"config": said(info["config"]), "created": info["created"], "state": state, "messages": {}, "consumers": {}}
        gone = set(state.get("deleted") or [])
        for seq in range(state["first_seq"], state["last_seq"] + 1) if state["messages"] else ():
            if seq not in gone:
                seen[name]["messages"][seq] = created(wire.api(f"STREAM.MSG.GET.{name}", {"seq": seq}))["message"]
        for by in wire.api(f"CONSUMER.NAMES.{name}")["consumers"] or []:
            info = wire.api(f"CONSUMER.INFO.{name}.{by}")
            info["config"] = said(info["config"])
            for key in ("delivered", "ack_floor"):
                info[key].pop("last_active", None)
            seen[name]["consumers"][by] = {key: info.get(key) for key in ("delivered", "ack_floor", "num_ack_pending", "num_redelivered", "num_pending", "config", "created")}
    return seen


def without_birth(seen):
    """Of consumers: 2.10 wrote another time than it showed."""
    for stream in seen.values():
        for info in stream["consumers"].values():
            del info["created"]
    return seen
