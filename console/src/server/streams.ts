// Streams and consumers: by the API with the user's rights, or from monitoring without a login.
import type { ConsumerInfo, StreamConfig, StreamInfo } from "@nats-io/jetstream";
import { api, apiList } from "./api";
import { diagnosis, isDown, type Trouble } from "./cluster";
import { page } from "./monitoring";
import { samples } from "./samples";
import { session } from "./session";

const LISTS_AT_ONCE = 16;

/** Only monitoring, which sees all accounts, names the account. */
export type Stream = StreamInfo & { account?: string };
export type Consumer = ConsumerInfo & { account?: string };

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

export function createStream(config: Partial<StreamConfig>): Promise<Stream> {
  return api(`STREAM.CREATE.${config.name}`, config);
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

/** Of one stream, or of all. */
export async function listConsumers(only?: string): Promise<Consumer[]> {
  if (!isOpen())
    return (await monitored("&consumers=1"))
      .filter(({ config }) => !only || config.name === only)
      .flatMap(({ account, consumer_detail = [] }) =>
        consumer_detail.map((info) => ({ ...info, account })),
      );
  const names = only
    ? [only]
    : (await listStreams())
        .filter(({ info }) => info?.state.consumer_count)
        .map(({ name }) => name);
  const lists: Consumer[][] = [];
  while (names.length) {
    const some = names.splice(0, LISTS_AT_ONCE);
    lists.push(
      ...(await Promise.all(
        some.map(
          async (name) => (await apiList<Consumer>(`CONSUMER.LIST.${name}`, "consumers")).items,
        ),
      )),
    );
  }
  return lists.flat();
}

/** Without a time, the consumer resumes. */
export function pauseConsumer({ stream_name, name }: Consumer, until?: Date): Promise<unknown> {
  return api(`CONSUMER.PAUSE.${stream_name}.${name}`, { pause_until: until });
}
