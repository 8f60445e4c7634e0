// As app.go, with the bucket "js". Only create() finds out that a bucket allows direct gets.
import { createRequire } from "node:module";

const require = createRequire(new URL("../../../../examples/javascript/", import.meta.url));
const { connect } = require("@nats-io/transport-node");
const { jetstream } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");

const timeout = 600_000;
const client = await connect({ servers: process.argv[2], timeout });
const kvm = new Kvm(jetstream(client, { timeout }));
await kvm.create("js");
for (const name of process.argv.slice(3)) {
  const bucket = await kvm.create(name);
  const keys = [];
  for await (const key of await bucket.keys()) keys.push(key);
  for await (const watched of await bucket.watch({ key: "k" })) {
    console.log((await bucket.get("k")).string(), keys.join(), watched.string());
    break;
  }
}
await client.close();
