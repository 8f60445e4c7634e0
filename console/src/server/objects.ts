// An object store: a stream with a description and chunks for each object, as all clients write it.
import { nuid } from "@nats-io/nats-core";
import { sha256 } from "js-sha256";
import { fromBase64, lossyText, toBase64Url, utf8 } from "../lib/bytes";
import { LastingError } from "../lib/load";
import { ApiError, explain, hasCode, publish, TIMEOUT_MS, WRONG_LAST_SEQUENCE } from "./api";
import { listKeys } from "./keys";
import { getMessage, type Message } from "./messages";
import { connection } from "./session";
import { getStream, purge } from "./streams";

const CHUNK_BYTES = 128 * 1024;
const CHUNKS_IN_FLIGHT = 8;
const STALL_MS = 2000;
const UPLOAD_TRIES_MAX = 3;
const RANGE_BYTES = 1024 * 1024;

interface Description {
  name: string;
  bucket: string;
  nuid: string;
  size: number;
  chunks: number;
  mtime: string;
  digest?: string;
  description?: string;
  deleted?: boolean;
  metadata?: Record<string, string> | null;
  headers?: Record<string, string[]> | null;
  hw_s3?: {
    etag?: string;
    tags?: Record<string, string>;
    version?: string;
    null_version?: string;
    modified?: number;
  };
  options?: { max_chunk_size?: number; link?: { bucket: string; name?: string } };
}

/** Where a description is stored. */
interface Place {
  subject: string;
  seq: number;
}

export type StoredObject = Description & Place;

export interface Transfer {
  signal: AbortSignal;
  onProgress: (bytes: number) => void;
}

const CHANGED = "Somebody changed the object meanwhile.";

const metaSubject = (store: string, name: Iterable<number>) => `$O.${store}.M.${toBase64Url(name)}`;
const chunkSubject = (store: string, id: string) => `$O.${store}.C.${id}`;

/** Whoever may publish can store any bytes as a description: null for those that are none. */
function parse(
  store: string,
  { subject, seq, time, data }: Omit<Message, "headers">,
): StoredObject | null {
  try {
    const object: Description = JSON.parse(lossyText(data));
    const modified = object.hw_s3?.modified;
    if (modified) time = new Date(modified / 1e6).toISOString();
    return typeof object.name === "string"
      ? { ...object, size: Number(object.size) || 0, bucket: store, subject, seq, mtime: time }
      : null;
  } catch {
    return null;
  }
}

async function readDescriptions(store: string, prefix: string, after?: string) {
  const { keys, last } = await listKeys(`OBJ_${store}`, {
    prefix,
    values: true,
    limit: 1000,
    after,
  });
  const objects = keys.map(({ key, value, seq = 0, time = "" }) =>
    parse(store, { subject: key, seq, time, data: fromBase64(value) }),
  );
  return { objects, last };
}

/** The JavaScript client encodes names in Latin-1, and the Java client in base64 with + and /. */
function subjectsOf(store: string, name: string): Set<string> {
  const codes = [...name].map((letter) => letter.charCodeAt(0));
  const plain = toBase64Url(utf8(name)).replaceAll("-", "+").replaceAll("_", "/");
  const subjects = new Set([metaSubject(store, utf8(name)), `$O.${store}.M.${plain}`]);
  if (codes.every((code) => code <= 0xff)) subjects.add(metaSubject(store, codes));
  return subjects;
}

/** Also a deleted one. */
export async function getObject(store: string, name: string): Promise<StoredObject | null> {
  const get = (subject: string) => getMessage(`OBJ_${store}`, { last_by_subj: subject });
  const messages = await Promise.all([...subjectsOf(store, name)].map(get));
  const newest = messages.reduce((a, b) => ((b?.seq ?? 0) > (a?.seq ?? 0) ? b : a));
  return newest && parse(store, newest);
}

export async function readRange(
  { bucket, name }: StoredObject,
  offset: number,
  length: number,
): Promise<Blob> {
  const subject = `$JS.API.HW.OBJECT.GET.${bucket}`;
  const parts: BlobPart[] = [];
  try {
    const body = JSON.stringify({ name, offset, length });
    for await (const { headers, data } of await connection().requestMany(subject, body, {
      strategy: "sentinel",
      maxWait: TIMEOUT_MS,
    })) {
      if (headers?.code === 204) return new Blob(parts);
      if (headers?.code) throw new ApiError(headers.code, headers.description);
      parts.push(data.slice());
    }
  } catch (error) {
    throw explain(error, subject);
  }
  throw new Error("The transfer broke off.");
}

/** Checks the digest. */
export async function readObject(object: StoredObject, transfer?: Transfer): Promise<Blob> {
  const hash = sha256.create();
  const parts: Blob[] = [];
  for (let offset = 0; offset < object.size; offset += RANGE_BYTES) {
    transfer?.signal.throwIfAborted();
    const part = await readRange(object, offset, Math.min(RANGE_BYTES, object.size - offset));
    hash.update(await part.arrayBuffer());
    parts.push(part);
    transfer?.onProgress(offset + part.size);
  }
  const digest = toBase64Url(hash.digest()).replace("=", ""); // some clients leave out the padding
  if (object.digest && !object.digest.includes(digest))
    throw new LastingError("The bytes do not match the object's digest.");
  return new Blob(parts, { type: "application/octet-stream" });
}

async function describe(object: Description, { subject, seq }: Place): Promise<void> {
  try {
    await publish(subject, JSON.stringify(object), [
      ["Nats-Rollup", "sub"],
      ["Nats-Expected-Last-Subject-Sequence", String(seq)],
    ]);
  } catch (error) {
    throw hasCode(error, WRONG_LAST_SEQUENCE) ? new LastingError(CHANGED) : error;
  }
}

/** An id with a wildcard would purge the chunks of other objects. */
async function dropChunks(store: string, id = ""): Promise<void> {
  if (/^[\w-]+$/.test(id)) await purge(`OBJ_${store}`, { filter: chunkSubject(store, id) });
}

/** The chunks that were on their way to the old leader may be lost, and get no answer then. */
class LeaderChanged extends Error {}

/** The result is empty while that is not known, and on a single server. */
async function leadershipOf(store: string): Promise<string> {
  const cluster = (await getStream(`OBJ_${store}`).catch(() => undefined))?.cluster;
  return cluster?.leader && cluster.replicas ? `${cluster.leader} ${cluster.leader_since}` : "";
}

/** This waits for all `acks`, unless they stall or fail and the store has another leader. */
async function awaitChunks(store: string, leadership: string, acks: Promise<unknown>[]) {
  // After a failure, no chunk may arrive behind the cleanup.
  const settled = Promise.allSettled(acks);
  for (;;) {
    const stalled = new Promise<void>((resolve) => setTimeout(resolve, STALL_MS));
    const results = await Promise.race([settled, stalled]);
    if (results?.every(({ status }) => status === "fulfilled")) return;
    const now = await leadershipOf(store);
    if (now && now !== leadership)
      throw new LeaderChanged("The store's leader changed during the upload.");
    if (results) await Promise.all(acks);
  }
}

async function writeChunks(
  store: string,
  id: string,
  file: File,
  { signal, onProgress }: Transfer,
) {
  const subject = chunkSubject(store, id);
  const leadership = await leadershipOf(store);
  const chunkBytes = Math.min(CHUNK_BYTES, connection().info?.max_payload ?? CHUNK_BYTES);
  const windowBytes = chunkBytes * CHUNKS_IN_FLIGHT;
  const hash = sha256.create();
  for (let offset = 0; offset < file.size; offset += windowBytes) {
    const bytes = new Uint8Array(await file.slice(offset, offset + windowBytes).arrayBuffer());
    const acks = [];
    for (let at = 0; at < bytes.length; at += chunkBytes)
      acks.push(publish(subject, bytes.subarray(at, at + chunkBytes)));
    hash.update(bytes);
    await awaitChunks(store, leadership, acks);
    signal.throwIfAborted();
    onProgress(offset + bytes.length);
  }
  return {
    size: file.size,
    chunks: Math.ceil(file.size / chunkBytes),
    digest: `SHA-256=${toBase64Url(hash.digest())}`,
    options: { max_chunk_size: chunkBytes },
  };
}

/** Replaces `old`, which stays whole until the new object is. */
export async function writeObject(
  store: string,
  file: File,
  old: StoredObject | null,
  transfer: Transfer,
  triesLeft = UPLOAD_TRIES_MAX - 1,
): Promise<void> {
  const id = nuid.next();
  let content;
  try {
    content = await writeChunks(store, id, file, transfer);
    const headers = file.type ? { "Content-Type": [file.type] } : undefined;
    await describe(
      {
        name: file.name,
        bucket: store,
        nuid: id,
        mtime: new Date().toISOString(),
        headers,
        ...content,
      },
      old ?? { subject: metaSubject(store, utf8(file.name)), seq: 0 },
    );
  } catch (error) {
    // A description that got no answer may be stored, and needs its chunks then.
    const isRefused = error instanceof ApiError || error instanceof LastingError;
    if (!content || isRefused) await dropChunks(store, id).catch(() => {});
    if (error instanceof LeaderChanged && triesLeft && !transfer.signal.aborted)
      return writeObject(store, file, old, transfer, triesLeft - 1);
    throw error;
  }
  if (old) await dropChunks(store, old.nuid);
}

export async function deleteObject({ subject, seq, ...object }: StoredObject): Promise<void> {
  await describe({ ...object, deleted: true, size: 0, chunks: 0, digest: "" }, { subject, seq });
  await dropChunks(object.bucket, object.nuid);
}

/** This deletes the object only if its description is still the listed message `seq`. */
export async function deleteListed(store: string, name: string, seq: number): Promise<void> {
  const message = await getMessage(`OBJ_${store}`, { seq });
  if (message) {
    const object = parse(store, message);
    if (!object) throw new Error("Its description cannot be read.");
    return deleteObject(object);
  }
  const newer = await getObject(store, name);
  if (newer && !newer.deleted) throw new Error(CHANGED);
}

/** Newest first. Their subjects are in docs/internals/format.md. */
export async function listVersions(store: string, name: string) {
  const current = await getObject(store, name);
  const prefix = `$HW.V.${toBase64Url(utf8(name))}.`;
  const versions: StoredObject[] = [];
  let after: string | undefined;
  do {
    const page = await readDescriptions(store, prefix, after);
    versions.push(...page.objects.filter((object) => object !== null));
    after = page.last;
  } while (after);
  if (current && (!current.deleted || current.hw_s3?.version)) versions.push(current);
  return { current, versions: versions.reverse() };
}

/** The server makes a new version of it, which shares the chunks. */
export function restoreVersion({ subject, seq, ...version }: StoredObject, current: Place) {
  return describe(version, current);
}
