// The keys that the cluster stores: logins with rights by bucket, stream and subject.
import { nkeys } from "@nats-io/nats-core";
import { fromBase64, lossyText } from "../lib/bytes";
import { LastingError } from "../lib/load";
import { api, hasCode } from "./api";

const NEEDS_SYSTEM_ACCOUNT = 19300;

/** As the flags of `holdwater key create`. */
export const GRANT_KINDS = ["kv", "bucket", "stream", "pub", "sub"] as const;
export type GrantKind = (typeof GRANT_KINDS)[number];
export type Grants = Record<GrantKind, string[]>;

export interface StoredKey extends Partial<Omit<Grants, "bucket">> {
  name: string;
  access_key: string;
  account: string;
  buckets: Record<string, string>;
  /** Without it, the key works only for S3. */
  login?: boolean;
  expires?: string;
  expired: boolean;
}

/** What the server answers to a change. */
export interface Outcome {
  warnings?: string[];
  /** The servers that have not confirmed it. */
  unconfirmed?: string[];
  /** False: they may still accept the key as it was. */
  enforced?: boolean;
  key?: StoredKey & { secret: string; old_secret_expires?: string };
}

export function grantsOf(key: StoredKey, kind: GrantKind): string[] {
  return kind === "bucket"
    ? Object.entries(key.buckets).map((grant) => grant.join(":"))
    : (key[kind] ?? []);
}

/** An empty list is left out, as release 0.3 would refuse it. */
function requestFor({ bucket, ...lists }: Grants) {
  const buckets = new Map<string, string>();
  for (const grant of bucket) {
    const [name = "", ...access] = grant.split(":");
    if (buckets.has(name)) throw new Error(`"${name}" is named twice.`);
    buckets.set(name, access.join(":"));
  }
  const given = Object.entries(lists).filter(([, list]) => list.length);
  if (!given.length && !buckets.size) throw new Error("A key needs at least one grant.");
  return { buckets: Object.fromEntries(buckets), ...Object.fromEntries(given) };
}

export async function listKeys() {
  type Page = { keys: StoredKey[]; more: boolean; warnings: string[] };
  const keys: StoredKey[] = [];
  try {
    for (;;) {
      const page = await api<Page>("HW.S3KEY.LIST", { after: keys.at(-1)?.name });
      keys.push(...page.keys);
      if (!page.more) return { keys, warnings: page.warnings };
    }
  } catch (error) {
    if (!hasCode(error, NEEDS_SYSTEM_ACCOUNT)) throw error;
    throw new LastingError("Sign in as a user of the system account to manage keys.");
  }
}

/** The server encrypts the secret to a key pair that only this call has. */
async function askForSecret(verb: string, request: object): Promise<Outcome> {
  type Answer = StoredKey & Outcome & { xkey: string; sealed_secret: string };
  const pair = nkeys.createCurve();
  const answer = await api<Answer>(`HW.S3KEY.${verb}`, { ...request, xkey: pair.getPublicKey() });
  const secret = pair.open(fromBase64(answer.sealed_secret), answer.xkey);
  if (!secret) throw new Error("The secret cannot be decrypted. Revoke the key.");
  return { ...answer, key: { ...answer, secret: lossyText(secret) } };
}

/** With a `ttl` of 0 it never expires. */
export function createKey(name: string, account: string, grants: Grants, ttl: number) {
  return askForSecret("CREATE", { name, account, ...requestFor(grants), ttl });
}

/** Replaces all grants. With a `ttl` of 0 the key keeps its expiry. */
export function updateKey({ access_key }: StoredKey, grants: Grants, ttl: number | "never") {
  const life = ttl === "never" ? { never_expires: true } : { ttl };
  return api<Outcome>("HW.S3KEY.UPDATE", { access_key, ...requestFor(grants), ...life });
}

export function rotateKey({ access_key }: StoredKey, keep: number) {
  return askForSecret("ROTATE", { access_key, keep });
}

export function revokeKey({ access_key }: StoredKey) {
  return api<Outcome>("HW.S3KEY.REVOKE", { access_key });
}
