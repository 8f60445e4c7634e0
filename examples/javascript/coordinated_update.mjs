// One change to a bucket and an object store, completed even if a worker fails halfway.
// The order is stored in a work queue first, and is acknowledged only after the last step.
// Every step can be repeated safely.
import { AckPolicy, jetstream, jetstreamManager, RetentionPolicy } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const js = jetstream(nc);
const jsm = await jetstreamManager(nc);
const STREAM = "example_orders";
await jsm.streams.add({
  name: STREAM,
  subjects: ["example.orders"],
  retention: RetentionPolicy.Workqueue,
  num_replicas: replicas,
});
await jsm.consumers.add(STREAM, {
  durable_name: "workers",
  ack_policy: AckPolicy.Explicit,
  max_ack_pending: 1, // takeFromStock relies on the order
});
const orders = await js.consumers.get(STREAM, "workers");
const stock = await new Kvm(nc).create("example_stock", { replicas });
const invoices = await new Objm(nc).create("example_invoices", { replicas });

// The message ID makes it safe to send the order again after a timeout.
async function place(order) {
  const ack = await js.publish("example.orders", JSON.stringify(order), { msgID: order.id });
  console.log(`${order.id}: ${ack.duplicate ? "duplicate" : "accepted"}`);
}

async function takeFromStock(message) {
  const { item, count } = message.json();
  const entry = await stock.get(item);
  const { left, seq } = entry.json();
  if (message.seq <= seq) return;
  await stock.update(
    item,
    JSON.stringify({ left: left - count, seq: message.seq }),
    entry.revision,
  );
}

async function writeInvoice(message) {
  const { id, item, count } = message.json();
  await invoices.putBlob({ name: id }, Buffer.from(`${count} x ${item}`));
}

await stock.put("kettle", JSON.stringify({ left: 10, seq: 0 }));
const order = { id: "order-1", item: "kettle", count: 3 };
await place(order);
await place(order);

// One worker gives up halfway. After a crash, the order would come back when ack_wait is over.
const first = await orders.next();
await takeFromStock(first);
first.nak();

const second = await orders.next();
await takeFromStock(second);
await writeInvoice(second);
await second.ackAck();

console.log(`left in stock: ${(await stock.get("kettle")).json().left}`);
console.log(`invoice: ${Buffer.from(await invoices.getBlob("order-1"))}`);

await stock.destroy();
await invoices.destroy();
await jsm.streams.delete(STREAM);
await nc.close();
