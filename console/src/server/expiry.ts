// When a key ends, and the Nats-TTL header with which a new revision ends at the same time.
import { type Bucket, removalOf } from "./bucket";
import { type KeyRow, listKeys } from "./keys";
import type { Message } from "./messages";
import { getStream } from "./streams";

const ROUNDING_MS = 2;

const headerOf = (message: Message | null | undefined, name: string) =>
  message && !removalOf(message) ? Object.fromEntries(message.headers)[name] : undefined;

export const isLease = (message?: Message | null): boolean => !!headerOf(message, "HW-Lease");

/** This is the time to live that the revision was written with. A touch does not change it. */
export const writtenTtl = (message?: Message): string =>
  headerOf(message, "Nats-TTL")?.replace(/^\d+$/, "$&s") ?? "";

export function endOf({ expires, lease }: KeyRow): string | undefined {
  return [expires, lease?.ends].sort((a, b) => Date.parse(a!) - Date.parse(b!))[0];
}

/** The result is null for a key that is missing or deleted. */
export async function rowOf({ stream, prefix }: Bucket, key: string): Promise<KeyRow | null> {
  const { keys } = await listKeys(stream, { filter: prefix + key, expiry: true, limit: 1 });
  return keys[0] ?? null;
}

/** The result is empty if the bucket's time to live applies, and null if the key is gone. */
export async function remainingTtl(bucket: Bucket, key: string): Promise<string | null> {
  const [{ config, ts }, row] = await Promise.all([getStream(bucket.stream), rowOf(bucket, key)]);
  if (!row) return null;
  if (!row.expires) return config.max_age && !row.lease ? "never" : "";
  const end = Date.parse(row.expires);
  if (config.max_age && end + ROUNDING_MS >= Date.parse(row.time!) + config.max_age / 1e6)
    return "";
  return `${Math.max(1, Math.round((end - Date.parse(ts!)) / 1000))}s`;
}
