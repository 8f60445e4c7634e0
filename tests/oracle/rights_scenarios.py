"""Who may have a message, and which names are the servers' own."""
import json

from oracle import scenario, table

DENIES = """
authorization { users: [
  {user: denied, password: p, permissions: { subscribe: {deny: ["admin.secret", "admin.key workers", "admin.v v1.*"]} }},
  {user: both, password: p, permissions: { subscribe: {deny: ["foo", "foo v1"]} }},
  {user: free, password: p} ] }
no_auth_user: free
"""


def as_user(trial, name):
    wire = trial.wire({"user": name, "pass": "p"})
    wire.flush(), wire.take(lambda op: str(op).startswith("INFO"))
    return wire


def count(trial, *wires):
    """How many messages each has got."""
    for wire in wires:
        got = [op for op in list(wire.pending) + wire.flush() if not isinstance(op, str)]
        wire.pending.clear()
        yield len(got)


@scenario(conf=DENIES, jetstream=False)
def a_member_that_may_not_have_it_leaves_it_to_another(trial):
    denied, free = as_user(trial, "denied"), as_user(trial, "free")
    denied.sub("admin.*", "workers"), free.sub("admin.*", "workers"), denied.flush(), free.flush()
    for subject in ("admin.secret", "admin.key", "admin.v", "admin.open"):
        for _ in range(100):
            trial.main.pub(subject, b"x")
        trial.main.flush()
        one, two = count(trial, denied, free)
        trial.note(subject, one + two, "denied got some" if one else "denied got none")


@scenario(conf=DENIES, jetstream=False)
def a_denial_with_a_queue_holds_for_that_queue(trial):
    for subject in ("admin.*", "admin.>", ">", "admin.key", "admin.v"):
        for queue in (None, "workers", "others", "v1.a", "v2.a"):
            denied = as_user(trial, "denied")
            denied.sub(subject, queue) if queue else denied.sub(subject)
            trial.quiet(denied)
            for to in ("admin.secret", "admin.key", "admin.v", "admin.open"):
                trial.main.pub(to, b"x")
            trial.main.flush()
            trial.note(subject, queue, [op.subject for op in denied.flush() if not isinstance(op, str)])
            denied.close()


@scenario(conf=DENIES, jetstream=False)
def a_plain_denial_holds_beside_one_with_a_queue(trial):
    wire = as_user(trial, "both")
    wire.sub("foo", "v1"), wire.sub("foo", "v2"), wire.sub("foo"), trial.quiet(wire)


@scenario(conf=DENIES, jetstream=False)
def nobody_answers_who_may_not_have_the_request(trial):
    for queue in (None, "q"):
        denied = as_user(trial, "denied")
        denied.sub("admin.*", queue) if queue else denied.sub("admin.*")
        denied.flush()
        trial.request("admin.secret", b"x", timeout=1)
        denied.close()


@scenario(conf=DENIES, jetstream=False)
def what_is_denied_counts_for_no_maximum(trial):
    denied = as_user(trial, "denied")
    denied.send("SUB admin.* 1\r\nUNSUB 1 2\r\n"), denied.flush()
    for to in ("admin.secret", "admin.secret", "admin.a", "admin.b", "admin.c"):
        trial.main.pub(to, b"x")
    trial.main.flush(), trial.quiet(denied)


RESERVED = """
accounts {
  A { jetstream: enabled, users [{user: free, password: p}, {user: limited, password: p, permissions: {publish: {allow: ["x.>", "trace.>", "_INBOX.>"]}}}] }
  SYS { users [{user: sys, password: p}] } }
system_account: SYS
no_auth_user: free
"""
SUBJECTS = [
    "$NRG.a", "$NRG.", "$NRG", "$NRGx.a", "$nrg.a", "_GR_.a", "_GR_.", "_GR_", "_GR_.a.b.c", "_GR_.aaaaaaaa.bbbbbbbb.reply", "_GR_x.a", "$GR.a", "$GR.aaaa.reply", "$GR.aaaaaaaaaaaaaaaaa",
    "$GNR.a", "_R_.a", "_R_.", "_R_", "_R_x", "$JS.ACK.w@A", "$JS.ACK.", "$JS.ACK", "$JS.ACKx.a", "$JS.ACK.S.C.1.1.1.1.1", "$JS.ACK.S.C.1.1.1.1.1@x", "$JS.FC.S.C.x", "$JSC.a", "$SYS.a", "_INBOX.a", "$MQTT.a", "$KV.a.b", "_sys_", "_sys_.a",
]


def reserved(trial, name, user):
    wire = as_user(trial, user)
    wire.sub("x.*"), wire.flush()
    for subject in SUBJECTS:
        wire.pub(subject, b"x"), wire.pub("x.a", b"x", subject), wire.pub("x.b", b"x", headers={"Nats-Trace-Dest": subject})
        trial.note(subject, [trial.show(op) for op in wire.flush()])


table("reserved names", [("client", "free"), ("with permissions", "limited"), ("system account", "sys")], reserved, conf=RESERVED)


@scenario(conf=RESERVED)
def reserved_queue_groups(trial):
    for user in ("free", "limited", "sys"):
        wire = as_user(trial, user)
        for queue in ("_sys_", "_sys_.a", "_SYS_", "sys", "*", ">"):
            wire.sub("a.b", queue), trial.quiet(wire)


WEIGHTS = {
    "all": "[{destination: a1, weight: 100%}]", "most": "[{destination: a1, weight: 80%}]", "object": "{destination: a1, weight: 80}", "text": '[{destination: a1, weight: "80"}]', "two": "[{destination: a1, weight: 60%}, {destination: a2, weight: 30%}]",
    "loss": "[{destination: a1, weight: 50%}, {destination: loss, weight: 20%}]", "only.itself": "[{destination: only.itself, weight: 40%}]", "none": "[{destination: a1, weight: 0}]", "empty": "[]",
    "wild.*": '[{destination: "w1.$1", weight: 80%}]', "itself.*": '[{destination: "itself.$1", weight: 30%}]', "more.>": '[{destination: "m1.>", weight: 40%}]',
    "other.cluster": "[{destination: a1, weight: 100%, cluster: elsewhere}]", "both.clusters": "[{destination: a1, weight: 60%}, {destination: a2, weight: 100%, cluster: elsewhere}]",
}


def shares(trial, name, subject):
    """What of a thousand messages comes where, in tenths."""
    trial.main.sub(">"), trial.main.flush()
    got = {}
    for _ in range(20):
        for _ in range(100):
            trial.main.pub(subject, b"x")
        for op in trial.main.flush():
            got[op.subject] = got.get(op.subject, 0) + 1
    trial.note({to: round(got[to] / 200) for to in sorted(got)})


table("weights", [(name, name.replace("*", "x").replace(">", "x.y")) for name in WEIGHTS], shares, jetstream=False,
      conf="mappings {\n" + "".join(f'  "{name}": {to}\n' for name, to in WEIGHTS.items()) + "}\n")


MAPPED = """
mappings { a: b, "c.*": "$NRG.$1", d: [{destination: d, weight: 0}], e: [{destination: f, weight: 0}] }
authorization { users: [ {user: a, password: p, permissions: {publish: [a, "c.>", "_INBOX.>", "t.>"]}}, {user: b, password: p, permissions: {publish: [b, "_INBOX.>", "t.>"]}}, {user: free, password: p} ] }
no_auth_user: free
"""


@scenario(conf=MAPPED, jetstream=False)
def rights_are_those_of_the_mapped_subject(trial):
    for user in ("a", "b", "free"):
        wire = as_user(trial, user)
        for subject in ("a", "b", "c.x", "d", "e"):
            wire.pub(subject, b"x"), trial.quiet(wire)
            trial.note(subject, wire.request(subject, b"x", timeout=0.3))


@scenario(conf=MAPPED, jetstream=False)
def traces_name_the_mapped_subject(trial):
    trial.main.sub("t.*"), trial.main.flush()
    for user in ("a", "b", "free"):
        wire = as_user(trial, user)
        for subject in ("a", "b", "c.x", "d", "e"):
            wire.pub(subject, b"x", headers={"Nats-Trace-Dest": "t.x"}), trial.quiet(wire)
            got = trial.main.take(timeout=0.3)
            events = json.loads(got.data)["events"] if got else None
            trial.note(subject, [{k: v for k, v in event.items() if k not in ("ts", "cid")} for event in events or ()])


@scenario(jetstream=False, conf="""server_name: me
cluster { name: us, port: -1 }
mappings {
  a: [{destination: b, weight: 100}, {destination: c, weight: 50, cluster: us}]
  d: [{destination: b, weight: 20, cluster: us}]
  e: [{destination: b, weight: 100, cluster: them}] }
""")
def weights_of_the_servers_own_cluster(trial):
    for subject in "ade":
        shares(trial, None, subject)
        trial.main.send("UNSUB 1\r\nUNSUB 2\r\nUNSUB 3\r\n")


DEFAULTS = """accounts { A {
  default_permissions { publish: { deny: secret }, subscribe: { deny: secret } }
  users: [{user: plain, password: p}, {user: own, password: p, permissions: { publish: ">" }}]
} }
"""


@scenario(conf=DEFAULTS, jetstream=False, fresh=True)
def default_permissions_hold_for_users_without_their_own(trial):
    for name in ("plain", "own"):
        wire = trial.wire({"user": name, "pass": "p"})
        wire.flush()
        for subject in ("secret", "open"):
            wire.sub(subject), wire.pub(subject)
        trial.note(name, [trial.show(op) for op in wire.flush() if not str(op).startswith("INFO")])
