// How S3 clients see this server, its object stores and their objects.
import { fromBase64, toHex } from "../lib/bytes";
import { TIMEOUT_MS } from "./api";
import type { Pages } from "./monitoring";
import type { StoredObject } from "./objects";
import { samples } from "./samples";
import { connection } from "./session";

export type S3Port = NonNullable<Pages["varz"]["s3"]>;

export const s3Port = (): S3Port | undefined => samples.value.at(-1)?.varz.s3;

export function endpointOf({ domain, public_host, port, tls_required }: S3Port): string {
  const named = domain ?? (public_host.includes(":") ? `[${public_host}]` : public_host);
  const host = ["0.0.0.0", "[::]"].includes(named) ? location.hostname : named;
  return `http${tls_required ? "s" : ""}://${host}:${port}`;
}

/** The port cannot check a signature with a password's hash. A user who may not ask can try. */
export async function canLoginSign(): Promise<boolean> {
  try {
    const answer = await connection().request("$SYS.REQ.USER.INFO", "", { timeout: TIMEOUT_MS });
    return !answer.json<{ data: { hw_password_is_hashed?: boolean } }>().data.hw_password_is_hashed;
  } catch {
    return true;
  }
}

/** Dots stand for underscores, where that makes a valid S3 name. */
export function s3Name(store: string): string {
  const labels = store.split("_");
  const isValid =
    store.length <= 63 && labels.every((label) => /^(?!-)[a-z\d-]*[a-z\d]$/.test(label));
  return isValid && !/^\d+(_\d+){3}$/.test(store) ? labels.join(".") : store;
}

/** An object that a NATS client wrote has no MD5, so the port derives its ETag from the digest. */
export function etagOf({ hw_s3, digest }: StoredObject): string | undefined {
  if (typeof hw_s3?.etag === "string") return hw_s3.etag;
  const base64 = /^SHA-256=([\w+/-]{43})/.exec(String(digest))?.[1];
  if (!base64) return undefined;
  const bytes = fromBase64(base64.replaceAll("-", "+").replaceAll("_", "/"));
  return `${toHex(bytes.subarray(0, 16)).replaceAll(" ", "")}-1`;
}
