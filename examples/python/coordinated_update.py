"""One change to a bucket and an object store, completed even if a worker fails halfway.

The order is stored in a work queue first, and is acknowledged only after the last step.
Every step can be repeated safely."""

import asyncio
import json
import os

import nats
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.api import ConsumerConfig, RetentionPolicy
from nats.js.kv import KeyValue
from nats.js.object_store import ObjectStore

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))
STREAM = "example_orders"


async def place(js: JetStreamContext, order_id: str, item: str, count: int) -> None:
    """The message ID makes it safe to send the order again after a timeout."""
    order = json.dumps({"id": order_id, "item": item, "count": count})
    ack = await js.publish("example.orders", order.encode(), headers={"Nats-Msg-Id": order_id})
    print(f"{order_id}:", "duplicate" if ack.duplicate else "accepted")


async def take_from_stock(stock: KeyValue, message: Msg) -> None:
    order, seq = json.loads(message.data), message.metadata.sequence.stream
    entry = await stock.get(order["item"])
    state = json.loads(entry.value or b"")
    if seq > state["seq"]:
        state = {"left": state["left"] - order["count"], "seq": seq}
        await stock.update(order["item"], json.dumps(state).encode(), last=entry.revision)


async def write_invoice(invoices: ObjectStore, message: Msg) -> None:
    order = json.loads(message.data)
    await invoices.put(order["id"], f"{order['count']} x {order['item']}")


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    await js.add_stream(
        name=STREAM,
        subjects=["example.orders"],
        retention=RetentionPolicy.WORK_QUEUE,
        num_replicas=REPLICAS,
    )
    config = ConsumerConfig(max_ack_pending=1)  # take_from_stock relies on the order
    orders = await js.pull_subscribe("example.orders", "workers", STREAM, config)
    stock = await js.create_key_value(bucket="example_stock", replicas=REPLICAS)
    invoices = await js.create_object_store("example_invoices", replicas=REPLICAS)

    await stock.put("kettle", b'{"left": 10, "seq": 0}')
    await place(js, "order-1", "kettle", 3)
    await place(js, "order-1", "kettle", 3)

    # One worker gives up halfway. After a crash, the order would come back when ack_wait is over.
    [first] = await orders.fetch(1, timeout=30)
    await take_from_stock(stock, first)
    await first.nak()

    [second] = await orders.fetch(1, timeout=30)
    await take_from_stock(stock, second)
    await write_invoice(invoices, second)
    await second.ack_sync(timeout=5)

    print("left in stock:", json.loads((await stock.get("kettle")).value or b"")["left"])
    print("invoice:", ((await invoices.get("order-1")).data or b"").decode())

    await js.delete_key_value("example_stock")
    await js.delete_object_store("example_invoices")
    await js.delete_stream(STREAM)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
