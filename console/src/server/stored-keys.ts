// The keys that the cluster stores: logins with rights by bucket, stream and subject.
import { nkeys } from "@nats-io/nats-core";
import { fromBase64, lossyText } from "../lib/bytes";
import { type Members, mergeEdit } from "../lib/json";
import { LastingError } from "../lib/load";
import { api, hasCode } from "./api";

const NEEDS_SYSTEM_ACCOUNT = 19300;

/** As the flags of `holdwater key create`. */
export const GRANT_KINDS = ["kv", "bucket", "stream", "pub", "sub", "redis"] as const;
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
  /** An update that names it fails if the grants have changed. Release 0.5 has none. */
  grants_digest?: string;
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

const byKind = <T>(of: (kind: GrantKind) => T) =>
  Object.fromEntries(GRANT_KINDS.map((kind) => [kind, of(kind)])) as Record<GrantKind, T>;

const membersOf = (key: StoredKey): Members => byKind((kind) => grantsOf(key, kind).join(" "));

/** The user has made `grants` of those of `before`. This applies that to the key as it is now. */
async function mergeGrants(before: StoredKey, grants: Grants) {
  const typed = byKind((kind) => grants[kind].join(" "));
  if (JSON.stringify(typed) === JSON.stringify(membersOf(before))) return undefined;
  const now = (await listKeys()).keys.find((key) => key.access_key === before.access_key);
  if (!now) throw new Error("Somebody revoked this key meanwhile.");
  const merged = mergeEdit(membersOf(before), typed, membersOf(now));
  const lists = byKind((kind) =>
    merged[kind] === typed[kind] ? grants[kind] : grantsOf(now, kind),
  );
  return { ...requestFor(lists), grants_digest: now.grants_digest };
}

/** With a `ttl` of 0 the key keeps its expiry. The result is null if there is nothing to change. */
export async function updateKey(key: StoredKey, grants: Grants, ttl: number | "never") {
  const life = ttl === "never" ? { never_expires: true } : { ttl };
  const rights = await mergeGrants(key, grants);
  if (!rights && !ttl) return null;
  return api<Outcome>("HW.S3KEY.UPDATE", { access_key: key.access_key, ...rights, ...life });
}

export function rotateKey({ access_key }: StoredKey, keep: number) {
  return askForSecret("ROTATE", { access_key, keep });
}

export function revokeKey({ access_key }: StoredKey) {
  return api<Outcome>("HW.S3KEY.REVOKE", { access_key });
}
