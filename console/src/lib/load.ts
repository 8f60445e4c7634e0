// Loads data for a component and keeps it fresh.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Cell, useCell } from "./cell";

const RETRY_MS = 2000;

/** A failure that the same request would meet again, so nobody retries it. */
export class LastingError extends Error {}

export interface Loaded<T> {
  data?: T;
  error?: unknown;
}

interface Freshness {
  everyMs?: number;
  /** Loads again when this changes. */
  version?: unknown;
}

const epoch = new Cell(0);

/** After a write or a reconnect. */
export function reloadAll(): void {
  epoch.set(epoch.value + 1);
}

/** Waits, and goes on waiting while the tab is hidden. */
export async function rest(ms: number): Promise<void> {
  do await new Promise((resolve) => setTimeout(resolve, ms));
  while (document.hidden);
}

/** `identity` says what is loaded: the last data stays, also beside an error, until it changes. */
export function useLoad<T>(
  load: () => Promise<T>,
  identity: unknown[],
  { everyMs, version }: Freshness = {},
): Loaded<T> {
  const id = JSON.stringify(identity);
  const [state, setState] = useState<Loaded<T> & { id?: string }>({});
  const shared = useRef({ load, wake: () => {} }).current;
  shared.load = load;

  useLayoutEffect(() => shared.wake(), [version, useCell(epoch)]);
  useLayoutEffect(() => {
    let isWanted = true;
    void (async () => {
      let data: T | undefined;
      while (isWanted) {
        const woken = new Promise<void>((resolve) => (shared.wake = resolve));
        const began = performance.now();
        let error: unknown;
        try {
          data = await shared.load();
        } catch (caught) {
          error = caught;
        }
        if (isWanted) setState({ id, data, error });
        // What takes the server long is asked less often.
        const pollMs = everyMs && Math.max(everyMs, 2 * (performance.now() - began));
        const waitMs = error instanceof LastingError ? 0 : error ? RETRY_MS : pollMs;
        await (waitMs ? Promise.race([woken, rest(waitMs)]) : woken);
      }
    })();
    return () => {
      isWanted = false;
      shared.wake();
    };
  }, [id]);
  return state.id === id ? state : {};
}
