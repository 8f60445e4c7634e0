// Feature flags: each service keeps a copy that a watch updates, and history undoes a bad change.
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const flags = await new Kvm(nc).create("example_flags", { history: 10, replicas });

async function rollBack(key) {
  const history = [];
  for await (const entry of await flags.history({ key })) history.push(entry);
  const [previous, current] = history.slice(-2);
  if (!current || previous.operation !== "PUT") throw new Error(`${key} has no previous value`);
  // Fails if somebody has changed the flag since we read its history.
  await flags.update(key, previous.value, current.revision);
}

// A watch delivers the current values first, then every change.
async function service(watch) {
  const cache = new Map();
  for await (const entry of watch) {
    if (entry.operation === "PUT") cache.set(entry.key, entry.string());
    else cache.delete(entry.key);
    console.log(`checkout.layout is ${cache.get("checkout.layout") ?? "unset"}`);
    if (cache.size === 0) break; // a real service keeps watching
  }
}

await flags.put("checkout.layout", "classic");
const running = service(await flags.watch({ key: "checkout.>" }));
await flags.put("checkout.layout", "one-page");
await rollBack("checkout.layout");
await flags.delete("checkout.layout");
await running;

await flags.destroy();
await nc.close();
