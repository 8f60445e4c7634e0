// The page's one client connection. The login stays in memory and ends with the tab.
import {
  type Authenticator,
  AuthorizationError,
  type NatsConnection,
  wsconnect,
} from "@nats-io/nats-core";
import { Cell } from "../lib/cell";
import { reloadAll, rest } from "../lib/load";
import { page, PageError, type Pages } from "./monitoring";

const CONNECT_MS = 20_000;
const CHECK_MS = 1500;

export interface Login {
  name: string;
  authenticator?: Authenticator;
  inboxPrefix?: string;
}

export type Session =
  | { state: "starting" }
  | { state: "read-only"; reason: string; failedUrl?: string }
  | { state: "signed-out"; url: string }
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
  become({ state: "open", url, connection: opened, login });
  reloadAll();
  void opened.closed().then(() => {
    if (currentConnection() === opened) session.set({ state: "open", url, login });
  });
}

/** A new page has nothing of what the user saw. */
export function signOut(): void {
  location.reload();
}

/** Reads the server's greeting only: a try without a login would be logged as a failed one. */
function wantsLogin(url: string): Promise<boolean> {
  const socket = new WebSocket(url);
  return new Promise<boolean>((resolve, reject) => {
    socket.onmessage = async ({ data }) =>
      resolve((await new Response(data).text()).includes('"auth_required":true'));
    socket.onclose = reject;
    setTimeout(reject, CONNECT_MS, new Error("The server has not greeted it yet."));
  }).finally(() => socket.close());
}

function socketUrl(socket: string): string {
  return new URL(socket, location.href).href.replace(/^http/, "ws");
}

async function connect({ socket, refusal = "" }: Pages["console/access"]): Promise<void> {
  if (!socket) return become({ state: "read-only", reason: refusal });
  const url = socketUrl(socket);
  const now = session.value;
  if (currentConnection() || (now.state === "signed-out" && now.url === url)) return;
  // The WebSocket port logs each refusal, so it is asked once.
  if (refusal && now.state === "read-only" && now.failedUrl === url) return;
  const login = now.state === "open" ? now.login : undefined;
  try {
    if (!login && (await wantsLogin(url))) become({ state: "signed-out", url });
    else await signIn(url, login);
  } catch (error) {
    const advice = refusal
      ? `Check that port's certificate and \`allowed_origins\`. ${refusal}`
      : "A proxy must pass on WebSockets and the `Host` header.";
    const cause = error instanceof Error ? error.message : advice; // a browser hides why a socket failed
    if (error instanceof AuthorizationError) become({ state: "signed-out", url });
    else if (now.state !== "open")
      become({
        state: "read-only",
        reason: `The console could not connect to ${url}. ${cause}`,
        failedUrl: error instanceof Error ? undefined : url,
      });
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
