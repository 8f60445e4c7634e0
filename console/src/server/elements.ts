// The elements of a Redis collection (HW.ELEMENTS in docs/reference/extensions.md).
import { api } from "./api";
import type { Bucket } from "./bucket";
import { getMessage, type Message } from "./messages";
import { getStream } from "./streams";

/** The subjects of the pages of large collections begin with this. */
const PAGES = "$HW.C";

/** The server's code for a key whose elements it cannot give. */
export const NO_ELEMENTS = 19140;

export type Kind = "list" | "set" | "hash" | "zset" | "stream";

export interface Element {
  /** Of a stream's entry. */
  id?: string;
  /** In base64. */
  texts: string[];
  cut?: boolean;
}

export interface ElementPage {
  kind: Kind;
  length: number;
  elements: Element[];
  next?: string;
}

const headerOf = (message: Message | undefined, name: string) =>
  message?.headers.find(([other]) => other === name)?.[1];

/** The result is undefined for a plain value. */
export function typeOf(message?: Message): string | undefined {
  const type = headerOf(message, "HW-Type");
  return type === "string" ? undefined : type;
}

/** The revision that WATCH compares. A write that only prevents an eviction keeps it. */
export const revisionOf = (message: Message): string =>
  headerOf(message, "HW-Revision") ?? String(message.seq);

/** The value of a large collection only says where its pages are. */
export const isTree = (message?: Message): boolean => !!headerOf(message, "HW-Tree");

export function listElements(bucket: Bucket, key: string, limit: number, cursor?: string) {
  const subject = bucket.prefix + key;
  return api<ElementPage>(`HW.ELEMENTS.${bucket.stream}`, { subject, limit, cursor });
}

/** The result is undefined if the bucket has never had a large collection, which is quick to see. */
export async function countKeysWithoutPages(stream: string): Promise<number | undefined> {
  if (!(await getMessage(stream, { last_by_subj: PAGES }))) return undefined;
  const [{ state }, { count }] = await Promise.all([
    getStream(stream),
    api<{ count: number }>(`HW.KEYS.${stream}`, { prefix: PAGES, count_only: true }),
  ]);
  return Math.max(0, (state.num_subjects ?? 0) - count);
}
