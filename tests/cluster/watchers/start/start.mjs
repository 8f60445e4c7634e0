// As start.go.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const require = createRequire(new URL("../../../../examples/javascript/", import.meta.url));
const { connect } = require("@nats-io/transport-node");
const { jetstream, jetstreamManager } = require("@nats-io/jetstream");
const { Kvm } = require("@nats-io/kv");
const { Objm } = require("@nats-io/obj");

const timeout = 600_000;
for await (const line of createInterface({ input: process.stdin })) {
  const [servers, user, pass] = line.split(" ");
  const client = await connect({ servers, user, pass, timeout });
  const js = jetstream(client, { timeout });
  const manager = await jetstreamManager(client, { timeout });
  await new Kvm(js).create("js");
  await new Kvm(js).create("cache");
  await new Kvm(js).create("sessions", { history: 5, ttl: 60_000 });
  await new Objm(js).create("js");
  await new Objm(js).create("site", { ttl: 14 * 86_400e9 });
  const metadata = { team: "shop" };
  await manager.streams.add({ name: "JS", metadata });
  await manager.streams.update("JS", { metadata });
  await manager.consumers.add("JS", { durable_name: "shop", ack_policy: "explicit", metadata });
  await manager.consumers.update("JS", "shop", { metadata });
  await client.close();
  console.log("ok");
}
