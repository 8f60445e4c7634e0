// Follows the changes of a bucket with an ephemeral push consumer.
import { createInbox, type Msg } from "@nats-io/nats-core";
import { LastingError, rest } from "../lib/load";
import { isPattern, whyNoPattern } from "../lib/subject";
import { api, explain } from "./api";
import { headersOf, type Message } from "./messages";
import { connection, inboxPrefix } from "./session";

const HEARTBEAT_MS = 5000;
const FLOW_DELAY_MS = 100; // keeps a busy bucket from flooding the page

export interface Watch {
  stream: string;
  filter: string;
  /** The last sequence that was seen; the watch moves it on. */
  position: { seq: number };
  signal: AbortSignal;
  onMessage: (message: Message) => void;
  /** With undefined when the watch runs. */
  onError: (error: unknown) => void;
}

/** The reply subject has 9 tokens, or more with domain and account in front. */
function messageOf(msg: Msg): Message {
  const { subject, reply = "", data } = msg;
  const tokens = reply.split(".");
  const [seq, , ns] = tokens.slice(tokens.length === 9 ? 5 : 7);
  return {
    subject,
    data,
    seq: Number(seq),
    time: new Date(Number(ns) / 1e6).toISOString(),
    headers: headersOf(msg),
  };
}

/** Returns when the connection or the consumer is gone. */
async function consume({
  stream,
  filter,
  position,
  signal,
  onMessage,
  onError,
}: Watch): Promise<void> {
  if (!isPattern(filter)) throw new LastingError(whyNoPattern(filter));
  const inbox = createInbox(inboxPrefix());
  const subscription = connection().subscribe(inbox);
  const end = () => subscription.unsubscribe();
  signal.addEventListener("abort", end);
  let isAlive = true;
  const watchdog = setInterval(() => (isAlive ? (isAlive = false) : end()), 3 * HEARTBEAT_MS);
  try {
    await api(`CONSUMER.CREATE.${stream}`, {
      stream_name: stream,
      config: {
        description: "A watch of the console",
        deliver_subject: inbox,
        filter_subject: filter,
        deliver_policy: "by_start_sequence",
        opt_start_seq: position.seq + 1,
        ack_policy: "none",
        flow_control: true,
        idle_heartbeat: HEARTBEAT_MS * 1e6,
        mem_storage: true,
        num_replicas: 1,
      },
    });
    onError(undefined);
    for await (const msg of subscription) {
      isAlive = true;
      if (msg.headers?.code !== 100) {
        const message = messageOf(msg);
        position.seq = message.seq;
        onMessage(message);
      } else if (msg.reply) {
        await rest(FLOW_DELAY_MS);
        msg.respond();
      }
    }
  } finally {
    clearInterval(watchdog);
    signal.removeEventListener("abort", end);
    end();
  }
}

/** Runs until the signal, and resumes behind the last message after a reconnect. */
export async function keepWatching(watch: Watch): Promise<void> {
  while (!watch.signal.aborted) {
    try {
      await consume(watch);
    } catch (caught) {
      const error = explain(caught, watch.filter);
      if (!watch.signal.aborted) watch.onError(error);
      if (error instanceof LastingError) return;
    }
    await rest(1000);
  }
}
