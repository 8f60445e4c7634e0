// As watch.go, with nats.js. Packages are those of the examples.
import { createRequire } from "node:module";

const require = createRequire(new URL("../../../examples/javascript/", import.meta.url));
const { connect } = require("@nats-io/transport-node");
const { jetstream } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");

const timeout = 600_000;
const client = await connect({ servers: process.argv[2], timeout });
const bucket = await new Kvm(jetstream(client, { timeout })).open("B");
const watchers = {
  all: await bucket.watch(),
  updates: await bucket.watch({ include: "updates" }),
};
console.log("ready");
await Promise.all(
  Object.entries(watchers).map(async ([kind, watcher]) => {
    for await (const entry of watcher) console.log(kind, entry.revision);
  }),
);
