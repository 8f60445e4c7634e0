// A key-value bucket: a stream with a subject for each key.
import { hasCode, type Header, publish, WRONG_LAST_SEQUENCE } from "./api";
import { getMessage, type Message, newestOf, oldestOf } from "./messages";
import { auditedSince, type Stream } from "./streams";

export const HISTORY_MAX = 64;

export interface Bucket {
  stream: string;
  /** Of the keys' subjects. */
  prefix: string;
  isWritable: boolean;
  allowsKeyTtl: boolean;
  /** Its keys end by a time to live, if one is set. Leases end in any bucket. */
  mayExpire: boolean;
  auditedSince?: number;
  /** This is the server's time when it told of the bucket. */
  now: string;
  /** Changes with the bucket's contents. */
  version: string;
}

/** A mirror has the subjects of its origin, unless it transforms them. */
export function bucketOf({ config, state, ts }: Stream): Bucket {
  const { name } = config.mirror && !config.mirror.subject_transforms ? config.mirror : config;
  return {
    stream: config.name,
    prefix: `$KV.${name.slice("KV_".length)}.`,
    isWritable: !config.mirror && !config.sealed,
    allowsKeyTtl: !!config.allow_msg_ttl,
    mayExpire: config.max_age > 0 || !!config.allow_msg_ttl,
    now: ts!,
    auditedSince: auditedSince(config),
    version: `${state.last_seq} ${state.messages}`,
  };
}

/** How a marker ended its key; undefined for a value. */
export function removalOf({ headers }: Message): "deleted" | "purged" | "expired" | undefined {
  const { "KV-Operation": operation, "Nats-Marker-Reason": reason } = Object.fromEntries(headers);
  if (reason) return reason === "MaxAge" ? "expired" : "purged";
  return operation === "DEL" ? "deleted" : operation === "PURGE" ? "purged" : undefined;
}

export function latest(bucket: Bucket, key: string): Promise<Message | null> {
  return getMessage(bucket.stream, { last_by_subj: bucket.prefix + key });
}

/** Newest first. */
export async function historyUpTo({ stream }: Bucket, newest: Message): Promise<Message[]> {
  const range = { stream, filter: newest.subject, first: 1, last: newest.seq - 1 };
  return [newest, ...(await newestOf(range, HISTORY_MAX - 1))];
}

/** A lower limit or a time to live removes revisions, although the newest stays. */
export async function isStillWhole({ stream }: Bucket, history: Message[]): Promise<boolean> {
  const oldest = history.at(-1);
  if (!oldest || history.length === 1) return true;
  if (history.slice(1).some(({ headers }) => headers.some(([name]) => name === "Nats-TTL")))
    return false;
  const range = { stream, filter: oldest.subject, first: oldest.seq, last: oldest.seq };
  return (await oldestOf(range, 1)).length > 0;
}

export type Swap = { revision: number } | { lostTo: Message | null };

/** Compare-and-swap. `value` null deletes; `expected` 0 wants a key that is absent or deleted. */
export async function swap(
  bucket: Bucket,
  key: string,
  value: Uint8Array | null,
  expected: number,
  ttl?: string,
  type?: string,
): Promise<Swap> {
  const headers: Header[] = [["Nats-Expected-Last-Subject-Sequence", String(expected)]];
  if (!value) headers.push(["KV-Operation", "DEL"]);
  if (ttl) headers.push(["Nats-TTL", ttl]);
  if (type) headers.push(["HW-Type", type]);
  try {
    return { revision: (await publish(bucket.prefix + key, value ?? "", headers)).seq };
  } catch (error) {
    if (!hasCode(error, WRONG_LAST_SEQUENCE)) throw error;
    const current = await latest(bucket, key);
    return expected === 0 && current && removalOf(current)
      ? swap(bucket, key, value, current.seq, ttl, type)
      : { lostTo: current };
  }
}
