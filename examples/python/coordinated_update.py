"""One change to two buckets and an object store, completed even if a worker fails halfway.

A transaction records the order, takes it from the stock and queues its invoice: all or none.
A worker then writes the invoice, and acknowledges the job only after that."""

import asyncio
import json
import os

import nats
from nats.aio.client import Client
from nats.js.api import RetentionPolicy
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))
JOBS = "example_jobs"
WRONG_SEQUENCE = 19201


async def place(nc: Client, stock: KeyValue, order_id: str, item: str, count: int) -> str:
    """The order's key must not exist yet, so it is safe to send the order again after a timeout."""
    order = json.dumps({"id": order_id, "item": item, "count": count})
    while True:
        entry = await stock.get(item)
        left = str(int(entry.value or 0) - count)
        ops = [
            {"bucket": "example_orders", "key": order_id, "text": order, "expected_seq": 0},
            {"bucket": "example_stock", "key": item, "text": left, "expected_seq": entry.revision},
            {"stream": JOBS, "subject": "example.invoice", "text": order},
        ]
        reply = await nc.request("$JS.API.HW.TXN", json.dumps({"ops": ops}).encode(), timeout=5)
        answer = json.loads(reply.data)
        if "error" not in answer:
            return "accepted"
        if answer["error"]["err_code"] != WRONG_SEQUENCE:
            raise RuntimeError(answer["error"]["description"])
        if answer["failed"]["op"] == 0:
            return "duplicate"
        # Another order has changed the stock: read it again.


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    await js.add_stream(
        name=JOBS,
        subjects=["example.invoice"],
        retention=RetentionPolicy.WORK_QUEUE,
        num_replicas=REPLICAS,
    )
    jobs = await js.pull_subscribe("example.invoice", "workers", JOBS)
    await js.create_key_value(bucket="example_orders", replicas=REPLICAS)
    stock = await js.create_key_value(bucket="example_stock", replicas=REPLICAS)
    invoices = await js.create_object_store("example_invoices", replicas=REPLICAS)

    await stock.put("kettle", b"10")
    print("order-1:", await place(nc, stock, "order-1", "kettle", 3))
    print("order-1:", await place(nc, stock, "order-1", "kettle", 3))

    # One worker gives up. After a crash, the job would come back when ack_wait is over.
    [first] = await jobs.fetch(1, timeout=30)
    await first.nak()

    [second] = await jobs.fetch(1, timeout=30)
    order = json.loads(second.data)
    await invoices.put(order["id"], f"{order['count']} x {order['item']}")
    await second.ack_sync(timeout=5)

    print("left in stock:", int((await stock.get("kettle")).value or 0))
    print("invoice:", ((await invoices.get("order-1")).data or b"").decode())

    await js.delete_key_value("example_orders")
    await js.delete_key_value("example_stock")
    await js.delete_object_store("example_invoices")
    await js.delete_stream(JOBS)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
