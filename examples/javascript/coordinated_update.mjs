// One change to two buckets and an object store, completed even if a worker fails halfway.
// A transaction records the order, takes it from the stock and queues its invoice: all or none.
// A worker then writes the invoice, and acknowledges the job only after that.
import { AckPolicy, jetstream, jetstreamManager, RetentionPolicy } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const js = jetstream(nc);
const jsm = await jetstreamManager(nc);
const JOBS = "example_jobs";
const WRONG_SEQUENCE = 19201;
await jsm.streams.add({
  name: JOBS,
  subjects: ["example.invoice"],
  retention: RetentionPolicy.Workqueue,
  num_replicas: replicas,
});
await jsm.consumers.add(JOBS, { durable_name: "workers", ack_policy: AckPolicy.Explicit });
const jobs = await js.consumers.get(JOBS, "workers");
const orders = await new Kvm(nc).create("example_orders", { replicas });
const stock = await new Kvm(nc).create("example_stock", { replicas });
const invoices = await new Objm(nc).create("example_invoices", { replicas });

// The order's key must not exist yet, so it is safe to send the order again after a timeout.
async function place(order) {
  const text = JSON.stringify(order);
  for (;;) {
    const entry = await stock.get(order.item);
    const left = String(entry.json() - order.count);
    const ops = [
      { bucket: "example_orders", key: order.id, text, expected_seq: 0 },
      { bucket: "example_stock", key: order.item, text: left, expected_seq: entry.revision },
      { stream: JOBS, subject: "example.invoice", text },
    ];
    const reply = await nc.request("$JS.API.HW.TXN", JSON.stringify({ ops }), { timeout: 5000 });
    const { error, failed } = reply.json();
    if (!error) return "accepted";
    if (error.err_code !== WRONG_SEQUENCE) throw new Error(error.description);
    if (failed.op === 0) return "duplicate";
    // Another order has changed the stock: read it again.
  }
}

await stock.put("kettle", "10");
const order = { id: "order-1", item: "kettle", count: 3 };
console.log("order-1:", await place(order));
console.log("order-1:", await place(order));

// One worker gives up. After a crash, the job would come back when ack_wait is over.
(await jobs.next()).nak();

const job = await jobs.next();
const { id, item, count } = job.json();
await invoices.putBlob({ name: id }, Buffer.from(`${count} x ${item}`));
await job.ackAck();

console.log(`left in stock: ${(await stock.get("kettle")).string()}`);
console.log(`invoice: ${Buffer.from(await invoices.getBlob("order-1"))}`);

await orders.destroy();
await stock.destroy();
await invoices.destroy();
await jsm.streams.delete(JOBS);
await nc.close();
