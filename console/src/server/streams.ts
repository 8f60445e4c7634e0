// Streams and consumers: by the API with the user's rights, or from monitoring without a login.
import type { ConsumerInfo, StreamInfo } from "@nats-io/jetstream";
import { type Members, membersOf, mergeEdit, objectText } from "../lib/json";
import { api, ApiError, apiList, apiText, hasCode, INVALID_JSON, NO_STREAM } from "./api";
import { diagnosis, isDown, type Trouble, troubleOf } from "./cluster";
import { page } from "./monitoring";
import { samples } from "./samples";
import { session } from "./session";

const LISTS_AT_ONCE = 16;

/** Only monitoring, which sees all accounts, names the account. */
export type Stream = StreamInfo & { account?: string };
export type Consumer = ConsumerInfo & { account?: string; hw_progress?: Progress };

/** This is the leader's judgement of a durable consumer, which `holdwater status` shares. */
export interface Progress {
  state: string;
  stuck: boolean;
  since?: string;
  text: string;
  next?: string;
  blocked?: boolean;
  message?: { seq: number; delivered?: string; ack_subject?: string };
}

/** Without info if no server has told of it. */
export type Listed = { name: string; account?: string; info?: Stream };

const shownAccount = (name: string) => (name === "$G" ? undefined : name);

export const isOpen = (): boolean => session.value.state === "open";

/** Monitoring has the figures of this server's replica, which may be the one that is behind. */
export function hasFigures(trouble?: Trouble): boolean {
  const own = samples.value.at(-1)?.varz.server_name;
  return !isDown(trouble) && (isOpen() || !trouble?.waits_for.some(({ name }) => name === own));
}

async function monitored(query: string) {
  const jsz = await page("jsz", `?streams=1&config=1${query}`);
  if (jsz.disabled) throw new Error("JetStream is off. Start the server with --jetstream.");
  return (jsz.account_details ?? []).flatMap(({ name, stream_detail = [] }) =>
    stream_detail.map((stream) => ({ ...stream, account: shownAccount(name) })),
  );
}

export const idOf = ({ account, name }: Listed): string => `${account} ${name}`;

function merge(infos: Stream[], others: Listed[]): Listed[] {
  const known = infos.map((info) => ({ name: info.config.name, account: info.account, info }));
  const ids = new Set(known.map(idOf));
  return [...known, ...others.filter((other) => !ids.has(idOf(other)))];
}

export async function listStreams(): Promise<Listed[]> {
  if (isOpen()) {
    const { items, missing } = await apiList<Stream>("STREAM.LIST", "streams");
    return merge(
      items,
      missing.map((name) => ({ name })),
    );
  }
  const here = await monitored("");
  const degraded = diagnosis.value?.streams ?? [];
  return merge(
    here,
    degraded.map(({ name, account }) => ({ name, account: shownAccount(account) })),
  );
}

export async function getStream(name: string, account?: string): Promise<Stream> {
  if (isOpen()) return api(`STREAM.INFO.${name}`);
  const all = await monitored(account ? `&acc=${encodeURIComponent(account)}` : "");
  const stream = all.find(({ config }) => config.name === name);
  if (!stream)
    throw new Error(`This server has no ${diagnosis.value ? "replica of" : "stream"} ${name}.`);
  return stream;
}

export function createStream(name: string, config: Members): Promise<unknown> {
  return apiText(`STREAM.CREATE.${name}`, objectText({ ...config, name: JSON.stringify(name) }));
}

async function configOf(call: string): Promise<Members> {
  return membersOf(membersOf(await apiText(call)).config!);
}

export const streamConfig = (name: string): Promise<Members> => configOf(`STREAM.INFO.${name}`);

/** Changes only the fields in which `after` differs from `before`. */
export async function updateStream(name: string, before: Members, after: Members): Promise<void> {
  const config = mergeEdit(before, after, await streamConfig(name));
  // The server refuses a duplicate window that is longer than the time to live.
  const age = Number(config.max_age);
  if (
    after.duplicate_window === before.duplicate_window &&
    age > 0 &&
    Number(config.duplicate_window) > age
  )
    config.duplicate_window = config.max_age;
  await apiText(`STREAM.UPDATE.${name}`, objectText(config));
}

export function deleteMessage(stream: string, seq: number): Promise<unknown> {
  return api(`STREAM.MSG.DELETE.${stream}`, { seq, no_erase: true });
}

export function deleteStream(name: string): Promise<unknown> {
  return api(`STREAM.DELETE.${name}`);
}

export function purge(
  name: string,
  what: { filter?: string; keep?: number },
): Promise<{ purged: number }> {
  return api(`STREAM.PURGE.${name}`, what);
}

/** Release 0.5 refuses the field `hw_progress`. */
function consumersOf(stream: string) {
  const list = (more?: object) => apiList<Consumer>(`CONSUMER.LIST.${stream}`, "consumers", more);
  return list({ hw_progress: true }).catch((error: unknown) =>
    hasCode(error, INVALID_JSON) ? list() : Promise.reject(error),
  );
}

/** This lists one stream's consumers, or all. `unknown` names the streams that cannot tell theirs. */
export async function listConsumers(only?: string) {
  const all = { consumers: [] as Consumer[], unknown: [] as string[] };
  const streams = only ? [] : await listStreams();
  const isUp = ({ name, info, account }: Listed) => info && !isDown(troubleOf(name, info, account));
  all.unknown = streams.filter((stream) => !isUp(stream)).map(({ name }) => name);
  if (!isOpen()) {
    all.consumers = (await monitored("&consumers=1&hw-progress=1"))
      .filter(({ config }) => !only || config.name === only)
      .flatMap(({ account, consumer_detail = [] }) =>
        consumer_detail.map((info) => ({ ...info, account })),
      );
    return all;
  }
  async function ask(name: string) {
    try {
      const { items, missing } = await consumersOf(name);
      if (missing.length) all.unknown.push(name);
      return items;
    } catch (error) {
      if (only || !(error instanceof ApiError)) throw error;
      if (error.code !== NO_STREAM) all.unknown.push(name);
      return [];
    }
  }
  const names = only
    ? [only]
    : streams
        .filter((stream) => isUp(stream) && stream.info?.state.consumer_count)
        .map(({ name }) => name);
  while (names.length)
    all.consumers = all.consumers.concat(
      ...(await Promise.all(names.splice(0, LISTS_AT_ONCE).map(ask))),
    );
  return all;
}

/** Monitoring has the info of this server's replica, and only the leader counts what is pending. */
export function isFromLeader({ cluster }: Consumer): boolean {
  if (!cluster) return true;
  return (
    !!cluster.leader && (isOpen() || cluster.leader === samples.value.at(-1)?.varz.server_name)
  );
}

/** Without a time, the consumer resumes. */
export function pauseConsumer({ stream_name, name }: Consumer, until?: Date): Promise<unknown> {
  return api(`CONSUMER.PAUSE.${stream_name}.${name}`, { pause_until: until });
}

/** With a single filter in `filter_subjects` too. */
export async function consumerConfig({ stream_name, name }: Consumer): Promise<Members> {
  const { filter_subject, ...config } = await configOf(`CONSUMER.INFO.${stream_name}.${name}`);
  return filter_subject ? { ...config, filter_subjects: `[${filter_subject}]` } : config;
}

/** A single filter goes into the request's subject, where permissions can restrict it. */
export function putConsumer(
  stream: string,
  name: string,
  action: "create" | "update",
  config: Members,
): Promise<unknown> {
  const filters: string[] | null = JSON.parse(config.filter_subjects ?? "null");
  if (filters?.length === 1 && !config.filter_subject)
    config = { ...config, filter_subject: JSON.stringify(filters[0]), filter_subjects: undefined };
  const filter: string = JSON.parse(config.filter_subject ?? '""');
  return apiText(
    `CONSUMER.CREATE.${stream}.${name}${filter ? `.${filter}` : ""}`,
    objectText({
      stream_name: JSON.stringify(stream),
      action: JSON.stringify(action),
      config: objectText(config),
    }),
  );
}

export function deleteConsumer({ stream_name, name }: Consumer): Promise<unknown> {
  return api(`CONSUMER.DELETE.${stream_name}.${name}`);
}

/** From this time on, in milliseconds, the server has set the authors. Undefined: it sets none. */
export function auditedSince({ metadata }: Stream["config"]): number | undefined {
  if (metadata?.["holdwater.audit"] !== "true") return undefined;
  return Date.parse(metadata["_holdwater.audit_since"] ?? "") || 0;
}
