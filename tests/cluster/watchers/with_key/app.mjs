// An application with a stored key and default options. Its argument is "writer" or "reader".
import assert from "node:assert";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

async function collect(items, most = Infinity) {
  const all = [];
  for await (const item of await items) if (all.push(item) === most) break;
  return all;
}

const role = process.argv.at(-1);
const { NATS_URL: servers, NATS_USER: user, NATS_PASSWORD: pass } = process.env;
const nc = await connect({ servers, user, pass });
const js = jetstream(nc);
const cat = new Uint8Array(3 << 20);
const flags = await new Kvm(nc).create("flags", { history: 5 });
const photos = await new Objm(nc).create("photos");
if (role === "writer") {
  await flags.update("dark", "on", await flags.create("dark", "off"));
  await flags.delete("gone");
  await flags.purge("gone");
  for (const name of ["cat", "cat", "dog"]) await photos.putBlob({ name }, cat);
  await photos.delete("dog");
  await js.publish("orders.new", "order");
}
assert.equal((await flags.get("dark")).string(), "on");
assert.deepEqual(await collect(flags.keys()), ["dark"]);
assert.equal((await collect(flags.history({ key: "dark" }))).length, 2);
assert.equal((await collect(flags.watch({ key: "dark" }), 1))[0].string(), "on");
assert.equal((await photos.getBlob("cat")).length, cat.length);
assert.equal((await photos.list()).length, 1);
await (await jetstreamManager(nc)).consumers.add("ORDERS", { durable_name: role, ack_policy: "explicit" });
assert(await (await (await js.consumers.get("ORDERS", role)).next()).ackAck());
assert.equal((await (await js.consumers.get("ORDERS")).next()).string(), "order");
await nc.close();
process.exit(0);
