// Sessions that the server expires after half an hour without a request.
import { randomUUID } from "node:crypto";
import { JetStreamApiCodes } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const sessions = await new Kvm(nc).create("example_sessions", {
  ttl: 30 * 60_000,
  markerTTL: 10 * 60_000, // tells watchers of expiry, and allows a TTL per key
  replicas,
});

// ttl, if given, applies until the session is first used.
async function logIn(user, ttl) {
  const id = randomUUID();
  await sessions.create(id, user, ttl);
  return id;
}

// Returns the session's user, or null, and restarts the half hour.
async function authenticate(id) {
  for (;;) {
    const entry = await sessions.get(id);
    if (entry?.operation !== "PUT") return null;
    try {
      // A put could bring back a session that has just been logged out.
      await sessions.update(id, entry.value, entry.revision);
      return entry.string();
    } catch (error) {
      if (error.code !== JetStreamApiCodes.StreamWrongLastSequence) throw error;
    }
  }
}

const ada = await logIn("ada");
console.log("after login:", (await authenticate(ada)) ?? "nobody");
await sessions.delete(ada);
console.log("after logout:", (await authenticate(ada)) ?? "nobody");

const guest = await logIn("guest", "1s");
for await (const entry of await sessions.watch({ key: guest })) {
  if (entry.operation !== "PUT") break;
}
console.log("after expiry:", (await authenticate(guest)) ?? "nobody");

await sessions.destroy();
await nc.close();
