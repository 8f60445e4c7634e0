// The page's one client connection. The login stays in memory and ends with the tab.
import {
  type Authenticator,
  AuthorizationError,
  ConnectionError,
  type NatsConnection,
  PermissionViolationError,
  wsconnect,
} from "@nats-io/nats-core";
import { Cell } from "../lib/cell";
import { errorText } from "../lib/format";
import { reloadAll, rest } from "../lib/load";
import type { AccessKey } from "../lib/presign";
import { page, PageError, type Pages } from "./monitoring";

const CONNECT_MS = 20_000;
const CHECK_MS = 1500;
const KEY_ID = /^HWK[A-Z\d]{17}$/;

export interface Login {
  name: string;
  authenticator?: Authenticator;
  inboxPrefix?: string;
  /** A password or token is also an S3 access key. */
  accessKey?: AccessKey;
  /** Of a stored key, whose `name` here is its id. */
  keyName?: string;
}

export type Session =
  | { state: "starting" }
  | { state: "read-only"; reason: string; failedUrl?: string }
  /** `refused` names the login that the server has stopped accepting. */
  | { state: "signed-out"; url: string; refused?: string }
  /** It stays open while it reconnects, so that views and drafts stay. */
  | { state: "open"; url: string; connection?: NatsConnection; login?: Login };

export const session = new Cell<Session>({ state: "starting" });

function currentConnection(): NatsConnection | undefined {
  return session.value.state === "open" ? session.value.connection : undefined;
}

export function connection(): NatsConnection {
  const current = currentConnection();
  if (!current) throw new Error("The console is not connected to the server.");
  return current;
}

export function inboxPrefix(): string | undefined {
  return session.value.state === "open" ? session.value.login?.inboxPrefix : undefined;
}

export function signedInKey(): string | undefined {
  return session.value.state === "open" ? session.value.login?.keyName : undefined;
}

/** Every key may ask who it is. Without an answer, the page shows its id. */
async function withKeyName(opened: NatsConnection, login: Login): Promise<Login> {
  if (login.keyName || !KEY_ID.test(login.name)) return login;
  try {
    const answer = await opened.request("$SYS.REQ.USER.INFO", "", { timeout: CONNECT_MS });
    return { ...login, keyName: answer.json<{ data: { user: string } }>().data.user };
  } catch {
    return login;
  }
}

/** The latest one. A publish without a reply learns in no other way that it was refused. */
export const violation = new Cell<PermissionViolationError | undefined>(undefined);

async function reportViolations(opened: NatsConnection): Promise<void> {
  for await (const status of opened.status())
    if (status.type === "error" && status.error instanceof PermissionViolationError)
      violation.set(status.error);
}

function become(next: Session): void {
  const old = currentConnection();
  session.set(next);
  void old?.close();
}

/** The client's own reconnect is off: it would queue writes and send them at some later time. */
export async function signIn(url: string, login?: Login): Promise<void> {
  const opened = await wsconnect({
    servers: url,
    name: "Holdwater console",
    authenticator: login?.authenticator,
    inboxPrefix: login?.inboxPrefix,
    reconnect: false,
    ignoreClusterUpdates: true,
    timeout: CONNECT_MS,
    pingInterval: CONNECT_MS,
  });
  login &&= await withKeyName(opened, login);
  become({ state: "open", url, connection: opened, login });
  reloadAll();
  void reportViolations(opened);
  void opened.closed().then(() => {
    if (currentConnection() === opened) session.set({ state: "open", url, login });
  });
}

/** A new page has nothing of what the user saw. */
export function signOut(): void {
  location.reload();
}

/** A browser does not tell why a socket failed, so the reason names the usual causes. */
function afterFailure(url: string, refusal: string, error: unknown): Session {
  const reason = `The console could not connect to ${url}.`;
  if (!(error instanceof ConnectionError))
    return { state: "read-only", reason: `${reason} It got: ${errorText(error)}.` };
  if (!refusal)
    return {
      state: "read-only",
      reason: `${reason} A proxy must pass on WebSockets and the \`Host\` header.`,
    };
  return {
    state: "read-only",
    reason: `${reason} Check that port's certificate and \`allowed_origins\`. ${refusal}`,
    failedUrl: url,
  };
}

/** Connects unless it is connected, or the server would only log another refusal. */
async function connect({
  socket,
  refusal = "",
  needs_login,
}: Pages["console/access"]): Promise<void> {
  if (!socket) return become({ state: "read-only", reason: refusal });
  const url = new URL(socket, location.href).href.replace(/^http/, "ws");
  const now = session.value;
  const refusedUrl =
    now.state === "read-only" ? now.failedUrl : now.state === "signed-out" && now.url;
  if (currentConnection() || refusedUrl === url) return;
  const login = now.state === "open" ? now.login : undefined;
  if (needs_login && !login) return become({ state: "signed-out", url });
  try {
    await signIn(url, login);
  } catch (error) {
    if (error instanceof AuthorizationError)
      become({ state: "signed-out", url, refused: login?.keyName ?? login?.name });
    else if (now.state !== "open") become(afterFailure(url, refusal, error));
  }
}

/** Follows restarts of the server and reloads of its configuration. */
export async function keepConnected(): Promise<never> {
  for (;;) {
    try {
      await connect(await page("console/access"));
    } catch (error) {
      if (error instanceof PageError)
        become({
          state: "read-only",
          reason: "The console has been switched off for this address.",
        });
    }
    await rest(CHECK_MS);
  }
}
