// Changes one element of a Redis collection by Redis commands, so the key keeps its type and expiry.
import { fromBase64 } from "../lib/bytes";
import { redisKeyOf } from "../lib/redis-key";
import { type Bucket, latest } from "./bucket";
import { type Element, type Kind, listElements, revisionOf, typeOf } from "./elements";
import { type Command, runCommands } from "./redis";

/** A write to any element between the check and the change means another try. */
const TRIES_MAX = 20;

export interface Collection {
  bucket: Bucket;
  name: string;
  kind: Kind;
}

/** An element as the user saw it: in row `row` of the page that `limit` and `cursor` name. */
export interface Seen {
  element: Element;
  limit: number;
  cursor?: string;
  row: number;
}

const indexOf = ({ cursor = "0", row }: Seen) => String(Number(cursor) + row);

async function isUnchanged({ bucket, name, kind }: Collection, seen: Seen): Promise<boolean> {
  const { elements } = await listElements(bucket, name, seen.limit, seen.cursor);
  const candidates = kind === "list" ? elements.slice(seen.row, seen.row + 1) : elements;
  return candidates.some((other) => JSON.stringify(other) === JSON.stringify(seen.element));
}

/** The result is the first line of the replies. */
async function change(
  collection: Collection,
  seen: Seen | undefined,
  commands: Command[],
): Promise<string> {
  const { bucket, name, kind } = collection;
  const key = redisKeyOf(name);
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const current = await latest(bucket, name);
    if (!current || typeOf(current) !== kind)
      throw new Error("Somebody deleted or replaced this key first. Nothing was written.");
    if (seen && !(await isUnchanged(collection, seen)))
      throw new Error("Somebody changed or moved this element first. Nothing was written.");
    const replies = await runCommands(bucket, [
      ["WATCH", key, revisionOf(current)],
      ...commands.map(([verb, ...words]) => [verb!, key, ...words]),
    ]);
    if (replies) return replies[0]!;
  }
  throw new Error("This key changes too often to be edited here. Nothing was written.");
}

/** `texts` are as those of an Element. A list gets the element at its end. */
export async function addElement(collection: Collection, texts: Uint8Array[]): Promise<void> {
  const commands: Record<Kind, Command> = {
    list: ["RPUSH", ...texts],
    set: ["SADD", ...texts],
    hash: ["HSETNX", ...texts],
    zset: ["ZADD", "NX", ...texts.toReversed()],
    stream: ["XADD", "*", ...texts],
  };
  if ((await change(collection, undefined, [commands[collection.kind]])) === ":0")
    throw new Error("This element exists already. Nothing was written.");
}

/** `text` replaces the element's last text. The entries of a stream cannot be changed. */
export async function editElement(collection: Collection, seen: Seen, text: Uint8Array) {
  const first = fromBase64(seen.element.texts[0]);
  const commands: Record<Kind, Command[]> = {
    list: [["LSET", indexOf(seen), text]],
    // In the other order, a set of one member would be deleted in between, and lose its expiry.
    set: [["SADD", text], ...(String(text) === String(first) ? [] : [["SREM", first]])],
    hash: [["HSET", first, text]],
    zset: [["ZADD", text, first]],
    stream: [],
  };
  await change(collection, seen, commands[collection.kind]);
}

export async function deleteElement(collection: Collection, seen: Seen): Promise<void> {
  const first = fromBase64(seen.element.texts[0]);
  // Redis removes from a list only by value, and the element may have equals.
  const unique = crypto.getRandomValues(new Uint8Array(16));
  const commands: Record<Kind, Command[]> = {
    list: [
      ["LSET", indexOf(seen), unique],
      ["LREM", "1", unique],
    ],
    set: [["SREM", first]],
    hash: [["HDEL", first]],
    zset: [["ZREM", first]],
    stream: [["XDEL", seen.element.id ?? ""]],
  };
  await change(collection, seen, commands[collection.kind]);
}

export const canEdit = (kind: Kind, { cut }: Element): boolean => kind !== "stream" && !cut;

/** A member or field that is cut off cannot be named. */
export const canDelete = (kind: Kind, { cut, texts }: Element): boolean =>
  !cut || kind === "list" || kind === "stream" || texts.length > 1;
