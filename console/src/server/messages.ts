// Reads stored messages without a consumer, so that looking changes nothing, in a work queue either.
import type { Msg } from "@nats-io/nats-core";
import { fromBase64, lossyText } from "../lib/bytes";
import { errorText } from "../lib/format";
import { api, hasCode, type Header, NO_MESSAGE } from "./api";

export interface Message {
  subject: string;
  seq: number;
  time: string;
  headers: Header[];
  data: Uint8Array;
}

type Stored = Omit<Message, "headers" | "data"> & { hdrs?: string; data?: string };
type Query = { seq?: number; last_by_subj?: string; next_by_subj?: string; start_time?: string };

/** Messages of `stream` that match `filter`, with sequences from `first` to `last`. */
export interface Range {
  stream: string;
  filter: string;
  first: number;
  last: number;
}

/** Lines of "Name: value"; others are skipped. */
function parseHeaders(text: string): Header[] {
  return [...text.matchAll(/^([^\s:]+):(.*)$/gm)].map(([, name = "", value = ""]) => [
    name,
    value.trim(),
  ]);
}

/** Throws for a line that is no header. */
export function typedHeaders(text: string): Header[] {
  const wrong = text.split("\n").findIndex((line) => line.trim() && !parseHeaders(line).length);
  if (wrong >= 0) throw new Error(`Line ${wrong + 1} of the headers is not "Name: value".`);
  return parseHeaders(text);
}

/** The server passes on malformed headers, for which the client throws. */
export function headersOf(msg: Msg): Header[] {
  try {
    return [...(msg.headers ?? [])].map(([name, values]) => [name, values.join()]);
  } catch (error) {
    return [["Malformed headers", errorText(error)]];
  }
}

export async function getMessage(stream: string, query: Query): Promise<Message | null> {
  try {
    const { hdrs, data, ...rest } = (
      await api<{ message: Stored }>(`STREAM.MSG.GET.${stream}`, query)
    ).message;
    return { ...rest, headers: parseHeaders(lossyText(fromBase64(hdrs))), data: fromBase64(data) };
  } catch (error) {
    if (hasCode(error, NO_MESSAGE)) return null;
    throw error;
  }
}

async function firstOf({ stream, filter, first, last }: Range): Promise<Message | null> {
  const seq = Math.max(first, 1);
  const message = seq <= last ? await getMessage(stream, { seq, next_by_subj: filter }) : null;
  return message && message.seq <= last ? message : null;
}

/** Oldest first. */
export async function oldestOf(range: Range, limit: number): Promise<Message[]> {
  const message = limit > 0 && (await firstOf(range));
  return message
    ? [message, ...(await oldestOf({ ...range, first: message.seq + 1 }, limit - 1))]
    : [];
}

/**
 * Newest first. The API only looks forward, so this halves the range: O(limit + log range)
 * requests, however large the gaps between the messages are.
 */
export async function newestOf(range: Range, limit: number): Promise<Message[]> {
  const oldest = limit > 0 && (await firstOf(range));
  if (!oldest) return [];
  const middle = Math.floor((oldest.seq + range.last) / 2);
  const upper = newestOf({ ...range, first: middle + 1 }, limit);
  const areAllWanted = range.last - oldest.seq <= limit;
  const left = areAllWanted ? limit : limit - (await upper).length;
  const lower = newestOf({ ...range, first: oldest.seq + 1, last: middle }, left);
  return [...(await Promise.all([upper, lower])).flat(), oldest].slice(0, limit);
}
