// Streams and consumers: by the API with the user's rights, or from monitoring without a login.
import type { ConsumerInfo, StreamConfig, StreamInfo } from "@nats-io/jetstream";
import { api, apiList } from "./api";
import { page } from "./monitoring";
import { session } from "./session";

const LISTS_AT_ONCE = 16;

/** Only monitoring, which sees all accounts, names the account. */
export type Stream = StreamInfo & { account?: string };
export type Consumer = ConsumerInfo & { account?: string };

export const isOpen = (): boolean => session.value.state === "open";

async function monitored(query: string) {
  const jsz = await page("jsz", `?streams=1&config=1${query}`);
  if (jsz.disabled) throw new Error("JetStream is off. Start the server with --jetstream.");
  return (jsz.account_details ?? []).flatMap(({ name, stream_detail = [] }) =>
    stream_detail.map((stream) => ({ ...stream, account: name === "$G" ? undefined : name })),
  );
}

export function listStreams(): Promise<Stream[]> {
  return isOpen() ? apiList("STREAM.LIST", "streams") : monitored("");
}

export async function getStream(name: string, account?: string): Promise<Stream> {
  if (isOpen()) return api(`STREAM.INFO.${name}`);
  const all = await monitored(account ? `&acc=${encodeURIComponent(account)}` : "");
  const stream = all.find(({ config }) => config.name === name);
  if (!stream) throw new Error(`This server has no stream ${name}.`);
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
        .filter(({ state }) => state.consumer_count)
        .map(({ config }) => config.name);
  const lists: Consumer[][] = [];
  while (names.length) {
    const some = names.splice(0, LISTS_AT_ONCE);
    lists.push(
      ...(await Promise.all(
        some.map((name) => apiList<Consumer>(`CONSUMER.LIST.${name}`, "consumers")),
      )),
    );
  }
  return lists.flat();
}

/** Without a time, the consumer resumes. */
export function pauseConsumer({ stream_name, name }: Consumer, until?: Date): Promise<unknown> {
  return api(`CONSUMER.PAUSE.${stream_name}.${name}`, { pause_until: until });
}
