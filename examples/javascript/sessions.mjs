// Sessions that the server expires after half an hour without a request.
import { randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Kvm } from "@nats-io/kv";
import { connect, replicas, retry } from "./cluster_client.mjs";

const isConflict = (error) => [10071, 10164].includes(error.code);

export async function openSessions(nc) {
  const options = {
    ttl: 30 * 60_000, // also removes the markers of logouts
    markerTTL: 10 * 60_000, // tells watchers of expiry, and allows a TTL per key
    allow_direct: false, // gets go to the leader, so a login is valid at once through every server
    replicas,
  };
  const sessions = await retry(() => new Kvm(nc).create("example_sessions", options));
  // nats.js opens an existing bucket, whatever its options are.
  const { markerTTL } = await retry(() => sessions.status());
  if (!markerTTL) throw new Error("Run: nats kv edit example_sessions --marker-ttl 10m");
  return sessions;
}

// ttl, if given, applies until the session is first used.
export async function logIn(sessions, user, ttl) {
  const id = randomUUID();
  try {
    await retry(() => sessions.create(id, user, ttl));
  } catch (error) {
    // Nobody else knows the id, so a conflict means that an earlier attempt was stored.
    if (!isConflict(error)) throw error;
  }
  return id;
}

// Returns the session's user, or null, and restarts the half hour.
export async function authenticate(sessions, id) {
  async function renew() {
    const entry = await sessions.get(id);
    if (entry?.operation !== "PUT") return null;
    // A put could bring back a session that has just been logged out.
    await sessions.update(id, entry.value, entry.revision);
    return entry.string();
  }

  for (;;) {
    try {
      return await retry(renew);
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
  }
}

export function logOut(sessions, id) {
  return retry(() => sessions.delete(id));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const nc = await connect();
  const sessions = await openSessions(nc);

  const ada = await logIn(sessions, "ada");
  console.log("after login:", (await authenticate(sessions, ada)) ?? "nobody");
  await logOut(sessions, ada);
  console.log("after logout:", (await authenticate(sessions, ada)) ?? "nobody");

  const guest = await logIn(sessions, "guest", "1s");
  for await (const entry of await sessions.watch({ key: guest })) {
    if (entry.operation !== "PUT") break;
  }
  console.log("after expiry:", (await authenticate(sessions, guest)) ?? "nobody");

  await sessions.destroy();
  await nc.close();
}
