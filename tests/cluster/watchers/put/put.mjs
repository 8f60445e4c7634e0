// As put.go, with nats.js. Packages are those of the examples.
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const require = createRequire(new URL("../../../../examples/javascript/", import.meta.url));
const { connect } = require("@nats-io/transport-node");
const { jetstream } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");

const [urls, ...names] = process.argv.slice(2);
const client = await connect({ servers: urls.split(","), timeout: 600_000, noRandomize: true, maxReconnectAttempts: -1 });
const manager = new Kvm(jetstream(client, { timeout: 2000 }));
const buckets = await Promise.all(names.map((name) => manager.open(name)));
for (let i = 0; ; i++) {
  const at = i % names.length;
  const revision = await buckets[at].put(`js${i}`, `js${i}`).catch(() => 0);
  if (revision) console.log(`${names[at]} ${revision} js${i}`);
  await sleep(500 / names.length);
}
