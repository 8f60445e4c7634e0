"""Event sourcing: a stream holds every payment, and a bucket the balances derived from them."""

import asyncio
import json
import os

import nats
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.api import ConsumerConfig
from nats.js.errors import KeyNotFoundError
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))
STREAM = "example_ledger"


async def record(js: JetStreamContext, account: str, amount: int) -> int:
    event = {"account": account, "amount": amount}
    return (await js.publish(f"example.ledger.{account}", json.dumps(event).encode())).seq


async def read(view: KeyValue, account: str) -> tuple[dict[str, int], int | None]:
    """Returns the account's state and its revision."""
    try:
        entry = await view.get(account)
    except KeyNotFoundError:
        return {"balance": 0, "seq": 0}, None
    return json.loads(entry.value or b""), entry.revision


async def apply(view: KeyValue, message: Msg) -> None:
    """Each balance is stored with the sequence of its last event, so no event counts twice."""
    event, seq = json.loads(message.data), message.metadata.sequence.stream
    state, revision = await read(view, event["account"])
    if seq > state["seq"]:
        state = {"balance": state["balance"] + event["amount"], "seq": seq}
        await view.update(event["account"], json.dumps(state).encode(), last=revision)


async def project(js: JetStreamContext, view: KeyValue, last_seq: int) -> None:
    """Continues where the durable consumer stopped, up to the given sequence."""
    config = ConsumerConfig(max_ack_pending=1)  # keeps the order even when an event is redelivered
    consumer = await js.pull_subscribe("example.ledger.*", "balances", STREAM, config)
    while True:
        [message] = await consumer.fetch(1, timeout=30)
        await apply(view, message)
        await message.ack_sync(timeout=5)
        if message.metadata.sequence.stream >= last_seq:
            break  # a real service keeps fetching, also after a TimeoutError
    await consumer.unsubscribe()


async def show(view: KeyValue, when: str) -> None:
    ada, _ = await read(view, "ada")
    grace, _ = await read(view, "grace")
    print(f"{when}: ada {ada['balance']}, grace {grace['balance']}")


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    await js.add_stream(name=STREAM, subjects=["example.ledger.*"], num_replicas=REPLICAS)
    view = await js.create_key_value(bucket="example_balances", replicas=REPLICAS)

    await record(js, "ada", 100)
    await record(js, "grace", 50)
    last_seq = await record(js, "ada", -30)
    await project(js, view, last_seq)
    await show(view, "projected")

    # A new consumer starts at the first event. With an empty bucket, this rebuilds the view.
    await js.delete_consumer(STREAM, "balances")
    await project(js, view, last_seq)
    await show(view, "replayed")

    await js.delete_key_value("example_balances")
    await js.delete_stream(STREAM)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
