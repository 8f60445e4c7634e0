// The S3 keys that the cluster stores.
import { nkeys } from "@nats-io/nats-core";
import { fromBase64, lossyText } from "../lib/bytes";
import { LastingError } from "../lib/load";
import { api, hasCode } from "./api";

const NEEDS_SYSTEM_ACCOUNT = 19300;

export interface S3Key {
  name: string;
  access_key: string;
  account: string;
  buckets: Record<string, string>;
  kv?: string[];
  stream?: string[];
  pub?: string[];
  sub?: string[];
  expires?: string;
  expired: boolean;
}

export type NewS3Key = S3Key & { secret: string };

export async function listS3Keys() {
  type Page = { keys: S3Key[]; more: boolean; warnings: string[] };
  const keys: S3Key[] = [];
  try {
    for (;;) {
      const page = await api<Page>("HW.S3KEY.LIST", { after: keys.at(-1)?.name });
      keys.push(...page.keys);
      if (!page.more) return { keys, warnings: page.warnings };
    }
  } catch (error) {
    if (!hasCode(error, NEEDS_SYSTEM_ACCOUNT)) throw error;
    throw new LastingError("Sign in as a user of the system account to manage S3 keys.");
  }
}

/** The server encrypts the secret to a key pair that only this call has. */
export async function createS3Key(
  request: Pick<S3Key, "name" | "account" | "buckets"> & { ttl: number },
): Promise<NewS3Key> {
  type Answer = S3Key & { xkey: string; sealed_secret: string };
  const pair = nkeys.createCurve();
  const key = await api<Answer>("HW.S3KEY.CREATE", { ...request, xkey: pair.getPublicKey() });
  const secret = pair.open(fromBase64(key.sealed_secret), key.xkey);
  if (!secret) throw new Error("The secret cannot be decrypted. Revoke the key.");
  return { ...key, secret: lossyText(secret) };
}

export interface Revocation {
  /** The servers that have not confirmed it. */
  unconfirmed: string[];
  /** False: they may still accept the key. */
  enforced?: boolean;
}

export function revokeS3Key({ access_key }: S3Key): Promise<Revocation> {
  return api<Revocation>("HW.S3KEY.REVOKE", { access_key });
}
