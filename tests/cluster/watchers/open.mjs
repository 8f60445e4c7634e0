// What an application does at each start, with the defaults of nats.js.
import { createRequire } from "node:module";

const require = createRequire(new URL("../../../examples/javascript/", import.meta.url));
const { connect } = require("@nats-io/transport-node");
const { jetstream, jetstreamManager } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");

const timeout = 600_000;
const client = await connect({ servers: process.argv[2], timeout });
const { streams } = await jetstreamManager(client, { timeout });
await new Kvm(jetstream(client, { timeout })).create("js");
await streams.add({ name: "JS" });
await streams.update("JS", { num_replicas: 1 });
await client.close();
