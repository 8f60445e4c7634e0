// What the recipes share: a login with a stored key, and calls that outlast a failover.
import { setTimeout as sleep } from "node:timers/promises";
import { JetStreamApiError } from "@nats-io/jetstream";
import { connect as connectTo, RequestError, TimeoutError } from "@nats-io/transport-node";

export const replicas = Number(process.env.REPLICAS ?? 1);
const PATIENCE_MS = 60_000;
const TEMPORARY = [10008, 10158, 10167]; // no leader; the first attempt is still under way; busy

// `holdwater key create` prints NATS_USER and NATS_PASSWORD.
export function connect() {
  const { NATS_URL = "nats://127.0.0.1:4222", NATS_USER, NATS_PASSWORD, NATS_CA } = process.env;
  return connectTo({
    servers: NATS_URL.split(","),
    user: NATS_USER,
    pass: NATS_PASSWORD,
    ...(NATS_CA && { tls: { caFile: NATS_CA } }),
    maxReconnectAttempts: -1,
    pingInterval: 2000, // with the next line, leaves a silent server within seconds
    timeout: 5000,
  });
}

export function isTemporary(error) {
  if (error instanceof JetStreamApiError) return TEMPORARY.includes(error.code);
  const cause = error.name === "JetStreamNotEnabled" ? error.cause : error;
  if (!(cause instanceof RequestError)) return cause instanceof TimeoutError;
  return cause.isNoResponders() || cause.message === "connection disconnected";
}

// A call that got no answer may have taken effect, so it must be safe to repeat.
export async function retry(call) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isTemporary(error) || Date.now() > deadline) throw error;
    }
    await sleep(250);
  }
}
