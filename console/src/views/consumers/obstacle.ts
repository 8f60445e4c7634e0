// What holds a consumer up, as far as its info tells, and the message at which it stands.
import { count, plural } from "../../lib/format";
import { getMessage } from "../../server/messages";
import { samples } from "../../server/samples";
import { type Consumer, getStream, isOpen } from "../../server/streams";

const DEFAULT_ACK_WAIT_NS = 30e9;

export interface Obstacle {
  /** For the badge in the list. */
  label: string;
  sentence: string;
  /** Which message shows the cause. */
  message?: "unacknowledged" | "given up";
}

/** Monitoring has the info of this server's replica, and only the leader sees the workers. */
export function seesWorkers({ cluster }: Consumer): boolean {
  return isOpen() || !cluster || cluster.leader === samples.value.at(-1)?.varz.server_name;
}

/** By the server's clock. A restart forgets the time. */
function isLongAgo({ ts, created, config }: Consumer, time = created): boolean {
  return 1e6 * (Date.parse(ts!) - Date.parse(time)) > (config.ack_wait || DEFAULT_ACK_WAIT_NS);
}

/** The library's type says that it is a number. */
export const lastActive = (position: Consumer["delivered"]) =>
  position.last_active as unknown as string | undefined;

const canGiveUp = ({ config }: Consumer) => (config.max_deliver ?? 0) > 0;

const hasGapAtFloor = ({ ack_floor, delivered }: Consumer) =>
  ack_floor.consumer_seq < delivered.consumer_seq;

function lackOfWorkers(consumer: Consumer): Obstacle | undefined {
  const { config, delivered, num_pending, num_ack_pending, num_waiting, push_bound } = consumer;
  const backlog = num_pending + num_ack_pending;
  // A worker that is busy with what it has fetched does not pull meanwhile.
  const isServed = config.deliver_subject
    ? push_bound
    : num_waiting > 0 || (lastActive(delivered) && !isLongAgo(consumer, lastActive(delivered)));
  if (!backlog || isServed) return undefined;
  const missing = config.deliver_subject
    ? `subscribes to ${config.deliver_subject}`
    : "asks for messages";
  return {
    label: "no worker",
    sentence: `No worker ${missing}, so the consumer keeps ${plural(backlog, "message")} waiting.`,
    message: num_ack_pending ? "unacknowledged" : undefined,
  };
}

/** A busy consumer is often at its limit. It is blocked only if the acknowledgements stay away. */
function fullWindow(consumer: Consumer): Obstacle | undefined {
  const { config, ack_floor, num_ack_pending, num_redelivered } = consumer;
  const limit = config.max_ack_pending ?? 0;
  const areAllRetried = !canGiveUp(consumer) && num_redelivered >= num_ack_pending;
  if (limit <= 0 || num_ack_pending < limit) return undefined;
  if (!areAllRetried && !isLongAgo(consumer, lastActive(ack_floor))) return undefined;
  return {
    label: "blocked",
    sentence: `The consumer delivers nothing new, since its workers leave ${plural(num_ack_pending, "message")} unacknowledged, and max_ack_pending is ${count(limit)}.`,
    message: "unacknowledged",
  };
}

/**
 * `num_redelivered` includes the messages that the consumer has given up, unless `max_deliver` is 1.
 * Then they show only while the ack floor stays behind.
 */
function givenUp(consumer: Consumer): Obstacle | undefined {
  const { config, num_ack_pending, num_redelivered } = consumer;
  const least = num_redelivered - num_ack_pending;
  const hasUncounted = !num_ack_pending && hasGapAtFloor(consumer);
  if (!canGiveUp(consumer) || (least <= 0 && !hasUncounted)) return undefined;
  const number = `${num_ack_pending || least <= 0 ? "at least " : ""}${plural(Math.max(least, 1), "message")}`;
  return {
    label: "gave up",
    sentence: `The consumer has given up on ${number} that no worker acknowledged, since max_deliver is ${config.max_deliver}.`,
    message: "given up",
  };
}

function retries({ num_redelivered, num_ack_pending }: Consumer): Obstacle | undefined {
  if (!num_redelivered || !num_ack_pending) return undefined;
  return {
    label: "redelivering",
    sentence: `The consumer has delivered ${plural(num_redelivered, "message")} more than once without getting an acknowledgement.`,
    message: "unacknowledged",
  };
}

/** The first cause that applies: those that stop all deliveries come first. */
export function obstacleOf(consumer: Consumer): Obstacle | undefined {
  if (consumer.cluster && !consumer.cluster.leader)
    return { label: "no leader", sentence: "The consumer delivers nothing, as it has no leader." };
  if (consumer.paused)
    return { label: "paused", sentence: "The consumer delivers nothing, as it is paused." };
  if (!seesWorkers(consumer)) return undefined;
  return lackOfWorkers(consumer) ?? fullWindow(consumer) ?? givenUp(consumer) ?? retries(consumer);
}

/** Undefined: the info does not tell. */
async function searchStart(consumer: Consumer, which: Obstacle["message"]) {
  const { config, ack_floor, delivered, num_ack_pending, stream_name } = consumer;
  // It skips the older messages of each subject.
  const skips = config.deliver_policy === "last_per_subject";
  if (which === "given up") {
    // The floor passes such a message with the next acknowledgement, but a work queue keeps it.
    if ((await getStream(stream_name)).config.retention === "workqueue") return 1;
    if (num_ack_pending || !hasGapAtFloor(consumer)) return undefined;
  } else if (config.max_ack_pending === 1 && (skips || canGiveUp(consumer))) {
    return delivered.stream_seq;
  }
  return skips ? undefined : ack_floor.stream_seq + 1;
}

/** The sequence of that message, or null. The stream has gaps, and messages for other consumers. */
export async function findMessage(consumer: Consumer, which: Obstacle["message"]) {
  const { config, delivered, stream_name } = consumer;
  const seq = await searchStart(consumer, which);
  if (seq === undefined) return null;
  let first = Infinity;
  for (const next_by_subj of config.filter_subjects ?? [config.filter_subject || ">"])
    first = Math.min(first, (await getMessage(stream_name, { seq, next_by_subj }))?.seq ?? first);
  return first <= delivered.stream_seq ? first : null;
}
