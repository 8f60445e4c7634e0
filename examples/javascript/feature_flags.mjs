// Feature flags: each service keeps a copy that a watch updates, and history undoes a bad change.
// Arguments: the files of a writing and a reading key, from `holdwater key create`.
import { readFileSync } from "node:fs";
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);

function logIn(keyFile) {
  const lines = keyFile ? readFileSync(keyFile, "utf8").split("\n") : [];
  const key = Object.fromEntries(lines.map((line) => line.split("=")));
  return connect({ servers, user: key.NATS_USER, pass: key.NATS_PASSWORD });
}

const [writer, reader] = [await logIn(process.argv[2]), await logIn(process.argv[3])];
const metadata = { "holdwater.audit": "true" }; // the server adds each writer's name
const flags = await new Kvm(writer).create("example_flags", { history: 10, replicas, metadata });

// The client's entries have no headers, so this reads the message of that revision.
async function authorOf({ revision }) {
  const { streams } = await jetstreamManager(reader);
  return (await streams.getMessage("KV_example_flags", { seq: revision })).header.get("HW-Author");
}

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
    const state = cache.get(entry.key) ?? `turned off by ${await authorOf(entry)}`;
    console.log(`${entry.key} is ${state}`);
    if (cache.size === 0) break; // a real service keeps watching
  }
}

await flags.put("checkout.layout", "classic");
const view = await new Kvm(reader).open("example_flags");
const running = service(await view.watch({ key: "checkout.>" }));
await flags.put("checkout.layout", "one-page");
await rollBack("checkout.layout");
await flags.delete("checkout.layout");
await running;

await flags.destroy();
await Promise.all([writer.close(), reader.close()]);
