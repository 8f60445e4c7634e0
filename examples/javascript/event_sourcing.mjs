// Event sourcing: a stream holds every payment, and a bucket holds the balances derived from them.
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const js = jetstream(nc);
const jsm = await jetstreamManager(nc);
const STREAM = "example_ledger";
await jsm.streams.add({ name: STREAM, subjects: ["example.ledger.*"], num_replicas: replicas });
const view = await new Kvm(nc).create("example_balances", { replicas });

function record(account, amount) {
  return js.publish(`example.ledger.${account}`, JSON.stringify({ account, amount }));
}

// Each balance is stored with the sequence of its last event, so no event counts twice.
async function apply(message) {
  const { account, amount } = message.json();
  const entry = await view.get(account);
  const { balance, seq } = entry?.json() ?? { balance: 0, seq: 0 };
  if (message.seq <= seq) return;
  const state = { balance: balance + amount, seq: message.seq };
  await view.put(account, JSON.stringify(state), { previousSeq: entry?.revision ?? 0 });
}

// Continues where the durable consumer stopped, up to the given sequence.
async function project(lastSeq) {
  await jsm.consumers.add(STREAM, {
    durable_name: "balances",
    ack_policy: AckPolicy.Explicit,
    max_ack_pending: 1, // keeps the order even when an event is redelivered
  });
  const consumer = await js.consumers.get(STREAM, "balances");
  for await (const message of await consumer.consume()) {
    await apply(message);
    await message.ackAck();
    if (message.seq >= lastSeq) break; // a real service keeps consuming
  }
}

async function show(when) {
  const balance = async (account) => (await view.get(account)).json().balance;
  console.log(`${when}: ada ${await balance("ada")}, grace ${await balance("grace")}`);
}

await record("ada", 100);
await record("grace", 50);
const last = await record("ada", -30);
await project(last.seq);
await show("projected");

// A new consumer starts at the first event. With an empty bucket, this rebuilds the view.
await jsm.consumers.delete(STREAM, "balances");
await project(last.seq);
await show("replayed");

await view.destroy();
await jsm.streams.delete(STREAM);
await nc.close();
