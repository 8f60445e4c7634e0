// Documents with their metadata in a key-value bucket and their content in an object store.
import { randomUUID } from "node:crypto";
import { JetStreamApiCodes } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const index = await new Kvm(nc).create("example_index", { replicas });
const contents = await new Objm(nc).create("example_contents", { replicas });

// Replaces the given revision (0: a new document). Returns the new one, or null on a conflict.
// The content is stored first, under a new name, so a key never points to a partial upload.
// Replaced content stays, because somebody may still be reading it.
async function save(key, author, content, revision) {
  const object = `${key}/${randomUUID()}`;
  await contents.putBlob({ name: object }, content);
  try {
    return await index.put(key, JSON.stringify({ author, object }), { previousSeq: revision });
  } catch (error) {
    // After a timeout the key may have been written, so only a conflict deletes the content.
    if (error.code !== JetStreamApiCodes.StreamWrongLastSequence) throw error;
    await contents.delete(object);
    return null;
  }
}

async function load(key) {
  const entry = await index.get(key);
  if (entry?.operation !== "PUT") throw new Error(`${key} not found`);
  const { author, object } = entry.json();
  return { author, content: Buffer.from(await contents.getBlob(object)) };
}

const draft = await save("plans.launch", "ada", Buffer.from("We launch soon."), 0);
for (const [author, text] of [
  ["grace", "We launch on Monday."],
  ["alan", "We launch on Friday."],
]) {
  const saved = await save("plans.launch", author, Buffer.from(text), draft);
  console.log(`${author} edits the draft: ${saved ? "saved" : "conflict"}`);
}
const { author, content } = await load("plans.launch");
console.log(`${author} wrote: ${content}`);

await index.destroy();
await contents.destroy();
await nc.close();
