// Requests to JetStream and to services, and their failures in words for people.
import type { PubAck } from "@nats-io/jetstream";
import {
  createInbox,
  headers,
  type Msg,
  type Payload,
  PermissionViolationError,
  RequestError,
  TimeoutError,
} from "@nats-io/nats-core";
import { duration, size } from "../lib/format";
import { LastingError } from "../lib/load";
import { isLiteral, isPattern } from "../lib/subject";
import { diagnosis } from "./cluster";
import { connection, signedInKey, violation } from "./session";

export const TIMEOUT_MS = 30_000;
const UNAVAILABLE = 10008;
const ACCOUNT_WITHOUT_JETSTREAM = 10039;
const KEY_LACKS_GRANT = 19120;
export const NO_CONSUMER = 10014;
export const NO_STREAM = 10059;
export const NO_MESSAGE = 10037;
export const INVALID_JSON = 10025;
export const WRONG_LAST_SEQUENCE = 10071;

export type Header = [name: string, value: string];

function refusalOf(code: number, description: string): string {
  if (code === UNAVAILABLE && diagnosis.value?.status === "outage")
    return "The cluster cannot answer this during the outage. The notice at the top says what to do.";
  if (code === ACCOUNT_WITHOUT_JETSTREAM)
    return "This login's account has no JetStream, and the system account never has. To see data, sign in with a key, or as a user of the application's account: holdwater init calls that user app.";
  return `The server says: ${description}.`;
}

export class ApiError extends Error {
  constructor(
    readonly code: number,
    description: string,
  ) {
    super(refusalOf(code, description));
  }
}

export function hasCode(error: unknown, code: number): boolean {
  return error instanceof ApiError && error.code === code;
}

function whyNobodyAnswers(subject: string): string {
  if (subject.startsWith("$JS.API."))
    return `Nothing answers at ${subject}. Is JetStream on for this account?`;
  return subject.startsWith("$JS.ACK.")
    ? "The consumer did not take this. It is gone or offline, or your key may only read its stream."
    : `Nothing was stored, as the bucket or stream for ${subject} was deleted or is offline.`;
}

export function explain(error: unknown, subject: string): unknown {
  const cause = error instanceof RequestError ? error.cause : error;
  if (cause instanceof PermissionViolationError) {
    const verb = cause.operation === "publish" ? "publish" : "subscribe";
    const key = signedInKey();
    if (key && verb === "subscribe")
      return new LastingError(`The server refuses this: key ${key} lacks --sub ${cause.subject}.`);
    return new LastingError(`Your login may not ${verb} to ${cause.subject}.`);
  }
  if (error instanceof RequestError && error.isNoResponders())
    return new Error(whyNobodyAnswers(subject));
  if (error instanceof TimeoutError || error instanceof RequestError)
    return new Error("No answer came from the server. A write may or may not have been stored.");
  return error;
}

function headersOption(list: Header[]) {
  const all = headers();
  for (const [name, value] of list) all.append(name, value);
  return list.length ? { headers: all } : {};
}

/** Names come from the URL, so they are checked before they go into the protocol. */
function check(subject: string, payload: Payload): void {
  const max = connection().info?.max_payload ?? Infinity;
  const mayEndInFilter = subject.startsWith("$JS.API.CONSUMER.CREATE.");
  if (!(mayEndInFilter ? isPattern : isLiteral)(subject))
    throw new LastingError(
      `"${subject}" is no valid subject: it has a blank, a wildcard or an empty part.`,
    );
  if (payload.length > max)
    throw new LastingError(`The server takes at most ${size(max)} in a message.`);
}

/** The server names the grant that a key lacks in its answer, but the client ends the request at
 * the protocol error before that. So this repeats the request with an inbox of its own. */
async function askForMissingGrant(
  error: unknown,
  subject: string,
  payload: Payload,
  list: Header[],
): Promise<Msg> {
  const cause = error instanceof RequestError ? error.cause : error;
  if (signedInKey() && cause instanceof PermissionViolationError) {
    const reply = createInbox();
    const answers = connection().subscribe(reply, { max: 1, timeout: TIMEOUT_MS });
    connection().publish(subject, payload, { reply, ...headersOption(list) });
    for await (const answer of answers) if (answer.data.length) return answer;
  }
  throw error;
}

function ask(subject: string, payload: Payload, list: Header[]): Promise<Msg> {
  check(subject, payload);
  return connection()
    .request(subject, payload, { timeout: TIMEOUT_MS, ...headersOption(list) })
    .catch((error: unknown) => askForMissingGrant(error, subject, payload, list))
    .catch((error: unknown) => Promise.reject(explain(error, subject)));
}

function throwIfRefused(reply: Msg): void {
  if (!reply.data.length) return;
  const { error } = reply.json<{ error?: { err_code: number; description: string } }>();
  if (error?.err_code === KEY_LACKS_GRANT)
    throw new LastingError(`The server refuses this: ${error.description}.`);
  if (error) throw new ApiError(error.err_code, error.description);
}

async function request(subject: string, payload: Payload, list: Header[]): Promise<Msg> {
  const reply = await ask(subject, payload, list);
  if (!reply.string().startsWith("{"))
    throw new Error(`A subscriber of ${subject} answered before JetStream did.`);
  throwIfRefused(reply);
  return reply;
}

/** For JSON whose numbers must stay exact, and for a body that is no JSON. */
export async function apiText(call: string, body: Payload = ""): Promise<string> {
  return (await request(`$JS.API.${call}`, body, [])).string();
}

export async function api<T>(call: string, body?: object): Promise<T> {
  return JSON.parse(await apiText(call, JSON.stringify(body)));
}

/**
 * The server also reports success if the same thing exists, so this first sends the request `info`,
 * which must fail with the code `absent`. The result is what the user is told.
 */
export async function createNew(
  name: string,
  info: string,
  absent: number,
  create: () => Promise<unknown>,
): Promise<string> {
  const failure = await api(info).then(
    () => new Error(`${name} exists already. Nothing was changed.`),
    (error: unknown) => error,
  );
  const mayNotAsk = failure instanceof LastingError;
  if (!mayNotAsk && !hasCode(failure, absent)) throw failure;
  await create();
  return mayNotAsk
    ? `${name} exists. Your login may not ask whether it is new.`
    : `Created ${name}.`;
}

/** All pages of a list. `missing` names those of which no server has told. */
export async function apiList<T>(call: string, field: "streams" | "consumers", more?: object) {
  type Page = Record<typeof field, T[] | null> & {
    total: number;
    limit: number;
    missing?: string[];
  };
  const all = { items: [] as T[], missing: [] as string[] };
  for (let offset = 0; ;) {
    const page = await api<Page>(call, { offset, ...more });
    const [items, missing] = [page[field] ?? [], page.missing ?? []];
    all.items.push(...items);
    all.missing.push(...missing);
    const covered = missing.length ? page.limit : items.length;
    offset += covered;
    if (!covered || offset >= page.total) return all;
  }
}

export async function publish(
  subject: string,
  payload: Payload,
  list: Header[] = [],
): Promise<PubAck> {
  return (await request(subject, payload, list)).json();
}

/** The reply to an acknowledgement is empty, and comes when that is stored. */
export async function acknowledge(subject: string, kind: string): Promise<void> {
  await ask(subject, kind, []).then(throwIfRefused);
}

/** Publishes without asking for an acknowledgement. */
export async function send(subject: string, payload: Payload, list: Header[]): Promise<void> {
  check(subject, payload);
  let refusal: unknown;
  const listener = () => violation.value?.subject === subject && (refusal = violation.value);
  violation.listeners.add(listener);
  try {
    connection().publish(subject, payload, headersOption(list));
    await connection().flush();
    await new Promise((resolve) => setTimeout(resolve)); // the client reports errors through a queue
  } finally {
    violation.listeners.delete(listener);
  }
  if (refusal) throw explain(refusal, subject);
}

export async function askService(
  subject: string,
  payload: Payload,
  list: Header[],
  timeoutMs: number,
): Promise<Msg> {
  check(subject, payload);
  try {
    return await connection().request(subject, payload, {
      timeout: timeoutMs,
      ...headersOption(list),
    });
  } catch (error) {
    if (error instanceof RequestError && error.isNoResponders())
      throw new Error(`Nobody subscribes to ${subject}.`);
    if (error instanceof TimeoutError)
      throw new Error(`No reply came within ${duration(timeoutMs * 1e6)}.`);
    throw explain(error, subject);
  }
}
